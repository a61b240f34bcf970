#include "engine/split/shard_watch.h"

#include <algorithm>
#include <set>
#include <utility>

#include "broker/shards/shard_view.h"
#include "engine/split/splitter.h"

namespace cmq::engine {
namespace {

constexpr std::chrono::milliseconds busy_period{10'000};

/// A node whose addition or removal is not committed yet may turn out to be there.
std::set<raft::NodeId> possible_nodes(const raft::State& own) {
    std::set<raft::NodeId> nodes;
    for (const auto* one : {&own.configuration(), &raft::configuration_at(own, own.commit)})
        for (const auto* list : {&one->voters, &one->learners, &one->incoming})
            nodes.insert(list->begin(), list->end());
    return nodes;
}

Steady::duration silence_of(const raft::Leading& leading, raft::NodeId node, Steady now) {
    for (const auto* list : {&leading.peers, &leading.incoming})
        for (const auto& peer : *list)
            if (peer.id == node) return now - peer.heard;
    return {};
}

}  // namespace

void ShardWatch::look(LookAtShard event) {
    if (group_.stops) return event.done(std::nullopt);
    if (event.repaired.shard != ShardId{}) founder_.hear_of_repair(event.repaired);
    looks_.push_back(std::move(event));
}

void ShardWatch::end() {
    for (const auto& event : std::exchange(looks_, {})) event.done(std::nullopt);
}

void ShardWatch::advance() {
    if (group_.ports.shard || !looks_.empty()) {
        const auto current = marks();
        if (group_.ports.shard && told_ != current) group_.ports.shard(news(current));
        told_ = current;
        if (!looks_.empty() && founder_.is_certain())
            for (const auto& event : std::exchange(looks_, {})) event.done(news(current));
    }
    turn_ends();
}

ShardWatch::Marks ShardWatch::marks() const {
    const auto& own = consensus_.raft();
    Marks current{consensus_.label(),
                  raft::leader(own),
                  consensus_.leads(),
                  own.log.last() == raft::Index{},
                  {},
                  0};
    const auto shard = group_.state.shard();
    if (shard.layout().settings.replicas == 0) return current;
    current.directory = shard.version();
    if (current.leads) current.outboxes = group_.state.revisions().outboxes;
    return current;
}

ShardNews ShardWatch::news(const Marks& current) {
    const auto shard = group_.state.shard();
    if (current.directory == LogIndex{}) {
        directory_.reset();
    } else if (!directory_ || directory_->head.version != current.directory) {
        directory_ = std::make_shared<const broker::DirectoryCopy>(shard.directory());
    }
    ShardNews told{current.label,        current.leader, current.leads,
                   current.is_log_empty, directory_,     {}};
    if (current.leads) told.outboxes = shard.busy_outboxes();
    return told;
}

void ShardWatch::turn_begins() {
    if (is_timed_ && !turn_began_) turn_began_ = group_.now();
}

void ShardWatch::turn_ends() {
    const bool was_timed = std::exchange(
        is_timed_, consensus_.leads() && group_.state.shard().layout().settings.replicas != 0);
    if (!is_timed_) return turn_began_.reset();
    const auto now = group_.now();
    busy_ += now - std::exchange(turn_began_, std::nullopt).value_or(now);
    if (was_timed && now - period_began_ < busy_period / group_.options.timer_speedup) return;
    busy_percent_ = was_timed ? static_cast<unsigned>(busy_ * 100 / (now - period_began_)) : 0;
    period_began_ = now;
    busy_ = {};
}

void ShardWatch::describe(broker::DescribeShard request, Continuation done) {
    consensus_.confirm_lead([this, request, done = std::move(done)](bool leads) {
        if (!leads || consensus_.raft().role != raft::Role::leader)
            return commands_.refuse(done, broker::Reason::not_leader);
        broker::ShardState described{report(), {}, {}, group_.state.shard().shared_usage()};
        if (request.with_names) {
            described.owners = group_.state.shard().owners();
            described.loads = group_.state.shard().loads();
        }
        done(broker::Answer{broker::Reply{std::move(described)}, {}});
    });
}

broker::ShardReport ShardWatch::report() const {
    const auto& own = consensus_.raft();
    broker::ShardReport made;
    group_.state.shard().add_to(made);
    made.shard = own.configuration().shard;
    made.epoch = own.configuration().epoch;
    made.leader = own.self;
    made.term = own.hard.term.value;
    made.commit = own.commit.value;
    made.members = members(made.stored_bytes);
    made.busy_percent = busy_percent_;
    return made;
}

/// How far an incoming node is can only be estimated: it is sent more than the bodies that live.
std::vector<broker::ReplicaReport> ShardWatch::members(std::uint64_t stored_bytes) const {
    const auto& own = consensus_.raft();
    const auto now = group_.now();
    auto status = raft::status(own, now);
    status.peers.insert(status.peers.end(), status.incoming.begin(), status.incoming.end());
    const auto rows = group_.state.nodes();
    std::vector<broker::ReplicaReport> all;
    for (const auto node : possible_nodes(own)) {
        const auto found = std::ranges::find(rows, node, &broker::NodeEntry::node);
        auto row = found == rows.end() ? broker::NodeEntry{} : *found;
        row.node = node;
        auto& member = all.emplace_back();
        member.view = view_of_(row, status);
        member.silent_ms =
            std::chrono::floor<std::chrono::milliseconds>(silence_of(own.leading, node, now))
                .count();
        member.is_incoming = raft::is_incoming(own.configuration(), node) ||
                             raft::is_incoming(raft::configuration_at(own, own.commit), node);
        const auto peer = std::ranges::find(status.incoming, node, &raft::PeerStatus::id);
        if (peer == status.incoming.end()) continue;
        const bool has_all = peer->complete && peer->match >= caught_up_at(own.leading.feed_limit);
        const auto sent = group_.pace.meter(node)->load();
        const auto share = sent * 100 / std::max<std::uint64_t>(stored_bytes, 1);
        member.copied_percent =
            has_all ? 100 : static_cast<unsigned>(std::min<std::uint64_t>(share, 99));
    }
    return all;
}

}  // namespace cmq::engine
