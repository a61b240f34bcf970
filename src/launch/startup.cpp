#include "launch/startup.h"

#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <sstream>

#include "api/attributes.h"
#include "base/log.h"
#include "base/text.h"
#include "base/text_input.h"
#include "cli/cli.h"
#include "cli/temporary_broker.h"
#include "cluster/join/identity.h"
#include "config/contexts.h"
#include "config/files.h"
#include "config/values.h"
#include "launch/main_thread.h"
#include "launch/running.h"
#include "net/addresses.h"
#include "net/tls/certificates.h"
#include "node/config/disk_limits.h"
#include "node/config/identical_nodes.h"
#include "node/empty_node.h"
#include "node/identity/cluster_record.h"
#include "node/identity/joined.h"
#include "node/identity/place.h"
#include "recovery/joining.h"
#include "recovery/own_address.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

/// errors  invalid: another listener has that port.
Status move_http_port(node::Options& options, std::uint16_t port) {
    for (const auto other :
         {options.https_port, options.tcp_port, options.peer_port, options.tcps_port})
        if (port != 0 && other == port)
            return fail(
                Code::invalid,
                "--http-port " + std::to_string(port) +
                    " is the port of another listener; move the other listeners with --port");
    options.http_port = port;
    return {};
}

/// Listeners that the configuration turns off stay off.
void renumber(node::Options& options, const node::StoredPorts& ports) {
    if (options.https_port) options.https_port = ports.https;
    if (options.http_port) options.http_port = ports.http;
    if (options.peer_port) options.peer_port = ports.peer;
    if (options.tcp_port) options.tcp_port = ports.tcp;
    if (options.tcps_port) options.tcps_port = ports.tcps;
}

/// The last start may have had no TLS port for the TCP protocol. One that the kernel picks
/// could be taken by an outgoing connection at the next start.
Result<node::StoredPorts> with_tcps(node::StoredPorts ports, const node::Options& options) {
    if (!options.tcps_port || ports.tcps != 0) return ports;
    ports.tcps = static_cast<std::uint16_t>(ports.https + 4);
    if (ports.http != ports.https + 1 || !CMQ_TRY(net::is_free_port(options.listen, ports.tcps)))
        ports.tcps = CMQ_TRY(net::free_ports(options.listen, 1)).front();
    return ports;
}

/// With --port 0 a broker that is alone takes the ports of the last start if they are free,
/// else others. A member of a cluster stays where the others look for it.
Status take_ports(store::Files& files, const ServeOptions& asked, LocalBroker& local) {
    auto& options = local.options;
    const auto stored = CMQ_TRY(node::read_ports(files, options.data));
    const auto known = node::read_nodes(files, options.data);
    const bool stays = asked.port == 0 && stored && known && known->nodes.size() > 1;
    if (asked.port && !stays) {
        const auto chosen =
            CMQ_TRY(node::choose_ports(files, options.data, options.listen, asked.port));
        renumber(options, chosen);
    } else if (stored && (asked.dev || stays)) {
        const auto all = CMQ_TRY(with_tcps(*stored, options));
        renumber(options, all);
    }
    local.keeps_ports =
        asked.port == 0 || (asked.dev && (asked.port || asked.emulator.port || stored));
    return asked.dev && asked.emulator.port ? move_http_port(options, *asked.emulator.port)
                                            : Status{};
}

Status store_ports(store::Files& files, const node::Options& options,
                   const node::Node::Ports& ports) {
    const node::StoredPorts present{ports.https.value_or(0), ports.http.value_or(0),
                                    ports.peer.value_or(options.peer_port.value_or(0)),
                                    ports.tcp.value_or(0), ports.tcps.value_or(0)};
    if (CMQ_TRY(node::read_ports(files, options.data)) == present) return {};
    return node::write_ports(files, options.data, present);
}

/// A broker that was killed may take a moment to end.
Status await_lock(store::Files& files, const ServeOptions& asked, const fs::path& directory) {
    constexpr std::chrono::seconds patience{1};
    const auto end = std::chrono::steady_clock::now() + patience;
    while (true) {
        const auto lock = cluster::DirectoryLock::check_free(files, directory);
        if (lock) return {};
        if (lock.error().code != Code::busy) return tl::unexpected(lock.error());
        if (std::chrono::steady_clock::now() >= end) {
            const auto* advice = "; to use the running broker: --background --if-not-running";
            const bool helps = asked.dev && !(asked.if_not_running && asked.background);
            return fail(Code::busy, lock.error().message + (helps ? advice : ""));
        }
        ::poll(nullptr, 0, 10);
    }
}

/// Checks that the directory is free, before anything is written there. Removes the port file
/// of an earlier start, which would mislead programs that wait for the new one. errors  busy:
/// another broker uses the directory.
Status take_over(store::Files& files, const ServeOptions& asked, const fs::path& directory) {
    if (CMQ_TRY(files.exists(directory / "lock"))) CMQ_TRY(await_lock(files, asked, directory));
    clear_running(directory);
    std::error_code none;
    if (!fs::is_regular_file(asked.port_file, none)) return {};  // a pipe stays
    CMQ_TRY(check_port_file(asked.port_file));
    return files.remove(asked.port_file);
}

/// Returns the origin as browsers write it. errors  invalid.
Result<std::string> parse_origin(const std::string& text) {
    if (text == "*") return text;
    const auto url = parse_url(text);
    if (!url || url->target != "/" || text.find('*') != text.npos)
        return fail(Code::invalid,
                    "--cors must be '*' or an origin such as http://localhost:3000, "
                    "not " +
                        shell_quoted(text));
    return (url->secure ? "https://" : "http://") + net::Endpoint::of(*url).host_header();
}

Result<fs::path> choose_data(const fs::path& data) {
    if (!data.empty()) return fs::absolute(data).lexically_normal();
    const auto usual = config::dev_directory(config::surroundings_of_process());
    if (!usual) return fail(Code::invalid, usual.error().message + ", or give --data");
    CMQ_TRY(config::check_not_of_sudo_caller(*usual));
    return *usual;
}

/// --join has an effect only on the first start, so that scripts can always pass it.
Status join_if_new(store::Files& files, const ServeOptions& asked, const fs::path& directory) {
    if (asked.cluster.join.empty() || CMQ_TRY(cluster::has_identity(files, directory))) return {};
    Joining joining{asked.cluster.join, asked.cluster.token, directory};
    if (!asked.listen.empty()) joining.listen = asked.listen;
    joining.port = asked.port;
    joining.zone = asked.cluster.zone;
    if (const auto warning = loopback_warning(joining); !warning.empty())
        log::warn("joining_on_loopback", {{"detail", warning}});
    const auto id = CMQ_TRY(join_cluster(files, joining)).node;
    log::info("joined", {{"node", id.value}});
    return {};
}

/// The keys of the cluster after a join, else the chosen or the generated one.
Result<std::vector<auth::Credential>> dev_keys(store::Files& files, const ServeOptions& asked,
                                               LocalBroker& local) {
    const auto& directory = local.options.data;
    auto& setup = local.setup;
    const auto joined = node::joined_keys_file(directory);
    if (CMQ_TRY(files.exists(joined))) {
        local.options.read_keys = [joined] { return config::read_keys(joined); };
        return config::read_keys(joined);
    }
    if (!asked.secret_id.empty()) {
        const auto id = config::parse_key_id(std::string(bare_value(asked.secret_id)));
        if (!id) return fail(id.error().code, "--secret-id: " + id.error().message);
        setup.secret_id = *id;
    }
    if (const char* key = std::getenv("CMQ_SECRET_KEY");
        key && *key && asked.secret_key_file.empty()) {
        setup.secret_key_file = directory / "identity" / "given_secret_key";
        local.given_key = setup.secret_key = key;
    } else if (!asked.secret_key_file.empty()) {
        CMQ_TRY(config::check_private(asked.secret_key_file));
        setup.secret_key = CMQ_TRY(config::read_broker_key(asked.secret_key_file));
        setup.secret_key_file = asked.secret_key_file;
    }
    return std::vector<auth::Credential>{{setup.secret_id, setup.secret_key, broker::Namespace{1}}};
}

Status prepare_dev(store::Files& files, const ServeOptions& asked, LocalBroker& local) {
    auto& options = local.options;
    options.dev = true;
    options.on_reset = [] { ::kill(::getpid(), reset_signal); };
    options.listen = "localhost";
    options.own_user_only = asked.listen.empty();
    options.names = asked.names;
    options.strict_aws = asked.emulator.strict;
    if (!asked.emulator.account_id.empty())
        options.account_id = CMQ_TRY(config::parse_account_id(asked.emulator.account_id));
    for (const auto& origin : asked.emulator.cors) {
        auto parsed = CMQ_TRY(parse_origin(origin));
        options.cors_origins.push_back(std::move(parsed));
    }
    options.data = CMQ_TRY(prepare_dev_directory(files, asked));
    CMQ_TRY(node::check_disk(files, options.data));
    CMQ_TRY(take_over(files, asked, options.data));
    CMQ_TRY(join_if_new(files, asked, options.data));
    local.setup = CMQ_TRY(issue_dev_certificate(files, asked, options.data));
    options.certificate = local.setup.certificate;
    options.key = local.setup.key;
    options.ca_file = local.setup.ca_file;
    options.keys = CMQ_TRY(dev_keys(files, asked, local));
    options.https_port = node::default_port;
    options.http_port = node::default_port + 1;
    options.tcp_port = node::default_port + 2;
    options.peer_port = node::default_port + 3;
    options.tcps_port = node::default_port + 4;
    options.ca_key_file = options.data / "identity" / "ca_key.pem";
    return {};
}

Status prepare_configured(store::Files& files, const ServeOptions& asked, LocalBroker& local) {
    auto& options = local.options;
    options = CMQ_TRY(config::read_server_file(asked.file));
    local.text = CMQ_TRY(config::read_server_text(asked.file));
    if (!asked.data.empty()) options.data = asked.data;
    options.cluster_record = std::make_shared<node::ClusterRecord>(asked.file);
    CMQ_TRY(take_over(files, asked, options.data));
    if (!options.seeds.empty()) return {};
    return options.cluster_record->check_may_found(files, options.data);
}

}  // namespace

Result<LocalBroker> prepare_node(store::Files& files, const ServeOptions& asked) {
    if (asked.dev == !asked.file.empty())
        return fail(Code::invalid,
                    "serve needs either --dev or --config FILE (CMQ_DEV, CMQ_CONFIG); `cmq init "
                    "DIR` writes one");
    if (!asked.dev && !asked.cluster.join.empty())
        return fail(Code::invalid,
                    "--join needs --dev; for a node with a configuration file, run cmq cluster "
                    "join before the first start");
    LocalBroker local;
    CMQ_TRY(asked.dev ? prepare_dev(files, asked, local) : prepare_configured(files, asked, local));
    auto& options = local.options;
    options.version = version();
    options.on_removed = [] { ::kill(::getpid(), SIGTERM); };
    options.on_released = [] { ::kill(::getpid(), SIGHUP); };
    const auto configured = options.listen;
    if (!asked.listen.empty()) options.listen = asked.listen;
    if (!asked.dev) CMQ_TRY(follow_address(files, options, configured));
    if (!asked.dev) CMQ_TRY(config::check_reachable(options));
    if (!asked.cluster.zone.empty()) options.zone = asked.cluster.zone;
    if (!asked.cluster.peer.empty() && !node::peer_address_of(asked.cluster.peer))
        return fail(Code::invalid, "--peer must be like 10.0.0.2:7803");
    options.peer = asked.cluster.peer;
    if (asked.pages.remote_queue_metrics) options.remote_queue_metrics = true;
    if (asked.pages.no_console) options.console = false;
    if (!asked.copies.empty()) options.copies = CMQ_TRY(config::parse_copies(asked.copies));
    if (!asked.timers.election_timeout.empty())
        options.election_timeout =
            CMQ_TRY(config::parse_election_timeout(asked.timers.election_timeout));
    if (!asked.timers.speedup.empty())
        options.timer_speedup = CMQ_TRY(config::parse_timer_speedup(asked.timers.speedup));
    CMQ_TRY(take_ports(files, asked, local));
    if (!asked.dev) CMQ_TRY(config::apply_to_this_node(options, asked.cluster.name, asked.names));
    return local;
}

Status check_can_start(store::Files& files, const ServeOptions& asked, const LocalBroker& local) {
    for (const auto& queue : asked.queues)
        if (!broker::is_queue_name(queue))
            return fail(
                Code::invalid,
                "could not create the queue " + in_quotes(queue) +
                    ": a name has up to 80 letters, digits, '-' or '_', and may end in .fifo");
    const auto& file = asked.port_file;
    if (CMQ_TRY(files.exists(local.options.data)) && !file.empty() &&
        ::access(file.c_str(), F_OK) != 0 &&
        ::access((file.parent_path() / ".").c_str(), W_OK) != 0)
        return fail(Code::io,
                    "--port-file " + file.string() + ": " + std::generic_category().message(errno));
    return asked.context_name.empty() ? Status{} : config::check_context_name(asked.context_name);
}

Result<bool> await_cluster(LocalBroker& local, const ServiceManager& service) {
    return node::find_cluster(local.options, [&service] {
        service.still_starting();
        return pause_unless_stopped();
    });
}

Status open_node(store::Files& files, const ServeOptions& asked, LocalBroker& local) {
    auto& options = local.options;
    options.awaits_seed = !asked.seed.empty() || !asked.queues.empty();
    auto opened = node::Node::open(options);
    const auto is_busy = [&opened] { return !opened && opened.error().code == Code::busy; };
    // Another program may have taken a port since it was chosen.
    for (int tries = 0; tries < 3 && asked.port == 0 && is_busy(); ++tries) {
        CMQ_TRY(take_ports(files, asked, local));
        opened = node::Node::open(options);
    }
    local.node = CMQ_TRY(std::move(opened));
    if (!asked.dev) hide_from_git(options.data);
    if (!local.given_key.empty())  // the directory is ours now
        CMQ_TRY(node::write_whole(files, local.setup.secret_key_file, local.given_key + '\n'));
    const auto ports = local.node->ports();
    if (local.keeps_ports) CMQ_TRY(store_ports(files, options, ports));
    for (const auto& queue : asked.queues) CMQ_TRY(local.node->create_queue(queue));
    const auto access = CMQ_TRY(access_for_clients(asked, local, ports.https, ports.http));
    if (asked.dev) CMQ_TRY(reset_aws_files(access));
    local.served = {access,
                    ports,
                    local.node->id(),
                    options.listen,
                    options.data,
                    asked.queues,
                    local.node->others(),
                    ::getpid(),
                    options.console,
                    options.strict_aws,
                    options.own_user_only};
    return {};
}

Result<fs::path> prepare_dev_directory(store::Files& files, const ServeOptions& asked) {
    const auto data = CMQ_TRY(choose_data(asked.data));
    if (const auto made = files.make_directory(data); !made)
        return fail(made.error().code,
                    made.error().message + "; choose another directory with --data");
    // Another user may have put a key there that they know.
    for (const auto& place : {data, data / "identity", data / "identity" / "secret_key"})
        CMQ_TRY(config::check_own(place));
    return data;
}

Result<node::Setup> issue_dev_certificate(store::Files& files, const ServeOptions& asked,
                                          const fs::path& data) {
    node::Setup setup;
    const auto issue = [&]() -> Status {
        auto more = CMQ_TRY(reissued_names(files, data));
        more.insert(more.end(), asked.names.begin(), asked.names.end());
        const auto all =
            node::certificate_names(asked.listen.empty() ? "localhost" : asked.listen, more);
        setup = CMQ_TRY(node::set_up(files, data, all, SystemClock().wall()));
        hide_from_git(data);
        return {};
    };
    // Others may begin at the same moment; the directory is locked only later.
    CMQ_TRY(config::with_lock(data / "identity", issue));
    return setup;
}

Result<std::vector<std::string>> reissued_names(store::Files& files, const fs::path& data) {
    const auto file = reissued_names_file(data);
    std::istringstream words(CMQ_TRY(node::read_if_there(files, file)).value_or(""));
    std::vector<std::string> names;
    for (std::string name; words >> name;) names.push_back(name);
    if (const auto valid = net::check_names(names); !valid)
        return fail(Code::invalid, file.string() + ": " + valid.error().message);
    return names;
}

Result<Access> access_for_clients(const ServeOptions& asked, const LocalBroker& local,
                                  std::optional<std::uint16_t> https,
                                  std::optional<std::uint16_t> http) {
    const auto& options = local.options;
    Access access{{}, options.ca_file, local.setup.secret_id, local.setup.secret_key_file};
    access.account_id = options.account_id;
    if (http) access.http_endpoint = "http://" + net::local_authority(options.listen, *http);
    access.endpoint =
        https ? "https://" + net::local_authority(options.listen, *https) : access.http_endpoint;
    if (!asked.dev) {
        if (!options.keys.empty()) access.secret_id = options.keys.front().id;
        access.secret_key_file = CMQ_TRY(config::first_secret_key_file_of_server(asked.file));
    }
    // Clients run in other directories.
    for (auto* told : {&access.ca_file, &access.secret_key_file})
        if (!told->empty()) *told = fs::absolute(*told).lexically_normal();
    return access;
}

std::vector<const char*> options_not_in_force(const ServeOptions& asked, const Served& served) {
    const auto& access = served.access;
    const auto differs = [&access](const Result<std::string>& key) {
        return key.value_or("") != config::read_secret(access.secret_key_file).value_or("");
    };
    const char* key = std::getenv("CMQ_SECRET_KEY");
    const auto chain = config::read_text(served.data / "identity" / "certificate.pem").value_or("");
    std::vector<const char*> options;
    if (asked.port.value_or(0) != 0 && asked.port != served.ports.https)
        options.push_back("--port");
    if (asked.emulator.port.value_or(0) != 0 && asked.emulator.port != served.ports.http)
        options.push_back("--http-port");
    if (!asked.emulator.account_id.empty() &&
        bare_value(asked.emulator.account_id) != access.account_id)
        options.push_back("--account-id");
    if (!asked.listen.empty() && (asked.listen != served.listen || served.own_user_only))
        options.push_back("--listen");
    if (asked.emulator.strict && !served.strict_aws) options.push_back("--strict-aws");
    if (asked.pages.no_console && served.has_console) options.push_back("--no-console");
    if (!asked.names.empty() && !net::is_for(chain, asked.names)) options.push_back("--name");
    if (!asked.secret_id.empty() && bare_value(asked.secret_id) != access.secret_id)
        options.push_back("--secret-id");
    if (!asked.secret_key_file.empty() && differs(config::read_secret(asked.secret_key_file)))
        options.push_back("--secret-key-file");
    if (asked.secret_key_file.empty() && key && *key && differs(std::string(bare_value(key))))
        options.push_back("CMQ_SECRET_KEY");
    return options;
}

}  // namespace cmq::cmd
