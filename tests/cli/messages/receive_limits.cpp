// `cmq receive` when the broker limits or pauses deliveries, or nothing reads its output.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <sstream>

#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

namespace {

using namespace cmq::support;
using namespace std::chrono_literals;

/// A broker that has `messages` in the queue "q", and limits the messages per second.
class LimitedBroker : public Command {
public:
    LimitedBroker(int messages, int per_second) {
        REQUIRE(cmq({"init", "broker"}).status == 0);
        start(0);
        REQUIRE(cmq({"queue", "create", "q", "--visibility-timeout", "1h"}).status == 0);
        REQUIRE(cmq({"send", "q", "--lines"}, numbered_lines(messages)).status == 0);
        broker_->signal(SIGTERM);
        REQUIRE(broker_->finish().status == 0);
        start(per_second);
    }

    /// Returns the numbers of ready and of in-flight messages.
    std::pair<int, int> counts() const {
        const auto queue = nlohmann::json::parse(cmq({"queue", "show", "q", "-o", "json"}).out);
        return {queue.at("ready").get<int>(), queue.at("in_flight").get<int>()};
    }
    void await_counts(int ready, int in_flight) const {
        await(std::to_string(ready) + " ready and " + std::to_string(in_flight) + " in flight",
              [&] {
                  return counts() == std::pair{ready, in_flight};
              });
    }

private:
    void start(int per_second) {
        std::ofstream(directory() / "broker/cmq.yaml")
            << "http_port: 0\nkeys: keys.yaml\nlimits: {messages_per_second: " << per_second
            << "}\n";
        broker_ = std::make_unique<Process>(
            std::vector<std::string>{cmq_binary(), "serve", "--config", "broker/cmq.yaml",
                                     "--print-env"},
            ProcessOptions{.environment = {{"HOME", directory()}}, .directory = directory()});
        const auto line = broker_->read_line();
        const auto begin = line.find("http://");
        REQUIRE_MESSAGE(begin != line.npos, line);
        auto id = read_file(directory() / "broker/identity/secret_id");
        id.pop_back();
        environment()["CMQ_ENDPOINT"] = line.substr(begin, line.find('\'', begin) - begin);
        environment()["CMQ_SECRET_ID"] = id;
        environment()["CMQ_SECRET_KEY_FILE"] = directory() / "broker/identity/secret_key";
    }

    std::unique_ptr<Process> broker_;
};

struct Steered : Broker {
    std::string show(const std::string& name, const std::string& pattern) const {
        return out(
            {has(name, ".") ? "subscription" : "queue", "show", name, "-o", "template=" + pattern});
    }
    std::string top() const {
        return out({"top", "--count", "1", "--interval", "100ms", "-o", "table"});
    }
    std::string take(const std::string& name) const {
        return cmq({"receive", name, "--count", "9"}).with_status({0, 4}).out;
    }
};

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("each group keeps its order when the broker throttles a stream") {
        constexpr int messages = 300, groups = 30;
        const LimitedBroker broker(0, 200);
        REQUIRE(broker.cmq({"queue", "create", "f", "--fifo"}).status == 0);
        std::string lines;
        for (int at = 0; at < messages; ++at)
            lines +=
                nlohmann::json{{"body", std::to_string(at)}, {"group", std::to_string(at % groups)}}
                    .dump() +
                '\n';
        const auto sent = broker.cmq({"send", "f", "--ndjson"}, lines);
        REQUIRE_MESSAGE(sent.status == 0, sent.err);
        std::istringstream stored(
            broker.cmq({"queue", "peek", "f", "--count", "300", "-o", "template={body}"}).out);
        std::vector<int> counts(groups);
        for (int body = 0; stored >> body;)
            CHECK(body / groups == counts.at(static_cast<std::size_t>(body % groups))++);
        CHECK(counts == std::vector<int>(groups, messages / groups));
    }

    SCENARIO("a paused queue takes sends, says that it is paused, and lets receives wait") {
        Steered site;
        site.out({"queue", "create", "q"});
        CHECK(site.out({"queue", "pause", "q"}) == "paused q\n");
        site.out({"send", "q", "--lines"}, numbered_lines(2));
        site.kill();
        site.restart();
        CHECK(site.cmq({"receive", "q"}).status == 4);
        CHECK(
            has(site.cmq({"receive", "q", "--drain"}).with_status({4}).err, "the queue is paused"));
        CHECK(site.show("q", "{paused} {resumes_in} {ready}") == "true - 2\n");
        CHECK(has(site.out({"queue", "list", "-o", "table"}), "paused"));
        CHECK(has(site.top(), "paused"));
        CHECK(has(site.cmq({"doctor", "--idle", "0s"}).with_status({1}).out, "cmq queue resume q"));
        auto waiting = site.start_cmq({"receive", "q", "--wait", "10m"});
        site.out({"queue", "resume", "q"});
        CHECK(good(waiting->finish()).out == "1\n");

        site.out({"clock", "freeze"});
        site.out({"queue", "pause", "q", "--for", "10m"});
        waiting = site.start_cmq({"receive", "q", "--until-empty"});
        site.out({"clock", "advance", "9m"});
        CHECK(site.show("q", "{resumes_in} {ready}") == "1m 1\n");
        site.out({"clock", "advance", "1m"});
        CHECK(good(waiting->finish()).out == "2\n");
        CHECK_FALSE(has(site.out({"queue", "list", "-o", "table"}), "paused"));
        CHECK(site.cmq({"queue", "pause", "missing"}).status == 3);
    }

    SCENARIO("a queue's limits are shown, exported and removed, and a drain waits for them") {
        const Steered site;
        site.out({"queue", "create", "q", "--rate", "1200/m", "--max-in-flight", "2",
                  "--visibility-timeout", "1h"});
        CHECK(site.show("q", "{rate} {max_in_flight}") == "20/s 2\n");
        CHECK(has(site.out({"apply", "--export"}), "    max_in_flight: 2\n    rate: 20/s\n"));
        CHECK(site.cmq({"queue", "set", "q", "--rate", "1000001"}).status == 2);
        site.out({"send", "q", "--lines"}, numbered_lines(26));
        CHECK(site.out({"receive", "q", "--drain"}) == numbered_lines(26));

        site.out({"queue", "set", "q", "--rate", "0"});
        site.out({"send", "q", "--lines"}, numbered_lines(3));
        site.out({"receive", "q", "--count", "2", "--no-ack"});
        CHECK(site.cmq({"receive", "q"}).status == 4);
        site.out({"queue", "set", "q", "--max-in-flight", "0"});
        CHECK(site.take("q") == "3\n");
        CHECK(site.show("q", "{rate} {max_in_flight}") == "- -\n");

        site.out({"queue", "create", "other"});
        site.out({"send", "other", "the last one is not followed by an hour's wait"});
        site.out({"queue", "drain", "other", "q", "--rate", "1/h"});
    }

    SCENARIO("--burst says how many deliveries a rate allows at once") {
        Steered site;
        site.out({"clock", "freeze"});
        site.out({"queue", "create", "q", "--rate", "4", "--burst", "1"});
        site.out({"topic", "create", "t"});
        site.out({"subscribe", "t", "s", "--rate", "1/h", "--burst", "3"});
        site.out({"send", "q", "--lines"}, numbered_lines(9));
        site.out({"publish", "t", "--lines"}, numbered_lines(9));
        CHECK(site.take("q") == "1\n");
        CHECK(site.take("t.s") == "1\n2\n3\n");
        site.out({"clock", "advance", "5h"});
        CHECK(site.take("q") == "2\n");
        CHECK(site.take("t.s") == "4\n5\n6\n");
        site.out({"queue", "set", "q", "--burst", "0"});
        CHECK(site.take("q") == "3\n4\n5\n");

        site.out({"queue", "set", "q", "--burst", "2"});
        site.stop();
        site.restart();
        CHECK(site.take("t.s").empty());
        const auto exported = site.out({"apply", "--export"});
        for (const std::string name : {"q", "t.s"}) {
            const auto* noun = name == "q" ? "queue" : "subscription";
            site.out({noun, "set", name, "--rate", "0"});
            const auto refused = site.cmq({noun, "set", name, "--burst", "2"});
            CHECK(refused.status == 2);
            CHECK_MESSAGE(has(refused.err, "--burst needs --rate"), refused.err);
            CHECK(site.show(name, "{burst}") == "-\n");
        }
        for (const auto* seed :
             {"queues: {a: {}, b: {burst: 2}}", "topics: {u: {subscriptions: {s: {burst: 2}}}}"}) {
            const auto refused = site.cmq({"apply", "-"}, seed).with_status({2});
            CHECK_MESSAGE(has(refused.err, "burst needs rate"), refused.err);
            CHECK(refused.out.empty());
        }
        site.out({"apply", "-"}, exported);
        CHECK(site.show("q", "{burst}") + site.show("t.s", "{burst}") == "2\n3\n");
    }

    SCENARIO("every kind of subscription keeps to its pause and its rate") {
        const Steered site;
        Process hook({python(), "tests/cli/hook.py"});
        const auto url = "http://127.0.0.1:" + hook.read_line() + "/good";
        const auto& settings = site.environment();
        const auto key = site.directory() / "key";
        std::ofstream(key) << settings.at("CMQ_SECRET_ID") << ':'
                           << read_file(settings.at("CMQ_SECRET_KEY_FILE"));
        for (const auto* queue : {"near", "far"}) site.out({"queue", "create", queue});
        site.out({"topic", "create", "t"});
        site.out({"clock", "freeze"});
        const std::vector<std::vector<std::string>> kinds{
            {"pull"},
            {"queue", "--to", "queue:near"},
            {"web", "--to", url},
            {"function", "--to", "function:" + url, "--parallel", "4"},
            {"stream", "--to", "cmq+" + site.http() + "/far", "--secret-file", key}};
        for (auto words : kinds) {
            const auto name = words.front();
            words.insert(words.begin(), {"subscribe", "t", "--rate", "2"});
            site.out(words);
            site.out({"subscription", "pause", "t", name, "--for", "1h"});
        }
        const auto await_delivered = [&](int each) {
            site.take("t.pull");
            await(std::to_string(each) + " delivered", [&] {
                return count(site.out({"subscription", "list", "t", "-o", "template={delivered}"}),
                             std::to_string(each)) == kinds.size();
            });
        };
        site.out({"publish", "t", "--lines"}, numbered_lines(7));
        CHECK(count(site.out({"subscription", "list", "t", "-o", "table"}), "paused") ==
              kinds.size());
        CHECK(count(site.top(), "paused") == kinds.size());
        CHECK(site.show("t.web", "{paused} {resumes_in} {rate}") == "true 1h 2/s\n");
        await_delivered(0);
        site.out({"clock", "advance", "1h"});
        await_delivered(2);
        site.out({"clock", "advance", "1s"});
        await_delivered(4);
        for (const auto& words : kinds) {
            site.out({"queue", "pause", "t." + words.front()});
            site.out({"subscription", "set", "t", words.front(), "--rate", "0"});
        }
        await_delivered(4);
        for (const auto& words : kinds) site.out({"subscription", "resume", "t." + words.front()});
        await_delivered(7);
        for (const auto* queue : {"near", "far"}) CHECK(site.take(queue) == numbered_lines(7));
    }

    SCENARIO("--follow prints and deletes everything under a rate limit") {
        const LimitedBroker broker(150, 50);
        Process follower({cmq_binary(), "receive", "q", "--follow"}, broker.options());
        for (int number = 1; number <= 150; ++number)
            REQUIRE(follower.read_line() == std::to_string(number));
        broker.await_counts(0, 0);
    }

    SCENARIO("--follow says that nothing reads its output, and leaves the rest to others") {
        const LimitedBroker broker(20, 50);
        auto options = broker.options();
        options.error_file = broker.directory() / "errors";
        Process follower({cmq_binary(), "receive", "q", "--follow"}, options);
        await("the warning about unread output",
              [&] { return !read_file(*options.error_file).empty(); });
        CHECK(read_file(*options.error_file).starts_with("cmq: nothing reads standard output"));
        broker.await_counts(19, 1);
        for (int number = 1; number <= 20; ++number)
            REQUIRE(follower.read_line() == std::to_string(number));
        broker.await_counts(0, 0);
    }

    SCENARIO("--drain under a rate limit ends although its reader begins only then") {
        const LimitedBroker broker(300, 50);
        Process drain({cmq_binary(), "receive", "q", "--drain", "--no-await-reader"},
                      broker.options());
        broker.await_counts(0, 0);
        const auto drained = drain.finish();
        CHECK_MESSAGE(drained.status == 0, drained.err);
        CHECK(drained.out == numbered_lines(300));
    }

    // The first batch leaves a debt of 14 seconds; the client retries one request for 10.
    SCENARIO("--drain waits for a rate limit for longer than for a broker that is gone") {
        const LimitedBroker broker(17, 1);
        REQUIRE(broker.cmq({"receive", "q", "--count", "16"}).status == 0);
        const auto drained = broker.cmq({"receive", "q", "--drain"});
        CHECK_MESSAGE(drained.status == 0, drained.err);
        CHECK(drained.out == "17\n");
        CHECK(drained.err.find("is unavailable") == std::string::npos);
    }
}
