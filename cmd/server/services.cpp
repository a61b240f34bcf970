#include "cmd/server/services.h"

#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <csignal>
#include <mutex>

#include "base/descriptor.h"
#include "base/text.h"
#include "broker/catalog/confirmation.h"
#include "cli/errors.h"
#include "cli/text.h"
#include "flow/jobs/job_output.h"

namespace cmq::cmd {
namespace {

template <class Address>
bool accepts_connection(int family, const Address& address) {
    const Descriptor probe(::socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (!probe.is_open()) return false;  // such as on a machine without IPv6
    const timeval timeout{1, 0};         // It expires only if a listener's backlog is full.
    ::setsockopt(probe.get(), SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    const auto* generic = reinterpret_cast<const sockaddr*>(&address);
    return ::connect(probe.get(), generic, sizeof address) == 0 || errno == EINPROGRESS;
}

/// Returns nothing if the subscription is confirmed or deleted.
Result<std::optional<client::SubscriptionDetails>> find_if_pending(client::Client& client,
                                                                   const PendingWebhook& webhook) {
    const client::SkippingFaults skipping(client);
    auto found = client.topics().subscription(webhook.topic, webhook.name);
    if (!found && found.error().code != Code::not_found) return tl::unexpected(found.error());
    if (!found || found->attributes.confirmation != broker::confirmation::pending)
        return std::nullopt;
    return *std::move(found);
}

}  // namespace

Result<std::vector<PendingWebhook>> find_pending_webhooks(client::Client& client) {
    const client::SkippingFaults skipping(client);
    const auto all = CMQ_TRY(client.topics().all_subscriptions(""));
    std::vector<PendingWebhook> pending;
    for (const auto& one : all) {
        const auto url = parse_url(one.to);
        if (!url) continue;
        const auto dot = one.name.rfind('.');
        const PendingWebhook webhook{one.name.substr(0, dot), one.name.substr(dot + 1), url->port};
        if (CMQ_TRY(find_if_pending(client, webhook))) pending.push_back(webhook);
    }
    return pending;
}

/// Every change of a subscription repeats the request, so a setting is set to its present value.
Result<std::vector<ReadyCondition>> repeat_confirmation_requests(
    client::Client& client, const std::vector<PendingWebhook>& webhooks,
    const std::vector<ReadyCondition>& ready) {
    const client::SkippingFaults skipping(client);
    std::vector<ReadyCondition> conditions;
    for (const auto& webhook : webhooks) {
        const auto present = CMQ_TRY(find_if_pending(client, webhook));
        if (!present) continue;
        client::SubscribeOptions same;
        same.attributes.parallel = present->attributes.parallel;
        CMQ_TRY(client.topics().set_subscription(webhook.topic, webhook.name, same));
        if (std::ranges::count(ready, webhook.port, &ReadyCondition::port) > 0)
            conditions.push_back({.webhook = webhook});
    }
    return conditions;
}

Result<ReadyCondition> ReadyCondition::parse(const std::string& text) {
    constexpr std::string_view prefix = "queue:";
    if (text.starts_with(prefix) && text != prefix)
        return ReadyCondition{.queue = text.substr(prefix.size())};
    if (const auto number = parse_digits(text); number && *number > 0 && *number <= UINT16_MAX)
        return ReadyCondition{.port = static_cast<std::uint16_t>(*number)};
    return fail(Code::invalid,
                "--ready takes a port from 1 to 65535 or queue:NAME, not " + in_quotes(text));
}

Result<bool> ReadyCondition::is_met(client::Client& client) const {
    if (webhook) return !CMQ_TRY(find_if_pending(client, *webhook)).has_value();
    if (port != 0) {
        const sockaddr_in ipv4{AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
        const sockaddr_in6 ipv6{AF_INET6, htons(port), 0, in6addr_loopback, 0};
        return accepts_connection(AF_INET, ipv4) || accepts_connection(AF_INET6, ipv6);
    }
    const auto list = client.admin().consumers(queue);
    if (list) return !std::ranges::all_of(list->consumers, &broker::ConsumerView::is_gone);
    // A service may create its own queue.
    if (is_queue_missing(list.error()) || may_pass(list.error())) return false;
    return explained(client, "wait for a consumer of", queue, list.error());
}

std::string ReadyCondition::what_is_missing() const {
    if (webhook)
        return "the webhook on port " + std::to_string(webhook->port) +
               " has not confirmed the SNS subscription " + webhook->topic + '.' + webhook->name;
    return port != 0 ? "nothing listens on port " + std::to_string(port)
                     : "the queue " + in_quotes(queue) + " has no consumer or does not exist";
}

Status ServiceGroup::start(const std::string& command) {
    constexpr std::size_t label_width = 30;
    auto label = shortened(printable(command), label_width);
    if (std::ranges::count(services_, label, &Member::label) > 0)
        label += " #" + std::to_string(services_.size() + 1);
    auto& service = services_.emplace_back(
        Member{command, label, ServiceLog(variables_.at("CMQ_WITH"), services_.size() + 1)});
    const auto printer = [&service](int to) {
        return [&service, to](std::string_view bytes) {
            service.print(to, bytes);
            return true;
        };
    };
    service.child = CMQ_TRY(start_child({.words = {"/bin/sh", "-c", command},
                                         .variables = variables_,
                                         .on_output = printer(STDOUT_FILENO),
                                         .on_errors = printer(STDERR_FILENO),
                                         .adopts_orphans = true,
                                         .has_watchdog = true}));
    service.thread = std::thread([this, &service] { supervise(service); });
    return {};
}

void ServiceGroup::Member::print(int to, std::string_view bytes) {
    constexpr std::size_t line_bytes_max = 65'536, last_lines_max = 10;
    static std::mutex printing;  // A long line takes several writes.
    auto& line = partial_lines[to];
    for (const char byte : bytes) {
        if (byte == '\n' || line.size() == line_bytes_max) {
            const std::lock_guard lock(printing);
            const auto labelled = '[' + label + "] " + line;
            log.add(labelled);
            // A service keeps running if nobody reads our output.
            (void)write_fully(to, labelled + '\n');
            last_lines.push_back(std::exchange(line, {}));
            if (last_lines.size() > last_lines_max) last_lines.pop_front();
        }
        if (byte != '\n') line += byte;
    }
}

void ServiceGroup::Member::finish_lines() {
    for (const auto& [to, line] : partial_lines)
        if (!line.empty()) print(to, "\n");
}

void ServiceGroup::Member::report_end(const ChildEnd& end) {
    finish_lines();
    report = "cmq: the service " + in_quotes(printable(command)) + ' ' + end.text() +
             " before the command finished" +
             (end.is_good() ? "; a service must stay in the foreground" : "") +
             (last_lines.empty() ? "\n" : "; its last lines:\n");
    for (const auto& line : last_lines) report += "     " + printable(line, Layout::kept) + '\n';
}

void ServiceGroup::supervise(Member& service) {
    constexpr std::chrono::milliseconds between_checks{50};
    const auto now = [] { return SystemClock().steady(); };
    auto& child = *service.child;
    std::optional<ChildEnd> end;
    while (!end && !is_stopping_) end = child.wait_until(now() + between_checks);
    if (!end) end = child.poll(-1, now());
    if (end) {
        service.report_end(*end);
        has_failed_ = true;
        ::kill(::getpid(), SIGCHLD);
        is_stopping_.wait(
            false);  // After Ctrl-C, the command may still need what the service left.
    }
    child.stop();
    service.finish_lines();
}

std::string ServiceGroup::stop() {
    is_stopping_ = true;
    is_stopping_.notify_all();
    std::string report;
    for (auto& service : services_) {
        if (service.thread.joinable()) service.thread.join();
        report += service.report;
    }
    services_.clear();
    return report;
}

}  // namespace cmq::cmd
