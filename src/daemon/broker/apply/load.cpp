// Loads the state from the checkpoint's rows; the state's own row, and its hash.
#include "base/hash.h"
#include "broker/apply/apply_shards.h"
#include "broker/apply/core.h"
#include "broker/rows/row_fields.h"

namespace cmq::broker {

void binary_fields(auto& visit, MaybeConst<Core> auto& v) {
    auto group = v.shards.group;
    visit(group, v.clock, v.applied, v.secret, v.next_queue, v.next_message);
    visit.since(timed_format, v.store.time);
    visit.require(group == v.shards.group);
}

namespace {

tl::unexpected<Error> corrupt(std::string_view what, Key key) {
    return fail(Code::corrupt, std::string(what) + " row (" + std::to_string(key.major) + ", " +
                                   std::to_string(key.minor) + ") is not what was written");
}

Status load_chunk(Store& store, Queue& queue, const Row& row) {
    const auto number = row.key.minor - 1;
    auto& chunk = queue.chunks.try_emplace(number, row.key).first->second;
    if (!chunk.decode(*row.value)) return corrupt("chunk", row.key);
    queue.count_loaded(chunk);
    store.stored_bytes_of(queue) += chunk.bytes;
    store.added += chunk.added;
    store.flush.loaded(chunk);
    return {};
}

Status load_state(Core& core) {
    const auto bytes = core.rows.read(Table::state, Key{});
    if (!bytes) return {};
    CMQ_TRY(check_format(core.rows, core.newest));
    Decoder in(*bytes);
    core.format.value = in.u8();
    FieldReader{in, core.format}(core);
    if (core.format >= amazon_format && in.left() > 0) core.store.unsalted_ids = in.varint();
    if (!in.done()) return corrupt("state", Key{});
    return {};
}

Status load_queues(Core& core) {
    for (const auto& row : core.rows.scan(Table::queue)) {
        if (row.key.minor > 0) {
            const auto queue = core.queues.find(row.key.major);
            if (queue == core.queues.end()) return corrupt("chunk", row.key);
            CMQ_TRY(load_chunk(core.store, queue->second, row));
            continue;
        }
        auto& queue =
            core.queues.try_emplace(row.key.major, row.key, core.store.totals).first->second;
        if (!queue.decode(*row.value)) return corrupt("queue", row.key);
        if (core.store.options.planted == Planted::lost_limit &&
            kind_of(queue.space) == Kind::transaction)
            queue.attributes.max_receives = 0;
        core.store.flush.loaded(queue);
    }
    return {};
}

Status load_groups(Core& core) {
    for (const auto& row : core.rows.scan(Table::group)) {
        auto* queue =
            core.queues.contains(row.key.major) ? &core.queues.at(row.key.major) : nullptr;
        if (!queue || !queue->groups || !queue->groups->load(core.store.flush, row))
            return corrupt("group", row.key);
    }
    return {};
}

Status load_held(Core& core) {
    for (const auto& row : core.rows.scan(Table::held)) {
        auto* queue =
            core.queues.contains(row.key.major) ? &core.queues.at(row.key.major) : nullptr;
        auto* held = queue == nullptr ? nullptr : queue->held.load(core.store.flush, row);
        if (held == nullptr) return corrupt("held", row.key);
        if (counts_for_group(core.store, *queue, *held))
            queue->groups->enter(core.store, *queue, *held);
        if (held->sequence() < queue->floors.retention) continue;
        auto* chunk = queue->chunk_of(held->sequence());
        if (chunk == nullptr) return corrupt("held", row.key);
        queue->recount(*chunk, {}, held->tally());
    }
    for (auto& [id, queue] : core.queues) {
        queue.held.raise_floor(queue.floors.retention);
        if (queue.groups) queue.groups->place_all(queue);
    }
    return {};
}

Status load_others(Core& core) {
    for (const auto& row : core.rows.scan(Table::stripe)) CMQ_TRY(core.store.stripes.load(row));
    for (const auto& row : core.rows.scan(Table::dedup)) {
        const auto queue = core.queues.find(row.key.major);
        if (queue == core.queues.end()) return corrupt("dedup", row.key);
        auto& dedup = queue->second.dedup.sends;
        if (!dedup) dedup = std::make_unique<Dedup>(core.store.time);
        dedup->forget_before(queue->second.dedup.first);
        if (!dedup->load(core.store.flush, row)) return corrupt("dedup", row.key);
    }
    return {};
}

}  // namespace

/// The state's row is read before all others, and in every version its first byte is the version.
Status check_format(Rows& rows, FormatVersion newest) {
    const auto bytes = rows.read(Table::state, Key{});
    if (!bytes) return {};
    const FormatVersion found{Decoder(*bytes).u8()};
    if (found > newest) return tl::unexpected(too_new(found, newest));
    if (found < oldest_format) return corrupt("state", Key{});
    return {};
}

Row Core::row() const {
    auto bytes = encode_row(format, *this);
    if (store.unsalted_ids > 0) Encoder(bytes).varint(store.unsalted_ids);
    return Row{Table::state, Key{}, std::move(bytes)};
}

Status Core::load() {
    auto own_row = load_state(*this);
    if (!own_row && own_row.error().code != Code::corrupt) return own_row;
    CMQ_TRY(shards.load(rows));  // A repair needs it even if that row is damaged.
    if (!own_row) return own_row;
    CMQ_TRY(load_queues(*this));
    CMQ_TRY(load_groups(*this));
    CMQ_TRY(load_held(*this));
    CMQ_TRY(load_others(*this));
    CMQ_TRY(topics.load(rows));
    CMQ_TRY(streams.load(rows));
    CMQ_TRY(shards.outboxes.load(rows));
    CMQ_TRY(schedules.load(rows));
    CMQ_TRY(tenants.load(rows));
    CMQ_TRY(audit_log.load(rows));
    for (auto& [id, queue] : queues) {
        link(queue);
        queue.flow.epoch = applied.value;
        if (const auto* subscription = topics.subscription(queue.id())) attend_later(*subscription);
    }
    mark_foreign_at_start(*this);
    CMQ_TRY(directory.load(rows.scan(Table::node)));
    sort_free_memory();
    return {};
}

std::uint64_t Core::hash() const {
    const auto digest = digest_of(*this);  // it sees fields that a row leaves out by mistake
    auto hash = xxh3(*row().value, digest.catalogue ^ digest.attributes ^ digest.counters);
    for (const auto& [id, queue] : queues) {
        hash = xxh3(queue.encoded(), hash);
        for (const auto& [chunk_number, chunk] : queue.chunks) {
            hash = xxh3(chunk.encoded(), hash);
            for (auto block = chunk.next(0); block; block = chunk.next(*block + 1)) {
                hash = xxh3(store.blocks.encoded(queue.id(), *block), hash + *block);
            }
        }
        for (const auto& [sequence, held] : queue.held.by_sequence()) {
            hash = xxh3(held.encoded(), hash + sequence);
        }
        if (queue.dedup.sends) hash = queue.dedup.sends->hash(hash);
        if (queue.groups) hash = queue.groups->hash(hash);
    }
    return store.stripes.hash(directory.hash(topics.hash(streams.hash(schedules.hash(hash)))));
}

}  // namespace cmq::broker
