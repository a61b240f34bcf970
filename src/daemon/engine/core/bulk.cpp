#include "engine/core/bulk.h"

#include "api/limits.h"
#include "base/fields.h"

namespace cmq::broker {

void binary_fields(auto& visit, MaybeConst<QueryTrack> auto& v) {
    visit(v.space, v.id, v.queue, v.from, v.to, v.limit);
}

void binary_fields(auto& visit, MaybeConst<TrackEvent> auto& v) {
    visit(v.what, v.space, v.queue, v.id, v.at, v.caller, v.detail);
}

void binary_fields(auto& visit, MaybeConst<TrackLine> auto& v) {
    visit(v.index, v.number, v.event);
}

void binary_fields(auto& visit, MaybeConst<TrackFound> auto& v) { visit(v.lines); }

}  // namespace cmq::broker

namespace cmq::engine {
namespace {

constexpr std::uint8_t bulk_version = 1;

tl::unexpected<Error> damaged(std::string_view what) {
    return fail(Code::corrupt, "bulk message: " + std::string(what));
}

void configuration_field(auto& visit, MaybeConst<raft::Configuration> auto& configuration) {
    if constexpr (reads<decltype(visit)>) {
        const auto decoded = raft::decode_configuration(visit.in.text());
        visit.require(decoded.has_value());
        if (decoded) configuration = *decoded;
    } else {
        visit(raft::encode(configuration));
    }
}

/// Omits the name, which only OwnRow sends.
void row_fields(auto& visit, MaybeConst<broker::NodeEntry> auto& row) {
    visit(row.node, row.peer_address, row.endpoint, row.zone, row.key);
}

template <class Variant>
Result<Variant> decode_any(std::string_view bytes) {
    Decoder in(bytes);
    if (in.u8() != bulk_version) return damaged("of another version");
    if (Decoder(in).u8() >= std::variant_size_v<Variant>) return damaged("an unknown kind");
    Variant message;
    FieldReader{in}(message);
    if (!in.done()) return damaged("it is malformed");
    return message;
}

}  // namespace

void binary_fields(auto& visit, MaybeConst<SnapshotChunk> auto& v) {
    visit(v.term, v.base.index, v.base.term);
    visit.fixed(v.base.chain);
    configuration_field(visit, v.base.configuration);
    visit(v.size, v.offset, v.bytes);
    visit.tail(v.label.shard, v.label.epoch);
    visit.require(v.label.shard != ShardId{} || v.label == ShardLabel{});
}

/// The secret is not sent: a shard without a parent is founded by each node on its own.
void binary_fields(auto& visit, MaybeConst<ForkOrder> auto& v) {
    auto configuration = first_configuration(v);
    configuration_field(visit, configuration);
    visit.assume(v.shard, configuration.shard);
    visit.assume(v.voters, configuration.voters);
    visit.require(configuration == first_configuration(v));  // A new shard has only voters.
    visit(v.parent_epoch, v.index, v.term);
    visit.fixed(v.chain);
    auto stamp = static_cast<std::uint64_t>(milliseconds_of(v.stamp));
    visit.fixed(stamp);
    visit.assume(v.stamp, stamp_of(static_cast<std::int64_t>(stamp)));
}

void binary_fields(auto& visit, MaybeConst<ForkProgress> auto& v) {
    auto stage = v.is_settled ? std::uint8_t{2} : static_cast<std::uint8_t>(v.has_forked);
    visit.fixed(stage);
    visit.require(stage <= 2);
    visit.assume(v, ForkProgress{stage >= 1, stage == 2});
}

void binary_fields(auto& visit, MaybeConst<BodiesWanted> auto& v) {
    visit.count_max(bodies_wanted_max);
    visit(v.indexes);
}

void binary_fields(auto& visit, MaybeConst<BodiesFound> auto& v) {
    visit(v.applied, v.looked_at);
    visit.count_max(v.looked_at);
    visit.each(v.entries, [&visit](auto& entry) {
        visit(entry.index, entry.term, entry.kind);
        visit.require(entry.kind <= raft::Kind::configuration);
        visit.fixed(entry.chain);
        visit.implied(entry.payload);
    });
}

void binary_fields(auto& visit, MaybeConst<DigestsFound> auto& v) {
    visit.each(v.digests, [&visit](auto& digest) {
        visit(digest.index);
        visit.fixed(digest.catalogue);
        visit.fixed(digest.attributes);
        visit.fixed(digest.counters);
    });
}

void binary_fields(auto& visit, MaybeConst<OwnRow> auto& v) {
    row_fields(visit, v.row);
    visit.tail(v.row.name);
}

void binary_fields(auto& visit, MaybeConst<DirectoryFound> auto& v) {
    visit(v.directory.as_of);
    visit.count_max(broker::nodes_max);
    visit.each(v.directory.nodes, [&visit](auto& row) { row_fields(visit, row); });
}

void binary_fields(auto& visit, MaybeConst<ChunkTaken> auto& v) { visit(v.next); }

std::string encode(const BulkRequest& request) { return encode_fields(bulk_version, request); }
std::string encode(const BulkAnswer& answer) { return encode_fields(bulk_version, answer); }

Result<BulkRequest> decode_bulk_request(std::string_view bytes) {
    return decode_any<BulkRequest>(bytes);
}

Result<BulkAnswer> decode_bulk_answer(std::string_view bytes) {
    return decode_any<BulkAnswer>(bytes);
}

}  // namespace cmq::engine
