// Tasks that move dead letters, when answers are lost or their node stops.
#include <doctest/doctest.h>

#include "amazon/wire.h"
#include "tests/unit/broker/broker_in_memory.h"

namespace cmq::amazon {
namespace {

using namespace std::chrono_literals;
using broker::test::Broker;

/// A request of SQS, whose turns the test carries out.
class Visit {
public:
    Visit(Broker& broker, const std::string& action, Json parameters) : broker_(broker) {
        auth::Credentials credentials;
        credentials.add({"AKID", "key"});
        parameters["SourceArn"] = "arn:aws:sqs:r:0:q";
        const cmq::HeaderFields headers{
            {"Authorization", "AWS4-HMAC-SHA256 Credential=a/1/r/sqs/aws4_request"},
            {"X-Amz-Target", "AmazonSQS." + action}};
        turn_ = conversation_.begin({"POST", "/", "", parameters.dump(), headers}, credentials,
                                    {.development_key = "AKID"}, broker_.now);
    }

    /// Goes on until the next call would move messages, or to the end.
    void run_to_move() {
        while (!turn_.calls.empty() && !moves()) go_on(carry_out());
    }
    Json finish() {
        while (!turn_.calls.empty()) go_on(carry_out());
        return result_;
    }

    broker::Outcome carry_out() {
        if (const auto* command = std::get_if<broker::Command>(&turn_.calls.at(0)))
            return broker_.apply(command->action);
        const auto& query = std::get<broker::Query>(turn_.calls.at(0));
        return broker_.state->ask({broker_.space, query.question}, broker_.now);
    }
    void go_on(broker::Outcome outcome) {
        turn_ = conversation_.go_on({{std::move(outcome), {}}}, broker_.now);
        if (turn_.response) result_ = Json::parse(turn_.response->body);
    }

private:
    bool moves() const {
        const auto* command = std::get_if<broker::Command>(&turn_.calls.at(0));
        return command && std::holds_alternative<broker::MoveMessages>(command->action);
    }

    Broker& broker_;
    Conversation conversation_{std::string(32, 'r')};
    Turn turn_;
    Json result_;
};

/// Queue q takes the dead letters of "source", and has six messages. A task moves four a second.
struct DeadLetters : Broker {
    DeadLetters() {
        REQUIRE(apply(broker::RaiseFormat{broker::latest_format, {}}));
        REQUIRE(create());
        broker::AttributeChanges attributes;
        attributes.dead_letters = "q";
        attributes.max_receives = 1;
        REQUIRE(apply(broker::CreateQueue{"source", attributes}));
        REQUIRE(send_many(6));
    }
    Json latest_task() { return Visit(*this, "ListMessageMoveTasks", {}).finish()["Results"][0]; }

    const Json task{{"DestinationArn", "arn:aws:sqs:r:0:source"},
                    {"MaxNumberOfMessagesPerSecond", 4}};
};

tl::unexpected<broker::Refusal> refusal(broker::Reason reason) {
    return tl::unexpected(broker::Refusal{reason, {}});
}

}  // namespace

TEST_SUITE("unit/amazon") {
    SCENARIO("a task counts right, whether or not a step without an answer was carried out") {
        for (const bool is_carried_out : {false, true})
            for (const int steps_before : {0, 1}) {
                CAPTURE(is_carried_out);
                CAPTURE(steps_before);
                DeadLetters broker;
                Visit visit(broker, "StartMessageMoveTask", broker.task);
                visit.run_to_move();
                if (steps_before > 0) visit.go_on(visit.carry_out());
                visit.run_to_move();
                if (is_carried_out) REQUIRE(visit.carry_out());
                visit.go_on(refusal(broker::Reason::unknown_outcome));
                visit.go_on(refusal(broker::Reason::not_leader));
                visit.go_on(visit.carry_out());
                REQUIRE(broker.send("came later"));
                visit.finish();
                CHECK(broker.latest_task()["Status"] == "COMPLETED");
                CHECK(broker.latest_task()["ApproximateNumberOfMessagesMoved"] == 6);
                CHECK(broker.view().ready == 1);
            }
    }

    SCENARIO("messages that somebody received meanwhile do not count as moved") {
        DeadLetters broker;
        Visit visit(broker, "StartMessageMoveTask", broker.task);
        visit.run_to_move();
        REQUIRE(broker.take().size() == 6);
        visit.go_on(refusal(broker::Reason::unknown_outcome));
        visit.finish();
        CHECK(broker.latest_task()["ApproximateNumberOfMessagesMoved"] == 0);
    }

    SCENARIO("a task whose node has stopped fails after a minute, and another moves the rest") {
        DeadLetters broker;
        Visit stopped(broker, "StartMessageMoveTask", broker.task);
        stopped.run_to_move();
        REQUIRE(stopped.carry_out());
        broker.now += 60s;
        CHECK(broker.latest_task()["Status"] == "RUNNING");
        broker.now += 1s;
        CHECK(broker.latest_task()["Status"] == "FAILED");
        Visit(broker, "StartMessageMoveTask", broker.task).finish();
        CHECK(broker.latest_task()["ApproximateNumberOfMessagesMoved"] == 2);
        CHECK(broker.view().ready == 0);
    }
}

}  // namespace cmq::amazon
