#include "broker/queue/block.h"

#include <algorithm>
#include <utility>

#include "base/result.h"
#include "broker/tenant_fields.h"

namespace cmq::broker {
namespace {

bool continues(const Extent& last, const Extent& next) {
    return last.index == next.index && last.born == next.born &&
           last.offset + last.count == next.offset && last.slot + last.count == next.slot &&
           last.first.value + last.count == next.first.value && last.earlier == next.earlier &&
           last.copy == next.copy;
}

FormatVersion format_of_results(const std::vector<JobResult>& results) {
    auto version = ledger_format;
    for (const auto& job : results) {
        if (!are_unset(job.is_counted_failure, job.is_redriven, job.dead_letters, job.dead_letter))
            return outcome_format;
        if (!are_unset(job.line, job.digest, job.redeliveries_max, job.redeliveries,
                       job.is_cancelled, job.lacks_output, job.run && job.run->is_open))
            version = successor_format;
    }
    return version;
}

}  // namespace

Masks Block::masks(const Rewinds& rewinds, Floors floors) const {
    auto valid = done;
    if (const auto from = rewinds.void_from(epoch)) valid &= below(*from);
    Masks masks;
    const auto ended = valid & ~dated & below(std::min(floors.rewind, floors.undated));
    masks.gone = gone | ended | below(floors.retention);
    masks.done = valid & ~masks.gone;
    return masks;
}

Second Block::deleted_at(std::uint64_t sequence) const {
    if ((dated & bit(sequence)) == 0) return second_of(stored(sequence).born);
    return deleted_at_[sequence - base()];
}

void Block::set_deleted_at(std::uint64_t sequence, Second second) {
    deleted_at_.resize(block_messages);
    deleted_at_[sequence - base()] = second;
    dated |= bit(sequence);
}

DeletionSpan Block::deletions(Bits bits) const {
    DeletionSpan span;
    for (; bits != 0; bits &= bits - 1) {
        const auto second = deleted_at(first_of(bits));
        span.include({second, second});
    }
    return span;
}

Bits Block::deleted_before(Second second, Bits bits) const {
    Bits found = 0;
    for (; bits != 0; bits &= bits - 1)
        if (const auto sequence = first_of(bits); deleted_at(sequence) < second)
            found |= bit(sequence);
    return found;
}

const Extent* Block::extent(std::uint64_t sequence) const {
    const auto offset = sequence - base();
    const auto after = std::upper_bound(
        extents.begin(), extents.end(), offset,
        [](std::uint64_t wanted, const Extent& extent) { return wanted < extent.offset; });
    if (after == extents.begin()) return nullptr;
    const auto& found = *(after - 1);
    const auto covers = offset < std::uint64_t{found.offset} + found.count;
    return covers ? &found : nullptr;
}

Stored Block::stored(std::uint64_t sequence) const {
    const auto* found = extent(sequence);
    CMQ_CHECK(found != nullptr);
    const auto place = static_cast<std::uint32_t>(sequence - base() - found->offset);
    return Stored{BodyAt{found->index, found->slot + place},
                  MessageId{found->shown().value + place}, found->born};
}

void Block::append(Extent extent) {
    if (!extents.empty() && continues(extents.back(), extent)) {
        extents.back().count = static_cast<std::uint8_t>(extents.back().count + extent.count);
        return;
    }
    extents.push_back(extent);
}

void Block::set_body(std::uint64_t sequence, BodyAt body) {
    auto at = extents.begin() + (extent(sequence) - extents.data());
    const auto whole = *at;
    const auto part = [&whole](std::uint32_t from, std::uint32_t to) {
        auto some = whole;
        some.offset = static_cast<std::uint8_t>(whole.offset + from);
        some.count = static_cast<std::uint8_t>(to - from);
        some.slot += from;
        some.first.value += from;
        return some;
    };
    const auto place = static_cast<std::uint32_t>(sequence - base() - whole.offset);
    *at = part(place, place + 1);
    at->index = body.index;
    at->slot = body.slot;
    if (place > 0) at = extents.insert(at, part(0, place)) + 1;
    if (place + 1 < whole.count) extents.insert(at + 1, part(place + 1, whole.count));
    drop_dead();
}

std::uint32_t Block::receives(std::uint64_t sequence) const {
    for (const auto& [offset, count] : receives_) {
        if (offset == sequence - base()) return count;
    }
    return (done & bit(sequence)) != 0 ? 1 : 0;
}

void Block::set_receives(std::uint64_t sequence, std::uint32_t count) {
    const auto offset = static_cast<std::uint8_t>(sequence - base());
    const auto at = std::lower_bound(receives_.begin(), receives_.end(),
                                     std::pair<std::uint8_t, std::uint32_t>{offset, 0});
    const bool there = at != receives_.end() && at->first == offset;
    const bool goes_without_saying = count == ((done & bit(sequence)) != 0 ? 1U : 0U);
    if (goes_without_saying) {
        if (there) receives_.erase(at);
    } else if (there) {
        at->second = count;
    } else {
        receives_.insert(at, {offset, count});
    }
}

std::shared_ptr<const Origin> Block::origin(std::uint64_t sequence) const {
    for (const auto& [offset, origin] : origins_)
        if (offset == sequence - base()) return origin;
    return nullptr;
}

void Block::set_origin(std::uint64_t sequence, std::shared_ptr<const Origin> origin) {
    origins_.emplace_back(static_cast<std::uint8_t>(sequence - base()), std::move(origin));
}

std::uint64_t Block::bytes_of(Bits bits) const {
    std::uint64_t bytes = 0;
    for (bits &= below(base() + sizes.size()); bits != 0; bits &= bits - 1)
        bytes += sizes[static_cast<std::size_t>(std::countr_zero(bits))];
    return bytes;
}

void Block::set_size(std::uint64_t sequence, std::uint32_t bytes) {
    const auto offset = sequence - base();
    sizes.reserve(block_messages);
    if (sizes.size() <= offset) sizes.resize(offset + 1);
    sizes[offset] = bytes;
}

Admission Block::admission(std::uint64_t sequence) const {
    const auto offset = sequence - base();
    return offset < admissions_.size() ? admissions_[offset] : Admission{};
}

void Block::set_admission(std::uint64_t sequence, const Admission& admission) {
    const auto offset = sequence - base();
    if (admissions_.size() <= offset) admissions_.resize(offset + 1);
    admissions_[offset] = admission;
}

void Block::drop_dead() {
    const auto is_gone = [this](std::uint8_t offset) { return (gone & (Bits{1} << offset)) != 0; };
    std::erase_if(extents, [this](const Extent& extent) { return (extent.bits() & ~gone) == 0; });
    std::erase_if(receives_, [&](const auto& entry) { return is_gone(entry.first); });
    std::erase_if(origins_, [&](const auto& entry) { return is_gone(entry.first); });
    members.erase(gone);
    dated &= ~gone;
    added &= ~gone;
}

bool Block::says_more() const {
    return !members.empty() || !origins_.empty() || std::ranges::any_of(extents, &Extent::earlier);
}

bool Block::needs_ledger_format() const {
    return !admissions_.empty() || !results.empty() ||
           std::ranges::any_of(origins_,
                               [](const auto& one) { return !one.second->errors.empty(); });
}

FormatVersion Block::version() const {
    const bool has_history = std::ranges::any_of(origins_, [](const auto& entry) {
        return entry.second->first_received != Stamp{} || entry.second->earlier_receives > 0;
    });
    if ((dated | added) != 0 || has_history) return format_20;
    if (needs_ledger_format()) return format_of_results(results);
    if (std::ranges::any_of(extents, &Extent::copy)) return amazon_format;
    const bool has_reasons = std::ranges::any_of(
        origins_, [](const auto& entry) { return !entry.second->reason.empty(); });
    if (has_reasons || members.has_priorities()) return jobs_format;
    if (!sizes.empty()) return push_format;
    return says_more() ? topic_format : oldest_format;
}

/// Writes runs of dated messages with the same second: a block that was drained at once has one.
void Block::encode_deletions(Encoder& out) const {
    out.varint(dated).varint(added);
    std::int64_t previous = 0;
    for (auto bits = dated; bits != 0;) {
        const auto second = deleted_at(first_of(bits));
        std::uint8_t count = 0;
        for (; bits != 0 && deleted_at(first_of(bits)) == second; bits &= bits - 1) ++count;
        out.u8(count).zigzag(second - std::exchange(previous, second));
    }
}

bool Block::decode_deletions(Decoder& in) {
    auto bits = in.varint();
    added = in.varint();
    for (Second second = 0; bits != 0;) {
        auto count = in.u8();
        second += static_cast<Second>(in.zigzag());
        if (count == 0 || count > ones(bits)) return false;
        for (; count > 0; --count, bits &= bits - 1) set_deleted_at(first_of(bits), second);
    }
    return ((dated | added) & ~done) == 0;
}

std::string Block::encoded() const {
    std::string bytes;
    Encoder out(bytes);
    const auto version = this->version();
    const bool is_new = version >= topic_format;
    out.u8(byte_of(version));
    out.varint(epoch).u64(done).u64(gone).varint(extents.size());
    Extent last;
    for (const auto& extent : extents) {
        out.u8(extent.offset).u8(extent.count).varint(extent.slot);
        out.varint(extent.index.value - last.index.value);
        out.varint(extent.first.value - last.first.value);
        out.zigzag((extent.born - last.born).count());
        if (is_new) out.varint(extent.earlier);
        if (version >= amazon_format) out.varint(extent.copy);
        last = extent;
    }
    out.varint(receives_.size());
    for (const auto& [offset, count] : receives_) out.u8(offset).varint(count);
    if (!is_new) return bytes;
    members.encode_singles(out);
    out.varint(origins_.size());
    for (const auto& [offset, origin] : origins_) {
        out.u8(offset).text(origin->queue);
        out.zigzag(milliseconds_of(origin->born)).varint(origin->receives);
        if (version >= jobs_format) out.text(origin->reason);
        if (version >= ledger_format) out.text(origin->errors);
        if (version >= format_20)
            out.zigzag(milliseconds_of(origin->first_received)).varint(origin->earlier_receives);
    }
    if (version < push_format) return bytes;
    out.varint(sizes.size());
    for (const auto size : sizes) out.varint(size);
    if (version >= jobs_format) members.encode_runs(out);
    if (version < ledger_format) return bytes;
    out.varint(admissions_.size());
    for (const auto& [extra_bytes, publisher, producer, ticket, ticket_offset] : admissions_) {
        out.varint(extra_bytes).u8(static_cast<std::uint8_t>(publisher)).varint(producer);
        out.varint(ticket.value).varint(ticket_offset);
    }
    FieldWriter{out}(results);
    if (version >= format_20) encode_deletions(out);
    return bytes;
}

bool Block::decode(std::string_view bytes) {
    Decoder in(bytes);
    const auto version = in.u8();
    epoch = in.varint();
    done = in.u64();
    gone = in.u64();
    Extent last;
    for (auto count = in.varint(); count > 0 && in.ok(); --count) {
        last.offset = in.u8();
        last.count = in.u8();
        last.slot = static_cast<std::uint32_t>(in.varint());
        last.index.value += in.varint();
        last.first.value += in.varint();
        last.born += std::chrono::milliseconds(in.zigzag());
        if (version >= topic_format.value) last.earlier = in.varint();
        if (version >= amazon_format.value) last.copy = static_cast<std::uint16_t>(in.varint());
        if (last.count == 0 || last.offset + last.count > 64) return false;
        extents.push_back(last);
    }
    for (auto count = in.varint(); count > 0 && in.ok(); --count) {
        const auto offset = in.u8();
        receives_.emplace_back(offset, static_cast<std::uint32_t>(in.varint()));
    }
    if (version >= topic_format.value && !decode_more(in, FormatVersion{version})) return false;
    if (version >= push_format.value)
        for (auto count = in.varint(); count > 0 && in.ok(); --count)
            sizes.push_back(static_cast<std::uint32_t>(in.varint()));
    if (version >= jobs_format.value && !members.decode_runs(in)) return false;
    if (version >= ledger_format.value)
        for (auto count = in.varint(); count > 0 && in.ok(); --count)
            admissions_.push_back({static_cast<std::uint32_t>(in.varint()),
                                   Admission::Publisher{in.u8()}, in.varint(), QueueId{in.varint()},
                                   in.varint()});
    if (version >= ledger_format.value) FieldReader{in}(results);
    if (version >= format_20.value && !decode_deletions(in)) return false;
    return can_read_row(version, std::max(this->version(), amazon_format)) && in.done() &&
           admissions_.size() <= 64 && sizes.size() <= 64 && extents.size() <= 64 &&
           receives_.size() <= 64 && origins_.size() <= 64 && results.size() <= 64;
}

bool Block::decode_more(Decoder& in, FormatVersion version) {
    if (!members.decode_singles(in)) return false;
    for (auto count = in.varint(); count > 0 && in.ok(); --count) {
        const auto offset = in.u8();
        Origin origin;
        origin.queue = in.text();
        origin.born = stamp_of(in.zigzag());
        origin.receives = static_cast<std::uint32_t>(in.varint());
        if (version >= jobs_format) origin.reason = in.text();
        if (version >= ledger_format) origin.errors = in.text();
        if (version >= format_20) {
            origin.first_received = stamp_of(in.zigzag());
            origin.earlier_receives = static_cast<std::uint32_t>(in.varint());
        }
        origins_.emplace_back(offset, std::make_shared<const Origin>(std::move(origin)));
    }
    return true;
}

}  // namespace cmq::broker
