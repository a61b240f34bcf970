// `cmq init`.
#include <sys/stat.h>

#include <ostream>
#include <string_view>
#include <system_error>

#include "base/clock.h"
#include "base/text.h"
#include "cmd/commands.h"
#include "config/files.h"
#include "config/yaml.h"
#include "net/addresses.h"
#include "net/tls/certificates.h"
#include "node/config/server.h"
#include "node/identity/secrets_file.h"
#include "node/identity/setup.h"
#include "node/place.h"
#include "recovery/server_file.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

/// A wildcard address cannot be advertised to other nodes, so without a `name` the peer port stays
/// off.
std::string first_file(const std::string& listen, std::uint16_t port, const std::string& zone,
                       const std::string& name) {
    const bool is_alone = net::is_wildcard(listen) && name.empty();
    std::map<std::string_view, std::string> chosen{
        {"listen", config::yaml_quoted(listen)},
        {"https_port", std::to_string(port)},
        {"tls.certificate", "identity/certificate.pem"},
        {"tls.key", "identity/key.pem"},
        {"tls.ca", "identity/ca.pem"},
        {"cluster.ca_key", "identity/ca_key.pem"},
        {"keys", "keys.yaml"},
        {"data", "data"},
        {"cluster.peer_port", is_alone ? "off" : std::to_string(port + 3)}};
    if (!zone.empty()) chosen["cluster.zone"] = config::yaml_quoted(zone);
    if (!name.empty()) {
        const net::Endpoint https{net::Scheme::https, name, port};
        const net::Endpoint peer{net::Scheme::https, name, static_cast<std::uint16_t>(port + 3)};
        chosen["cluster.advertise"] = config::yaml_quoted(https.url());
        chosen["cluster.peer_address"] = config::yaml_quoted(peer.authority());
    }
    return server_file(chosen);
}

struct Init final : Command {
    Init() : Command("init", "Create a configuration, certificates and a first key") {}
    fs::path directory;
    std::string listen = "127.0.0.1";
    std::uint16_t port = 7800;
    std::vector<std::string> names;
    std::string zone;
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
            "certificate, which clients need. See cmq-security-reference(7).");
        arguments
            .optional("directory", directory,
                      "where to write the files; created if it does not exist")
            .offers(Offer::directory);
        arguments.option("--listen", listen, "address to listen on").placeholder("ADDRESS");
        arguments.option("--port", port, "HTTPS port");
        auto& name = arguments.option("--name", names,
                                      "host name or address to add to the certificate, besides "
                                      "localhost, this machine's name and --listen; repeatable");
        name.is_repeated = true;
        arguments.flag("--no-advertise", no_advertise, "use --name only for the certificate");
        arguments.option("--zone", zone,
                         "availability zone of this node; replicas are spread across zones");
        arguments.option("--secrets", secrets, "write new cluster secrets to this file")
            .offers(Offer::file);
        arguments.example("cmq init broker --listen 0.0.0.0 --name cmq.example.org",
                          "set up a broker; then start it: cmq serve --config broker/cmq.yaml");
    }

    /// Returns the name that stands in for a wildcard address; empty if there is none.
    std::string advertised() const {
        if (no_advertise || !net::is_wildcard(listen)) return {};
        std::string loopback;
        for (const auto& name : names) {
            if (name.starts_with('*') || net::is_wildcard(name)) continue;
            if (!is_on_this_machine(net::Endpoint{net::Scheme::https, name, port}.url()))
                return name;
            if (loopback.empty()) loopback = name;
        }
        return loopback;
    }

    void explain_peer_port(std::ostream& err) const {
        if (!advertised().empty())
            err << "cmq: advertising " << printable(advertised()) << ": clients connect to port "
                << port << ", other nodes to the peer port " << port + 3 << '\n';
        else if (net::is_wildcard(listen) && !no_advertise)
            err << "cmq: without --name the peer port is off; for a cluster or a backup, set "
                   "cluster.peer_port, cluster.peer_address and cluster.advertise in cmq.yaml\n";
    }

    /// With a wildcard address, clients are told the first --name.
    std::string endpoint() const {
        if (!net::is_wildcard(listen)) return "https://" + net::local_authority(listen, port);
        auto host = advertised();
        if (host.empty()) host = names.empty() ? std::string("localhost") : names.front();
        return net::Endpoint{net::Scheme::https, host, port}.url();
    }

    Status make_secrets(Context& context) const {
        const bool is_alone = directory.empty() && names.empty() && zone.empty() &&
                              listen == Init().listen && port == Init().port && !no_advertise;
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
        CMQ_TRY(net::listen_addresses(listen));
        CMQ_TRY(net::check_names(names));
        CMQ_TRY(node::check_place({{}, advertised().empty() ? "" : endpoint(), zone}));
        umask(077);
        const auto files = store::system_files();
        CMQ_TRY(files->make_directory(directory));
        CMQ_TRY(files->make_directory(directory / "data"));
        const auto setup = CMQ_TRY(node::set_up(
            *files, directory, node::certificate_names(listen, names), SystemClock().wall()));
        CMQ_TRY(config::write_private(directory / "keys.yaml",
                                      "keys:\n  - id: " + config::yaml_quoted(setup.secret_id) +
                                          "\n    secret_key_file: identity/secret_key\n"));
        // Written last: every file that it names exists by then.
        CMQ_TRY(config::write_private(file, first_file(listen, port, zone, advertised())));
        CMQ_TRY(config::read_server_file(file));
        for (const auto* folder : {"identity", "data"}) hide_from_git(directory / folder);
        explain_peer_port(context.err);
        context.err << "cmq: wrote " << printable(file.string())
                    << "; to connect cmq commands to this broker, run:\n"
                    << context_command(directory, {endpoint(), setup.ca_file, setup.secret_id,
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
