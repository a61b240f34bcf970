#include "expect/flow_table.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <regex>

using namespace cmq;
using broker::FlowList, broker::FlowRow;

namespace {

FlowRow queue_row(const std::string& name, broker::FlowCounts counts, std::uint64_t left = 0) {
    return {"queue", name, std::move(counts), left};
}

/// Returns the table with single blanks.
std::string table_of(const FlowList& before, const FlowList& after,
                     const std::set<std::string>& named = {}) {
    return std::regex_replace(expect::flow_table(before, after, named), std::regex(" +"), " ");
}

bool mentions(const std::string& text, const std::string& part) {
    return text.find(part) != std::string::npos;
}

}  // namespace

TEST_SUITE("unit/expect") {
    SCENARIO("the flow table has the differences of what took part, in the order of the flow") {
        const auto idle = queue_row("idle", {.epoch = 1, .arrived = 9}, 9);
        const auto named = queue_row("named", {.epoch = 1});
        const FlowList before{{idle,
                               named,
                               queue_row("jobs", {.epoch = 2, .arrived = 5, .received = 3}, 2),
                               {"topic", "shop", {.epoch = 3}}}};
        const FlowList after{
            {idle,
             named,
             queue_row("jobs", {2, true, 17, 0, 1, 9, 4, 1, {{"attempt", "exit\nstatus 3", 2}}}, 9),
             {"topic", "shop-2", {.epoch = 5, .is_whole = true, .arrived = 1, .filtered = 1}},
             {"subscription", "shop.paid", {.epoch = 4, .is_whole = true, .filtered = 2}},
             {"topic", "shop", {.epoch = 3, .arrived = 2}}}};
        CHECK('\n' + expect::flow_table(before, after, {"named"}) == R"(
the flow of messages during the run:
                             BEFORE  ARRIVED  FILTERED  DEDUPLICATED  RECEIVED  DELETED  DEAD  LEFT  LAST ERROR
     topic shop                            2         0             0
     subscription shop.paid       0        0         2             0         0        0     0     0
     topic shop-2                          1         1             0
     queue jobs                   2       12         0             1         6        4     1     9  exit\nstatus 3
     queue named                  0        0         0             0         0        0     0     0)");
    }

    SCENARIO("the flow table has a number only if both readings count from the same point") {
        for (const unsigned epoch_before : {0U, 1U, 2U})
            for (const bool is_whole : {false, true})
                for (const bool is_partial : {false, true}) {
                    FlowList before{{}, is_partial};
                    if (epoch_before != 0)
                        before.add(queue_row("q", {.epoch = epoch_before, .arrived = 1}));
                    const auto table = table_of(
                        before,
                        {{queue_row("q", {.epoch = 2, .is_whole = is_whole, .arrived = 7}, 3)}});
                    const bool is_new = epoch_before == 0 && is_whole && !is_partial;
                    CHECK_MESSAGE(table.ends_with(epoch_before == 2 ? "queue q 6 0 0 0 0 0 3"
                                                  : is_new          ? "queue q 7 0 0 0 0 0 3"
                                                                    : "queue q - - - - - - 3"),
                                  table);
                }
    }

    SCENARIO("the flow table shows an earlier error only for a message that is still there") {
        const std::vector<broker::FlowError> old{{"attempt", "HTTP 404", 1}, {"delete", "old", 1}};
        const auto typo = queue_row("typo", {.errors = {{"refusal send 1", "send refused", 1}}});
        for (const std::uint64_t left : {0U, 1U}) {
            const FlowList before{{queue_row("q", {.epoch = 1, .errors = old}, left)}};
            const FlowList after{
                {queue_row("q", {.epoch = 1, .arrived = 1, .errors = old}, left + 1), typo}};
            const auto table = table_of(before, after);
            CHECK(mentions(table, "before the run: HTTP 404") == (left > 0));
            CHECK_FALSE(mentions(table, "old"));
            CHECK_MESSAGE(table.ends_with(" - - - - - - - send refused"), table);
        }
    }

    SCENARIO("the flow table has the totals if nothing arrived during the run") {
        const FlowList before{{queue_row("q", {.epoch = 1, .arrived = 2, .received = 2}, 2),
                               queue_row("unused", {.epoch = 1})}};
        auto after = before;
        after.rows[0].counts.received = 3;
        CHECK(table_of(before, after) ==
              "no message arrived during the run; the broker's totals so far:\n"
              " ARRIVED FILTERED DEDUPLICATED RECEIVED DELETED DEAD LEFT LAST ERROR\n"
              " queue q 2 0 0 3 0 0 2");
        CHECK(table_of({}, {}, {"missing"}).empty());
    }

    SCENARIO("a long flow table keeps the named rows and those with errors") {
        FlowList after;
        for (std::size_t at = 0; at < expect::flow_table_rows_max + 5; ++at)
            after.add(queue_row('q' + std::to_string(at), {1, true, 1}));
        after.add(queue_row("failing", {1, true, 1, 0, 0, 0, 0, 0, {{"drop", "dropped", 1}}}));
        after.add(queue_row("named", {1, true}));
        const auto table = table_of({}, after, {"named"});
        CHECK(mentions(table, "queue failing"));
        CHECK(mentions(table, "queue named"));
        CHECK(table.ends_with("\n and 7 more"));
        CHECK(std::ranges::count(table, '\n') == expect::flow_table_rows_max + 2);
    }
}
