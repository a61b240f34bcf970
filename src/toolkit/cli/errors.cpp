#include "cli/errors.h"

#include <poll.h>

#include "api/attributes.h"
#include "api/errors.h"
#include "cli/interrupt.h"
#include "cli/text.h"

namespace cmq::cmd {
namespace {

/// Returns what the user may have meant by a missing queue or topic; empty if nothing fits.
std::string guess_about(client::Client& client, Error::Subject subject, const std::string& name) {
    const bool is_queue = subject == Error::Subject::queue;
    if (const auto parts = broker::subscription_in(name); parts && is_queue)
        return "Subscribe: cmq subscribe " + std::string(parts->topic) + ' ' +
               std::string(parts->name);
    if (is_queue && client.topics().find(name))
        return "It is a topic: cmq subscribe " + name + ", cmq publish " + name;
    if (!is_queue && client.queue(name)) return "It is a queue: cmq send " + name;
    // Without the list there is no suggestion; the error itself is reported all the same.
    std::vector<std::string> names;
    const auto known = is_queue ? client.all_queues("") : client.topics().all("");
    if (known)
        for (const auto& each : *known) names.push_back(each.name);
    const auto meant = nearest(name, names);
    return meant ? "Did you mean \"" + *meant + "\"?" : "";
}

/// The result has no number, so that no caller handles or explains the refusal a second time.
Error with_advice_on_name(client::Client& client, const Error& error, const std::string& name,
                          Advice advice) {
    const auto text = error.message + ". ", kind = api::kind_of(error.subject);
    if (const auto guess = guess_about(client, error.subject, name); !guess.empty())
        return {error.code, text + guess};
    if (advice == Advice::list)
        return {error.code, text + "To list the existing names: cmq " + kind + " list"};
    return {error.code, text + "Create it: cmq " + kind + " create " + name, Error::Cause::missing};
}

}  // namespace

Error with_reason(client::Client& client, Error error) {
    if (!api::is(error, broker::Reason::not_leader)) return error;
    const auto ready = client.admin().ready();
    if (ready || ready.error().code != Code::unavailable) return error;
    error.message += ". " + ready.error().message;
    return error;
}

tl::unexpected<Error> explained(client::Client& client, std::string_view attempt,
                                const std::string& queue, Error error, Advice advice) {
    // These are about the connection or the key, not about the queue.
    if (error.code == Code::unreachable || error.code == Code::unauthenticated)
        return tl::unexpected(std::move(error));
    if (is_queue_missing(error) || api::is(error, broker::Reason::topic_missing))
        error = with_advice_on_name(client, error, queue, advice);
    if (api::is(error, broker::Reason::no_transactions))
        error.message += ". A FIFO queue does not support transactions";
    if (error.cause == Error::Cause::no_routing_key)
        error.message = "the topic filters by routing key: give --routing-key";
    return fail_in("could not " + std::string(attempt) + " \"" + queue + '"', std::move(error));
}

bool await_retry(const client::Options& broker, const Error& error,
                 std::chrono::steady_clock::time_point since) {
    const auto now = std::chrono::steady_clock::now();
    const auto pause = client::retry_pause(now - since);
    const bool may_wait =
        client::next_after(error, {.was_reached = false, .insists = true}) == client::Next::retry;
    if (!may_wait || !broker.notices) return false;
    if (broker.deadline && now + pause >= *broker.deadline) {
        broker.notices->give_up(client::RetryNotices::Limit::timeout);
        return false;
    }
    if (!broker.retry_for || now + pause > since + *broker.retry_for) {
        broker.notices->give_up();
        return false;
    }
    broker.notices->waiting(error);
    pollfd signal{Interrupt::noted(), POLLIN, 0};
    return ::poll(&signal, 1, static_cast<int>(pause.count())) <= 0;
}

bool is_silence(Code code) {
    return code == Code::unreachable || code == Code::timed_out || code == Code::unknown_outcome;
}

bool is_queue_missing(const Error& error) { return api::is(error, broker::Reason::queue_missing); }

Status check_none_skipped(std::uint64_t transactions, const std::string& queue) {
    if (transactions == 0) return {};
    return fail(Code::partial, "skipped " + counted(transactions, "uncommitted transaction") +
                                   "; to deliver one: cmq queue redrive " + queue + " --id ID");
}

}  // namespace cmq::cmd
