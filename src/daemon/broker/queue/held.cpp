#include "broker/queue/held.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/tenant_fields.h"

namespace cmq::broker {

Tally Held::tally() const {
    return {.leased = phase == HeldPhase::leased,
            .delayed = phase == HeldPhase::delayed,
            .returned = phase == HeldPhase::returned,
            .retrying = is_retrying()};
}

std::string Held::encoded() const {
    std::string bytes;
    Encoder out(bytes);
    if (is_superseded) out.u8(byte_of(format_22));
    if (received_again != Stamp{})
        out.u8(byte_of(format_20)).zigzag(milliseconds_of(received_again));
    if (workers) FieldWriter{out.u8(byte_of(outcome_format))}(*workers);
    if (errors || requeued) {  // A row without them follows.
        out.u8(byte_of(ledger_format)).u8(errors ? 1 : 0);
        if (errors) out.text(*errors);
        out.u8(requeued ? 1 : 0);
        if (requeued)
            out.zigzag(milliseconds_of(requeued->time))
                .varint(requeued->after)
                .varint(requeued->lease);
    }
    out.u8(byte_of(sqs_lease ? amazon_format : reason ? jobs_format : oldest_format));
    out.u8(static_cast<std::uint8_t>(phase)).varint(lease);
    const auto born = milliseconds_of(stored.born);
    out.zigzag(born).zigzag(milliseconds_of(until) - born).zigzag(milliseconds_of(eligible) - born);
    out.varint(receives).varint(earlier).u8(first_received ? 1 : 0);
    if (first_received) out.zigzag(milliseconds_of(*first_received) - born);
    out.varint(stored.body.index.value).varint(stored.body.slot).varint(stored.id.value);
    if (sqs_lease) {
        out.varint(earlier_leases ? earlier_leases->size() : 0);
        if (earlier_leases)
            for (const auto number : *earlier_leases) out.varint(number);
        out.u8(reason ? 1 : 0);
    }
    if (reason) out.text(*reason);
    return bytes;
}

bool Held::decode(std::string_view bytes) {
    Decoder in(bytes);
    auto version = in.u8();
    is_superseded = version == byte_of(format_22);
    if (is_superseded) version = in.u8();
    if (version == byte_of(format_20)) {
        received_again = stamp_of(in.zigzag());
        version = in.u8();
    }
    if (version == byte_of(outcome_format)) {
        workers = std::make_unique<std::vector<WorkerId>>();
        FieldReader{in}(*workers);
        if (workers->empty() || workers->size() > remembered_workers_max) return false;
        version = in.u8();
    }
    if (version == byte_of(ledger_format)) {
        if (in.u8() != 0) errors = std::make_unique<const std::string>(in.text());
        if (in.u8() != 0)
            requeued = std::make_unique<const LinePosition>(
                LinePosition{stamp_of(in.zigzag()), in.varint(), in.varint(), sequence()});
        version = in.u8();
    }
    const auto phase_number = in.u8();
    phase = static_cast<HeldPhase>(phase_number);
    lease = in.varint();
    const auto born = in.zigzag();
    stored.born = stamp_of(born);
    until = stamp_of(born + in.zigzag());
    eligible = stamp_of(born + in.zigzag());
    receives = static_cast<std::uint32_t>(in.varint());
    earlier = static_cast<std::uint32_t>(in.varint());
    if (in.u8() != 0) first_received = stamp_of(born + in.zigzag());
    stored.body.index.value = in.varint();
    stored.body.slot = static_cast<std::uint32_t>(in.varint());
    stored.id.value = in.varint();
    sqs_lease = version == byte_of(amazon_format);
    const std::uint64_t count = sqs_lease ? in.varint() : 0;
    if (count > earlier_leases_max) return false;
    if (count > 0) {
        earlier_leases = std::make_unique<std::vector<std::uint64_t>>(count);
        for (auto& number : *earlier_leases) number = in.varint();
    }
    const bool has_reason = sqs_lease ? in.u8() != 0 : version == byte_of(jobs_format);
    if (has_reason) reason = std::make_unique<const std::string>(in.text());
    return (version == 1 || has_reason || sqs_lease) && phase_number <= 2 && in.done();
}

Held* HeldSet::find(std::uint64_t sequence) {
    const auto at = by_sequence_.find(sequence);
    return at == by_sequence_.end() ? nullptr : &at->second;
}

Held* HeldSet::find_lease(std::uint64_t lease) {
    const auto at = by_lease_.find(lease);
    return at == by_lease_.end() ? nullptr : at->second;
}

Held* HeldSet::find_earlier_lease(std::uint64_t lease) {
    const auto at = by_earlier_lease_.find(lease);
    return at == by_earlier_lease_.end() ? nullptr : at->second;
}

Bits HeldSet::in_block(std::uint64_t number, std::uint64_t from) const {
    const auto begin = number * block_messages;
    const auto first = std::max(begin, from);
    // The common case, in order and without delays: everything held is older.
    if (by_sequence_.empty() || by_sequence_.rbegin()->first < first) return 0;
    Bits bits = 0;
    auto at = by_sequence_.lower_bound(first);
    for (; at != by_sequence_.end() && at->first < begin + block_messages; ++at) {
        bits |= Bits{1} << (at->first - begin);
        ++totals_.steps;
    }
    return bits;
}

Tally HeldSet::count(std::uint64_t from, std::uint64_t to) const {
    Tally sum;
    auto at = by_sequence_.lower_bound(from);
    while (at != by_sequence_.end() && at->first < to) {
        const auto part = HeldByTime::part_begin(at->first);
        const auto part_end = part + HeldByTime::part_messages;
        const bool whole = part >= from && part_end <= to;
        sum += whole ? by_time_.in_part(part) : at->second.tally();
        at = whole ? by_sequence_.lower_bound(part_end) : std::next(at);
        ++totals_.steps;
    }
    return sum;
}

Tally HeldSet::ended(Stamp now, std::uint64_t floor) const {
    auto ended = by_time_.ended(now, floor);
    const auto begin = std::max(floor_, HeldByTime::part_begin(floor));
    auto at = by_sequence_.lower_bound(begin);
    for (; at != by_sequence_.end() && at->first < floor; ++at) {
        const auto& held = at->second;
        if (held.phase != HeldPhase::returned && held.until <= now) ended -= held.tally();
        ++totals_.steps;
    }
    return ended;
}

void HeldSet::raise_floor(std::uint64_t floor) {
    by_time_.pass(floor);
    auto at = by_sequence_.lower_bound(std::max(floor_, HeldByTime::part_begin(floor)));
    for (; at != by_sequence_.end() && at->first < floor; ++at) unlink(at->second);
    floor_ = std::max(floor_, floor);
}

Held& HeldSet::add(Flush& flush, QueueId queue, std::uint64_t sequence, Stored stored) {
    const auto at =
        by_sequence_.try_emplace(by_sequence_.end(), sequence, Key{queue.value, sequence});
    auto& held = at->second;
    ++totals_.held;
    held.stored = stored;
    held.eligible = stored.born;
    flush.add(held);
    return held;
}

void HeldSet::delay_until(Flush& flush, Held& held, Stamp due) {
    flush.touch(held);
    unlink(held);
    held.eligible = due;
    wait_until(flush, held, due);
}

void HeldSet::wait_until(Flush& flush, Held& held, Stamp until) {
    flush.touch(held);
    unlink(held);
    held.phase = HeldPhase::delayed;
    held.lease = 0;
    held.until = until;
    link(held);
}

void HeldSet::lease_until(Flush& flush, Held& held, std::uint64_t lease, Stamp until) {
    flush.touch(held);
    unlink(held);
    held.phase = HeldPhase::leased;
    held.lease = lease;
    held.until = until;
    link(held);
}

void HeldSet::give_back(Flush& flush, Held& held) {
    flush.touch(held);
    unlink(held);
    held.phase = HeldPhase::returned;
    held.lease = 0;
    link(held);
}

void HeldSet::keep_lease(Held& held, std::uint64_t lease) {
    held.lease = lease;
    if (lease != 0) by_lease_.emplace(lease, &held);
}

void HeldSet::add_earlier_lease(Flush& flush, Held& held) {
    if (held.lease == 0) return;
    flush.touch(held);
    if (!held.earlier_leases) held.earlier_leases = std::make_unique<std::vector<std::uint64_t>>();
    auto& leases = *held.earlier_leases;
    if (leases.size() == earlier_leases_max) {
        by_earlier_lease_.erase(leases.front());
        leases.erase(leases.begin());
    }
    leases.push_back(held.lease);
    by_earlier_lease_.emplace(held.lease, &held);
}

void HeldSet::forget_earlier_leases(Flush& flush, Held& held) {
    if (!held.earlier_leases) return;
    flush.touch(held);
    for (const auto number : *held.earlier_leases) by_earlier_lease_.erase(number);
    held.earlier_leases.reset();
}

void HeldSet::remove(Flush& flush, Held& held) {
    forget_earlier_leases(flush, held);
    unlink(held);
    flush.forget(held);
    --totals_.held;
    by_sequence_.erase(held.sequence());
}

void HeldSet::link(Held& held) {
    ++totals_.steps;
    held.linked_ = true;
    const bool is_ready = held.phase == HeldPhase::returned;
    by_time_.add(held.phase, held.receives,
                 {is_ready ? held.eligible : held.until, held.sequence()}, held.requeued.get());
    if (held.lease != 0) by_lease_.emplace_hint(by_lease_.end(), held.lease, &held);
    if (is_ready && held.workers) failed_by_workers_.insert(held.sequence());
}

void HeldSet::unlink(Held& held) {
    if (!std::exchange(held.linked_, false)) return;
    const bool is_ready = held.phase == HeldPhase::returned;
    by_time_.remove(held.phase, held.receives,
                    {is_ready ? held.eligible : held.until, held.sequence()}, held.requeued.get());
    if (held.lease != 0) by_lease_.erase(held.lease);
    if (is_ready && held.workers) failed_by_workers_.erase(held.sequence());
}

Held* HeldSet::load(Flush& flush, const Row& row) {
    const auto [at, is_new] = by_sequence_.try_emplace(row.key.minor, row.key);
    if (!is_new || !at->second.decode(*row.value)) return nullptr;
    flush.loaded(at->second);
    ++totals_.held;
    link(at->second);
    if (const auto* leases = at->second.earlier_leases.get())
        for (const auto number : *leases) by_earlier_lease_.emplace(number, &at->second);
    return &at->second;
}

}  // namespace cmq::broker
