#include "broker/catalog/topics.h"

#include <algorithm>
#include <chrono>

#include "api/attributes.h"
#include "api/limits.h"
#include "base/hash.h"
#include "base/result.h"
#include "broker/rows/row_fields.h"

namespace cmq::broker {
namespace {

constexpr unsigned of_body_flag = 1, paths_flag = 2;  // of a policy, in the row of a subscription

tl::unexpected<Error> corrupt(const char* what, Key key) {
    return fail(Code::corrupt, std::string(what) + " row " + std::to_string(key.major) +
                                   " is not what was written");
}

}  // namespace

std::string Topic::encoded() const {
    std::string bytes;
    Encoder out(bytes);
    out.u8(byte_of(published > 0 ? shard_format : topic_format));
    out.u8(static_cast<std::uint8_t>(routes.type()));
    if (published > 0) out.varint(published);
    return bytes;
}

std::optional<FilterType> Topic::type_in(std::string_view row) {
    Decoder in(row);
    const auto version = in.u8();
    const FilterType type{in.u8()};
    const bool known = type == FilterType::tags || type == FilterType::routing_key;
    const bool has_count = version >= shard_format.value;
    if (has_count && in.varint() == 0) return std::nullopt;
    if (!can_read_row(version, has_count ? shard_format : topic_format) || !known || !in.done())
        return std::nullopt;
    return type;
}

std::uint64_t Topic::published_in(std::string_view row) {
    Decoder in(row.substr(2));
    return in.done() ? 0 : in.varint();
}

void Subscription::choose(Filter its_filter) {
    filter = std::move(its_filter);
    policy.reset();
    if (filter.policy.empty()) return;
    if (auto parsed = Policy::parse(filter.policy, filter.policy_of_body, syntax_of(filter)))
        policy = *std::move(parsed);
}

void binary_fields(auto& visit, MaybeConst<Subscription> auto& v) {
    visit(v.protocol, v.address, v.secret, v.lifetime);
    fixed_fields(visit, v.attributes);
    visit(v.renewed, v.move_at, v.dropped, v.filter.tags, v.filter.bindings, v.retry, v.content);
    visit(v.failure, v.failed_at, v.backlog);
    if (visit.version < sqs_format) return;
    visit(v.filter.policy);
    auto flags = static_cast<std::uint8_t>((v.filter.policy_of_body ? of_body_flag : 0U) |
                                           (v.filter.policy_has_paths ? paths_flag : 0U));
    visit.fixed(flags);
    visit.assume(v.filter.policy_of_body, (flags & of_body_flag) != 0);
    visit.assume(v.filter.policy_has_paths, (flags & paths_flag) != 0);
    visit.since(jobs_format, v.delivered, v.dead_lettered);
    tagged_fields(visit, subscription_table, v.attributes, visit.version);
    visit.since(ledger_format, v.old_secret.value, v.old_secret.expires);
    visit.since(successor_format, v.former_secrets);
}

std::string Subscription::encoded() const {
    const bool has_policy = !filter.policy.empty() || filter.policy_of_body;
    const bool lacks_limit =
        attributes.max_messages == no_backlog_limit || attributes.max_bytes == no_backlog_limit;
    const auto version = std::max({version_in(subscription_table, attributes),
                                   lacks_limit ? format_20 : topic_format,
                                   delivered + dead_lettered > 0 ? jobs_format : topic_format,
                                   has_policy ? sqs_format : topic_format,
                                   old_secret == OldSecret{} ? topic_format : ledger_format,
                                   former_secrets.empty() ? topic_format : successor_format,
                                   filter.policy_has_paths ? amazon_format : topic_format,
                                   content == Content::scf ? push_format : topic_format});
    return encode_row(version, *this);
}

bool Subscription::decode(std::string_view bytes) {
    if (!decode_row(bytes, std::max(format_20, subscription_table.newest()), *this)) return false;
    choose(filter);
    return policy.has_value() != filter.policy.empty();
}

Topic* Topics::find(QueueId topic) {
    const auto found = topics_.find(topic);
    return found == topics_.end() ? nullptr : &found->second;
}

Subscription* Topics::subscription(QueueId id) {
    const auto found = by_id_.find(id);
    return found == by_id_.end() ? nullptr : found->second;
}

void Topics::create(QueueId topic, FilterType type) {
    flush_.add(topics_.try_emplace(topic, Key{topic.value, 0}, type).first->second);
}

void Topics::remove(QueueId topic) {
    const auto found = topics_.find(topic);
    CMQ_CHECK(found != topics_.end() && found->second.subscriptions.empty());
    flush_.forget(found->second);
    topics_.erase(found);
}

Subscription& Topics::subscribe(Topic& topic, QueueId id, Filter filter) {
    const Key key{topic.id().value, id.value};
    auto& added = topic.subscriptions.try_emplace(id, key).first->second;
    added.choose(std::move(filter));
    topic.routes.add(id, added.filter);
    by_id_[id] = &added;
    flush_.add(added);
    changed_.push_back(id);
    return added;
}

void Topics::unsubscribe(QueueId id) {
    auto& leaving = *by_id_.at(id);
    auto& topic = topics_.at(leaving.topic());
    topic.routes.remove(id, leaving.filter);
    flush_.forget(leaving);
    by_id_.erase(id);
    by_target_.erase({leaving.address, id});
    changed_.push_back(id);
    topic.subscriptions.erase(id);
}

void Topics::change(Subscription& subscription, Filter filter) {
    changed_.push_back(subscription.id());
    auto& routes = topics_.at(subscription.topic()).routes;
    routes.remove(subscription.id(), subscription.filter);
    flush_.touch(subscription);
    subscription.choose(std::move(filter));
    routes.add(subscription.id(), subscription.filter);
}

void Topics::set_endpoint(Subscription& subscription, const Endpoint& to) {
    by_target_.erase({subscription.address, subscription.id()});
    subscription.protocol = to.protocol;
    subscription.address = to.address;
    if (to.protocol == Protocol::queue) by_target_.emplace(subscription.address, subscription.id());
}

std::vector<Subscription*> Topics::delivering_to(const std::string& queue) const {
    std::vector<Subscription*> found;
    for (auto at = by_target_.lower_bound({queue, {}});
         at != by_target_.end() && at->first == queue; ++at)
        found.push_back(by_id_.at(at->second));
    return found;
}

void Topics::renew(Subscription& subscription, Stamp now) {
    if (subscription.lifetime == 0) return;
    flush_.touch(subscription);
    subscription.renewed = now;
}

void Topics::move_at(Subscription& subscription, Stamp time) {
    if (subscription.move_at == time) return;
    flush_.touch(subscription);
    subscription.move_at = time;
}

void Topics::count_published(Topic& topic, std::uint64_t messages) {
    flush_.touch(topic);
    topic.published += messages;
}

void Topics::count_dropped(Subscription& subscription, std::uint64_t messages) {
    if (messages == 0) return;
    flush_.touch(subscription);
    subscription.dropped += messages;
}

void Topics::count_delivered(Subscription& subscription) {
    flush_.touch(subscription);
    ++subscription.delivered;
}

void Topics::count_dead_letter(Subscription& subscription) {
    flush_.touch(subscription);
    ++subscription.dead_lettered;
}

Backlog& Topics::backlog_of(Subscription& subscription) {
    flush_.touch(subscription);
    return subscription.backlog;
}

void Topics::note(Subscription& subscription, std::string_view failure, Stamp now) {
    if (subscription.failure == failure) return;
    flush_.touch(subscription);
    if (subscription.failure.empty()) subscription.failed_at = now;
    subscription.failure = failure;
}

Status Topics::load(Rows& rows) {
    for (const auto& row : rows.scan(Table::topic)) {
        const auto type = Topic::type_in(*row.value);
        if (!type) return corrupt("topic", row.key);
        const QueueId id{row.key.major};
        auto& topic = topics_.try_emplace(id, row.key, *type).first->second;
        topic.published = Topic::published_in(*row.value);
        flush_.loaded(topic);
    }
    for (const auto& row : rows.scan(Table::subscription)) {
        auto* topic = find(QueueId{row.key.major});
        if (!topic) return corrupt("subscription", row.key);
        const QueueId id{row.key.minor};
        auto& loaded = topic->subscriptions.try_emplace(id, row.key).first->second;
        if (!loaded.decode(*row.value)) return corrupt("subscription", row.key);
        topic->routes.add(id, loaded.filter);
        by_id_[id] = &loaded;
        if (loaded.protocol == Protocol::queue) by_target_.emplace(loaded.address, id);
        flush_.loaded(loaded);
    }
    return {};
}

std::uint64_t Topics::hash(std::uint64_t seed) const {
    for (const auto& [id, topic] : topics_) seed = xxh3(topic.encoded(), seed + id.value);
    for (const auto& [id, each] : by_id_) seed = xxh3(each->encoded(), seed + id.value);
    return seed;
}

}  // namespace cmq::broker
