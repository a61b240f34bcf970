// broker/tenants/audit_log.h: the records of control commands, and how long they are kept.
//
// Each record is a row with the key (namespace, number), so it stays with its namespace. The row
// (0, 0) has the limits and the next number. Times here are state times (broker/timeline.h).
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/rows/flush.h"
#include "broker/tenant_commands.h"

namespace cmq::broker {

class AuditLog {
public:
    explicit AuditLog(Flush& flush) : flush_(flush) {}

    /// Numbers the record, and drops the oldest of its namespace if that has too many.
    /// With `shard` the number is unique among all shards, and follows the time `wall`.
    const AuditRecord& add(AuditRecord record, ShardId shard = {}, Stamp wall = {});
    /// Drops up to `most` records from `time` or before.
    void expire(Stamp time, std::int64_t most);

    AuditLimits limits() const { return head_ ? head_->limits : AuditLimits{}; }
    void set_limits(AuditLimits limits);  // drops the records beyond the new number

    /// Returns the newest record with a number below `before`, of `space` if that is given; null:
    /// there is none.
    const AuditRecord* previous(std::optional<Namespace> space, std::uint64_t before) const;

    /// Keeps copies of new records for the process log; they are no part of the state.
    void announce(AuditRecord record) { announced_.push_back(std::move(record)); }
    std::vector<AuditRecord> take_announced();

    /// errors  corrupt: a row is damaged.
    Status load(Rows& rows);
    static bool can_load(const Row& row);
    std::uint64_t hash(std::uint64_t seed) const;  // takes constant time; `seed` if never used

private:
    struct Head final : Record {
        Head() : Record(Table::audit, Key{}) {}
        std::string encoded() const override;
        bool decode(std::string_view bytes);

        AuditLimits limits;
        std::uint64_t next = 1;
    };
    struct Entry final : Record {
        explicit Entry(Key place) : Record(Table::audit, place) {}
        std::string encoded() const override;
        bool decode(std::string_view bytes);
        std::uint64_t hash() const;

        AuditRecord record;
    };

    Head& changed_head();
    void index(const Entry& entry);
    void drop(std::uint64_t number);
    void trim(Namespace space);

    Flush& flush_;
    std::optional<Head> head_;                                     // nothing: no row was needed yet
    std::map<std::uint64_t, Entry> entries_;                       // by number, and so by time
    std::map<Namespace, std::deque<std::uint64_t>> by_space_;      // rising numbers; none is empty
    std::map<Namespace, std::deque<std::uint64_t>> of_producers_;  // a part of those
    std::map<Namespace, std::deque<std::uint64_t>> of_reads_;      // another part
    std::uint64_t hashes_ = 0;                                     // the sum over all entries
    std::vector<AuditRecord> announced_;
};

}  // namespace cmq::broker
