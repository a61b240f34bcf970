#include "broker/repair/known_topics.h"

#include "api/limits.h"
#include "broker/catalog/confirmation.h"

namespace cmq::broker {

KnownTopics::KnownTopics(RowMap& rows) {
    for (const auto& row : rows.scan(Table::topic))
        if (const auto type = Topic::type_in(*row.value)) {
            topics_.try_emplace(QueueId{row.key.major}, *type);
            published_[QueueId{row.key.major}] = Topic::published_in(*row.value);
        }
    for (const auto& row : rows.scan(Table::subscription)) {
        const QueueId id{row.key.minor};
        auto& known = subscriptions_.try_emplace(id, row.key).first->second;
        if (!known.decode(*row.value)) {
            subscriptions_.erase(id);
            continue;
        }
        const auto type =
            known.filter.bindings.empty() ? FilterType::tags : FilterType::routing_key;
        topics_.try_emplace(known.topic(), type).first->second.add(id, known.filter);
    }
}

const Subscription* KnownTopics::subscription(QueueId id) const {
    const auto found = subscriptions_.find(id);
    return found == subscriptions_.end() ? nullptr : &found->second;
}

std::vector<QueueId> KnownTopics::topics() const {
    std::vector<QueueId> ids;
    for (const auto& [id, routes] : topics_) ids.push_back(id);
    return ids;
}

void KnownTopics::restore(QueueId topic) { topics_.try_emplace(topic, FilterType::tags); }

void KnownTopics::restore(QueueId topic, QueueId subscription, FormatVersion format) {
    restore(topic);
    auto& routes = topics_.at(topic);
    auto& restored = subscriptions_.try_emplace(subscription, Key{topic.value, subscription.value})
                         .first->second;
    if (routes.type() == FilterType::routing_key) restored.filter.bindings = {"#"};
    if (format >= format_20)
        restored.attributes.max_messages = restored.attributes.max_bytes = no_backlog_limit;
    routes.add(subscription, restored.filter);
}

void KnownTopics::drop(QueueId topic) {
    topics_.erase(topic);
    std::erase_if(subscriptions_, [&](const auto& each) { return each.second.topic() == topic; });
}

std::vector<QueueId> KnownTopics::subscribers(QueueId topic, const LoggedSend& publish) const {
    const auto found = topics_.find(topic);
    if (found == topics_.end()) return {};
    auto all =
        found->second.match({publish.routing_key, {publish.tags.begin(), publish.tags.end()}});
    std::erase_if(all, [this](QueueId id) {
        return subscriptions_.at(id).attributes.confirmation == confirmation::pending;
    });
    return all;
}

void KnownTopics::write(RowMap& rows) const {
    rows.drop(Table::topic);
    rows.drop(Table::subscription);
    for (const auto& [id, routes] : topics_) {
        Topic topic({id.value, 0}, routes.type());
        if (const auto count = published_.find(id); count != published_.end())
            topic.published = count->second;
        rows.put(Row{Table::topic, topic.key, topic.encoded()});
    }
    for (const auto& [id, each] : subscriptions_)
        rows.put(Row{Table::subscription, each.key, each.encoded()});
}

}  // namespace cmq::broker
