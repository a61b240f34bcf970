// Random publishes and subscriptions against the rules told with lists.
#include <doctest/doctest.h>

#include <deque>
#include <set>

#include "broker_in_memory.h"

namespace cmq::broker::test {
namespace {

using Ids = std::deque<std::uint64_t>;

/// Two queues, which come and go, and subscriptions that put into them or keep for themselves, or
/// are pushed and send their dead letters to a third queue.
class News : public Broker {
public:
    explicit News(std::uint64_t seed)
        : Broker({.backlog_messages_max = seed % 2 == 0 ? 20 : backlog_messages_capacity}),
          seed_(seed) {
        REQUIRE(apply(RaiseFormat{latest_format, {}}));
        REQUIRE(apply(CreateTopic{"news", {}, FilterType::tags}));
        REQUIRE(apply(CreateQueue{"dead", {}}));
    }

    void step() {
        const auto chance = draw(32);
        if (chance == 31) return delete_dead_letter_queue();
        if (chance == 30) return redrive_all();
        if (chance >= 20) return push();
        if (chance < 10) return publish();
        if (chance < 12) return subscribe();
        if (chance == 12) return unsubscribe();
        if (chance < 15) return create_or_delete(queue_names[draw(2)]);
        if (chance < 18) return consume();
        if (chance == 18) return restart();
        rest();
    }
    void compare() {
        for (const auto& [name, wanted] : queues_) CHECK(peek(space, name) == wanted);
        for (const auto& [name, subscription] : subscriptions_) {
            CHECK(peek(space_of(space, Kind::subscription), "news." + name) ==
                  subscription.waiting);
            const auto view = std::get<SubscriptionView>(
                *state->ask(Query{space, GetSubscription{"news", name}}, now));
            CHECK(view.delivered == subscription.delivered);
            CHECK(view.dead_lettered == subscription.dead_lettered);
            CHECK(view.dropped == 0);
        }
        std::deque<Dead> found;
        for (const auto& item : peek_items(space, "dead")) {
            REQUIRE(item.origin);
            found.push_back(
                {item.id.value, item.origin->queue, item.origin->receives, item.origin->reason});
        }
        CHECK(found == dead_);
    }

    std::uint64_t redriven = 0, refusals = 0;

private:
    struct Told {
        std::string to;
        std::set<std::string> tags;
        Ids waiting;
        std::uint32_t max_receives = 0;  // 0: it is not pushed
        std::uint32_t attempts = 0;      // with the first message that waits
        std::uint64_t delivered = 0, dead_lettered = 0;
    };
    struct Dead {
        std::uint64_t id = 0;
        std::string source;
        std::uint32_t attempts = 0;
        std::string reason;
        friend bool operator==(const Dead&, const Dead&) = default;
    };
    static constexpr std::array queue_names{"one", "two"};
    static constexpr std::array names{"a", "b", "c", "d"};
    static constexpr std::array all_tags{"x", "y", "z"};

    std::uint64_t draw(std::uint64_t below) {
        seed_ = seed_ * 6364136223846793005U + 1442695040888963407U;
        return (seed_ >> 33) % below;
    }
    std::set<std::string> some_tags() {
        std::set<std::string> tags;
        for (const auto* tag : all_tags)
            if (draw(3) == 0) tags.insert(tag);
        return tags;
    }

    void publish() {
        const auto tags = some_tags();
        const std::vector<std::string_view> bodies(1 + draw(3), "body");
        const auto sent = apply(Publish{"news", {}, {{}, {tags.begin(), tags.end()}}, bodies});
        const auto gets = [&](const Told& told) {
            const auto has = [&](const std::string& tag) { return tags.contains(tag); };
            return told.tags.empty() || std::ranges::any_of(told.tags, has);
        };
        const bool is_full = std::ranges::any_of(subscriptions_, [&](const auto& entry) {
            return gets(entry.second) &&
                   std::cmp_greater(entry.second.waiting.size() + bodies.size(),
                                    options.backlog_messages_max);
        });
        REQUIRE((refused(sent) == Reason::queue_full) == is_full);
        if (is_full) {
            ++refusals;
            return;
        }
        bool matches = false;
        const auto first = sent ? std::get<Sent>(*sent).first.value : 0;
        for (auto& [name, told] : subscriptions_) {
            if (!gets(told)) continue;
            matches = true;
            const auto queue = queues_.find(told.to);
            auto& where =
                queue != queues_.end() && told.waiting.empty() ? queue->second : told.waiting;
            for (std::size_t at = 0; at < bodies.size(); ++at) where.push_back(first + at);
            if (&where != &told.waiting) told.delivered += bodies.size();
        }
        CHECK(sent.has_value() == matches);
    }
    void subscribe() {
        const std::string name = names[draw(names.size())];
        const std::string to = draw(2) == 0 ? "" : queue_names[draw(2)];
        const auto tags = some_tags();
        Subscribe command;
        command.topic = "news";
        command.name = name;
        command.to = {to.empty() ? Protocol::pull : Protocol::queue, to, {}};
        command.tags = {tags.begin(), tags.end()};
        command.attributes.max_messages = no_backlog_limit;
        const auto max_receives = static_cast<std::uint32_t>(to.empty() ? draw(4) : 0);
        if (max_receives > 0) {
            command.to = {Protocol::http, "http://web/", {}};
            command.attributes.max_receives = max_receives;
            command.attributes.dead_letters = "dead";
        }
        const bool can = !subscriptions_.contains(name) && (to.empty() || queues_.contains(to));
        CHECK(apply(command).has_value() == can);
        if (can) subscriptions_[name] = {to, tags, {}, max_receives};
    }
    void unsubscribe() {
        const std::string name = names[draw(names.size())];
        CHECK(apply(Unsubscribe{"news", name}).has_value() == (subscriptions_.erase(name) == 1));
    }
    void create_or_delete(const std::string& name) {
        const bool is_there = queues_.erase(name) == 1;
        REQUIRE(apply(is_there ? Action{DeleteQueue{name}} : Action{CreateQueue{name, {}}}));
        if (!is_there) queues_[name] = {};
    }
    void consume() {
        const std::string name = queue_names[draw(2)];
        const auto received = apply(Receive{name, static_cast<std::uint32_t>(1 + draw(16))});
        CHECK(received.has_value() == (queues_.contains(name) && !queues_[name].empty()));
        if (!received) return;
        std::vector<std::uint64_t> handles;
        for (const auto& one : std::get<Received>(*received).deliveries) {
            CHECK(one.id.value == queues_[name].front());
            queues_[name].pop_front();
            handles.push_back(one.handle.value);
        }
        REQUIRE(apply(DeleteMessages{name, handles}));
    }
    Outcome in_subscriptions(Action action) {
        const auto own = std::exchange(space, space_of(space, Kind::subscription));
        auto outcome = apply(std::move(action));
        space = own;
        return outcome;
    }
    /// The endpoint takes messages up to the first that it refuses, for now or for good.
    void push() {
        const auto found = subscriptions_.find(names[draw(names.size())]);
        if (found == subscriptions_.end() || found->second.max_receives == 0) return;
        auto& told = found->second;
        const auto queue = "news." + found->first,
                   reason = "HTTP " + std::to_string(400 + draw(99));
        const auto received = in_subscriptions(Receive{queue, 4});
        REQUIRE(received.has_value() == !told.waiting.empty());
        if (!received) return;
        Settle outcome{queue, {}, {}, 0, draw(4) == 0 ? -1 : 0, {}};
        for (const auto& one : std::get<Received>(*received).deliveries) {
            if (outcome.failed != 0) {
                outcome.untried.push_back(one.handle.value);
                continue;
            }
            REQUIRE(one.id.value == told.waiting.front());
            CHECK(one.receives == ++told.attempts);
            if (draw(2) == 0) {
                outcome.delivered.push_back(one.handle.value);
                ++told.delivered;
            } else {
                outcome.failed = one.handle.value;
                outcome.failure = outcome.reason = reason;
                if (outcome.retry_after == 0 && told.attempts < told.max_receives) continue;
                dead_.push_back({one.id.value, queue, told.attempts, reason});
                ++told.dead_lettered;
            }
            told.waiting.pop_front();
            told.attempts = 0;
        }
        REQUIRE(in_subscriptions(outcome));
    }
    /// Dead letters go to whichever subscription has the name now; the others stay.
    void redrive_all() {
        const auto moved = apply(MoveMessages{"dead", {}, 0, 1'000});
        REQUIRE(moved);
        const auto count = std::erase_if(dead_, [this](const Dead& letter) {
            const auto found =
                subscriptions_.find(letter.source.substr(letter.source.find('.') + 1));
            if (found != subscriptions_.end()) found->second.waiting.push_back(letter.id);
            return found != subscriptions_.end();
        });
        CHECK(std::get<Moved>(*moved).count == count);
        CHECK(std::get<Moved>(*moved).left_alone == dead_.size());
        redriven += count;
    }
    void delete_dead_letter_queue() {
        const bool is_used = std::ranges::any_of(
            subscriptions_, [](const auto& entry) { return entry.second.max_receives > 0; });
        REQUIRE(apply(DeleteQueue{"dead"}).has_value() == !is_used);
        if (is_used) return;
        dead_.clear();
        REQUIRE(apply(CreateQueue{"dead", {}}));
    }
    /// What waits for a queue is tried again. Those that are due together go in order of their ids.
    void rest() {
        now += 10s;
        settle();
        std::map<std::uint64_t, Told*> in_order;
        for (auto& [name, told] : subscriptions_)
            in_order[state->find(space_of(space, Kind::subscription), "news." + name)->value] =
                &told;
        for (auto& [id, told] : in_order) {
            const auto queue = queues_.find(told->to);
            if (queue == queues_.end()) continue;
            queue->second.insert(queue->second.end(), told->waiting.begin(), told->waiting.end());
            told->delivered += told->waiting.size();
            told->waiting.clear();
        }
    }
    void restart() {
        flush();
        const auto hash = state->hash();
        REQUIRE(reload());
        CHECK(state->hash() == hash);
    }
    Ids peek(Namespace where, const std::string& queue) {
        Ids found;
        for (const auto& item : peek_items(where, queue)) found.push_back(item.id.value);
        return found;
    }
    std::vector<Peeked::Item> peek_items(Namespace where, const std::string& queue) {
        std::vector<Peeked::Item> found;
        for (std::optional<std::uint64_t> from = 0; from;) {
            Peek question{queue, {}, *from, 100};
            question.deleted = false;
            const auto page = state->ask(Query{where, question}, now);
            REQUIRE(page);
            for (const auto& item : std::get<Peeked>(*page).items) found.push_back(item);
            from = std::get<Peeked>(*page).next;
        }
        return found;
    }

    std::uint64_t seed_;
    std::map<std::string, Ids> queues_;
    std::map<std::string, Told> subscriptions_;
    std::deque<Dead> dead_;
};

}  // namespace

TEST_SUITE("unit/broker") {
    TEST_CASE("random publishes reach whom they match, in order, once, or become dead letters") {
        std::uint64_t redriven = 0, refusals = 0;
        for (std::uint64_t seed = 1; seed <= 20; ++seed) {
            CAPTURE(seed);
            News news(seed);
            for (int at = 0; at < 1'600; ++at) {
                CAPTURE(at);
                news.step();
                if (at % 10 == 0) news.compare();
            }
            redriven += news.redriven;
            refusals += news.refusals;
        }
        CHECK(redriven > 100);
        CHECK(refusals > 100);
    }
}

}  // namespace cmq::broker::test
