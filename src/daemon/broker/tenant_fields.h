// broker/tenant_fields.h: the binary encoding of namespaces, keys, shards and related commands.
//
// Each `members` function lists a struct's fields in the order in which they are encoded: in the
// log, in checkpoints, and between nodes. That order is part of the format.
#pragma once

#include <concepts>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <type_traits>
#include <vector>

#include "api/consumers.h"
#include "api/results.h"
#include "base/bytes.h"
#include "broker/rotation.h"
#include "broker/shards.h"
#include "broker/tenant_commands.h"

namespace cmq::broker {

template <class T, class Of>
concept MaybeConst = std::same_as<std::remove_const_t<T>, Of>;

auto members(MaybeConst<Grant> auto& v) { return std::tie(v.verb, v.pattern); }
auto members(MaybeConst<Rights> auto& v) { return std::tie(v.role, v.grants); }
auto members(MaybeConst<Quotas> auto& v) {
    return std::tie(v.queues, v.topics, v.keys, v.stored_bytes, v.messages_per_second,
                    v.control_per_second);
}
auto members(MaybeConst<KeyDefinition> auto& v) {
    return std::tie(v.id, v.space, v.sealed_secret, v.sealed_token, v.description, v.rights,
                    v.enabled, v.allow_sha1, v.allow_unsigned_at, v.expires, v.parent,
                    v.for_console);
}
auto ledger_members(MaybeConst<KeyDefinition> auto& v) { return std::tie(v.name); }
auto successor_members(MaybeConst<KeyDefinition> auto& v) {
    return std::tie(v.origin, v.successor);
}

auto members(MaybeConst<CreateNamespace> auto& v) { return std::tie(v.name, v.quotas); }
auto members(MaybeConst<SetNamespace> auto& v) { return std::tie(v.space, v.name, v.quotas); }
auto members(MaybeConst<DeleteNamespace> auto& v) { return std::tie(v.space); }
auto members(MaybeConst<CreateKey> auto& v) { return std::tie(v.space, v.key, v.lifetime); }
auto members(MaybeConst<SetKey> auto& v) {
    return std::tie(v.id, v.description, v.rights, v.enabled, v.expires);
}
auto members(MaybeConst<RotateKey> auto& v) {
    return std::tie(v.id, v.grace, v.new_id, v.sealed_secret);
}
auto members(MaybeConst<DeleteKey> auto& v) { return std::tie(v.id); }
auto successor_members(MaybeConst<RotateKey> auto& v) { return std::tie(v.digest); }
auto successor_members(MaybeConst<DeleteKey> auto& v) { return std::tie(v.digest); }
auto members(MaybeConst<DeclaredKey> auto& v) {
    return std::tie(v.id, v.space, v.sealed_secret, v.sealed_token, v.fingerprint, v.enabled,
                    v.allow_sha1, v.allow_unsigned_at);
}
auto members(MaybeConst<DeclareKeys> auto& v) { return std::tie(v.node, v.keys); }
auto members(MaybeConst<ListNamespaces> auto& v) { return std::tie(v.space, v.offset, v.limit); }
auto members(MaybeConst<ListKeys> auto& v) { return std::tie(v.space, v.id, v.offset, v.limit); }

auto members(MaybeConst<Usage> auto& v) {
    return std::tie(v.queues, v.topics, v.keys, v.stored_bytes);
}
auto members(MaybeConst<NamespaceView> auto& v) {
    return std::tie(v.number, v.name, v.created, v.quotas, v.usage, v.shards);
}
auto members(MaybeConst<KeysDeclared> auto& v) { return std::tie(v.index, v.ignored); }

auto members(MaybeConst<SetAuditRetention> auto& v) { return std::tie(v.retention, v.records_max); }
auto members(MaybeConst<RecordCall> auto& v) { return std::tie(v.action, v.target, v.detail); }
auto members(MaybeConst<ListAudit> auto& v) {
    return std::tie(v.space, v.key, v.action, v.target, v.from, v.before, v.limit);
}
auto members(MaybeConst<AuditRecord> auto& v) {
    return std::tie(v.number, v.at, v.space, v.namespace_name, v.key, v.client, v.action, v.target,
                    v.detail);
}
auto members(MaybeConst<AuditLimits> auto& v) { return std::tie(v.retention, v.records_max); }

auto members(MaybeConst<RotationState> auto& v) { return std::tie(v.step, v.phase, v.from, v.to); }
auto members(MaybeConst<AdvanceRotation> auto& v) { return std::tie(v.next, v.ready); }
auto members(MaybeConst<StoredSecret> auto& v) {
    return std::tie(v.kind, v.key, v.subscription, v.space, v.value);
}
auto members(MaybeConst<ResealedSecret> auto& v) { return std::tie(v.secret, v.replaces); }
auto members(MaybeConst<Reseal> auto& v) { return std::tie(v.secrets); }

// The field lists from here on were added in format version 15, which introduced shards.
auto members(MaybeConst<NodeEntry> auto& v) {
    return std::tie(v.node, v.peer_address, v.endpoint, v.zone, v.key, v.name);
}
auto members(MaybeConst<NodeView> auto& v) {
    return std::tie(v.id, v.address, v.endpoint, v.zone, v.role, v.state, v.lag, v.in_sync,
                    v.catching, v.percent, v.knows, v.digest, v.name, v.shard, v.duty);
}
auto members(MaybeConst<TenantsView> auto& v) {
    return std::tie(v.as_of, v.namespaces, v.keys, v.imported, v.deleted);
}
auto members(MaybeConst<OwnedName> auto& v) { return std::tie(v.space, v.name); }
auto members(MaybeConst<NodePost> auto& v) { return std::tie(v.shard, v.duty, v.relieves); }
auto members(MaybeConst<ShardEntry> auto& v) {
    return std::tie(v.stage, v.epoch, v.parent, v.founders, v.names);
}
auto members(MaybeConst<ScaleSettings> auto& v) {
    return std::tie(v.replicas, v.heal_after, v.rezone_after, v.split_at_disk, v.split_at_load,
                    v.split_load_for, v.copy_rate);
}
auto members(MaybeConst<ShardLayout> auto& v) {
    return std::tie(v.settings, v.posts, v.shards, v.closing, v.reserved);
}
auto members(MaybeConst<DirectoryHead> auto& v) {
    return std::tie(v.version, v.format, v.secret, v.nodes, v.next_node_number, v.layout,
                    v.rotation, v.audit_limits);
}
auto members(MaybeConst<DirectoryCopy> auto& v) { return std::tie(v.head, v.owners, v.tenants); }
auto members(MaybeConst<DirectoryChange> auto& v) {
    return std::tie(v.from, v.head, v.owners, v.tenants, v.dropped_namespaces, v.dropped_keys);
}
auto members(MaybeConst<SplitRecord> auto& v) {
    return std::tie(v.stage, v.child, v.nodes, v.names, v.index, v.term, v.chain, v.stamp);
}

auto members(MaybeConst<ReplicaReport> auto& v) {
    return std::tie(v.view, v.silent_ms, v.is_incoming, v.copied_percent);
}
auto members(MaybeConst<ShardReport> auto& v) {
    return std::tie(v.shard, v.epoch, v.leader, v.term, v.commit, v.adopted, v.members, v.split,
                    v.still_in_use, v.queues, v.messages, v.stored_bytes, v.outbox_messages,
                    v.busy_percent, v.can_split, v.has_stale_secrets, v.is_recovering,
                    v.known_owners);
}
auto members(MaybeConst<NodeReport> auto& v) {
    return std::tie(v.self, v.knows, v.version, v.disk_bytes, v.used_bytes, v.shard);
}

auto members(MaybeConst<SetScale> auto& v) {
    return std::tie(v.replicas, v.heal_after, v.rezone_after, v.split_at_disk, v.split_at_load,
                    v.split_load_for, v.copy_rate);
}
auto members(MaybeConst<ChangeLayout> auto& v) {
    return std::tie(v.seen, v.posts, v.shards, v.owners, v.dropped, v.deleted, v.reopened);
}
auto members(MaybeConst<AdoptDirectory> auto& v) { return std::tie(v.change, v.is_last, v.part); }
auto members(MaybeConst<BeginSplit> auto& v) { return std::tie(v.child, v.nodes, v.names); }
auto members(MaybeConst<DecideSplit> auto& v) {
    return std::tie(v.index, v.finishes, v.term, v.chain);
}
auto members(MaybeConst<BecomeShard> auto& v) { return std::tie(v.shard, v.term, v.chain); }
auto members(MaybeConst<TrimShard> auto& v) { return std::tie(v.child); }
auto members(MaybeConst<BeginEpoch> auto& v) { return std::tie(v.epoch); }
auto members(MaybeConst<EndRecovery> auto& v) { return std::tie(v.owners); }
auto members(MaybeConst<PauseShard> auto& v) { return std::tie(v.token, v.ends); }
auto members(MaybeConst<TargetCapacity> auto& v) {
    return std::tie(v.exists, v.messages, v.message_bytes);
}
auto members(MaybeConst<OutboxMessage> auto& v) {
    return std::tie(v.position, v.id, v.copy, v.origin_queue, v.origin_born, v.origin_receives,
                    v.origin_reason);
}
auto members(MaybeConst<ConfirmOutbox> auto& v) {
    return std::tie(v.outbox, v.next, v.is_target_missing, v.is_target_full, v.last_read,
                    v.refusal);
}

auto members(MaybeConst<ReadOutbox> auto& v) { return std::tie(v.outbox); }
auto members(MaybeConst<NameLoad> auto& v) {
    return std::tie(v.name, v.stored_bytes, v.recent_messages, v.links);
}
auto members(MaybeConst<PlanShard> auto& v) { return std::tie(v.parent, v.names, v.is_dry_run); }
auto members(MaybeConst<DescribeShard> auto& v) { return std::tie(v.with_names); }
auto members(MaybeConst<ShardState> auto& v) { return std::tie(v.report, v.owners, v.loads); }

// The structs below are encoded since format version 16 (`ledger_format`).
auto members(MaybeConst<NoteUsage> auto& v) { return std::tie(v.shard, v.usage); }
auto members(MaybeConst<RetireShard> auto& v) { return std::tie(v.shard); }
auto members(MaybeConst<DropShard> auto& v) { return std::tie(v.shard, v.is_lost); }
auto members(MaybeConst<RemoveShard> auto& v) { return std::tie(v.shard, v.is_lost, v.is_dry_run); }
auto members(MaybeConst<JobRun> auto& v) { return std::tie(v.status, v.duration, v.is_cut); }
auto successor_members(MaybeConst<JobRun> auto& v) { return std::tie(v.is_open); }
auto members(MaybeConst<JobResult> auto& v) {
    return std::tie(v.sequence, v.body_start, v.attempts_max, v.outcome, v.attempts, v.reason,
                    v.run);
}
auto successor_members(MaybeConst<JobResult> auto& v) {
    return std::tie(v.line, v.digest, v.redeliveries_max, v.redeliveries, v.is_cancelled,
                    v.lacks_output);
}
auto outcome_members(MaybeConst<JobResult> auto& v) {
    return std::tie(v.is_counted_failure, v.is_redriven, v.dead_letters, v.dead_letter);
}
auto members(MaybeConst<Worker> auto& v) { return std::tie(v.id, v.standing); }

// Any struct that gained fields in format version 16 is encoded as: this marker, the new fields,
// the original fields. If all new fields have their defaults, only the original fields are written.
// No older encoding begins with this marker.
inline constexpr std::uint64_t ledger_members_mark = 0xfedc'ba98'7654'3210U;
auto ledger_members(MaybeConst<Quotas> auto& v) {
    return std::tie(v.subscriptions, v.schedules, v.delayed, v.scope, v.suspended);
}
auto ledger_members(MaybeConst<Usage> auto& v) {
    return std::tie(v.subscriptions, v.schedules, v.delayed);
}

// These markers precede a struct's encoded fields of format version 17 and 18. 18 is written first.
inline constexpr std::uint64_t successor_members_mark = ledger_members_mark + 1;
inline constexpr std::uint64_t outcome_members_mark = ledger_members_mark + 2;

/// Encodes numbers, strings, containers and structs. A struct needs a `members` overload.
struct FieldWriter {
    Encoder& out;

    void put(bool truth) const { out.u8(truth ? 1 : 0); }
    void put(std::uint64_t number) const { out.varint(number); }
    void put(std::uint32_t number) const { out.varint(number); }
    void put(std::uint16_t number) const { out.varint(number); }
    void put(std::int64_t number) const { out.zigzag(number); }
    void put(const std::string& text) const { out.text(text); }
    void put(Stamp time) const { out.zigzag(milliseconds_of(time)); }
    template <class Tag>
    void put(const Id<Tag>& id) const {
        out.varint(id.value);
    }
    template <class T>
    void put(const std::optional<T>& value) const {
        put(value.has_value());
        if (value) put(*value);
    }
    template <class T>
    void put(const std::vector<T>& list) const {
        out.varint(list.size());
        for (const auto& each : list) put(each);
    }
    template <class T>
    void put(const SharedMap<T>& all) const {
        out.varint(all.size());
        for (const auto& each : all.items()) put(*each);
    }
    template <class Name, class T>
    void put(const std::map<Name, T>& named) const {
        out.varint(named.size());
        for (const auto& [name, each] : named) {
            put(name);
            put(each);
        }
    }
    template <class T>
    void put(const T& value) const {
        if constexpr (std::is_enum_v<T>) {
            out.u8(static_cast<std::uint8_t>(value));
        } else {
            const auto put_each = [this](const auto&... each) { (this->put(each), ...); };
            if constexpr (requires { outcome_members(value); }) {
                if (const T plain{}; outcome_members(value) != outcome_members(plain)) {
                    put(outcome_members_mark);
                    std::apply(put_each, outcome_members(value));
                }
            }
            if constexpr (requires { successor_members(value); }) {
                if (const T plain{}; successor_members(value) != successor_members(plain)) {
                    put(successor_members_mark);
                    std::apply(put_each, successor_members(value));
                }
            }
            if constexpr (requires { ledger_members(value); }) {
                if (const T plain{}; ledger_members(value) != ledger_members(plain)) {
                    put(ledger_members_mark);
                    std::apply(put_each, ledger_members(value));
                }
            }
            std::apply(put_each, members(value));
        }
    }
};

/// Reads what a FieldWriter wrote. Check `in.ok()` afterwards to detect malformed input.
struct FieldReader {
    Decoder& in;

    void get(bool& truth) const { truth = in.u8() != 0; }
    void get(std::uint64_t& number) const { number = in.varint(); }
    void get(std::uint32_t& number) const { number = static_cast<std::uint32_t>(in.varint()); }
    void get(std::uint16_t& number) const { number = static_cast<std::uint16_t>(in.varint()); }
    void get(std::int64_t& number) const { number = in.zigzag(); }
    void get(std::string& text) const { text = in.text(); }
    void get(Stamp& time) const { time = stamp_of(in.zigzag()); }
    template <class Tag>
    void get(Id<Tag>& id) const {
        id.value = in.varint();
    }
    template <class T>
    void get(std::optional<T>& value) const {
        if (in.u8() != 0) get(value.emplace());
    }
    template <class T>
    void get(std::vector<T>& list) const {
        for (auto left = in.varint(); left > 0 && in.ok(); --left) get(list.emplace_back());
    }
    template <class T>
    void get(SharedMap<T>& all) const {
        std::vector<T> list;
        get(list);
        for (auto& each : list) all.put(std::move(each));
    }
    template <class Name, class T>
    void get(std::map<Name, T>& named) const {
        for (auto left = in.varint(); left > 0 && in.ok(); --left) {
            Name name{};
            get(name);
            get(named[std::move(name)]);
        }
    }
    template <class T>
    void get(T& value) const {
        if constexpr (std::is_enum_v<T>) {
            value = static_cast<T>(in.u8());
        } else {
            const auto get_each = [this](auto&... each) { (this->get(each), ...); };
            if constexpr (requires { outcome_members(value); }) {
                if (auto ahead = in; ahead.varint() == outcome_members_mark) {
                    in = ahead;
                    std::apply(get_each, outcome_members(value));
                }
            }
            if constexpr (requires { successor_members(value); }) {
                if (auto ahead = in; ahead.varint() == successor_members_mark) {
                    in = ahead;
                    std::apply(get_each, successor_members(value));
                }
            }
            if constexpr (requires { ledger_members(value); }) {
                if (auto ahead = in; ahead.varint() == ledger_members_mark) {
                    in = ahead;
                    std::apply(get_each, ledger_members(value));
                }
            }
            std::apply(get_each, members(value));
        }
    }
};

}  // namespace cmq::broker
