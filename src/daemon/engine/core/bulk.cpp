#include "engine/core/bulk.h"

#include "api/limits.h"

namespace cmq::engine {
namespace {

constexpr std::uint8_t bulk_version = 1;
constexpr std::uint8_t last_kind = static_cast<std::uint8_t>(raft::Kind::configuration);

tl::unexpected<Error> damaged(std::string_view what) {
    return fail(Code::corrupt, "bulk message: " + std::string(what));
}

void put(Encoder& out, const SnapshotChunk& chunk) {
    out.varint(chunk.term.value);
    out.varint(chunk.base.index.value).varint(chunk.base.term.value).u64(chunk.base.chain);
    out.text(raft::encode(chunk.base.configuration));
    out.varint(chunk.size).varint(chunk.offset).text(chunk.bytes);
    if (chunk.label.shard != ShardId{})
        out.varint(chunk.label.shard.value).varint(chunk.label.epoch.value);
}

/// The secret is not sent: a shard without a parent is founded by each node on its own.
void put(Encoder& out, const ForkOrder& order) {
    out.text(raft::encode(first_configuration(order))).varint(order.parent_epoch.value);
    out.varint(order.index.value).varint(order.term.value).u64(order.chain);
    out.i64(milliseconds_of(order.stamp));
}

void put(Encoder& out, const ForkProgress& progress) {
    out.u8(progress.is_settled ? std::uint8_t{2} : static_cast<std::uint8_t>(progress.has_forked));
}

void put(Encoder& out, const BodiesWanted& wanted) {
    out.varint(wanted.indexes.size());
    for (const auto index : wanted.indexes) out.varint(index.value);
}

void put(Encoder&, const StandBack&) {}
void put(Encoder&, const StandsBack&) {}
void put(Encoder&, const DirectoryWanted&) {}
void put(Encoder&, const RowTaken&) {}
void put(Encoder&, const DigestsWanted&) {}

void put(Encoder& out, const DigestsFound& found) {
    out.varint(found.digests.size());
    for (const auto& [index, catalogue, attributes, counters] : found.digests)
        out.varint(index.value).u64(catalogue).u64(attributes).u64(counters);
}

void put(Encoder& out, const broker::NodeEntry& row) {
    out.varint(row.node.value).text(row.peer_address).text(row.endpoint);
    out.text(row.zone).text(row.key);
}

void put(Encoder& out, const OwnRow& own) {
    put(out, own.row);
    if (!own.row.name.empty()) out.text(own.row.name);
}

void put(Encoder& out, const DirectoryFound& found) {
    out.varint(found.directory.as_of.value).varint(found.directory.nodes.size());
    for (const auto& row : found.directory.nodes) put(out, row);
}

void put(Encoder& out, const broker::QueryTrack& query) {
    out.varint(query.space.value).varint(query.id.value).text(query.queue);
    out.zigzag(milliseconds_of(query.from)).zigzag(milliseconds_of(query.to)).varint(query.limit);
}

void put(Encoder& out, const broker::TrackFound& found) {
    out.varint(found.lines.size());
    for (const auto& [index, number, event] : found.lines) {
        out.varint(index).varint(number).u8(static_cast<std::uint8_t>(event.what));
        out.varint(event.space.value).text(event.queue).varint(event.id.value);
        out.zigzag(milliseconds_of(event.at)).text(event.caller).text(event.detail);
    }
}

void put(Encoder& out, const ChunkTaken& taken) { out.varint(taken.next); }

void put(Encoder& out, const BodiesFound& found) {
    out.varint(found.applied.value).varint(found.looked_at).varint(found.entries.size());
    for (const auto& entry : found.entries) {
        out.varint(entry.index.value).varint(entry.term.value);
        out.u8(static_cast<std::uint8_t>(entry.kind)).u64(entry.chain).text(*entry.payload);
    }
}

template <class Variant>
std::string encode_any(const Variant& message) {
    std::string bytes;
    Encoder out(bytes);
    out.u8(bulk_version).u8(static_cast<std::uint8_t>(message.index()));
    std::visit([&out](const auto& body) { put(out, body); }, message);
    return bytes;
}

Result<BulkRequest> snapshot_chunk_in(Decoder& in) {
    SnapshotChunk chunk;
    chunk.term.value = in.varint();
    chunk.base.index.value = in.varint();
    chunk.base.term.value = in.varint();
    chunk.base.chain = in.u64();
    const auto configuration = in.text();
    if (!in.ok()) return damaged("too short");
    chunk.base.configuration = CMQ_TRY(raft::decode_configuration(configuration));
    chunk.size = in.varint();
    chunk.offset = in.varint();
    chunk.bytes = in.text();
    if (!in.ok() || in.left() == 0) return chunk;
    chunk.label.shard.value = in.varint();
    chunk.label.epoch.value = in.varint();
    if (chunk.label.shard == ShardId{}) return damaged("it does not end where it should");
    return chunk;
}

Result<BulkRequest> fork_order_in(Decoder& in) {
    const auto encoded = in.text();
    if (!in.ok()) return damaged("too short");
    const auto configuration = CMQ_TRY(raft::decode_configuration(encoded));
    ForkOrder order;
    order.shard = configuration.shard;
    order.voters = configuration.voters;
    if (configuration != first_configuration(order)) return damaged("a new shard has only voters");
    order.parent_epoch.value = in.varint();
    order.index.value = in.varint();
    order.term.value = in.varint();
    order.chain = in.u64();
    order.stamp = stamp_of(in.i64());
    return order;
}

Result<BulkAnswer> fork_progress_in(Decoder& in) {
    const auto stage = in.u8();
    if (stage > 2) return damaged("an unknown stage of a fork");
    return ForkProgress{stage >= 1, stage == 2};
}

Result<BulkRequest> bodies_wanted_in(Decoder& in) {
    BodiesWanted wanted;
    const auto count = in.varint();
    if (count > bodies_wanted_max) return damaged("too many bodies wanted");
    for (auto left = count; left > 0 && in.ok(); --left)
        wanted.indexes.push_back(raft::Index{in.varint()});
    return wanted;
}

Result<BulkAnswer> bodies_found_in(Decoder& in) {
    BodiesFound found;
    found.applied.value = in.varint();
    found.looked_at = in.varint();
    const auto count = in.varint();
    if (count > found.looked_at) return damaged("more bodies than were wanted");
    for (auto left = count; left > 0 && in.ok(); --left) {
        raft::Entry entry;
        entry.index.value = in.varint();
        entry.term.value = in.varint();
        const auto kind = in.u8();
        if (kind > last_kind) return damaged("an unknown kind of entry");
        entry.kind = static_cast<raft::Kind>(kind);
        entry.chain = in.u64();
        entry.payload = make_blob(std::string(in.text()));
        found.entries.push_back(std::move(entry));
    }
    return found;
}

broker::NodeEntry row_in(Decoder& in) {
    broker::NodeEntry row;
    row.node.value = in.varint();
    row.peer_address = in.text();
    row.endpoint = in.text();
    row.zone = in.text();
    row.key = in.text();
    return row;
}

Result<BulkRequest> own_row_in(Decoder& in) {
    OwnRow own{row_in(in)};
    if (in.left() == 0) return own;
    own.row.name = in.text();
    if (own.row.name.empty()) return damaged("it does not end where it should");
    return own;
}

Result<BulkAnswer> directory_found_in(Decoder& in) {
    DirectoryFound found;
    found.directory.as_of.value = in.varint();
    const auto count = in.varint();
    if (count > broker::nodes_max) return damaged("too many nodes");
    for (auto left = count; left > 0 && in.ok(); --left)
        found.directory.nodes.push_back(row_in(in));
    return found;
}

broker::QueryTrack query_track_in(Decoder& in) {
    broker::QueryTrack query;
    query.space.value = in.varint();
    query.id.value = in.varint();
    query.queue = in.text();
    query.from = stamp_of(in.zigzag());
    query.to = stamp_of(in.zigzag());
    query.limit = in.varint();
    return query;
}

broker::TrackFound track_found_in(Decoder& in) {
    broker::TrackFound found;
    for (auto left = in.varint(); left > 0 && in.ok(); --left) {
        auto& line = found.lines.emplace_back();
        line.index = in.varint();
        line.number = static_cast<std::uint32_t>(in.varint());
        line.event.what = static_cast<broker::Happening>(in.u8());
        line.event.space.value = in.varint();
        line.event.queue = in.text();
        line.event.id.value = in.varint();
        line.event.at = stamp_of(in.zigzag());
        line.event.caller = in.text();
        line.event.detail = in.text();
    }
    return found;
}

DigestsFound digests_found_in(Decoder& in) {
    DigestsFound found;
    for (auto left = in.varint(); left > 0 && in.ok(); --left) {
        auto& digest = found.digests.emplace_back();
        digest.index.value = in.varint();
        digest.catalogue = in.u64();
        digest.attributes = in.u64();
        digest.counters = in.u64();
    }
    return found;
}

struct Head {
    std::uint8_t version, kind;
};
Head head_in(Decoder& in) { return {in.u8(), in.u8()}; }

template <class Variant>
Result<Variant> whole(const Decoder& in, Result<Variant> message) {
    if (message && !in.done()) return damaged("it does not end where it should");
    return message;
}

}  // namespace

std::string encode(const BulkRequest& request) { return encode_any(request); }
std::string encode(const BulkAnswer& answer) { return encode_any(answer); }

Result<BulkRequest> decode_bulk_request(std::string_view bytes) {
    Decoder in(bytes);
    const auto head = head_in(in);
    if (head.version != bulk_version) return damaged("of another version");
    if (head.kind == 0) return whole(in, snapshot_chunk_in(in));
    if (head.kind == 1) return whole(in, bodies_wanted_in(in));
    if (head.kind == 2) return whole<BulkRequest>(in, BulkRequest{StandBack{}});
    if (head.kind == 3) return whole<BulkRequest>(in, BulkRequest{DirectoryWanted{}});
    if (head.kind == 4) return whole(in, own_row_in(in));
    if (head.kind == 5) return whole<BulkRequest>(in, BulkRequest{query_track_in(in)});
    if (head.kind == 6) return whole<BulkRequest>(in, BulkRequest{DigestsWanted{}});
    if (head.kind == 7) return whole(in, fork_order_in(in));
    return damaged("an unknown kind");
}

Result<BulkAnswer> decode_bulk_answer(std::string_view bytes) {
    Decoder in(bytes);
    const auto head = head_in(in);
    if (head.version != bulk_version) return damaged("of another version");
    if (head.kind == 0) return whole<BulkAnswer>(in, BulkAnswer{ChunkTaken{in.varint()}});
    if (head.kind == 1) return whole(in, bodies_found_in(in));
    if (head.kind == 2) return whole<BulkAnswer>(in, BulkAnswer{StandsBack{}});
    if (head.kind == 3) return whole(in, directory_found_in(in));
    if (head.kind == 4) return whole<BulkAnswer>(in, BulkAnswer{RowTaken{}});
    if (head.kind == 5) return whole<BulkAnswer>(in, BulkAnswer{track_found_in(in)});
    if (head.kind == 6) return whole<BulkAnswer>(in, BulkAnswer{digests_found_in(in)});
    if (head.kind == 7) return whole(in, fork_progress_in(in));
    return damaged("an unknown kind");
}

}  // namespace cmq::engine
