// broker/queue_role.h: the uses of a Queue object, which follow from its namespace and name.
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
    topic,         // holds the name and settings of a topic
    subscription,  // the backlog of TOPIC.SUBSCRIPTION
    outbox,        // messages for another shard; in the namespace of subscriptions
    transactions,  // the uncommitted transactional messages of the queue with the same name
    ticket,        // the results of jobs; named QUEUE#TICKET, in the namespace of transactions
};
inline constexpr char ticket_separator = '#';

QueueRole queue_role_of(Namespace space, std::string_view name);

enum class OutboxSource : char {
    queue = 'q',
    subscription = 't',
    schedule = 'n',
    // Before format 16, the next two kinds shared the outboxes of `queue` and `subscription`.
    transactions = 'x',  // the dead letters among a queue's undecided transactions
    move = 'm',          // a drain or redrive of a queue or subscription
};

struct OutboxName {
    OutboxSource kind = OutboxSource::queue;
    std::string_view source{}, target{};

    std::string text() const;
    Kind source_kind() const;  // must not be called if the source is a schedule
};

/// Splits an outbox's name into views of its source and target. Returns nothing for other names.
std::optional<OutboxName> parse_outbox_name(Namespace space, std::string_view name);

}  // namespace cmq::broker
