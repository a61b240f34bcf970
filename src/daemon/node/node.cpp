#include "node/node.h"

#include <poll.h>
#include <unistd.h>

#include <cstdlib>
#include <future>
#include <semaphore>

#include "auth/stored_secrets.h"
#include "base/log_output.h"
#include "base/text.h"
#include "cluster/legacy/old_follower.h"
#include "engine/core/bulk.h"
#include "net/addresses.h"
#include "net/budget.h"
#include "net/local_socket.h"
#include "node/disk_limits.h"
#include "node/health_survey.h"
#include "node/identity/cluster_record.h"
#include "node/identity/joined.h"
#include "node/identity/setup.h"
#include "node/listener_certificate.h"
#include "node/node_parts.h"
#include "node/offline.h"
#include "node/place.h"
#include "node/shards/renewal.h"
#include "protocol/tcp.h"
#include "wire/error_codes.h"

namespace cmq::node {
namespace {

/// How long open connections may take to read their last answer.
constexpr std::chrono::milliseconds drain_time{500};
/// The last part of that time, in which requests that the leader has not answered are refused.
constexpr std::chrono::milliseconds refusal_time{400};
static_assert(refusal_time < drain_time);
/// How long the leader may take to answer the last requests that this node forwarded.
constexpr std::chrono::milliseconds forward_time{2'000};
/// A receive that has waited at another node for this long has probably found no message there.
constexpr std::chrono::milliseconds poll_time{200};
constexpr std::chrono::milliseconds glance{20};  // between two checks for open connections
/// How long clients have for one more request, whose answer tells them to connect elsewhere.
constexpr std::chrono::milliseconds dismissal_time{200};
/// How long endpoints may take to answer the last pushes. Those without an answer are repeated.
constexpr std::chrono::milliseconds retire_time{1'000};
/// How long another node may take to take over leadership.
constexpr std::chrono::milliseconds hand_over_time{1'000};
constexpr int exit_failed = 1;  // cmq help exit-codes

/// Adds the command that helps against damaged files: another start would only find them again.
Error with_remedy(Error error, const std::filesystem::path& data) {
    if (error.code == Code::corrupt)
        error.message += ". With the broker stopped, see what can be done: cmq repair " +
                         shell_word(data.string());
    return error;
}

template <class T>
Result<T> with_remedy(Result<T> result, const std::filesystem::path& data) {
    if (!result) return tl::unexpected(with_remedy(result.error(), data));
    return result;
}

/// `cmq init --name` opens the peer port, so an operator may not know why the CA's key is needed.
template <class T>
Result<T> naming_peer_port(Result<T> result, const Options& options) {
    std::error_code ignored;  // `result` has the reason.
    if (!result && result.error().code == Code::not_found && options.peer_port &&
        !options.ca_key_file.empty() && !std::filesystem::exists(options.ca_key_file, ignored))
        result.error().message +=
            "; the peer port " + std::to_string(*options.peer_port) +
            " needs the CA's key. Put the key back, or close the port with `peer_port: off` under "
            "`cluster` in cmq.yaml; then no node can join, and no backup can be made";
    return result;
}

/// The only place where a disk that failed or lied ends the process (D14). A cluster format that is
/// too new for this program also ends it here.
[[noreturn]] void stop_loudly(const Error& error, const std::filesystem::path& data) {
    if (error.code == Code::exists) {
        log::fatal("format_too_new", {{"detail", error.message}});
        std::_Exit(format_too_new_status);
    }
    if (error.code == Code::corrupt) {
        log::fatal("data_damaged", {{"detail", with_remedy(error, data).message}});
        std::_Exit(exit_failed);
    }
    log::fatal("disk_failed", {{"kind", name_of(error.code)}, {"detail", error.message}});
    std::abort();
}

/// Returns the files in the data directory that say who a node is, and that open its secrets.
std::vector<std::filesystem::path> identity_files(const Options& options, bool has_peer_port) {
    std::vector<std::filesystem::path> names{"node.db"};
    const std::filesystem::path folder = "identity";
    for (const auto* name : {"secrets.pem", "secrets_in_use", "node.pem", "node_key.pem", "ca.pem"})
        names.push_back(folder / name);
    // A broker without a peer port starts although the CA's key was moved away.
    if (has_peer_port) names.push_back(folder / "ca_key.pem");
    if (options.only_copies)
        names.insert(names.end(), {folder / "cluster.json", folder / "keys.yaml"});
    return names;
}

/// Returns the events that `faults` remembers, timed by the clock that `cmq clock` moves.
amazon::RecentEvents recent_events(server::Faults& faults, const engine::Engine& engine,
                                   const Clock& clock) {
    const auto now = [&engine, &clock] {
        const auto group = engine.figures().group;
        if (group.frozen_at) return group.time;
        return group.time + std::chrono::floor<Stamp::duration>(clock.steady() - group.time_at);
    };
    return {[&faults, now](const std::string& event) { faults.remember(event, now()); },
            [&faults, now](const std::string& event) { return faults.age_of(event, now()); }};
}

/// A page of metrics without the lines that name a namespace or one of its queues.
std::string without_namespaces(std::string_view page) {
    std::string rest;
    while (!page.empty()) {
        const auto end = std::min(page.find('\n'), page.size() - 1) + 1;
        const auto line = page.substr(0, end);
        if (line.find("namespace=\"") == line.npos) rest.append(line);
        page.remove_prefix(end);
    }
    return rest;
}

Status check_caught_up(const Sharding::Standing& standing, const engine::GroupFigures& group) {
    if (standing.is_spare ? standing.has_joined : group.leads || group.has_caught_up) return {};
    if (group.log_waits) return fail(Code::disk_full, "its disk is full: " + group.disk_low_why);
    return fail(Code::unavailable, "it has not caught up with its cluster");
}

protocol::NodeFacts node_facts(const Options& options, const cluster::Identity& identity,
                               Neighbours* neighbours, const auth::Credentials& keys,
                               const auth::Key& caller) {
    protocol::NodeFacts facts{identity.cluster,
                              options.label,
                              options.version,
                              options.dev,
                              identity.node,
                              caller,
                              std::to_string(caller->space.value)};
    for (const auto& space : keys.namespaces())
        if (space.number == caller->space) facts.namespace_name = space.name;
    if (!neighbours) return facts;
    const auto connected = neighbours->links().connected();
    for (const auto& row : neighbours->nodes())
        if (!broker::is_backup_node(row))
            facts.nodes.push_back({row, connected.contains(row.node)});
    return facts;
}

/// Returns where clients find the nodes other than `except`, sorted.
std::vector<std::string> endpoints_in(Neighbours* neighbours, raft::NodeId except) {
    std::vector<std::string> endpoints;
    if (!neighbours) return endpoints;
    for (const auto& row : neighbours->nodes())
        if (row.node != except && row.endpoint.starts_with("http"))
            endpoints.push_back(row.endpoint);
    std::ranges::sort(endpoints);
    return endpoints;
}

/// Lets commands on this machine skip the TLS handshake with `https`, if that would succeed.
void offer_socket(net::Server& https, net::Loops& loops, store::Files& files,
                  const Options& options) {
    const auto url = "https://" + net::local_authority(options.listen, https.port());
    const auto parsed = parse_url(url);
    const auto socket = net::local_socket_path(url, options.ca_file);
    if (socket && parsed && has_own_certificate(files, options, parsed->host))
        (void)https.add_socket(loops, *socket);  // Without it, commands use HTTPS.
}

/// A new log begins in the oldest format, which lacks most settings of --queue and --seed. If a
/// failing disk keeps the format from rising, the requests that follow report that.
void await_newest_format(const engine::Engine& engine, const Clock& clock) {
    const auto end = clock.steady() + std::chrono::seconds{10};
    while (engine.format() < broker::newest_format() && clock.steady() < end) ::poll(nullptr, 0, 1);
}

}  // namespace

Node::Node(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}
Node::~Node() = default;

Result<std::unique_ptr<Node>> Node::open(Options options) {
    CMQ_TRY(check_place({options.peer_address, options.advertise, options.zone}));
    auto parts = std::make_unique<Parts>(std::move(options));
    CMQ_TRY(parts->start_neighbours());
    CMQ_TRY(parts->prepare_listeners());
    parts->open_keys();
    const auto spare_descriptors = parts->limit_connections();
    CMQ_TRY(parts->start_engine(spare_descriptors));
    const auto& cluster_id = parts->identity.cluster;
    const auto& data = parts->options.data;
    if (parts->identity.is_new && parts->identity.node == cluster::founder) {
        log::info("cluster_founded", {{"cluster", cluster_id}, {"data", data.string()}});
        await_newest_format(*parts->engine, parts->clock);
    }
    if (const auto& record = parts->options.cluster_record)
        record->compare(*parts->files, data, cluster_id);
    CMQ_TRY(parts->start_listeners());
    return std::unique_ptr<Node>(new Node(std::move(parts)));
}

Status Node::Parts::start_neighbours() {
    CMQ_TRY(auth::check_can_seal());
    CMQ_TRY(files->make_directory(options.data));
    CMQ_TRY(check_disk(*files, options.data));
    lock = CMQ_TRY(cluster::DirectoryLock::take(*files, options.data, getpid()));
    CMQ_TRY(check_may_start(*files, options.data));
    CMQ_TRY(finish_renewal(*files, options.data));
    CMQ_TRY(with_remedy(check_may_found(*files, options.data), options.data));
    identity = CMQ_TRY(with_remedy(cluster::open_identity(*files, options.data), options.data));
    loops = std::make_unique<net::Loops>(options.loops);
    if (options.peer_port)
        CMQ_TRY(with_remedy(check_has_certificates(*files, options.data, identity), options.data));
    CMQ_TRY(with_remedy(naming_peer_port(secrets.open(identity), options), options.data));
    if (!options.peer_port) return {};
    Neighbours::Options links;
    links.self = identity.node;
    links.cluster = identity.cluster;
    links.credentials = CMQ_TRY(
        naming_peer_port(peer_credentials(*files, secrets.issuing(), clock.wall()), options));
    links.listen = options.listen;
    links.port = *options.peer_port;
    links.peer = peer_address_of(options.peer);
    links.seeds = CMQ_TRY(seed_options());
    links.idle_time = std::max(
        links.idle_time, std::chrono::ceil<std::chrono::seconds>(3 * options.election_timeout));
    links.remember = [this](const broker::DirectoryView& directory) {
        if (const auto written = write_nodes(*files, options.data, directory); !written)
            log::warn("nodes_not_written", {{"detail", written.error().message}});
        const auto is_broker = [](const auto& row) { return !broker::is_backup_node(row); };
        if (options.cluster_record && std::ranges::count_if(directory.nodes, is_broker) > 1)
            options.cluster_record->note_second_node(*files);
    };
    links.guard = options.copy_guard;
    if (links.guard)
        links.guard->lacks_secrets = [this](const broker::RotationState& next) {
            return next.step > engine->figures().group.state.rotation_step &&
                   !secrets.held()->find(next.to);
        };
    links.on_removed = [this](raft::NodeId by) { on_removed(by); };
    if (auto known = read_nodes(*files, options.data)) {
        links.known = *std::move(known);
    } else {  // the others can still reach this node
        log::warn("nodes_not_read", {{"detail", known.error().message}});
    }
    auto joined = CMQ_TRY(with_remedy(read_joined(*files, options.data), options.data));
    if (joined && links.known.nodes.empty()) links.known.nodes = std::move(joined->nodes);
    neighbours = CMQ_TRY(Neighbours::open(*loops, std::move(links), clock));
    chores.sharding =
        std::make_unique<Sharding>(Sharding::Options{identity.node, identity.cluster, options.data,
                                                     options.replicas, options.timer_speedup},
                                   *files, clock);
    return {};
}

/// Comes before the engine, which may raise the format: after a start that fails, the previous
/// release must still open the directory.
Status Node::Parts::prepare_listeners() {
    CMQ_TRY(keep_listener_certificate(*files, options, *secrets.held(), clock.wall()));
    if (const auto renewed = secrets.renew_listener(); !renewed)  // it may still be valid
        log::warn("renewal_failed",
                  {{"certificate", "listener"}, {"detail", renewed.error().message}});
    if (options.https_port || options.tcps_port)
        tls = CMQ_TRY(net::Tls::load(options.certificate, options.key,
                                     neighbours ? neighbours->links().tls() : nullptr));
    for (const auto& listener : listeners)
        if (const auto port = options.*listener.port)
            CMQ_TRY(net::Server::probe(*loops, {options.listen, *port, nullptr}));
    return {};
}

void Node::Parts::on_removed(raft::NodeId by) {
    is_removed = true;
    log::warn("node_removed", {{"told_by", by.value}, {"detail", after_removal(options.data)}});
    // Without the note the next start finds it out in the same way.
    if (const auto noted = note_removal(*files, options.data); !noted)
        log::warn("removal_not_noted", {{"detail", noted.error().message}});
    if (options.on_removed) options.on_removed();
}

void Node::Parts::open_keys() {
    keys = std::make_unique<Keys>(
        Keys::Options{.self = identity.node,
                      .file = options.keys,
                      .root_keys = [this] { return secrets.root_keys(); },
                      .on_change = [this] { end_revoked(); },
                      .owner_secret = [this] { return secrets.owner_secret(); }},
        clock);
}

/// Ends the long polls and the TCP connections of keys that cannot be used any more.
void Node::Parts::end_revoked() {
    if (phase != Phase::serving) return;
    engine->recheck();
    const auto is_revoked = [this](const net::ClientSession& session) {
        return !keys->keyring().latest(static_cast<const server::Session&>(session).key);
    };
    for (const auto& listener : listeners)
        if (listener.server && listener.speaks == net::Speaks::packets)
            listener.server->end_sessions(is_revoked);
}

Status Node::Parts::start_engine(std::uint64_t spare_descriptors) {
    engine::Options engine_options;
    engine_options.directory = options.data;
    engine_options.self = identity.node;
    engine_options.log.grow_first = options.dev;
    engine_options.log.incarnation = identity.incarnation;
    engine_options.log.open_files_max = spare_descriptors / 2;
    engine_options.group.in_flight_bytes_max = options.in_flight_bytes_max;
    engine_options.group.raft = raft::options_for(options.election_timeout, options.timer_speedup);
    engine_options.group.raft.copies = options.copies;
    engine_options.group.timer_speedup = options.timer_speedup;
    engine_options.group.secret = random_bytes(32);
    engine_options.group.seed = random_number();
    engine_options.group.development = options.dev;
    fit_into(CMQ_TRY(usable_bytes(*files, options.data)),
             options.dev ? std::nullopt : options.disk_reserve_bytes, engine_options);
    if (options.only_copies)  // A backup may use the whole disk, and fails if that is too small.
        engine_options.log.headroom_bytes = engine_options.group.disk_floor_bytes = 0;
    engine_options.founder = identity.node == cluster::founder;
    engine_options.fatal = [data = options.data](const Error& error) { stop_loudly(error, data); };
    engine_options.needed_files = identity_files(options, static_cast<bool>(neighbours));
    if (!options.only_copies) engine_options.files_advice = broker::files_missing_advice;
    engine_options.send = [this](const raft::Message& message, const engine::JournalNote& note) {
        if (neighbours) neighbours->send(message, note);
    };
    if (neighbours)
        engine_options.ask = [this](raft::NodeId to, std::string request,
                                    engine::BulkAnswered answered) {
            neighbours->ask(to, std::move(request), std::move(answered));
        };
    engine_options.defer = [this](std::function<void()> task) { loops->defer(std::move(task)); };
    engine_options.on_leader = [this](raft::NodeId leader) {
        if (neighbours) neighbours->follow(leader);
    };
    engine_options.on_directory = [this](broker::DirectoryView directory) {
        pushing->know(directory);
        if (neighbours) neighbours->know(std::move(directory));
    };
    engine_options.on_tenants = std::bind_front(&Keys::know, keys.get());
    if (chores.sharding)
        engine_options.on_shard = [this](engine::ShardNews news) {
            neighbours->follow_shard(news.label.shard);
            chores.sharding->know(std::move(news));
        };
    options.push.private_networks |= options.dev;
    pushing = CMQ_TRY(Pushing::open(options.push, clock));
    engine_options.on_push = [this](engine::PushNews news) {
        for (auto& target : news.targets) auth::open_secrets(*secrets.root_keys(), target);
        pushing->hear(std::move(news));
    };
    engine = CMQ_TRY(
        with_remedy(engine::Engine::open(std::move(engine_options), *files, clock), options.data));
    if (options.only_copies) engine->leave({});  // as if it were to stop soon
    if (identity.is_new) CMQ_TRY(cluster::note_log(*files, options.data));
    pushing->serve(*engine);
    pushing->show(registry);
    return {};
}

Status Node::Parts::start_listeners() {
    const auto& keyring = keys->keyring();
    api_figures = std::make_unique<server::ApiFigures>(registry);
    router = std::make_unique<cluster::Router>(router_options(), clock, keyring, *engine);
    const std::chrono::milliseconds between{options.dev ? 100 : 1'000};  // Tests move the clock.
    chores.recurring =
        std::make_unique<Recurring>(*engine, clock, keyring, router->rate_limit(), between);
    connect_sharding();
    keys->start(*router, *engine, chores.is_in_first_shard(identity.node));
    chores.rotation = std::make_unique<Rotation>(Rotation::Ports{
        identity.node, secrets, *engine, *router, neighbours ? &neighbours->links() : nullptr,
        clock, [this] { return use_secrets(); }, [this] { return chores.directory(); }});
    const auto post_after = [this](std::chrono::milliseconds pause, std::function<void()> task) {
        loops->post_after(pause, std::move(task));
    };
    service = std::make_unique<server::Service>(
        server::ServiceOptions{options.push.private_networks, options.dev,
                               [this](const server::OwnCall& call,
                                      const engine::Continuation& done) { on_own(call, done); },
                               post_after, std::bind_front(&KeyCalls::serve, key_calls()),
                               [this] { return chores.lacks_first_shard(); }},
        clock, *router, *api_figures);
    const auto addresses = [this](std::string_view host) { return tcp_routes.addresses(host); };
    const auto facts = [this](const auth::Key& caller) {
        return node_facts(options, identity, neighbours.get(), *keys->keyring().table(), caller);
    };
    api = std::make_unique<server::HttpApi>(
        server::HttpApi::Options{options.timestamp_window, addresses, facts, options.account_id,
                                 options.dev},
        keyring, *service);
    const auto any_key = options.dev && !options.keys.empty() ? options.keys.front().id : "";
    amazon::Options amazon_options{options.amazon_timestamp_window, any_key, options.cors_origins,
                                   options.names, options.account_id};
    if (!options.push.private_networks) amazon_options.refuses_host = net::is_private_host;
    if (options.strict_aws) amazon_options.strict = recent_events(service->faults, *engine, clock);
    amazon_options.format = [this] { return router->format(); };
    amazon_api =
        std::make_unique<server::AmazonApi>(std::move(amazon_options), keyring, *service, *loops);
    check_backs = std::make_unique<server::CheckBacks>(
        clock, *router, neighbours ? &neighbours->links() : nullptr, post_after);
    tcp_api =
        std::make_unique<server::TcpApi>(identity.cluster, keyring, *service, *api, *check_backs);
    join_api = std::make_unique<server::JoinApi>(
        [this](cluster::JoinRequest request, server::JoinApi::Done done) {
            on_join(request, done);
        });
    show_engine(registry, *engine);
    show_cluster(registry, identity.cluster, neighbours.get());
    show_process(registry, started, options.version);
    show_certificates(registry, clock, [this] { return certificate_ends(); });
    const auto is_ready = std::bind_front(&Parts::ready, this);
    const auto endpoints = [this] { return endpoints_in(neighbours.get(), {}); };
    pages = {is_ready, options.dev, options.version, options.console, identity.cluster, endpoints};
    CMQ_TRY(open_listeners());
    if (neighbours) tell_where_we_are();
    phase = Phase::serving;
    chores.rotation->start();
    return {};
}

void Node::Parts::connect_sharding() {
    if (!chores.sharding) return;
    const auto on_nodes = [this](const broker::DirectoryView& directory) {
        pushing->know(directory);
        neighbours->know(directory);
    };
    auto go_on_as = [this, is_noted = false](NodeId next) mutable {
        if (is_noted) return;
        const auto noted = note_renewal(*files, secrets.issuing(), next, clock.wall());
        if (!noted) return log::warn("node_not_renewed", {{"detail", noted.error().message}});
        is_noted = true;
        if (options.on_released) options.on_released();
    };
    chores.sharding->connect({*engine, *router, neighbours->links(), *keys, on_nodes,
                              std::bind_front(&ShardMetrics::set, &overview_metrics.shards),
                              go_on_as});
}

/// A spare is ready if it can forward requests; an error says why a node is not. While the first
/// shard is down nobody can confirm the keys, so those of the copy must do.
Status Node::Parts::ready(server::Readiness wanted) const {
    const auto standing = chores.standing();
    auto can = standing.is_spare ? Status{} : engine->ready();
    const bool to_serve = wanted == server::Readiness::serving;
    if ((standing.is_spare || to_serve) && phase == Phase::stopped)
        return fail(Code::busy, "it stops");
    if (standing.is_spare && !standing.reaches_leader)
        can = fail(Code::unavailable, "no node leads that it can reach");
    // Replicas fill together, and only consumers can empty them.
    if (to_serve && (can || can.error().code == Code::disk_full))
        can = check_caught_up(standing, engine->figures().group);
    if (can && neighbours) CMQ_TRY(neighbours->seeds().ready());
    if (can && options.awaits_seed && !chores.is_seeded)
        return fail(Code::unavailable, "it is still applying --seed or --queue");
    if (can) return standing.misses_first ? Status{} : keys->ready();
    if (!neighbours || can.error().code != Code::unavailable) return can;
    if (const auto nodes = neighbours->unreached(); !nodes.empty())
        can.error().message += "; not connected to " + nodes;
    return can;
}

cluster::Router::Options Node::Parts::router_options() {
    return {neighbours ? &neighbours->links() : nullptr,
            options.rates,
            [this](broker::Namespace space, const broker::SubscriptionView& to,
                   engine::Continuation done) { pushing->test(space, to, std::move(done)); },
            [this](std::string_view request, const cluster::Responder& reply) {
                cluster::serve_relayed(
                    request, reply,
                    {std::bind_front(&server::HttpApi::on_relayed, api.get()),
                     std::bind_front(&server::JoinApi::on_request, join_api.get())});
            },
            [this] { return secrets.root_keys(); },
            [this](std::chrono::milliseconds pause, std::function<void()> task) {
                loops->post_after(pause, std::move(task));
            },
            [this](const engine::ClusterRequest& request, const engine::Continuation& done) {
                return chores.sharding && chores.sharding->serve(request, done);
            }};
}

/// Clients must not use up the file descriptors that the store needs. Returns how many they leave.
std::uint64_t Node::Parts::limit_connections() {
    const auto count = static_cast<std::uint64_t>(std::ranges::count_if(
        listeners,
        [this](const Listener& listener) { return (options.*listener.port).has_value(); }));
    const auto files_max = net::descriptor_limit();
    if (count == 0) return std::min(net::reserved_descriptors, files_max / 2);
    const auto fitting = net::fit_into(files_max, count, options.limits);
    constexpr std::uint64_t enough_for_development = 1'000;
    const auto wanted =
        options.dev ? std::min<std::uint64_t>(enough_for_development, options.limits.connections)
                    : options.limits.connections;
    show_lacking_connections(registry, wanted - std::min(wanted, fitting.connections));
    overview_metrics.lacks_files = fitting.connections < wanted;
    if (fitting.connections < wanted)
        log::info("connections_capped",
                  {{"each_listener", fitting.connections},
                   {"instead_of", options.limits.connections},
                   {"open_files_max", files_max},
                   {"detail", "for all of them: LimitNOFILE= or ulimit -n " +
                                  std::to_string(net::descriptors_for(count, options.limits))}});
    options.limits = fitting;
    return files_max - count * fitting.connections;
}

CertificateEnds Node::Parts::certificate_ends() const {
    CertificateEnds ends;
    if (tls) ends.emplace_back("listener", tls->expires());
    if (neighbours) ends.emplace_back("node", neighbours->links().certificate_expires());
    if (const auto end = secrets.authority_expires(); end && !ends.empty())
        ends.emplace_back("ca", *end);
    return ends;
}

void Node::Parts::tell_where_we_are() {
    const auto at = [this](std::uint16_t port) {
        return net::local_authority(options.listen, port);
    };
    const auto listens = port_of("https")  ? "https://" + at(*port_of("https"))
                         : port_of("http") ? "http://" + at(*port_of("http"))
                                           : std::string("none");
    const auto peers = at(neighbours->port());
    const broker::NodeEntry self{identity.node,
                                 options.peer_address.empty() ? peers : options.peer_address,
                                 options.advertise.empty() ? listens : options.advertise,
                                 options.zone,
                                 neighbours->links().key(),
                                 options.name};
    engine->set_self(self, neighbours->directory());
    chores.sharding->start(self);
    neighbours->serve(
        *engine, [this](raft::NodeId from, std::string request, const cluster::Responder& reply) {
            if (chores.sharding->hear(from, request, reply)) return;
            if (tcp_routes.hear(request) || check_backs->hear(request))
                return void(reply.send(std::string()));
            if (is_health_question(request)) return void(reply.send(health_answer(health())));
            if (key_calls().hear(request, reply) || chores.rotation->hear(request, reply)) return;
            router->on_call(std::move(request), reply);
        });
    tcp_routes.announce(*loops, *neighbours);
    serve_seeds();
}

Status Node::Parts::open_listeners() {
    const auto memory = std::make_shared<net::Memory>();  // one budget for all of them
    for (auto& listener : listeners) {
        const auto port = options.*listener.port;
        if (!port) continue;
        const bool has_packets = listener.speaks == net::Speaks::packets;
        net::Server::Options its{options.listen, *port,  listener.has_tls ? tls : nullptr,
                                 options.limits, memory, listener.speaks};
        if (has_packets) {
            its.limits.pipelined = 4'096;  // many of them long polls
            its.limits.free_bytes = 512;   // small, as there can be so many
            its.farewell = protocol::tcp::farewell();
        }
        const auto take = [this, has_packets](net::Request&& request, net::Responder&& answer) {
            has_packets ? tcp_api->on_request(std::move(request), std::move(answer))
                        : on_request(std::move(request), std::move(answer));
        };
        listener.server = CMQ_TRY(net::Server::open(*loops, std::move(its), take));
        show_listener(registry, *listener.server, listener.name);
    }
    offer_tcp();
    const auto& https = std::ranges::find(listeners, &Options::https_port, &Listener::port)->server;
    if (options.dev && https) offer_socket(*https, *loops, *files, options);
    return {};
}

/// Tells clients where this node speaks the TCP protocol.
void Node::Parts::offer_tcp() {
    const auto& https = std::ranges::find(listeners, &Options::https_port, &Listener::port)->server;
    if (const auto port = port_of("tcps"); port && https)
        https->advertise(protocol::tcp::write(protocol::tcp::Offer{*port, identity.cluster}));
    const auto port = port_of("tcp");
    if (!port) return;
    const auto advertised = parse_url(options.advertise);
    const auto own = net::local_authority(advertised ? advertised->host : options.listen, *port);
    tcp_routes.open(own.substr(0, own.rfind(':')), *port);
}

std::optional<std::uint16_t> Node::Parts::port_of(std::string_view name) const {
    const auto found = std::ranges::find(listeners, name, &Listener::name);
    if (!found->server) return std::nullopt;
    return found->server->port();
}

void Node::Parts::on_request(net::Request&& request, net::Responder&& answer) {
    if (auto allowed = amazon_api->preflight(request)) return answer.send(*std::move(allowed));
    if (options.on_reset && request.path == server::Resets::path) {
        if (service->resets.add(request, std::move(answer), amazon_api->options()))
            options.on_reset();
        return;
    }
    if (auto page = pages.find(request)) return answer.send(*std::move(page));
    if (request.path == "/metrics" && (request.method == "GET" || request.method == "HEAD"))
        return show_metrics(request, answer);
    if (amazon_api->takes(request))
        return amazon_api->on_request(std::move(request), std::move(answer));
    if (server::JoinApi::is_for(request))
        return join_api->on_request(
            request, [answer](net::Response response) { answer.send(std::move(response)); });
    api->on_request(std::move(request), std::move(answer));
}

/// The page needs no key, and queues of all namespaces are on it. So their names are shown only to
/// clients on this machine, which a web page is not, unless the operator has chosen otherwise.
void Node::Parts::show_metrics(const net::Request& request, const net::Responder& answer) {
    const bool is_local =
        (request.remote.starts_with("127.") || request.remote.starts_with("::1:")) &&
        !amazon_api->may_be_rebound(request);
    const auto respond = [this, is_local] {
        auto page = metrics_page.text();
        if (!is_local && !options.remote_queue_metrics) page = without_namespaces(page);
        return net::Response{200, "text/plain; version=0.0.4", std::move(page), false};
    };
    if (!metrics_page.is_due()) return answer.send_made(respond);
    if (phase != Phase::serving || !engine->leads() || !chores.is_in_first_shard(identity.node)) {
        overview_metrics.findings.hide();
    } else if (overview_metrics.findings.begin(clock.steady())) {
        on_own(broker::Diagnose{.rights = {broker::Role::cluster_operator}},
               [this](const broker::Answer& found) {
                   overview_metrics.findings.set(std::get<broker::Diagnosis>(*found.outcome));
               });
    }
    answer.pause_connection();  // A busy engine answers later.
    engine->look_at_queues(BusyQueues::most, [this, answer,
                                              respond](broker::State::Overview overview) {
        overview_metrics.queues.set(overview);
        answer.send_made([this, respond, namespaces = std::move(overview.namespaces)] {
            overview_metrics.namespaces.set(namespaces, router->rate_limit().usage(clock.steady()));
            return respond();
        });
    });
}

bool Node::Parts::led_elsewhere() const {
    if (chores.directory()) return true;  // other shards, at least
    const auto leader = engine->leader();
    return neighbours && leader != raft::NodeId{} && leader != identity.node;
}

/// For future connections to other nodes.
Status Node::Parts::renew_node_certificate() {
    if (!neighbours) return {};
    const auto fresh = CMQ_TRY(peer_credentials(*files, secrets.issuing(), clock.wall()));
    return neighbours->links().renew(fresh);
}

/// After the cluster secrets have changed.
Status Node::Parts::use_secrets() {
    keys->refresh();
    CMQ_TRY(renew_node_certificate());
    return tls ? tls->reload() : Status{};
}

/// Reloads both certificates: if one is bad, the other is still replaced.
Status Node::Parts::reload() {
    chores.rotation->reread();
    const auto listener = tls ? tls->reload() : Status{};
    const auto node = renew_node_certificate();
    for (const auto& [name, ends] : certificate_ends())
        if (name == "listener" ? listener.has_value() : name == "node" && node.has_value())
            log::info("certificate_reloaded",
                      {{"certificate", name}, {"expires", to_rfc3339(ends)}});
    CMQ_TRY(node);
    return listener;
}

/// A certificate that is not valid yet was issued while the clock was wrong.
Status Node::Parts::renew() {
    const auto now = clock.wall();
    const auto is_due = [now](const auto& one) {
        return one && (now < one->begins() || one->expires() <= now + renew_before);
    };
    const auto renew_listener = [&]() -> Status {
        CMQ_TRY(keep_listener_certificate(*files, options, *secrets.held(), now));
        CMQ_TRY(secrets.renew_listener());
        return tls->reload();  // also if somebody else has put a new one there
    };
    const auto node =
        neighbours && is_due(neighbours->links().tls()) ? renew_node_certificate() : Status{};
    const auto listener = is_due(tls) ? renew_listener() : Status{};
    for (const auto& [name, end] : certificate_ends())
        if (end - now <= renew_before)
            log::warn("certificate_ends",
                      {{"certificate", name},
                       {"seconds", std::chrono::floor<std::chrono::seconds>(end - now).count()}});
    return node ? listener : node;
}

/// Top-down: listeners close first, so that nothing new arrives while the engine finishes. After a
/// start that failed halfway, some parts are missing, and the first listener may already have
/// clients.
void Node::Parts::stop() {
    if (phase == Phase::stopped) return;
    const bool serves = phase.exchange(Phase::stopped) == Phase::serving;
    chores.recurring.reset();
    if (chores.rotation) chores.rotation->stop();
    if (serves && pushing) pushing->retire(retire_time);
    if (serves && neighbours && neighbours->nodes().size() > 1) leave_cluster();
    for (const auto& listener : listeners)
        if (listener.server) listener.server->stop();
    if (engine && led_elsewhere() && !is_removed) drain_listeners(forward_time);
    if (neighbours) neighbours->take_no_calls();
    if (chores.sharding) chores.sharding->stop();
    if (pushing) pushing->stop();
    if (router) router->stop();
    if (keys) keys->stop();
    if (engine) engine->stop();
    if (router) router->refuse_polls();  // no new ones are forwarded now
    // A removed node has no leader for what it holds, but may still get answers that are under way.
    const auto patience = is_removed ? forward_time : drain_time;
    if (neighbours) neighbours->end_calls_at(clock.steady() + patience - refusal_time);
    drain_listeners(patience);
    if (loops) loops->stop();
    neighbours.reset();  // nothing that uses it runs any more
}

/// First tells the others that this node stops: another one takes over leadership, and no answer
/// waits for this disk any more. Then sends clients to other nodes, each with the answer to its
/// next request; until then requests are forwarded.
void Node::Parts::leave_cluster() {
    const bool has_no_leader = chores.standing().is_spare && engine->leader() == raft::NodeId{};
    if (!is_removed) engine->leave(has_no_leader ? std::chrono::milliseconds{0} : hand_over_time);
    for (const auto& listener : listeners)
        if (listener.server) listener.server->dismiss();
    drain_listeners(dismissal_time);
}

/// Waits until no client is connected any more, for `patience` at most.
void Node::Parts::drain_listeners(std::chrono::milliseconds patience) {
    const auto end = clock.steady() + patience;
    for (const auto& listener : listeners)
        while (listener.server && !listener.server->wait_drained(glance) && clock.steady() < end)
            router->end_idle_polls(poll_time);
}

raft::NodeId Node::id() const { return parts_->identity.node; }

std::vector<std::string> Node::others() const {
    return endpoints_in(parts_->neighbours.get(), id());
}

Node::Ports Node::ports() const {
    Ports ports;
    ports.https = parts_->port_of("https");
    ports.http = parts_->port_of("http");
    ports.tcp = parts_->port_of("tcp");
    ports.tcps = parts_->port_of("tcps");
    if (parts_->neighbours) ports.peer = parts_->neighbours->port();
    return ports;
}

Node::Copied Node::copied() const {
    const auto now = parts_->engine->figures().group;
    return {now.applied,        now.bodies_lack == raft::Index{},
            now.bodies_fetched, now.leader != raft::NodeId{},
            parts_->is_removed, now.log_waits ? now.disk_low_why : std::string()};
}

std::string Node::missing_files() const { return parts_->engine->figures().missing_files; }

bool Node::has_declared_keys() const { return parts_->keys->ready().has_value(); }

bool Node::responds(std::chrono::microseconds patience) const {
    const auto answers = std::make_shared<std::counting_semaphore<>>(0);
    const auto end = parts_->clock.steady() + patience;
    // Every node answers this at once, not only the leader.
    auto ask = [&engine = *parts_->engine, self = parts_->identity.node, answers] {
        engine.asked(self, engine::encode(engine::DirectoryWanted{}),
                     [answers](const auto&) { answers->release(); });
    };
    for (auto left = parts_->loops->post_to_each(std::move(ask)); left > 0; --left)
        if (!answers->try_acquire_until(end)) return false;
    return true;
}

Status Node::create_queue(const std::string& name) {
    const auto& keys = parts_->options.keys;
    const auto create = [&](const broker::AttributeChanges& attributes) {
        const broker::Command command{keys.empty() ? broker::Namespace{1} : keys.front().space,
                                      broker::CreateQueue{name, attributes}};
        const auto heard = std::make_shared<std::promise<broker::Answer>>();
        auto answer = heard->get_future();
        parts_->router->ask(std::make_shared<cluster::OwnErrand>(
            parts_->clock.steady(), cluster::Call{command, std::chrono::seconds{0}},
            [heard](const broker::Answer& one) { heard->set_value(one); }));
        return answer.get();
    };
    broker::AttributeChanges wanted{.rewind = broker::usual_rewind, .sqs_sizes = true};
    auto made = create(wanted);
    // A node that has just joined or restarted has yet to hear from the leader.
    const auto end = parts_->clock.steady() + std::chrono::seconds{10};
    for (; !made.outcome && parts_->clock.steady() < end; made = create(wanted)) {
        const auto reason = made.outcome.error().reason;
        if (reason == broker::Reason::format_too_old && wanted.sqs_sizes.has_value())
            wanted.sqs_sizes.reset();
        else if (reason == broker::Reason::not_leader || reason == broker::Reason::unknown_outcome)
            ::poll(nullptr, 0, static_cast<int>(glance.count()));
        else
            break;
    }
    if (made.outcome || made.outcome.error().reason == broker::Reason::queue_exists) return {};
    const bool is_name = made.outcome.error().reason == broker::Reason::queue_name_format;
    return fail(is_name ? Code::invalid : Code::unavailable,
                "could not create the queue \"" + name +
                    "\": " + protocol::wire_error(made.outcome.error()).text);
}

void Node::serve_resets(const std::function<Status()>& reset) {
    parts_->service->resets.serve(reset);
}

Status Node::reload() {
    auto certificates = parts_->reload();
    if (const auto& read_keys = parts_->options.read_keys) {
        auto file = read_keys();
        if (file) parts_->keys->redeclare(*std::move(file));
        if (!file && certificates) return tl::unexpected(file.error());
        if (!file) certificates.error().message += "; " + file.error().message;
    }
    return certificates;
}

Status Node::renew() { return parts_->renew(); }
void Node::stop() { parts_->stop(); }

}  // namespace cmq::node
