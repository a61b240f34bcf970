// The calls between the shard agents, as bytes:
//
//     call     shards_mark | u8 kind | members
//     answer   u8 kind | members
//
// A kind is the index in its variant; members are as in broker/tenant_fields.h.
#include "cluster/shards/surroundings.h"

#include "broker/tenant_fields.h"

namespace cmq::cluster {

// Not in an unnamed namespace: the codec finds them by their arguments.
void binary_fields(auto& visit, MaybeConst<Census> auto& v) { visit(v.shard, v.epoch, v.finished); }
void binary_fields(auto& visit, MaybeConst<RestoreShard> auto& v) {
    visit(v.shard, v.node, v.expires, v.newest);
}
void binary_fields(auto& visit, MaybeConst<ReportAnswer> auto& v) {
    visit(v.leader, v.change, v.leaders, v.is_replicated);
}
void binary_fields(auto& visit, MaybeConst<CensusAnswer> auto& v) {
    visit(v.shard, v.leads, v.owners, v.directory);
}

std::string encode(const ShardCall& call) { return std::string(shards_mark) + encode_fields(call); }

std::string encode(const ShardAnswer& answer) { return encode_fields(answer); }

Result<ShardCall> decode_shard_call(std::string_view bytes) {
    ShardCall call;
    if (bytes.starts_with(shards_mark) && decode_fields(bytes.substr(shards_mark.size()), call))
        return call;
    return fail(Code::corrupt, "a call about shards is malformed, or of an unknown kind");
}

Result<ShardAnswer> decode_shard_answer(std::string_view bytes) {
    ShardAnswer answer;
    if (decode_fields(bytes, answer)) return answer;
    return fail(Code::corrupt, "an answer about shards is malformed, or of an unknown kind");
}

}  // namespace cmq::cluster
