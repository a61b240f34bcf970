// Random commands against the model, with flushes cut in the middle and restarts.
#include <doctest/doctest.h>

#include "comparison.h"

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
            "<extended", "<retry",     "<deadLettered", "<deadLetterAtNextReceive",
            "<failed",   "<cancelled", "<gone",         "<notHeld",
            "release>",  "timeout>",   "takeBack>",     "withheld",
            "halted",    "printed",    "redriven",      "removed",
            "edited",    "leased",     "olderRelease"};
        for (const std::uint64_t seed : {1U, 5U, 7U}) {
            CAPTURE(seed);
            CHECK(Comparison(seed, Planted::none, seed % 5 == 0 ? Order::ranked : Order::plain,
                             seed % 5 == 2 ? Clients::with_sqs : Clients::cmq,
                             seed % 5 == 1 ? successor_format : latest_format)
                      .differs_with_named_tickets(2'000, unseen) == "");
        }
        for (const auto& text : unseen) FAIL_CHECK("no answer had " << text);
    }

    TEST_CASE("remembering only the last rewind would be noticed") {
        // Messages that a first rewind, further back, brought back are lost at the second.
        CHECK(Comparison(1, Planted::none).differs_after_two_rewinds() == "");
        CHECK(Comparison(1, Planted::single_rewind).differs_after_two_rewinds() != "");
    }
}

}  // namespace cmq::broker::test
