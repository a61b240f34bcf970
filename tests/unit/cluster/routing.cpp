#include "cluster/route/routing.h"

#include <doctest/doctest.h>

using namespace cmq;
using namespace cmq::cluster;
using namespace std::chrono_literals;
using broker::Reason;
using enum Routing::Twice;

namespace {

const Steady t0{1h};
const raft::NodeId first{1}, second{2};

std::string text_of(const Routing::Next& next) {
    if (const auto* here = std::get_if<Routing::Here>(&next))
        return "here, tried " + std::to_string(here->tried.value);
    if (const auto* there = std::get_if<Routing::There>(&next))
        return "node " + std::to_string(there->leader.value);
    return "refused " + std::to_string(static_cast<int>(std::get<Reason>(next)));
}
std::string refused(Reason reason) { return text_of(Routing::Next{reason}); }

/// A request that is under way to the first node.
Routing relayed(Routing::Twice twice) {
    Routing routing(twice, t0 + 60s);
    CHECK(text_of(routing.refused_here(first, t0)) == "node 1");
    return routing;
}

broker::Answer refusal(Reason reason) { return {tl::unexpected(broker::Refusal{reason, {}}), {}}; }

}  // namespace

TEST_SUITE("unit/cluster") {
    SCENARIO("a request follows the leader from node to node, whatever it asks") {
        for (const auto twice : {harmless, no_effect, harmful}) {
            auto routing = relayed(twice);
            CHECK(text_of(routing.refused_there(t0)) == "here, tried 1");
            CHECK(text_of(routing.refused_here(second, t0)) == "node 2");
            CHECK(text_of(routing.failed(Code::unreachable, t0)) == "here, tried 2");
            CHECK(text_of(routing.refused_here({}, t0)) == refused(Reason::not_leader));
        }
    }

    SCENARIO("without an answer only that is asked again which does no harm twice") {
        for (const auto code : {Code::unknown_outcome, Code::timed_out, Code::unavailable}) {
            for (const auto twice : {harmless, no_effect})
                CHECK(text_of(relayed(twice).failed(code, t0)) == "here, tried 1");
            CHECK(text_of(relayed(harmful).failed(code, t0)) == refused(Reason::unknown_outcome));
        }
        for (const auto code : {Code::internal, Code::invalid, Code::corrupt})  // each time
            for (const auto twice : {harmless, no_effect, harmful})
                CHECK(text_of(relayed(twice).failed(code, t0)) == refused(Reason::unknown_outcome));
    }

    SCENARIO("a link that is full is not asked again at once, and the client may try later") {
        for (const auto twice : {harmless, no_effect, harmful})
            CHECK(text_of(relayed(twice).failed(Code::throttled, t0)) ==
                  refused(Reason::throttled));
    }

    SCENARIO("a leader that cannot be reached is asked for some seconds, then it is given up") {
        Routing routing(harmless, t0 + 60s);
        auto now = t0;
        auto next = routing.refused_here(first, now);
        for (; !std::holds_alternative<Reason>(next); next = routing.refused_here(first, now)) {
            CHECK(text_of(routing.failed(Code::unreachable, now)) == "here, tried 1");
            now += 100ms;  // the pause of engine/serve/held_requests.h
        }
        CHECK(text_of(next) == refused(Reason::not_leader));
        CHECK(now - t0 >= 2s);
        CHECK(now - t0 <= 5s);
    }

    SCENARIO("a receive that waits outlives any number of leaders") {
        Routing routing(harmless, t0 + 2h);
        for (auto now = t0; now < t0 + 1h; now += 2s) {
            CHECK(text_of(routing.refused_here(first, now)) == "node 1");
            CHECK(text_of(routing.failed(Code::unknown_outcome, now + 2s)) == "here, tried 1");
        }
    }

    SCENARIO("nobody waits for an answer for ever") {
        auto routing = relayed(harmless);
        CHECK(text_of(routing.failed(Code::timed_out, routing.end())) ==
              refused(Reason::unknown_outcome));
    }

    SCENARIO("what may be done already is not called refused") {
        auto routing = relayed(no_effect);
        CHECK_FALSE(routing.may_be_done());
        (void)routing.failed(Code::unknown_outcome, t0);
        CHECK(routing.may_be_done());
        CHECK(text_of(routing.refused_here({}, t0)) == refused(Reason::unknown_outcome));

        const auto reason = [](const broker::Answer& answer) {
            return told_after_failure(answer).outcome.error().reason;
        };
        CHECK(reason(refusal(Reason::queue_full)) == Reason::unknown_outcome);
        CHECK(reason({broker::Reply{broker::Deleted{{7}}}, {}}) == Reason::unknown_outcome);
        CHECK(told_after_failure({broker::Reply{broker::Deleted{}}, {}}).outcome);
        CHECK(told_after_failure({broker::Reply{broker::Sent{}}, {}}).outcome);
    }
}
