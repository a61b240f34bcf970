#include "broker/queue/queue.h"

#include <algorithm>
#include <chrono>

#include "base/result.h"
#include "broker/rows/row_fields.h"

namespace cmq::broker {
namespace {
constexpr FormatVersion with_first_dedup{2};
constexpr std::chrono::minutes departure_window{5}, departure_gap_max{60};

/// Encodes or decodes a sequence that may be UINT64_MAX for "none", which then takes one byte.
void sequence_or_none(auto& visit, auto& sequence) {
    auto successor = sequence + 1;
    visit(successor);
    visit.assume(sequence, successor - 1);
}
}  // namespace

void binary_fields(auto& visit, MaybeConst<CancelledRun> auto& v) { visit(v.id, v.next_lease); }

void binary_fields(auto& visit, MaybeConst<Restore> auto& v) {
    visit(v.since, v.rewind_floor, v.deletion_floor, v.epoch, v.next, v.count);
    sequence_or_none(visit, v.lowest);
}

void binary_fields(auto& visit, MaybeConst<Queue> auto& v) {
    visit(v.space, v.name);
    fixed_fields(visit, v.attributes, oldest_format, oldest_format);
    visit(v.created, v.modified, v.ended, v.next, v.next_lease, v.dedup.next, v.cursor);
    visit(v.floors.retention, v.floors.rewind, v.floor_born, v.swept.retention, v.swept.rewind);
    visit(v.due.sweep, v.due.retention, v.due.rewind, v.rewinds);
    visit.since(with_first_dedup, v.dedup.first);
    if (visit.version < topic_format) return;
    visit(v.in_order);
    fixed_fields(visit, v.attributes, topic_format, topic_format);
    sequence_or_none(visit, v.swept.regroup_from);
    visit(v.swept.settled);
    sequence_or_none(visit, v.young.from);
    visit(v.young.since, v.due.age);
    if (visit.version >= sqs_format) fixed_fields(visit, v.attributes, sqs_format, sqs_format);
    visit.since(digest_format, v.limit_needs_repair);
    tagged_fields(visit, queue_table, v.attributes, visit.version);
    if (visit.version < ledger_format) return;
    if constexpr (reads<decltype(visit)>) {
        visit(v.throttle, v.ledger.emplace());
    } else {
        visit(v.throttle, v.ledger.value_or(Ledger{}));
    }
    visit(v.jobs.finished, v.jobs.succeeded, v.jobs.last);
    visit.since(successor_format, v.jobs.owner, v.jobs.is_complete, v.jobs.ended_prefix);
    visit.since(outcome_format, v.jobs.control, v.failed_attempts, v.last_failure, v.failures_from,
                v.complete_since);
    visit.since(format_19, v.jobs.control.is_read);
    if (visit.version < format_20) return;
    sequence_or_none(visit, v.floors.undated);
    visit(v.floors.deletion, v.lost_until, v.swept.has_lapsed, v.restore, v.cancelled_runs);
}

void Departures::add(Stamp born, std::uint64_t next, Stamp now) {
    if (now - latest.start >= departure_window) {
        // A single departure does not tell yet how slow the consumer is.
        const bool is_new_run = taken() > 1 ? has_stalled(now) : now - last > departure_gap_max;
        earlier = is_new_run ? Window{now, next} : latest;
        latest = {now, next};
    }
    ++latest.taken;
    latest.age_max = std::max(latest.age_max, now - born);
    last = now;
}

bool Departures::has_stalled(Stamp now) const {
    if (taken() == 0) return true;
    const auto gap = (last - earlier.start) / static_cast<std::int64_t>(taken());
    return now - last > std::clamp<Stamp::duration>(3 * gap, departure_window, departure_gap_max);
}

void Queue::set_name(Namespace in, std::string_view text) {
    space = in;
    name = text;
    role = queue_role_of(space, name);
}

bool Queue::is_blocked() const {
    if (!in_order) return false;
    const auto& all = held.by_sequence();
    const auto first = all.lower_bound(floors.retention);
    return tally.leased > 0 || (first != all.end() && first->second.phase == HeldPhase::delayed);
}

Chunk* Queue::chunk_of(std::uint64_t sequence) {
    // Nearly all work is at the young end.
    const auto number = sequence / chunk_messages;
    if (!chunks.empty() && chunks.rbegin()->first == number) return &chunks.rbegin()->second;
    const auto at = chunks.find(number);
    return at == chunks.end() ? nullptr : &at->second;
}

void Queue::recount(Chunk& chunk, const Tally& before, const Tally& after) {
    for (auto* sum : {&chunk.tally, &tally, &totals.tally}) (*sum -= before) += after;
    if (before.deferred() == after.deferred()) return;
    auto& deferred = totals.deferred[space_of(space, Kind::queue).value];
    deferred = deferred + after.deferred() - before.deferred();
}

void Queue::recount(std::uint64_t sequence, const Tally& before, const Tally& after) {
    auto* chunk = chunk_of(sequence);
    CMQ_CHECK(chunk != nullptr);
    recount(*chunk, before, after);
}

void Queue::count_loaded(const Chunk& chunk) {
    for (auto* sum : {&tally, &totals.tally}) *sum += chunk.tally;
    chunk_bytes += chunk.bytes;
    added += chunk.added;
}

void Queue::make_young(std::uint64_t from, Stamp now) {
    const bool is_over = now - young.since > std::chrono::seconds(attributes.max_age);
    young = {is_over ? from : std::min(young.from, from), now};
    due.age = std::min(due.age, now);
}

void Queue::make_groups() {
    if (attributes.fifo || is_ranked(attributes)) groups = std::make_unique<Groups>(attributes);
}

std::string Queue::encoded() const {
    const bool has_failures =
        failed_attempts > 0 || last_failure != Stamp{} || failures_from != Stamp{};
    const bool is_of_format_20 = dates_deletions() || !cancelled_runs.empty();
    const auto version =
        std::max(version_of(attributes), is_of_format_20                   ? format_20
                                         : jobs.control.is_read            ? format_19
                                         : jobs.control != TicketControl{} ? outcome_format
                                         : has_failures || complete_since  ? outcome_format
                                         : jobs.needs_successor_format()   ? successor_format
                                         : ledger                          ? ledger_format
                                         : limit_needs_repair              ? digest_format
                                         : is_new()                        ? topic_format
                                         : dedup.first > 0                 ? with_first_dedup
                                                                           : oldest_format);
    return encode_row(version, *this);
}

bool Queue::is_new() const {
    const bool has_ages = young.from != Group::none || young.since != Stamp{} || due.age != never;
    return in_order || swept.settled > 0 || swept.regroup_from != Group::none || has_ages ||
           version_of(attributes) >= topic_format;
}

bool Queue::decode(std::string_view bytes) {
    attributes = {};
    const bool is_valid = decode_row(bytes, std::max(format_20, queue_table.newest()), *this);
    role = queue_role_of(space, name);
    first_recorded_lease = next_lease;
    make_groups();
    return is_valid;
}

}  // namespace cmq::broker
