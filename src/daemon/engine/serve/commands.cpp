#include "engine/serve/commands.h"

#include <algorithm>

#include "api/quotas.h"
#include "base/result.h"
#include "broker/codec.h"
#include "engine/core/entry.h"
#include "engine/core/orderings.h"
#include "engine/serve/shorten.h"

namespace cmq::engine {
namespace {

/// A second commit is prepared while one is written, but only when this much waits: small ones do
/// better by waiting for more company (D4).
constexpr unsigned writes_at_once = 2;
constexpr std::uint64_t second_write_bytes = 256u << 10;

/// It has to fit into one message between nodes, with its bodies. No request that keeps to the
/// limits is as long.
constexpr std::size_t command_bytes_max = 4u << 20;

/// What a request weighs beside its bytes: what we keep to answer it.
constexpr std::uint64_t origin_bytes = 256;

}  // namespace

bool Commands::is_open() const {
    if (!may_write() || !group_.time.is_sure()) return false;
    const auto& raft = consensus_.raft();
    // The first test spares the usual request a look at the clock.
    return !raft::lacks_copies(raft) || !raft::awaits_copies(raft, group_.now());
}

/// Returns the node that requests may be sent to; 0: nobody. A node that is about to lead, or hands
/// over, does not count.
raft::NodeId Commands::known_leader() const {
    const auto self = consensus_.raft().self;
    if (consensus_.leads()) return is_open() ? self : raft::NodeId{};
    const auto leader = raft::leader(consensus_.raft());
    return leader == self ? raft::NodeId{} : leader;
}

void Commands::refuse(const Continuation& done, broker::Reason reason) const {
    if (!done) return;
    broker::Refusal refusal{reason, {}, {}};
    if (reason == broker::Reason::disk_low && !group_.disk.missing_files().empty())
        refusal.field = group_.disk.missing_files() + std::string(broker::files_missing_advice);
    else if (reason == broker::Reason::disk_low)
        refusal.field = group_.disk.is_low()
                            ? group_.disk.why()
                            : "too few replicas have disk space and all their files";
    if (reason == broker::Reason::not_leader) refusal.leader = known_leader();
    done(broker::Answer{tl::unexpected(std::move(refusal)), {}});
}

std::optional<broker::Reason> Commands::refuses(const Proposal& proposal) const {
    const auto& disk = group_.disk;
    if (!consensus_.leads()) return broker::Reason::not_leader;
    if (proposal.command.size() > command_bytes_max) return broker::Reason::batch_too_large;
    if (broker::version_of(proposal.command) > group_.formats.in_force())
        return broker::Reason::format_too_old;
    if (disk.stops_log() || (proposal.stores && consensus_.disk_level() != DiskLevel::ample))
        return broker::Reason::disk_low;
    if (raft::lacks_copies(consensus_.raft())) return broker::Reason::copies_missing;
    if (proposals_.bytes_in_flight() + proposal.command.size() > group_.options.in_flight_bytes_max)
        return broker::Reason::throttled;
    return {};
}

void Commands::submit(Proposal&& proposal, Continuation&& done) {
    if (const auto reason = refuses(proposal)) return refuse(done, *reason);
    if (proposal.stores && done && group_.state.exceeds_quota(proposal.command)) {
        const broker::Refusal full{broker::Reason::queue_full, std::string(broker::quota_field)};
        return done(broker::Answer{tl::unexpected(full), {}});
    }
    if (consensus_.disk_level() >= DiskLevel::scarce) cut_report(proposal);
    const auto bytes = proposal.command.size() + origin_bytes;
    enqueue(std::move(proposal.command), Origin{std::move(done), {}, bytes, proposal.permit});
}

void Commands::submit(Look look, Continuation done) {
    if (!consensus_.leads()) return refuse(done, broker::Reason::not_leader);
    consensus_.confirm_lead([this, look = std::move(look), done = std::move(done)](bool leads) {
        if (!leads) return hold(Submit{{}, look, done, {}, look.permit});
        const auto time = std::max(group_.time.now(), group_.state.clock());
        bodies_.answer(group_.state.ask(look.query, time, group_.time.stopped_for()),
                       [done](broker::Answer answer) {
                           (void)shorten(answer);  // gives nothing back: nothing was received
                           done(std::move(answer));
                       });
    });
}

void Commands::enqueue(EncodedCommand&& command, Origin&& origin) {
    const auto fan_out = group_.state.fan_out_of(command);
    proposals_.add(std::move(command), std::move(origin), fan_out, group_.now());
}

void Commands::enqueue(const broker::Command& command, Origin&& origin) {
    std::string bytes;
    broker::encode(command, bytes);
    CMQ_CHECK(broker::version_of(bytes) <= group_.formats.in_force());
    enqueue(std::move(bytes), std::move(origin));
}

void Commands::hold(Submit event) {
    if (group_.stops) return refuse(event.done, broker::Reason::stopping);
    held_.add(std::move(event), group_.now());
}

void Commands::hold(Waiter waiter) {
    if (!waiter.done) return;  // its client has an answer
    const auto* permit = waiter.poll.permit;
    hold(Submit{waiter.ticket, std::move(waiter.poll), std::move(waiter.done), {}, permit});
}

/// Not proposed yet, so the next leader may do it: what clients asked is held for it. This node's
/// own commands are dropped, as the next leader makes them anew.
void Commands::hold(Proposals::Pending pending) {
    auto& origin = pending.origin;
    if (origin.waiter) return hold(*std::move(origin.waiter));
    const bool is_own = origin.bytes == 0;
    if (is_own) return refuse(origin.done, broker::Reason::not_leader);
    hold(Submit{
        {}, Proposal{std::move(pending.command)}, std::move(origin.done), {}, origin.permit});
}

void Commands::tell_time() {
    if (group_.stops || !consensus_.leads()) return;
    auto& time = group_.time;
    if (!may_write()) return time.start_if_new();
    if (group_.now() >= time.next_look())
        if (const auto news = time.look(consensus_.raft().configuration().voters))
            enqueue(broker::Command{{}, *news},
                    Origin{[&time](const broker::Answer&) { time.told(); }, {}, 0});
    const auto due = group_.state.next_due();
    if (is_tick_proposed_ || !due || *due > time.now()) return;
    is_tick_proposed_ = true;
    enqueue(broker::Command{{}, broker::Tick{}}, {});
}

void Commands::propose() {
    if (!consensus_.leads()) return;
    const bool is_new = group_.state.applied() == raft::Index{} && proposals_.in_log() == 0;
    if (is_new && may_propose()) found();
    while (proposals_.has_pending() && may_propose()) propose_one_commit();
}

/// A disk that hangs must not hold up what the other nodes can commit. If ours does not keep up, a
/// commit is under way only until the others have it; what our disk has to write stays in memory.
bool Commands::may_propose() const {
    const auto& raft = consensus_.raft();
    const bool waits_for_others = !raft::own_disk_keeps_up(raft);
    if (waits_for_others && raft.recent_bytes >= group_.options.in_flight_bytes_max) return false;
    // Writes of fetched bodies do not hold up proposals: without proposals, a disk that hangs on
    // such a write would never be found slower than the others.
    const auto writing = consensus_.writing();
    const auto under_way = waits_for_others ? proposals_.in_log()
                                            : writing - std::min(writing, bodies_.being_written());
    if (proposals_.pending_bytes() >= second_write_bytes) return under_way < writes_at_once;
    return under_way == 0 && !proposals_.gathers_until(group_.now());
}

/// As much of what waits as a commit takes, in as many entries as that needs.
void Commands::propose_one_commit() {
    const auto& options = group_.options;
    const auto& raft = consensus_.raft();
    const bool asks_nobody = options.planted == Planted::newest_at_once;
    const auto format = asks_nobody ? options.newest_format : group_.formats.in_force();
    raft::Propose proposal;
    proposals_.begin_commit(group_.now());
    for (auto room = options.commit_bytes_max; proposals_.has_pending();) {
        if (!proposal.commands.empty() && proposals_.next_weight() > room) break;
        const auto index = raft::Index{raft.log.last().value + proposal.commands.size() + 1};
        const auto before = proposals_.pending_bytes();
        proposal.commands.push_back(proposals_.next_entry(index, raft.hard.term,
                                                          EntryWriter(group_.time.now(), format),
                                                          std::min(options.entry_bytes_max, room)));
        room -= std::min<std::size_t>(room, before - proposals_.pending_bytes());
    }
    consensus_.step(proposal);
}

/// The first command of a new log goes before any that clients sent.
void Commands::found() {
    std::string first;
    broker::encode(broker::Command{{}, broker::FoundCluster{group_.options.secret}}, first);
    proposals_.add_first(std::move(first));
}

std::optional<Steady> Commands::next_wake() const {
    auto wake = held_.next_wake();
    const auto sooner = [&wake](Steady at) { wake = std::min(wake.value_or(at), at); };
    if (const auto at = proposals_.defers_until()) sooner(*at);
    if (!consensus_.leads()) return wake;
    const auto now = group_.now();
    if (proposals_.has_pending()) {
        if (may_propose()) return now;
        if (const auto at = proposals_.gathers_until(now)) sooner(*at);
    }
    if (!may_write()) return wake;
    if (!group_.stops) sooner(group_.time.next_look());
    const auto due = group_.state.next_due();
    const auto time = group_.time.now();
    const bool comes = due && (!group_.time.stands_still() || *due <= time);
    if (comes && !is_tick_proposed_)
        sooner(now + std::max(*due - time, std::chrono::milliseconds{1}));
    return wake;
}

/// `bodies_` adds the message bodies that belong to an answer. An answer to a send has none, and
/// goes out at once.
void Commands::release_secured() {
    const auto secured = raft::secured(consensus_.raft());
    const auto now = group_.now();
    while (auto ready = proposals_.next_secured(secured, now)) {
        if (checks_orderings(group_.options)) {  // An answer waits for the in-sync replicas (D9).
            const auto& state = consensus_.raft();
            CMQ_CHECK(ready->index <= secured);
            CMQ_CHECK(ready->index <= state.committed);
            if (state.configuration().voters == std::vector{state.self})
                CMQ_CHECK(ready->index <= state.durable);
        }
        bodies_.answer(std::move(ready->outcome), std::move(ready->done));
    }
}

void Commands::release_overdue() {
    if (proposals_.defers_until()) group_.stops ? release_deferred() : release_secured();
}

void Commands::release_deferred() {
    for (auto& ready : proposals_.take_deferred())
        bodies_.answer(std::move(ready.outcome), std::move(ready.done));
}

void Commands::give_up_hopeless() {
    const auto hopeless = proposals_.take_hopeless(raft::lacks_copies(consensus_.raft()),
                                                   group_.disk.stops_log(), group_.now());
    for (const auto& done : hopeless) refuse(done, broker::Reason::unknown_outcome);
}

/// What was proposed may still be committed by whichever node leads next: its outcome is unknown.
/// Only a receive is asked again; what the first one leased comes back when the lease ends.
void Commands::lose_lead() {
    const auto reason = group_.options.planted == Planted::lost_lead_refuses
                            ? broker::Reason::not_leader
                            : broker::Reason::unknown_outcome;
    release_deferred();  // These are secured, whichever node leads next.
    auto left = proposals_.take_all();
    auto later = held_.take_all();  // they came during a hand-over, and stay behind the others
    for (auto& origin : left.in_log) {
        refuse(origin.done, reason);
        if (origin.waiter) hold(*std::move(origin.waiter));
    }
    for (auto& [index, outcome, done, deferral] : left.applied) {
        // A lease that is committed stays, so its client may have it.
        const bool gives = outcome && std::holds_alternative<broker::Received>(*outcome);
        if (!gives) refuse(done, reason);
        if (gives) bodies_.answer(std::move(outcome), std::move(done));
    }
    for (auto& pending : left.pending) hold(std::move(pending));
    for (auto& request : later) hold(std::move(request));
    is_tick_proposed_ = false;
}

}  // namespace cmq::engine
