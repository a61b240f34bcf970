#include "broker/tenants/audit_log.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/hash.h"
#include "broker/rows/row_fields.h"

namespace cmq::broker {

std::string AuditLog::Head::encoded() const { return encode_row(tenant_format, *this); }

bool AuditLog::Head::decode(std::string_view bytes) {
    return decode_row(bytes, tenant_format, *this) && next > 0 &&
           audit_retention.holds(limits.retention) && audit_records.holds(limits.records_max);
}

std::string AuditLog::Entry::encoded() const {
    if (!record.target_label.empty()) return encode_row(format_22, *this);
    if (!record.key_label.empty() || record.key_space != Namespace{})
        return encode_row(format_21, *this);
    return encode_row(record.parent_key.empty() ? tenant_format : ledger_format, *this);
}

bool AuditLog::Entry::decode(std::string_view bytes) {
    record.space.value = key.major;
    record.number = key.minor;
    return decode_row(bytes, format_22, *this) && record.number > 0;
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
    index(entry);
    trim(space);
    return entry.record;
}

void AuditLog::index(const Entry& entry) {
    const auto& record = entry.record;
    hashes_ += entry.hash();
    by_space_[record.space].push_back(record.number);
    if (record.action == "CancelMessage" || record.action == "ConfirmTransaction")
        of_producers_[record.space].push_back(record.number);
    if (record.action == RecordCall::read_action) of_reads_[record.space].push_back(record.number);
}

void AuditLog::drop(std::uint64_t number) {
    auto& entry = entries_.at(number);
    for (auto* lists : {&by_space_, &of_producers_, &of_reads_}) {
        const auto found = lists->find(entry.record.space);
        if (found == lists->end()) continue;
        auto& numbers = found->second;
        const auto at = std::ranges::lower_bound(numbers, number);
        if (at != numbers.end() && *at == number) numbers.erase(at);
        if (numbers.empty()) lists->erase(found);
    }
    hashes_ -= entry.hash();
    flush_.forget(entry);
    entries_.erase(number);
}

/// Producers may cancel messages all day, so their records displace others only up to half the
/// limit. Records of reads go first, except the one just added, so they displace at most one other.
void AuditLog::trim(Namespace space) {
    const auto& all = by_space_.at(space);
    while (std::ssize(all) > limits().records_max) {
        const auto reads = of_reads_.find(space);
        if (reads != of_reads_.end() && reads->second.front() != all.back()) {
            drop(reads->second.front());
            continue;
        }
        const auto theirs = of_producers_.find(space);
        const bool are_many =
            theirs != of_producers_.end() && std::ssize(theirs->second) > limits().records_max / 2;
        drop(are_many ? theirs->second.front() : all.front());
    }
}

void AuditLog::expire(Stamp time, std::int64_t most) {
    for (; most > 0 && !entries_.empty(); --most) {
        const auto& oldest = entries_.begin()->second.record;
        if (oldest.at > time) return;
        drop(oldest.number);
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
        index(entry);
    }
    return {};
}

std::uint64_t AuditLog::hash(std::uint64_t seed) const {
    return head_ ? xxh3(head_->encoded(), seed + hashes_) : seed + hashes_;
}

}  // namespace cmq::broker
