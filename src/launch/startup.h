// launch/startup.h: the steps from the options of `cmq serve` to a node that runs.
//
//     prepare_node --> check_can_start --> await_cluster --> open_node
//
// Every check precedes the last step: a failed start must not raise the cluster's format version,
// and an open node may do so. launch/main_thread.h has what comes before and after these steps.
#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cli/arguments.h"
#include "launch/announcing.h"
#include "launch/service_manager.h"
#include "node/config/server.h"
#include "node/identity/setup.h"

namespace cmq::cmd {

/// The options of `cmq serve`, as given.
struct ServeOptions {
    bool dev = false;
    std::filesystem::path file;
    std::filesystem::path data;
    std::string listen;
    std::optional<std::uint16_t> port;
    std::vector<std::string> names;
    struct {
        std::string join, token, peer, zone, name;
    } cluster;  // how this node finds its cluster, and its own address, zone and name
    struct {
        std::optional<std::uint16_t> port;
        std::vector<std::string> cors;
        std::string account_id;
        bool strict = false;
    } emulator;  // options of the SQS and SNS emulation; only with --dev
    std::string copies;
    struct {
        std::string election_timeout, speedup;
    } timers;
    std::string secret_id;
    std::filesystem::path secret_key_file;
    std::vector<std::string> queues;
    std::filesystem::path seed;
    Pairs seed_variables;
    bool background = false;
    bool if_not_running = false;
    std::filesystem::path port_file;
    std::string context_name;
    bool verbose = false;
    struct {
        bool remote_queue_metrics = false, no_console = false;
    } pages;  // options of the HTTP pages that need no access key
};

/// The broker that this process runs. `prepare_node` and `open_node` fill it in.
struct LocalBroker {
    node::Options options;
    node::Setup setup;                 // the generated certificate and credentials; only with --dev
    std::string given_key;             // the secret key from $CMQ_SECRET_KEY, if any
    bool keeps_ports = false;          // the chosen ports are saved for the next start
    config::ServerText text;           // the configuration at startup, to detect later changes
    std::unique_ptr<node::Node> node;  // null until `open_node`
    Served served;
};

/// Chooses the node's options. With --dev it also creates the data directory, joins a cluster and
/// issues a certificate. Fails with `invalid` or `io`, or with `busy` if the directory is in use.
Result<LocalBroker> prepare_node(store::Files& files, const ServeOptions& asked);
/// Validates the names given to --queue and --save-context, and that --port-file is writable.
Status check_can_start(store::Files& files, const ServeOptions& asked, const LocalBroker& local);
/// Waits until a node that has seed nodes has found its cluster; false after SIGINT or SIGTERM.
Result<bool> await_cluster(LocalBroker& local, const ServiceManager& service);
/// Starts the broker, creates the queues named by --queue, and records the ports that are in use.
Status open_node(store::Files& files, const ServeOptions& asked, LocalBroker& local);

/// Creates the data directory of a development broker, and returns its absolute path.
Result<std::filesystem::path> prepare_dev_directory(store::Files& files, const ServeOptions& asked);
/// Issues or renews the server certificate of the development broker in `data`.
Result<node::Setup> issue_dev_certificate(store::Files& files, const ServeOptions& asked,
                                          const std::filesystem::path& data);
/// Returns the host names saved by `cmq certificate reissue`. A development broker issues its own
/// server certificate, and must include these names each time.
Result<std::vector<std::string>> reissued_names(store::Files& files,
                                                const std::filesystem::path& data);
inline std::filesystem::path reissued_names_file(const std::filesystem::path& data) {
    return data / "identity" / "names";
}
/// Returns the endpoints and credentials for clients, if the broker listens on these ports.
Result<Access> access_for_clients(const ServeOptions& asked, const LocalBroker& local,
                                  std::optional<std::uint16_t> https,
                                  std::optional<std::uint16_t> http);
/// Returns the command-line options in `asked` that differ from the running broker's settings.
std::vector<const char*> options_not_in_force(const ServeOptions& asked, const Served& served);

}  // namespace cmq::cmd
