// Connections that end, proxies between, signals at the wrong moment: no command hides a message,
// or stores one twice. The broker here is a server that the tests play byte by byte.
#include <doctest/doctest.h>

#include <atomic>
#include <thread>

#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/command.h"
#include "tests/support/fake_broker.h"
#include "tests/support/raw_server.h"

using namespace cmq::support;
using Words = std::vector<std::string>;

namespace {

constexpr auto* done = R"({"code":0,"message":"","requestId":"1"})";
constexpr auto* released = R"({"code":0,"message":"","nextVisibleTime":100})";
constexpr auto* stored = R"({"code":0,"message":"","msgId":"42"})";
constexpr auto* no_message = R"({"code":7000,"message":"(10200)no message"})";
constexpr auto* one_message =
    R"({"code":0,"message":"","msgInfoList":[{"msgBody":"late","msgId":"7","receiptHandle":"9",)"
    R"("enqueueTime":1,"nextVisibleTime":40,"firstDequeueTime":10,"dequeueCount":1}]})";

Command client_of(const std::string& endpoint) {
    static const Command user;
    return user.with(
        {{"CMQ_ENDPOINT", endpoint}, {"CMQ_SECRET_ID", "AKIDTEST"}, {"CMQ_SECRET_KEY", "key"}});
}

Process start(const RawServer& server, Words words) {
    words.insert(words.begin(), cmq_binary());
    return Process(words, client_of(server.url()).options());
}

/// Its output goes to a file: what is in a pipe is deleted only when the reader has taken it.
struct WithFile {
    TemporaryDirectory place;
    Process process;

    WithFile(const RawServer& server, Words words) : process(begin(server, std::move(words))) {}
    Process begin(const RawServer& server, Words words) const {
        words.insert(words.begin(), cmq_binary());
        auto options = client_of(server.url()).options();
        options.out_file = place.path() / "out";
        return Process(words, options);
    }
    std::string out() const { return read_file(place.path() / "out"); }
};

bool asks_for(const std::string& request, std::string_view action) {
    return request.find("Action=" + std::string(action) + '&') != request.npos;
}

std::string value_of(const std::string& request, const std::string& name) {
    const auto at = request.find(name + '=');
    return at == request.npos ? "" : request.substr(at, request.find('&', at) - at);
}

std::string queue_with(int in_flight, int ready = 0) {
    return R"({"code":0,"message":"","maxMsgHeapNum":1000000,"pollingWaitSeconds":0,)"
           R"("visibilityTimeout":3,"maxMsgSize":65536,"msgRetentionSeconds":3600,)"
           R"("rewindSeconds":0,"createTime":1,"lastModifyTime":1,"activeMsgNum":)" +
           std::to_string(ready) + R"(,"inactiveMsgNum":)" + std::to_string(in_flight) +
           R"(,"delayMsgNum":0,"rewindMsgNum":0,"minMsgTime":1,"queueName":"q",)"
           R"("queueId":"queue-1","trace":false})";
}

/// Answers so at first: a leader that changed does not know what became of a request.
FakeBroker::Reply unknown_at_first(int times, std::string then) {
    return [left = std::make_shared<int>(times), then = std::move(then)](const auto&) {
        return (*left)-- > 0 ? R"({"code":6000,"message":"(10093)the outcome is unknown"})" : then;
    };
}

/// The next request, on a connection of its own, is for `action`, and gets `answer`.
void answer_next(RawServer& server, std::string_view action, std::string_view answer) {
    auto connection = server.accept();
    const auto request = connection.read_request();
    CHECK_MESSAGE(asks_for(request, action), request);
    connection.write(plain_answer(answer));
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("what comes while a wait ends is printed and deleted, not hidden") {
        RawServer server;
        WithFile receiving(server, {"receive", "q", "--wait", "300ms"});
        {
            auto connection = server.accept();
            CHECK(asks_for(connection.read_request(), "BatchReceiveMessage"));
            CHECK(connection.read_request().empty());  // it has hung up, and still listens
            connection.write(plain_answer(one_message));
        }
        answer_next(server, "BatchDeleteMessage", done);
        CHECK(receiving.process.finish().status == 0);
        CHECK(receiving.out() == "late\n");
    }

    TEST_CASE("what comes while a consumer is being stopped goes back to the queue") {
        for (const auto& more : {Words{}, {"--follow"}, {"--", "true"}}) {
            RawServer server;
            Words words{"receive", "q", "--wait", "30s"};
            if (more == Words{"--follow"}) words = {"receive", "q"};
            words.insert(words.end(), more.begin(), more.end());
            auto receiving = start(server, words);
            {
                auto connection = server.accept();
                auto request = connection.read_request();
                while (!asks_for(request, "BatchReceiveMessage") ||
                       value_of(request, "pollingWaitSeconds") == "pollingWaitSeconds=0") {
                    const bool is_receive = asks_for(request, "BatchReceiveMessage");
                    connection.write(plain_answer(
                        is_receive ? R"({"code":7000,"message":"(10200)no message"})"
                                   : R"({"code":0,"message":"","maxMsgHeapNum":1000000,)"
                                     R"("pollingWaitSeconds":0,"visibilityTimeout":30,)"
                                     R"("maxMsgSize":65536,"msgRetentionSeconds":3600,)"
                                     R"("rewindSeconds":0,"createTime":1,"lastModifyTime":1,)"
                                     R"("activeMsgNum":1,"inactiveMsgNum":0,"delayMsgNum":0,)"
                                     R"("rewindMsgNum":0,"minMsgTime":1,"queueName":"q",)"
                                     R"("queueId":"queue-1","trace":false})"));
                    request = connection.read_request();
                    REQUIRE_FALSE(request.empty());
                }
                receiving.signal(SIGTERM);
                CHECK(connection.read_request().empty());
                connection.write(plain_answer(one_message));
            }
            answer_next(server, "ChangeMessageVisibility", released);
            const auto stopped = receiving.finish();
            CHECK_MESSAGE(stopped.status == 130, stopped.err);
            CHECK(stopped.out.empty());
        }
    }

    TEST_CASE("a receive goes on when a proxy cuts its silent connection, or has no broker") {
        RawServer server;
        WithFile receiving(server, {"receive", "q", "--wait", "25s"});
        CHECK(asks_for(server.accept().read_request(), "BatchReceiveMessage"));
        for (const auto* status : {"502 Bad Gateway", "504 Gateway Timeout", "429 Slow Down"}) {
            auto connection = server.accept();
            CHECK(asks_for(connection.read_request(), "BatchReceiveMessage"));
            connection.write("HTTP/1.1 " + std::string(status) +
                             "\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
        }
        answer_next(server, "BatchReceiveMessage", one_message);
        answer_next(server, "BatchDeleteMessage", done);
        const auto received = receiving.process.finish();
        CHECK_MESSAGE(received.status == 0, received.err);
        CHECK(receiving.out() == "late\n");
    }

    TEST_CASE(
        "a send without an answer is sent again, and names itself so that it is stored once") {
        RawServer server;
        auto sending = start(server, {"send", "q", "x"});
        std::string first;
        {
            auto connection = server.accept();
            first = value_of(connection.read_request(), "dedupId");
            CHECK(first.size() > 16);
            connection.write(
                "HTTP/1.1 503 From a proxy\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
        }
        auto connection = server.accept();
        CHECK(value_of(connection.read_request(), "dedupId") == first);
        connection.write(plain_answer(stored));
        const auto sent = sending.finish();
        CHECK_MESSAGE(sent.status == 0, sent.err);
        CHECK(sent.out == "42\n");
    }

    TEST_CASE("a request that may have been done exits 12, also when its time was up") {
        const RawServer silent;
        for (const auto& words :
             {Words{"queue", "create", "q"}, {"queue", "set", "q", "--delay", "1s", "--yes"}}) {
            auto all = words;
            all.insert(all.end(), {"--timeout", "200ms"});
            const auto ended = start(silent, all).finish();
            CHECK_MESSAGE(ended.status == 12, ended.err);
            CHECK(ended.err.find("may have been done") != std::string::npos);
        }
        CHECK(start(silent, {"queue", "list", "--timeout", "200ms"}).finish().status == 5);
    }

    TEST_CASE("--timeout ends a reply that drips") {
        RawServer server;
        auto listing = start(server, {"queue", "list", "--timeout", "300ms"});
        auto connection = server.accept();
        connection.read_request();
        connection.write("HTTP/1.1 200 OK\r\nContent-Length: 1000000\r\n\r\n");
        std::jthread dripping([&](const std::stop_token& stop) {
            for (int left = 3'000; left > 0 && !stop.stop_requested(); --left) {
                connection.write("{");
                std::this_thread::sleep_for(std::chrono::milliseconds{10});
            }
        });
        CHECK(listing.finish().status == 5);
    }

    TEST_CASE("a limit of requests does not end a stream of messages") {
        FakeBroker fake;
        int asked = 0;
        fake.on("BatchSendMessage", [&](const auto&) -> std::string {
            if (++asked % 2 == 1) return R"({"code":4420,"message":"(10250)qps throttling"})";
            return R"({"code":0,"message":"","msgList":[{"msgId":"1"},{"msgId":"2"}]})";
        });
        const auto sent = client_of(fake.url()).cmq({"send", "q", "--lines"}, "a\nb\n");
        CHECK_MESSAGE(sent.status == 0, sent.err);
        CHECK(sent.out == "1\n2\n");
    }

    TEST_CASE("a release or a delete is repeated if it may not have been done") {
        for (const auto& [word, action] :
             {std::pair{"release", "ChangeMessageVisibility"}, {"delete", "BatchDeleteMessage"}}) {
            FakeBroker fake;
            fake.on(action, unknown_at_first(1, released));
            const auto settled = client_of(fake.url()).cmq({word, "q", "9"});
            CHECK_MESSAGE(settled.status == 0, settled.err);
            CHECK(fake.requests().size() == 2);
        }
    }

    TEST_CASE("a lease survives two renewals that fail") {
        FakeBroker fake;
        fake.on("GetQueueAttributes", [](const auto&) { return queue_with(0); });
        fake.on("BatchReceiveMessage", [](const auto&) {
            return R"({"code":0,"message":"","msgInfoList":[{"msgBody":"x","msgId":"7",)"
                   R"("receiptHandle":"9","enqueueTime":1,"nextVisibleTime":13,)"
                   R"("firstDequeueTime":10,"dequeueCount":1}]})";
        });
        fake.on("ChangeMessageVisibility", unknown_at_first(2, released));
        fake.on("BatchDeleteMessage", [](const auto&) { return done; });
        const auto received = client_of(fake.url()).cmq({"receive", "q", "--", "sleep", "2.8"});
        CHECK_MESSAGE(received.status == 0, received.err);
        int renewals = 0;
        for (const auto& request : fake.requests())
            renewals += request.at("Action") == "ChangeMessageVisibility" ? 1 : 0;
        CHECK(renewals >= 3);  // before the 3 s of the lease are over
    }

    TEST_CASE("a receiver asks again if another has freed the group since its last request") {
        for (auto words : {Words{"--drain"}, Words{"--count=2", "--wait=0s"}}) {
            std::atomic<int> asked = 0;
            std::atomic<bool> is_deleted = false;
            FakeBroker fake;
            fake.on("GetQueueAttributes", [](const auto&) { return queue_with(0, 2); });
            fake.on("BatchReceiveMessage", [&](const auto&) {
                const auto number = ++asked;
                check_eventually("the second receive", [&] { return asked >= 2; });
                if (number != 2) return one_message;
                check_eventually("the delete", [&] { return is_deleted.load(); });
                std::this_thread::sleep_for(std::chrono::milliseconds{200});  // the first one ends
                return no_message;
            });
            fake.on("BatchDeleteMessage", [&](const auto&) {
                is_deleted = true;
                return done;
            });
            words.insert(words.begin(), {"receive", "q", "--parallel=2"});
            words.insert(words.end(), {"--", "cat"});
            const auto received = client_of(fake.url()).cmq(words);
            CHECK_MESSAGE(received.status == 0, received.err);
            CHECK(received.out == "late\nlate\n");
            ++asked;  // after a failure, a request may still be waiting
            is_deleted = true;
        }
    }

    TEST_CASE("a receiver that asks again does not wait for the queue's polling time twice") {
        std::atomic<int> polls = 0;
        FakeBroker fake;
        fake.on("GetQueueAttributes", [](const auto&) { return queue_with(0); });
        fake.on("BatchDeleteMessage", [](const auto&) { return done; });
        fake.on("BatchReceiveMessage", [&](const auto& form) {
            if (form.contains("pollingWaitSeconds")) return no_message;
            if (++polls == 1) return one_message;
            std::this_thread::sleep_for(std::chrono::seconds{1});
            return no_message;
        });
        const auto received =
            client_of(fake.url())
                .cmq({"receive", "q", "--count=9", "--parallel=2", "--", "sleep", "0.2"});
        CHECK_MESSAGE(received.status == 0, received.err);
        CHECK(polls == 3);  // one with the message, and an empty one for each receiver
    }

    TEST_CASE("an idle receiver survives a lost answer while a program outlasts --wait") {
        const TemporaryDirectory place;
        const auto late = place.path() / "late";  // the program runs until this file is gone
        std::atomic<int> asked = 0, asked_late = 0;
        FakeBroker fake;
        fake.on("GetQueueAttributes", [](const auto&) { return queue_with(0); });
        fake.on("BatchDeleteMessage", [](const auto&) { return done; });
        fake.on("BatchReceiveMessage", [&](const auto&) {
            if (++asked == 1) return one_message;
            if (!std::filesystem::exists(late)) return no_message;
            if (++asked_late == 1)
                return R"({"code":6000,"message":"(10093)the outcome is unknown"})";
            std::filesystem::remove(late);
            return no_message;
        });
        const auto* program =
            "sleep 1.2; touch $0; for _ in $(seq 1200); do [ -e $0 ] || exit 0; sleep 0.1; done; "
            "echo timed out waiting for two more receives >&2; exit 1";
        const auto received = client_of(fake.url())
                                  .cmq({"receive", "q", "--count=2", "--wait=1s", "--parallel=2",
                                        "--", "sh", "-c", program, late});
        CHECK_MESSAGE(received.status == 0, received.err);
        CHECK(asked_late == 2);
    }

    TEST_CASE("--wait counts from the last message, also when requests are sent ahead") {
        using Clock = std::chrono::steady_clock;
        constexpr std::chrono::milliseconds wait{500};
        const Broker broker;
        std::string lines;  // more than a pipe holds
        for (int count = 0; count < 100; ++count) lines += std::string(20'000, 'x') + '\n';
        REQUIRE(broker.cmq({"queue", "create", "q"}).status == 0);
        REQUIRE(broker.cmq({"send", "q", "--lines"}, lines).status == 0);
        const auto receiving = broker.start_cmq({"receive", "q", "--count=999", "--wait=500ms"});
        REQUIRE(!receiving->read_line().empty());
        std::this_thread::sleep_for(wait);
        const auto resumed = Clock::now();
        CHECK(receiving->finish().status == 0);
        CHECK(Clock::now() >= resumed + wait);
    }

    TEST_CASE("a wrong target is an error before the first line of the input") {
        const Broker broker;
        for (const auto* word : {"send", "publish"}) {
            const auto sending = broker.start_cmq({word, "nosuch", "--lines", "--timeout", "5s"});
            CHECK(sending->read_line().empty());  // it ends, and its input is still open
            CHECK(sending->finish().status == 3);
        }
    }

    TEST_CASE("an input without an end gets its errors at once") {
        const Broker broker;
        REQUIRE(broker.cmq({"queue", "create", "small", "--max-message-size", "1KiB"}).status == 0);
        for (const auto* queue : {"nosuch", "no/such"}) {
            const auto sending = broker.start_cmq({"send", queue, "--lines"});
            sending->type("one\n");  // and the input stays open
            const auto ended = sending->read_line();
            CHECK(ended.empty());
        }
        const auto sending = broker.start_cmq({"send", "small", "--lines"});
        sending->type(std::string(2'000, 'x') + "\nfits\n");
        CHECK_FALSE(sending->read_line().empty());  // the id of the second
        const auto sent = sending->finish();
        CHECK(sent.status == 10);
        CHECK(sent.err.find("message 1 not sent: ") != std::string::npos);
    }

    TEST_CASE("messages in an answer that was lost are not \"no message\"") {
        const auto lose = [](RawServer& server) {
            CHECK(asks_for(server.accept().read_request(), "BatchReceiveMessage"));
        };
        {
            RawServer first, second;
            Process receiving({cmq_binary(), "receive", "q"},
                              client_of(first.url() + ',' + second.url()).options());
            lose(first);
            auto connection = second.accept();
            for (const auto* wait : {"0", ""}) {  // it is there; then for as long as the queue says
                const auto request = connection.read_request();
                CHECK(value_of(request, "pollingWaitSeconds").ends_with(wait));
                connection.write(plain_answer(no_message));
            }
            CHECK(receiving.finish().status == 12);
        }
        for (const auto& [in_flight, status] : {std::pair{1, 12}, {0, 4}}) {
            RawServer server;  // nobody else's requests
            auto waiting = start(server, {"receive", "q", "--wait", "1s"});
            lose(server);
            // The client hangs up on a poll that outlasts its wait, and then connects again.
            await("a request other than a poll",
                  [&] {
                      bool is_polling = true;
                      auto connection = server.accept();
                      for (auto request = connection.read_request(); !request.empty();
                           request = connection.read_request()) {
                          is_polling = asks_for(request, "BatchReceiveMessage");
                          connection.write(
                              plain_answer(is_polling ? no_message : queue_with(in_flight)));
                      }
                      return !is_polling;
                  },
                  {.pause_max = {}});
            const auto waited = waiting.finish();
            CHECK_MESSAGE(waited.status == status, waited.err);
        }
    }
}
