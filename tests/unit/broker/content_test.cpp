// What counts as the content of a message, and delays that no message would outlive.
#include <doctest/doctest.h>

#include "api/trace_context.h"
#include "base/text.h"
#include "news.h"

namespace cmq::broker::test {
namespace {

using Pairs = std::vector<std::pair<std::string_view, std::string_view>>;

constexpr std::string_view first_span = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
constexpr std::string_view second_span = "00-4bf92f3577b34da6a3ce929d0e0e4736-11f067aa0ba902b7-01";

struct AtFormat : Broker {
    explicit AtFormat(FormatVersion format, const AttributeChanges& attributes = {}) {
        REQUIRE(apply(RaiseFormat{format, {}}));
        REQUIRE(create(attributes));
    }
    /// Goes through the codec, as every command in a log does.
    Outcome send_with(Pairs attributes, std::string_view body = "body", std::string_view id = {}) {
        Send send{"q", 0, id, {body}};
        send.properties.attributes = std::move(attributes);
        std::string bytes;
        encode(Command{space, send}, bytes);
        return apply(decode(bytes).value().action);
    }
};

bool is_duplicate(const Outcome& outcome) { return outcome && std::get<Sent>(*outcome).duplicate; }

bool names_retention(const Outcome& outcome) {
    return refused(outcome) == Reason::delay_out_of_range && outcome.error().field == "retention";
}

}  // namespace

TEST_SUITE("unit/broker") {
    TEST_CASE("content: only format 16 refuses to postpone a message of a FIFO queue") {
        for (const auto format : {shard_format, ledger_format, successor_format}) {
            AttributeChanges strict{.fifo = true};
            strict.delay = 10;
            AtFormat broker(format, strict);
            const auto id = std::get<Sent>(broker.send().value()).first;
            CHECK(broker.apply(CancelMessage{"q", id, 20}).has_value() ==
                  (format != ledger_format));
        }
    }

    TEST_CASE("content: only format 16 refuses a dead letter that is too large for its source") {
        for (const auto format : {shard_format, ledger_format, successor_format}) {
            AtFormat broker(format);
            REQUIRE(broker.apply(CreateQueue{"dead", {}}));
            REQUIRE(broker.send(std::string(2'000, 'x')));
            AttributeChanges changes{.max_message_bytes = 1'024};
            changes.max_receives = 1;
            changes.dead_letters = "dead";
            REQUIRE(broker.apply(SetQueueAttributes{"q", changes}));
            REQUIRE(broker.receive());
            broker.now += std::chrono::minutes(1);
            (void)broker.receive();  // The lease ends.
            CHECK(broker.apply(MoveMessages{"dead"}).has_value() == (format != ledger_format));
        }
    }

    TEST_CASE("content: a retry with another trace context, or none, is a duplicate") {
        AtFormat broker(content_format);
        REQUIRE(broker.send_with({{"a", "1"}, {"traceparent", first_span}}, "body", "id"));
        const auto retry = [&](Pairs pairs) {
            return broker.send_with(std::move(pairs), "body", "id");
        };
        CHECK(
            is_duplicate(retry({{"a", "1"}, {"traceparent", second_span}, {"tracestate", "x=1"}})));
        CHECK(is_duplicate(retry({{"a", "1"}})));
        CHECK(refused(retry({{"a", "2"}, {"traceparent", first_span}})) == Reason::dedup_id_used);
        CHECK(refused(retry({{"a", "1"}, {"traceparent", "mine"}})) == Reason::dedup_id_used);
    }

    TEST_CASE("content: a publish is retried with another trace context") {
        News news;
        REQUIRE(news.subscribe("all"));
        const auto publish = [&](std::string_view span, std::string_view tag) {
            return news.apply(
                Publish{"news", "id", {{}, {tag}, {}, {{"traceparent", span}}}, {"x"}});
        };
        REQUIRE(publish(first_span, "a"));
        CHECK(is_duplicate(publish(second_span, "a")));
        CHECK(refused(publish(first_span, "b")) == Reason::dedup_id_used);
    }

    TEST_CASE("content: old logs replay as before, and a retry may span the upgrade") {
        AtFormat broker(skip_format, {.max_message_bytes = 1'024, .retention = 60});
        const Pairs traced{{"traceparent", first_span}};
        REQUIRE(broker.send_with(traced, "body", "id"));
        CHECK(refused(broker.send_with({}, "body", "id")) == Reason::dedup_id_used);
        CHECK(refused(broker.send_with(traced, std::string(1'024, 'x'))) == Reason::body_too_large);
        CHECK(broker.send("body", 600));
        CHECK(broker.set({.delay = 600}));
        CHECK(broker.set({.delay = 0}));
        REQUIRE(broker.apply(RaiseFormat{content_format, {}}));
        CHECK(is_duplicate(broker.send_with(traced, "body", "id")));
    }

    TEST_CASE("content: trace context does not count towards the size, up to its own limit") {
        AtFormat broker(content_format, {.max_message_bytes = 1'024});
        const std::string body(1'024, 'x');
        const std::string state(trace_state_bytes_max, 's');
        CHECK(broker.send_with({{"traceparent", first_span}, {"tracestate", state}}, body));
        CHECK(refused(broker.send_with({{"tracestate", state + 's'}}, body)) ==
              Reason::body_too_large);
        CHECK(refused(broker.send_with({{"a", "1"}}, body)) == Reason::body_too_large);
    }

    TEST_CASE("content: a binary attribute of SQS counts with its decoded size") {
        AtFormat broker(content_format, {.max_message_bytes = 1'024});
        const auto value = base64_encode(std::string(900, '\xff'));
        const Pairs binary{{"b", value}, {"AWS.Type.b", "Binary"}};
        CHECK(broker.send_with(binary, std::string(123, 'x')));
        CHECK(refused(broker.send_with(binary, std::string(124, 'x'))) == Reason::body_too_large);
        CHECK(refused(broker.send_with({{"b", value}})) == Reason::body_too_large);
    }

    TEST_CASE("content: a long tracestate loses whole entries, the long ones first") {
        CHECK(truncated_trace_state("a=1 ,\tb=2,,") == "a=1,b=2");
        CHECK(truncated_trace_state("a=1,b=\x1b").empty());
        const auto long_entry = "long=" + std::string(200, 'x');
        CHECK(truncated_trace_state(long_entry) == long_entry);
        const auto entry = "k=" + std::string(125, 'x');
        const auto four = entry + ',' + entry + ',' + entry + ',' + entry;
        CHECK(truncated_trace_state(long_entry + ',' + four + ",last=1") == four);
    }

    TEST_CASE("content: a delay must be shorter than the retention") {
        AtFormat broker(content_format, {.retention = 60});
        CHECK(names_retention(broker.send("body", 60)));
        const auto id = std::get<Sent>(broker.send("body", 59).value()).first;
        broker.now += 30s;
        CHECK(names_retention(broker.apply(CancelMessage{"q", id, 30})));
        CHECK(broker.apply(CancelMessage{"q", id, 29}));
        broker.now += 29s;
        CHECK(broker.take().size() == 1);

        CHECK(names_retention(broker.apply(CreateQueue{"other", {.retention = 60, .delay = 60}})));
        CHECK(names_retention(broker.set({.delay = 60})));
        REQUIRE(broker.set({.retention = 61, .delay = 60}));
        CHECK(names_retention(broker.set({.retention = 60})));
    }

    TEST_CASE("content: a queue that got too long a delay from an older release hides no loss") {
        AtFormat broker(skip_format, {.retention = 60, .delay = 600});
        REQUIRE(broker.apply(CreateTopic{"news", {}}));
        REQUIRE(broker.apply(Subscribe{"news", "copy", {Protocol::queue, "q", {}}}));
        REQUIRE(broker.apply(AddSchedule{"old", "q", "body", 60}));
        REQUIRE(broker.apply(RaiseFormat{content_format, {}}));
        const auto ask = [&](const Question& question) {
            return broker.state->ask(Query{broker.space, question}, broker.now).value();
        };

        CHECK(names_retention(broker.send()));
        CHECK(names_retention(broker.apply(AddSchedule{"new", "q", "body", 60})));
        REQUIRE(broker.apply(Publish{"news", {}, {}, {"body"}}));
        CHECK(std::get<SubscriptionView>(ask(GetSubscription{"news", "copy"})).dropped == 1);
        const auto id = std::get<ScheduleList>(ask(ListSchedules{})).schedules.at(0).id;
        REQUIRE(broker.apply(RunSchedule{id, {}, broker.now, {"body"}}));
        CHECK(std::get<ScheduleList>(ask(ListSchedules{})).schedules.at(0).failure ==
              "the queue's delay is not shorter than its --retention");
        CHECK(broker.set({.visibility_timeout = 5}));
    }

    TEST_CASE("content: a schedule must fit into its queue") {
        AtFormat broker(content_format, {.max_message_bytes = 1'024});
        const std::string body(1'025, 'x');
        CHECK(refused(broker.apply(AddSchedule{"s", "q", body, 60})) == Reason::body_too_large);
        CHECK(broker.apply(AddSchedule{"s", "q", std::string_view(body).substr(1), 60}));
    }
}

}  // namespace cmq::broker::test
