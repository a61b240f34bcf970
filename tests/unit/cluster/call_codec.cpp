#include "cluster/route/call_codec.h"

#include <doctest/doctest.h>

#include <fstream>
#include <set>

#include "base/text.h"

using namespace cmq;
using namespace cmq::cluster;
using namespace std::chrono_literals;

namespace {

template <class Kind>
Kind sent(const Kind& reply) {
    const auto bytes = encode(broker::Answer{broker::Reply{reply}, {}});
    const auto read = decode_answer(bytes);
    REQUIRE(read);
    CHECK(encode(*read) == bytes);
    for (std::size_t length = 0; length < bytes.size(); ++length)
        CHECK_FALSE(decode_answer(bytes.substr(0, length)));
    CHECK_FALSE(decode_answer(bytes + '.'));
    return std::get<Kind>(*read->outcome);
}

}  // namespace

TEST_SUITE("unit/cluster") {
    SCENARIO("a call comes as it was made, with who asks and since when") {
        const broker::Command send{
            {7}, broker::Send{"orders", 5, "once", {"one", std::string_view("\0two", 4)}}};
        const auto bytes = encode(Call{send, 3s, "192.0.2.1:80", "AKID1"}, 1500ms);
        const auto read = decode_call(bytes);
        REQUIRE(read);
        CHECK(read->waited == 1500ms);
        CHECK(read->call.wait == 3s);
        CHECK(read->call.remote == "192.0.2.1:80");
        CHECK(read->call.key == "AKID1");
        const auto& command = std::get<broker::Command>(read->call.what);
        CHECK(command.space == broker::Namespace{7});
        const auto& action = std::get<broker::Send>(command.action);
        CHECK(action.dedup_id == "once");
        CHECK(action.bodies == std::get<broker::Send>(send.action).bodies);
        for (std::size_t length = 0; length < bytes.size(); ++length)
            CHECK_FALSE(decode_call(bytes.substr(0, length)));
        CHECK_FALSE(decode_call(bytes + '.'));
    }

    SCENARIO("questions and what concerns the cluster go the same way") {
        const broker::PeekRewind look{"orders", broker::MessageId{9}};
        const auto asked = encode(Call{broker::Query{{2}, look}}, 0ms);
        const auto query = std::get<broker::Query>(decode_call(asked)->call.what);
        CHECK(std::get<broker::MessageId>(std::get<broker::PeekRewind>(query.question).to) ==
              broker::MessageId{9});
        const auto removal =
            encode(Call{engine::ClusterRequest{broker::RemoveNode{{3}, true}}}, 0ms);
        const auto request = std::get<engine::ClusterRequest>(decode_call(removal)->call.what);
        CHECK(std::get<broker::RemoveNode>(request).force);
    }

    SCENARIO("an answer comes with its bodies, and says which are damaged") {
        broker::Delivery delivery;
        delivery.handle = {77};
        delivery.copy = 499;
        delivery.salt = UINT32_MAX;
        delivery.origin =
            std::make_shared<const broker::Origin>(broker::Origin{"jobs", stamp_of(5), 3});
        const auto owner = make_blob("hello");
        const broker::Answer answer{broker::Reply{broker::Received{{delivery, delivery}}},
                                    {{owner, *owner, "p"}, {nullptr, "gone", "p"}}};
        const auto read = decode_answer(encode(answer));
        REQUIRE(read);
        const auto& received = std::get<broker::Received>(*read->outcome);
        CHECK(received.deliveries.at(1).origin->queue == "jobs");
        CHECK(received.deliveries.at(0).handle == broker::Handle{77});
        CHECK(received.deliveries.at(0).copy == 499);
        CHECK(received.deliveries.at(0).salt == UINT32_MAX);
        CHECK(read->bodies.at(0).text == "hello");
        CHECK(read->bodies.at(0).properties == "p");
        CHECK(read->bodies.at(1).is_damaged());
        CHECK(read->bodies.at(1).text.empty());
        const auto refusal = decode_answer(encode(broker::Answer{
            tl::unexpected(broker::Refusal{broker::Reason::queue_full, "orders", {4}}), {}}));
        REQUIRE(refusal);
        CHECK(refusal->outcome.error().reason == broker::Reason::queue_full);
        CHECK(refusal->outcome.error().field == "orders");
    }

    SCENARIO("a node gets answers in a version that it can read") {
        auto call = encode(Call{broker::Query{{2}, broker::GetQueue{"q"}}}, 0ms);
        CHECK(decode_call(call)->version == newest_answers);
        ++call[0];
        CHECK(decode_call(call)->version == newest_answers);
        call[0] = static_cast<char>(oldest_answers.value);
        CHECK(decode_call(call)->version == oldest_answers);
        --call[0];
        CHECK_FALSE(decode_call(call));
    }

    SCENARIO("a question keeps its number when an earlier one is deleted") {
        CHECK(broker::AnyQuestion(broker::ListTickets{}).index() == 29);
        CHECK(broker::AnyQuestion(broker::DescribeFlow{}).index() == 31);
        CHECK(broker::AnyQuestion(broker::RetiredQuestion<33>{}).index() == 33);
    }

    SCENARIO("a deleted question of an older node is understood, whatever its fields") {
        const broker::Query query{{2}, broker::RetiredQuestion<32>{}};
        const auto bytes = encode(Call{query}, 0ms) + "\1q\7command";
        const auto read = decode_call(bytes);
        REQUIRE(read);
        CHECK(std::get<broker::Query>(read->call.what).question.index() == 32);
    }

    // The file has random answers, as the release that introduced the version encoded them.
    SCENARIO("every kind of answer keeps its bytes in the oldest version") {
        std::ifstream file("tests/unit/cluster/answer_bytes.txt");
        std::set<std::size_t> kinds;
        for (std::string line; file >> line;) {
            CAPTURE(line);
            const auto bytes = base64_decode(line).value();
            const auto retired = broker::AnyReply(broker::RetiredReply{}).index();
            if (bytes.at(1) == 1 && bytes.at(2) == static_cast<char>(retired)) continue;
            const auto answer = decode_answer(bytes);
            REQUIRE(answer);
            CHECK(base64_encode(encode(*answer, oldest_answers)) == line);
            if (answer->outcome) kinds.insert(answer->outcome->index());
        }
        CHECK(kinds.size() == 43);
    }

    SCENARIO("an answer that this program cannot understand harms nobody") {
        const auto newer = static_cast<broker::Reason>(static_cast<int>(broker::last_reason) + 1);
        const auto refusal =
            decode_answer(encode(broker::Answer{tl::unexpected(broker::Refusal{newer, {}}), {}}));
        REQUIRE(refusal);
        CHECK(refusal->outcome.error().reason == broker::Reason::unknown_outcome);
        const broker::Reply received = broker::Received{{broker::Delivery{}}};
        CHECK_FALSE(decode_answer(encode(broker::Answer{received, {}})));  // where is its body?
    }

    SCENARIO("what is told of queues, subscriptions and nodes arrives whole") {
        broker::SubscriptionView subscription;
        subscription.tags = {"a", "b"};
        subscription.attributes.parallel = 9;
        subscription.failed_at = stamp_of(-1);
        subscription.dead_lettered = 5;
        subscription.queue.sources = {{broker::QueueId{1}, "one"}};
        const auto told = sent(broker::Described{3, {}, {}, {subscription}}).subscriptions.at(0);
        CHECK(told.tags == subscription.tags);
        CHECK(told.attributes.parallel == 9);
        CHECK(told.failed_at == stamp_of(-1));
        CHECK(told.queue.sources == subscription.queue.sources);
        CHECK(told.dead_lettered == 5);
        broker::SubscriptionList list;
        list.subscriptions.emplace_back().counts = broker::SubscriptionCounts{1, 2, 3, 4, "down"};
        const auto listed = sent(list).subscriptions.at(0).counts;
        CHECK(listed.value_or(broker::SubscriptionCounts{}).failure == "down");
        broker::QueueCounts counts;
        counts.parked = 3;
        counts.modified = stamp_of(7);
        const auto counted = sent(broker::QueuesCounted{1, {counts}}).queues.at(0);
        CHECK(counted.parked == 3);
        CHECK(counted.modified == stamp_of(7));
        broker::ClusterView cluster;
        cluster.nodes.resize(2);
        cluster.nodes[1].role = broker::NodeRole::learner;
        CHECK(sent(cluster).nodes.at(1).role == broker::NodeRole::learner);
        CHECK(sent(broker::Moved{4, 1, std::uint64_t{8}, "full"}).next == 8);
        broker::Tested tested;
        tested.took = 5ms;
        CHECK(sent(tested).took == 5ms);
        broker::TrackLine line;
        line.event.detail = "x";
        CHECK(sent(broker::TrackFound{{line}}).lines.at(0).event.detail == "x");
    }
}
