// cmd/server/services.h: the programs that `cmq with` runs beside its command.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "base/result.h"
#include "client/client.h"
#include "flow/process/child.h"

namespace cmq::cmd {

/// A value of --ready: a listener on a loopback port, or a consumer of a queue.
struct ReadyCondition {
    std::uint16_t port = 0;  // 0 if the condition is about `queue`
    std::string queue{};

    static Result<ReadyCondition> parse(const std::string& text);
    Result<bool> is_met(client::Client& client) const;
    std::string what_is_missing() const;
};

/// Runs the background programs (services) of `cmq with`. Each service has a thread, which labels
/// its output and raises SIGCHLD if it ends early.
class ServiceGroup {
public:
    explicit ServiceGroup(std::map<std::string, std::string> variables)
        : variables_(std::move(variables)) {}
    ServiceGroup(const ServiceGroup&) = delete;
    ServiceGroup& operator=(const ServiceGroup&) = delete;
    ~ServiceGroup() { stop(); }

    Status start(const std::string& command);
    bool has_failed() const { return has_failed_; }
    /// Ends all services with their descendants. Returns a report on those that had ended early.
    std::string stop();

private:
    struct Member {
        std::string command{}, label{};
        std::map<int, std::string> partial_lines{};  // unfinished output lines, by descriptor
        std::deque<std::string> last_lines{};
        std::unique_ptr<PolledChild> child{};
        std::string report{};  // describes how the service ended; empty unless it ended early
        std::thread thread{};

        void print(int to, std::string_view bytes);
        void finish_lines();
        void report_end(const ChildEnd& end);
    };

    void supervise(Member& service);

    std::map<std::string, std::string> variables_;
    std::list<Member> services_;
    std::atomic<bool> is_stopping_ = false, has_failed_ = false;
};

}  // namespace cmq::cmd
