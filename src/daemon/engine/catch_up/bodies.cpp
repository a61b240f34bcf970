#include "engine/catch_up/bodies.h"

#include <algorithm>

#include "base/log.h"

namespace cmq::engine {

void Bodies::answer(broker::Outcome&& outcome, Continuation&& done) {
    for (const auto entry : cold_.answer(std::move(outcome), std::move(done), group_.now())) {
        ++group_.figures.cold_reads;
        group_.ports.background(ReadEntry{entry});
    }
}

void Bodies::take(EntryRead event) {
    auto read =
        event.entry ? group_.cache.add_cold(*event.entry) : tl::unexpected(event.entry.error());
    if (read) return cold_.came(event.index);
    if (!cold_.was_not_found(event.index))
        log::error("entry_unreadable",
                   {{"entry", event.index.value}, {"detail", read.error().message}});
    if (cold_.is_sought(event.index)) return;  // answered when that search ends
    if (!repair(event.index)) cold_.not_found(event.index, group_.now());
}

void Bodies::take(const Damaged& event) {
    if (!group_.state.live(event.index) || cold_.is_sought(event.index)) return;
    if (group_.cache.is_active(event.index)) return;  // repaired, and not sealed yet
    log::error("entry_damaged", {{"detail", event.error.message}});
    if (!repair(event.index) && event.stops_lone_node) group_.ports.fatal(event.error);
}

/// Asks the next of the other nodes for the entry. Returns false if all were asked.
bool Bodies::repair(raft::Index index) {
    const auto next = cold_.next_to_ask(index, consensus_.others());  // learners have copies, too
    if (!next) return false;
    group_.ask(*next, BodiesWanted{{index}},
               [this, index](const Result<BulkAnswer>& answer) { take_repair(index, answer); });
    return true;
}

void Bodies::take_repair(raft::Index index, const Result<BulkAnswer>& answer) {
    const auto* found = answer ? std::get_if<BodiesFound>(&*answer) : nullptr;
    const bool has = found && found->entries.size() == 1 && found->entries[0].index == index;
    if (has && group_.cache.add_cold(found->entries[0])) {
        log::info("entry_repaired", {{"entry", index.value}});
        ++group_.figures.bodies_repaired;
        write(found->entries);
        return cold_.came(index);
    }
    const bool has_none =
        answer || answer.error().code == Code::corrupt || answer.error().code == Code::not_found;
    if (!has_none) cold_.not_reached(index);
    if (repair(index)) return;
    if (!cold_.was_not_found(index)) log::error("entry_not_repaired", {{"entry", index.value}});
    cold_.not_found(index, group_.now());
}

void Bodies::fetch() {
    if (group_.stops) return;
    auto next = missing_.next(group_.state, group_.applied.index, group_.now());
    // Applying more takes a leader, and only this node may have the log to become one. It may: a
    // leader serves only after it has applied all that is committed, and then it lacks nothing.
    const auto& raft = consensus_.raft();
    if (missing_.waits_for_apply() && !raft.complete && raft::leader(raft) == raft::NodeId{})
        consensus_.step(raft::Complete{true});
    if (!next) return;
    if (auto* look = std::get_if<FindMissing>(&*next))
        return group_.ports.background(std::move(*look));
    if (auto* wanted = std::get_if<BodiesWanted>(&*next)) {
        const auto from = who_has_them();
        // Without a leader, this node may be the only one that can be elected.
        const bool is_needed = from != raft::leader(raft);
        if (from == raft::NodeId{} || !consensus_.has_room_for({}, is_needed))
            return missing_.put_off(group_.now());
        return group_.ask(
            from, std::move(*wanted), [this, is_needed](const Result<BulkAnswer>& answer) {
                const auto* found = answer ? std::get_if<BodiesFound>(&*answer) : nullptr;
                if (found && !consensus_.has_room_for(found->entries, is_needed))
                    return missing_.put_off(group_.now());
                take_fetched(answer);
            });
    }
    log::info("bodies_complete", {{"entry", std::get<MissingBodies::Complete>(*next).up_to.value},
                                  {"fetched", group_.figures.bodies_fetched}});
    consensus_.step(raft::Complete{true});
}

void Bodies::take(MissingFound event) {
    std::erase_if(event.indexes, [&](raft::Index index) { return group_.cache.find_entry(index); });
    missing_.found(event.indexes);
}

/// Returns the node to ask for missing bodies: the leader, or the others in turn while there is
/// none, because this node may be the only one that can be elected once it has all. 0: nobody.
/// A node that is not in its configuration may know only the nodes of its shard's parent, which
/// drop what departed.
raft::NodeId Bodies::who_has_them() {
    const auto leader = raft::leader(consensus_.raft());
    if (leader != raft::NodeId{} && leader != consensus_.raft().self) return leader;
    const bool has_shards = group_.state.shard().layout().settings.replicas != 0;
    if (has_shards && consensus_.label().shard == ShardId{}) return {};
    return missing_.next_of(consensus_.others());
}

void Bodies::take_fetched(const Result<BulkAnswer>& answer) {
    auto bodies = missing_.take(answer, group_.now());
    if (!bodies) return log::warn("bodies_not_fetched", {{"detail", bodies.error().message}});
    if (!bodies->empty()) write(*std::move(bodies));
}

void Bodies::write(std::vector<raft::Entry> bodies) {
    WriteJob job;
    for (auto& body : bodies) {
        group_.flushes.log_grew(body.payload->size());
        job.commit.bodies.push_back(std::move(body));
    }
    group_.figures.bodies_fetched += job.commit.bodies.size();
    missing_.write_begins();
    consensus_.write(std::move(job));
}

void Bodies::written(const std::vector<raft::Entry>& bodies) {
    if (!bodies.empty()) missing_.written();
    for (const auto& body : bodies) group_.cache.add_body(body);
}

void Bodies::give(raft::NodeId to, const BodiesWanted& wanted, BulkReply reply) const {
    if (!consensus_.feeds(to)) return read_for(wanted, std::move(reply));
    const BulkReply metered = [sent = group_.pace.meter(to),
                               reply = std::move(reply)](Result<BulkAnswer> answer) {
        if (const auto* found = answer ? std::get_if<BodiesFound>(&*answer) : nullptr)
            for (const auto& entry : found->entries) *sent += entry.payload->size();
        reply(std::move(answer));
    };
    group_.pace.add(to, [this, wanted, metered](bool is_wanted) {
        if (is_wanted) return read_for(wanted, metered);
        metered(fail(Code::unavailable, "this node does not lead any more"));
    });
}

void Bodies::read_for(const BodiesWanted& wanted, BulkReply reply) const {
    const auto applied = [&](raft::Index index) { return index <= group_.applied.index; };
    if (!std::ranges::all_of(wanted.indexes, applied))
        return reply(fail(Code::unavailable, "this node has not applied them yet"));
    const bool has_all = lack() == raft::Index{};
    ReadBodies job{wanted.indexes, {}, {}, has_all, group_.applied.index, std::move(reply)};
    for (const auto index : wanted.indexes) {
        if (const auto* entry = group_.cache.find_entry(index)) {
            job.at_hand.push_back(*entry);
        } else if (is_lost(index)) {
            job.lost.push_back(index);
        }
    }
    group_.ports.background(std::move(job));
}

}  // namespace cmq::engine
