// A log that nobody reads, and an engine that hangs.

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
#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/readiness.h"

using namespace cmq::support;
using namespace std::chrono_literals;

namespace {

namespace fs = std::filesystem;
using HealthWords = std::vector<std::string>;

bool mentions(const std::string& text, const std::string& part) {
    return text.find(part) != std::string::npos;
}

std::string health_page(const std::string& url) {
    return run({tool("curl"), "-s", "--noproxy", "*", "--max-time", "60", url}).out;
}

/// Reads until the writers have closed the pipe, or `last` has come.
std::string read_pipe(int pipe, const std::string& last = {}) {
    std::string text;
    std::array<char, 65'536> bytes{};
    for (bool ends = false; !ends && (last.empty() || !mentions(text, last));) {
        pollfd wanted{pipe, POLLIN, 0};
        REQUIRE(::poll(&wanted, 1, static_cast<int>(wait_timeout / 1ms)) == 1);
        const auto count = ::read(pipe, bytes.data(), bytes.size());
        ends = count <= 0;
        if (!ends) text.append(bytes.data(), static_cast<std::size_t>(count));
    }
    return text;
}

/// A broker whose standard error is a pipe that only the test's own calls read.
class UnreadBroker {
public:
    UnreadBroker() {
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
    }

    std::string path(const std::string& name) const { return directory_.path() / name; }
    std::string url() const { return "http://127.0.0.1:" + ports_.at("http").dump(); }
    std::string read(const std::string& last = {}) const { return read_pipe(pipe_.get(), last); }

    Outcome cmq(HealthWords words) const {
        words.insert(words.begin(), cmq_binary());
        return run(words, {.environment = {{"HOME", path("")},
                                           {"CMQ_ENDPOINT", ports_.at("endpoint")},
                                           {"CMQ_CA_FILE", ports_.at("ca_file")},
                                           {"CMQ_SECRET_ID", ports_.at("secret_id")},
                                           {"CMQ_SECRET_KEY_FILE", ports_.at("secret_key_file")}}});
    }

    static constexpr int refusals = 100;
    /// Has requests refused, whose lines are more than the pipe holds.
    void overflow() const {
        good(run(
            {tool("curl"), "-s", "--noproxy", "*", "--max-time", "60",
             url() + "/v2/index.php?Action=ListQueue&Nonce=[1-" + std::to_string(refusals) + ']'}));
    }

    std::unique_ptr<Process> process;

private:
    TemporaryDirectory directory_;
    cmq::Descriptor pipe_;
    nlohmann::json ports_;
};

/// Keeps the threads of a process that have these names from running, while it lives.
class StoppedThreads {
public:
    StoppedThreads(pid_t process, const std::set<std::string>& names) {
        for (const auto& task :
             fs::directory_iterator("/proc/" + std::to_string(process) + "/task")) {
            const auto name = read_file(task.path() / "comm");
            if (!names.contains(name.substr(0, name.find('\n')))) continue;
            const pid_t thread = std::stoi(task.path().filename());
            need(::ptrace(PTRACE_SEIZE, thread, nullptr, nullptr) == 0, "ptrace");
            threads_.push_back(thread);
            REQUIRE(::ptrace(PTRACE_INTERRUPT, thread, nullptr, nullptr) == 0);
            REQUIRE(::waitpid(thread, nullptr, __WALL) == thread);
        }
        REQUIRE(threads_.size() == names.size());
    }
    StoppedThreads(const StoppedThreads&) = delete;
    StoppedThreads& operator=(const StoppedThreads&) = delete;
    ~StoppedThreads() {
        for (const auto thread : threads_) ::ptrace(PTRACE_DETACH, thread, nullptr, nullptr);
    }

private:
    std::vector<pid_t> threads_;
};

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a broker whose log nobody reads goes on, and obeys SIGTERM") {
        UnreadBroker broker;
        broker.overflow();
        CHECK(
            mentions(health_page(broker.url() + "/metrics"), "\ncmq_stderr_lines_dropped_total 0"));
        good(broker.cmq({"queue", "create", "orders"}));
        good(broker.cmq({"send", "orders", "1"}));
        CHECK(good(broker.cmq({"receive", "orders"})).out == "1\n");
        broker.process->signal(SIGTERM);
        CHECK(broker.process->finish().status == 0);
    }

    SCENARIO("a late reader gets the fatal error") {
        UnreadBroker broker;
        broker.overflow();
        fs::rename(broker.path("data"), broker.path("moved"));
        std::this_thread::sleep_for(1500ms);  // The error comes while the pipe is full.
        const auto text = broker.read();
        CHECK(mentions(text, " error disk_failed "));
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
            if (mentions(line, "log_lines_dropped"))
                accounted += std::stoull(line.substr(line.find('=') + 1));
        }
        CHECK(mentions(text, "log_lines_dropped"));
        CHECK(accounted == 2 * cmq::log::buffer_bytes_max / 16);
        CHECK(mentions(text, "cmq: invariant broken: child != 0"));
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
            await("the end of readiness", [&] { return mentions(page(hanging), "has not run"); });
            CHECK(mentions(page(idle), "\"ready\":true"));
        }
        await("readiness", [&] { return mentions(page(hanging), "\"ready\":true"); });
    }
}
