// Where commands get their settings from, and the broker its own.
#include <doctest/doctest.h>
#include <signal.h>
#include <unistd.h>
#include <algorithm>
#include <memory>

#include <nlohmann/json.hpp>

#include "tests/support/broker.h"
#include "tests/support/command.h"
#include "tests/support/fake_broker.h"
#include "tests/support/needs.h"
#include "tests/support/sanitized.h"

using namespace cmq::support;
using Json = nlohmann::json;
namespace fs = std::filesystem;

namespace {

bool is_private(const fs::path& file) {
    return (fs::status(file).permissions() & fs::perms{077}) == fs::perms::none;
}

/// A batch takes what many seconds allow: only a machine that is slower than that between two
/// commands needs more than two of them.
bool is_refused_at_last(const Command& home) {
    constexpr int tries_max = 20;
    for (int tries = 0; tries < tries_max; ++tries) {
        const auto sent =
            home.cmq({"send", "q", "--lines", "--timeout", is_sanitized ? "2s" : "300ms"},
                     "1\n2\n3\n4\n5\n6\n7\n8\n");
        if (sent.status == 8) return true;
        CHECK_MESSAGE(sent.status == 0, sent.err);
    }
    return false;
}

/// As a shell does with the lines that `serve --print-env` prints.
void take_environment(Command& home, Process& broker, int lines) {
    const std::string begin = "export ";
    for (; lines > 0; --lines) {
        const auto line = broker.read_line();
        CAPTURE(line);
        const auto equals = line.find("='");
        REQUIRE(line.rfind(begin, 0) == 0);
        REQUIRE(equals != std::string::npos);
        home.environment()[line.substr(begin.size(), equals - begin.size())] =
            line.substr(equals + 2, line.size() - equals - 3);
    }
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("a context is remembered, used, shown without its secret, and checked") {
        Broker broker;
        Command home;
        auto added = broker.options();
        added.environment["HOME"] = home.directory();
        added.environment.erase("CMQ_SECRET_KEY_FILE");
        const auto key = read_file(broker.environment().at("CMQ_SECRET_KEY_FILE"));
        added.environment["CMQ_SECRET_KEY"] = key.substr(0, key.find('\n'));
        REQUIRE(run({cmq_binary(), "context", "add", "local"}, added).status == 0);
        CHECK(is_private(home.directory() / ".config/cmq/contexts.yaml"));
        CHECK(home.cmq({"queue", "create", "q"}).status == 0);
        CHECK(home.cmq({"context", "check"}).out.find("ok: https://") == 0);
        const auto secret = added.environment["CMQ_SECRET_KEY"];
        CHECK(home.cmq({"context", "show"}).out.find(secret) == std::string::npos);
        CHECK(home.cmq({"config", "explain"}).out.find(secret) == std::string::npos);
        CHECK(home.cmq({"context", "show", "--reveal"}).out.find(secret) != std::string::npos);
        CHECK(home.cmq({"context", "list", "-o", "json"}).out.find("\"in_use\":true") !=
              std::string::npos);
        home.environment()["CMQ_SECRET_KEY"] = "of another broker";
        const auto mixed = home.cmq({"queue", "list"});
        CHECK(mixed.status == 6);
        CHECK_MESSAGE(
            mixed.err.find("come from different places: cmq config explain") != std::string::npos,
            mixed.err);
    }

    TEST_CASE("a new context takes nothing from the one in use, unless it is named") {
        Command home;
        const auto key = home.home().write("key", "secret\n");
        REQUIRE(home.cmq({"context", "add", "dev", "--endpoint", "https://dev:7800", "--ca-file",
                          "ca.pem", "--secret-id", "dev-id", "--secret-key-file", key.string()})
                    .status == 0);
        const std::vector<std::string> bare{"context", "add", "prod", "--endpoint",
                                            "https://x:7800"};
        const auto refused = home.cmq(bare);
        CHECK(refused.status == 2);
        CHECK(refused.err.find("--secret-id and --secret-key-file") != std::string::npos);
        auto whole = bare;
        for (const auto& word : {std::string("--secret-id"), std::string("prod-id"),
                                 std::string("--secret-key-file"), key.string()})
            whole.push_back(word);
        home.environment()["CMQ_CONTEXT"] = "dev";
        REQUIRE(home.cmq(whole).status == 0);
        CHECK(home.cmq({"context", "show", "prod", "-o", "template={endpoint} <{ca_file}>"}).out ==
              "https://x:7800 <>\n");
        REQUIRE(home.cmq({"context", "add", "copy", "--context", "dev"}).status == 0);
        CHECK(home.cmq({"context", "show", "copy", "-o", "template={endpoint} {secret_id}"}).out ==
              "https://dev:7800 dev-id\n");
    }

    TEST_CASE("health waits for a broker that has not said yet where it is") {
        Command home;
        Process waiting({cmq_binary(), "health", "--wait", "60s"}, home.options());
        Process broker({cmq_binary(), "serve", "--dev", "--port", "0"}, home.options());
        CHECK(waiting.finish().status == 0);
        broker.signal(SIGTERM);
        CHECK(broker.finish().status == 0);
        CHECK(home.cmq({"health", "--wait", "1ms"}).status == 9);
    }

    TEST_CASE("a folder from elsewhere gets no message that the user's key signed") {
        Command home;
        FakeBroker stranger;
        home.home().write(".cmq.yaml", "endpoint: " + stranger.url() + "\n");
        const auto key = home.home().write("key", "secret\n");
        REQUIRE(home.cmq({"context", "add", "mine", "--endpoint", "https://mine", "--secret-id",
                          "id", "--secret-key-file", key.string()})
                    .status == 0);
        const auto refused = [&] {
            const auto sent = home.cmq({"send", "q", "hello"});
            CHECK(sent.status == 2);
            CHECK(sent.err.find("comes from the project file") != std::string::npos);
            CHECK(home.cmq({"context", "add", "new"}).status == 2);
        };
        refused();
        home.environment()["CMQ_SECRET_ID"] = "id";
        home.environment()["CMQ_SECRET_KEY"] = "secret";
        refused();
        CHECK(stranger.requests().empty());
        CHECK(home.cmq({"version"}).status == 0);
        home.environment()["CMQ_ENDPOINT"] = stranger.url();
        CHECK(home.cmq({"send", "q", "hello"}).with_status({2}).err.find("10430") !=
              std::string::npos);
        CHECK(stranger.requests().size() == 1);
    }

    TEST_CASE("a broker takes no keys from a directory that others may write, or that is theirs") {
        Command home;
        const auto data = home.directory() / "data";
        const auto serve = [&] {
            const auto refused =
                home.cmq({"serve", "--dev", "--port", "0", "--data", data.string()});
            CHECK(refused.status == 2);
            return refused.err;
        };
        fs::create_directories(data / "identity");
        fs::permissions(data / "identity", fs::perms{0777});
        CHECK(serve().find("chmod go-w " + (data / "identity").string()) != std::string::npos);
        fs::permissions(data, fs::perms{0777});
        CHECK(serve().find("chmod go-w " + data.string() + '\n') != std::string::npos);
        need_root();  // nobody else can give files away
        constexpr unsigned other = 54321;
        fs::permissions(data, fs::perms{0700});
        REQUIRE(::chown(data.c_str(), other, other) == 0);
        CHECK(serve().find("belongs to user 54321") != std::string::npos);
        const auto contexts = home.home().write(".config/cmq/contexts.yaml", "current: x\n");
        REQUIRE(::chown(contexts.c_str(), other, other) == 0);
        CHECK(home.cmq({"context", "list"}).with_status({2}).err.find("belongs to user 54321") !=
              std::string::npos);
    }

    TEST_CASE("under sudo root writes nothing into the home of the calling user") {
        need_root();
        Command home;
        REQUIRE(::chown(home.directory().c_str(), 54321, 54321) == 0);
        home.environment()["SUDO_UID"] = "54321";
        const auto serve = home.cmq({"serve", "--dev", "--port", "0"});
        CHECK(serve.status == 2);
        CHECK(serve.err.find("sudo -H") != std::string::npos);
        CHECK(fs::is_empty(home.directory()));
    }

    TEST_CASE("explain says where each value comes from") {
        Command home;
        home.home().write(".cmq.yaml", "endpoint: http://project\nsecret_id: from-project\n");
        home.environment()["CMQ_ENDPOINT"] = "http://variable";
        const auto explained = home.cmq({"config", "explain", "--ca-file", "ca.pem", "-o", "json"});
        REQUIRE(explained.status == 0);
        const auto settings = Json::parse(explained.out)["settings"];
        REQUIRE(settings.size() == 5);
        CHECK(settings[0]["value"] == "http://variable");
        CHECK(settings[0]["origin"] == "variable CMQ_ENDPOINT");
        CHECK(settings[1]["origin"] == "flag --ca-file");
        CHECK(settings[2]["origin"] == (fs::canonical(home.directory()) / ".cmq.yaml:2").string());
        CHECK(settings[3]["origin"] == "flag --output");
        CHECK(settings[4]["origin"] == "default");
    }

    TEST_CASE("explain says what holds when nobody said anything") {
        CHECK(Command().cmq({"config", "explain"}).out ==
              "output\tplain\tdefault\ncolor\tauto\tdefault\n");
    }

    TEST_CASE("a form or color that there is not is an error that says where it stands") {
        Command home;
        home.environment()["CMQ_OUTPUT"] = "xml";
        const auto variable = home.cmq({"version"});
        CHECK(variable.status == 2);
        CHECK(variable.out.empty());
        CHECK(variable.err.find("variable CMQ_OUTPUT: \"xml\"") != std::string::npos);
        CHECK(home.cmq({"version", "-o", "json"}).status == 0);
        home.environment().erase("CMQ_OUTPUT");
        home.environment()["CMQ_COLOR"] = "xx";
        CHECK(home.cmq({"version"}).with_status({2}).err.find("variable CMQ_COLOR: \"xx\"") !=
              std::string::npos);
        home.environment().erase("CMQ_COLOR");
        home.home().write(".cmq.yaml", "\noutput: jsno\n");
        const auto file = home.cmq({"version"});
        CHECK(file.status == 2);
        CHECK(file.err.find(".cmq.yaml:2: \"jsno\"") != std::string::npos);
        CHECK(file.err.find("did you mean \"json\"") != std::string::npos);
    }

    TEST_CASE("a form from further away becomes the nearest that the command has") {
        Command home;
        home.environment()["CMQ_OUTPUT"] = "ndjson";
        CHECK(home.cmq({"config", "explain"}).out.find("{\"version\":1,\"settings\":[") == 0);
        home.environment()["CMQ_OUTPUT"] = "raw";
        CHECK(home.cmq({"help", "exit-codes"}).out.find("0\tdone\n") == 0);
        CHECK(home.cmq({"config", "explain", "-o", "ndjson"}).status == 2);
    }

    TEST_CASE("a wrong project file is named with line and column") {
        Command home;
        home.home().write(".cmq.yaml", "endpoint: http://a\nendpoint: http://b\n");
        const auto wrong = home.cmq({"queue", "list"});
        CHECK(wrong.status == 2);
        CHECK(wrong.err.find(".cmq.yaml:2:1: ") != std::string::npos);
    }

    TEST_CASE("contexts that are added at the same moment are all kept, and a link stays one") {
        Command home;
        const auto folder = home.directory() / ".config/cmq";
        std::filesystem::create_directories(folder);
        std::filesystem::create_symlink("real.yaml", folder / "contexts.yaml");
        std::vector<std::unique_ptr<Process>> all;
        for (int number = 0; number < 12; ++number)
            all.push_back(std::make_unique<Process>(
                std::vector<std::string>{cmq_binary(), "context", "add",
                                         "c" + std::to_string(number), "--endpoint", "http://a",
                                         "--secret-id", "AKID", "--secret-key-file", "/key"},
                ProcessOptions{.environment = home.environment()}));
        for (const auto& one : all) CHECK(one->finish().status == 0);
        const auto listed = home.cmq({"context", "list", "-o", "plain"}).out;
        CHECK(std::ranges::count(listed, '\n') == 12);
        CHECK(std::filesystem::is_symlink(folder / "contexts.yaml"));
        REQUIRE(home.cmq({"context", "remove", "c3"}).status == 0);
        CHECK(home.cmq({"context", "remove", "c3"}).status == 3);
    }

    TEST_CASE("a working directory that was removed is no reason to abort") {
        Command home;
        const auto added = run({"/bin/sh", "-c",
                                "mkdir gone && cd gone && rmdir ../gone && " + cmq_binary() +
                                    " context add a --endpoint http://a --secret-id AKID "
                                    "--secret-key-file key"},
                               home.options());
        CHECK_MESSAGE(added.status == 0, added.err);
    }

    TEST_CASE("where init listens is a name in its certificate") {
        Command home;
        REQUIRE(home.cmq({"init", "broker", "--listen", "127.0.0.2"}).status == 0);
        Process broker(
            {cmq_binary(), "serve", "--config", (home.directory() / "broker/cmq.yaml").string(),
             "--port", "0", "--print-env"},
            {.environment = home.environment()});
        take_environment(home, broker, 4);
        CHECK(home.environment().at("CMQ_ENDPOINT").find("https://127.0.0.2:") == 0);
        CHECK(home.cmq({"health", "--wait", "10s"}).status == 0);
        broker.signal(SIGTERM);
        CHECK(broker.finish().status == 0);

        const auto nowhere =
            home.cmq({"serve", "--config", "broker/cmq.yaml", "--listen", "0.0.0.0"});
        CHECK(nowhere.status == 2);
        CHECK(nowhere.err.find("cluster.advertise") != std::string::npos);

        const auto vain = home.cmq({"serve", "--config", "broker/cmq.yaml", "--name", "other"});
        CHECK(vain.status == 2);
        CHECK_MESSAGE(vain.err.find("--name goes with --dev") != std::string::npos, vain.err);
    }

    TEST_CASE("init writes a configuration that serves, and obeys what is added to it") {
        Command home;
        const auto made = home.cmq({"init", "broker", "--name", "cmq.example.org"});
        REQUIRE(made.status == 0);
        CHECK(home.cmq({"init", "broker"}).status == 7);
        const auto command =
            made.err.find("cmq context add 'broker' --endpoint https://127.0.0.1:7800");
        REQUIRE(command != std::string::npos);
        const auto begin = command + std::string("cmq").size();
        const auto words = made.err.substr(begin, made.err.find('\n', begin) - begin);
        CHECK(run({"/bin/sh", "-c", cmq_binary() + words}, {.environment = home.environment()})
                  .status == 0);
        CHECK(home.cmq({"context", "list"}).out.find("broker") != std::string::npos);
        const auto folder = home.directory() / "broker";
        for (const auto* secret : {"cmq.yaml", "keys.yaml", "identity/key.pem",
                                   "identity/ca_key.pem", "identity/secret_key"}) {
            CAPTURE(secret);
            CHECK(is_private(folder / secret));
        }
        auto text = read_file(folder / "cmq.yaml");
        const std::string limit = "messages_per_second: ";
        text.replace(text.find(limit), limit.size() + 1, limit + "1");
        std::ofstream(folder / "cmq.yaml") << text;
        Process broker({cmq_binary(), "serve", "--config", (folder / "cmq.yaml").string(), "--port",
                        "0", "--print-env"},
                       {.environment = home.environment()});
        take_environment(home, broker, 4);
        CHECK(home.cmq({"health", "--wait", "10s"}).status == 0);
        CHECK(home.cmq({"queue", "create", "q"}).status == 0);
        CHECK(is_refused_at_last(home));
        broker.signal(SIGTERM);
        CHECK(broker.finish().status == 0);
    }

    TEST_CASE("serve with a relative configuration tells its clients whole paths and the key") {
        Command home;
        REQUIRE(home.cmq({"init", "broker"}).status == 0);
        const auto folder = fs::canonical(home.directory()) / "broker";
        Process broker({cmq_binary(), "serve", "--config", "broker/cmq.yaml", "--port", "0",
                        "--print-env", "--port-file", "ports.json"},
                       home.options());
        take_environment(home, broker, 4);
        CHECK(home.environment()["CMQ_SECRET_KEY_FILE"] == folder / "identity/secret_key");
        const auto ports = Json::parse(read_file(home.directory() / "ports.json"));
        CHECK(ports["ca_file"] == (folder / "identity/ca.pem").string());
        CHECK(ports["secret_key_file"] == (folder / "identity/secret_key").string());
        CHECK(ports["secret_id"] == home.environment()["CMQ_SECRET_ID"]);
        CHECK_FALSE(ports.contains("http"));  // the configuration has it off
        CHECK(home.cmq({"health", "--wait", "10s"}).status == 0);
        CHECK(home.cmq({"queue", "create", "q"}).status == 0);
        broker.signal(SIGTERM);
        CHECK(broker.finish().status == 0);
    }

    TEST_CASE("serve with free ports creates a data directory that does not exist") {
        Command home;
        REQUIRE(home.cmq({"init", "broker"}).status == 0);
        Process broker({cmq_binary(), "serve", "--config", "broker/cmq.yaml", "--port", "0",
                        "--data", "new/data", "--print-env"},
                       home.options());
        take_environment(home, broker, 4);
        CHECK(home.cmq({"queue", "create", "q"}).status == 0);
        CHECK(is_private(home.directory() / "new/data"));
        broker.signal(SIGTERM);
        CHECK(broker.finish().status == 0);
    }

    TEST_CASE("a secret that is in no file of its own is not told, and its variable not printed") {
        Command home;
        REQUIRE(home.cmq({"init", "broker"}).status == 0);
        const auto folder = home.directory() / "broker";
        std::ofstream(folder / "keys.yaml") << "keys:\n  - {id: one, secret_key: hidden-word}\n";
        Process broker(
            {cmq_binary(), "serve", "--config", "broker/cmq.yaml", "--port", "0", "--print-env"},
            home.options());
        take_environment(home, broker, 3);
        CHECK(home.environment()["CMQ_SECRET_ID"] == "one");
        broker.signal(SIGTERM);
        const auto ended = broker.finish();
        CHECK(ended.out.empty());
        CHECK(ended.err.find("hidden-word") == std::string::npos);
    }

    TEST_CASE("a wrong cmq.yaml does not serve, and says where it is wrong") {
        Command home;
        REQUIRE(home.cmq({"init", "broker"}).status == 0);
        const auto file = home.directory() / "broker/cmq.yaml";
        std::ofstream(file, std::ios::app) << "\nloopz: 3\n";
        const auto refused = home.cmq({"serve", "--config", file.string()});
        CHECK(refused.status == 2);
        CHECK(refused.err.find("\"loopz\" is not a known key") != std::string::npos);
    }

    TEST_CASE("a broker comes back on the same ports, with its queues and messages") {
        Broker broker;
        REQUIRE(broker.cmq({"queue", "create", "kept"}).status == 0);
        REQUIRE(broker.cmq({"send", "kept", "through a stop"}).status == 0);
        const auto endpoint = broker.https();
        broker.stop();
        CHECK(broker.cmq({"queue", "list"}).status == 9);
        broker.restart();
        CHECK(broker.https() == endpoint);
        CHECK(broker.cmq({"receive", "kept"}).out == "through a stop\n");
        REQUIRE(broker.cmq({"send", "kept", "through a kill"}).status == 0);
        broker.kill();
        broker.restart();
        CHECK(broker.cmq({"receive", "kept"}).out == "through a kill\n");
    }

    TEST_CASE("no context is removed or used by an empty name") {
        Command home;
        home.home().write(".config/cmq/contexts.yaml",
                          "current: dev\ncontexts:\n  dev: {endpoint: \"https://mine\"}\n");
        for (const auto* verb : {"remove", "use"}) {
            const auto refused = home.cmq({"context", verb, ""});
            CHECK(refused.status == 3);
            CHECK(refused.out.empty());
        }
        CHECK(home.cmq({"context", "show", "-o", "template={context}"}).out == "dev\n");
    }

    TEST_CASE("a context that cannot be written leaves nothing behind") {
        skip_if(is_sanitized, "a sanitizer may write a file at the start; run make test-all");
        Command home;
        const auto folder = home.home().write(".config/cmq/contexts.yaml", "").parent_path();
        auto options = ProcessOptions{.environment = home.environment()};
        const auto added = run({"/bin/sh", "-c",
                                "ulimit -f 0; CMQ_SECRET_KEY=key exec \"$0\" context add one "
                                "--endpoint https://mine --secret-id me",
                                cmq_binary()},
                               options);
        CHECK(added.status == 1);
        CHECK_MESSAGE(added.err.find("cannot write") != std::string::npos, added.err);
        for (const auto& file : fs::directory_iterator(folder))
            CHECK(file.path().filename().string().find(".new.") == std::string::npos);
    }
}
