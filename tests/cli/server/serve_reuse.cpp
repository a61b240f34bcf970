// Development brokers in scripts: `serve --if-not-running`, and the contexts of temporary brokers.
#include <doctest/doctest.h>
#include <signal.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "tests/support/command.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

using namespace cmq::support;
namespace fs = std::filesystem;

namespace {

using Words = std::vector<std::string>;

/// A user with a home directory, and a directory from mktemp. Stops the brokers in the end.
struct User : Command {
    TemporaryDirectory temporary;
    std::string lasting = directory() / "data";

    User() = default;
    User(const User&) = delete;
    User& operator=(const User&) = delete;
    ~User() {
        try {
            for (const auto& data : {lasting, temporary.path().string()})
                cmq({"stop", "--data", data}).with_status({0, 3});
        } catch (const std::exception& error) {
            FAIL_CHECK(error.what());
        }
    }

    static Words serving(const std::string& data, Words more) {
        more.insert(more.begin(), {cmq_binary(), "serve", "--dev", "--background", "--port", "0",
                                   "--data", data});
        return more;
    }
    Outcome serve(const std::string& data, const Words& more = {}) const {
        auto outcome = run(serving(data, more), options());
        REQUIRE_MESSAGE(outcome.status == 0, outcome.err);
        return outcome;
    }
    std::string contexts() const {
        return cmq({"context", "list", "-o", "template={context} {in_use}"}).out;
    }
    std::string contexts_file() const {
        return read_file(directory() / ".config/cmq/contexts.yaml");
    }
};

pid_t broker_in(const fs::path& data) { return std::stoi(read_file(data / "lock")); }

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("with --if-not-running a second start uses the running broker") {
        const User user;
        const auto first = user.serve(user.lasting, {"--print-env", "--secret-id", "me"});
        const auto broker = broker_in(user.lasting);

        const auto refused = run(User::serving(user.lasting, {}), user.options());
        CHECK(refused.status == 9);
        CHECK_MESSAGE(has(refused.err, "--if-not-running"), refused.err);

        user.home().write("seed.yaml", "queues: {seeded: {messages: [once]}}\n");
        for (int times = 0; times < 2; ++times) {
            const auto again =
                user.serve(user.lasting, {"--if-not-running", "--print-env", "--queue", "orders",
                                          "--seed", "seed.yaml", "--port-file", "ports.json"});
            CHECK(again.out == first.out);
            CHECK(has(again.err, "already running, as process " + std::to_string(broker)));
            CHECK_MESSAGE(!has(again.err, "warning"), again.err);
        }
        CHECK(user.cmq({"queue", "list", "-o", "template={queue} {ready}"}).out ==
              "orders 0\nseeded 1\n");
        CHECK(nlohmann::json::parse(read_file(user.directory() / "ports.json"))["pid"] == broker);

        const auto other = user.serve(user.lasting, {"--if-not-running", "--secret-id", "you"});
        CHECK_MESSAGE(has(other.err, "warning: --secret-id takes effect only"), other.err);
        const auto wrong =
            run(User::serving(user.lasting, {"--if-not-running", "--print-env", "--queue", "a b"}),
                user.options());
        CHECK(wrong.status == 2);
        CHECK(wrong.out == "false\n");
        CHECK(broker_in(user.lasting) == broker);
    }

    SCENARIO("with --if-not-running a broker that was just killed is started again") {
        const User user;
        user.serve(user.lasting, {"--if-not-running", "--queue", "orders"});
        const auto killed = broker_in(user.lasting);
        REQUIRE(::kill(killed, SIGKILL) == 0);
        user.serve(user.lasting, {"--if-not-running"});
        CHECK(broker_in(user.lasting) != killed);
        CHECK(user.cmq({"send", "orders", "hello"}).status == 0);
    }

    SCENARIO("commands that start the same broker at the same moment all get it") {
        const User user;
        std::vector<std::unique_ptr<Process>> starts;
        for (const auto* queue : {"a", "b", "c", "d"})
            starts.push_back(std::make_unique<Process>(
                User::serving(user.lasting, {"--if-not-running", "--print-env", "--queue", queue}),
                user.options()));
        std::string variables;
        for (const auto& start : starts) {
            const auto outcome = start->finish();
            CHECK_MESSAGE(outcome.status == 0, outcome.err);
            if (variables.empty()) variables = outcome.out;
            CHECK(outcome.out == variables);
        }
        const auto listed = user.cmq({"queue", "list", "-o", "template={queue}"}).out;
        CHECK_MESSAGE(std::ranges::is_permutation(listed, std::string("a\nb\nc\nd\n")), listed);
    }

    SCENARIO("--if-not-running is refused where it could have no effect") {
        const User user;
        CHECK(has(user.cmq({"serve", "--dev", "--if-not-running"}).with_status({2}).err,
                  "goes with --background"));
        const auto configured =
            user.cmq({"serve", "--config", "cmq.yaml", "--background", "--if-not-running"});
        CHECK(configured.status == 2);
        CHECK(has(configured.err, "needs --dev"));
    }

    SCENARIO("a temporary broker takes its context with it, and leaves the others") {
        const User user;
        user.serve(user.lasting);
        user.serve(user.temporary.path());
        CHECK(user.contexts() == "dev true\ndev-2 false\n");
        REQUIRE(user.cmq({"with", "--", "/bin/sh", "-c", "exit 0"}).status == 0);
        for (const auto& data : {user.temporary.path().string(), user.lasting})
            REQUIRE(user.cmq({"stop", "--data", data}).status == 0);
        CHECK(user.contexts() == "dev true\n");
        CHECK_FALSE(has(user.contexts_file(), user.temporary.path().string()));
        CHECK(user.cmq({"context", "remove", "dev-2"}).status == 0);  // as scripts clean up
    }

    SCENARIO("a data directory has one context, with or without a final slash") {
        const User user;
        user.serve(user.lasting + '/', {"--if-not-running"});
        user.serve(user.lasting + '/', {"--if-not-running"});
        user.serve(user.lasting, {"--if-not-running"});
        CHECK(user.contexts() == "dev true\n");
    }

    SCENARIO("a remote broker that is called dev stays while its files are not mounted") {
        const User user;
        const auto away = user.directory() / "share/identity";
        const auto added =
            user.cmq({"context", "add", "dev", "--use", "--endpoint", "https://cmq.example:7800",
                      "--ca-file", away / "ca.pem", "--secret-id", "me", "--secret-key-file",
                      away / "secret_key"});
        REQUIRE_MESSAGE(added.status == 0, added.err);
        CHECK(user.contexts() == "dev true\n");
    }

    SCENARIO("the context of a killed broker goes with its directory") {
        const User user;
        user.serve(user.temporary.path());
        REQUIRE(user.cmq({"context", "add", "mine", "--context", "dev"}).status == 0);
        REQUIRE(::kill(broker_in(user.temporary.path()), SIGKILL) == 0);
        user.cmq({"stop", "--data", user.temporary.path()})
            .with_status({0, 3});  // waits until it has ended
        CHECK(user.contexts() == "dev true\nmine false\n");
        fs::remove_all(user.temporary.path());
        CHECK(user.contexts() == "mine false\n");  // what a person added stays
        user.serve(user.lasting);
        CHECK(user.contexts() == "mine false\ndev true\n");
    }
}
