#include "raft/types.h"

#include <algorithm>

#include "base/fields.h"
#include "base/hash.h"

namespace cmq::raft {
namespace {

constexpr std::uint8_t plain_version = 1, sharded_version = 2;

bool rising(const std::vector<NodeId>& nodes) {
    return std::ranges::adjacent_find(nodes, std::greater_equal<>{}) == nodes.end();
}

}  // namespace

std::uint64_t chain_of(Kind kind, std::string_view payload, std::uint64_t previous) {
    return xxh3(payload, previous ^ (static_cast<std::uint64_t>(kind) << 56));
}

bool is_voter(const Configuration& configuration, NodeId node) {
    return std::ranges::find(configuration.voters, node) != configuration.voters.end();
}

bool is_member(const Configuration& configuration, NodeId node) {
    return is_voter(configuration, node) ||
           std::ranges::find(configuration.learners, node) != configuration.learners.end();
}

bool is_incoming(const Configuration& configuration, NodeId node) {
    return std::ranges::find(configuration.incoming, node) != configuration.incoming.end();
}

bool is_plain(const Configuration& configuration) {
    return configuration.incoming.empty() && configuration.shard == ShardId{1} &&
           configuration.epoch == ShardEpoch{};
}

std::size_t majority_of(const Configuration& configuration) {
    return configuration.voters.size() / 2 + 1;
}

Status check(const Configuration& configuration) {
    const auto& [voters, learners, incoming, shard, epoch] = configuration;
    if (voters.empty()) return fail(Code::invalid, "a group needs a voter");
    if (voters.size() > voters_max) return fail(Code::invalid, "too many voters");
    if (voters.size() + learners.size() + incoming.size() > members_max)
        return fail(Code::invalid, "too many nodes");
    if (!rising(voters) || !rising(learners))
        return fail(Code::invalid, "voters and learners are given in rising order");
    if (is_member(configuration, NodeId{})) return fail(Code::invalid, "no node has the number 0");
    for (const auto learner : learners)
        if (is_voter(configuration, learner))
            return fail(Code::invalid, "a node is voter or learner, not both");
    if (!rising(incoming)) return fail(Code::invalid, "incoming nodes are given in rising order");
    for (const auto node : incoming)
        if (node == NodeId{} || is_member(configuration, node))
            return fail(Code::invalid, "an incoming node has a number, and is no member");
    if (shard == ShardId{}) return fail(Code::invalid, "no shard has the number 0");
    return {};
}

void binary_fields(auto& visit, MaybeConst<Configuration> auto& v) {
    visit(v.voters, v.learners);
    visit.since(sharded_version, v.incoming, v.shard, v.epoch);
}

std::string encode(const Configuration& configuration) {
    const auto version = is_plain(configuration) ? plain_version : sharded_version;
    std::string payload;
    FieldWriter{Encoder(payload).u8(version), version}(configuration);
    return payload;
}

Result<Configuration> decode_configuration(std::string_view payload) {
    Decoder in(payload);
    const auto version = in.u8();
    if (version != plain_version && version != sharded_version)
        return fail(Code::corrupt, "configuration: written by another version");
    Configuration configuration;
    FieldReader{in, version}(configuration);
    if (version == sharded_version && is_plain(configuration))
        return fail(Code::corrupt, "configuration: written by another version");
    if (!in.done()) return fail(Code::corrupt, "configuration: does not end where it should");
    if (const auto good = check(configuration); !good)
        return fail(Code::corrupt, "configuration: " + good.error().message);
    return configuration;
}

}  // namespace cmq::raft
