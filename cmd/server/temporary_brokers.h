// cmd/server/temporary_brokers.h: the brokers of `cmq with`, which end with that command.
#pragma once

#include <sys/types.h>

#include <csignal>
#include <filesystem>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <ostream>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "cli/text.h"

namespace cmq::cmd {

/// Takes CMQ_ variables out of the environment: `cmq serve` would read them as options. Those
/// of the timers, the account and --strict-aws stay, for all nodes.
std::map<std::string, std::string> take_variables();

/// Blocks the signals that ask a process to stop, and SIGCHLD. Returns that set.
sigset_t block_stop_signals();

/// Runs brokers with `cmq serve --dev`. Their data is in a temporary directory that goes with them.
/// For data that must stay, it has only a symbolic link.
class TemporaryBrokers {
public:
    /// Exit status and output of a broker that did not start.
    struct Failure {
        int status = 0;
        std::string said{};
    };

    static Result<TemporaryBrokers> make_directory();
    TemporaryBrokers(TemporaryBrokers&& other) noexcept
        : directory_(std::exchange(other.directory_, {})),
          processes_(std::exchange(other.processes_, {})),
          failure_(std::move(other.failure_)) {}
    TemporaryBrokers& operator=(TemporaryBrokers&&) = delete;
    ~TemporaryBrokers();

    /// Starts a broker, and returns when it is ready. errors  it ended, see failure(); or a signal
    /// has come, which the Interrupt knows.
    Status add(const Words& options, const std::filesystem::path& lasting_data = {});

    const std::filesystem::path& directory() const { return directory_; }
    const std::optional<Failure>& failure() const { return failure_; }
    /// Returns the port file of a broker; the first has the number 1.
    Result<nlohmann::json> said_by(std::size_t number) const;
    /// Repeats the warnings of the first broker, which has applied the seed.
    void show_warnings(std::ostream& err) const;
    /// Repeats what the brokers have logged for --strict-aws, each warning once.
    void show_leniencies(std::ostream& err) const;
    /// Returns the addresses of all listeners, separated by commas.
    Result<std::string> listeners() const;
    /// Stops the brokers cleanly, and returns their directory, which stays.
    std::filesystem::path keep();

private:
    explicit TemporaryBrokers(std::filesystem::path directory) : directory_(std::move(directory)) {}

    std::filesystem::path ports(const std::string& name) const {
        return directory_ / (name + ".json");
    }
    void end(int signal);

    std::filesystem::path directory_;  // empty: not ours to remove
    std::vector<pid_t> processes_;
    std::optional<Failure> failure_{};
};

}  // namespace cmq::cmd
