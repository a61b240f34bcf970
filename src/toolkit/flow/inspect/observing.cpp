#include "flow/inspect/observing.h"

#include "api/limits.h"
#include "base/clock.h"
#include "base/text.h"
#include "cli/attributes.h"
#include "cli/errors.h"
#include "match/condition.h"

namespace cmq::cmd {
namespace {

constexpr std::chrono::seconds lifetime{300}, renewal_interval{60};

}  // namespace

Status look_through(client::Client& client, const std::string& queue, const std::string& phase,
                    std::uint64_t& next, const TakePeeked& take) {
    while (true) {
        const auto page = CMQ_TRY(
            explain(client, "look into", queue, client.peek(queue, {peeked_at_once, phase, next})));
        for (const auto& message : page.messages) {
            next = message.sequence + 1;
            if (!CMQ_TRY(take(message))) return {};
        }
        if (!page.next) return {};
        next = *page.next;
    }
}

Status sample_queue(client::Client& client, const std::string& queue, const std::string& phase,
                    std::uint64_t& next, const TakePeeked& take) {
    const auto take_own = [&](const client::PeekedMessage& message) -> Result<bool> {
        if (message.sequence >= broker::outbox_sequences) return false;
        next = message.sequence + 1;
        return take(message);
    };
    auto reached = next;
    CMQ_TRY(look_through(client, queue, phase, reached, take_own));
    if (reached < broker::outbox_sequences) next = reached;
    return {};
}

client::MessageAttributes origin_fields(const client::KnownMessage& message) {
    client::MessageAttributes fields;
    if (!message.origin) return fields;
    const auto& [from, reason, attempts] = expect::origin_keys;
    fields.emplace_back(from, message.origin->queue);
    fields.emplace_back(attempts, std::to_string(message.origin->receives));
    if (!message.origin->reason.empty()) fields.emplace_back(reason, message.origin->reason);
    return fields;
}

Status check_interval(std::chrono::milliseconds interval) {
    constexpr std::chrono::milliseconds shortest{100}, longest{std::chrono::days{1}};
    if (shortest <= interval && interval <= longest) return {};
    return fail(Code::invalid, "--interval must be from 100ms to 1d");
}

Result<LiveSubscription> LiveSubscription::begin(client::Client& client, const std::string& topic,
                                                 client::SubscribeOptions filter,
                                                 std::string_view prefix) {
    filter = CMQ_TRY(suited(client, topic, std::move(filter)));
    filter.lifetime = lifetime;
    LiveSubscription begun(topic, std::string(prefix) + std::to_string(random_number()));
    CMQ_TRY(explain(client, "subscribe to", topic,
                    client.topics().subscribe(topic, begun.name_, filter), Advice::create));
    return begun;
}

void LiveSubscription::renew(client::Client& client) {
    const auto now = std::chrono::steady_clock::now();
    if (now - renewed_ < renewal_interval) return;
    renewed_ = now;
    (void)client.topics().set_subscription(topic_, name_, {});  // the next request would fail, too
}

Status LiveSubscription::end(client::Client& client) const {
    const auto ended = client.topics().unsubscribe(topic_, name_);
    if (ended) return {};
    return fail_in("could not delete the temporary subscription, which expires in five minutes",
                   ended.error());
}

}  // namespace cmq::cmd
