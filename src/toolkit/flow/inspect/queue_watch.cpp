#include "flow/inspect/queue_watch.h"

#include <algorithm>

#include "api/attributes.h"
#include "base/text.h"
#include "cli/errors.h"
#include "match/condition.h"

namespace cmq::cmd {

Status QueueWatch::start() {
    auto page = fetch();
    if (page) {
        first_page_ = *std::move(page);
        return {};
    }
    if (is_queue_missing(page.error())) options_.since_creation = true;
    return tl::unexpected(page.error());
}

Status QueueWatch::read(const TakePeeked& take) {
    const auto first = std::exchange(first_page_, {});
    if (first && !CMQ_TRY(deliver(*first, take))) return {};
    // The first answer fixes the end, or producers could keep this loop going for ever.
    for (std::optional<std::uint64_t> end;;) {
        const auto page = CMQ_TRY(explain(client_, "watch", queue_, fetch()));
        if (!end) end = page.end;
        if (!CMQ_TRY(deliver(page, take)) || page.next >= *end) return {};
    }
}

Result<client::Watched> QueueWatch::fetch() {
    auto page = client_.watch(queue_, options_);
    has_failed_ = !page;
    if (page) options_.cursor = page->cursor;
    if (page) position_ = page->next;
    return page;
}

/// A rewind may take the cursor below the sequence that was asked for.
Result<bool> QueueWatch::deliver(const client::Watched& page, const TakePeeked& take) const {
    for (const auto& message : page.messages)
        if (message.sequence >= options_.from && !CMQ_TRY(take(message))) return false;
    return true;
}

void QueueWatch::close() {
    if (options_.cursor.empty() || has_failed_) return;
    (void)client_.unwatch(queue_, std::exchange(options_.cursor, {}));  // else the watch expires
}

bool delivers_envelopes(client::Client& client, std::string_view topic,
                        const client::SubscriptionName& subscription) {
    if (!subscription.to.starts_with("queue:")) return false;
    const auto details = client.topics().subscription(topic, subscription.name);
    return details && details->content == "envelope";
}

std::string bare_body_warning(const std::string& subscription, const std::string& queue) {
    return printable(subscription + " has content envelope, but gives " + queue +
                     " a bare body, which SNS never would; use cmq publish --sns");
}

void EnvelopeWatch::start() {
    const client::SkippingFaults skipping(client_);
    is_on_ = client_.admin().is_development().value_or(false);
    compare();
}

/// Each queue costs a request, which must not slow down the watches that decide the verdict.
void EnvelopeWatch::poll() {
    if (SystemClock().steady() - read_at_ >= std::chrono::seconds{1}) read_all();
}

void EnvelopeWatch::read_all() {
    const client::SkippingFaults skipping(client_);
    for (auto& entry : targets_) {
        auto& target = entry.second;
        const auto count = [&target](const client::PeekedMessage& message) -> Result<bool> {
            ++target.counted;
            if (message.origin) return true;
            const auto is_of_sns = [](const auto& one) {
                return one.first == broker::notification_note;
            };
            if (expect::Body(message.body).payload())
                ++target.envelopes;
            else if (std::ranges::none_of(message.attributes, is_of_sns))
                ++target.bare;
            return true;
        };
        if (target.is_lost) continue;
        auto read = target.watch.is_started() ? Status{} : target.watch.start();
        if (read) read = target.watch.read(count);
        target.is_lost = !read && (target.watch.is_started() || !is_queue_missing(read.error()));
        // What was deleted before the watch began may have been envelopes.
        const auto arrived = std::max(target.watch.position(), target.counted);
        target.envelopes += arrived - std::exchange(target.counted, arrived);
    }
    read_at_ = SystemClock().steady();
}

/// The counts are read before the watches, so every delivery that they include has been seen.
void EnvelopeWatch::compare() {
    if (!is_on_) return;
    const client::SkippingFaults skipping(client_);
    const auto all = client_.topics().all_subscriptions("");
    if (!all) return;
    std::map<std::string, std::uint64_t> delivered;  // by queue
    std::map<std::string, std::string> queues;       // by subscription
    for (auto one : *all) {
        const auto full_name = one.name;
        const auto parts = broker::subscription_in(full_name);
        if (!parts || !one.counts) continue;
        one.name = parts->name;
        if (ignored_.contains(full_name) || ignored_.contains(std::string(parts->topic)) ||
            ignored_.contains(one.address) || !delivers_envelopes(client_, parts->topic, one))
            continue;
        targets_.try_emplace(one.address, Target{{client_, one.address}});
        delivered[one.address] += one.counts->delivered;
        if (one.counts->delivered > 0) queues[full_name] = one.address;
    }
    read_all();
    for (const auto& [subscription, queue] : queues)
        if (const auto& target = targets_.at(queue);
            !target.is_lost && target.bare > 0 &&
            delivered[queue] > target.delivered + target.envelopes)
            warnings_.insert(bare_body_warning(subscription, queue));
    for (auto& [queue, target] : targets_) {
        target.delivered = delivered[queue];
        target.envelopes = target.bare = 0;
    }
}

std::set<std::string> EnvelopeWatch::warnings() {
    compare();
    return warnings_;
}

void EnvelopeWatch::close() {
    const client::SkippingFaults skipping(client_);
    for (auto& entry : targets_) entry.second.watch.close();
}

}  // namespace cmq::cmd
