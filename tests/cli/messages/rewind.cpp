// `cmq rewind` restores what was deleted since a time, and says when the queue has not kept it all.
#include <doctest/doctest.h>

#include <csignal>
#include <nlohmann/json.hpp>
#include <string>

#include "tests/support/broker.h"
#include "tests/support/remedy.h"
#include "tests/support/text.h"

namespace cmq::partial_rewind_tests {
namespace {

using support::Broker, support::good, support::has, support::OnCall;
using Json = nlohmann::json;

/// Runs `script`, in which `use N` sends and consumes N messages of the queue q.
void play(const Broker& broker, const std::string& script) {
    const std::string use = "use() { seq $1 | cmq send q --lines; cmq receive q --count $1; }\n";
    good(OnCall{broker.options()}.shell(use + script));
}

Json look(const Broker& broker, const std::string& to, bool is_partial) {
    CAPTURE(to);
    const auto done = good(broker.cmq({"rewind", "q", "--to", to, "--dry-run", "-o", "json"}));
    CHECK_MESSAGE(has(done.err, "warning") == is_partial, done.out << done.err);
    return Json::parse(done.out);
}

/// Returns the output of a script that must succeed. It runs in the broker's `home`.
std::string output_of(const Broker& broker, const std::string& script) {
    return good(broker.shell("cd '" + broker.home().path().string() + "'\n" + script)).out;
}

/// Returns the `cmq rewind` command that ends a line of `errors`; empty: there is none.
std::string offered_in(const std::string& errors) {
    const auto at = errors.find("cmq rewind ");
    return at == std::string::npos ? "" : errors.substr(at, errors.find('\n', at) - at);
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("rewind: an old backlog returns until the period has passed since its deletion") {
        Broker own;
        play(own, R"(cmq queue create q --rewind 1h
            seq 199 | cmq send q --lines; cmq send q 200 --delay 2h
            cmq clock advance 3h; cmq receive q --count 200; cmq clock advance 5m)");
        own.stop();
        own.restart();
        CHECK(look(own, "10m", false)["messages"] == 200);
        CHECK(look(own, "4m", false)["messages"] == 0);
        CHECK(output_of(own, "cmq export q --phase deleted | wc -l") == "200\n");
        CHECK(own.json({"rewind", "q", "--to", "10m"})["messages"] == 200);
        CHECK(own.out({"receive", "q", "--drain"}) == output_of(own, "seq 200"));
        play(own, "cmq clock advance 55m");
        CHECK(look(own, "oldest", false)["messages"] == 200);
        CHECK(look(own, "1h", false)["messages"] == 200);
        play(own, "cmq clock advance 6m");
        CHECK(look(own, "oldest", false)["messages"] == 0);
        CHECK(own.cmq({"queue", "peek", "q", "--phase", "deleted"}).status == 4);
    }

    SCENARIO("rewind: a time selects by the deletion, and a message id by the send") {
        const Broker own;
        play(own, "cmq queue create q --rewind 1h");
        const auto id = output_of(own, "printf %s $(cmq send q late --delay 20m)");
        play(own, "use 2; cmq clock advance 21m; cmq receive q");
        CHECK(look(own, id, false)["messages"] == 3);
        CHECK(output_of(own, "cmq rewind q --to 10m > /dev/null; cmq receive q --drain") ==
              "late\n");
        CHECK(own.json({"rewind", "q", "--to", id})["messages"] == 3);
        play(own, "cmq clock advance 2h; cmq receive q --count 3");
        CHECK(own.cmq({"rewind", "q", "--to", id}).status == 2);
        CHECK(look(own, "1m", false)["messages"] == 3);
    }

    SCENARIO("rewind: a large history is counted in pages, and is back when the command ends") {
        const Broker own;
        play(own, "cmq queue create q; use 34000 > /dev/null");
        CHECK(own.json({"rewind", "q", "--to", "oldest"})["messages"] == 34'000);
        CHECK(own.json({"queue", "show", "q"})["ready"] == 34'000);
    }

    SCENARIO("rewind: a subscription that is read has a history, which drops no waiting message") {
        const Broker own;
        play(own, R"(cmq topic create t; cmq subscribe t s --max-messages 3
            seq 3 | cmq publish t --lines; cmq receive t.s --count 3; seq 4 5 | cmq publish t --lines
            cmq receive t.s --count 2)");
        const auto shown = own.json({"subscription", "show", "t", "s"});
        CHECK(shown["rewind"] == 259'200);
        CHECK(shown["dropped"] == 0);
        CHECK(own.cmq({"rewind", "t.s", "--to", "10m"}).status == 7);
        play(own, "cmq subscription set t s --max-messages 5");
        CHECK(own.json({"rewind", "t.s", "--to", "10m"})["messages"] == 5);
        CHECK(own.out({"receive", "t.s", "--drain"}) == "1\n2\n3\n4\n5\n");
        play(own, "cmq subscription set t s --rewind 0s");
        const auto refused = own.cmq({"rewind", "t.s", "--to", "10m"});
        CHECK(refused.status == 2);
        CHECK(has(refused.err, "cmq subscription set t.s --rewind auto"));
    }

    SCENARIO("rewind: only a named subscription without a target has the setting") {
        const Broker own;
        own.home().write("file.yaml", R"(
            queues: {q: {}}
            topics: {t: {subscriptions: {read: {}, long: {rewind: 1d}, fed: {to: "queue:q"}}}})");
        output_of(own, "cmq apply file.yaml");
        const auto periods = [&] {
            return output_of(own,
                             "for name in read long fed; do "
                             "cmq subscription show t $name -o 'template={rewind}'; done | xargs");
        };
        CHECK(periods() == "3d 1d 0s\n");
        output_of(own,
                  R"(cmq apply --export > exported.yaml; cmq subscription set t read --rewind 5m
            cmq subscription set t long --to queue:q)");
        CHECK(periods() == "5m 0s 0s\n");
        output_of(own, "cmq apply file.yaml --defaults --yes");
        CHECK(periods() == "3d 1d 0s\n");
        output_of(own,
                  "cmq subscription delete t.read; cmq subscription set t.long --rewind 0s;"
                  "cmq apply exported.yaml");
        CHECK(periods() == "3d 1d 0s\n");
        CHECK(own.cmq({"subscribe", "t", "x", "--to", "queue:q", "--rewind", "1h"}).status == 2);
        CHECK(own.cmq({"subscription", "set", "t", "fed", "--rewind", "1h"}).status == 2);
        CHECK(own.cmq({"subscribe", "t", "--rewind", "1h"}).status == 2);
    }

    SCENARIO("rewind: a receive that is cut short prints the command that undoes it") {
        const Broker own;
        play(own, R"(cmq queue create q; use 2; cmq send q kept; cmq clock advance 10m)");
        std::string errors;
        WHEN("a signal ends it") {
            const auto follower = own.start_cmq({"receive", "q", "--follow"});
            CHECK(follower->read_line() == "kept");
            follower->signal(SIGINT);
            const auto ended = follower->finish();
            CHECK(ended.status == 130);
            errors = ended.err;
        }
        WHEN("its reader goes") { errors = own.shell("cmq receive q --follow | head -n 1").err; }
        REQUIRE_MESSAGE(!offered_in(errors).empty(), errors);
        CHECK(output_of(own, offered_in(errors) + " > /dev/null; cmq receive q --drain") ==
              "kept\n");
    }

    SCENARIO("rewind: a receive prints no command if it ends by itself, or rewind is off") {
        const Broker own;
        play(own, "cmq queue create q; seq 2 | cmq send q --lines");
        CHECK(own.shell("cmq receive q | head -n 1").err.empty());
        play(own, "cmq queue set q --rewind 0s");
        CHECK(offered_in(own.shell("cmq receive q --follow | head -n 1").err).empty());
    }

    SCENARIO("partial rewind: after a raise it warns, also after a restart, until the gap is old") {
        Broker own;
        play(own,
             "cmq queue create q --rewind 1h; use 100; cmq clock advance 3h; use 5;"
             "cmq queue set q --rewind 5h");
        const auto since = look(own, "4h", true)["complete_since"].get<std::string>();
        own.stop();
        own.restart();
        CHECK(look(own, "oldest", true)["complete_since"] == since);
        CHECK(look(own, "175m", false)["complete_since"] == since);
        look(own, "185m", true);
        const auto done = own.cmq({"rewind", "q", "--to", "4h"});
        CHECK(done.status == 10);
        CHECK(has(done.out, "5 messages came back"));
        CHECK(has(done.err, "complete only since " + since));
        play(own, "cmq clock advance 4h");
        const auto later = look(own, "oldest", false);
        CHECK(later["complete_since"] == later["to"]);
    }

    SCENARIO("partial rewind: it exits with 10 if and only if a message is missing") {
        const Broker own;
        // Each script sends three messages, and ends with a rewind period of one day.
        for (const auto* script : {
                 "create q --rewind 1d; use 3; cmq clock advance 2h",
                 "create q --rewind 1h; use 3; cmq clock advance 30m",
                 "create q --rewind 1h; use 3; cmq clock advance 2h",
                 "create q --rewind 0s; use 3",
                 ("create q --rewind 0s; seq 3 | cmq send q --lines; cmq clock advance 2h;"
                  "cmq queue set q --rewind 3h; cmq receive q --count 3"),
                 ("create q --rewind 1h; seq 3 | cmq send q --lines; cmq clock advance 2h;"
                  "cmq receive q --count 3"),
                 ("create q --rewind 1h; seq 3 | cmq send q --lines; cmq clock advance 2h;"
                  "cmq receive q --count 3; cmq clock advance 2h"),
                 ("create q; seq 3 | cmq send q --lines; cmq clock advance 2h;"
                  "cmq receive q --count 3"),
                 ("create q; seq 3 | cmq send q --lines; cmq clock advance 2h;"
                  "cmq receive q --count 3; cmq clock advance 2h"),
                 "create q --rewind 1d; use 3; cmq clock advance 2h; cmq queue set q --rewind 1h",
                 "create q --rewind 1d; use 3; cmq clock advance 2h; cmq queue set q --rewind 3h",
                 "create q --rewind 1d; use 3; cmq queue set q --rewind 0s",
                 "create q --rewind 1h; use 3; cmq clock advance 2h; cmq queue set q --rewind 3h",
                 "create q; use 3; cmq clock advance 2h; cmq queue set q --rewind 3h",
                 "create q --retention 1h; seq 3 | cmq send q --lines; cmq clock advance 2h",
                 "create q --rewind 1d; use 2; cmq queue purge q --yes; use 1",
             }) {
            INFO(std::string(script));
            play(own, "cmq queue " + std::string(script) +
                          "; cmq queue set q --rewind 1d --retention 1d");
            const auto done = own.cmq({"rewind", "q", "--to", "10h", "-o", "json"});
            const auto record = Json::parse(done.out);
            const bool is_partial = record["messages"] != 3;
            CHECK(done.status == (is_partial ? 10 : 0));
            CHECK((record["complete_since"] > record["to"]) == is_partial);
            good(own.cmq({"queue", "delete", "q", "--yes"}));
        }
    }
}

}  // namespace cmq::partial_rewind_tests
