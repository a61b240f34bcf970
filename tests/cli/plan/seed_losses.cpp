// A seed at start-up undoes what commands have changed, but never drops messages.
#include <doctest/doctest.h>

#include <string>

#include "tests/support/process.h"
#include "tests/support/remedy.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

/// A development broker that applies seed.yaml at each start.
struct RestartedBroker {
    TemporaryDirectory home;
    OnCall person{{{{"HOME", home.path()}}, home.path()}};

    explicit RestartedBroker(const std::string& text) {
        seed(text);
        restart();
    }
    RestartedBroker(const RestartedBroker&) = delete;
    RestartedBroker& operator=(const RestartedBroker&) = delete;
    ~RestartedBroker() { stop(); }

    void seed(const std::string& text) const { home.write("seed.yaml", text); }
    void stop() const { person.shell("cmq stop --data data").with_status({0, 3}); }
    /// Returns what the broker logs while it starts.
    std::string restart() const {
        stop();
        return out("cmq serve --dev --background --port 0 --data data --seed seed.yaml 2>&1");
    }
    std::string out(const std::string& script) const { return good(person.shell(script)).out; }
    std::string shown(const std::string& queue, const std::string& pattern) const {
        return out("cmq queue show " + queue + " -o 'template=" + pattern + "'");
    }
    std::string skipped() const { return person.finding("seed-not-in-force", "what"); }

    /// Leaves 50 messages in q that only the operator's retention keeps.
    void save_backlog() const {
        out("seq 50 | cmq send q --lines; cmq queue set q --retention forever; "
            "cmq clock advance 2d");
    }
};

const std::string saved_backlog =
    R"(setting retention of queue "q" is skipped: the change would drop 50 messages (11180))";

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a restart skips only the setting of the seed that would drop a saved backlog") {
        const RestartedBroker own("queues: {q: {retention: 1d, visibility_timeout: 1m}}");
        own.save_backlog();
        own.out("cmq queue set q --visibility-timeout 5m");
        for (const auto* text : {"queues: {q: {retention: 1d, visibility_timeout: 1m}}",
                                 "queues: {q: {retention: 12h, visibility_timeout: 1m}}"}) {
            own.seed(text);
            CHECK(has(own.restart(), "seed_entry_skipped"));
            CHECK(own.shown("q", "{ready} {visibility_timeout}") == "50 1m\n");
            CHECK(own.skipped() == saved_backlog);
        }
        CHECK(has(own.out(own.person.finding("seed-not-in-force")), "retention: forever"));

        own.out("cmq queue purge q --yes");
        own.restart();
        CHECK(own.shown("q", "{retention}") == "12h\n");
        CHECK(own.skipped() == "");
    }

    SCENARIO("apply with --yes, and reset, do what the seed says") {
        const RestartedBroker own("queues: {q: {retention: 12h}}");
        for (const auto* command : {"cmq apply seed.yaml --yes", "cmq reset"}) {
            own.save_backlog();
            own.out(command);
            CHECK(own.shown("q", "{ready} {retention}") == "0 12h\n");
        }
    }

    SCENARIO("the seed of a new broker, and a reset, set no limits") {
        const RestartedBroker own("topics: {t: {subscriptions: {s: {}}}}");
        const auto* show = "cmq subscription show t.s -o 'template={retention} {max_messages}'";
        CHECK(own.out(show) == "forever -\n");
        own.out("cmq subscription set t.s --retention 1d --max-messages 5; cmq reset");
        CHECK(own.out(show) == "forever -\n");
    }

    SCENARIO("a seed skips a retention that would cut off delayed messages") {
        const RestartedBroker own("queues: {q: {retention: 1h}}");
        own.out("cmq queue set q --retention forever; cmq send q x --delay 2d");
        own.restart();
        CHECK(has(own.skipped(), "setting retention of queue"));
        CHECK(own.shown("q", "{delayed} {retention}") == "1 forever\n");
    }

    SCENARIO("a seed spares tickets, and backlogs that two of its settings would drop") {
        const RestartedBroker own(R"(
            namespaces:
              default:
                queues: {jobs: {results: off}, done: {rewind: 0s}}
                topics: {t: {subscriptions: {s: {retention: 1h, max_messages: 100, rate: 9/s}}}})");
        own.out(R"(
            cmq queue set jobs --results on; cmq send jobs x --results --ticket friday --detach
            cmq queue set done --rewind 1d; cmq send done x; cmq receive done
            cmq subscription set t.s --retention 1d --max-messages 200 --rate 5/s
            seq 150 | cmq publish t --lines; cmq clock advance 2h)");
        own.restart();
        CHECK(has(own.out("cmq results jobs"), "friday"));
        CHECK(own.shown("done", "{rewind}") == "0s\n");  // Deleted messages do not count.
        CHECK(own.out("cmq subscription show t.s -o 'template={waiting} {max_messages} {rate}'") ==
              "150 200 9/s\n");
        const auto report =
            own.person.shell("cmq doctor -o 'template={what}'").with_status({1}).out;
        CHECK_MESSAGE(has(report, "setting results of queue \"default/jobs\" is skipped"), report);
        CHECK_MESSAGE(has(report, "setting max_messages, retention of subscription"), report);
    }
}
