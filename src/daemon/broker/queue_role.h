// broker/queue_role.h: tells from a Queue's namespace and name whether it is a client's queue or
// has an internal role. One such role is the outbox, which holds messages bound for another shard.
//
// An outbox's name has a letter for the kind of source, the source's name, and the target's name.
// For example, ">q:orders>failed" holds messages from the queue "orders" for the queue "failed".
// That of a subscription is ">t:TOPIC.SUBSCRIPTION>TARGET", and of a schedule ">n:SCHEDULE>TARGET".
// A target is a queue, or a subscription to which a dead letter returns.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "api/message.h"

namespace cmq::broker {

enum class QueueRole : std::uint8_t {
    queue,         // what clients call a queue
    topic,         // a message-less queue that stores the name and settings of a topic
    subscription,  // a subscription's undelivered messages; named TOPIC.SUBSCRIPTION
    outbox,        // holds messages bound for another shard; in the namespace of subscriptions
    transactions,  // the uncommitted transactional messages of the queue with the same name
    ticket,  // the results of a batch of jobs; named QUEUE#TICKET, in the transactions namespace
};
inline constexpr char ticket_separator = '#';

QueueRole queue_role_of(Namespace space, std::string_view name);

enum class OutboxSource : char {
    queue = 'q',
    subscription = 't',
    schedule = 'n',
    // Before format version 16, these two sources used the outboxes of `queue` and `subscription`.
    transactions = 'x',  // transactional messages that were never committed, and are dead-lettered
    move = 'm',          // messages that a drain or redrive moves out of a queue or subscription
};

struct OutboxName {
    OutboxSource kind = OutboxSource::queue;
    std::string_view source{}, target{};

    std::string text() const;
    Kind source_kind() const;  // must not be called if `kind` is OutboxSource::schedule
};

/// Parses the name of an outbox (a queue of messages for another shard); nothing for other names.
std::optional<OutboxName> parse_outbox_name(Namespace space, std::string_view name);

}  // namespace cmq::broker
