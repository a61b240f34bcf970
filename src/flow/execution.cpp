#include "flow/execution.h"

#include <algorithm>
#include <csignal>
#include <map>
#include <utility>

#include "base/text.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "cli/text.h"
#include "config/values.h"

namespace cmq::cmd {
namespace {

using std::chrono::seconds;

/// `order-id` is ORDER_ID.
std::string variable_name(std::string name) {
    for (auto& c : name)
        if (c == '-' || c == '.') c = '_';
    return upper(name);
}

std::map<std::string, std::string> variables_of(const std::string& queue,
                                                const client::Message& message) {
    std::map<std::string, std::string> variables{
        {"CMQ_QUEUE", queue},
        {"CMQ_MESSAGE_ID", message.id},
        {"CMQ_MESSAGE_HANDLE", message.handle},
        {"CMQ_MESSAGE_ENQUEUED", to_rfc3339(message.enqueued)},
        {"CMQ_MESSAGE_RECEIVES", std::to_string(message.receives)},
        {"CMQ_MESSAGE_GROUP", message.group},
        {"CMQ_MESSAGE_PRIORITY", std::to_string(message.priority)},
        {"CMQ_MESSAGE_TAGS", to_text(message.tags)},
        {"CMQ_DEAD_LETTER_FROM", message.origin ? message.origin->queue : ""}};
    constexpr std::size_t value_bytes_max =
        65'536;  // Linux starts no program with much longer ones
    for (const auto& [name, value] : message.attributes) {
        if (value.size() > value_bytes_max) continue;
        variables["CMQ_ATTRIBUTE_" + variable_name(name)] = value;
        if (name == "traceparent" || name == "tracestate") variables[variable_name(name)] = value;
    }
    return variables;
}

/// Copies of one published message share their id, and can meet in a dead-letter queue.
std::string identity_of(const client::KnownMessage& message) {
    return message.id + '/' + std::to_string(message.copy);
}

/// None after the first receive, then one second, doubled each time.
seconds pause_after(std::uint64_t receives, seconds most) {
    if (receives < 2) return seconds{0};
    const auto doublings = std::min<std::uint64_t>(receives - 2, 20);
    return std::min(seconds{std::int64_t{1} << doublings}, most);
}

}  // namespace

void ExecutionAccount::note_failure(const std::string& id) {
    const std::lock_guard lock(mutex_);
    failed_ids_.insert(id);
}

bool ExecutionAccount::forget_failure(const std::string& id) {
    const std::lock_guard lock(mutex_);
    return failed_ids_.erase(id) > 0;
}

Status Execution::take(const std::vector<client::Message>& messages, const LastDelete& last) {
    CMQ_CHECK(messages.size() <= most());
    if (messages.empty()) return {};
    for (const auto& message : messages) leases_.hold(message);
    const auto failures =
        options_.rules.lambda ? run_for_batch(messages) : run_for_body(messages.front());
    if (!failures) {
        (void)cmd::give_back(client_, options_.queue, handles_of(messages), Returned::unseen,
                             &leases_);
        return tl::unexpected(failures.error());
    }
    const bool has_failures =
        std::ranges::any_of(*failures, [](const auto& failure) { return failure.has_value(); });
    // Deletes come first: a release could bring the rest of a FIFO group to another consumer.
    for (std::size_t at = 0; at < messages.size(); ++at) {
        count_run(messages[at]);
        const bool is_last = !has_failures && at + 1 == messages.size();
        if (!(*failures)[at]) remove(messages[at], is_last ? last : LastDelete{});
    }
    for (std::size_t at = 0; at < messages.size(); ++at)
        if (const auto& failure = (*failures)[at]) {
            count_failure(messages[at], failure->reported);
            progress_.say("message " + messages[at].id + ": " + failure->text);
            give_back(messages[at], failure->reported);
        }
    return {};
}

Result<Execution::Failures> Execution::run_for_body(const client::Message& message) const {
    auto body = options_.coding == Coding::base64 ? base64_decode(message.body)
                                                  : Result<std::string>(message.body);
    if (!body) return Failures(1, Failure{{std::string(not_base64)}, body.error().message});
    const auto child = CMQ_TRY(start(variables_of(options_.queue, message), *std::move(body)));
    return Failures(1, await(*child));
}

Result<Execution::Failures> Execution::run_for_batch(
    const std::vector<client::Message>& messages) const {
    auto event = lambda_event_of(options_.queue, options_.rules.lambda->region, messages);
    const auto child = CMQ_TRY(start({{"CMQ_QUEUE", options_.queue}}, std::move(event.text)));
    if (const auto failure = await(*child)) return Failures(messages.size(), failure);
    const auto& program = options_.words[0];
    const auto failed = failed_items_in(child->output(), event.ids);
    if (!failed)
        return Failures(messages.size(),
                        Failure{{"invalid response"},
                                "the response of " + program + ' ' + failed.error().message});
    Failures failures(messages.size());
    for (std::size_t at = 0; at < messages.size(); ++at)
        if (failed->contains(event.ids[at]))
            failures[at] =
                Failure{{"batch item failure"}, program + " listed it in batchItemFailures"};
    return failures;
}

/// errors  io: it cannot be started.
Result<std::unique_ptr<Child>> Execution::start(const std::map<std::string, std::string>& variables,
                                                std::string input) const {
    const auto& rules = options_.rules;
    return options_.start(options_.words, variables, std::move(input),
                          rules.timeout ? Descendants::tracked : Descendants::ignored,
                          rules.lambda ? ChildOutput::recorded : ChildOutput::shared);
}

/// Returns nothing if the program succeeds. A lost lease does not stop it; the delete reports that
/// later.
std::optional<Execution::Failure> Execution::await(Child& child) const {
    const auto& rules = options_.rules;
    const Steady limit = rules.timeout ? clock_.steady() + *rules.timeout : Steady::max();
    while (clock_.steady() < limit) {
        const auto end =
            child.wait_until(std::min<Steady>(limit, clock_.steady() + std::chrono::hours{1}));
        if (!end) continue;
        if (end->is_good()) return {};
        const bool is_final =
            end->how == ChildEnd::How::exited && end->number == rules.dead_letter_exit;
        return Failure{{end->reason(), is_final}, options_.words[0] + ' ' + end->text()};
    }
    return stop(child);
}

/// Ends a program whose time is up. It has failed, however it then exits.
Execution::Failure Execution::stop(Child& child) const {
    const auto ends_on = [&](int signal) {
        child.signal(signal);
        return child.wait_until(clock_.steady() + JobRules::grace_period).has_value();
    };
    const auto time = config::format_duration(options_.rules.timeout.value_or(seconds{0}));
    Failure failure{{"timeout after " + time}, options_.words[0] + " timed out after " + time};
    if (ends_on(SIGTERM)) return failure;
    failure.text += ends_on(SIGKILL) ? ", and was killed"
                                     : "; it or one of its children still runs after SIGKILL";
    return failure;
}

void Execution::count_run(const client::Message& message) {
    spent_.erase(identity_of(message));
    if (account_.forget_failure(identity_of(message))) {
        --account_.failed;
    } else {
        ++account_.taken;
    }
}

void Execution::count_failure(const client::Message& message, const client::Failure& failure) {
    ++account_.failed;
    if (options_.until == Until::interrupted) return;  // the ids would pile up for ever
    if (options_.until == Until::empty) account_.note_failure(identity_of(message));
    const bool was_last = options_.max_receives > 0 && message.receives >= options_.max_receives;
    if (was_last || failure.dead_letter) spent_.insert(identity_of(message));
}

/// A program may delete or release its message itself.
void Execution::remove(const client::Message& message, const LastDelete& last) {
    const bool was_held = leases_.let_go(message.handle);
    const std::span handles{&message.handle, 1};
    const auto failed = last ? last(handles) : client_.delete_messages(options_.queue, handles);
    if (failed && failed->empty()) return;
    const auto& error = failed ? failed->front().error : failed.error();
    if (error.code == Code::not_found && was_held && !comes_again(message)) return;
    ++account_.undeleted;
    progress_.say(
        "message " + message.id +
        (error.code == Code::unknown_outcome
             ? " was processed but may not have been deleted, so it may be delivered again: "
             : " was processed but not deleted, so it will be delivered again: ") +
        error.message);
}

/// The first messages of the queue, where those are that were received and not deleted.
std::vector<client::PeekedMessage> Execution::head() const {
    auto page = client_.peek(options_.queue, {100, "undeleted", 0});
    return page ? std::move(page->messages) : std::vector<client::PeekedMessage>();
}

/// Whether the broker took the message back without counting the receive, as no program does.
bool Execution::comes_again(const client::Message& message) const {
    return std::ranges::any_of(head(), [&](const client::PeekedMessage& one) {
        const auto receives = one.receives + (one.phase == "inflight" ? 0 : 1);
        return identity_of(one) == identity_of(message) && receives <= message.receives;
    });
}

/// A message that is released at the end stays hidden until then, or we would receive it again.
void Execution::give_back(const client::Message& message, client::Failure failure) {
    if (!retries() && !failure.dead_letter) {
        to_release_.push_back(message.handle);
        reasons_.push_back(std::move(failure.reason));
        return;
    }
    leases_.let_go(message.handle);
    const auto pause = pause_after(message.receives, options_.pause_max);
    std::optional<seconds> delay;
    if (!options_.queue_retries && pause > seconds{0}) delay = pause;
    // If this fails, the message becomes visible anyway when its lease ends.
    const auto released = client_.release(options_.queue, message.handle, delay, failure);
    if (released || !failure.dead_letter) return;
    progress_.say("message " + message.id +
                  " could not be moved to the dead-letter queue: " + released.error().message);
    if (is_silence(released.error().code)) return;
    (void)client_.release(options_.queue, message.handle, delay, {failure.reason});
}

Status Execution::finish() {
    (void)cmd::give_back(client_, options_.queue, to_release_, Returned::failed, &leases_,
                         reasons_);
    to_release_.clear();
    reasons_.clear();
    count_dead();
    const std::uint64_t bad = account_.failed + account_.undeleted;
    if (bad == 0) return {};
    return fail(
        account_.failed == account_.taken ? Code::internal : Code::partial,
        std::to_string(bad) + " of " + counted(account_.taken, "message") + " failed; " + future());
}

/// After a rewind the broker allows a message all its receives again, but its count includes the
/// earlier ones. So only messages that are no longer in the queue count as dead letters.
void Execution::count_dead() {
    if (spent_.empty()) return;
    for (const auto& message : head()) spent_.erase(identity_of(message));
    account_.dead += std::exchange(spent_, {}).size();
}

/// Says what happens to messages that were not deleted.
std::string Execution::future() const {
    const bool is_emptied = options_.until == Until::empty;
    const std::string fate =
        is_emptied ? "expired or went to other consumers" : "will be delivered again";
    auto again = "messages that were not deleted " + fate;
    const auto there = " to \"" + options_.dead_letters + '"';
    const std::uint64_t dead = account_.dead;
    if (options_.dead_letters.empty()) return again;
    if (dead >= account_.failed + account_.undeleted) return "all of them moved" + there;
    if (options_.max_receives == 0) return again + ", or were moved" + there;
    if (dead == 0) return again;
    return std::to_string(dead) + " moved" + there + ", the others " + fate;
}

}  // namespace cmq::cmd
