#include "flow/consumer.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "api/attributes.h"
#include "api/limits.h"
#include "cli/errors.h"
#include "flow/delivery.h"

namespace cmq::cmd {

Result<Consumer> Consumer::open(Options options) {
    Consumer consumer(std::move(options));
    const auto& own = consumer.options_;
    for (std::uint32_t at = 0; at < own.parallel; ++at)
        consumer.clients_.push_back(CMQ_TRY(own.connect(own.broker)));
    auto& client = consumer.clients_.front();
    if (consumer.needs_details())
        consumer.details_ = CMQ_TRY(
            explain(client, "receive from", own.queue, client.queue(own.queue), Advice::create));
    CMQ_TRY(consumer.check_details());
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
    return is_bulk() && options_.program.empty() && !details_.attributes.fifo;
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
    receiving.was_reached = needs_details();
    receiving.takes_one_batch = options_.takes_one_batch;
    receiving.wait = options_.wait;
    receiving.timeout = options_.timeout;
    receiving.deadline = options_.broker.deadline;
    receiving.hides_for = options_.hides_for;
    // Until --visibility-timeout is applied to a message, the queue's own timeout counts.
    const std::chrono::seconds own{details_.attributes.visibility_timeout};
    if (goes_ahead()) receiving.ahead = std::min(lease(details_), own);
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
    delivery.deadline = options_.broker.deadline;
    Sinks sinks;
    sinks.push_back(std::make_unique<Delivery>(clients_.front(), environment, output,
                                               std::move(printer), std::move(delivery)));
    auto receiving = plan(environment.scheduler);
    receiving.is_reader_gone = [&output] { return output.is_reader_gone(); };
    return run(environment, receiving, sinks);
}

Status Consumer::execute(const Environment& environment, const StartChild& start) {
    CMQ_CHECK(!options_.program.empty());
    const bool follows = options_.until == Until::interrupted;
    const auto& attributes = details_.attributes;
    Execution::Options execution{options_.queue, options_.program};
    execution.pause_max = lease(details_);
    execution.until = options_.until;
    execution.dead_letters = attributes.dead_letters;
    // With --max-age or --follow nobody knows which failed messages became dead letters.
    if (attributes.max_age == 0 && !follows)
        execution.max_receives = static_cast<std::uint64_t>(attributes.max_receives);
    execution.queue_retries = attributes.retry_delay > 0;
    execution.coding = options_.coding;
    execution.start = start;
    execution.rules = options_.rules;

    auto renewer = CMQ_TRY(options_.connect(renewing(options_.broker)));
    Leases leases(std::move(renewer), environment.scheduler, options_.queue, lease(details_));
    ExecutionAccount account;
    Sinks sinks;
    for (auto& client : clients_)
        sinks.push_back(
            std::make_unique<Execution>(client, environment, leases, account, execution));
    return run(environment, plan(environment.scheduler), sinks);
}

Status Consumer::run(const Environment& environment, const Receiving::Options& receiving,
                     const Sinks& sinks) {
    const auto received = receive(environment, receiving, sinks);
    Status finished;
    for (const auto& sink : sinks)
        if (auto ended = sink->finish(); !ended) finished = std::move(ended);
    CMQ_TRY(received);
    CMQ_TRY(finished);
    if (sinks.front()->taken() > 0 || options_.until == Until::empty) return {};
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
