// cmd/server/services.h: the programs that `cmq with` runs beside its command.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/result.h"
#include "client/client.h"
#include "cmd/server/service_log.h"
#include "flow/process/child.h"

namespace cmq::cmd {

/// An SNS subscription by HTTP whose endpoint has not confirmed it.
struct PendingWebhook {
    std::string topic{}, name{};
    std::uint16_t port = 0;  // of the endpoint
};

/// What must hold before the command starts: a listener on a loopback port or a consumer of a
/// queue, which are the values of --ready, or a webhook's confirmation.
struct ReadyCondition {
    std::uint16_t port = 0;  // 0 if the condition is about `queue` or `webhook`
    std::string queue{};
    std::optional<PendingWebhook> webhook{};

    static Result<ReadyCondition> parse(const std::string& text);
    Result<bool> is_met(client::Client& client) const;
    std::string what_is_missing() const;
};

Result<std::vector<PendingWebhook>> find_pending_webhooks(client::Client& client);
/// Makes the broker repeat its confirmation requests now, instead of after its retry delay. Returns
/// a condition for each webhook on a port of `ready`; the others may not be listening yet.
Result<std::vector<ReadyCondition>> repeat_confirmation_requests(
    client::Client& client, const std::vector<PendingWebhook>& webhooks,
    const std::vector<ReadyCondition>& ready);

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
        ServiceLog log;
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
