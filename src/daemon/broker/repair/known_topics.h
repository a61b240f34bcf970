// broker/repair/known_topics.h: what is known of topics and subscriptions when rows of them may be
// lost (broker/repair/mend.h).
#pragma once

#include <map>
#include <string>
#include <vector>

#include "broker/catalog/topics.h"
#include "broker/queue/queue.h"
#include "broker/repair/mend.h"

namespace cmq::broker {

class KnownTopics {
public:
    explicit KnownTopics(RowMap& rows);  // those that can be read

    const Subscription* subscription(QueueId id) const;
    const std::map<QueueId, Subscription>& subscriptions() const { return subscriptions_; }
    bool has_topic(QueueId id) const { return topics_.contains(id); }
    std::vector<QueueId> topics() const;

    /// Makes a lost subscription anew, without a filter or an endpoint: its messages wait to be
    /// received. If `format` allows it, it has no limits, as any might be lower than the lost ones.
    void restore(QueueId topic, QueueId subscription, FormatVersion format);
    void restore(QueueId topic);
    void drop(QueueId topic);  // with its subscriptions

    /// The subscriptions that would get what was published, as things stand.
    std::vector<QueueId> subscribers(QueueId topic, const LoggedSend& publish) const;

    void write(RowMap& rows) const;

private:
    std::map<QueueId, Routes> topics_;
    std::map<QueueId, std::uint64_t> published_;  // of the topics whose rows can be read
    std::map<QueueId, Subscription> subscriptions_;
};

}  // namespace cmq::broker
