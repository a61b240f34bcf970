// Every command, call and answer reads back as it was written, with random values in every field.
//
// If this fails after a field was added, a codec lacks the field. The functions named `constrain`
// state the few rules that tie fields together.

#include <doctest/doctest.h>

#include <algorithm>
#include <functional>

#include "broker/codec.h"
#include "broker/tenant_fields.h"
#include "cluster/route/call_codec.h"
#include "engine/core/bulk.h"
#include "tests/support/random_fields.h"

namespace cmq {

/// Leaves out what stays at its node. A new field keeps this from compiling.
template <>
struct support::Fields<cluster::Call> {
    static auto of(cluster::Call& call) {
        auto& [what, wait, remote, key, client, shard, deadline, label] = call;
        return std::tie(what, wait, remote, key, label);
    }
};

template <>
struct support::Fields<broker::EditMessage> {
    static auto of(auto& edit) {
        auto& [queue, message, bodies, replaced, block, old_sha256, block_owner] = edit;
        return std::tie(queue, message, bodies, replaced, block);
    }
};

namespace {

using support::printed;
using support::RandomFields;

constexpr std::uint64_t seeds = 240;  // for each kind

void constrain(auto&) {}
void constrain(broker::Send& send) {
    send.block = {};  // decoding sets it
    if (send.stream.source.empty()) send.stream.positions.clear();
}
void constrain(broker::Publish& publish) { publish.block = {}; }
void constrain(broker::DeliverOutbox& delivery) { delivery.block = {}; }  // decoding checks it
void constrain(broker::EditMessage& edit) { edit.block = {}; }            // the same
void constrain(broker::ChangeVisibility& change) {
    if (change.report) change.needs_lease = false;  // only SQS sets it, and SQS has no reports
}
void constrain(broker::Receive& receive) {
    if (!receive.sqs_rules) receive.attempt = 0;
    if (receive.sqs_rules || receive.worker.id == broker::WorkerId{}) {
        receive.worker = {};
        receive.peers.clear();
        receive.just_failed.reset();
    }
    receive.holder = 0;  // stays at the leader
}
void constrain(broker::Deleted& deleted) { deleted.holder = 0; }
void constrain(broker::VisibilityChanged& changed) { changed.holder = 0; }
void constrain(broker::Received& received) {
    for (auto& delivery : received.deliveries) delivery.id_offset = 0;  // stays at the leader
}
void constrain(broker::Peeked& page) {
    for (auto& item : page.items) {
        if (!item.result) continue;
        auto result = *item.result;
        const broker::JobResult plain;
        broker::outcome_members(result) = broker::outcome_members(plain);  // the same
        item.result = std::make_shared<const broker::JobResult>(result);
    }
}
void constrain(broker::Activity& activity) {
    for (auto& lease : activity.leases) lease.queue = 0;  // the same
}
void constrain(broker::Watched& watched) { constrain(watched.page); }
void constrain(broker::ScheduleList& list) {
    for (auto& schedule : list.schedules) schedule.advanced = {};  // the same
}
void constrain(broker::ClusterView& view) {
    for (auto& node : view.nodes) node.health.reset();  // the node that the client asked adds it
}
void constrain(broker::ShardState& state) {
    for (auto& member : state.report.members) member.view.health.reset();  // the same
}
void constrain(broker::Moved& moved) { moved.pending = 0; }  // the same
void constrain(broker::KeyChanged& changed) {
    changed.unlisted_shards.clear();      // the same
    changed.view.unknown_rights.clear();  // only a client has any
}
void constrain(broker::KeyList& list) {
    for (auto& view : list.keys) view.unknown_rights.clear();
}
void constrain(broker::Query& query) {
    query.key = {};  // the leader sets it
    using broker::RetiredQuestion;
    if (holds<RetiredQuestion<30>, RetiredQuestion<32>, RetiredQuestion<33>>(query.question)) {
        query.asked.clear();  // All that follows such a question is skipped.
        query.is_follow_up = false;
    }
}
void constrain(broker::Command& command) {
    std::visit([](auto& action) { constrain(action); }, command.action);
}
void constrain(cluster::Call& call) {
    std::visit([](auto& what) { constrain(what); }, call.what);
}
void constrain(engine::SnapshotChunk& chunk) {
    chunk.base.configuration = {{raft::NodeId{1}, raft::NodeId{3}}, {raft::NodeId{2}}};
    if (chunk.label.shard == ShardId{}) chunk.label = {};
}
void constrain(engine::ForkOrder& order) {
    order.shard = std::max(order.shard, ShardId{2});
    order.voters = {raft::NodeId{1}, raft::NodeId{3}};
    order.secret.clear();  // only an order from the node itself has one
}
void constrain(engine::ForkProgress& progress) {
    progress.has_forked = progress.has_forked || progress.is_settled;
}
void constrain(engine::DirectoryFound& found) {
    found.directory.next_number = 0;                             // only a node's own state tells it
    for (auto& node : found.directory.nodes) node.name.clear();  // the same
}
void constrain(engine::BodiesFound& found) {
    found.looked_at = std::max<std::uint64_t>(found.looked_at, found.entries.size());
    for (auto& entry : found.entries) {
        entry.kind = std::min(entry.kind, raft::Kind::configuration);
        if (!entry.payload) entry.payload = make_blob("");
    }
}

/// Calls `check` with random values of each alternative of `Variant`.
template <class Variant, class Alternatives = Variant>
void for_each_kind(const std::function<void(Variant&, RandomFields&)>& check) {
    for (std::size_t kind = 0; kind < std::variant_size_v<Alternatives>; ++kind)
        for (std::uint64_t seed = 0; seed < seeds; ++seed) {
            CAPTURE(kind);
            CAPTURE(seed);
            RandomFields random(seed);
            Variant value;
            random.choose(value, kind);
            std::visit([](auto& one) { constrain(one); }, value);
            check(value, random);
        }
}

/// Checks a call for `what`, whose other fields are random, too.
template <class What>
void check_call(const What& what, RandomFields& random) {
    cluster::Call call;
    std::chrono::milliseconds waited{0};
    random.fill(call);
    random.fill(waited);
    call.what = what;
    if (!cluster::receive_in(call)) call.label.reset();
    const auto bytes = cluster::encode(call, waited);
    auto read = cluster::decode_call(bytes);
    REQUIRE(read);
    constrain(read->call);
    REQUIRE(printed(read->call) == printed(call));
    REQUIRE(read->waited == waited);
}

template <class Reply>
std::size_t messages_in(const Reply& reply) {
    if constexpr (std::is_same_v<Reply, broker::Received>) return reply.deliveries.size();
    if constexpr (std::is_same_v<Reply, broker::Peeked>) return reply.items.size();
    if constexpr (requires { reply.page; }) return messages_in(reply.page);
    return 0;
}

/// An answer has one body for each message; one without an owner is damaged, and has no text.
std::vector<broker::Body> bodies_for(const broker::Reply& reply, RandomFields& random) {
    std::vector<broker::Body> bodies(
        std::visit([](const auto& kind) { return messages_in(kind); }, reply));
    for (auto& body : bodies) {
        random.fill(body);
        if (body.is_damaged()) body = {};
    }
    return bodies;
}

std::string printed_without_owners(std::vector<broker::Body> bodies) {
    for (auto& body : bodies)
        if (body.owner) body.owner = make_blob("");
    return printed(bodies);
}

}  // namespace

TEST_SUITE("unit/cluster") {
    TEST_CASE("every field of every command survives the log, and the way to the leader") {
        for_each_kind<broker::Action, broker::AnyAction>(
            [](broker::Action& action, RandomFields& random) {
                broker::Command command;
                random.fill(command);
                command.action = action;
                std::string bytes;
                broker::encode(command, bytes);
                auto read = broker::decode(bytes);
                REQUIRE_MESSAGE(read, printed(command));
                constrain(*read);
                REQUIRE(printed(*read) == printed(command));
                check_call(command, random);
            });
    }

    TEST_CASE("every field of every other call survives the way to the leader") {
        for_each_kind<broker::Question, broker::AnyQuestion>(
            [](broker::Question& question, RandomFields& random) {
                broker::Query query;
                random.fill(query);
                query.question = question;
                constrain(query);
                check_call(query, random);
            });
        for_each_kind<engine::ClusterRequest>(check_call<engine::ClusterRequest>);
        using What = decltype(cluster::Call::what);
        for_each_kind<What>(check_call<What>);
    }

    TEST_CASE("every field of every answer survives the way back") {
        for_each_kind<broker::Reply, broker::AnyReply>([](broker::Reply& reply,
                                                          RandomFields& random) {
            const broker::Answer answer{reply, bodies_for(reply, random)};
            const auto read = cluster::decode_answer(cluster::encode(answer));
            REQUIRE_MESSAGE((read && read->outcome), printed(reply));
            REQUIRE(printed(*read->outcome) == printed(reply));
            REQUIRE(printed_without_owners(read->bodies) == printed_without_owners(answer.bodies));
        });
        for (std::uint64_t seed = 0; seed < seeds; ++seed) {
            CAPTURE(seed);
            broker::Refusal refusal;
            RandomFields(seed).fill(refusal);
            const auto read = cluster::decode_answer(
                cluster::encode(broker::Answer{tl::unexpected(refusal), {}}));
            REQUIRE((read && !read->outcome));
            REQUIRE(printed(read->outcome.error()) == printed(refusal));
        }
    }

    TEST_CASE("every field of what engines ask each other survives") {
        for_each_kind<engine::BulkRequest>([](engine::BulkRequest& request, RandomFields&) {
            const auto read = engine::decode_bulk_request(engine::encode(request));
            REQUIRE(read);
            REQUIRE(printed(*read) == printed(request));
        });
        for_each_kind<engine::BulkAnswer>([](engine::BulkAnswer& answer, RandomFields&) {
            const auto read = engine::decode_bulk_answer(engine::encode(answer));
            REQUIRE(read);
            REQUIRE(printed(*read) == printed(answer));
        });
    }
}

}  // namespace cmq
