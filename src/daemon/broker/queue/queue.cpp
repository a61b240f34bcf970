#include "broker/queue/queue.h"

#include <algorithm>
#include <chrono>

#include "base/result.h"
#include "broker/tenant_fields.h"

namespace cmq::broker {
namespace {
constexpr FormatVersion with_first_dedup{2};
constexpr std::chrono::minutes departure_window{5}, departure_gap_max{60};
}  // namespace

void binary_fields(auto& visit, MaybeConst<TicketControl> auto& v) {
    visit(v.halt_after, v.failed, v.cancelled, v.cancel_from, v.last_at_halt, v.is_printed,
          v.parent);
}

void binary_fields(auto& visit, MaybeConst<CancelledRun> auto& v) { visit(v.id, v.next_lease); }

void TicketControl::encode(Encoder& out) const { FieldWriter{out}(*this); }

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

void Queue::encode_history(Encoder& out) const {
    out.varint(floors.undated + 1).varint(floors.deletion).varint(lost_until);
    out.u8(swept.has_lapsed ? 1 : 0).u8(restore ? 1 : 0);
    if (!restore) return;
    out.varint(restore->since).varint(restore->rewind_floor).varint(restore->deletion_floor);
    out.varint(restore->epoch).varint(restore->next).varint(restore->count);
    out.varint(restore->lowest + 1);
}

void Queue::decode_history(Decoder& in) {
    const auto second = [&in] { return static_cast<Second>(in.varint()); };
    floors.undated = in.varint() - 1;
    floors.deletion = second();
    lost_until = second();
    swept.has_lapsed = in.u8() != 0;
    if (in.u8() == 0) return;
    restore = Restore{second(),    in.varint(), second(),       in.varint(),
                      in.varint(), in.varint(), in.varint() - 1};
}

void Queue::make_groups() {
    if (attributes.fifo || is_ranked(attributes)) groups = std::make_unique<Groups>(attributes);
}

std::string Queue::encoded() const {
    std::string bytes;
    Encoder out(bytes);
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
    out.u8(byte_of(version)).varint(space.value).text(name);
    fixed_fields(FieldWriter{out}, attributes, oldest_format, oldest_format);
    out.zigzag(milliseconds_of(created)).zigzag(milliseconds_of(modified)).u8(ended ? 1 : 0);
    out.varint(next).varint(next_lease).varint(dedup.next).varint(cursor);
    out.varint(floors.retention).varint(floors.rewind).zigzag(milliseconds_of(floor_born));
    out.varint(swept.retention).varint(swept.rewind).zigzag(milliseconds_of(due.sweep));
    out.zigzag(milliseconds_of(due.retention)).zigzag(milliseconds_of(due.rewind));
    rewinds.encode(out);
    if (version >= with_first_dedup) out.varint(dedup.first);
    if (version < topic_format) return bytes;
    out.u8(in_order ? 1 : 0);
    fixed_fields(FieldWriter{out}, attributes, topic_format, topic_format);
    out.varint(swept.regroup_from + 1).varint(swept.settled).varint(young.from + 1);
    out.zigzag(milliseconds_of(young.since)).zigzag(milliseconds_of(due.age));
    if (version >= sqs_format) fixed_fields(FieldWriter{out}, attributes, sqs_format, sqs_format);
    if (version >= digest_format) out.u8(limit_needs_repair ? 1 : 0);
    encode_tagged(queue_table, attributes, version, out);
    if (version >= ledger_format) throttle.encode(out);
    if (version >= ledger_format) ledger.value_or(Ledger{}).encode(out);
    if (version >= ledger_format)
        out.varint(jobs.finished).varint(jobs.succeeded).varint(jobs.last);
    if (version >= successor_format)
        out.text(jobs.owner).u8(jobs.is_complete ? 1 : 0).varint(jobs.ended_prefix);
    if (version >= outcome_format) jobs.control.encode(out);
    if (version >= outcome_format)
        out.varint(failed_attempts)
            .zigzag(milliseconds_of(last_failure))
            .zigzag(milliseconds_of(failures_from));
    if (version >= outcome_format) FieldWriter{out}(complete_since);
    if (version >= format_19) out.u8(jobs.control.is_read ? 1 : 0);
    if (version >= format_20) encode_history(out);
    if (version >= format_20) FieldWriter{out}(cancelled_runs);
    return bytes;
}

bool Queue::is_new() const {
    const bool has_ages = young.from != Group::none || young.since != Stamp{} || due.age != never;
    return in_order || swept.settled > 0 || swept.regroup_from != Group::none || has_ages ||
           version_of(attributes) >= topic_format;
}

bool Queue::decode(std::string_view bytes) {
    Decoder in(bytes);
    const auto version = in.u8();
    space.value = in.varint();
    set_name(space, in.text());
    attributes = {};
    fixed_fields(FieldReader{in}, attributes, oldest_format, oldest_format);
    created = stamp_of(in.zigzag());
    modified = stamp_of(in.zigzag());
    ended = in.u8() != 0;
    next = in.varint();
    first_recorded_lease = next_lease = in.varint();
    dedup.next = in.varint();
    cursor = in.varint();
    floors.retention = in.varint();
    floors.rewind = in.varint();
    floor_born = stamp_of(in.zigzag());
    swept.retention = in.varint();
    swept.rewind = in.varint();
    due.sweep = stamp_of(in.zigzag());
    due.retention = stamp_of(in.zigzag());
    due.rewind = stamp_of(in.zigzag());
    if (!rewinds.decode(in)) return false;
    if (version >= with_first_dedup.value) dedup.first = in.varint();
    if (version >= topic_format.value) {
        in_order = in.u8() != 0;
        fixed_fields(FieldReader{in}, attributes, topic_format, topic_format);
        swept.regroup_from = in.varint() - 1;
        swept.settled = in.varint();
        young.from = in.varint() - 1;
        young.since = stamp_of(in.zigzag());
        due.age = stamp_of(in.zigzag());
    }
    if (version >= sqs_format.value)
        fixed_fields(FieldReader{in}, attributes, sqs_format, sqs_format);
    if (version >= digest_format.value) limit_needs_repair = in.u8() != 0;
    decode_tagged(queue_table, attributes, FormatVersion{version}, in);
    if (version >= ledger_format.value) throttle.decode(in);
    if (version >= ledger_format.value && !ledger.emplace().decode(in)) return false;
    if (version >= ledger_format.value) jobs = {in.varint(), in.varint(), in.varint()};
    if (version >= successor_format.value) {
        jobs.owner = in.text();
        jobs.is_complete = in.u8() != 0;
        jobs.ended_prefix = in.varint();
    }
    if (version >= outcome_format.value) FieldReader{in}(jobs.control);
    if (version >= outcome_format.value) {
        failed_attempts = in.varint();
        last_failure = stamp_of(in.zigzag());
        failures_from = stamp_of(in.zigzag());
    }
    if (version >= outcome_format.value) FieldReader{in}(complete_since);
    if (version >= format_19.value) jobs.control.is_read = in.u8() != 0;
    if (version >= format_20.value) decode_history(in);
    if (version >= format_20.value) FieldReader{in}(cancelled_runs);
    make_groups();
    return can_read_row(version, std::max(format_20, queue_table.newest())) && in.done();
}

}  // namespace cmq::broker
