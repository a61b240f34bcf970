// What a node serves: builds the APIs, opens the listeners, and passes each request of a client or
// a peer to the part that answers it.

#include "base/log.h"
#include "base/text.h"
#include "net/addresses.h"
#include "net/budget.h"
#include "net/local_socket.h"
#include "node/monitor/health_survey.h"
#include "node/node_parts.h"
#include "node/secrets/listener_certificate.h"
#include "protocol/tcp.h"

namespace cmq::node {
namespace {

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
    const auto socket = net::local_socket_name(url, options.ca_file);
    if (socket && parsed && has_own_certificate(files, options, parsed->host))
        (void)https.add_socket(loops, *socket);  // Without it, commands use HTTPS.
}

}  // namespace

Status Node::Parts::start_listeners() {
    const auto& keyring = keys->keyring();
    api_figures = std::make_unique<server::ApiFigures>(registry);
    router = std::make_unique<cluster::Router>(router_options(), clock, keyring, *engine);
    const std::chrono::milliseconds between{options.dev ? 100 : 1'000};  // Tests move the clock.
    recurring = std::make_unique<Recurring>(*engine, clock, keyring, router->rate_limit(), between);
    connect_sharding();
    keys->start(*router, *engine, is_in_first_shard());
    rotation = std::make_unique<Rotation>(Rotation::Ports{
        identity.node, secrets, *engine, *router, neighbours ? &neighbours->links() : nullptr,
        clock, [this] { return use_secrets(); }, [this] { return directory_copy(); }});
    const auto post_after = std::bind_front(&net::Loops::post_after, loops.get());
    service = std::make_unique<server::Service>(
        server::ServiceOptions{options.push.private_networks, options.dev,
                               [this](const server::OwnCall& call,
                                      const engine::Continuation& done) { on_own(call, done); },
                               post_after, std::bind_front(&KeyCalls::serve, key_calls()),
                               [this] { return lacks_first_shard(); }},
        clock, *router, *api_figures);
    const auto addresses = [this](std::string_view host) { return tcp_routes.addresses(host); };
    const auto facts = [this](const auth::Key& caller) {
        return node_facts(options, identity, neighbours.get(), *keys->keyring().table(), caller);
    };
    api = std::make_unique<server::HttpApi>(
        server::HttpApi::Options{options.timestamp_window, addresses, facts, options.account_id,
                                 options.dev, identity.cluster},
        keyring, *service);
    const auto any_key = options.dev && !options.keys.empty() ? options.keys.front().id : "";
    amazon::Options amazon_options{options.amazon_timestamp_window, any_key, options.cors_origins,
                                   options.names, options.account_id};
    amazon_options.own_user_only = options.own_user_only;
    if (!options.push.private_networks) amazon_options.refuses_host = net::is_private_host;
    if (options.strict_aws) amazon_options.strict = recent_events(service->faults, *engine, clock);
    if (options.dev && !options.strict_aws)
        amazon_options.keeps_history = [this] { return router->format() >= broker::format_22; };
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
    rotation->start();
    return {};
}

/// A spare is ready if it can forward requests; an error says why a node is not. While the first
/// shard is down nobody can confirm the keys, so those of the copy must do.
Status Node::Parts::ready(server::Readiness wanted) const {
    const auto standing = shard_standing();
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
    if (can && options.awaits_seed && !is_seeded)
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
            [this] { return secrets.root_keys(); },
            std::bind_front(&net::Loops::post_after, loops.get()),
            [this](const engine::ClusterRequest& request, const engine::Continuation& done) {
                return sharding && sharding->serve(request, done);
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
    sharding->start(self);
    neighbours->serve(
        *engine, [this](raft::NodeId from, std::string request, const cluster::Responder& reply) {
            if (sharding->hear(from, request, reply)) return;
            if (tcp_routes.hear(request) || check_backs->hear(request))
                return void(reply.send(std::string()));
            if (is_health_question(request)) return void(reply.send(health_answer(health())));
            if (key_calls().hear(request, reply) || rotation->hear(request, reply)) return;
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
    if (options.on_reset &&
        (request.path == server::Resets::path || request.path == server::Resets::messages_path)) {
        if (service->resets.add(request, std::move(answer), amazon_api->options(),
                                *keys->keyring().table(), clock.wall()))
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
    if (phase != Phase::serving || !engine->leads() || !is_in_first_shard()) {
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

}  // namespace cmq::node
