// broker/queue_role.h: classifies a queue, by its namespace and name, as a client's queue or an
// internal one. One internal role is the outbox, which holds messages bound for another shard.
//
// An outbox's name has a letter for the kind of source, the source's name, and the target's name.
// For example, ">q:orders>failed" holds messages from the queue "orders" for the queue "failed".
// A subscription's outbox is ">t:TOPIC.SUBSCRIPTION>TARGET", and a schedule's ">n:SCHEDULE>TARGET".
// The target is a queue, or a subscription if its dead letters are being redriven to it.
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
    transactions,  // a queue's uncommitted transactional messages; named like that queue
    ticket,  // the results of a batch of jobs; named QUEUE#TICKET, in the transactions namespace
};
inline constexpr char ticket_separator = '#';

QueueRole queue_role_of(Namespace space, std::string_view name);

enum class OutboxSource : char {
    queue = 'q',
    subscription = 't',
    schedule = 'n',
    // Before format version 16, the next two kinds were recorded as `queue` or `subscription`.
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
