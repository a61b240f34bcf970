// Refused requests in `cmq doctor`.
#include <doctest/doctest.h>

#include <chrono>
#include <memory>
#include <string>

#include "api/errors.h"
#include "cluster/route/refusal_log.h"
#include "diagnosis/diagnosis.h"
#include "server/key_refusals.h"
#include "tests/chaos/nodes.h"
#include "tests/support/broker.h"
#include "tests/support/remedy.h"
#include "tests/support/text.h"

namespace cmq::refusal_tests {
namespace {

using namespace std::chrono_literals;
using api::Row, broker::Reason, support::good, support::has, support::OnCall;

/// Returns why doctor does not report an error; null: it does.
const char* exemption_of(api::ErrorId id) {
    if (id == Reason::no_message) return "an empty queue is normal";
    if (id == Reason::not_leader || id == Reason::unknown_outcome)
        return "clients retry during a change of leader, and a lasting outage is shard-down";
    if (id == Row::bad_signature || id == Row::malformed_id || id == Row::key_disabled)
        return "without a valid signature and key, a request counts by its key";
    if (id == Row::method || id == Row::unknown_action || id == Row::empty_action)
        return "the request is not known to be a send";
    return nullptr;
}

diagnosis::Findings findings_of(cluster::RefusalLog& log, Steady now) {
    diagnosis::Facts facts;
    facts.asked.rights.role = broker::Role::cluster_operator;
    facts.cluster.nodes.emplace_back().health.emplace().refusals = log.recent(now);
    return diagnosis::diagnose(facts).findings;
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("refusals: each error of the table is reported, or exempt for a reason") {
        const cluster::Call send{
            .what = broker::Command{{1}, broker::Send{"orders", 0, {}, {"body"}}},
            .client = std::make_shared<const auth::Known>(auth::KeyFacts{})};
        for (const auto& row : api::error_table()) {
            INFO(std::string(row.text));
            const auto reason = static_cast<Reason>(row.id.value);
            const auto code = std::to_string(row.number);
            const bool is_exempt = exemption_of(row.id) != nullptr;
            if (row.id.is_reason) CHECK(cluster::RefusalLog::keeps(reason) != is_exempt);
            if (is_exempt) continue;
            cluster::RefusalLog log;
            if (row.id.is_reason) {
                log.add(send, {reason, {}}, {}, {});
            } else {
                log.add("SendMessage", {.space = 1, .name = "orders", .code = code}, {});
            }
            const auto found = findings_of(log, Steady{59min});
            REQUIRE(found.size() == 1);
            CHECK(found[0].attention);
            CHECK(found[0].subject == "orders");
            CHECK(has(found[0].what, code));
            CHECK(findings_of(log, Steady{60min}).empty());
        }
    }

    SCENARIO("refusals: the counts cover an hour, and their number is bounded") {
        cluster::RefusalLog log;
        for (auto time = 0min; time <= 200min; ++time)
            log.add("SendMessage", {.space = 1, .name = "orders"}, Steady{time});
        for (int name = 0; name < 600; ++name)
            log.add("SendMessage", {.space = 2, .name = std::to_string(name)}, Steady{210min});
        const auto kept = log.recent(Steady{210min});
        REQUIRE(kept.size() == broker::recent_refusals_max);
        CHECK(kept[0].count == 50);
        CHECK(kept[0].total == 201);
    }

    SCENARIO("refusals: each error counts by key, unless it tells what exists or soon passes") {
        const auto key = std::make_shared<const auth::Known>(auth::KeyFacts{.id = "AKIDapp"});
        for (const auto& row : api::error_table()) {
            INFO(std::string(row.text));
            const auto kind = server::kind_of_refusal({row.code, row.number, {}});
            server::KeyRefusals refusals;
            refusals.add({.key = key, .action = "CreateQueue", .kind = kind, .code = "1"}, {});
            broker::NodeHealth health;
            refusals.report_to(health, {});
            const auto id = row.id;
            const bool is_answer = row.status == Code::not_found || row.status == Code::exists ||
                                   row.status == Code::empty || id == Row::unknown_action;
            const bool passes = id == Reason::not_leader || id == Reason::unknown_outcome ||
                                id == Reason::removal_waits || id == Reason::watch_gap;
            CHECK(health.refused_keys.empty() == (is_answer || passes));
        }
    }

    SCENARIO("refusals: wrong signatures are bounded, and displace no other counter") {
        using Access = server::RefusedRequest::Access;
        server::KeyRefusals refusals;
        for (int id = 0; id < 600; ++id)
            refusals.add(
                {.key = std::make_shared<const auth::Known>(auth::KeyFacts{std::to_string(id)}),
                 .access = id == 0 ? Access::locked_out : Access::unproven},
                Steady{id * 1s});
        broker::NodeHealth health;
        refusals.report_to(health, Steady{10min});
        CHECK(health.refused_keys.size() == 1);
        CHECK(health.wrong_signatures.size() == broker::recent_refusals_max);
    }

    SCENARIO("refusals: commands with narrow keys raise nothing, nor do wrong signatures") {
        const support::Broker own;
        const OnCall person{own.options()};
        good(person.shell(R"sh(
cmq queue create q --results on; cmq topic create t; cmq subscribe t s
as() { (export $(cmq key create --allow "$1"); unset CMQ_SECRET_KEY_FILE; eval "$2"); }
as send:q 'cmq send q 1; seq 3 | cmq send q --lines; cmq send q 5 --results --ticket t --detach; cmq doctor'
as send:t 'cmq publish t 1'
as receive:q 'cmq receive q; cmq receive q --drain -- true; cmq receive q --wait 0s || [ $? = 4 ]'
as receive:t 'cmq receive t.s'
as inspect:q 'cmq queue show q; cmq queue list; cmq rewind q --to 1m --dry-run; cmq doctor --strict'
as manage:new 'cmq queue create new; cmq queue create new; cmq queue set new --rewind 0s'
cmq queue show absent || cmq queue create absent)sh"));
        CHECK(person.finding("requests-refused", "why") == "");
        good(person.shell("! CMQ_SECRET_KEY=wrong cmq send q 1; cmq doctor --strict"));
        CHECK(has(person.finding("wrong-signatures", "what"), "with a wrong signature"));
        person.follow("wrong-signatures");
    }

    SCENARIO("refusals: one request with a disabled key raises nothing, and a second one does") {
        const support::Broker own;
        const OnCall person{own.options()};
        good(person.shell(R"sh(
cmq queue create q
for words in 'queue list' 'send q 1' 'receive q'; do
  key=$(cmq key create --allow send:q --name "${words%% *}")
  cmq key disable "${words%% *}"
  refused() { (export $key; unset CMQ_SECRET_KEY_FILE; cmq $words || [ $? = 6 ]); }
  refused; cmq doctor --strict
done
refused)sh"));
        CHECK(has(person.finding("requests-refused", "what"), "refused 2 times in the last hour"));
        CHECK(person.shell("cmq doctor --strict").status == 1);
    }

    SCENARIO("refusals: a remedy looks in the right namespace, and a deleted one has no findings") {
        const support::Broker own;
        const OnCall person{own.options()};
        good(person.shell("cmq namespace create shop; ! cmq receive t.typo --namespace shop"));
        CHECK(
            has(person.finding("requests-refused", "remedy"), "cmq queue list --namespace shop "));
        good(person.shell("cmq topic create t --namespace shop"));
        CHECK(has(person.finding("requests-refused", "remedy"), "cmq subscription list t "));
        person.follow("requests-refused");
        good(
            person.shell("cmq topic delete t --namespace shop; cmq namespace delete shop --yes; "
                         "cmq doctor --strict"));
    }

    SCENARIO("refusals: a subscription can accept that messages pass no filter") {
        const support::Broker own;
        const OnCall person{own.options()};
        good(
            person.shell("cmq topic create t --max-message-size 1KiB; cmq subscribe t s --tag a; "
                         "! cmq publish t 1 --tag b"));
        CHECK(has(person.finding("requests-refused", "remedy"), "--accept requests-refused"));
        good(person.shell(
            "cmq subscription set t.s --accept requests-refused; cmq doctor --strict"));
        good(person.shell("! seq 999 | cmq publish t --tag a"));
        CHECK(person.shell("cmq doctor --strict").status == 1);
    }

    SCENARIO("refusals: the counts of a key are summed over all nodes") {
        const chaos::Nodes nodes(chaos::steady_places(3));
        const OnCall person{{.environment = nodes.environment()}};
        std::string script = "export $(cmq key create --allow send:q)\n";
        for (unsigned node = 0; node < 3; ++node)
            script += "! cmq queue create q --endpoint " + nodes.url(node, "https") + '\n';
        good(person.shell(script));
        CHECK(has(person.finding("requests-refused", "what"), "refused 3 times in the last hour"));
        CHECK(has(person.finding("requests-refused", "why"), "lacks the right manage:q"));
        CHECK(person.shell("cmq doctor").status == 0);
        CHECK(person.shell("cmq doctor --strict").status == 1);
        person.follow("requests-refused");
    }

    SCENARIO("refusals: the counts of all nodes outlast a free slot") {
        const chaos::Nodes nodes(chaos::steady_places(3));
        const OnCall person{{.environment = nodes.environment()}};
        good(person.shell("cmq queue create q --max-messages 1; cmq send q 1"));
        for (unsigned node = 0; node < 3; ++node)
            good(person.shell("! cmq send q 2 --endpoint " + nodes.url(node, "https")));
        good(person.shell("cmq receive q"));
        CHECK(person.finding("requests-refused", "what") ==
              "queue \"q\" refused 3 sends in the last hour: it was full (10240)");
        CHECK(has(person.finding("requests-refused", "why"), "automatic retries count"));
        CHECK(person.finding("requests-refused", "severity") == "suggestion");
        CHECK(person.shell("cmq doctor --strict").status == 1);
        person.follow("requests-refused");
        good(person.shell("seq 3 | cmq send q --lines; cmq queue set q --accept requests-refused"));
        person.await_end("requests-refused");
    }
}

}  // namespace cmq::refusal_tests
