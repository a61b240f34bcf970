// Errors whose usual remedy cannot work: chmod on a file system that ignores it, and a connection
// that the user expects to go through a proxy.
#include <doctest/doctest.h>

#include <cstdlib>
#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "net/addresses.h"
#include "net/proxy_variables.h"
#include "tests/support/broker.h"
#include "tests/support/command.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

namespace fs = std::filesystem;

/// A user whose commands run with one of the preloaded libraries of tests/support.
struct StuckUser {
    TemporaryDirectory home;
    std::map<std::string, std::string> variables;

    explicit StuckUser(const std::string& library)
        : variables(preloading("tests/support/" + library + "_preload.c", home.path() / "lib.so")) {
        variables.insert(
            {{"HOME", home.path()}, {"CMQ_SECRET_ID", "id"}, {"CMQ_SECRET_KEY", "key"}});
    }

    /// Returns all that a failing command prints.
    std::string failure_of(const std::vector<std::string>& words,
                           std::map<std::string, std::string> more = {}) const {
        more.insert(variables.begin(), variables.end());
        const auto outcome = Command({.environment = more}).cmq(words, "x\n");
        CHECK(outcome.status != 0);
        return outcome.out + outcome.err;
    }
};

std::string closed_local_port() {
    return std::to_string(cmq::net::free_ports("127.0.0.1", 1).value().front());
}

const std::string proxy_with_password = "http://ann:hunter2@127.0.0.1:1";

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("dead ends: chmod is prescribed only where it works") {
        const StuckUser user("ignored_chmod");
        const auto check_advice = [&](const std::vector<std::string>& words,
                                      const std::string& command, const std::string& instead) {
            const auto usual = user.failure_of(words, {{"LD_PRELOAD", ""}});
            CHECK_MESSAGE(has(usual, command), usual);
            CHECK_FALSE(has(usual, "file system"));
            const auto stuck = user.failure_of(words);
            CHECK_MESSAGE(has(stuck, instead), stuck);
            CHECK(has(stuck, "ignores chmod"));
            CHECK_FALSE(has(stuck, command));
        };
        const auto program = user.home.write("job", "#!/bin/sh\n");
        check_advice({"receive", "q", "--endpoint", "http://127.0.0.1:" + closed_local_port(), "--",
                      program},
                     "chmod +x", "move it to");

        const auto data = user.home.path() / "data",
                   dev = user.home.path() / ".local/state/cmq/dev";
        for (const auto& directory : {data, dev}) {
            fs::create_directories(directory);
            fs::permissions(directory, fs::perms{0777});
        }
        check_advice({"serve", "--dev", "--port", "0", "--data", data}, "chmod go-w", "move it to");
        check_advice({"serve", "--dev", "--port", "0"}, "chmod go-w", "set XDG_STATE_HOME");
        CHECK(fs::is_empty(data));

        fs::permissions(user.home.write(".config/cmq/contexts.yaml", ""), fs::perms{0644});
        check_advice({"context", "list"}, "chmod 600", "set XDG_CONFIG_HOME");
        check_advice({"doctor", "--endpoint", "http://127.0.0.1:" + closed_local_port()},
                     "chmod 600", "export XDG_CONFIG_HOME=");
    }

    SCENARIO("dead ends: chmod +x is not prescribed on a mount with noexec") {
        const TemporaryDirectory place;
        const auto refused =
            run(in_private_network(
                    {"unshare", "--mount", "sh", "-ec",
                     R"(mount -t tmpfs -o noexec none "$1"; : > "$1/job"; chmod +x "$1/job"
                                   exec "$0" receive q -- "$1/job")",
                     cmq_binary(), place.path()}),
                {.environment = {{"HOME", place.path()}}})
                .with_status({2});
        CHECK_MESSAGE(has(refused.err, "mounted with noexec"), refused.err);
    }

    SCENARIO("dead ends: a failed connection names the proxy variable, but not its value") {
        const StuckUser user("local_names");
        const auto port = ':' + closed_local_port(), url = "https://broker.test" + port;
        const auto check_note = [&](const std::vector<std::string>& words, const std::string& to,
                                    const std::string& variable, std::size_t notes) {
            const auto said =
                user.failure_of(words, {{"CMQ_ENDPOINT", to}, {variable, proxy_with_password}});
            INFO(variable, " and ", to, ": ", said);
            CHECK(has(said, "cannot connect"));
            CHECK(count(said, "cmq ignores " + variable) == notes);
            CHECK_FALSE(has(said, "hunter2"));
        };
        const std::vector<std::string> send{"send", "q", "x"};
        for (const std::string name : {"HTTPS_PROXY", "https_proxy", "ALL_PROXY", "all_proxy"})
            check_note(send, url, name, 1);
        for (const std::string name : {"HTTP_PROXY", "http_proxy"}) {
            check_note(send, "http://broker.test" + port, name, 1);
            check_note(send, url, name, 0);
        }
        for (const std::string start : {"tcps://broker.test", "https://unknown.test"})
            check_note(send, start + port, "HTTPS_PROXY", 1);
        for (const std::string start : {"https://localhost", "https://127.0.0.1"})
            check_note(send, start + port, "HTTPS_PROXY", 0);
        check_note({"send", "q", "--lines"}, url, "HTTPS_PROXY", 1);
        check_note({"health"}, url, "HTTPS_PROXY", 1);
        check_note({"doctor"}, url, "HTTPS_PROXY", 1);
        for (const std::string name : {"NO_PROXY", "no_proxy"})
            CHECK_FALSE(has(user.failure_of(send, {{"CMQ_ENDPOINT", url},
                                                   {"HTTPS_PROXY", proxy_with_password},
                                                   {name, "other, .test"}}),
                            "ignores"));
    }

    SCENARIO("dead ends: a failed push names the proxy variable, and the setting that works") {
        StuckUser user("local_names");
        const Broker pusher({}, {{"LD_PRELOAD", user.variables["LD_PRELOAD"]},
                                 {"ASAN_OPTIONS", user.variables["ASAN_OPTIONS"]},
                                 {"https_proxy", proxy_with_password}});
        good(pusher.cmq({"topic", "create", "t"}));
        good(pusher.cmq(
            {"subscribe", "t", "s", "--to", "https://hook.test:" + closed_local_port()}));
        const auto tried = pusher.cmq({"subscription", "test", "t", "s"}).with_status({9});
        CHECK_MESSAGE(has(tried.err, "ignores https_proxy: set push.proxy"), tried.err);
        CHECK_FALSE(has(tried.err + pusher.log(), "hunter2"));
    }

    SCENARIO("dead ends: NO_PROXY takes domains, addresses, networks and ports") {
        struct Row {
            std::string list, host;
            bool is_exempt;
        };
        std::map<std::string, std::string> before;
        for (const std::string name : {"https_proxy", "no_proxy", "NO_PROXY"}) {
            const char* value = std::getenv(name.c_str());
            before[name] = value ? value : "";
            ::unsetenv(name.c_str());
        }
        ::setenv("https_proxy", proxy_with_password.c_str(), 1);
        for (const auto& row : std::vector<Row>{{"", "a.test", false},
                                                {"", "::1", true},
                                                {"", "127.1.2.3", true},
                                                {"", "app.localhost", true},
                                                {"*", "a.test", true},
                                                {"A.test", "b.a.TEST", true},
                                                {"*.a.test", "b.a.test", true},
                                                {"a.test", "ba.test", false},
                                                {"a.test:7800", "a.test", true},
                                                {"a.test:443", "a.test", false},
                                                {"192.0.2.0/25", "192.0.2.127", true},
                                                {"192.0.2.0/25", "192.0.2.128", false},
                                                {"2001:db8::/32", "2001:db8::1", true},
                                                {"[2001:db8::1]:7800", "2001:db8::1", true},
                                                {",.,/", "a.test", false}}) {
            INFO(row.list, " and ", row.host);
            ::setenv("NO_PROXY", row.list.c_str(), 1);
            CHECK(cmq::net::proxy_variable_for({cmq::net::Scheme::https, row.host, 7800}).empty() ==
                  row.is_exempt);
        }
        for (const auto& [name, value] : before) ::setenv(name.c_str(), value.c_str(), 1);
    }
}
