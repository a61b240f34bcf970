#include "cluster/route/rate_limit.h"

#include <doctest/doctest.h>

using namespace cmq;
using namespace cmq::cluster;
using namespace std::chrono_literals;

namespace {

const Steady start{1h};
const broker::Namespace first{1}, second{2};

Call send(std::string_view queue, std::size_t count, broker::Namespace space = first) {
    return {broker::Command{space, broker::Send{queue, 0, {}, {count, "body"}}}, {}};
}
Call receive(std::string_view queue) {
    return {broker::Command{first, broker::Receive{queue, 16}}, {}};
}
Call removal(std::string_view queue) {
    return {broker::Command{first, broker::DeleteMessages{queue, {1}}}, {}};
}
Call list() { return {broker::Query{first, broker::ListQueues{}}, {}}; }

/// How many of `calls` pass at once.
unsigned passed(RateLimit& limit, const Call& call, unsigned calls, Steady now = start,
                const broker::Quotas& quotas = {}) {
    unsigned count = 0;
    for (unsigned at = 0; at < calls; ++at) count += limit.take(call, now, quotas) ? 0 : 1;
    return count;
}

std::optional<broker::Reason> reason_in(const std::optional<broker::Refusal>& refusal) {
    return refusal ? std::optional(refusal->reason) : std::nullopt;
}

}  // namespace

TEST_SUITE("unit/cluster") {
    SCENARIO("without limits everything passes") {
        RateLimit limit({});
        CHECK(passed(limit, send("q", 16), 10'000) == 10'000);
        CHECK(passed(limit, list(), 10'000) == 10'000);
    }

    SCENARIO("a queue takes a second's worth of messages, then as many as time brings") {
        RateLimit limit({.messages = 100, .control = 0});
        CHECK(passed(limit, send("q", 1), 200) == 100);
        CHECK(passed(limit, send("q", 1), 200, start + 500ms) == 50);
        CHECK(reason_in(limit.take(send("q", 1), start + 500ms)) == broker::Reason::throttled);
        THEN("other queues, other customers and deletes are not held up") {
            CHECK(passed(limit, send("other", 1), 1, start + 500ms) == 1);
            CHECK(passed(limit, send("q", 1, second), 1, start + 500ms) == 1);
            CHECK(passed(limit, removal("q"), 1'000, start + 500ms) == 1'000);
        }
        THEN("receives have a tenth more, of their own") {
            CHECK(passed(limit, receive("q"), 200, start + 500ms) == 110);
        }
    }

    SCENARIO("a batch counts its size, and its debt is paid before the next") {
        RateLimit limit({.messages = 10, .control = 0});
        CHECK(passed(limit, send("q", 16), 3) == 1);
        CHECK(passed(limit, send("q", 1), 1, start + 600ms) == 0);
        CHECK(passed(limit, send("q", 1), 2, start + 700ms) == 1);
    }

    SCENARIO("what a receive brought is counted when it is known") {
        RateLimit limit({.messages = 10, .control = 0});
        const auto call = receive("q");
        CHECK(passed(limit, call, 1) == 1);
        limit.take_more(call, broker::Received{std::vector<broker::Delivery>(16)}, start);
        CHECK(passed(limit, call, 1, start + 500ms) == 0);
        CHECK(passed(limit, call, 1, start + 600ms) == 1);
    }

    SCENARIO("control actions have a limit of their own") {
        RateLimit limit({.messages = 0, .control = 5});
        CHECK(passed(limit, list(), 10) == 5);
        CHECK(reason_in(limit.take(list(), start)) == broker::Reason::too_frequent);
        CHECK(passed(limit, send("q", 1), 1'000) == 1'000);
    }

    SCENARIO("a quota of messages is shared by all queues and topics, and spares consumers") {
        RateLimit limit({});
        const broker::Quotas quotas{.messages_per_second = 10};
        const Call publish{broker::Command{first, broker::Publish{"t", {}, {}, {"body"}}}, {}};
        CHECK(passed(limit, send("a", 4), 1, start, quotas) == 1);
        CHECK(passed(limit, publish, 1, start, quotas) == 1);
        limit.take_more(publish, broker::Sent{{}, 1, false, 3}, start, quotas);
        CHECK(passed(limit, send("b", 1), 10, start, quotas) == 3);
        CHECK(limit.take(publish, start, quotas).value_or(broker::Refusal{}).field == "quota");
        CHECK(passed(limit, receive("a"), 100, start, quotas) == 100);
        CHECK(passed(limit, removal("a"), 100, start, quotas) == 100);
        CHECK(passed(limit, send("a", 1, second), 20, start, quotas) == 10);
        const auto usage = limit.usage(start + 1s).at(0);
        CHECK(usage.last_second == 10);
        CHECK(usage.throttled == 8);
        CHECK(limit.usage(start + 2s).at(0).last_second == 0);
    }

    SCENARIO("a send that its queue's limit refuses costs nothing of the quota") {
        RateLimit limit({.messages = 4, .control = 0});
        const broker::Quotas quotas{.messages_per_second = 6};
        CHECK(passed(limit, send("a", 1), 100, start, quotas) == 4);
        CHECK(passed(limit, send("b", 1), 100, start, quotas) == 2);
    }

    SCENARIO("a team that has used up its control rate stops neither operator nor revocation") {
        RateLimit limit({.messages = 0, .control = 5});
        const auto by = [](broker::Namespace space, Call call) {
            call.client = std::make_shared<const auth::Known>(auth::KeyFacts{.space = space});
            return call;
        };
        const Call listing{broker::Query{second, broker::ListQueues{}}};
        CHECK(passed(limit, by(second, {broker::TestSubscription{}}), 20) == 5);
        CHECK(passed(limit, by(second, listing), 1) == 0);
        CHECK(passed(limit, by(first, listing), 20) == 5);
        CHECK(passed(limit, by(first, {engine::ClusterRequest{}}), 20) == 5);
        const auto switching = [&](bool on) {
            return by(second, {broker::Command{second, broker::SetKey{.enabled = on}}});
        };
        CHECK(passed(limit, switching(true), 20) == 0);
        CHECK(passed(limit, switching(false), 20) == 10);  // repeats; see test_request_quotas.py
    }

    SCENARIO("runs of schedules share the quota of messages, ahead of sends") {
        RateLimit limit({});
        const broker::Quotas quotas{.messages_per_second = 1};
        CHECK(passed(limit, send("q", 1), 5, start, quotas) == 1);
        CHECK(limit.take_run(first, start, quotas));
        CHECK_FALSE(limit.take_run(first, start, quotas));
        CHECK(passed(limit, send("q", 1), 5, start + 1s, quotas) == 0);
        CHECK(passed(limit, send("q", 1), 5, start + 2s, quotas) == 1);
    }

    SCENARIO("a quota of no control requests can still be lifted") {
        RateLimit limit({});
        const broker::Quotas quotas{.control_per_second = 0};
        const Call lift{broker::Command{first, broker::SetNamespace{}}, {}};
        CHECK(reason_in(limit.take(list(), start, quotas)) == broker::Reason::too_frequent);
        CHECK(passed(limit, lift, 1, start, quotas) == 1);
    }
}
