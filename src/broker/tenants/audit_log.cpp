#include "broker/tenants/audit_log.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/bytes.h"
#include "base/hash.h"

namespace cmq::broker {

std::string AuditLog::Head::encoded() const {
    std::string bytes;
    Encoder out(bytes);
    out.u8(byte_of(tenant_format)).zigzag(limits.retention).zigzag(limits.records_max).varint(next);
    return bytes;
}

bool AuditLog::Head::decode(std::string_view bytes) {
    Decoder in(bytes);
    const auto version = in.u8();
    limits.retention = in.zigzag();
    limits.records_max = in.zigzag();
    next = in.varint();
    return can_read_row(version, tenant_format) && in.done() && next > 0 &&
           audit_retention.holds(limits.retention) && audit_records.holds(limits.records_max);
}

std::string AuditLog::Entry::encoded() const {
    std::string bytes;
    Encoder out(bytes);
    out.u8(byte_of(tenant_format)).zigzag(milliseconds_of(record.at)).text(record.namespace_name);
    out.text(record.key).text(record.client);
    out.text(record.action).text(record.target).text(record.detail);
    return bytes;
}

bool AuditLog::Entry::decode(std::string_view bytes) {
    Decoder in(bytes);
    const auto version = in.u8();
    record.space.value = key.major;
    record.number = key.minor;
    record.at = stamp_of(in.zigzag());
    for (auto* text : {&record.namespace_name, &record.key, &record.client, &record.action,
                       &record.target, &record.detail})
        *text = in.text();
    return can_read_row(version, tenant_format) && in.done() && record.number > 0;
}

std::uint64_t AuditLog::Entry::hash() const { return xxh3(encoded(), KeyHash{}(key)); }

AuditLog::Head& AuditLog::changed_head() {
    if (head_) {
        flush_.touch(*head_);
        return *head_;
    }
    auto& head = head_.emplace();
    if (!entries_.empty()) head.next = entries_.rbegin()->first + 1;  // a repair lost the row
    flush_.add(head);
    return head;
}

const AuditRecord& AuditLog::add(AuditRecord record, ShardId shard, Stamp wall) {
    auto& next = changed_head().next;
    if (shard != ShardId{}) {
        constexpr std::uint64_t step = 1'024;  // more than there are shards
        const auto time =
            static_cast<std::uint64_t>(std::max<std::int64_t>(milliseconds_of(wall), 0));
        next = std::max((next - 1) / step + 1, time) * step + shard.value;
    }
    const auto number = record.number = next++;
    const auto space = record.space;
    auto& entry = entries_.try_emplace(number, Key{space.value, number}).first->second;
    entry.record = std::move(record);
    flush_.add(entry);
    hashes_ += entry.hash();
    by_space_[space].push_back(number);
    trim(space);
    return entry.record;
}

void AuditLog::drop_oldest(Namespace space) {
    auto& numbers = by_space_.at(space);
    auto& entry = entries_.at(numbers.front());
    hashes_ -= entry.hash();
    flush_.forget(entry);
    entries_.erase(numbers.front());
    numbers.pop_front();
    if (numbers.empty()) by_space_.erase(space);
}

void AuditLog::trim(Namespace space) {
    for (auto count = std::ssize(by_space_.at(space)); count > limits().records_max; --count)
        drop_oldest(space);
}

void AuditLog::expire(Stamp time, std::int64_t most) {
    for (; most > 0 && !entries_.empty(); --most) {
        const auto& oldest = entries_.begin()->second.record;
        if (oldest.at > time) return;
        drop_oldest(oldest.space);
    }
}

void AuditLog::set_limits(AuditLimits limits) {
    changed_head().limits = limits;
    for (const auto& numbers : by_space_) trim(numbers.first);  // it leaves some of each
}

const AuditRecord* AuditLog::previous(std::optional<Namespace> space, std::uint64_t before) const {
    if (!space) {
        const auto after = entries_.lower_bound(before);
        return after == entries_.begin() ? nullptr : &std::prev(after)->second.record;
    }
    const auto found = by_space_.find(*space);
    if (found == by_space_.end()) return nullptr;
    const auto& numbers = found->second;
    const auto after = std::ranges::lower_bound(numbers, before);
    return after == numbers.begin() ? nullptr : &entries_.at(*std::prev(after)).record;
}

std::vector<AuditRecord> AuditLog::take_announced() { return std::exchange(announced_, {}); }

bool AuditLog::can_load(const Row& row) {
    if (!row.value) return false;
    return row.key == Key{} ? Head().decode(*row.value) : Entry(row.key).decode(*row.value);
}

Status AuditLog::load(Rows& rows) {
    for (const auto& row : rows.scan(Table::audit)) {
        const auto damaged = [&row] {
            return fail(Code::corrupt,
                        "audit row " + std::to_string(row.key.minor) + " is not what was written");
        };
        if (!row.value) return damaged();
        if (row.key == Key{}) {
            auto& head = head_.emplace();
            if (!head.decode(*row.value)) return damaged();
            flush_.loaded(head);
            continue;
        }
        const auto [at, is_new] = entries_.try_emplace(row.key.minor, row.key);
        auto& entry = at->second;
        if (!is_new || !entry.decode(*row.value)) return damaged();
        if (head_ && row.key.minor >= head_->next) return damaged();
        flush_.loaded(entry);
        hashes_ += entry.hash();
        by_space_[entry.record.space].push_back(row.key.minor);
    }
    return {};
}

std::uint64_t AuditLog::hash(std::uint64_t seed) const {
    return head_ ? xxh3(head_->encoded(), seed + hashes_) : seed + hashes_;
}

}  // namespace cmq::broker
