// The error numbers of the CMQ API, each with our Code and sentence.
#include "client/answer.h"

#include <array>
#include <string>

#include "base/text.h"
#include "wire/form.h"

namespace cmq::client {
namespace {

struct Outer {
    int code;
    Code meaning;
};
// The meaning of an outer number, unless its module number is in `modules`.
constexpr std::array outer_codes{
    Outer{4000, Code::invalid},   Outer{4100, Code::unauthenticated}, Outer{4400, Code::invalid},
    Outer{4410, Code::throttled}, Outer{4420, Code::throttled},       Outer{4430, Code::not_found},
    Outer{4440, Code::not_found}, Outer{4450, Code::throttled},       Outer{4460, Code::exists},
    Outer{4470, Code::invalid},   Outer{4480, Code::throttled},       Outer{4490, Code::exists},
    Outer{4500, Code::throttled}, Outer{4510, Code::invalid},         Outer{6000, Code::internal},
    Outer{6010, Code::partial},   Outer{6020, Code::not_found},       Outer{6040, Code::exists},
    Outer{6050, Code::invalid},   Outer{6070, Code::throttled},       Outer{7000, Code::empty},
};

struct Module {
    int module;
    Code meaning;
    std::string_view text;  // empty: the broker's own text is good enough
};
constexpr std::array modules{
    Module{10020, Code::invalid,
           "not a queue name: up to 80 letters, digits, '-' or '_'; may end in .fifo"},
    Module{10030, Code::unauthenticated,
           "the signature or its time was not accepted; check the secret key and the clock"},
    Module{10080, Code::unauthenticated, "the secret id is disabled, or has expired"},
    Module{10091, Code::disk_full, ""},
    Module{10092, Code::unavailable,
           "the broker has no leader or is stopping; try again, or see what to do: cmq doctor"},
    Module{10093, Code::unknown_outcome, "the outcome is unknown, it may have been done"},
    Module{10094, Code::unavailable,
           "a node is missing and `copies: all` is set; see: cmq cluster status"},
    Module{10100, Code::not_found, "queue does not exist"},
    Module{10120, Code::invalid, "a message body cannot be empty"},
    Module{10200, Code::empty, "no message"},
    Module{10210, Code::exists, "a queue of that name exists already"},
    Module{10220, Code::throttled, "the limit of queues is reached"},
    Module{10230, Code::invalid,
           "the body is larger than the queue allows; up to 1 MiB: cmq queue set QUEUE "
           "--max-message-size 1MiB"},
    Module{10240, Code::throttled, "the queue is full"},
    Module{10250, Code::throttled, "too many requests or bytes under way; try again later"},
    Module{10260, Code::not_found, "the receipt handle is not valid (used, or its time is up)"},
    Module{10270, Code::unauthenticated, "the secret id is not known to the broker"},
    Module{10430, Code::invalid, ""},
    Module{10450, Code::unauthenticated, "the secret id is not known to the broker"},
    Module{10460, Code::throttled, "too many control actions a second; slow down"},
    Module{10461, Code::forbidden, "this key may not do that"},
    Module{10470, Code::exists, "a subscription of that name exists already"},
    Module{10480, Code::throttled, "the topic's limit of subscriptions is reached"},
    Module{10540, Code::exists, "the topic has subscriptions; delete them first"},
    Module{10550, Code::exists, "a topic of that name exists already"},
    Module{10560, Code::not_found, "subscription does not exist"},
    Module{10590, Code::invalid,
           "not a topic name: up to 256 letters, digits, '-' or '_'; may end in .fifo"},
    Module{10600, Code::not_found, "topic does not exist"},
    Module{10610, Code::throttled, "the limit of topics is reached"},
    Module{
        10620, Code::invalid,
        "not a subscription name: a letter, then up to 63 letters, digits, '-' or '_'; not fifo"},
    Module{10630, Code::forbidden,
           "this broker does not push to private or local addresses; push.private_networks in its "
           "cmq.yaml allows them after a restart"},
    Module{10650, Code::not_found, "nobody subscribes to the topic, so nothing was stored"},
    Module{
        10730, Code::not_found,
        "it passes no subscription's tags, binding keys or filter policy, so nothing was stored"},
    Module{10710, Code::invalid,
           "the topic filters by routing key, and a binding key is missing; # matches every key"},
    Module{10570, Code::invalid, "a URL has no blanks"},
    Module{10670, Code::invalid,
           "the queue keeps no deleted messages; `cmq queue set QUEUE --rewind 1h` changes that"},
    Module{10680, Code::invalid, "that time is not within the queue's rewind time"},
    Module{10681, Code::not_found,
           "no such message is waiting: it was handled already, has expired, or never existed"},
    Module{11000, Code::invalid, "this broker does not take requests about a cluster"},
    Module{11010, Code::not_found, "the cluster has no such node; see: cmq cluster status"},
    Module{11020, Code::exists, "the join token was used already; a new one: cmq cluster token"},
    Module{11021, Code::unauthenticated,
           "the join token has expired; a new one: cmq cluster token"},
    Module{11030, Code::throttled, "the limit of nodes is reached"},
    Module{11031, Code::exists, "the cluster uses a newer format than the cmq of that node knows"},
    Module{11040, Code::exists, "another change of the nodes is under way; try again"},
    Module{11041, Code::exists, "the last voter cannot be taken out"},
    Module{11042, Code::exists, "all copies that are left would lie in one zone"},
    Module{11043, Code::exists, "the node has not caught up, has no vote, or was drained"},
    Module{11044, Code::exists,
           "the node leads, and no other may take over: they were drained or have not caught up; "
           "restart one first"},
    Module{11070, Code::exists, ""},
    Module{11100, Code::unavailable, ""},
    Module{11151, Code::not_found, "the cluster has no such shard; see: cmq cluster status"},
    Module{11153, Code::unavailable, ""},
    Module{11155, Code::throttled, ""},
    Module{11080, Code::not_found, "schedule does not exist"},
    Module{11081, Code::exists, "a schedule of that name exists already"},
    Module{11060, Code::invalid,
           "its messages are not pushed: they go to a queue, or wait to be received"},
    Module{11050, Code::exists,
           "the deduplication id was used in the last 5 minutes for a message with another body or "
           "delay; give each message an id of its own"},
};

Code meaning_of(int code) {
    for (const auto& outer : outer_codes)
        if (outer.code == code) return outer.meaning;
    return Code::internal;
}

std::string numbered(std::string_view text, std::uint64_t number) {
    return printable(text) + " (" + std::to_string(number) + ')';
}

}  // namespace

Error error_of(int code, std::string_view message) {
    auto text = message;
    auto number = static_cast<std::uint64_t>(code);
    const auto end = message.find(')');
    if (message.starts_with('(') && end != message.npos) {
        if (const auto module = parse_digits(message.substr(1, end - 1))) {
            number = *module;
            text = message.substr(end + 1);
        }
    }
    constexpr std::string_view action = "action name ", missing = " is not existed";
    if (text.starts_with(action) && text.ends_with(missing)) {
        const auto name = text.substr(action.size(), text.size() - action.size() - missing.size());
        if (name.starts_with(protocol::namespace_guard))
            return {Code::invalid, numbered("--namespace needs a newer broker", number)};
        return {Code::invalid, numbered("unknown action \"" + std::string(name) + '"', number)};
    }
    constexpr std::string_view lacked = "lacked of required parameter ";
    if (text.starts_with(lacked))
        return {Code::invalid,
                numbered(std::string(text.substr(lacked.size())) + " is missing", number)};
    constexpr std::string_view forbidden = "no cam authentication: ";
    if (text.starts_with(forbidden))
        return {Code::forbidden, numbered(text.substr(forbidden.size()), number)};
    constexpr std::string_view too_large = "exceed maximum message size: ";
    if (text.starts_with(too_large))
        return {Code::invalid, numbered(std::string(text.substr(too_large.size())) +
                                            "; raise its --max-message-size",
                                        number)};
    constexpr std::string_view leaderless = "no leader, try again: ";
    if (text.starts_with(leaderless))
        return {Code::unavailable, numbered(std::string(text.substr(leaderless.size())) +
                                                "; see what to do: cmq doctor",
                                            number)};
    constexpr std::string_view general = "request parameters error: ";
    if (text.starts_with(general)) text.remove_prefix(general.size());
    if (const auto cause = text.find("the namespace has reached its quota of ");
        cause != text.npos && meaning_of(code) == Code::throttled)
        return {Code::throttled,
                numbered(std::string(text.substr(cause)) + "; see: cmq namespace show", number)};
    for (const auto& module : modules)
        if (static_cast<std::uint64_t>(module.module) == number)
            return {module.meaning, numbered(module.text.empty() ? text : module.text, number)};
    return {meaning_of(code), numbered(text.empty() ? "the broker refused" : text, number)};
}

}  // namespace cmq::client
