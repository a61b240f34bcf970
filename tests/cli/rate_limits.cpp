// `cmq receive` when the broker limits its rate, or nothing reads its output.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <thread>

#include "tests/support/process.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

namespace {

using namespace cmq::support;
using namespace std::chrono_literals;

/// A broker that has `messages` in the queue "q", and limits the messages per second.
class LimitedBroker {
public:
    LimitedBroker(int messages, int per_second) {
        options_.environment = {{"HOME", home_.path()}};
        options_.directory = home_.path();
        REQUIRE(cmq({"init", "broker"}).status == 0);
        start(0);
        REQUIRE(cmq({"queue", "create", "q", "--visibility-timeout", "1h"}).status == 0);
        REQUIRE(cmq({"send", "q", "--lines"}, numbered_lines(messages)).status == 0);
        broker_->signal(SIGTERM);
        REQUIRE(broker_->finish().status == 0);
        start(per_second);
    }

    Outcome cmq(std::vector<std::string> words, const std::string& input = {}) const {
        words.insert(words.begin(), cmq_binary());
        return run(words, options_, input);
    }
    const ProcessOptions& options() const { return options_; }
    const std::filesystem::path& home() const { return home_.path(); }

    /// Returns the numbers of ready and of in-flight messages.
    std::pair<int, int> counts() const {
        const auto queue = nlohmann::json::parse(cmq({"queue", "show", "q", "-o", "json"}).out);
        return {queue.at("ready").get<int>(), queue.at("in_flight").get<int>()};
    }
    void await_counts(int ready, int in_flight) const {
        while (counts() != std::pair{ready, in_flight}) std::this_thread::sleep_for(50ms);
    }

private:
    void start(int per_second) {
        std::ofstream(home() / "broker/cmq.yaml")
            << "http_port: 0\nkeys: keys.yaml\nlimits: {messages_per_second: " << per_second
            << "}\n";
        broker_ = std::make_unique<Process>(
            std::vector<std::string>{cmq_binary(), "serve", "--config", "broker/cmq.yaml",
                                     "--print-env"},
            ProcessOptions{.environment = {{"HOME", home()}}, .directory = home()});
        const auto line = broker_->read_line();
        const auto begin = line.find("http://");
        REQUIRE_MESSAGE(begin != line.npos, line);
        auto id = read_file(home() / "broker/identity/secret_id");
        id.pop_back();
        options_.environment["CMQ_ENDPOINT"] = line.substr(begin, line.find('\'', begin) - begin);
        options_.environment["CMQ_SECRET_ID"] = id;
        options_.environment["CMQ_SECRET_KEY_FILE"] = home() / "broker/identity/secret_key";
    }

    TemporaryDirectory home_;
    ProcessOptions options_;
    std::unique_ptr<Process> broker_;
};

}  // namespace

TEST_SUITE("cli") {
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
        options.error_file = broker.home() / "errors";
        Process follower({cmq_binary(), "receive", "q", "--follow"}, options);
        while (read_file(*options.error_file).empty()) std::this_thread::sleep_for(50ms);
        CHECK(read_file(*options.error_file).starts_with("cmq: nothing reads standard output"));
        broker.await_counts(19, 1);
        for (int number = 1; number <= 20; ++number)
            REQUIRE(follower.read_line() == std::to_string(number));
        broker.await_counts(0, 0);
    }

    SCENARIO("--drain under a rate limit ends although its reader begins only then") {
        const LimitedBroker broker(300, 50);
        Process drain({cmq_binary(), "receive", "q", "--drain"}, broker.options());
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
        CHECK(drained.err.find("is gone") == std::string::npos);
    }
}
