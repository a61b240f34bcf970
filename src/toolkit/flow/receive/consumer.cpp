#include "flow/receive/consumer.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <deque>
#include <utility>

#include "api/attributes.h"
#include "base/clock.h"
#include "base/descriptor.h"
#include "base/text.h"
#include "cli/errors.h"
#include "config/values.h"
#include "flow/jobs/job_log.h"
#include "flow/receive/job_handler.h"
#include "flow/receive/printer.h"
#include "flow/receive/requests.h"

namespace cmq::cmd {

Result<Consumer> Consumer::open(Options options) {
    Consumer consumer(std::move(options));
    auto& own = consumer.options_;
    auto& end = own.end;
    if (!own.program.empty() && end.allows_retries())
        own.broker.signer.worker_id = random_number() >> 1 | 1;
    // A silent broker gets no more time than one that refuses connections.
    if (end.are_ready && !own.timeout && !own.broker.retry_for)
        own.broker.answer_time =
            std::min(own.broker.answer_time, end.outage.value_or(receiving::forever));
    for (std::uint32_t at = 0; at < own.parallel; ++at)
        consumer.clients_.push_back(CMQ_TRY(own.connect(own.broker)));
    consumer.shell_ =
        std::make_unique<receiving::Shell>(consumer.clients_, own.broker, own.connect);
    auto& client = consumer.clients_.front();
    const bool is_bulk = !end.is_never() && end.count > std::uint64_t{4} * receiving::batch_max;
    if (is_bulk || end.are_ready || !own.program.empty()) {
        const auto& queue = consumer.queue_.emplace(CMQ_TRY(
            explain(client, "receive from", own.queue, client.queue(own.queue), Advice::create)));
        CMQ_TRY(consumer.check_queue(queue));
        if (end.are_ready) {
            end.count = queue.ready;
            end.newer_from = queue.sent;
        }
    }
    if (const auto& target = own.rules.output_to; !target.empty())
        CMQ_TRY(explain(client, "send to", target, client.queue(target), Advice::create));
    return consumer;
}

Status Consumer::check_queue(const client::QueueDetails& queue) const {
    const auto& settings = queue.attributes;
    if (!options_.rules.dead_letter_exit || !settings.dead_letters.empty() || settings.results)
        return {};
    const auto parts = broker::subscription_in(options_.queue);
    const auto command =
        parts ? "subscription set " + std::string(parts->topic) + ' ' + std::string(parts->name)
              : "queue set " + options_.queue;
    return fail(Code::invalid, "--dead-letter-exit needs a dead-letter queue, and \"" +
                                   options_.queue + "\" has none. Set one: cmq " + command +
                                   " --dead-letter QUEUE --max-receives N");
}

receiving::Shell::Parts Consumer::common_parts() const {
    return {.rules = {.queue = options_.queue,
                      .end = options_.end,
                      .hides_for = options_.hides_for,
                      .timeout = options_.timeout,
                      .retry_for = options_.broker.retry_for,
                      .deadline = options_.broker.deadline.value_or(Steady::max())},
            .queue = queue_,
            .keep_alive = options_.keep_alive,
            .after_step = options_.after_step};
}

Status Consumer::print(const Environment& environment, OutputMonitor& output,
                       MessagePrinter printer) {
    CMQ_CHECK(options_.program.empty() && clients_.size() == 1);
    auto parts = common_parts();
    parts.rules.keeps = options_.keeps;
    // The reader of a single message that is kept has its whole lease anyway.
    const bool awaits_reader = options_.reader == ReaderWait::Mode::until_stalled
                                   ? options_.end.count > 1
                                   : options_.reader == ReaderWait::Mode::always;
    parts.rules.is_paced = output.is_pipe() && awaits_reader;
    receiving::Printer::Options printing{options_.coding, options_.reader};
    if (options_.missed != nullptr)
        printing.before_print = [this, &environment](const client::Message& message) {
            const auto count = options_.missed->before(message, clients_.front());
            if (count > 0) environment.progress.say(receiving::gap_warning(count));
        };
    receiving::Printer handler(*shell_, environment, parts.rules, output, std::move(printer),
                               std::move(printing));
    parts.handlers = {&handler};
    parts.is_reader_gone = [&output] { return output.is_reader_gone(); };
    return shell_->run(environment, parts);
}

Status Consumer::execute(const Environment& environment, const StartChild& start,
                         const WriteOutput& write) {
    CMQ_CHECK(!options_.program.empty());
    const auto& rules = options_.rules;
    const auto log = CMQ_TRY(open_job_log(rules.log));
    auto parts = common_parts();
    parts.rules.use = receiving::Rules::Use::run;
    parts.rules.slots = options_.parallel;
    parts.rules.batch = rules.lambda ? rules.lambda->batch_size : rules.batch_size.value_or(1);
    if (rules.batch_size) {
        parts.rules.obstacle_to_sharing =
            std::bind_front(obstacle_to_sharing, rules, options_.program, options_.coding);
        // Arguments have the limit of xargs. Lines, with their newlines, must fit a pipe, as only a
        // pipe shows whether the program has read them.
        parts.rules.run_bytes_max = rules.body_as_argument
                                        ? std::size_t{128} << 10U
                                        : pipe_bytes_max(options_.parallel) - parts.rules.batch;
    }
    parts.rules.worker_id = options_.broker.signer.worker_id;
    parts.rules.lambda = rules.lambda;
    parts.rules.prints_output = rules.output_to.empty() && !rules.lambda;
    receiving::OwnTimeouts own_timeouts(options_.queue);
    if (rules.lambda && rules.lambda->runtime != Runtime::scf) parts.own_timeouts = &own_timeouts;
    TimeLimit deadline(parts.rules.deadline, options_.end.are_ready
                                                 ? TimeLimit::ReaderTime::excused
                                                 : TimeLimit::ReaderTime::counted);
    receiving::JobHandler::Options each{
        .job = {options_.queue, options_.program, options_.coding, rules, start, write},
        .retry_for = options_.broker.retry_for,
        .log = log.get(),
        .output = options_.job_output,
        .deadline = &deadline,
        .own_timeouts = parts.own_timeouts};
    std::deque<receiving::JobHandler> handlers;
    for (auto& client : clients_) {
        each.job.slot = handlers.size() + 1;
        parts.handlers.push_back(&handlers.emplace_back(*shell_, client, environment, each));
    }
    const bool is_single = options_.end.count == 1 && !options_.end.are_ready;
    if (is_single || !environment.progress.is_on())
        return shell_->run(environment, std::move(parts));

    auto counter = CMQ_TRY(options_.connect(receiving::renewing(options_.broker)));
    std::atomic<bool> is_over = false;
    const auto showing =
        environment.scheduler.start([&] { show_jobs(environment, counter, is_over); });
    auto outcome = shell_->run(environment, std::move(parts));
    is_over = true;
    return outcome;
}

std::optional<std::string> Consumer::rewind_target() {
    using std::chrono::milliseconds, std::chrono::seconds;
    // The broker's clock is known only from dates in whole seconds, and a time that is too late
    // would leave out the first messages.
    constexpr seconds clock_error{2}, answer_time{1};
    if (options_.keeps || shell_->counts().taken == 0) return {};
    auto& client = clients_.front();
    client.set_deadline(Steady::clock::now() + answer_time);
    const client::SkippingFaults skipping(client);
    // If the broker is down, or the key may not see the settings, rewind may well be on.
    const auto queue = client.queue(options_.queue);
    const seconds period{queue ? queue->attributes.rewind : broker::rewind.most};
    if (period == seconds{0} || (!queue && queue.error().code == Code::not_found)) return {};
    const auto ago = std::chrono::ceil<milliseconds>(Steady::clock::now() - opened_) + clock_error;
    if (ago >= period) return "oldest";
    return to_rfc3339(std::chrono::floor<seconds>(client.broker_time() - ago));
}

/// The time left comes from how fast the backlog shrinks, so it allows for other workers. The line
/// is drawn only when a count changes, as it would overwrite the prompt of a program.
void Consumer::show_jobs(const Environment& environment, client::Client& client,
                         const std::atomic<bool>& is_over) const {
    auto& scheduler = environment.scheduler;
    auto peak = queue_.value_or(client::QueueDetails{}).ready;
    auto peak_at = scheduler.steady(), asked_at = peak_at;
    std::pair<std::uint64_t, std::string> shown;
    for (; !is_over; scheduler.pause(std::chrono::milliseconds{50})) {
        if (scheduler.steady() < asked_at + std::chrono::milliseconds{500}) continue;
        const auto queue = client.queue(options_.queue);
        asked_at = scheduler.steady();
        if (!queue) continue;  // The receives report it.
        const auto [done, failed, skipped] = shell_->counts();
        auto backlog = queue->ready + queue->in_flight + queue->retrying.value_or(0);
        auto wanted = backlog;
        if (!options_.end.allows_retries()) {
            backlog -= std::min(backlog, failed);  // they stay in flight until the end
            wanted = options_.end.count - std::min(options_.end.count, done);
        }
        if (backlog > peak || backlog == 0) {
            peak = backlog;
            peak_at = asked_at;
        }
        const auto left = std::min(backlog, wanted);
        auto more = (failed > 0 ? std::to_string(failed) + " failed, " : "") +
                    std::to_string(left) + " to go";
        if (std::exchange(shown, {done, more}) == std::pair{done, more}) continue;
        const auto time = (asked_at - peak_at) * share_of(left, peak - backlog);
        if (backlog < peak)
            more += ", " + config::format_duration(std::chrono::ceil<std::chrono::seconds>(time)) +
                    " left";
        environment.progress.show(done, {}, more);
    }
}

}  // namespace cmq::cmd
