// Health is checked, not remembered: files that were deleted under a running process, a log that
// nobody reads, and an engine that hangs.

#include <doctest/doctest.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/ptrace.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <nlohmann/json.hpp>
#include <set>
#include <sstream>

#include "base/descriptor.h"
#include "base/log_output.h"
#include "base/result.h"
#include "base/text.h"
#include "tests/chaos/nodes.h"
#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/readiness.h"
#include "tests/support/text.h"

using namespace cmq::support;
using namespace std::chrono_literals;

namespace {

namespace fs = std::filesystem;
using HealthWords = std::vector<std::string>;

std::string health_page(const std::string& url) {
    return run({tool("curl"), "-s", "--noproxy", "*", "--max-time", "60", url}).out;
}

std::string large_lines(int count) {
    std::string lines;
    for (int line = 0; line < count; ++line) lines += std::string(60'000, 'x') + '\n';
    return lines;
}

void delete_storage(const fs::path& data) {
    for (const auto* name : {"log", "state", "node.db"}) fs::remove_all(data / name);
}

void await_log_line(const std::function<std::string()>& log, const std::string& text) {
    await(text, [&] { return has(log(), text); }, {log});
}

/// Reads until the writers have closed the pipe, or `last` has come.
std::string read_pipe(int pipe, const std::string& last = {}) {
    std::string text;
    std::array<char, 65'536> bytes{};
    for (bool ends = false; !ends && (last.empty() || !has(text, last));) {
        pollfd wanted{pipe, POLLIN, 0};
        REQUIRE(::poll(&wanted, 1, static_cast<int>(wait_timeout / 1ms)) == 1);
        const auto count = ::read(pipe, bytes.data(), bytes.size());
        ends = count <= 0;
        if (!ends) text.append(bytes.data(), static_cast<std::size_t>(count));
    }
    return text;
}

/// A broker whose standard error is a pipe that only the test's own calls read.
class UnreadBroker : public Command {
public:
    UnreadBroker() : Command(ProcessOptions{}) {
        REQUIRE(::mkfifo(path("pipe").c_str(), 0600) == 0);
        pipe_ = cmq::Descriptor(::open(path("pipe").c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
        REQUIRE(::fcntl(pipe_.get(), F_SETPIPE_SZ, 4'096) > 0);
        Readiness ready;
        process = std::make_unique<Process>(
            HealthWords{cmq_binary(), "serve", "--dev", "--data", path("data"), "--port", "0",
                        "--port-file", path("ports"), "--verbose", "--ready-fd",
                        std::to_string(ready.descriptor())},
            ProcessOptions{.environment = {{"HOME", path("")}},
                           .error_file = path("pipe"),
                           .inherited = ready.descriptor()});
        REQUIRE(ready.wait());
        ports_ = nlohmann::json::parse(read_file(path("ports")));
        environment() = {{"HOME", path("")},
                         {"CMQ_ENDPOINT", ports_.at("endpoint")},
                         {"CMQ_CA_FILE", ports_.at("ca_file")},
                         {"CMQ_SECRET_ID", ports_.at("secret_id")},
                         {"CMQ_SECRET_KEY_FILE", ports_.at("secret_key_file")}};
    }

    std::string path(const std::string& name) const { return directory() / name; }
    std::string url() const { return "http://127.0.0.1:" + ports_.at("http").dump(); }
    std::string read(const std::string& last = {}) const { return read_pipe(pipe_.get(), last); }

    static constexpr int refusals = 100;
    /// Has requests refused, whose lines are more than the pipe holds.
    void overflow() const {
        good(run(
            {tool("curl"), "-s", "--noproxy", "*", "--max-time", "60",
             url() + "/v2/index.php?Action=ListQueue&Nonce=[1-" + std::to_string(refusals) + ']'}));
    }

    std::unique_ptr<Process> process;

private:
    cmq::Descriptor pipe_;
    nlohmann::json ports_;
};

/// Keeps the threads of a process that have these names from running, while it lives.
class StoppedThreads {
public:
    /// It delegates, so that a failure in the middle still runs the destructor. Nobody could reap
    /// a process whose threads stay traced.
    StoppedThreads(pid_t process, const std::set<std::string>& names) : StoppedThreads() {
        std::vector<pid_t> named;
        await("the threads to name themselves", [&] {
            named.clear();
            for (const auto& task :
                 fs::directory_iterator("/proc/" + std::to_string(process) + "/task")) {
                const auto name = read_file(task.path() / "comm");
                if (names.contains(name.substr(0, name.find('\n'))))
                    named.push_back(std::stoi(task.path().filename()));
            }
            return named.size() == names.size();
        });
        for (const auto thread : named) {
            need(::ptrace(PTRACE_SEIZE, thread, nullptr, nullptr) == 0, "ptrace");
            threads_.push_back(thread);
            REQUIRE(::ptrace(PTRACE_INTERRUPT, thread, nullptr, nullptr) == 0);
            REQUIRE(::waitpid(thread, nullptr, __WALL) == thread);
        }
    }
    StoppedThreads(const StoppedThreads&) = delete;
    StoppedThreads& operator=(const StoppedThreads&) = delete;
    ~StoppedThreads() {
        for (const auto thread : threads_) ::ptrace(PTRACE_DETACH, thread, nullptr, nullptr);
    }

private:
    StoppedThreads() = default;

    std::vector<pid_t> threads_;
};

/// Returns once the node has been through a check for its files that began after this call. It
/// must have a `node.db`, which is back afterwards.
void await_file_check(const Broker& broker) {
    const auto is_ready = [&] { return broker.cmq({"health"}).status == 0; };
    fs::rename(broker.data() / "node.db", broker.directory() / "node.db");
    await("the check", [&] { return !is_ready(); });
    fs::rename(broker.directory() / "node.db", broker.data() / "node.db");
    await("the next check", is_ready, {[&] { return broker.log(); }});
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO(
        "a lone broker whose files were deleted refuses sends, and lets its messages be saved") {
        Broker broker;
        good(broker.cmq({"queue", "create", "orders"}));
        good(broker.cmq({"queue", "create", "bulk"}));
        good(broker.cmq({"send", "orders", "--lines"}, "1\n2\n3\n"));
        constexpr int bulk = 1'200;  // more than a segment
        good(broker.cmq({"send", "bulk", "--lines"}, large_lines(bulk)));
        await_file_check(broker);
        delete_storage(broker.data());
        await_log_line([&] { return broker.log(); }, "log/2.*");

        const auto sent = broker.cmq({"send", "orders", "4"});
        CHECK(sent.status == 8);
        CHECK_MESSAGE(has(sent.err, "files that a restart needs are missing"), sent.err);
        CHECK_MESSAGE(has(sent.err, "cmq export QUEUE"), sent.err);
        CHECK_FALSE(has(sent.err, "space"));
        CHECK(has(health_page(broker.http() + "/readyz"), "\"ready\":false"));
        CHECK(has(health_page(broker.http() + "/servingz"), "\"ready\":true"));
        const auto doctor = broker.cmq({"doctor"}).with_status({1}).out;
        CHECK_MESSAGE(has(doctor, "files-missing"), doctor);
        CHECK_MESSAGE(!has(doctor, "disk-full"), doctor);
        CHECK_MESSAGE(!has(doctor, "disk space"), doctor);
        CHECK_MESSAGE(!has(doctor, "repair --alone"), doctor);

        CHECK(std::ranges::count(good(broker.cmq({"export", "orders"})).out, '\n') == 3);
        CHECK(good(broker.cmq({"receive", "orders", "--count", "3"})).out == "1\n2\n3\n");
        CHECK(good(broker.cmq({"receive", "bulk"})).out == large_lines(1));
        // The commits of these jobs go beyond the space that the log had claimed.
        good(broker.cmq({"receive", "bulk", "--count", "300", "--", "true"}));
        broker.stop();
        CHECK_FALSE(fs::exists(broker.data() / "log"));
    }

    SCENARIO("each file of the log and the state is missed") {
        const HealthWords names{"log/1.seg",     "log/1.seg-wal",     "log/mark",
                                "state/0001.db", "state/0001.db-wal", "node.db"};
        std::vector<std::unique_ptr<Broker>> brokers;
        for (const auto& name : names)
            REQUIRE(fs::remove(brokers.emplace_back(std::make_unique<Broker>())->data() / name));
        for (std::size_t at = 0; at < names.size(); ++at)
            await_log_line([&] { return brokers[at]->log(); }, ": " + names[at] + ';');
    }

    SCENARIO("spare files are not missed, nor those that compaction removes") {
        Broker broker;
        good(broker.cmq({"queue", "create", "bulk", "--rewind", "0"}));
        fs::remove_all(broker.data() / "log" / "pool");
        for (const auto* name : {"nodes", "ports"}) fs::remove(broker.data() / name);
        good(broker.cmq({"send", "bulk", "--lines"}, large_lines(1'200)));
        good(broker.cmq({"queue", "delete", "bulk", "--yes"}));
        await("the end of the first segment",
              [&] { return !fs::exists(broker.data() / "log/1.seg"); });
        await_file_check(broker);
        CHECK_MESSAGE(!has(broker.log(), "log/"), broker.log());
        CHECK(has(broker.log(), "files_found"));
        good(broker.cmq({"queue", "create", "orders"}));
        good(broker.cmq({"send", "orders", "1"}));
    }

    SCENARIO("a development broker ends with its directory") {
        UnreadBroker broker;
        await("the deletion", [&] {
            std::error_code raced;  // The broker may be writing a file.
            fs::remove_all(broker.path("data"), raced);
            return !raced;
        });
        CHECK(has(broker.read(), "was deleted; the broker stops"));
        CHECK(broker.process->finish().status != 0);
    }

    SCENARIO("a node whose files were deleted stops only while the others can do without it") {
        cmq::chaos::Nodes nodes(cmq::chaos::steady_places());
        good(nodes.at(0).cmq({"queue", "create", "orders"}));
        good(nodes.at(0).cmq({"send", "orders", "1"}));
        const auto first = nodes.await_leader();
        std::vector<cmq::chaos::Number> staying{nodes.other(first), nodes.other(first, 2)};
        SUBCASE("the leader's, and then another node's") {
            delete_storage(nodes.data(first));
            nodes.await("the end of the node", [&] { return nodes.is_gone(first); });
            CHECK(has(nodes.last_words(first), "cmq cluster replace"));
            good(nodes.at(staying[0]).cmq({"send", "orders", "2", "--delay", "1h"}));
            delete_storage(nodes.data(staying[0]));
        }
        SUBCASE("those of all") {
            staying.push_back(first);
            for (const auto node : staying) delete_storage(nodes.data(node));
        }
        await_log_line([&] { return nodes.log(staying[0]); }, "files_missing");
        std::this_thread::sleep_for(6s);  // A node that may stop has done so by then.
        for (const auto node : staying) CHECK_FALSE(nodes.is_gone(node));
        CHECK(nodes.at(staying[1]).cmq({"send", "orders", "3"}).status == 8);
        CHECK(has(nodes.at(staying[1]).cmq({"doctor"}).with_status({1}).out, "files-missing"));
        CHECK(good(nodes.at(staying[0]).cmq({"receive", "orders"})).out == "1\n");
    }

    SCENARIO("the only voter of two nodes hands over before it stops, and founds no new cluster") {
        cmq::chaos::Nodes nodes(cmq::chaos::steady_places(2));
        good(nodes.at(0).cmq({"queue", "create", "orders"}));
        const auto first = nodes.await_leader();
        delete_storage(nodes.data(first));
        fs::remove(nodes.data(first) / "nodes");
        nodes.await("the end of the node", [&] { return nodes.is_gone(first); });
        good(nodes.at(nodes.other(first)).cmq({"send", "orders", "1"}));
        const auto again =
            run({cmq_binary(), "serve", "--dev", "--data", nodes.data(first), "--port=0"},
                {.environment = {{"HOME", nodes.directory()}}})
                .with_status({12});
        CHECK_MESSAGE(has(again.err, "would create a new, empty cluster"), again.err);
    }

    SCENARIO("a following backup whose files were deleted claims no lag until it has a new copy") {
        Broker broker;
        good(broker.cmq({"queue", "create", "orders"}));
        good(broker.cmq({"send", "orders", "1"}));
        const auto copy = broker.directory() / "copy", log = broker.directory() / "follow.log";
        const auto metrics = broker.directory() / "follow.prom";
        Process follower({cmq_binary(), "backup", "--follow", copy, "-o", "template={as_of}",
                          "--metrics-file", metrics},
                         {.environment = broker.environment(), .error_file = log});
        REQUIRE_MESSAGE(!follower.read_line().empty(), read_file(log));

        broker.stop();
        // If a file vanishes while it is written, the backup ends with that error.
        await("a pause between writes", [&] {
            follower.signal(SIGSTOP);
            REQUIRE(::waitpid(follower.id(), nullptr, WUNTRACED) == follower.id());
            if (!fs::exists(copy / "following.new")) return true;
            follower.signal(SIGCONT);
            return false;
        });
        for (const auto& entry : std::vector(fs::directory_iterator(copy), {}))
            fs::remove_all(entry);
        follower.signal(SIGCONT);
        await_log_line([&] { return read_file(log); }, "cannot resume: files that a restart needs");
        await("a time of 0", [&] { return has(read_file(metrics), "\"} 0.0\n"); });
        broker.restart();
        const auto now = cmq::to_rfc3339(cmq::SystemClock().wall());
        await("a new copy", [&] {
            const auto line = follower.read_line();
            REQUIRE_MESSAGE(!line.empty(), read_file(log));
            CHECK_FALSE(line.starts_with("1970"));
            return line > now;
        });
        const HealthWords restore{"restore", copy, "--data", broker.directory() / "new",
                                  "--port=0"};
        CHECK(has(broker.cmq(restore).with_status({9}).err, "stop it first"));
        follower.signal(SIGTERM);
        CHECK(follower.finish().status == 0);
        const auto status = good(broker.cmq({"cluster", "status", "-o", "json"})).out;
        CHECK(nlohmann::json::parse(status).at("nodes").size() == 2);
        good(broker.cmq(restore));
        const Broker restored(broker.directory() / "new");
        CHECK(good(restored.cmq({"receive", "orders"})).out == "1\n");
    }

    SCENARIO("a following backup copies afresh while its broker runs, and after a restart") {
        Broker broker;
        good(broker.cmq({"queue", "create", "orders"}));
        good(broker.cmq({"send", "orders", "1"}));
        const auto copy = broker.directory() / "copy", log = broker.directory() / "follow.log";
        std::unique_ptr<Process> follower;
        const auto start = [&] {
            follower = std::make_unique<Process>(
                HealthWords{cmq_binary(), "backup", "--follow", copy},
                ProcessOptions{.environment = broker.environment(), .error_file = log});
        };
        const auto await_copy = [&] {
            await("a copy", [&] {
                REQUIRE_MESSAGE(!follower->read_line().empty(), read_file(log));
                return fs::exists(copy / "shard-1" / "node.db");
            });
        };
        const auto stop = [&] {
            follower->signal(SIGTERM);
            CHECK(follower->finish().status == 0);
        };
        start();
        await_copy();

        follower->signal(SIGSTOP);
        REQUIRE(::waitpid(follower->id(), nullptr, WUNTRACED) == follower->id());
        fs::remove_all(copy);
        follower->signal(SIGCONT);
        await_copy();
        stop();

        fs::remove_all(copy / "shard-1");
        start();
        await_copy();
        stop();
        good(broker.cmq({"restore", copy, "--data", broker.directory() / "new", "--port=0"}));
        const Broker restored(broker.directory() / "new");
        CHECK(good(restored.cmq({"receive", "orders"})).out == "1\n");
    }

    SCENARIO("a broker whose log nobody reads goes on, and obeys SIGTERM") {
        UnreadBroker broker;
        broker.overflow();
        CHECK(has(health_page(broker.url() + "/metrics"), "\ncmq_stderr_lines_dropped_total 0"));
        good(broker.cmq({"queue", "create", "orders"}));
        good(broker.cmq({"send", "orders", "1"}));
        CHECK(good(broker.cmq({"receive", "orders"})).out == "1\n");
        broker.process->signal(SIGTERM);
        CHECK(broker.process->finish().status == 0);
    }

    SCENARIO("a late reader gets 5,000 audit lines, and learns where dropped ones are") {
        UnreadBroker broker;
        good(broker.cmq({"queue", "create", "q"}));
        // Each change has an audit line that names the keys of its tags.
        const auto tag = [&](int changes, const std::string& key, int tags) {
            auto url = broker.url() + "/?Action=TagQueue&QueueUrl=q";
            for (int at = 1; at <= tags; ++at) {
                const auto name = "&Tag." + std::to_string(at);
                url.append(name).append(".Key=").append(key).append(std::to_string(at));
                url.append(name).append(".Value=");
            }
            url += "[1-" + std::to_string(changes) + ']';
            good(run({tool("curl"), "-sfZ", "--noproxy", "*", "--max-time", "60", url}));
        };
        const std::string first(120, 'a');
        tag(5'000, first, 1);
        broker.overflow();
        tag(2'500, std::string(120, 'b'), 9);
        std::istringstream lines(broker.read("; see cmq audit"));
        int audited = 0, refused = 0;
        for (std::string line; std::getline(lines, line);) {
            audited += has(line, first) ? 1 : 0;
            refused += has(line, " warning refused ") ? 1 : 0;
        }
        CHECK(audited == 5'000);
        CHECK(refused == 0);
    }

    SCENARIO("a late reader gets the fatal error, and a renamed directory has lost no files") {
        UnreadBroker broker;
        broker.overflow();
        fs::rename(broker.path("data"), broker.path("moved"));
        std::this_thread::sleep_for(1500ms);  // The error comes while the pipe is full.
        const auto text = broker.read();
        CHECK(has(text, " error disk_failed "));
        CHECK_FALSE(has(text, "files_missing"));
        CHECK(broker.process->finish().status == 128 + SIGABRT);
    }

    SCENARIO("a late reader learns of a broken invariant, and how many lines were dropped") {
        std::array<int, 2> ends{};
        REQUIRE(::pipe2(ends.data(), O_CLOEXEC) == 0);
        const cmq::Descriptor reading(ends[0]);
        Readiness is_full;
        const auto child = ::fork();
        if (child == 0) {
            std::signal(SIGABRT, [](int) { ::_exit(SIGABRT); });
            ::dup2(ends[1], STDERR_FILENO);
            cmq::log::buffer_output();
            for (std::size_t bytes = 0; bytes < 2 * cmq::log::buffer_bytes_max; bytes += 16)
                cmq::log::write_output("sixteen letters\n", cmq::log::Urgency::ordinary);
            if (::write(is_full.descriptor(), "READY=1\n", 8) != 8) ::_exit(1);
            CMQ_CHECK(child != 0);
        }
        ::close(ends[1]);
        REQUIRE(is_full.wait());
        const auto text = read_pipe(reading.get());
        std::size_t accounted = 0;
        std::istringstream lines(text);
        for (std::string line; std::getline(lines, line);) {
            if (line == "sixteen letters") ++accounted;
            if (has(line, "log_lines_dropped"))
                accounted += std::stoull(line.substr(line.find('=') + 1));
        }
        CHECK(has(text, "log_lines_dropped"));
        CHECK(accounted == 2 * cmq::log::buffer_bytes_max / 16);
        CHECK(has(text, "cmq: invariant broken: child != 0"));
        int status = 0;
        REQUIRE(::waitpid(child, &status, 0) == child);
        CHECK(WEXITSTATUS(status) == SIGABRT);
    }

    SCENARIO("a broker whose engine hangs is not ready, and an idle one is") {
        const Broker idle, hanging;
        const auto page = [](const Broker& broker) {
            return health_page(broker.http() + "/readyz");
        };
        {
            const StoppedThreads stopped(
                hanging.id(), {"group", "background", "shards", "keys", "secrets", "recurring"});
            await("the end of readiness", [&] { return has(page(hanging), "has not run"); });
            CHECK(has(page(idle), "\"ready\":true"));
        }
        await("readiness", [&] { return has(page(hanging), "\"ready\":true"); });
    }
}
