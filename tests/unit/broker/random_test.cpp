// Random commands against the model, with flushes cut in the middle and restarts.
#include <doctest/doctest.h>

#include "comparison.h"
#include "tests/simulation/settings.h"

namespace cmq::broker::test {

TEST_SUITE("unit/broker") {
    TEST_CASE("random commands give what the model gives, across flushes and restarts") {
        for (std::uint64_t seed = 1; seed <= 12; ++seed) {
            CAPTURE(seed);
            CHECK(Comparison(seed, Planted::none).differs(2'500) == "");
        }
    }

    TEST_CASE("random commands give what the model gives with priorities and fairness") {
        for (const std::uint64_t seed : {1U, 2U, 4U, 5U, 7U, 11U}) {
            CAPTURE(seed);
            CHECK(Comparison(seed, Planted::none, Order::ranked).differs(2'500) == "");
        }
    }

    TEST_CASE("random commands give what the model gives when SQS consumers take part") {
        for (const std::uint64_t seed : {1U, 5U, 7U, 11U}) {
            CAPTURE(seed);
            const auto order = seed == 7 ? Order::ranked : Order::plain;
            CHECK(Comparison(seed, Planted::none, order, Clients::with_sqs).differs(2'000) == "");
        }
    }

    TEST_CASE("random commands give what the model gives with pauses and limits") {
        for (const std::uint64_t seed : {1U, 7U, 11U}) {
            CAPTURE(seed);
            const auto order = seed == 7 ? Order::ranked : Order::plain;
            CHECK(Comparison(seed, Planted::none, order, Clients::with_sqs)
                      .differs_when_steered(2'000) == "");
        }
    }

    TEST_CASE("random commands give each job the result that the model gives") {
        for (const std::uint64_t seed : {1U, 5U, 7U}) {
            CAPTURE(seed);
            const auto clients = seed == 7 ? Clients::with_sqs : Clients::cmq;
            CHECK(Comparison(seed, Planted::none, Order::plain, clients)
                      .differs_with_results(2'000) == "");
        }
    }

    TEST_CASE("random commands give named tickets the history that the model gives") {
        std::set<std::string> unseen{
            "<extended",      "<retry",     "<deadLettered", "<deadLetterAtNextReceive",
            "<failed",        "<cancelled", "<gone",         "<notHeld",
            "release>",       "timeout>",   "takeBack>",     "withheld",
            "halted",         "printed",    "redriven",      "removed",
            "edited",         "leased",     "olderRelease",  "stopped",
            "afresh",         "resumed",    " redelivered",  " last",
            "after a timeout"};
        for (const std::uint64_t seed : {1U, 5U, 7U}) {
            CAPTURE(seed);
            CHECK(Comparison(seed, Planted::none, seed % 5 == 0 ? Order::ranked : Order::plain,
                             seed % 5 == 2 ? Clients::with_sqs : Clients::cmq,
                             seed % 5 == 1 ? successor_format : latest_format)
                      .differs_with_named_tickets(2'000, unseen) == "");
        }
        for (const auto& text : unseen) FAIL_CHECK("no answer had " << text);
    }

    TEST_CASE("random rewinds restore what the model restores, through an upgrade and a split") {
        std::set<std::string> unseen{"old",   "skipped",  "of a subscription", "after a split",
                                     "ended", "in steps", "complete",          "incomplete"};
        simulation::for_seeds(8, [&unseen](std::uint64_t seed) {
            CAPTURE(seed);
            // Every eighth run works around the end of a chunk, which takes long to reach.
            Comparison comparison(6 * seed + (seed % 8 == 0 ? 2 : 1), Planted::none,
                                  seed % 3 == 0 ? Order::plain : Order::ranked,
                                  seed % 5 == 0 ? Clients::with_sqs : Clients::cmq,
                                  seed % 7 < 3 ? format_19 : latest_format);
            const auto extra = seed % 11 == 3   ? Extra::jobs
                               : seed % 11 == 6 ? Extra::quota
                                                : Extra::none;
            CHECK(comparison.differs_with_history(1'200, extra, unseen) == "");
        });
        if (simulation::setting("SEED", 0) != 0) return;
        for (const auto& event : unseen) FAIL_CHECK("no run had the case " << event);
    }

    TEST_CASE("random trims and switches to automatic history give what the model gives") {
        std::set<std::string> unseen{"trimmed", "after a split", "complete", "incomplete"};
        simulation::for_seeds(4, [&unseen](std::uint64_t seed) {
            CAPTURE(seed);
            Comparison comparison(6 * seed + 1, Planted::none,
                                  seed % 2 == 0 ? Order::plain : Order::ranked, Clients::cmq,
                                  seed % 4 == 1 ? format_19 : latest_format);
            CHECK(comparison.differs_with_history(1'200, Extra::trims, unseen) == "");
        });
        if (simulation::setting("SEED", 0) != 0) return;
        for (const auto& event : unseen) FAIL_CHECK("no run had the case " << event);
    }

    TEST_CASE("remembering only the last rewind would be noticed") {
        // Messages that a first rewind, further back, brought back are lost at the second.
        CHECK(Comparison(1, Planted::none).differs_after_two_rewinds() == "");
        CHECK(Comparison(1, Planted::single_rewind).differs_after_two_rewinds() != "");
    }
}

}  // namespace cmq::broker::test
