// An operator who reads the messages of another namespace leaves a record in its audit log.
#include <doctest/doctest.h>

#include <set>
#include <sstream>
#include <string>

#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

struct AuditedTeam : Broker {
    AuditedTeam() { shell("cmq namespace create team"); }

    std::string shell(const std::string& script) const {
        const std::string functions = R"(
            team() { cmq "$@" --namespace team; }
            fill() { for q; do team queue create $q; team send $q private; done; }
        )";
        return good(Broker::shell(functions + script)).out;
    }

    /// Returns the target of each key's reads, once `last` is among them. The hour may change
    /// during a test, so only a repeat within one hour fails.
    std::string reads_until(const std::string& last) const {
        std::string text;
        await("the record of " + last, [&] {
            text = shell("cmq audit --action ReadMessages -o 'template={target} {key} {detail}'");
            return has(text, last + ' ');
        });
        std::istringstream lines(text);
        std::set<std::string> seen;
        std::string targets;
        for (std::string line; std::getline(lines, line);) {
            CHECK_MESSAGE(seen.insert(line).second, text);
            if (seen.insert(line.substr(0, line.rfind(' '))).second)
                targets += line.substr(0, line.find(' ') + 1);
        }
        return targets;
    }
};

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("audited reads: every way to a team's messages leaves a record") {
        const AuditedTeam team;
        team.shell(R"sh(
            fill peeked tailed exported received
            team queue peek peeked
            team expect tailed
            team export exported
            team receive received
            team queue create found
            team queue peek found --id "$(team send found private -o 'template={id}')"
            team topic create news; team subscribe news all; team publish news private
            team receive news.all
            team schedule add tick --every 1h --to found private; team schedule list
            team queue create jobs --results on
            export $(team key create --role admin | sed s/CMQ/TEAM/)
            (unset CMQ_SECRET_KEY_FILE
             export CMQ_SECRET_ID=$TEAM_SECRET_ID CMQ_SECRET_KEY=$TEAM_SECRET_KEY
             cmq receive jobs --count 1 --wait 3m -- cat) &
            team send jobs private --results; wait $!)sh");
        CHECK(team.reads_until("jobs") == "peeked tailed exported received found news.all jobs ");
        CHECK_FALSE(has(team.shell("team audit -o json"), "private"));
    }

    SCENARIO("audited reads: one record for each key, queue and hour, also after a restart") {
        AuditedTeam team;
        team.shell(R"(
            fill orders last; team queue show last
            team queue create empty; team export empty
            cmq queue create own; cmq send own body; cmq queue peek own --namespace default
            team queue peek orders; team export orders)");
        CHECK(team.reads_until("orders") == "orders ");
        team.stop();
        team.restart();
        team.shell(R"(
            team queue peek orders
            export $(cmq key create --role operator); unset CMQ_SECRET_KEY_FILE
            team queue peek orders; team queue peek last)");
        CHECK(team.reads_until("last") == "orders orders last ");
        team.shell("cmq clock advance 2h; team queue peek orders");
        await("a new record", [&] { return has(team.shell("team audit --since 1h"), "orders"); });
    }

    SCENARIO("audited reads: a full log evicts them first") {
        const AuditedTeam team;
        team.shell(R"(
            cmq audit retention 1d --max-records 100
            fill a b c
            (echo queues:; seq -f '  q%g:' 95) | team apply -
            for q in a b c; do team queue peek $q; done)");
        CHECK(team.reads_until("c") == "b c ");
        team.shell("fill d e");
        CHECK(count(team.shell("team audit"), "CreateQueue") == 100);
        team.shell("team queue peek d; team queue peek e");
        CHECK(team.reads_until("e") == "e ");
        CHECK(count(team.shell("team audit"), "CreateQueue") == 99);
    }
}
