#include "flow/consumer.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "api/attributes.h"
#include "api/limits.h"
#include "base/clock.h"
#include "base/descriptor.h"
#include "cli/errors.h"
#include "config/values.h"
#include "flow/delivery.h"

namespace cmq::cmd {
namespace {

/// Returns whether a message in a lost answer is ready again soon, and has used up no attempt.
bool forgives_lost_receives(const broker::Attributes& queue) {
    constexpr std::int64_t wait_seconds_max = 60;
    return queue.visibility_timeout <= wait_seconds_max && queue.retry_delay == 0 &&
           queue.dead_letters.empty() && !queue.results;
}

}  // namespace

Result<Consumer> Consumer::open(Options options) {
    Consumer consumer(std::move(options));
    auto& own = consumer.options_;
    if (!own.program.empty() && (own.until == Until::empty || own.until == Until::interrupted))
        own.broker.signer.worker_id = random_number() >> 1 | 1;
    for (std::uint32_t at = 0; at < own.parallel; ++at)
        consumer.clients_.push_back(CMQ_TRY(own.connect(own.broker)));
    auto& client = consumer.clients_.front();
    if (consumer.needs_details())
        consumer.details_ = CMQ_TRY(
            explain(client, "receive from", own.queue, client.queue(own.queue), Advice::create));
    CMQ_TRY(consumer.check_details());
    if (const auto& target = own.rules.output_to; !target.empty())
        CMQ_TRY(explain(client, "send to", target, client.queue(target), Advice::create));
    return consumer;
}

Status Consumer::check_details() const {
    const bool dead_letters = options_.rules.dead_letter_exit.has_value();
    // Both came with the count of retries. An earlier release would ignore "dead-letter it".
    if (!details_.retrying && (dead_letters || options_.until == Until::empty))
        return fail(Code::exists,
                    std::string(dead_letters ? "--dead-letter-exit" : "--until-empty") +
                        " needs a newer broker; upgrade all its nodes");
    if (!dead_letters || !details_.attributes.dead_letters.empty()) return {};
    const auto parts = broker::subscription_in(options_.queue);
    const auto command =
        parts ? "subscription set " + std::string(parts->topic) + ' ' + std::string(parts->name)
              : "queue set " + options_.queue;
    return fail(Code::invalid, "--dead-letter-exit needs a dead-letter queue, and \"" +
                                   options_.queue + "\" has none. Set one: cmq " + command +
                                   " --dead-letter QUEUE --max-receives N");
}

void Consumer::cancel() {
    for (auto& client : clients_) client.cancel();
}

/// So many that it is worth asking for the next ones before these are dealt with.
bool Consumer::is_bulk() const {
    return options_.until == Until::drained || options_.until == Until::empty ||
           options_.count > 4 * broker::batch.most;
}

/// In a queue that keeps the order, nothing of a group comes before the deletes are done.
bool Consumer::goes_ahead() const {
    return is_bulk() && options_.program.empty() && may_run_ahead(details_);
}

std::chrono::seconds Consumer::lease(const client::QueueDetails& details) const {
    return options_.hides_for.value_or(std::chrono::seconds{details.attributes.visibility_timeout});
}

Receiving::Options Consumer::plan(const Clock& clock) {
    const bool drains = options_.until == Until::drained;
    const bool empties = options_.until == Until::empty;
    const bool is_unlimited = empties || options_.until == Until::interrupted;
    Receiving::Options receiving{options_.queue, options_.until};
    receiving.target = drains || empties ? details_.ready : options_.count;
    receiving.quota = std::make_shared<Quota>(clock, is_unlimited ? UINT64_MAX : receiving.target,
                                              options_.parallel);
    receiving.each_round = [this] { options_.each_round(clients_.front()); };
    receiving.has_rate = details_.attributes.rate > 0;
    receiving.was_reached = needs_details();
    receiving.takes_one_batch = options_.takes_one_batch;
    if (!empties) receiving.wait = options_.wait;
    if (empties && options_.wait) receiving.first_wait = *options_.wait;
    receiving.shows_progress = options_.program.empty();
    receiving.timeout = options_.timeout;
    receiving.deadline = options_.broker.deadline;
    receiving.retry_for = options_.broker.retry_for;
    receiving.notices = options_.broker.notices;
    receiving.hides_for = options_.hides_for;
    // Until --visibility-timeout is applied to a message, the queue's own timeout counts.
    const std::chrono::seconds own{details_.attributes.visibility_timeout};
    if (goes_ahead()) receiving.ahead = std::min(lease(details_), own);
    // A single slot runs its jobs in order, which a lost answer would change.
    if (drains && options_.parallel > 1 && !receiving.deadline &&
        forgives_lost_receives(details_.attributes))
        receiving.lost_for = own;
    if (drains && options_.keeps) receiving.comes_again = lease(details_);
    return receiving;
}

/// Returns nothing if the broker does not answer.
std::unique_ptr<Leases> Consumer::leases_for_waiting(Scheduler& scheduler) const {
    auto client = options_.connect(renewing(options_.broker));
    if (!client) return nullptr;
    const auto details = client->queue(options_.queue);
    if (!details) return nullptr;
    return std::make_unique<Leases>(*std::move(client), scheduler, options_.queue, lease(*details));
}

Status Consumer::print(const Environment& environment, OutputMonitor& output,
                       MessagePrinter printer) {
    CMQ_CHECK(options_.program.empty() && clients_.size() == 1);
    Delivery::Options delivery{options_.queue, options_.keeps ? After::keep : After::remove,
                               options_.coding};
    delivery.ahead = goes_ahead();
    delivery.insists = options_.until == Until::interrupted;
    if (!options_.keeps)
        delivery.make_leases = [&] { return leases_for_waiting(environment.scheduler); };
    delivery.awaits_reader = options_.rules.awaits_reader;
    delivery.deadline = options_.broker.deadline;
    Sinks sinks;
    sinks.push_back(std::make_unique<Delivery>(clients_.front(), environment, output,
                                               std::move(printer), std::move(delivery)));
    auto receiving = plan(environment.scheduler);
    receiving.is_reader_gone = [&output] { return output.is_reader_gone(); };
    return run(environment, receiving, sinks);
}

Status Consumer::execute(const Environment& environment, const StartChild& start,
                         const WriteOutput& write) {
    CMQ_CHECK(!options_.program.empty());
    Descriptor log;
    if (const auto& path = options_.rules.log; !path.empty()) {
        log = Descriptor(::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0666));
        if (!log.is_open())
            return fail(Code::io, "cannot open " + path.string() + ": " + std::strerror(errno));
    }
    Execution::Options execution{
        .job = {options_.queue, options_.program, options_.coding, options_.rules, start, write},
        .until = options_.until,
        .worker_id = options_.broker.signer.worker_id,
        .attributes = details_.attributes,
        .pause_max = lease(details_),
        .deadline = options_.broker.deadline.value_or(Steady::max()),
        .retry_for = options_.broker.retry_for,
        .notices = options_.broker.notices,
        .log = log.get(),
        .output = options_.job_output};
    auto renewer = CMQ_TRY(options_.connect(renewing(options_.broker)));
    const auto& lambda = options_.rules.lambda;
    const bool is_lambda = lambda && lambda->runtime != Runtime::scf;
    Leases leases(std::move(renewer), environment.scheduler, options_.queue, lease(details_),
                  is_lambda ? Leases::OwnTimeout::kept : Leases::OwnTimeout::replaced);
    ExecutionAccount account;
    Sinks sinks;
    for (auto& client : clients_) {
        execution.job.slot = sinks.size() + 1;
        sinks.push_back(
            std::make_unique<Execution>(client, environment, leases, account, execution));
    }
    const auto receiving = plan(environment.scheduler);
    const bool is_single = options_.until == Until::counted && options_.count == 1;
    if (is_single || !environment.progress.is_on()) return run(environment, receiving, sinks);

    auto counter = CMQ_TRY(options_.connect(renewing(options_.broker)));
    std::atomic<bool> is_over = false;
    const auto showing =
        environment.scheduler.start([&] { show_jobs(environment, counter, account, is_over); });
    auto outcome = run(environment, receiving, sinks);
    is_over = true;
    return outcome;
}

/// The time left comes from how fast the backlog shrinks, so it allows for other workers. The line
/// is drawn only when a count changes, as it would overwrite the prompt of a program.
void Consumer::show_jobs(const Environment& environment, client::Client& client,
                         const ExecutionAccount& account, const std::atomic<bool>& is_over) const {
    auto& scheduler = environment.scheduler;
    auto peak = details_.ready;
    auto peak_at = scheduler.steady(), asked_at = peak_at;
    std::pair<std::uint64_t, std::string> shown;
    for (; !is_over; scheduler.pause(std::chrono::milliseconds{50})) {
        if (scheduler.steady() < asked_at + std::chrono::milliseconds{500}) continue;
        const auto queue = client.queue(options_.queue);
        asked_at = scheduler.steady();
        if (!queue) continue;  // the receivers report it
        const std::uint64_t done = account.taken, failed = account.failed;
        auto backlog = queue->ready + queue->in_flight + queue->retrying.value_or(0);
        auto wanted = backlog;
        if (options_.until == Until::counted || options_.until == Until::drained) {
            backlog -= std::min(backlog, failed);  // they stay in flight until the end
            wanted = (options_.until == Until::counted ? options_.count : details_.ready) - done;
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

Status Consumer::run(const Environment& environment, const Receiving::Options& receiving,
                     const Sinks& sinks) {
    const auto received = receive(environment, receiving, sinks);
    Status finished;
    for (const auto& sink : sinks)
        if (auto ended = sink->finish(); !ended) finished = std::move(ended);
    CMQ_TRY(received);
    CMQ_TRY(finished);
    if (sinks.front()->taken() > 0 || (options_.until == Until::empty && !options_.wait)) return {};
    return fail(Code::empty, "no message in \"" + options_.queue + '"');
}

/// Returns the first error. When one receiver cannot go on, the others end, too. They are cancelled
/// repeatedly, since their next request may only be starting.
Status Consumer::receive(const Environment& environment, const Receiving::Options& receiving,
                         const Sinks& sinks) {
    constexpr std::chrono::milliseconds between_cancels{50};
    std::vector<Status> ends(sinks.size());
    std::atomic<std::size_t> running = sinks.size();
    const auto work = [&](std::size_t at) {
        ends[at] = Receiving(clients_[at], environment, receiving).run(*sinks[at]);
        --running;
        while (receiving.quota->is_closed() && running > 0) {
            cancel();
            environment.scheduler.pause(between_cancels);
        }
        sinks[at]->close();
    };
    std::vector<std::unique_ptr<Scheduler::Thread>> others;
    for (std::size_t at = 1; at < sinks.size(); ++at)
        others.push_back(environment.scheduler.start([&work, at] { work(at); }));
    work(0);
    others.clear();  // waits for them
    const auto bad = std::ranges::find_if(ends, [](const Status& end) { return !end; });
    return bad == ends.end() ? Status{} : *bad;
}

}  // namespace cmq::cmd
