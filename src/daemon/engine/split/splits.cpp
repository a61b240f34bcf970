#include "engine/split/splits.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "broker/codec.h"
#include "broker/shards/owners.h"
#include "broker/shards/shard_view.h"

namespace cmq::engine {
namespace {

/// Between two looks at a split. While names are frozen, their clients wait.
constexpr std::chrono::milliseconds split_interval{50}, frozen_interval{5};

/// Questions are left to the state, which they do not change.
std::optional<broker::OwnedName> name_in(const Request& request) {
    if (const auto* poll = std::get_if<Poll>(&request))
        return broker::owned_name(poll->space, poll->queue);
    const auto* proposal = std::get_if<Proposal>(&request);
    if (!proposal) return {};
    const auto command = broker::decode(proposal->command);
    return command ? broker::owned_name_of(*command) : std::nullopt;
}

}  // namespace

std::optional<broker::Refusal> Splits::objection_to(const Request& request) const {
    if (!is_frozen_ && thawed_.empty()) return {};
    const auto name = name_in(request);
    const auto shard = group_.state.shard();
    const auto& split = shard.split();
    if (!name || !split) return {};
    if (is_frozen_) return shard.objection_to(name->space, name->name);
    if (broker::owner_of(thawed_, *name) != split->child) return {};
    return broker::Refusal{broker::Reason::moving, {}};
}

void Splits::entry_applied() {
    const auto shard = group_.state.shard();
    const auto& split = shard.split();
    if (!split) return;
    const bool is_frozen = split->stage == broker::SplitStage::frozen;
    if (std::exchange(is_frozen_, is_frozen) == is_frozen) return;
    look_at_ = {};
    if (split->stage != broker::SplitStage::cancelled || !consensus_.leads()) return;
    thawed_ = shard.owners();
    for (const auto& name : split->names) thawed_[name] = split->child;
    thawed_until_ = group_.now() + thaw_delay;
}

bool Splits::has_work() const {
    if (group_.stops || !consensus_.leads()) return false;
    if (!consensus_.raft().leading.incoming.empty()) return true;
    const auto shard = group_.state.shard();
    return has_split_work(shard.layout(), shard.id(), shard.split());
}

void Splits::advance() {
    if (!thawed_.empty() && group_.now() >= thawed_until_) thawed_.clear();
    if (!group_.pace.is_idle())
        group_.pace.advance(group_.state.shard().layout().settings.copy_rate, group_.now());
    if (!has_work()) return;
    feed();
    if (group_.now() < look_at_ || !commands_.is_open()) return;
    const auto at = situation();
    look_at_ = at.now + (is_frozen_ ? frozen_interval : split_interval);
    plant(at);
    while (auto step = splitter_.next(at)) {
        const bool is_order = holds<Splitter::Order>(*step);
        std::visit([this](auto& kind) { make(std::move(kind)); }, *step);
        if (!is_order) break;
    }
}

std::optional<Steady> Splits::next_wake() const {
    std::optional<Steady> wake;
    if (!group_.pace.is_idle())
        wake = group_.pace.next_wake(group_.state.shard().layout().settings.copy_rate);
    if (!has_work() || !commands_.is_open()) return wake;
    return std::min(wake.value_or(look_at_), look_at_);
}

void Splits::lose_lead() {
    splitter_ = {};
    look_at_ = {};
    group_.pace.end();
}

/// Only what is applied goes to incoming nodes, so the state says where that must stop. A new
/// leader, or one that has been deposed without knowing it, can only stop too early.
void Splits::feed() {
    const auto& leading = consensus_.raft().leading;
    const auto limit = group_.feed_limit();
    if (!leading.incoming.empty() && limit != leading.feed_limit)
        consensus_.step(raft::Feed{limit});
}

SplitSituation Splits::situation() const {
    const auto shard = group_.state.shard();
    SplitSituation at;
    at.now = group_.now();
    at.own = consensus_.label();
    at.layout = &shard.layout();
    at.split = shard.split();
    at.applied = group_.applied.index;
    at.is_paused = shard.is_recovering() || shard.pause().has_value();
    const auto status = raft::status(consensus_.raft(), at.now);
    // Entries that have left memory are sent at the copy rate, however few they are. Frozen names
    // must not wait for them.
    const bool is_frozen = at.split && at.split->stage == broker::SplitStage::frozen;
    const auto paced_up_to = is_frozen ? raft::Index{} : consensus_.raft().log.floor();
    for (const auto& node : status.incoming)
        at.incoming.push_back(
            {node.id, node.match, node.heard, node.complete && node.match >= paced_up_to});
    at.are_replicas_in_sync = std::ranges::all_of(status.peers, [](const raft::PeerStatus& peer) {
        return !peer.voter || (peer.in_sync && peer.heard);
    });
    return at;
}

void Splits::plant(const SplitSituation& at) {
    const auto planted = group_.options.planted;
    if (planted == Planted::none || !at.split || at.split->child == at.own.shard) return;
    const auto& split = *at.split;
    if (planted == Planted::trim_early && split.stage == broker::SplitStage::finished)
        splitter_.heard(split.nodes.front(), {true, true});
    if (planted != Planted::fork_without_finish || !is_frozen_) return;
    const auto& entries = consensus_.raft().log;
    auto order = order_for(split, at.own.epoch);
    order.term = entries.term_at(split.index).value_or(raft::Term{});
    order.chain = entries.chain_at(split.index).value_or(0);
    for (const auto node : split.nodes) make(Splitter::Order{node, order});
}

void Splits::make(broker::BeginSplit begin) {
    if (begin.names.empty())
        for (auto& load : broker::choose_departure(group_.state.shard().loads()))
            if (begin.names.size() < broker::departing_max)
                begin.names.push_back(std::move(load.name));
    if (begin.names.empty()) return splitter_.command_ended();  // it cannot be divided yet
    log::info("split_begins", {{"child", begin.child.value}, {"names", begin.names.size()}});
    propose(std::move(begin));
}

/// A leader that has started from a later checkpoint does not know the entry's chain. It cancels,
/// and the next attempt copies nothing again.
void Splits::make(broker::DecideSplit decision) {
    const auto& entries = consensus_.raft().log;
    const auto term = entries.term_at(decision.index);
    const auto chain = entries.chain_at(decision.index);
    decision.finishes = decision.finishes && term && chain;
    decision.term = term.value_or(raft::Term{}).value;
    decision.chain = chain.value_or(0);
    log::info(decision.finishes ? "split_finishes" : "split_cancelled",
              {{"entry", decision.index.value}});
    propose(decision);
}

void Splits::make(const broker::TrimShard& trim) {
    log::info("split_trims", {{"child", trim.child.value}});
    propose(trim);
}

/// An order that is lost or refused is sent again.
void Splits::make(const Splitter::Order& order) {
    group_.ask(order.to, order.order, [this, to = order.to](const Result<BulkAnswer>& answer) {
        if (const auto* progress = answer ? std::get_if<ForkProgress>(&*answer) : nullptr)
            splitter_.heard(to, *progress);
    });
}

/// A change that cannot be made now comes again.
void Splits::make(const Splitter::Admit& admit) {
    auto wanted = consensus_.raft().configuration();
    wanted.incoming = admit.nodes;
    if (!raft::may_change(consensus_.raft(), wanted)) return;
    log::info("incoming_change", {{"nodes", admit.nodes.size()}});
    consensus_.step(raft::Change{std::move(wanted)});
}

void Splits::propose(broker::Action action) {
    Origin origin;
    origin.is_alone = holds<broker::BeginSplit>(action);
    origin.done = [this](const broker::Answer& answer) {
        splitter_.command_ended();
        if (answer.outcome) {
            look_at_ = {};
        } else if (answer.outcome.error().reason == broker::Reason::cannot_split) {
            log::warn("split_refused", {{"detail", answer.outcome.error().field}});
        }
    };
    commands_.enqueue(broker::Command{{}, std::move(action)}, std::move(origin));
    commands_.hurry();
}

}  // namespace cmq::engine
