// `cmq init`.
#include <sys/stat.h>

#include <ostream>
#include <string_view>
#include <system_error>

#include "base/clock.h"
#include "base/text.h"
#include "cmd/commands.h"
#include "cmd/server/join.h"
#include "config/files.h"
#include "config/yaml.h"
#include "net/addresses.h"
#include "net/tls/certificates.h"
#include "node/config/server.h"
#include "node/identity/cluster_record.h"
#include "node/identity/place.h"
#include "node/identity/secrets_file.h"
#include "node/identity/setup.h"
#include "recovery/server_file.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

/// Without an address for other nodes, the peer port stays off.
std::string first_file(const AddressPlan& plan, std::uint16_t port, const std::string& zone,
                       bool is_implied) {
    std::map<std::string_view, std::string> chosen{
        {"listen", config::yaml_quoted(plan.listen)},
        {"https_port", std::to_string(port)},
        {"tls.certificate", "identity/certificate.pem"},
        {"tls.key", "identity/key.pem"},
        {"tls.ca", "identity/ca.pem"},
        {"cluster.ca_key", "identity/ca_key.pem"},
        {"keys", "keys.yaml"},
        {"data", "data"},
        {"cluster.peer_port", plan.peer_address.empty() ? "off" : std::to_string(port + 3)}};
    if (!zone.empty()) chosen["cluster.zone"] = config::yaml_quoted(zone);
    if (!is_implied) {
        chosen["cluster.advertise"] = config::yaml_quoted(plan.endpoint);
        chosen["cluster.peer_address"] = config::yaml_quoted(plan.peer_address);
    }
    return server_file(chosen);
}

struct Init final : Command {
    Init() : Command("init", "Create a configuration, certificates and a first key") {}
    fs::path directory;
    std::string listen = "127.0.0.1";
    std::uint16_t port = 7800;
    std::vector<std::string> names;
    std::string zone, advertise, peer_address;
    fs::path secrets;
    bool no_advertise = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Creates cmq.yaml, keys.yaml, a private certificate authority, a server certificate "
            "and a data directory. Files that contain secrets have mode 0600.");
        arguments.about(
            "With --listen 0.0.0.0 or ::, the broker advertises the first --name to clients and "
            "other nodes. Without a name, its peer port stays off, so that no node can join and no "
            "backup can be made.");
        arguments.about(
            "With --secrets instead of a directory, the command only creates new cluster secrets "
            "(a CA and a root key) for the setting cluster.secrets. It prints the CA's "
            "certificate, which clients need. See cmq-security(7).");
        arguments
            .optional("directory", directory,
                      "where to write the files; created if it does not exist")
            .offers(Offer::directory);
        arguments.option("--listen", listen, "address to listen on").placeholder("ADDRESS");
        arguments.option("--port", port, "HTTPS port");
        arguments.option("--name", names,
                         "host name or address to add to the certificate, besides "
                         "localhost, this machine's name and --listen; repeatable");
        describe_advertised(arguments, advertise, peer_address);
        arguments.flag("--no-advertise", no_advertise, "use --name only for the certificate");
        arguments.option("--zone", zone,
                         "availability zone of this node; replicas are spread across zones");
        arguments.option("--secrets", secrets, "write new cluster secrets to this file")
            .offers(Offer::file);
        arguments.example("cmq init broker --listen 0.0.0.0 --name cmq.example.org",
                          "set up a broker; then start it: cmq serve --config broker/cmq.yaml");
    }

    bool has_given_address() const { return !advertise.empty() || !peer_address.empty(); }

    void explain_peer_port(std::ostream& err, const AddressPlan& plan) const {
        if (!net::is_wildcard(listen) || no_advertise || has_given_address()) return;
        if (const auto peer = node::peer_address_of(plan.peer_address))
            err << "cmq: advertising " << printable(peer->host) << ": clients connect to port "
                << port << ", other nodes to the peer port " << peer->port << '\n';
        else
            err << "cmq: without --name the peer port is off; for a cluster or a backup, set "
                   "cluster.peer_port, cluster.peer_address and cluster.advertise in cmq.yaml\n";
    }

    /// If the broker advertises nothing, clients are told the first --name.
    std::string endpoint(const AddressPlan& plan) const {
        if (!plan.endpoint.empty()) return plan.endpoint;
        return net::Endpoint{net::Scheme::https, names.empty() ? "localhost" : names.front(), port}
            .url();
    }

    Status make_secrets(Context& context) const {
        const bool is_alone = directory.empty() && names.empty() && zone.empty() &&
                              listen == Init().listen && port == Init().port && !no_advertise &&
                              !has_given_address();
        if (!is_alone)
            return fail(Code::invalid, "--secrets takes no directory and no other option");
        if (std::error_code ignored; fs::exists(secrets, ignored))
            return fail(Code::exists, secrets.string() + " exists already; nothing was changed");
        const auto made = CMQ_TRY(node::make_generation(SystemClock().wall()));
        CMQ_TRY(config::write_private(secrets, node::secrets_text({made})));
        context.err
            << "cmq: wrote " << printable(secrets.string())
            << "; keep it secret, and keep a copy: whoever can read it controls the cluster\n";
        context.out << made.authority.certificate;
        return {};
    }

    Status run(Context& context) override {
        if (!secrets.empty()) return make_secrets(context);
        if (directory.empty())
            return fail(Code::invalid, "a directory is needed, or --secrets; see: cmq init --help");
        const auto file = directory / "cmq.yaml";
        std::error_code ignored;  // writing reports what is wrong with the directory
        if (fs::exists(file, ignored))
            return fail(Code::exists, file.string() + " exists already; nothing was changed");
        if (port == 0 || port > UINT16_MAX - 4)
            return fail(Code::invalid,
                        "--port must be 1 to 65531: the next four ports are for other listeners");
        const auto plan =
            CMQ_TRY(plan_addresses({listen, advertise, peer_address, names, no_advertise},
                                   {{}, port, static_cast<std::uint16_t>(port + 3)}));
        CMQ_TRY(node::check_place({{}, {}, zone}));
        umask(077);
        const auto files = store::system_files();
        CMQ_TRY(files->make_directory(directory));
        CMQ_TRY(files->make_directory(directory / "data"));
        const auto setup = CMQ_TRY(node::set_up(
            *files, directory, node::certificate_names(listen, plan.names), SystemClock().wall()));
        CMQ_TRY(config::write_private(directory / "keys.yaml",
                                      "keys:\n  - id: " + config::yaml_quoted(setup.secret_id) +
                                          "\n    secret_key_file: identity/secret_key\n"));
        const bool is_implied =
            plan.endpoint.empty() || !(net::is_wildcard(listen) || has_given_address());
        // A record belongs to the configuration that was here before.
        if (const node::ClusterRecord old(file); CMQ_TRY(files->exists(old.file())))
            CMQ_TRY(files->remove(old.file()));
        // Written last: every file that it names exists by then.
        CMQ_TRY(config::write_private(file, first_file(plan, port, zone, is_implied)));
        CMQ_TRY(config::read_server_file(file));
        for (const auto* folder : {"identity", "data"}) hide_from_git(directory / folder);
        explain_peer_port(context.err, plan);
        context.err << "cmq: wrote " << printable(file.string())
                    << "; to connect cmq commands to this broker, run:\n"
                    << context_command(directory, {endpoint(plan), setup.ca_file, setup.secret_id,
                                                   setup.secret_key_file})
                    << "\n"
                       "cmq: that key controls the whole broker; once the broker runs, give each "
                       "application a key of its own:\n"
                       "cmq key create my-app --allow send:orders --allow receive:orders"
                    << "\ncmq: start it:" << std::endl;
        context.out << "cmq serve --config " << printable(shell_word(file.string())) << '\n';
        return {};
    }
};

}  // namespace

MadeCommand make_init() { return std::make_unique<Init>(); }

}  // namespace cmq::cmd
