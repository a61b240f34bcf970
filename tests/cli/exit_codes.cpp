// Every exit status that a command of this program can end with, as scripts rely on them.
#include <doctest/doctest.h>
#include <signal.h>

#include <atomic>
#include <filesystem>
#include <map>
#include <nlohmann/json.hpp>
#include <set>

#include "tests/support/fake_broker.h"
#include "tests/support/file_broker.h"

using namespace cmq::support;

namespace {

/// A client of a broker that answers as the test says.
Outcome with_fake(const FakeBroker& fake, const std::vector<std::string>& words) {
    return broker().with({{"CMQ_ENDPOINT", fake.url()}}).cmq(words);
}

Outcome in_shell(const std::string& line) {
    auto options = broker().options();
    options.environment["PATH"] =
        std::filesystem::absolute(cmq_binary()).parent_path().string() + ":/usr/bin:/bin";
    return run({"/bin/sh", "-c", line}, options);
}

/// How a command ends with each status, one after the other.
const std::map<int, std::string> scenarios{
    {0, "cmq queue create codes"},
    {1, "cmq queue list >/dev/full"},
    {2, "cmq sned"},
    {3, "cmq queue show nowhere"},
    {4, "cmq receive codes --wait 50ms"},
    {5, "cmq receive codes --follow --timeout 100ms"},
    {6, "CMQ_SECRET_KEY=wrong cmq queue list"},
    {7, "cmq queue create codes --retention 1d"},
    {8, "cmq chaos --fail-next 1 --action SendMessage --code 4410 && cmq send codes x"},
    {9, "CMQ_ENDPOINT=http://127.0.0.1:1 cmq queue list"},
    {10, "printf 'a\\n\\377\\n' | cmq send codes --lines"},
    {11, "cmq expect codes --count 2 --within 50ms"},
    {12, "cmq chaos --lose-next 1 --action ClearQueue && cmq queue purge codes --yes"},
    {130, "cmq send codes x && cmq receive codes -- sh -c 'kill -INT $PPID'"},
};

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("a command ends with each status that help lists") {
        const auto help =
            nlohmann::json::parse(broker().cmq({"help", "exit-codes", "-o", "json"}).out);
        std::set<int> listed;
        for (const auto& code : help["exit_codes"]) listed.insert(code["status"].get<int>());
        for (const auto& [status, line] : scenarios) {
            CAPTURE(line);
            const auto outcome = in_shell(line);
            CHECK_MESSAGE(outcome.status == status, outcome.err);
            CHECK(listed.erase(status) == 1);
        }
        for (const auto status : listed) FAIL_CHECK("no scenario for exit status " << status);
    }

    TEST_CASE("1: the output cannot be written, and the message stays") {
        REQUIRE(broker().cmq({"queue", "create", "stays"}).status == 0);
        REQUIRE(broker().cmq({"send", "stays", "precious"}).status == 0);
        auto options = broker().options();
        options.out_file = "/dev/full";
        const auto lost = run({cmq_binary(), "receive", "stays"}, options);
        CHECK(lost.status == 1);
        CHECK(lost.err.find("No space left on device") != std::string::npos);
        CHECK(lost.err.find("released") != std::string::npos);
        CHECK(broker().cmq({"receive", "stays"}).out == "precious\n");
    }

    TEST_CASE("2: usage or configuration") {
        for (const auto& words :
             std::vector<std::vector<std::string>>{{},
                                                   {"sned"},
                                                   {"queue"},
                                                   {"queue", "crate", "x"},
                                                   {"send", "q"},
                                                   {"send", "q", "a", "b"},
                                                   {"send", "q", "a", "--lines"},
                                                   {"receive", "q", "--wait", "5"},
                                                   {"receive", "q", "--wait"},
                                                   {"receive", "q", "--count", "010"},
                                                   {"receive", "q", "--count", "1", "--count", "2"},
                                                   {"receive", "q", "--drain", "--follow"},
                                                   {"receive", "q", "-o", "xml"},
                                                   {"receive", "q", "--secret-key", "x"},
                                                   {"queue", "create", "not/right"},
                                                   {"queue", "create", "q", "--retention", "1s"},
                                                   {"rewind", "done", "--to", "sometime"},
                                                   {"queue", "list", "--context", "nowhere"}}) {
            std::string line;
            for (const auto& word : words) line += word + ' ';
            CAPTURE(line);
            const auto wrong = broker().cmq(words);
            CHECK(wrong.status == 2);
            CHECK(wrong.out.empty());
            CHECK_FALSE(wrong.err.empty());
        }
        CHECK(broker().with({{"CMQ_ENDPOINT", "ftp://x"}}).cmq({"queue", "list"}).status == 2);
        CHECK(broker().with({{"CMQ_ENDPOINT", ""}}).cmq({"queue", "list"}).status == 2);
    }

    TEST_CASE("3: not found, with what to do about it") {
        const auto sent = broker().cmq({"send", "orders", "x"});
        CHECK(sent.status == 3);
        CHECK(sent.err ==
              "cmq: could not send to \"orders\": queue does not exist (10100). Create it: cmq "
              "queue create orders\n");
        REQUIRE(broker().cmq({"queue", "create", "invoices"}).status == 0);
        const auto mistyped = broker().cmq({"queue", "show", "invocies"});
        CHECK(mistyped.status == 3);
        CHECK(mistyped.err.find("Did you mean \"invoices\"?") != std::string::npos);
        CHECK(broker().cmq({"delete", "invoices", "1"}).status == 3);
        for (const auto& words :
             std::vector<std::vector<std::string>>{{"queue", "delete", "zzz"},
                                                   {"queue", "purge", "zzz"},
                                                   {"queue", "show", "zzz"},
                                                   {"queue", "peek", "zzz"},
                                                   {"delete", "zzz", "1"},
                                                   {"release", "zzz", "1"},
                                                   {"extend", "zzz", "1"},
                                                   {"queue", "set", "zzz", "--retention", "1d"}}) {
            CAPTURE(words[1]);
            const auto missing = broker().cmq(words);
            CHECK(missing.status == 3);
            CHECK(missing.err.find("cmq queue list") != std::string::npos);
            CHECK(missing.err.find("Create it") == std::string::npos);
        }
        CHECK(broker().cmq({"receive", "zzz"}).with_status({3}).err.find("Create it") !=
              std::string::npos);
        CHECK(broker().cmq({"context", "use", "nowhere"}).status == 3);
    }

    TEST_CASE("6: the key is not accepted, and is not repeated") {
        const auto wrong =
            broker().with({{"CMQ_SECRET_KEY", "a-wrong-secret"}}).cmq({"queue", "list"});
        CHECK(wrong.status == 6);
        CHECK(wrong.err.find("a-wrong-secret") == std::string::npos);
        CHECK(broker().with({{"CMQ_SECRET_ID", "AKIDUNKNOWN"}}).cmq({"queue", "list"}).status == 6);
        const auto none = broker().with({{"CMQ_SECRET_ID", ""}}).cmq({"queue", "list"});
        CHECK(none.status == 6);
        CHECK(none.err.find("--secret-id and --secret-key-file") != std::string::npos);
    }

    TEST_CASE("7: already exists") {
        REQUIRE(broker().cmq({"queue", "create", "twice"}).status == 0);
        const auto again = broker().cmq({"queue", "create", "twice"});
        CHECK(again.status == 0);
        CHECK(again.out == "unchanged twice\n");
        const auto other = broker().cmq({"queue", "create", "twice", "--retention", "1d"});
        CHECK(other.status == 7);
        CHECK(other.err.find("with retention forever, not 1d") != std::string::npos);
        CHECK(broker().cmq({"queue", "create", "Twice"}).status == 7);
        REQUIRE(broker().cmq({"context", "add", "twice"}).status == 0);
        CHECK(broker().cmq({"context", "add", "twice"}).status == 7);
    }

    TEST_CASE("9: cannot connect, or TLS") {
        const std::string closed = "http://127.0.0.1:1";
        const auto refused = broker().with({{"CMQ_ENDPOINT", closed}}).cmq({"queue", "list"});
        CHECK(refused.status == 9);
        CHECK(refused.err.find(closed) != std::string::npos);
        CHECK(refused.err.find("resolved") == std::string::npos);
        const auto nowhere = broker()
                                 .with({{"CMQ_ENDPOINT", "https://nosuchhost.invalid:80"}})
                                 .cmq({"queue", "list"});
        CHECK(nowhere.status == 9);
        CHECK(nowhere.err.find("name nosuchhost.invalid cannot be resolved") != std::string::npos);
        const auto distrusted = broker().with({{"CMQ_CA_FILE", ""}}).cmq({"queue", "list"});
        CHECK(distrusted.status == 9);
        CHECK(distrusted.err.find("not trusted") != std::string::npos);
        CHECK(broker().with({{"CMQ_ENDPOINT", closed}}).cmq({"health", "--wait", "60ms"}).status ==
              9);
    }

    TEST_CASE("10: a batch failed in part, and what failed is named") {
        REQUIRE(broker().cmq({"queue", "create", "batch"}).status == 0);
        const auto sent = broker().cmq({"send", "batch", "--lines"}, "a\n\xff\nc\n");
        CHECK(sent.status == 10);
        CHECK(std::count(sent.out.begin(), sent.out.end(), '\n') == 2);
        CHECK(sent.err.find("message 2 not sent") != std::string::npos);
        const auto held = broker().cmq({"receive", "batch", "--no-ack", "-o", "json"});
        const auto begin = held.out.find("\"handle\":\"") + 10;
        const auto handle = held.out.substr(begin, held.out.find('"', begin) - begin);
        const auto deleted = broker().cmq({"ack", "batch", handle, "1"});
        CHECK(deleted.status == 10);
        CHECK(deleted.err.find("handle 1:") != std::string::npos);
    }

    TEST_CASE("10: a release goes on beyond a bad handle, and says what it did") {
        REQUIRE(broker().cmq({"queue", "create", "releases"}).status == 0);
        REQUIRE(broker().cmq({"send", "releases", "--lines"}, "a\nb\n").status == 0);
        const auto held =
            broker().cmq({"receive", "releases", "--drain", "--no-ack", "-o", "template={handle}"});
        const auto first = held.out.substr(0, held.out.find('\n'));
        auto second = held.out.substr(first.size() + 1);
        second.pop_back();
        const auto released = broker().cmq({"release", "releases", first, "1", second});
        CHECK(released.status == 10);
        CHECK(released.out == "released 2 messages\n");
        CHECK(released.err.find("handle 1:") != std::string::npos);
        CHECK(released.err.find("could not release 1 of 3") != std::string::npos);
        CHECK(broker().cmq({"receive", "releases", "--drain"}).out == "a\nb\n");
        CHECK(broker().cmq({"release", "releases", "1"}).status == 3);
    }

    TEST_CASE("10: a broker that refuses under way leaves an account of what was done") {
        FakeBroker fake;
        std::atomic<int> asked = 0;
        fake.on("BatchDeleteMessage", [&asked](const auto&) {
            return ++asked == 1 ? R"({"code":0,"message":"","requestId":"1"})"
                                : R"({"code":4100,"message":"(10040)authentication failed"})";
        });
        std::vector<std::string> words{"delete", "q"};
        for (int handle = 1; handle <= 17; ++handle) words.push_back(std::to_string(handle));
        const auto deleted = with_fake(fake, words);
        CHECK(deleted.status == 10);
        CHECK(deleted.out == "deleted 16 messages\n");
        CHECK(deleted.err.find("handle 17:") != std::string::npos);
    }
}
