// What systemd hears of the broker: sd_notify(3), with a socket of ours in its place.
#include <doctest/doctest.h>
#include <grp.h>
#include <pwd.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <sys/wait.h>

#include <cstring>
#include <regex>
#include <sstream>
#include <stdexcept>

#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/needs.h"
#include "tests/support/text.h"

using namespace cmq::support;
using namespace std::chrono_literals;

namespace {

class NotifySocket {
public:
    NotifySocket() {
        sockaddr_un address{};
        address.sun_family = AF_UNIX;
        std::strncpy(address.sun_path, path().c_str(), sizeof address.sun_path - 1);
        const timeval patience{60, 0};  // a safety net
        REQUIRE(::setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience) == 0);
        REQUIRE(::bind(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0);
    }
    NotifySocket(const NotifySocket&) = delete;
    ~NotifySocket() { ::close(socket_); }

    std::string path() const { return directory_.path() / "notify"; }
    /// The next message; "" if there is none.
    std::string next(int flags = 0) const {
        std::string message(4096, '\0');
        const auto size = ::recv(socket_, message.data(), message.size(), flags);
        message.resize(size < 0 ? 0 : static_cast<std::size_t>(size));
        return message;
    }

private:
    const TemporaryDirectory directory_;
    const int socket_ = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
};

/// Stops one thread of a process that this thread started, and lets it go on in the end.
class Frozen {
public:
    Frozen(pid_t process, const std::string& name) : thread_(find(process, name)) {
        REQUIRE(::ptrace(PTRACE_SEIZE, thread_, nullptr, nullptr) == 0);
        REQUIRE(::ptrace(PTRACE_INTERRUPT, thread_, nullptr, nullptr) == 0);
        REQUIRE(::waitpid(thread_, nullptr, __WALL) == thread_);
    }
    Frozen(const Frozen&) = delete;
    ~Frozen() { ::ptrace(PTRACE_DETACH, thread_, nullptr, nullptr); }

private:
    static pid_t find(pid_t process, const std::string& name) {
        const auto tasks = std::filesystem::path("/proc") / std::to_string(process) / "task";
        for (const auto& task : std::filesystem::directory_iterator(tasks))
            if (read_file(task.path() / "comm") == name + '\n')
                return std::stoi(task.path().filename());
        throw std::runtime_error("no thread is called " + name);
    }
    const pid_t thread_;
};

void await_silence(const Broker& broker) {
    const auto before = count(broker.log(), "not_responding");
    await("not_responding in the log",
          [&] { return count(broker.log(), "not_responding") != before; });
}

/// Returns the values of a key in the package's unit, with its paths moved to `root`.
std::vector<std::string> unit_values(const std::string& key, const std::filesystem::path& root) {
    std::istringstream lines(read_file("src/packaging/debian/cmq.service"));
    const std::regex paths("(/var/lib|/usr/bin)/cmq");
    std::vector<std::string> values;
    for (std::string line; std::getline(lines, line);)
        if (line.starts_with(key + '='))
            values.push_back(
                std::regex_replace(line.substr(key.size() + 1), paths, root.string() + "$&"));
    REQUIRE_MESSAGE(!values.empty(), key);
    return values;
}

/// Returns the words that run a shell command as `user`, with only this group.
std::vector<std::string> shell_of(unsigned user, unsigned group, const std::string& command) {
    return {tool("setpriv"),
            "--reuid=" + std::to_string(user),
            "--regid=" + std::to_string(user),
            "--groups=" + std::to_string(group),
            "/bin/sh",
            "-c",
            command};
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("members of the service's group can follow its context add line, and nobody else") {
        namespace fs = std::filesystem;
        need_root();
        const auto* account = ::getpwnam("daemon");  // stands for the user cmq
        const auto* group = ::getgrnam("daemon");
        need(account && group && group->gr_gid == account->pw_uid, "the user and group daemon");
        const unsigned service = account->pw_uid, member = 54321, outsider = 54322;

        const TemporaryDirectory directory;
        const auto& root = directory.path();
        const auto state = root / "var/lib/cmq";
        const auto make = [](const fs::path& place, unsigned owner, int mode) {
            fs::create_directories(place);
            fs::permissions(place, static_cast<fs::perms>(mode));
            REQUIRE(::chown(place.c_str(), owner, owner) == 0);
        };
        for (const auto* open : {".", "var", "var/lib", "usr", "usr/bin"})
            make(root / open, 0, 0755);
        make(state, service, std::stoi(unit_values("StateDirectoryMode", root)[0], nullptr, 8));
        for (const auto user : {member, outsider}) make(root / std::to_string(user), user, 0700);
        fs::copy_file(cmq_binary(), root / "usr/bin/cmq");

        const auto as_service = [&](const std::string& command) {
            return shell_of(service, service,
                            "umask " + unit_values("UMask", root)[0] + "; exec " + command);
        };
        std::string journal;
        for (const auto& command : unit_values("ExecStartPre", root)) {
            const auto done = run(as_service(command.substr(command.starts_with('-') ? 1 : 0)));
            REQUIRE_MESSAGE(done.status == 0, command << ": " << done.err);
            journal += done.out + done.err;
        }
        Process broker(as_service(unit_values("ExecStart", root)[0] + " --port 0 --print-env"));
        const auto exported = broker.read_line();
        std::smatch endpoint, printed;
        REQUIRE_MESSAGE(std::regex_search(exported, endpoint, std::regex("https://[0-9.:]+")),
                        exported);
        REQUIRE(std::regex_search(journal, printed, std::regex("cmq context add .*")));
        const auto line =
            std::regex_replace(printed.str(), std::regex("https://[0-9.:]+"), endpoint.str());
        const auto as_user = [&](unsigned user, const std::string& command) {
            const auto path = "PATH=" + (root / "usr/bin").string() + ":$PATH; ";
            return run(shell_of(user, user == member ? service : user, path + command),
                       {.environment = {{"HOME", root / std::to_string(user)}}, .directory = root});
        };

        const auto used =
            as_user(member, line + " && cmq queue create q && cmq send q hello && cmq receive q");
        CHECK_MESSAGE(used.out.ends_with("hello\n"), used.err);
        CHECK(used.err.find("warning") == std::string::npos);
        CHECK(as_user(member, "find var/lib/cmq -type f -readable 2>/dev/null | sort").out ==
              "var/lib/cmq/identity/ca.pem\nvar/lib/cmq/identity/secret_key\n");

        const auto refused = as_user(outsider, line + " && cmq queue list");
        CHECK(refused.status != 0);
        CHECK_MESSAGE(refused.err.find("usermod -aG daemon") != std::string::npos, refused.err);
        CHECK(as_user(outsider, "cat var/lib/cmq/identity/secret_key").status != 0);

        const auto by_root = run({cmq_binary(), "certificate", "reissue", state});
        CHECK(by_root.status == 6);
        CHECK_MESSAGE(by_root.err.find("sudo -u daemon ") != std::string::npos, by_root.err);

        broker.signal(SIGTERM);
        const auto ended = broker.finish();
        CHECK(ended.status == 0);
        const auto secret = read_file(state / "identity/secret_key").substr(0, 32);
        CHECK((journal + ended.out + ended.err).find(secret) == std::string::npos);
    }

    TEST_CASE("a service manager hears when the broker is ready, reloads and stops") {
        const NotifySocket socket;
        Broker broker({}, {{"NOTIFY_SOCKET", socket.path()}});
        CHECK(socket.next() == "READY=1");
        ::kill(broker.id(), SIGHUP);
        CHECK(socket.next().starts_with("RELOADING=1\nMONOTONIC_USEC="));
        CHECK(socket.next() == "READY=1");
        broker.stop();
        CHECK(socket.next() == "STOPPING=1");
    }

    TEST_CASE("the watchdog is fed while the broker answers, and not by one that hangs") {
        const NotifySocket socket;
        const Broker broker({}, {{"NOTIFY_SOCKET", socket.path()}, {"WATCHDOG_USEC", "800000"}});
        CHECK(socket.next() == "READY=1");
        CHECK(socket.next() == "WATCHDOG=1");
        {
            const Frozen loop(broker.id(), "loop");
            await_silence(broker);
            await("the last pending notification",
                  [&] { return socket.next(MSG_DONTWAIT).empty(); }, {.pause_max = {}});
            await_silence(broker);
            CHECK(socket.next(MSG_DONTWAIT).empty());
        }
        CHECK(socket.next() == "WATCHDOG=1");
    }

    TEST_CASE("a watchdog that is meant for another process is not fed") {
        const NotifySocket socket;
        Broker broker(
            {},
            {{"NOTIFY_SOCKET", socket.path()}, {"WATCHDOG_USEC", "1000"}, {"WATCHDOG_PID", "1"}});
        CHECK(socket.next() == "READY=1");
        REQUIRE(broker.cmq({"queue", "create", "one"}).status == 0);
        broker.stop();
        CHECK(socket.next() == "STOPPING=1");
    }
}
