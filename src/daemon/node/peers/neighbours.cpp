#include "node/peers/neighbours.h"

#include <algorithm>

#include "api/node_id.h"
#include "base/log.h"
#include "net/addresses.h"
#include "node/identity/place.h"
#include "raft/wire.h"

namespace cmq::node {
namespace {

/// How long calls to the previous leader may still take. After a handover it has answered nearly
/// all by then; a dead one never answers.
constexpr std::chrono::milliseconds old_leader_patience{300};
/// How long a member may take to send its directory.
constexpr std::chrono::seconds question_patience{1};
constexpr std::chrono::hours idle_time{1};  // arbitrary: new work wakes the introducer

}  // namespace

Result<std::unique_ptr<Neighbours>> Neighbours::open(net::Loops& loops, Options options,
                                                     const Clock& clock) {
    std::unique_ptr<Neighbours> neighbours(
        new Neighbours(options.self, std::move(options.known), clock));
    neighbours->remember_ = std::move(options.remember);
    neighbours->on_removed_ = std::move(options.on_removed);
    neighbours->guard_ = std::move(options.guard);
    neighbours->peer_ = std::move(options.peer);
    neighbours->seeds_ =
        std::make_unique<SeedService>(loops, clock, options.cluster, std::move(options.seeds));
    cluster::Links::Options links;
    links.self = options.self;
    links.cluster = std::move(options.cluster);
    links.credentials = std::move(options.credentials);
    links.address = options.listen;
    links.open_protocols = {seed_protocol, join_protocol};
    links.port = options.port;
    links.limits.idle_time = options.idle_time;
    // One keep-alive a second, because a peer may have a shorter idle time.
    links.limits.ticks_an_idle_time = static_cast<unsigned>(options.idle_time.count());
    links.limits.connect_time = std::max(links.limits.connect_time, links.limits.idle_time);
    neighbours->links_ =
        CMQ_TRY(cluster::Links::open(loops, std::move(links), neighbours->handlers()));
    neighbours->seeds_->call(neighbours->links_->tls(),
                             net::local_authority(options.listen, neighbours->port()));
    return neighbours;
}

/// The introducer uses the links, whose handlers use all other members: hence this order.
Neighbours::~Neighbours() {
    introducer_ = {};
    links_.reset();
    seeds_.reset();
}

cluster::Links::Handlers Neighbours::handlers() {
    cluster::Links::Handlers handlers;
    handlers.on_message = [this](raft::NodeId from, std::string_view bytes) {
        on_message(from, bytes);
    };
    handlers.on_call = [this](raft::NodeId from, std::string request,
                              const cluster::Responder& reply) {
        on_call(from, std::move(request), reply);
    };
    handlers.on_bulk = [this](raft::NodeId from, const std::string& request,
                              const cluster::Responder& reply) { on_bulk(from, request, reply); };
    handlers.on_here = [this](raft::NodeId node) {
        log::info("node_up", {{"node", node.value}});
        note_link_change(node);
    };
    handlers.on_gone = [this](raft::NodeId node) {
        log::warn("node_down", {{"node", node.value}});
        note_link_change(node);
    };
    handlers.on_bulk_here = [this](raft::NodeId node) {
        if (auto* engine = engine_.load()) engine->reached(node);
    };
    handlers.on_found = [this](raft::NodeId node, const net::PeerAddress& at) { found(node, at); };
    handlers.on_removed = [this](raft::NodeId by) { dismissed(by); };
    handlers.admit = [this](raft::NodeId node, std::string_view key) { return admit(node, key); };
    handlers.on_open = [this](const net::FrameStream& stream) { return seeds_->answer(stream); };
    return handlers;
}

void Neighbours::serve(engine::Engine& engine, OnCall on_call) {
    on_call_ = std::move(on_call);
    engine_ = &engine;
    introducer_ = std::jthread([this](const std::stop_token& stop) { introduce(stop); });
}

void Neighbours::send(const raft::Message& message, const engine::JournalNote& note) {
    if (guard_ && !guard_->may_send(message)) return;
    auto pieces = raft::encode(message);
    std::string head;
    Encoder out(head);
    out.i64(milliseconds_of(clock_.wall()));
    engine::encode(note, out);
    pieces.insert(pieces.begin(), make_blob(std::move(head)));
    (void)links_->send(message.to, std::move(pieces));  // lost: Raft sends again
}

void Neighbours::on_message(raft::NodeId from, std::string_view bytes) {
    auto* engine = engine_.load();
    if (!engine || !takes_messages_) return;
    Decoder in(bytes);
    const auto wall = stamp_of(in.i64());
    const auto note = engine::decode_journal_note(in);
    if (note.format > broker::newest_format()) return engine->met(note.format);
    auto message = raft::decode_message(in.raw(in.left()));
    if (!in.ok() || !message) {
        log::error("message_unreadable", {{"detail", in.ok() ? message.error().message : "short"}});
        return;
    }
    if (message->from != from)
        return log::error("message_unreadable", {{"detail", "it names another sender"}});
    if (guard_) guard_->filter(*message);
    engine->receive(*std::move(message), wall, note);
}

/// Calls to the previous leader get a moment more, then go to the new one. Otherwise they would
/// wait seconds until a dead link is noticed.
void Neighbours::follow(raft::NodeId leader) {
    {
        const std::lock_guard lock(mutex_);
        admission_.follow(leader != raft::NodeId{});
    }
    if (leader == raft::NodeId{} || leader == followed_) return;
    const auto old = std::exchange(followed_, leader);
    if (old != raft::NodeId{} && old != self_)
        links_->hurry(old, cluster::Stream::calls, clock_.steady() + old_leader_patience);
}

/// After a fork the parent's leader is not a replaced one: calls to it keep their time.
void Neighbours::follow_shard(ShardId shard) {
    if (shard == ShardId{}) return;
    const auto old = std::exchange(followed_shard_, shard);
    if (old != ShardId{} && old != shard) followed_ = {};
}

void Neighbours::end_calls_at(Steady deadline) {
    for (const auto& node : nodes()) links_->hurry(node.node, cluster::Stream::calls, deadline);
}

void Neighbours::on_call(raft::NodeId from, std::string request, const cluster::Responder& reply) {
    if (engine_.load() && takes_calls_) return on_call_(from, std::move(request), reply);
    (void)reply.fail({Code::unreachable, "this node is starting, or stops"});
}

void Neighbours::ask(raft::NodeId to, std::string request, engine::BulkAnswered answered) {
    (void)links_->call(to, cluster::Stream::bulk, std::move(request),
                       clock_.steady() + engine::bulk_patience, std::move(answered));
}

void Neighbours::on_bulk(raft::NodeId from, const std::string& request,
                         const cluster::Responder& reply) {
    auto* engine = engine_.load();
    if (!engine) return void(reply.fail({Code::unreachable, "this node is starting"}));
    if (guard_ && !guard_->may_take(request))
        return void(
            reply.fail({Code::unavailable, "this backup keeps its state, and copies afresh"}));
    engine->asked(from, request, [reply](Result<std::string> answer) {
        (void)(answer ? reply.send(*std::move(answer)) : reply.fail(answer.error()));
    });
}

Status Neighbours::admit(raft::NodeId node, std::string_view key) {
    const std::lock_guard lock(mutex_);
    auto verdict = admission_.judge(node, key, clock_.steady());
    if (admission_.next_question()) changed_.notify_one();
    return verdict;
}

void Neighbours::note_link_change(raft::NodeId node) {
    const std::lock_guard lock(mutex_);
    link_changes_[node] = clock_.steady();
}

void Neighbours::dismissed(raft::NodeId by) {
    const std::lock_guard lock(mutex_);
    removed_by_ = by;
    changed_.notify_one();
}

/// A node was found where another one was expected. This counts as if the node had reported its new
/// address itself. If it is connected, it already has.
void Neighbours::found(raft::NodeId node, const net::PeerAddress& at) {
    auto* engine = engine_.load();
    const auto streams = links_->figures();
    const auto there = streams.find(node);
    if (!engine || there == streams.end()) return;
    if (there->second.front().failure.empty()) {
        const std::lock_guard lock(mutex_);
        is_peer_met_ |= peer_ == at;
        return changed_.notify_one();
    }
    for (auto row : nodes()) {
        if (row.node != node) continue;
        row.peer_address = net::local_authority(at.host, at.port);
        engine->asked(node, engine::encode(engine::OwnRow{row}), [](const auto&) {});
    }
}

void Neighbours::know(broker::DirectoryView directory) {
    const std::lock_guard lock(mutex_);
    if (!admission_.learn(std::move(directory))) return;
    news_ = true;
    changed_.notify_one();
}

broker::DirectoryView Neighbours::directory() {
    const std::lock_guard lock(mutex_);
    return admission_.directory();
}

std::string Neighbours::unreached() const {
    std::string nodes;
    for (const auto& [node, streams] : links_->figures())
        if (!streams.front().failure.empty())
            nodes +=
                (nodes.empty() ? "node " : ", node ") + std::to_string(broker::number_of(node));
    return nodes;
}

std::vector<broker::PeerLink> Neighbours::peer_links() {
    std::vector<broker::PeerLink> links;
    const auto streams = links_->figures();
    const std::lock_guard lock(mutex_);
    const auto now = clock_.steady();
    for (const auto& row : admission_.directory().nodes) {
        if (!streams.contains(row.node) || broker::is_backup_node(row)) continue;
        // During a replacement two nodes have the same number, and only the later one counts.
        if (!links.empty() && broker::number_of(links.back().to) == broker::number_of(row.node))
            links.pop_back();
        const auto age = now - link_changes_[row.node];
        links.push_back({self_, row.node, streams.at(row.node).front().counts.connected,
                         std::chrono::floor<std::chrono::seconds>(age)});
    }
    return links;
}

void Neighbours::introduce(const std::stop_token& stop) {
    name_thread("introducer");
    std::unique_lock lock(mutex_);
    if (peer_) links_->look_at(peer_);
    while (!stop.stop_requested()) {
        const auto asks_at = admission_.next_question();
        const bool asks = asks_at && *asks_at <= clock_.steady();
        if (std::exchange(news_, false)) {
            const auto directory = admission_.directory();
            for (const auto& row : directory.nodes)
                link_changes_.try_emplace(row.node, clock_.steady());
            lock.unlock();
            meet(directory);
        } else if (const auto by = std::exchange(removed_by_, {})) {
            lock.unlock();
            if (on_removed_) std::exchange(on_removed_, {})(*by);
        } else if (std::exchange(is_peer_met_, false)) {
            peer_.reset();
            lock.unlock();
            links_->look_at({});
        } else if (std::exchange(all_heard_, false)) {
            lock.unlock();
            links_->recheck();
        } else if (asks) {
            lock.unlock();
            ask_members();
        } else {
            const auto has_work = [&] {
                return news_ || all_heard_ || admission_.next_question() != asks_at ||
                       is_peer_met_ || removed_by_;
            };
            changed_.wait_until(lock, stop, asks_at.value_or(clock_.steady() + idle_time),
                                has_work);
            continue;
        }
        lock.lock();
    }
}

void Neighbours::meet(const broker::DirectoryView& directory) {
    std::map<raft::NodeId, net::PeerAddress> peers;
    for (const auto& entry : directory.nodes)
        if (const auto address = peer_address_of(entry.peer_address))
            peers.emplace(entry.node, *address);
    if (!directory.nodes.empty()) remember_(directory);
    links_->set_peers(peers);
}

/// Called when an unknown peer wants to connect: this node's own directory may be old.
void Neighbours::ask_members() {
    std::vector<raft::NodeId> members;
    {
        const std::lock_guard lock(mutex_);
        members = admission_.ask(clock_.steady());
        all_heard_ |= members.empty();
    }
    for (const auto member : members)
        (void)links_->call(
            member, cluster::Stream::bulk, engine::encode(engine::DirectoryWanted{}),
            clock_.steady() + question_patience,
            [this, member](const Result<std::string>& answer) { heard(member, answer); });
}

void Neighbours::heard(raft::NodeId from, const Result<std::string>& answer) {
    auto decoded = answer ? engine::decode_bulk_answer(*answer)
                          : Result<engine::BulkAnswer>(tl::unexpected(answer.error()));
    auto* found = decoded ? std::get_if<engine::DirectoryFound>(&*decoded) : nullptr;
    const std::lock_guard lock(mutex_);
    if (found && admission_.learn(std::move(found->directory))) {
        log::info("directory_learnt",
                  {{"from", from.value}, {"entry", admission_.directory().as_of.value}});
        news_ = true;
    }
    const bool was_lost = admission_.is_lost();
    all_heard_ |= admission_.heard(found != nullptr, clock_.steady());
    if (admission_.is_lost() && !was_lost)
        log::error("members_gone",
                   {{"detail",
                     "nodes that this one does not know connect to it, and it hears no "
                     "leader. If the others were replaced while it was away, replace it, "
                     "too: cmq cluster replace " +
                         std::to_string(self_.value)}});
    changed_.notify_one();
}

}  // namespace cmq::node
