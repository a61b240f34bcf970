// A broker that goes away while it is asked: the next endpoint serves, and a follower waits.
#include <doctest/doctest.h>
#include <signal.h>
#include <sys/stat.h>

#include <fstream>
#include <thread>

#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/fake_broker.h"
#include "tests/support/file_broker.h"
#include "tests/support/raw_server.h"

using namespace cmq::support;
using Words = std::vector<std::string>;

namespace {

/// A node that dies with the first request open.
class Dying {
public:
    Dying() : thread_([this] { requests_ += !server_.accept().read_request().empty(); }) {}
    std::string url() const { return server_.url(); }
    /// After whatever asks it has ended.
    int requests() {
        thread_.join();
        return requests_;
    }

private:
    RawServer server_;
    int requests_ = 0;
    std::jthread thread_;
};

Outcome run_with(const std::string& endpoints, const Words& words) {
    return broker().with({{"CMQ_ENDPOINT", endpoints}}).cmq(words);
}

/// `words` of a client that knows a dying node and then a live one.
Outcome beside_dying(const Words& words) {
    Dying dying;
    auto outcome = run_with(dying.url() + ',' + broker().https(), words);
    CHECK(dying.requests() == 1);
    return outcome;
}

std::size_t count_of(const std::string& what, const std::string& text) {
    std::size_t count = 0;
    for (auto at = text.find(what); at != text.npos; at = text.find(what, at + 1)) ++count;
    return count;
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("what may be asked twice is asked of the next endpoint when one dies") {
        REQUIRE(broker().cmq({"queue", "create", "asked"}).status == 0);
        CHECK(beside_dying({"queue", "list"}).status == 0);
        CHECK(beside_dying({"queue", "show", "asked"}).status == 0);
        CHECK(beside_dying({"receive", "asked", "--wait", "100ms"}).status == 4);
        REQUIRE(broker().cmq({"send", "asked", "there"}).status == 0);
        CHECK(beside_dying({"queue", "peek", "asked"}).status == 0);
        CHECK(beside_dying({"receive", "asked", "--wait", "5s"}).out == "there\n");
        CHECK(beside_dying({"send", "asked", "once", "--dedup-id", "1"}).status == 0);
        CHECK(broker().cmq({"receive", "asked", "--drain"}).out == "once\n");
    }

    TEST_CASE("what may not be done twice is not asked again, and the outcome is unknown") {
        REQUIRE(broker().cmq({"queue", "create", "unasked"}).status == 0);
        REQUIRE(broker().cmq({"send", "unasked", "x"}).status == 0);
        const auto purged = beside_dying({"queue", "purge", "unasked", "--yes"});
        CHECK(purged.status == 12);
        CHECK(purged.err.find("may have been done") != std::string::npos);
        CHECK(broker().cmq({"receive", "unasked", "--drain"}).out == "x\n");
        CHECK(beside_dying({"send", "unasked", "names itself"}).status == 0);
        CHECK(broker().cmq({"receive", "unasked", "--drain"}).out == "names itself\n");
    }

    TEST_CASE("a single endpoint that dies is told, and a follower's wrong address at once") {
        Dying dying, followed;
        CHECK(run_with(dying.url(), {"receive", "q"}).status == 12);
        CHECK(run_with(followed.url(), {"receive", "q", "--follow"}).status == 12);
        const std::string closed = "http://127.0.0.1:1";
        const auto refused = run_with(closed, {"receive", "q", "--follow"});
        CHECK(refused.status == 9);
        CHECK(refused.err.find("trying again") == std::string::npos);
    }

    TEST_CASE("a follower outlives its broker, and says so once") {
        Broker mortal;
        REQUIRE(mortal.cmq({"queue", "create", "followed"}).status == 0);
        REQUIRE(mortal.cmq({"send", "followed", "before"}).status == 0);
        auto options = mortal.options();
        const auto said = mortal.directory() / "said";
        options.error_file = said;
        Process follower({cmq_binary(), "receive", "followed", "--follow"}, options);
        CHECK(follower.read_line() == "before");
        mortal.kill();
        await("the consumer to report the outage", [&] { return !read_file(said).empty(); });
        mortal.restart();
        REQUIRE(mortal.cmq({"send", "followed", "after"}).status == 0);
        std::string line = follower.read_line();
        if (line == "before") line = follower.read_line();  // killed before it was deleted
        CHECK(line == "after");
        follower.signal(SIGINT);
        (void)follower.finish();
        CAPTURE(read_file(said));
        CHECK(count_of("the broker is unavailable; trying again", read_file(said)) == 1);
        CHECK(count_of("the broker is back", read_file(said)) == 1);
    }

    TEST_CASE("a client that continues after a restart does not notice it") {
        Broker mortal;
        for (const auto* queue : {"lines", "jobs"})
            REQUIRE(mortal.cmq({"queue", "create", queue}).status == 0);
        const auto gate = mortal.directory() / "gate";
        REQUIRE(::mkfifo(gate.c_str(), 0600) == 0);
        const auto sender = mortal.start_cmq({"send", "lines", "--lines"});
        sender->type("before\n");
        CHECK_FALSE(sender->read_line().empty());
        REQUIRE(mortal.cmq({"send", "jobs", "job"}).status == 0);
        const auto worker = mortal.start_cmq(
            {"receive", "jobs", "--", "sh", "-c", "echo begun; read go < \"$0\"", gate.string()});
        CHECK(worker->read_line() == "begun");

        mortal.stop();
        mortal.restart();
        sender->type("after\n");
        CHECK_FALSE(sender->read_line().empty());
        std::ofstream(gate) << "go\n";
        for (const auto& client : {sender.get(), worker.get()}) {
            const auto ended = client->finish();
            CHECK(ended.status == 0);
            CHECK(ended.err == "");
        }
        CHECK(mortal.cmq({"receive", "lines", "--drain"}).out == "before\nafter\n");
        CHECK(mortal.cmq({"queue", "show", "jobs", "-o", "template={ready} {in_flight}"}).out ==
              "0 0\n");
    }

    TEST_CASE("a follower whose broker stays away ends when it is told to, or its time is up") {
        Broker mortal;
        for (const auto* queue : {"endless", "timed"}) {
            REQUIRE(mortal.cmq({"queue", "create", queue}).status == 0);
            REQUIRE(mortal.cmq({"send", queue, "first"}).status == 0);
        }
        const auto endless = mortal.start_cmq({"receive", "endless", "--follow"});
        const auto timed = mortal.start_cmq({"receive", "timed", "--follow", "--timeout", "5s"});
        CHECK(endless->read_line() == "first");
        CHECK(timed->read_line() == "first");
        mortal.kill();
        const auto ended = timed->finish();
        CHECK(ended.status == 5);
        CHECK(ended.err.find("--timeout 5s passed after") != std::string::npos);
        endless->signal(SIGTERM);
        CHECK(endless->finish().status == 130);
    }
}
