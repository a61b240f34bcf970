#include "flow/inspect/emptiness.h"

#include <algorithm>
#include <bit>
#include <optional>
#include <ranges>
#include <tuple>
#include <utility>

#include "api/attributes.h"
#include "api/liveness.h"
#include "base/text.h"
#include "cli/errors.h"
#include "cli/outcome_text.h"
#include "cli/print.h"
#include "cli/text.h"
#include "flow/environment.h"

namespace cmq::cmd {
namespace {

/// Returns what keeps the queue from being empty, followed by `cause` unless that is empty.
std::string work_left(const client::QueueDetails& queue, const std::string& cause) {
    return in_quotes(queue.name) + " is not empty: " + std::to_string(queue.ready) + " ready, " +
           std::to_string(queue.in_flight) + " in flight, " +
           std::to_string(queue.retrying.value_or(0)) + " waiting for a retry" +
           (cause.empty() ? "" : "; " + cause);
}

/// Returns why the queue delivers nothing; empty if no cause is found.
std::string obstacle_to_delivery(client::Client& client, const std::string& name,
                                 const client::QueueDetails& queue) {
    if (queue.attributes.pause != 0) return "the queue is paused; see: cmq queue resume --help";
    if (const auto& target = queue.attributes.dead_letters; !target.empty())
        if (const auto dead = client.queue(target);
            dead && std::cmp_greater_equal(dead->undeleted(), dead->attributes.max_messages))
            return "the dead-letter queue " + in_quotes(target) +
                   " is full, and jobs that have used up their attempts wait for it";
    if (queue.ready == 0) return {};
    const auto list = client.admin().consumers(name);
    if (list && !list->withholdings.empty()) return withholding_text(list->withholdings.front());
    if (queue.in_flight > 0) return {};
    const auto is_receiving = [](const auto& one) { return one.waiting + one.held > 0; };
    if (!list || std::ranges::any_of(list->consumers, is_receiving)) return {};
    return "no worker is receiving from " + in_quotes(name);
}

broker::Liveness liveness_of_holder(client::Client& client, const std::string& queue,
                                    const client::RunningJob& job) {
    if (!job.holder || !broker::is_cmq_worker(job.holder->label)) return broker::Liveness::unknown;
    const auto list = client.admin().consumers(queue);
    if (!list) return broker::Liveness::unknown;
    // The port is left out, since a worker has several connections.
    const auto identity = [](const broker::ConsumerView& one) {
        return std::tuple(one.label.program, one.label.name, one.key,
                          one.address.substr(0, one.address.rfind(':')));
    };
    const auto found = std::ranges::find(list->consumers, identity(*job.holder), identity);
    if (found == list->consumers.end()) return broker::Liveness::unknown;
    return broker::liveness_of(*found, client.broker_time());
}

/// Advises a cancel only if the worker lives. Otherwise the job may be healthy, and would be lost.
std::string running_text(const client::RunningJob& job, const std::string& queue,
                         broker::Liveness worker) {
    constexpr std::size_t input_width = 80;
    auto text = "the longest-running job is " + job.id;
    if (job.input) text += " (" + shortened(printable(*job.input), input_width) + ')';
    if (job.in_flight_for) text += ", for " + to_text(*job.in_flight_for);
    if (job.holder) text += " on " + printable(holder_text(*job.holder, Format::table));
    if (worker != broker::Liveness::alive) {
        text += worker == broker::Liveness::gone ? "; that worker is gone, so"
                                                 : "; if its consumer is gone,";
        return text + " the job is released " +
               (job.lease_end ? "at " + to_rfc3339(*job.lease_end) : "by its visibility timeout");
    }
    if (broker::subscription_in(queue)) return text;
    return text + "; to stop it: cmq cancel --running " + queue + ' ' + job.id;
}

}  // namespace

Result<QueueStatus> queue_status(client::Client& client, const std::string& queue,
                                 std::uint64_t held) {
    QueueStatus status{CMQ_TRY(client.queue(queue))};
    const auto& its = status.details;
    if (its.in_flight > held || its.retrying > 0) return status;
    status.is_empty = its.ready == 0;
    if (status.is_empty || !its.attributes.fifo || its.delayed + held == 0) return status;
    status.is_empty = its.is_blocked.value_or(false);
    return status;
}

std::string left_behind(const client::QueueDetails& details, const std::string& queue) {
    if (details.delayed == 0) return {};
    auto text = "left " + counted(details.delayed, "delayed message") + " in " + in_quotes(queue);
    if (details.ready == 0) return text;
    return text + ", and " + std::to_string(details.ready) +
           " blocked by delayed messages in FIFO groups";
}

StallCause cause_of_stall(client::Client& client, const std::string& name) {
    const auto queue = client.queue(name);
    if (!queue) return {};
    const auto obstacle = obstacle_to_delivery(client, name, *queue);
    // The cause is only a hint, so a request that fails leaves the job unnamed.
    const auto job =
        queue->in_flight > 0 ? client.longest_running(name).value_or(std::nullopt) : std::nullopt;
    if (!job) return {obstacle, obstacle};
    const auto seconds = job->in_flight_for.value_or(std::chrono::seconds{0}).count();
    const auto doublings = std::bit_width(static_cast<std::uint64_t>(seconds));
    const auto worker = liveness_of_holder(client, name, *job);
    return {(obstacle.empty() ? "" : obstacle + "; ") + running_text(*job, name, worker),
            obstacle + ' ' + job->id + ' ' + std::to_string(doublings) + ' ' +
                std::to_string(static_cast<int>(worker))};
}

namespace {

/// Returns the queue's details from the look that has found it empty.
Result<client::QueueDetails> await_one(client::Client& client, const std::string& queue,
                                       Steady deadline, std::ostream& notices) {
    constexpr std::chrono::milliseconds pause_min{10}, pause_max{250}, last_look{1'000};
    auto& scheduler = system_scheduler();
    auto stalled_since = scheduler.steady();
    std::uint64_t undeleted = 0;
    std::optional<std::string> told;
    for (auto pause = pause_min;; pause = std::min(2 * pause, pause_max)) {
        const auto status =
            CMQ_TRY(explain(client, "wait for", queue, queue_status(client, queue)));
        const auto& its = status.details;
        if (status.is_empty) return its;
        const auto now = scheduler.steady();
        if (now >= deadline)
            return fail(Code::timed_out, work_left(its, cause_of_stall(client, queue).text));
        if (std::exchange(undeleted, its.undeleted()) > its.undeleted()) stalled_since = now;
        if (now >= stalled_since + stall_time) {
            stalled_since = now;
            const auto cause = cause_of_stall(client, queue);
            if (std::exchange(told, cause.identity) != cause.identity)
                notices << "cmq: waiting: " << printable(work_left(its, cause.text)) << std::endl;
        }
        scheduler.pause(
            std::min(pause, std::chrono::ceil<std::chrono::milliseconds>(deadline - now)));
        // A look that begins near or after the deadline gets time to find out what is left.
        if (const auto woken = scheduler.steady(); deadline - woken < last_look)
            client.set_deadline(std::max(deadline, woken) + last_look);
    }
}

}  // namespace

/// A stage stores its output before it deletes its job. So if no queue has got a message between
/// two rounds that found all empty, there was a moment without work.
Status await_empty(client::Client& client, const std::vector<std::string>& queues, Steady deadline,
                   std::ostream& notices) {
    const auto arrivals = [](const client::QueueDetails& queue) {
        return std::pair(queue.sent, queue.generation);
    };
    std::vector<client::QueueDetails> last, seen;
    // A mistyped name should not have to wait for the queues before it.
    for (const auto& queue : queues | std::views::drop(1))
        CMQ_TRY(explain(client, "wait for", queue, client.queue(queue)));
    do {
        if (!last.empty() && system_scheduler().steady() >= deadline)
            return fail(Code::timed_out, "the queues were not empty at the same time");
        last = std::exchange(seen, {});
        for (const auto& queue : queues)
            seen.push_back(CMQ_TRY(await_one(client, queue, deadline, notices)));
    } while (queues.size() > 1 && !std::ranges::equal(seen, last, {}, arrivals, arrivals));
    for (const auto& its : seen)
        if (its.delayed > 0) notices << "cmq: " << printable(left_behind(its, its.name)) << '\n';
    return {};
}

}  // namespace cmq::cmd
