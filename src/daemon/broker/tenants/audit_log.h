// broker/tenants/audit_log.h: stores and expires the audit records of administrative requests.
//
// Each record is stored under the key (namespace, record number), and key (0, 0) has the retention
// limits and the next number. Times are on the cluster's monotonic clock (broker/timeline.h).
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/fields.h"
#include "broker/rows/flush.h"
#include "broker/tenant_commands.h"

namespace cmq::broker {

class AuditLog {
public:
    explicit AuditLog(Flush& flush) : flush_(flush) {}

    /// Adds and numbers `record`, and drops the oldest record of a namespace that has too many.
    /// With `shard`, the number is unique among all shards and rises with the wall time `wall`.
    const AuditRecord& add(AuditRecord record, ShardId shard = {}, Stamp wall = {});
    /// Drops up to `most` records that were made at or before `time`.
    void expire(Stamp time, std::int64_t most);

    AuditLimits limits() const { return head_ ? head_->limits : AuditLimits{}; }
    void set_limits(AuditLimits limits);  // also drops the records that exceed the new limit

    /// Returns the newest record numbered below `before`, in namespace `space` if given; or null.
    const AuditRecord* previous(std::optional<Namespace> space, std::uint64_t before) const;

    /// Buffers a new record, to be printed in the node's own log. The buffer is not replicated.
    void announce(AuditRecord record) { announced_.push_back(std::move(record)); }
    std::vector<AuditRecord> take_announced();

    /// Loads the audit records from a checkpoint's rows. Fails with `corrupt` if a row is damaged.
    Status load(Rows& rows);
    static bool can_load(const Row& row);
    std::uint64_t hash(std::uint64_t seed) const;  // mixes all records into `seed`, in O(1) time

private:
    struct Head final : Record {
        Head() : Record(Table::audit, Key{}) {}
        std::string encoded() const override;
        bool decode(std::string_view bytes);

        AuditLimits limits;
        std::uint64_t next = 1;
        friend void binary_fields(auto& visit, MaybeConst<Head> auto& v) {
            visit(v.limits.retention, v.limits.records_max, v.next);
        }
    };
    struct Entry final : Record {
        explicit Entry(Key place) : Record(Table::audit, place) {}
        std::string encoded() const override;
        bool decode(std::string_view bytes);
        std::uint64_t hash() const;

        AuditRecord record;
        friend void binary_fields(auto& visit, MaybeConst<Entry> auto& v) {
            visit(v.record.at, v.record.namespace_name, v.record.key, v.record.client);
            visit(v.record.action, v.record.target, v.record.detail);
            visit.since(ledger_format, v.record.parent_key);
            visit.since(format_21, v.record.key_label, v.record.key_space);
            visit.since(format_22, v.record.target_label);
        }
    };

    Head& changed_head();
    void index(const Entry& entry);
    void drop(std::uint64_t number);
    void trim(Namespace space);

    Flush& flush_;
    std::optional<Head> head_;  // retention limits and next record number; unset until a write
    std::map<std::uint64_t, Entry> entries_;  // by record number, and so in order of time
    std::map<Namespace, std::deque<std::uint64_t>> by_space_;  // record numbers, oldest first
    /// Ids of the audit records for cancelling a message or confirming a transaction. A full log
    /// drops these frequent records first while they exceed half of the per-namespace record limit.
    std::map<Namespace, std::deque<std::uint64_t>> of_producers_;
    /// Ids of the audit records of operators' message reads. A full log drops such records first.
    std::map<Namespace, std::deque<std::uint64_t>> of_reads_;
    std::uint64_t hashes_ = 0;  // the sum of the hashes of all entries
    std::vector<AuditRecord> announced_;
};

}  // namespace cmq::broker
