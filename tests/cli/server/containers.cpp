// A broker in a container: as an ordinary user, as process 1, with little that can be written.
#include <doctest/doctest.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <string_view>

#include "tests/support/await.h"
#include "tests/support/command.h"
#include "tests/support/needs.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

using namespace cmq::support;
namespace fs = std::filesystem;

namespace {

using Words = std::vector<std::string>;
using Environment = std::map<std::string, std::string>;

constexpr unsigned user = 54321;  // has no account

/// A volume, and what a container is told.
struct Container : Command {
    fs::path data = directory() / "data";

    Container() : Command(ProcessOptions{}) {
        environment() = {{"CMQ_DEV", "true"}, {"CMQ_DATA", data}, {"CMQ_PORT", "0"}};
        fs::create_directory(data);
        fs::permissions(directory(), fs::perms{0755});
    }

    /// Without privileges; only root can make itself another user.
    static Words as_user(Words words) {
        if (::geteuid() != 0) return words;
        const auto id = std::to_string(user);
        words.insert(words.begin(),
                     {tool("setpriv"), "--reuid", id, "--regid", id, "--clear-groups"});
        return words;
    }

    /// In namespaces of its own; `prepare` are shell commands before it becomes process 1.
    static Words apart(const std::string& prepare, const Words& words) {
        Words all{tool("unshare"), "--map-root-user",
                  "--mount",       "--pid",
                  "--uts",         "--fork",
                  "--kill-child",  "/bin/sh",
                  "-ec",           prepare + "\nexec \"$0\" \"$@\""};
        all.insert(all.end(), words.begin(), words.end());
        return all;
    }
};

/// Takes the lines that --print-env prints: the broker is ready then.
void take_environment(Environment& environment, Process& broker) {
    for (int lines = 0; lines < 4; ++lines) {
        const auto line = broker.read_line();
        const auto equals = line.find("='");
        REQUIRE_MESSAGE(equals != std::string::npos, broker.finish().err);
        const auto begin = std::string_view("export ").size();
        environment[line.substr(begin, equals - begin)] =
            line.substr(equals + 2, line.size() - equals - 3);
    }
}

pid_t child_of(pid_t parent) {
    const auto id = std::to_string(parent);
    return std::stoi(read_file("/proc/" + id + "/task/" + id + "/children"));
}

/// The process in the namespaces: unshare itself takes no signals.
pid_t inner(const Process& outer) { return child_of(outer.id()); }

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("an ordinary user without a home directory gets a broker, and is told how to use it") {
        Container container;
        if (::geteuid() == 0) REQUIRE(::chown(container.data.c_str(), user, user) == 0);
        WHEN("HOME is the root directory") { container.environment()["HOME"] = "/"; }
        WHEN("HOME is not set") {}
        Process broker(Container::as_user({cmq_binary(), "serve", "--print-env"}),
                       container.options());
        take_environment(container.environment(), broker);
        CHECK(container.cmq({"queue", "create", "orders"}).status == 0);
        broker.signal(SIGTERM);
        const auto ended = broker.finish();
        CHECK(ended.status == 0);
        need_root();  // any other user has a home
        CHECK_MESSAGE(
            has(ended.err,
                "warning: could not save a context, so other commands will not find this broker"),
            ended.err);
        CHECK(has(ended.err, "export CMQ_ENDPOINT='https://127.0.0.1:"));
    }

    SCENARIO("a data directory of somebody else is named with its owner and what to do") {
        need_root();  // nobody else can give files away
        const Container container;
        const auto refused = run(Container::as_user({cmq_binary(), "serve"}), container.options());
        CHECK(refused.status == 1);
        CHECK_MESSAGE(
            has(refused.err, container.data.string() + " belongs to root and this runs as "
                                                       "user 54321"),
            refused.err);
        CHECK(has(refused.err, "chown -R 54321 " + container.data.string()));
    }

    SCENARIO("process 1 on a read-only file system serves, obeys signals, and keeps its volume") {
        need_tools({"hostname", "mount"});
        need(run(Container::apart("hostname probe; mount -o remount,ro,bind /", {"true"})).status ==
                 0,
             "user and mount namespaces");
        Container container;
        container.environment()["HOME"] = "/new";
        const auto volume = container.data.string();
        Process broker(
            Container::apart("hostname first\n"
                             "sleep 999 > /dev/null 2>&1 &\n"
                             "mount --bind " +
                                 volume + ' ' + volume + "\n" + "mount -o remount,ro,bind /",
                             {cmq_binary(), "serve", "--print-env"}),
            container.options());
        auto clients = container.environment();
        take_environment(clients, broker);
        const auto created =
            run({cmq_binary(), "queue", "create", "orders"}, {.environment = clients});
        CHECK_MESSAGE(created.status == 0, created.err);

        const auto second =
            run(Container::apart("hostname second", {cmq_binary(), "serve"}), container.options());
        CHECK(second.status == 9);
        CHECK_MESSAGE(has(second.err, "in use by process 1 of first"), second.err);

        const auto sleeper = child_of(inner(broker));
        REQUIRE(::kill(sleeper, SIGKILL) == 0);
        await("the broker to reap its child", [&] { return ::kill(sleeper, 0) != 0; });

        REQUIRE(::kill(inner(broker), SIGTERM) == 0);
        const auto ended = broker.finish();
        CHECK_MESSAGE(ended.status == 0, ended.err);
        CHECK_MESSAGE(has(ended.err, "file system is read-only"), ended.err);
    }

    SCENARIO("what Kubernetes sets beside a Service named cmq is no option") {
        Container container;
        for (const auto& [name, value] : Environment{{"CMQ_PORT", "tcp://10.0.0.1:7800"},
                                                     {"CMQ_PORT_7800_TCP", "tcp://10.0.0.1:7800"},
                                                     {"CMQ_SERVICE_HOST", "10.0.0.1"},
                                                     {"CMQ_SERVICE_PORT", "7800"}})
            container.environment()[name] = value;
        container.environment()["CMQ_LISTEN"] = "nowhere";  // so that the ports do not matter
        const auto refused = container.cmq({"serve"});
        CHECK(refused.status == 2);
        CHECK_MESSAGE(has(refused.err, "\"nowhere\" is not an address to listen on"), refused.err);
        container.environment()["CMQ_PORT"] = "http";
        CHECK(has(container.cmq({"serve"}).with_status({2}).err, "CMQ_PORT: "));
    }

    SCENARIO("keys are read as Kubernetes mounts them") {
        Container container;
        const auto folder = container.directory() / "broker";
        REQUIRE(container.cmq({"init", folder.string()}).status == 0);
        // Versions of a secret are directories; links point into the present one.
        const auto mounted = container.directory() / "secret";
        fs::create_directories(mounted / "..version");
        fs::create_symlink("..version", mounted / "..data");
        fs::copy(folder / "identity/secret_key", mounted / "..version/key");
        std::ofstream(mounted / "..version/keys.yaml")
            << "keys:\n  - id: mounted\n    secret_key_file: key\n";
        for (const auto* name : {"key", "keys.yaml"}) {
            fs::create_symlink(fs::path("..data") / name, mounted / name);
            const auto file = mounted / "..version" / name;
            fs::permissions(file, fs::perms{0440});
            if (::geteuid() == 0) REQUIRE(::chown(file.c_str(), 0, user) == 0);
            if (::geteuid() != 0) fs::permissions(file, fs::perms{0400});
        }
        auto text = read_file(folder / "cmq.yaml");
        const std::string keys = "keys: keys.yaml";
        REQUIRE(has(text, keys));
        text.replace(text.find(keys), keys.size(), "keys: ../secret/keys.yaml");
        std::ofstream(folder / "cmq.yaml") << text;
        if (::geteuid() == 0)
            REQUIRE(run({tool("chown"), "-R", std::to_string(user), folder.string()}).status == 0);
        auto words = Container::as_user({cmq_binary(), "serve", "--print-env"});
        const auto groups = std::ranges::find(words, "--clear-groups");
        if (groups != words.end()) *groups = "--groups=" + std::to_string(user);
        container.environment() = {{"CMQ_CONFIG", folder / "cmq.yaml"}, {"CMQ_PORT", "0"}};
        Process broker(words, container.options());
        take_environment(container.environment(), broker);
        CHECK(container.environment()["CMQ_SECRET_ID"] == "mounted");
        const auto created = container.cmq({"queue", "create", "orders"});
        CHECK_MESSAGE(created.status == 0, created.err);
        broker.signal(SIGTERM);
        CHECK(broker.finish().status == 0);
    }
}
