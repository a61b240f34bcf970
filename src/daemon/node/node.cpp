#include "node/node.h"

#include <poll.h>
#include <unistd.h>

#include <cstdlib>
#include <future>
#include <semaphore>

#include "api/attributes.h"
#include "auth/stored_secrets.h"
#include "base/log_output.h"
#include "base/text.h"
#include "engine/core/bulk.h"
#include "node/config/disk_limits.h"
#include "node/identity/cluster_record.h"
#include "node/identity/joined.h"
#include "node/identity/place.h"
#include "node/identity/setup.h"
#include "node/node_parts.h"
#include "node/repair/offline.h"
#include "node/secrets/listener_certificate.h"
#include "node/shards/renewal.h"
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

/// Waits until this node has learnt that `wanted` is in force, as --queue and --seed depend on the
/// format. If a failing disk or a missing leader prevents that, their requests report it.
void await_format(const engine::Engine& engine, const Clock& clock, broker::FormatVersion wanted) {
    const auto is_known = [&] {
        const auto figures = engine.figures();
        return std::max(figures.group.format, figures.assumed_format) >= wanted;
    };
    const auto end = clock.steady() + std::chrono::seconds{10};
    while (!is_known() && clock.steady() < end) ::poll(nullptr, 0, 1);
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
        await_format(*parts->engine, parts->clock, broker::newest_format());
    }
    if (const auto& record = parts->options.cluster_record)
        record->compare(*parts->files, data, cluster_id);
    CMQ_TRY(parts->start_listeners());
    if (parts->options.awaits_seed)  // A node that has just joined knows no format yet.
        await_format(*parts->engine, parts->clock, broker::oldest_served_format);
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
    sharding =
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
    engine_options.group.traces_all = options.dev;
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
    if (sharding)
        engine_options.on_shard = [this](engine::ShardNews news) {
            neighbours->follow_shard(news.label.shard);
            sharding->know(std::move(news));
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

void Node::Parts::connect_sharding() {
    if (!sharding) return;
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
    sharding->connect({*engine, *router, neighbours->links(), *keys, on_nodes,
                       std::bind_front(&ShardMetrics::set, &overview_metrics.shards), go_on_as});
}

bool Node::Parts::led_elsewhere() const {
    if (directory_copy()) return true;  // other shards, at least
    const auto leader = engine->leader();
    return neighbours && leader != raft::NodeId{} && leader != identity.node;
}

/// Top-down: listeners close first, so that nothing new arrives while the engine finishes. After a
/// start that failed halfway, some parts are missing, and the first listener may already have
/// clients.
void Node::Parts::stop() {
    if (phase == Phase::stopped) return;
    const bool serves = phase.exchange(Phase::stopped) == Phase::serving;
    recurring.reset();
    if (rotation) rotation->stop();
    if (serves && pushing) pushing->retire(retire_time);
    if (serves && neighbours && neighbours->nodes().size() > 1) leave_cluster();
    for (const auto& listener : listeners)
        if (listener.server) listener.server->stop();
    if (engine && led_elsewhere() && !is_removed) drain_listeners(forward_time);
    if (neighbours) neighbours->take_no_calls();
    if (sharding) sharding->stop();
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
    const bool has_no_leader = shard_standing().is_spare && engine->leader() == raft::NodeId{};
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
    broker::AttributeChanges attributes{.max_message_bytes = broker::new_message_bytes,
                                        .retention = broker::new_retention,
                                        .rewind = broker::usual_rewind,
                                        .any_range = true,
                                        .rewind_auto = true};
    broker::drop_optional_rewind_auto(attributes, parts_->router->format());
    const auto create = [&] {
        const broker::Command command{keys.empty() ? broker::Namespace{1} : keys.front().space,
                                      broker::CreateQueue{name, attributes}};
        const auto heard = std::make_shared<std::promise<broker::Answer>>();
        auto answer = heard->get_future();
        parts_->router->ask(std::make_shared<cluster::OwnErrand>(
            parts_->clock.steady(), cluster::Call{command, std::chrono::seconds{0}},
            [heard](const broker::Answer& one) { heard->set_value(one); }));
        return answer.get();
    };
    auto made = create();
    // A node that has just joined or restarted has yet to hear from the leader.
    const auto end = parts_->clock.steady() + std::chrono::seconds{10};
    for (; !made.outcome && parts_->clock.steady() < end; made = create()) {
        const auto reason = made.outcome.error().reason;
        if (reason != broker::Reason::not_leader && reason != broker::Reason::unknown_outcome)
            break;
        ::poll(nullptr, 0, static_cast<int>(glance.count()));
    }
    if (made.outcome || made.outcome.error().reason == broker::Reason::queue_exists) return {};
    const bool is_name = made.outcome.error().reason == broker::Reason::queue_name_format;
    return fail(is_name ? Code::invalid : Code::unavailable,
                "could not create the queue \"" + name +
                    "\": " + protocol::wire_error(made.outcome.error()).text);
}

void Node::serve_resets(const std::function<Status(server::ResetScope)>& reset) {
    parts_->service->resets.serve(reset);
}

void Node::stop() { parts_->stop(); }

}  // namespace cmq::node
