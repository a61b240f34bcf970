// broker/queue_role.h: what a Queue is used for. Its space and name determine that.
//
// An outbox holds the messages of one source on their way to one target, and its name says which:
//
//     >q:QUEUE>TARGET     >t:TOPIC.SUBSCRIPTION>TARGET     >n:SCHEDULE>TARGET
//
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
    topic,         // has a topic's name and settings
    subscription,  // the backlog of TOPIC.SUBSCRIPTION
    outbox,        // in the space of subscriptions
    transactions,  // the undecided messages of the queue with the same name
    ticket,        // the results of jobs; QUEUE#TICKET in the space of transactions
};
inline constexpr char ticket_separator = '#';

QueueRole queue_role_of(Namespace space, std::string_view name);

enum class OutboxSource : char {
    queue = 'q',
    subscription = 't',
    schedule = 'n',
    // Before version 16, these shared the outboxes of the first two.
    transactions = 'x',  // the dead letters among a queue's undecided transactions
    move = 'm',          // a drain or redrive of a queue or subscription
};

struct OutboxName {
    OutboxSource kind = OutboxSource::queue;
    std::string_view source{}, target{};

    std::string text() const;
    Kind source_kind() const;  // not for a schedule
};

/// The result points into `name`. Returns nothing unless `name` is that of an outbox.
std::optional<OutboxName> parse_outbox_name(Namespace space, std::string_view name);

}  // namespace cmq::broker
