// Each administrative action that loses something by itself says what. (A shard that is given up:
// cluster/growth.cpp.)
#include <doctest/doctest.h>

#include <string>

#include "tests/support/broker.h"
#include "tests/support/remedy.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

struct Removing {
    Broker broker;
    OnCall person{broker.options()};

    void prepare(const std::string& script) const { good(person.shell(script)); }
    /// Checks what the script prints, and how it ends.
    void check(const std::string& script, int status, const std::string& said) const {
        const auto outcome = person.shell(script);
        INFO(script);
        CHECK_MESSAGE(outcome.status == status, outcome.err);
        CHECK_MESSAGE(has(outcome.out + outcome.err, said), outcome.out, outcome.err);
    }
};

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("whatever deletes a queue, subscription or namespace first asks, and names the loss") {
        const Removing own;
        own.prepare(R"(
            cmq queue create q; seq 3 | cmq send q --lines; cmq receive q
            cmq topic create t; cmq subscribe t s; seq 2 | cmq publish t --lines
            cmq receive t.s --no-ack
            cmq namespace create team
            cmq queue create q --namespace team; cmq send q hello --namespace team)");
        const std::string held = "2 messages and 1 deleted message that a rewind could restore?";
        own.check("cmq queue purge q", 2, held);
        own.check("cmq queue delete q", 2, held);
        own.prepare("cmq subscribe t f --to queue:q; cmq queue pause t.f; cmq publish t x");
        own.check("cmq queue delete q", 2, held);  // What waits for it stays in the subscription.
        own.check("cmq subscription delete t.s", 2, "3 waiting messages?");
        own.check("cmq topic delete t", 7, "subscription");
        own.check("cmq namespace delete team", 7, "team");
        own.check("cmq namespace delete team --with-contents", 2, "with 1 queue, ");
        own.check("cmq queue list -o 'template={queue} {ready}'", 0, "q 2\n");
        own.check("cmq receive q --namespace team", 0, "hello\n");
    }

    SCENARIO("whatever removes the messages, jobs or schedule that it names reports them") {
        const Removing own;
        own.prepare("cmq queue create q --results on; cmq schedule add tick --to q x --every 1h");
        own.check("seq 3 | cmq send q --lines; cmq delete q --match '/ == 2'", 0, "deleted");
        own.check("cmq cancel q $(cmq send q x --delay 1h)", 0, "cancelled");
        own.prepare("cmq queue create r; cmq send r x; cmq receive r --no-ack");
        const std::string running = " r $(cmq queue peek r -o 'template={id}')";
        own.check("cmq cancel" + running + " 2>&1", 7, "cmq cancel --running r");
        own.check("cmq cancel --running" + running, 0, "cancelled");
        own.check("cmq edit q $(cmq send q x) y", 0, "edited");
        own.check("cmq transaction rollback q $(cmq send q x --transaction)", 0, "rolled");
        own.prepare("for t in a b; do cmq send q x --results --ticket $t --detach; done");
        own.check("cmq results q a --cancel", 0, "cancelled 1 job");
        own.check("cmq results q b --delete", 0, "deleted b; cancelled 1 job");
        own.check("cmq schedule remove tick", 0, "removed tick");
    }

    SCENARIO("lower limits of the audit log, and a clock that passes the retention, are reported") {
        const Removing own;
        CHECK(good(own.person.shell("cmq audit retention 365d --max-records 20000")).err == "");
        own.check("cmq audit retention 1h", 0, "warning: this deletes the audit records beyond");
        own.check("cmq audit retention --max-records 100", 0, "warning: this deletes");
        own.prepare("cmq queue create q --retention 1h; cmq send q x; cmq clock advance 61m");
        own.person.await_finding("messages-dropped");
    }
}
