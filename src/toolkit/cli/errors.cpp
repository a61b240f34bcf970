#include "cli/errors.h"

#include "api/attributes.h"
#include "cli/text.h"

namespace cmq::cmd {
namespace {

// The errors with Code::not_found that are about a name, not about a receipt handle.
constexpr std::string_view queue_missing = "(10100)", topic_missing = "(10600)";
constexpr std::string_view no_routing_key = "lack of routingKey (10700)";
constexpr std::string_view no_leader = "(10092)", no_transactions = "(10790)";
constexpr std::string_view no_queue_name = "(10020)", no_topic_name = "(10590)";

/// `kind`: "queue" or "topic".
std::string advice_about(client::Client& client, const std::string& kind, const std::string& name,
                         Advice advice) {
    if (const auto parts = broker::subscription_in(name); parts && kind == "queue")
        return " Subscribe: cmq subscribe " + std::string(parts->topic) + ' ' +
               std::string(parts->name);
    if (kind == "queue" && client.topics().find(name))
        return " It is a topic: cmq subscribe " + name + ", cmq publish " + name;
    if (kind == "topic" && client.queue(name)) return " It is a queue: cmq send " + name;
    // Without the list there is no suggestion; the error itself is reported all the same.
    std::vector<std::string> names;
    const auto known = kind == "queue" ? client.all_queues("") : client.topics().all("");
    if (known)
        for (const auto& each : *known) names.push_back(each.name);
    if (const auto meant = nearest(name, names)) return " Did you mean \"" + *meant + "\"?";
    if (advice == Advice::create) return " Create it: cmq " + kind + " create " + name;
    return " Those that exist: cmq " + kind + " list";
}

}  // namespace

Error with_reason(client::Client& client, Error error) {
    if (!error.message.ends_with(no_leader)) return error;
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
    auto text = "could not " + std::string(attempt) + " \"" + queue + "\": " + error.message;
    if (is_queue_missing(error)) text += '.' + advice_about(client, "queue", queue, advice);
    if (error.message.ends_with(no_transactions)) text += ". A FIFO queue takes no transactions";
    if (error.message.ends_with(no_routing_key))
        text = "could not " + std::string(attempt) + " \"" + queue +
               "\": its subscriptions choose by the routing key: give --routing-key";
    if (error.message.ends_with(topic_missing))
        text += '.' + advice_about(client, "topic", queue, advice);
    return fail(error.code, std::move(text));
}

bool may_pass(Code code) {
    return is_silence(code) || code == Code::unavailable || code == Code::throttled ||
           code == Code::disk_full;
}

bool is_silence(Code code) {
    return code == Code::unreachable || code == Code::timed_out || code == Code::unknown_outcome;
}

bool is_queue_missing(const Error& error) { return error.message.ends_with(queue_missing); }

bool is_format_too_old(const Error& error) { return error.message.ends_with("(11032)"); }

bool is_unknown_action(const Error& error) { return error.message.ends_with("(10430)"); }

bool is_about_name(const Error& error) {
    return error.message.ends_with(no_queue_name) || error.message.ends_with(no_topic_name);
}

}  // namespace cmq::cmd
