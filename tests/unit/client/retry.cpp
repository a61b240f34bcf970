#include "client/retry.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <vector>

#include "api/errors.h"
#include "client/connection.h"

using namespace cmq;
using namespace cmq::client;

namespace {

/// Returns a letter for each situation: Done, sKip, Retry or Stop.
std::string decisions(const Status& outcome) {
    constexpr std::array situations{
        Situation{.was_reached = false, .awaits_nodes = false},  // the first request of a command
        Situation{},                                             // a running stream
        Situation{.may_repeat = false},                          // a change that is not idempotent
        Situation{.was_reached = false, .awaits_nodes = false, .insists = true}};  // --retry-for
    std::string letters;
    for (const auto situation : situations)
        letters +=
            std::string_view("DKRS").at(static_cast<std::size_t>(next_after(outcome, situation)));
    return letters;
}

std::string decisions(const Error& error) { return decisions(Status(tl::unexpected(error))); }

}  // namespace

TEST_SUITE("unit/client") {
    TEST_CASE("the rule for retries covers every error of the API") {
        using enum broker::Reason;
        using api::Row;
        const std::vector<std::pair<std::string, std::vector<api::ErrorId>>> cases{
            {"DDDD", {no_message}},
            {"KKKK",
             {nothing_matches, handle_invalid, message_missing, Row::none_deleted,
              Row::some_not_deleted}},
            {"RRRR", {not_leader, throttled, too_frequent}},
            {"RRSR", {unknown_outcome}},
            {"SRRR", {copies_missing, shard_unavailable}},
            {"SSSR",
             {queue_full, disk_low, too_many_held, too_many_groups, too_many_tickets,
              too_many_streams, too_many_queues, too_many_topics, too_many_subscriptions,
              too_many_schedules, too_many_nodes, too_many_namespaces, too_many_keys,
              removal_waits}},
            {"SSSS", {queue_name_format, topic_name_format,     queue_missing,
                      topic_missing,     subscription_missing,  schedule_missing,
                      node_missing,      namespace_missing,     key_missing,
                      shard_missing,     ticket_missing,        nobody_subscribes,
                      watch_gap,         key_refused,           token_expired,
                      not_permitted,     Row::bad_signature,    Row::malformed_id,
                      Row::key_disabled, Row::illegal_endpoint, Row::internal,
                      Row::no_tcp}}};
        for (const auto& row : api::error_table()) {
            // A wrong or conflicting value spoils only its request. Any other error must be listed.
            std::string expected =
                row.status == Code::invalid || row.status == Code::exists ? "KKKK" : "a new case";
            for (const auto& [letters, ids] : cases)
                if (std::ranges::count(ids, row.id) > 0) expected = letters;
            const auto text = '(' + std::to_string(row.number) + ')' + std::string(row.text);
            CHECK_MESSAGE(decisions(api::error_of(row.code, text)) == expected, text);
        }
        CHECK(decisions(api::error_of(
                  6000, "(10092)no leader, try again: shard 2 has lost its majority")) == "SRRR");
    }

    TEST_CASE("the rule for retries covers transport errors and HTTP statuses") {
        using enum Error::Cause;
        const std::vector<std::pair<std::string, Error>> cases{
            {"SRRR", {Code::unreachable, "refused or unresolved", no_listener}},
            {"SRRR", {Code::unreachable, "no TLS", handshake}},
            {"SRRS", {Code::unreachable, "not trusted", certificate}},
            {"SRRR", {Code::unreachable, "not written"}},
            {"RRSR", {Code::unknown_outcome, "closed before the answer"}},
            {"RRSR", {Code::timed_out, "silent"}},
            {"DDDD", {Code::empty, "the poll has ended"}},
            {"SSSS", {Code::internal, "not an answer"}},
            {"SSSS", {Code::io, "the output is closed"}},
            {"SSSS", {Code::corrupt, "damaged"}},
            {"SSSS", {Code::busy, "locked"}}};
        for (const auto& one : cases)
            CHECK_MESSAGE(decisions(one.second) == one.first, one.second.message);
        for (const auto& one : {std::pair{200, "DDDD"},
                                {404, "SSSS"},
                                {413, "KKKK"},
                                {429, "RRRR"},
                                {502, "RRSR"},
                                {503, "RRSR"}})
            CHECK_MESSAGE(decisions(check_status(one.first, "", {})) == one.second, one.first);
        CHECK(decisions(check_status(503, R"({"error":"stopping"})", {})) == "RRRR");
    }

    TEST_CASE("each reason is announced once in an outage, and a limit once in a command") {
        std::string said;
        RetryNotices notices([&said](const std::string& line) { said += line + '\n'; });
        for (const auto* reason : {"a", "b", "a"}) notices.waiting({Code::unreachable, reason});
        for (int round = 0; round < 2; ++round) {
            notices.resumed();
            notices.waiting({Code::disk_full, "c"});
        }
        notices.waiting({Code::unreachable, "a"});
        CHECK(said ==
              "the broker is unavailable; trying again: a\nstill trying: b\n"
              "the broker is back\nwaiting for room: c\n"
              "the broker is unavailable; trying again: a\n");
    }
}
