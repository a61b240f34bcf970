// broker/catalog/topics.h: topics and subscriptions, as far as they are more than queues.
//
// A topic is a queue that stores no messages: it has a name, attributes and a memory of dedupIds. A
// subscription is a queue, too: published messages wait there until they are delivered. Names,
// limits, leases and counts work as in all queues. Both lie in spaces that no key can name
// (broker/command.h), a subscription under the name "topic.subscription".
#pragma once

#include <map>
#include <set>
#include <utility>

#include "broker/catalog/backlog.h"
#include "broker/catalog/policy.h"
#include "broker/catalog/routes.h"
#include "broker/reply.h"
#include "broker/rows/flush.h"

namespace cmq::broker {

/// What a subscription has beyond the queue with the same id.
class Subscription final : public Record {
public:
    explicit Subscription(Key key_) : Record(Table::subscription, key_) {}

    QueueId topic() const { return QueueId{key.major}; }
    QueueId id() const { return QueueId{key.minor}; }
    std::string encoded() const override;
    bool decode(std::string_view bytes);

    /// Whether its messages are pushed to an endpoint, which happens outside of the state machine.
    bool is_pushed() const { return protocol != Protocol::pull && protocol != Protocol::queue; }

    bool wants_envelope() const {
        if (!attributes.confirmation.empty()) return content != Content::simplified;
        return protocol == Protocol::queue && content == Content::envelope;
    }
    void choose(Filter its_filter);  // sets `filter` and `policy`

    Protocol protocol = Protocol::pull;
    std::string address, secret;  // as in Endpoint
    Filter filter;
    std::optional<Policy> policy;  // that of the filter, parsed
    Retry retry = Retry::exponential_decay;
    Content content = Content::json;
    SubscriptionAttributes attributes;
    std::int64_t lifetime = 0;  // s without a renewal; 0: it stays
    Stamp renewed;
    Stamp move_at = Stamp::max();  // next attempt to move what waits for its queue; max: none
    Backlog backlog;
    std::uint64_t dropped = 0;  // messages dropped before its queue had a ledger
    std::string failure;        // what the endpoint answered last; empty: it took the message
    Stamp failed_at;            // when it first failed after its last success
    std::uint64_t delivered = 0, dead_lettered = 0;  // messages; since version 12
    OldSecret old_secret{};                          // since version 16
    std::vector<std::string> former_secrets{};       // oldest first; since version 17
};

/// What a topic has beyond the queue with the same id.
class Topic final : public Record {
public:
    Topic(Key key_, FilterType type) : Record(Table::topic, key_), routes(type) {}

    QueueId id() const { return QueueId{key.major}; }
    std::string encoded() const override;
    static std::optional<FilterType> type_in(std::string_view row);
    static std::uint64_t published_in(std::string_view row);  // of a row that has a type

    Routes routes;
    std::map<QueueId, Subscription> subscriptions;
    std::uint64_t published = 0;  // messages; since version 15
};

class Topics {
public:
    explicit Topics(Flush& flush) : flush_(flush) {}

    Topic* find(QueueId topic);
    Subscription* subscription(QueueId id);

    void create(QueueId topic, FilterType type);
    void remove(QueueId topic);  // must have no subscriptions
    /// The caller sets the other fields before the next flush begins.
    Subscription& subscribe(Topic& topic, QueueId id, Filter filter);
    void unsubscribe(QueueId id);
    void change(Subscription& subscription, Filter filter);
    void set_endpoint(Subscription& subscription, const Endpoint& to);  // but not its secret
    void renew(Subscription& subscription, Stamp now);
    void move_at(Subscription& subscription, Stamp time);
    void count_published(Topic& topic, std::uint64_t messages);
    void count_dropped(Subscription& subscription, std::uint64_t messages);
    void count_delivered(Subscription& subscription);
    void count_dead_letter(Subscription& subscription);
    Backlog& backlog_of(Subscription& subscription);  // to change it
    void note(Subscription& subscription, std::string_view failure, Stamp now);

    /// Ids of those that are pushed, or were until now, and changed since the last call.
    std::vector<QueueId> take_changed() { return std::exchange(changed_, {}); }
    void announce(QueueId id) { changed_.push_back(id); }  // as changed
    const std::map<QueueId, Subscription*>& all() const { return by_id_; }

    /// Returns the subscriptions, of any namespace, that deliver into a queue of this name.
    std::vector<Subscription*> delivering_to(const std::string& queue) const;

    Status load(Rows& rows);
    std::uint64_t hash(std::uint64_t seed) const;

private:
    Flush& flush_;
    std::map<QueueId, Topic> topics_;
    std::map<QueueId, Subscription*> by_id_;
    std::set<std::pair<std::string, QueueId>> by_target_;  // those that deliver into a queue
    std::vector<QueueId> changed_;
};

}  // namespace cmq::broker
