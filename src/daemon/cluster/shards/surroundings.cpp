// The calls between the shard agents, as bytes:
//
//     call     shards_mark | u8 kind | members
//     answer   u8 kind | members
//
// A kind is the index in its variant; members are as in broker/tenant_fields.h.
#include "cluster/shards/surroundings.h"

#include <tuple>
#include <utility>

#include "base/bytes.h"
#include "broker/tenant_fields.h"

namespace cmq::cluster {

// Not in an unnamed namespace: broker::FieldWriter finds them by their arguments.
auto members(broker::MaybeConst<DirectoryNews> auto&) { return std::tie(); }
auto members(broker::MaybeConst<Census> auto& v) { return std::tie(v.shard, v.epoch, v.finished); }
auto members(broker::MaybeConst<RestoreShard> auto& v) {
    return std::tie(v.shard, v.node, v.expires, v.newest);
}
auto members(broker::MaybeConst<ReportAnswer> auto& v) {
    return std::tie(v.leader, v.change, v.leaders, v.is_replicated);
}
auto members(broker::MaybeConst<CensusAnswer> auto& v) {
    return std::tie(v.shard, v.leads, v.owners, v.directory);
}

namespace {

template <class Variant>
std::string encode_shard_variant(std::string bytes, const Variant& choice) {
    Encoder out(bytes);
    out.u8(static_cast<std::uint8_t>(choice.index()));
    std::visit([&out](const auto& kind) { broker::FieldWriter{out}.put(kind); }, choice);
    return bytes;
}

template <class Variant, std::size_t index = 0>
Result<Variant> decode_shard_variant(std::string_view bytes) {
    if constexpr (index == std::variant_size_v<Variant>) {
        return fail(Code::corrupt, "a message about shards is of an unknown kind, in " +
                                       std::to_string(bytes.size()) + " bytes");
    } else {
        Decoder in(bytes);
        if (std::size_t{in.u8()} != index) return decode_shard_variant<Variant, index + 1>(bytes);
        std::variant_alternative_t<index, Variant> kind{};
        broker::FieldReader{in}.get(kind);
        if (!in.done()) return fail(Code::corrupt, "a message about shards is malformed");
        return Variant{std::move(kind)};
    }
}

}  // namespace

std::string encode(const ShardCall& call) {
    return encode_shard_variant(std::string(shards_mark), call);
}

std::string encode(const ShardAnswer& answer) { return encode_shard_variant({}, answer); }

Result<ShardCall> decode_shard_call(std::string_view bytes) {
    if (!bytes.starts_with(shards_mark)) return fail(Code::corrupt, "not a call about shards");
    return decode_shard_variant<ShardCall>(bytes.substr(shards_mark.size()));
}

Result<ShardAnswer> decode_shard_answer(std::string_view bytes) {
    return decode_shard_variant<ShardAnswer>(bytes);
}

}  // namespace cmq::cluster
