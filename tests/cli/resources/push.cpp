// Messages of a topic go to web servers of every temper.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <set>

#include "tests/support/await.h"
#include "tests/support/file_broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"

using namespace cmq::support;
using namespace std::chrono_literals;
using Json = nlohmann::json;
using Words = std::vector<std::string>;

namespace {

/// tests/cli/hook.py: behaves as the path says.
struct Hook {
    Process process{{python(), "tests/cli/hook.py"}};
    std::string port = process.read_line();

    std::string url(const std::string& path) const { return "http://127.0.0.1:" + port + path; }
    Json next() { return Json::parse(process.read_line()); }
};

/// What `subscription show` says once `wanted` is so.
template <class Wanted>
Json await_shown(const std::string& topic, const std::string& name, Wanted wanted) {
    Json shown;
    await("the expected state of " + topic + '.' + name,
          [&] {
              shown = Json::parse(good({"subscription", "show", topic, name, "-o", "json"}).out);
              return wanted(shown);
          },
          {.seen = [&] { return shown.dump(); }});
    return shown;
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a web server gets messages in both formats, in order, and again what it refused") {
        Hook hook;
        good({"topic", "create", "hooks"});
        good({"subscribe", "hooks", "whole", "--to", hook.url("/fails-once/1")});
        good({"publish", "hooks", "--tag", "a", "--tag", "b", "first"});
        good({"publish", "hooks", "second"});
        for (const auto* body : {"first", "first", "second"}) {
            const auto request = hook.next();
            CHECK(request["headers"]["Content-Type"] == "application/json");
            const auto message = Json::parse(request["body"].get<std::string>());
            CHECK(message["topicName"] == "hooks");
            CHECK(message["subscriptionName"] == "whole");
            CHECK(message["msgBody"] == body);
            CHECK(message["msgId"] == request["headers"]["x-cmq-message-id"]);
            const bool has_tags = request["headers"].contains("x-cmq-message-tag");
            CHECK(has_tags == (std::string(body) == "first"));
            if (has_tags) CHECK(request["headers"]["x-cmq-message-tag"] == "a, b");
        }
        good({"subscription", "set", "hooks", "whole", "--content", "body"});
        good({"publish", "hooks", "bare"});
        CHECK(hook.next()["body"] == "bare");
        const auto shown =
            await_shown("hooks", "whole", [](const Json& now) { return now["waiting"] == 0; });
        CHECK(shown["failure"].is_null());
    }

    SCENARIO("whatever a web server does is taken for what it is") {
        Hook hook;
        good({"topic", "create", "tempers"});
        const Words takes{"empty", "chunked", "without-length", "closes-early"};
        const std::vector<std::pair<std::string, std::string>> fails{
            {"redirects", "HTTP status 302"}, {"says-nothing", "lost the connection"}};
        for (const auto& path : takes)
            good({"subscribe", "tempers", path, "--to", hook.url('/' + path)});
        for (const auto& [path, why] : fails)
            good({"subscribe", "tempers", path, "--to", hook.url('/' + path)});
        good({"subscribe", "tempers", "hangs", "--to", hook.url("/hangs")});
        good({"subscribe", "tempers", "nobody", "--to", "http://127.0.0.1:1/"});
        good({"subscribe", "tempers", "certificate", "--to", broker().https() + "/"});
        good({"publish", "tempers", "x"});
        for (const auto& path : takes) {
            const auto shown =
                await_shown("tempers", path, [](const Json& now) { return now["waiting"] == 0; });
            CHECK(shown["failure"].is_null());
            CHECK(shown["dropped"] == 0);
        }
        auto reasons = fails;
        reasons.emplace_back("nobody", "Connection refused");
        reasons.emplace_back("certificate", "TLS");
        for (const auto& [name, why] : reasons) {
            // The count is shown between two attempts only.
            const auto shown = await_shown(
                "tempers", name, [](const Json& now) { return now["failed_attempts"] >= 1; });
            CHECK_MESSAGE(shown["failure"].get<std::string>().find(why) != std::string::npos,
                          shown.dump());
            CHECK(shown["waiting"] == 1);
            CHECK(broker().log().find("push_fails subscription=tempers." + name) !=
                  std::string::npos);
        }
        const auto hangs = await_shown("tempers", "hangs",
                                       [](const Json& now) { return !now["failure"].is_null(); });
        CHECK(hangs["failure"].get<std::string>().find("no answer in time") != std::string::npos);
    }

    SCENARIO("one message is pushed to see what an endpoint answers") {
        Hook hook;
        good({"topic", "create", "tests"});
        good({"subscribe", "tests", "good", "--to", hook.url("/good")});
        good({"subscribe", "tests", "bad", "--to", hook.url("/redirects")});
        good({"subscribe", "tests", "own"});
        const auto taken = good({"subscription", "test", "tests", "good"});
        CHECK(taken.out.find("POST " + hook.url("/good")) != std::string::npos);
        CHECK(taken.out.find("status 200 after") != std::string::npos);
        CHECK(taken.out.find("thanks") != std::string::npos);
        const auto refused = broker().cmq({"subscription", "test", "tests", "bad"});
        CHECK(refused.status == 9);
        CHECK(refused.out.find("status 302") != std::string::npos);
        CHECK(broker().cmq({"subscription", "test", "tests", "own"}).status == 2);
    }

    SCENARIO("what a subscription is told is kept, and what would do nothing is refused") {
        const TemporaryDirectory files;
        const auto write = [&](const char* name, const char* text) {
            return files.write(name, text).string();
        };
        const auto old_secret = write("old", "old\n"), new_secret = write("new", "new\n");
        good({"topic", "create", "told"});
        const std::string to = "function:http://127.0.0.1:9/";
        good({"subscribe", "told", "f", "--to", to, "--secret-file", old_secret});
        const auto show = [&] {
            return broker().json({"subscription", "show", "told", "f", "--reveal"});
        };
        good({"subscription", "set", "told", "f", "--to", to, "--max-size", "2MiB"});
        CHECK(show()["secret"] == "old");
        CHECK(show()["max_size"] == 2 << 20);
        good({"subscription", "set", "told", "f", "--secret-file", new_secret});
        CHECK(show()["secret"] == "new");
        const auto key = write("key", "id:key\n");
        good(
            {"subscribe", "told", "far", "--to", "cmq+http://127.0.0.1:9/q", "--secret-file", key});
        CHECK(good({"subscription", "show", "told", "far"}).out.find("id:key") ==
              std::string::npos);
        good({"subscription", "set", "told", "far", "--to", "http://127.0.0.1:9/"});
        CHECK(good({"subscription", "show", "told", "far"}).out.find("id:key") ==
              std::string::npos);
        good({"queue", "create", "told"});
        for (const Words& words :
             {Words{"--", "true"}, Words{"-o", "json"}, Words{"--parallel", "2"},
              Words{"--to", "queue:told", "--parallel", "2"}, Words{"--to", "http://a b/"},
              Words{"--to", "cmq+http://127.0.0.1:9/", "--secret-file", key},
              Words{"--to", "cmq+http://127.0.0.1:9/q", "--secret-file", key, "--parallel", "2"}}) {
            Words all{"subscribe", "told", "bad"};
            all.insert(all.end(), words.begin(), words.end());
            const auto outcome = broker().cmq(all);
            CHECK_MESSAGE(outcome.status == 2, words[0] << ' ' << words[1] << outcome.err);
        }
        const auto missing =
            broker().cmq({"subscribe", "told", "bad", "--to", "queue:nosuch"}).with_status({3});
        CHECK(missing.err.find("Create it: cmq queue create nosuch") != std::string::npos);
    }

    SCENARIO("a function is triggered with the records it knows, signed") {
        Hook hook;
        good({"topic", "create", "triggers"});
        const TemporaryDirectory files;
        good({"subscribe", "triggers", "f", "--to", "function:" + hook.url("/good"),
              "--secret-file", files.write("secret", "s\n").string()});
        good({"publish", "triggers", "--tag", "t", "run"});
        const auto request = hook.next();
        const auto records = Json::parse(request["body"].get<std::string>());
        const auto& message = records["Records"][0]["CMQ"];
        CHECK(message["type"] == "topic");
        CHECK(message["topicName"] == "triggers");
        CHECK(message["subscriptionName"] == "f");
        CHECK(message["msgBody"] == "run");
        CHECK(message["msgTag"] == Json{"t"});
        const auto signature =
            run({python(), "-c",
                 "import base64, hmac, sys; print(base64.b64encode(hmac.new(b's', "
                 "sys.stdin.buffer.read(), 'sha256').digest()).decode(), end='')"},
                {}, request["body"].get<std::string>());
        CHECK(request["headers"]["x-cmq-signature"] == signature.out);
    }
}
