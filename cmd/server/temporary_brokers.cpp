#include "cmd/server/temporary_brokers.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <set>

#include "base/text.h"
#include "cli/interrupt.h"
#include "cli/temporary_broker.h"
#include "config/files.h"
#include "flow/process/child.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

tl::unexpected<Error> cannot(const std::string& what) {
    return fail(Code::io, "cannot " + what + ": " + std::strerror(errno));
}

int status_of(int ended) { return WIFEXITED(ended) ? WEXITSTATUS(ended) : 128 + WTERMSIG(ended); }

enum class Told : std::uint8_t { ready, ended, nothing };  // nothing: a signal came first

Told wait_for(int ready) {
    std::array<pollfd, 2> watched{pollfd{ready, POLLIN, 0}, pollfd{Interrupt::noted(), POLLIN, 0}};
    while (::poll(watched.data(), watched.size(), -1) < 0 && errno == EINTR) continue;
    char byte = 0;
    if (watched[0].revents == 0) return Told::nothing;
    return ::read(ready, &byte, 1) == 1 ? Told::ready : Told::ended;
}

/// Starts a broker in a process group of its own, so that Ctrl-C reaches only the command. The
/// broker is killed when this process ends, however that ends.
Result<pid_t> start_apart(Words words, int ready, const fs::path& log) {
    const int out = ::open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (out < 0) return cannot("write " + log.string());
    const auto parent = ::getpid();
    const auto id = start_program(std::move(words), {{temporary_broker_variable, "1"}}, [=] {
        return ::setpgid(0, 0) == 0 && ::prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 &&
               ::getppid() == parent && ::fcntl(ready, F_SETFD, 0) == 0 &&
               ::dup2(out, STDOUT_FILENO) >= 0 && ::dup2(out, STDERR_FILENO) >= 0;
    });
    ::close(out);
    return id;
}

}  // namespace

std::map<std::string, std::string> take_variables() {
    std::map<std::string, std::string> taken;
    for (char** at = environ; *at; ++at)
        if (const std::string_view variable(*at); variable.starts_with("CMQ_")) {
            const auto end = std::min(variable.find('='), variable.size());
            taken.emplace(variable.substr(0, end),
                          variable.substr(std::min(end + 1, variable.size())));
        }
    for (const auto& [name, value] : taken)
        if (name != "CMQ_ELECTION_TIMEOUT" && name != "CMQ_TIMER_SPEEDUP" &&
            name != "CMQ_ACCOUNT_ID" && name != "CMQ_STRICT_AWS")
            ::unsetenv(name.c_str());
    return taken;
}

sigset_t block_stop_signals() {
    sigset_t signals;
    sigemptyset(&signals);
    for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGCHLD})
        sigaddset(&signals, number);
    ::sigprocmask(SIG_BLOCK, &signals, nullptr);
    return signals;
}

Result<TemporaryBrokers> TemporaryBrokers::make_directory() {
    std::error_code none;
    const auto temporary = fs::temp_directory_path(none);
    if (none) return fail(Code::invalid, "TMPDIR names no directory");
    auto pattern = (temporary / "cmq-with-XXXXXX").string();
    if (!::mkdtemp(pattern.data())) return cannot("make " + pattern);
    return TemporaryBrokers(pattern);
}

TemporaryBrokers::~TemporaryBrokers() {
    if (directory_.empty()) return;
    std::error_code ignored;  // what is left is in the directory for temporary files
    end(fs::is_symlink(directory_ / "1", ignored) ? SIGTERM : SIGKILL);
    fs::remove_all(directory_, ignored);
}

Status TemporaryBrokers::add(const Words& options, const fs::path& lasting_data) {
    const auto name = std::to_string(processes_.size() + 1);
    const auto data = lasting_data.empty() ? directory_ / name : lasting_data;
    if (!lasting_data.empty() && ::symlink(data.c_str(), (directory_ / name).c_str()) != 0)
        return cannot("link to " + data.string());
    const auto log = directory_ / (name + ".log");
    std::array<int, 2> ready{};
    if (::pipe2(ready.data(), O_CLOEXEC) != 0) return cannot("make a pipe");
    Words words{own_program(), "serve",      "--dev",
                "--data",      data,         "--port-file",
                ports(name),   "--ready-fd", std::to_string(ready[1])};
    words.insert(words.end(), options.begin(), options.end());
    const auto started = start_apart(std::move(words), ready[1], log);
    ::close(ready[1]);
    if (started) processes_.push_back(*started);
    const auto told = started ? wait_for(ready[0]) : Told::nothing;
    ::close(ready[0]);
    if (!started) return tl::unexpected(started.error());
    if (told == Told::ready) return {};
    if (told == Told::ended) {
        int ended = 0;
        ::waitpid(*started, &ended, 0);
        processes_.pop_back();
        failure_ = {status_of(ended), config::read_text(log).value_or("")};
    }
    return fail(Code::unavailable, "the broker did not start");
}

Result<nlohmann::json> TemporaryBrokers::said_by(std::size_t number) const {
    return nlohmann::json::parse(CMQ_TRY(config::read_text(ports(std::to_string(number)))));
}

void TemporaryBrokers::show_warnings(std::ostream& err) const {
    const auto said = config::read_text(directory_ / "1.log").value_or("");
    for (const auto line : split(said, '\n'))
        if (line.starts_with("cmq: warning: ") || line.find(" seed_entry_skipped ") != line.npos)
            err << line << '\n';
}

void TemporaryBrokers::show_leniencies(std::ostream& err) const {
    constexpr std::string_view event = " warning lenient ", key = " detail=\"";
    std::set<std::string> details;
    for (std::size_t number = 1; number <= processes_.size(); ++number) {
        std::ifstream log(directory_ / (std::to_string(number) + ".log"));
        for (std::string line; std::getline(log, line);)
            if (const auto at = line.find(key); at != line.npos && line.find(event) < at)
                details.insert(line.substr(at + key.size(), line.rfind('"') - at - key.size()));
    }
    for (const auto& detail : details) err << "cmq: warning: --strict-aws: " << detail << '\n';
}

Result<std::string> TemporaryBrokers::listeners() const {
    std::string all;
    for (std::size_t number = 1; number <= processes_.size(); ++number) {
        const auto said = CMQ_TRY(said_by(number));
        for (const std::string scheme : {"https", "http", "tcp", "tcps"})
            all += ',' + scheme + "://127.0.0.1:" + said.at(scheme).dump();
    }
    return all.substr(1);
}

fs::path TemporaryBrokers::keep() {
    end(SIGTERM);
    return std::exchange(directory_, {});
}

void TemporaryBrokers::end(int signal) {
    for (const auto process : processes_)
        for (const int number : {signal, SIGCONT}) ::kill(process, number);
    for (const auto process : std::exchange(processes_, {}))
        while (::waitpid(process, nullptr, 0) < 0 && errno == EINTR) continue;
}

}  // namespace cmq::cmd
