// recovery/joining.h: joins a new node to a cluster, for `cmq cluster join`, `cmq cluster
// replace` and `cmq serve --join`.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "api/node_id.h"
#include "cli/arguments.h"
#include "cluster/join/join.h"
#include "recovery/addresses.h"
#include "recovery/server_file.h"
#include "store/files.h"

namespace cmq::cmd {

/// Passes a line of news or a warning to the command, which prints it at once.
using Notify = std::function<void(const std::string& line)>;

struct Joining {
    std::string addresses;  // of nodes of the cluster
    std::string token;
    std::filesystem::path data;
    std::string listen = "127.0.0.1";
    std::optional<std::uint16_t> port{};  // as `serve --port` has it
    std::string advertise{};              // where clients find it; empty: made of listen and port
    std::string peer_address{};           // where other nodes find it; empty: the same
    std::string zone{};
    std::vector<std::string> names{};  // in its server certificate, beside the usual ones
    broker::NodeId replaces{};         // 0: nobody
    ShardId copies{};                  // these three as in JoinRequest
    std::string restores{};
    std::string probe{};
    bool is_listen_given = false;
    bool is_backup = false;                  // it serves no clients
    std::string own{};                       // as in AddressFacts
    Pairs settings{};                        // of --set
    bool copies_settings = false;            // those of the cluster or the backup go into cmq.yaml
    std::vector<std::string> saved_names{};  // of a backup: in the certificate, never advertised
};

/// Joins and writes the identity into the directory `data`, which must not hold one yet. Returns
/// the cluster's answer.
/// errors  exists: it holds one, or the token was used; invalid, unauthenticated: the token;
/// unreachable; unavailable.
Result<cluster::JoinAnswer> join_cluster(store::Files& files, const Joining& joining);

/// The part of that which asks the cluster, for a node with the private key `key`.
Result<cluster::JoinAnswer> ask_to_join(store::Files& files, const Joining& joining,
                                        const std::string& key);

/// Detects the node's address and joins, in a directory that it creates. If the cluster cannot
/// connect back, it removes what it has created. Changes `joining` as ask_from_here does.
Result<cluster::JoinAnswer> join_or_undo(store::Files& files, Joining& joining,
                                         const Notify& notify);

/// Sets `joining.own`, and the listener if no option decides it. errors  invalid, unreachable.
Status detect_address(Joining& joining);
/// Stores the ports that it chooses in `joining.data`.
/// errors  invalid: also a wildcard address for which no other is known.
Result<AddressPlan> addresses_of(store::Files& files, const Joining& joining);

using AskCluster = std::function<Result<cluster::JoinAnswer>(const Joining&)>;
/// Calls `ask` so that the cluster checks that it can connect back, and may change the listener of
/// `joining` for that. If an address that the user chose fails the check, it only warns: the
/// address may begin to work when the node starts. errors  forbidden: a detected address failed.
Result<cluster::JoinAnswer> ask_from_here(store::Files& files, Joining& joining,
                                          const Notify& notify, const AskCluster& ask);
/// Adds what to do to that error.
Error with_address_advice(const Error& error, const std::string& state);

/// For joins that detect no address. Empty unless the node would give 127.0.0.1 to a remote
/// cluster.
std::string loopback_warning(const Joining& joining);

struct Configured {
    std::filesystem::path file;  // cmq.yaml
    Access access;
    Words notes{};  // lines for the user about the shared settings
};
/// Finds the options that write_configuration or a start would refuse. Stores the ports that it
/// chooses in `data`, which must exist. errors  invalid, io.
Status check_configuration(store::Files& files, const Joining& joining);
/// For a node that has its identity: makes the certificate for its clients, and a cmq.yaml, unless
/// there is one.
Result<Configured> write_configuration(store::Files& files, const Joining& joining);

}  // namespace cmq::cmd
