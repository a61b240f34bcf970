// `cmq rewind` says when the queue has not kept all that was sent since the requested time.
#include <doctest/doctest.h>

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

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("partial rewind: after a raise it warns, also after a restart, until the gap is old") {
        Broker own;
        play(own,
             "cmq queue create q; use 100; cmq clock advance 3h; use 5; cmq queue set q --rewind "
             "5h");
        const auto since = look(own, "4h", true)["complete_since"].get<std::string>();
        own.stop();
        own.restart();
        CHECK(look(own, "oldest", true)["complete_since"] == since);
        CHECK(look(own, "59m", false)["complete_since"] == since);
        look(own, "65m", true);
        const auto done = good(own.cmq({"rewind", "q", "--to", "4h"}));
        CHECK(has(done.out, "5 messages came back"));
        CHECK(has(done.err, "complete only since " + since));
        play(own, "cmq clock advance 4h");
        const auto later = look(own, "oldest", false);
        CHECK(later["complete_since"] == later["to"]);
    }

    SCENARIO("partial rewind: it warns if and only if a message is missing") {
        const Broker own;
        // Each script sends three messages, and ends with a rewind period of one day.
        for (const auto* script : {
                 "create q --rewind 1d; use 3; cmq clock advance 2h",
                 "create q --rewind 1h; use 3; cmq clock advance 30m",
                 "create q --rewind 1h; use 3; cmq clock advance 2h",
                 "create q --rewind 0s; use 3",
                 ("create q --rewind 0s; seq 3 | cmq send q --lines; cmq clock advance 2h;"
                  "cmq queue set q --rewind 3h; cmq receive q --count 3"),
                 ("create q; seq 3 | cmq send q --lines; cmq clock advance 2h;"
                  "cmq receive q --count 3"),
                 "create q --rewind 1d; use 3; cmq clock advance 2h; cmq queue set q --rewind 1h",
                 "create q --rewind 1d; use 3; cmq clock advance 2h; cmq queue set q --rewind 3h",
                 "create q --rewind 1d; use 3; cmq queue set q --rewind 0s",
                 "create q; use 3; cmq clock advance 2h; cmq queue set q --rewind 3h",
                 "create q --retention 1h; seq 3 | cmq send q --lines; cmq clock advance 2h",
                 "create q --rewind 1d; use 2; cmq queue purge q --yes; use 1",
             }) {
            INFO(std::string(script));
            play(own, "cmq queue " + std::string(script) +
                          "; cmq queue set q --rewind 1d --retention 1d");
            const auto done = good(own.cmq({"rewind", "q", "--to", "10h", "-o", "json"}));
            const auto record = Json::parse(done.out);
            const bool is_partial = record["messages"] != 3;
            CHECK(has(done.err, "warning") == is_partial);
            CHECK((record["complete_since"] > record["to"]) == is_partial);
            good(own.cmq({"queue", "delete", "q", "--yes"}));
        }
    }
}

}  // namespace cmq::partial_rewind_tests
