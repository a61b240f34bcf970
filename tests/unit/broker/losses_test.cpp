// A change that loses more than doing nothing must be announced (broker/apply/losses.h).
//
// A seed makes a queue "q" with jobs and transactions, a subscription "t.s", and their targets,
// some of which are full, paused, missing or failing. That state runs forward twice, with and
// without one random change. Consumers take all that they are offered, but let some first leases
// lapse.
//
// A second kind of seed makes chains of subscriptions and queues with bursts and pauses, and
// changes several of them at once, as a file does. Its consumers never fail, so it also shows
// whether a loss is announced as certain.
#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "api/attributes.h"
#include "broker/catalog/retry.h"
#include "broker/risks.h"
#include "broker/shards/owners.h"
#include "broker/shards/shard_view.h"
#include "broker_in_memory.h"
#include "tests/simulation/settings.h"

namespace cmq::broker::test {
namespace {

using std::chrono::seconds;
using LostIds = std::set<std::uint64_t>;

/// A setting or an action that declares a Risk.
struct Declared {
    enum Owner { queue, subscription, action } owner;
    std::string_view name;
    Risk risk;

    std::string title() const {
        constexpr std::array owners{"queue ", "subscription ", "action "};
        return owners.at(owner) + std::string(name);
    }
};

const std::vector<Declared>& all_declared() {
    static const auto all = [] {
        std::vector<Declared> found;
        const auto adder = [&found](Declared::Owner owner) {
            return [&found, owner](const auto& row) {
                found.push_back({owner, row.name, row.risk});
            };
        };
        queue_table.for_each(adder(Declared::queue));
        std::ranges::for_each(other_queue_settings, adder(Declared::queue));
        subscription_table.for_each(adder(Declared::subscription));
        std::ranges::for_each(other_subscription_settings, adder(Declared::subscription));
        found.push_back({Declared::action, "DeleteQueue", risk_of(DeleteQueue{})});
        found.push_back({Declared::action, "ClearQueue", risk_of(ClearQueue{"q", true})});
        found.push_back({Declared::action, "Unsubscribe", risk_of(Unsubscribe{})});
        return found;
    }();
    return all;
}

// Values that matter within an hour. Any other row gets values from its range, or a short text.
const std::map<std::string_view, std::vector<std::int64_t>> number_choices{
    {"visibilityTimeout", {5, 30, 400}},
    {"msgRetentionSeconds", {120, 600, 900, 1'500, forever}},
    {"rewindSeconds", {0, 100, 600}},
    {"maxMsgSize", {1'024, 65'536}},
    {"maxMsgHeapNum", {2, 5, 1'000}},
    {"maxMsgHeapBytes", {backlog_bytes.least, backlog_bytes.usual}},
    {"maxReceiveCount", {1, 2, 20}},
    {"maxTimeToLive", {0, 600}},
    {"delaySeconds", {0, 110, 590}},
    {"maxInFlight", {0, 1, 3}},
    {"maxMsgPerHour", {0, 4, 20, 600}},
    {"maxBurst", {0, 1, 20}},
    {"pauseSeconds", {0, 0, 100, 500, 1'000, forever}},
    {"retryDelaySeconds", {0, 20, 500}},
    {"maxRetryDelaySeconds", {500, 1'000}},
    {"parallel", {1, 8}}};
const std::map<std::string_view, std::vector<std::string_view>> text_choices{
    {"deadLetterQueueName", {"", "", "dead", "other"}},
    {"acceptedFindings", {"", "paused"}},
    {"headers", {"", "X-Token: 1"}},
    {"basicAuth", {"", "me:1"}},
    {"contentType", {"", "text/plain"}},
    {"snsConfirmation", {"", "pending"}},
    {"snsRedriveQueueName", {"", "spare", "nowhere"}},
    {"snsRetryDelays", {"", "1,end"}}};
const std::vector<Endpoint> endpoint_choices{{Protocol::pull, "", ""},
                                             {Protocol::queue, "q", ""},
                                             {Protocol::http, "http://a.test/", ""},
                                             {Protocol::queue, "other", ""},
                                             {Protocol::http, "http://b.test/", ""}};

/// What one run has lost.
struct LossTally {
    LostIds messages, at_once;  // the latter without a consumer, and before any time passed
    LostIds rewindable;         // These are what is left after the change,
    std::size_t tickets = 0;    // and so are these.
};

class LossWorld : Broker {
public:
    /// `theme` is a kind of loss, whose preconditions become more likely.
    LossWorld(std::uint64_t seed, unsigned theme) : random_(seed), theme_(theme) {
        CMQ_CHECK(apply(RaiseFormat{latest_format, {}}).has_value());
        create_targets();
        create_subscription();
        fill();
    }

    /// Returns a random change of `setting`, and sometimes of a second one of the same object.
    Action draw_change(const Declared& setting, bool may_add_second) {
        is_harmless = setting.risk.kinds() == 0;
        if (setting.name == "DeleteQueue") return DeleteQueue{"q"};
        if (setting.name == "ClearQueue") return ClearQueue{"q", one_in(2)};
        if (setting.name == "Unsubscribe") return Unsubscribe{"t", "s"};
        const auto& second = pick(all_declared());
        const bool has_second = may_add_second && second.owner == setting.owner;
        is_harmless &= !has_second || second.risk.kinds() == 0;
        const auto drawn = [&](auto command) {
            draw(command, setting.name);
            if (has_second) draw(command, second.name);
            return command;
        };
        if (setting.owner == Declared::subscription) return drawn(SetSubscription{"t", "s"});
        const auto* name = !may_add_second || !one_in(4) ? "q" : one_in(2) ? "dead" : "spare";
        return drawn(SetQueueAttributes{name, {}});
    }

    std::vector<PredictedLoss> announced(const Action& change) {
        const auto hash = state->hash();
        const auto answer = state->ask(peek_change({space, change}).value(), now);
        CMQ_CHECK(state->hash() == hash);
        return answer ? std::get<LossPeeked>(*answer).losses : std::vector<PredictedLoss>{};
    }

    /// Returns nothing if the change is refused.
    std::optional<LossTally> run(const std::optional<Action>& change) {
        const bool had_dead_letters =
            state->find(space, "q") && !view().attributes.dead_letters.empty();
        if (change && !apply(*change)) return std::nullopt;
        if (change) upset_endpoint(*change);
        lapsed_.clear();  // Each message may fail once more.
        settle();
        LossTally tally{{}, missing(), ids_in(space, "q", true)};
        if (const auto list = state->ask({space, ListTickets{"q"}}, now))
            tally.tickets = std::get<TicketList>(*list).tickets.size();
        // Limits apply at the next publish, which must pass every filter.
        (void)apply(Publish{
            "t", {}, {.tags = {"a"}, .attributes = {{"colour", "red"}}}, {R"({"colour": "red"})"}});
        // It is at rest once no consumer has got anything for longer than any timer runs.
        for (auto end = now + 1h; now < end;) {
            const auto taken = consumed_.size() + lapsed_.size();
            work();
            if (consumed_.size() + lapsed_.size() > taken) end = now + 1h;
            const auto counts = state->counts();
            const auto due = state->next_due();
            if (!due || counts.ready + counts.in_flight + counts.delayed == 0) break;
            now = std::max(*due, now + 1s);
        }
        // Whatever still waits is held back for good, and its time runs out.
        now += 72h;
        settle();
        tally.messages = missing();
        // A job that fails the attempts which its sender allowed has ended as that sender wished.
        if (!had_dead_letters)
            std::erase_if(tally.messages,
                          [this](auto id) { return jobs_.contains(id) && lapsed_.contains(id); });
        return tally;
    }

    bool is_harmless = false;  // The change names only settings that are declared so.

private:
    bool one_in(std::uint64_t count) { return random_() % count == 0; }
    bool is_about(unsigned kinds) const { return (theme_ & kinds) != 0; }
    template <class Choice>
    const Choice& pick(const std::vector<Choice>& choices) {
        return choices[random_() % choices.size()];
    }
    std::int64_t number(const std::vector<std::int64_t>& choices) { return pick(choices); }
    Namespace hidden(Kind kind) const { return space_of(space, kind); }
    Outcome apply_in(Namespace where, Action action) {
        const auto own = std::exchange(space, where);
        auto outcome = apply(std::move(action));
        space = own;
        return outcome;
    }

    void draw_row(const auto& table, auto& changes, std::string_view name) {
        table.for_each([&](const auto& row) {
            if (row.name != name) return;
            if constexpr (requires { row.range; }) {
                changes.*row.change = number_choices.contains(name)
                                          ? pick(number_choices.at(name))
                                          : number({row.range.least, row.range.most});
            } else if constexpr (requires { row.secrecy; }) {
                changes.*row.change =
                    text_choices.contains(name) ? pick(text_choices.at(name)) : "text";
            } else {
                changes.*row.change = one_in(2);
            }
        });
        if (name == "deadLetterQueueName" && changes.dead_letters != "")
            changes.max_receives = pick(number_choices.at("maxReceiveCount"));
    }
    void draw(SetQueueAttributes& command, std::string_view name) {
        auto& changes = command.attributes;
        changes.any_range = true;
        draw_row(queue_table, changes, name);
        if (name == "firstQueryInterval") changes.query_interval = number({20, 300});
        if (name == "maxQueryCount") changes.max_queries = number({1, 3, 15});
        if (name == "labels") changes.labels = {{"team", "a"}};
    }
    void draw(SetSubscription& command, std::string_view name) {
        draw_row(subscription_table, command.attributes, name);
        if (name == "endpoint") command.to = pick(endpoint_choices);
        if (name == "notifyStrategy")
            command.retry = one_in(2) ? Retry::backoff : Retry::exponential_decay;
        if (name == "notifyContentFormat") command.content = Content::simplified;
        if (name == "secret") command.secret = "third";
        if (name == "keepOldSecretSeconds") command.keep_old_secret = 0;
        if (name == "filterTag") command.tags = {{"a"}};
        if (name == "bindingKey") command.bindings = {{"a.#"}};
        if (name == "filterPolicy") command.policy = R"({"colour": ["red"]})";
        if (name == "filterBody") command.policy_of_body = true;
    }
    /// Sets each of `names` at random, or leaves it. The broker refuses what does not fit together.
    template <class Change>
    void vary(const Change& empty, std::initializer_list<std::string_view> names) {
        for (const auto name : names) {
            if (one_in(3)) continue;
            auto command = empty;
            draw(command, name);
            (void)apply(command);
        }
    }

    /// A target that nobody empties keeps what it has; "other" may also let it expire.
    void create_targets() {
        for (const auto* name : {"q", "dead", "other", "spare"})
            CMQ_CHECK(
                apply(CreateQueue{name, {.retention = forever, .any_range = true}}).has_value());
        for (const auto* name : {"dead", "other"}) {
            if (!one_in(3)) continue;
            (void)apply(Send{name, 0, {}, {"It fills the queue."}});
            (void)apply(SetQueueAttributes{
                name, {.max_messages = number({1, 3}), .any_range = true, .pause = forever}});
        }
        if (one_in(3)) (void)apply(SetQueueAttributes{"other", {.max_message_bytes = 1'024}});
        if (is_about(Loss::tickets | Loss::given_up) || one_in(3)) (void)set({.results = true});
        const SetQueueAttributes empty{"q", {}};
        vary(empty, {"msgRetentionSeconds", "rewindSeconds", "visibilityTimeout", "maxQueryCount",
                     "firstQueryInterval", "deadLetterQueueName", "maxTimeToLive"});
        if (one_in(2)) vary(empty, {"maxMsgPerHour", "maxBurst"});
        if (one_in(2)) vary(empty, {"retryDelaySeconds", "sqsRedrive"});
        if (one_in(3)) vary(empty, {"maxMsgHeapNum", "maxInFlight", "delaySeconds"});
        if (is_about(Loss::undeliverable)) vary(empty, {"maxMsgSize", "sqsSizes"});
    }

    void create_subscription() {
        const auto to = endpoint_choices.at(is_about(Loss::given_up)        ? 2
                                            : is_about(Loss::undeliverable) ? 1
                                                                            : random_() % 3);
        CMQ_CHECK(
            apply(CreateTopic{"t", {.max_message_bytes = max_message_bytes.most}}).has_value());
        CMQ_CHECK(apply(Subscribe{"t", "s", to, {}, {}, 0, {.retention = forever}}).has_value());
        const SetSubscription empty{"t", "s"};
        vary(empty, {"msgRetentionSeconds", "snsRules", "snsRedriveQueueName", "parallel"});
        if (one_in(2)) vary(empty, {"deadLetterQueueName"});
        if (one_in(2)) vary(empty, {"maxMsgPerHour", "maxBurst"});
        if (to.protocol != Protocol::http) return;
        vary(empty, {"final4xx", "notifyStrategy"});
        (void)apply(SetSubscription{.topic = "t", .name = "s", .secret = "first"});
        (void)apply(SetSubscription{
            .topic = "t", .name = "s", .secret = "second", .keep_old_secret = 9'999});
        if (one_in(3)) return;
        status_ = one_in(2) ? "401" : "503";
        recovers_ = Stamp::max();
    }

    void add_messages() {
        static const std::string large(2'000, 'x'), huge(400'000, 'x');
        const auto note = [this](const Outcome& outcome) {
            if (outcome) accepted_.insert(std::get<Sent>(*outcome).first.value);
            return outcome.has_value();
        };
        for (auto left = random_() % 4; left > 0; --left) note(send());
        if (one_in(6)) note(send("later", 100));
        if (is_about(Loss::transactions) || one_in(6))
            note(apply_in(hidden(Kind::transaction), Send{"q", 0, {}, {"undecided"}}));
        if (one_in(2)) {
            Send job{"q", 0, {}, {"job"}};
            job.ticket = one_in(3) ? "0123456789abcdef0123456789abcdef" : "batch";
            job.attempts = 1;
            if (is_ticket_name(job.ticket)) job.first_job = named_jobs_ + 1;
            if (note(apply(job))) {
                jobs_.insert(*accepted_.rbegin());
                if (job.first_job > 0) ++named_jobs_;
            }
        }
        for (auto left = 1 + random_() % 3; left > 0; --left) {
            Publish publish{"t", {}, {}, {"news"}};
            if (one_in(3)) publish.bodies = {is_about(Loss::overflow) ? huge : large};
            if (publish.has_envelope = one_in(2); publish.has_envelope)
                publish.bodies.push_back("envelope");
            note(apply(publish));
        }
    }

    void fill() {
        add_messages();
        work();  // From here on the broker knows whether the endpoint fails.
        if (one_in(2)) vary(SetSubscription{"t", "s"}, {"pauseSeconds"});
        if (is_about(Loss::undeliverable) && one_in(2))
            (void)apply(SetSubscription{"t", "s", {}, {}, {}, {.pause = forever}});
        if (one_in(3)) vary(SetQueueAttributes{"q", {}}, {"pauseSeconds"});
        if (is_about(Loss::undeliverable)) {
            if (one_in(3)) (void)apply(DeleteQueue{"q"});
            if (one_in(3)) (void)set({.max_message_bytes = 1'024});
        }
        if (one_in(3)) (void)apply(DeleteQueue{"dead"});  // Only a redrive policy allows that.
        for (int round = 0; round < 3; ++round) {
            now += seconds{number({7, 53, 211})};
            settle();
            if (one_in(4)) work();
            add_messages();
        }
        now += 3s;
        settle();
        if (recovers_ == Stamp::max()) recovers_ = now + seconds{number({100, 400, 1'200})};
        decides_ = now + seconds{number({0, 250, 900})};
    }

    /// A push that looks different ends an outage, or is bad luck where attempts are few.
    void upset_endpoint(const Action& change) {
        const auto* set = std::get_if<SetSubscription>(&change);
        if (set == nullptr) return;
        const auto& its = set->attributes;
        const auto before = target_;
        follow_target();
        const bool differs =
            before.address != target_.address || set->secret || before.content != target_.content ||
            set->keep_old_secret ||
            !(its.headers.value_or("").empty() && its.basic_auth.value_or("").empty() &&
              its.content_type.value_or("").empty());
        if (!differs) return;
        const bool gives_up_soon = target_.final_4xx || target_.retry == Retry::backoff;
        recovers_ = gives_up_soon ? now + 100s : now;
        status_ = "401";
    }

    void follow_target() {
        for (auto& target : state->take_push_changes()) target_ = std::move(target);
    }
    /// Returns what the queue offers, without a log entry if it has nothing.
    std::vector<Delivery> offered(Namespace where, std::string_view name, std::uint32_t count) {
        const auto id = state->find(where, name);
        if (!id || state->ready(*id) == 0) return {};
        const auto outcome = apply_in(where, Receive{name, count});
        return outcome ? std::get<Received>(*outcome).deliveries : std::vector<Delivery>{};
    }
    bool consume_from(Namespace where, std::string_view name, bool is_flaky) {
        const auto taken = offered(where, name, 16);
        for (const auto& message : taken) {
            if (is_flaky && message.id.value % 3 == 0 && lapsed_.insert(message.id.value).second)
                continue;
            (void)apply_in(where, DeleteMessages{name, {message.handle.value}});
            consumed_.insert(message.id.value);
        }
        return !taken.empty();
    }
    /// Does what push/push.cpp does.
    bool push() {
        if (target_.confirmation == "pending") return false;
        const auto taken = offered(hidden(Kind::subscription), "t.s", 1);
        if (taken.empty()) return false;
        const auto& message = taken.front();
        const auto failure = "answered with HTTP status " + status_;
        Settle outcome{"t.s", {}, {}, 0, 0, {}};
        if (now >= recovers_) {
            outcome.delivered = {message.handle.value};
            consumed_.insert(message.id.value);
        } else {
            auto pause = target_.retry_delays.empty()
                             ? retry_after(target_.retry, message.receives, message.id, target_.id)
                             : listed_retry_after(target_.retry_delays, message.receives);
            if (!pause && target_.has_dead_letters) pause = 20s;
            const bool is_final = !pause || (target_.final_4xx && status_ == "401");
            outcome = {"t.s",  {}, {}, message.handle.value, is_final ? -1 : pause->count(),
                       failure};
        }
        CMQ_CHECK(apply_in(hidden(Kind::subscription), outcome).has_value());
        return true;
    }
    /// Does all that can be done at this moment.
    void work() {
        follow_target();
        for (bool is_busy = true; is_busy;) {
            settle();
            for (const auto& asked : offered(hidden(Kind::transaction), "q", 16))
                if (now >= decides_) (void)apply(EndTransactions{"q", {asked.id.value}});
            is_busy = consume_from(space, "q", true);
            for (const auto* name : {"dead", "other", "spare"})
                is_busy |= consume_from(space, name, false);
            if (target_.protocol == Protocol::http) is_busy |= push();
            if (is_pulled()) is_busy |= consume_from(hidden(Kind::subscription), "t.s", true);
        }
    }
    bool is_pulled() {
        const auto id = state->find(hidden(Kind::subscription), "t.s");
        if (!id || target_.protocol == Protocol::http || state->ready(*id) == 0) return false;
        const auto view = state->ask({space, GetSubscription{"t", "s"}}, now);
        return std::get<SubscriptionView>(view.value()).protocol == Protocol::pull;
    }

    LostIds ids_in(Namespace where, std::string_view name, bool wants_deleted) {
        LostIds found;
        if (const auto page = state->ask({where, Peek{name, {}, 0, 100, wants_deleted}}, now))
            for (const auto& item : std::get<Peeked>(*page).items)
                if ((item.phase == Phase::deleted) == wants_deleted) found.insert(item.id.value);
        return found;
    }
    /// Returns the accepted messages that nobody has consumed and no queue has.
    LostIds missing() {
        auto kept = consumed_;
        for (const auto* name : {"q", "dead", "other", "spare"})
            kept.merge(ids_in(space, name, false));
        kept.merge(ids_in(hidden(Kind::subscription), "t.s", false));
        kept.merge(ids_in(hidden(Kind::transaction), "q", false));
        auto lost = accepted_;
        std::erase_if(lost, [&kept](auto id) { return kept.contains(id); });
        return lost;
    }

    std::mt19937_64 random_;
    unsigned theme_;
    LostIds accepted_, jobs_, consumed_, lapsed_;
    std::uint64_t named_jobs_ = 0;
    PushTarget target_{};
    std::string status_;
    Stamp recovers_{}, decides_ = Stamp::max();
};

/// One seed: a state, a change, and what the broker says about it.
class LossTrial {
public:
    LossTrial(std::uint64_t seed, const Declared& setting, unsigned theme, bool may_add_second)
        : seed_(seed),
          theme_(theme),
          world_(seed, theme),
          change_(world_.draw_change(setting, may_add_second)),
          announced_(world_.announced(change_)) {}

    const std::vector<PredictedLoss>& announced() const { return announced_; }
    bool is_harmless() const { return world_.is_harmless; }

    /// Runs both futures. Returns false if the broker refuses the change.
    bool run() {
        const auto with = world_.run(change_);
        if (!with) return false;
        with_ = *with;
        without_ = LossWorld(seed_, theme_).run(std::nullopt).value();
        return true;
    }
    /// Whether some message is lost only with the change.
    bool loses_more() const { return !std::ranges::includes(without_.messages, with_.messages); }

    /// Returns what `losses` fail to announce; empty if nothing.
    std::string omission_in(const std::vector<PredictedLoss>& losses) const {
        std::set<std::string> kinds, certain;
        for (const auto& loss : losses) {
            const bool is_apart = loss.kind == "history" || loss.kind == "tickets";
            kinds.insert(is_apart ? loss.kind : "messages");
            if (loss.is_certain) certain.insert(is_apart ? loss.kind : "messages");
        }
        if (!std::ranges::includes(with_.rewindable, without_.rewindable) &&
            !certain.contains("history") && !certain.contains("messages"))
            return "deleted messages are gone";
        if (with_.tickets < without_.tickets && !certain.contains("tickets"))
            return "tickets are gone";
        if (with_.at_once != without_.at_once && !certain.contains("messages"))
            return "messages are gone at once";
        if (loses_more() && !kinds.contains("messages"))
            return "other messages are lost: " + std::to_string(with_.messages.size()) +
                   " instead of " + std::to_string(without_.messages.size());
        const auto dropped = with_.messages.size() - without_.at_once.size();
        for (const auto& loss : losses)  // An endpoint may recover, and tickets may be renewed.
            if (drops_stored(loss) && loss.kind != "tickets" && loss.kind != "givenUp" &&
                loss.count > dropped + 1)  // The message that fills a queue has no id here.
                return "not so many are lost: " + loss.text;
        return {};
    }

private:
    std::uint64_t seed_;
    unsigned theme_;
    LossWorld world_;
    Action change_;
    std::vector<PredictedLoss> announced_;
    LossTally with_, without_;
};

/// Returns what the broker would announce if `setting` did not declare `kind`.
std::vector<PredictedLoss> masked(std::vector<PredictedLoss> losses, std::string_view setting,
                                  std::string_view kind) {
    std::erase_if(losses, [&](const auto& loss) {
        return loss.kind == kind && loss.settings.size() == 1 && loss.settings[0] == setting;
    });
    return losses;
}

/// Where the search for rare cases begins. It only saves time: the test names a seed that it took
/// long to find.
const std::map<std::string, std::uint64_t> first_seeds{
    {"action ClearQueue history", 657},
    {"action DeleteQueue history", 657},
    {"action DeleteQueue late", 2183},
    {"queue deadLetterQueueName expiry", 527},
    {"queue deadLetterQueueName late", 378},
    {"queue delaySeconds late", 73},
    {"queue maxInFlight late", 45},
    {"queue maxMsgHeapNum late", 327},
    {"queue maxRetryDelaySeconds late", 1290},
    {"queue maxTimeToLive expiry", 931},
    {"queue maxTimeToLive late", 353},
    {"queue sqsRedrive late", 874},
    {"queue sqsSizes undeliverable", 58},
    {"subscription basicAuth givenUp", 42},
    {"subscription contentType givenUp", 42},
    {"subscription deadLetterQueueName expiry", 411},
    {"subscription deadLetterQueueName late", 100},
    {"subscription endpoint expiry", 943},
    {"subscription headers givenUp", 42},
    {"subscription maxBurst givenUp", 367},
    {"subscription maxBurst late", 401},
    {"subscription maxMsgPerHour givenUp", 96},
    {"subscription maxReceiveCount givenUp", 351},
    {"subscription parallel givenUp", 92},
    {"subscription pauseSeconds givenUp", 267},
    {"subscription pauseSeconds late", 327},
    {"subscription pauseSeconds undeliverable", 881},
    {"subscription snsRedriveQueueName expiry", 943},
    {"subscription snsRedriveQueueName late", 138},
    {"subscription snsRedriveQueueName undeliverable", 1267},
    {"subscription snsRules undeliverable", 1512},
};

/// Returns a seed from `first` on that fails without this declaration; 0 if there is none.
std::uint64_t seed_that_needs(const Declared& setting, std::size_t kind, std::uint64_t first) {
    for (std::uint64_t seed = first; seed < first + 5'000; ++seed) {
        LossTrial trial(seed, setting, 1U << kind, false);
        const auto rest = masked(trial.announced(), setting.name, loss_names.at(kind));
        if (rest.size() < trial.announced().size() && trial.run() &&
            trial.omission_in(trial.announced()).empty() && !trial.omission_in(rest).empty())
            return seed;
    }
    return 0;
}

/// The subscriptions "t.a" and "t.b" deliver to the queues "q" and "r", whose dead letters may go
/// to "dead". A file may add the queue "fresh".
class ChainWorld : Broker {
public:
    struct Losses {
        std::uint64_t all = 0;
        std::uint64_t in_place = 0;  // in the queue or subscription that had them at the change
    };

    explicit ChainWorld(std::uint64_t seed) : random_(seed) {
        CMQ_CHECK(apply(RaiseFormat{latest_format, {}}).has_value());
        CMQ_CHECK(apply(CreateTopic{"t", {}}).has_value());
        for (const auto* name : {"dead", "q", "r"})
            CMQ_CHECK(apply(CreateQueue{name, drawn_queue(name, 2)}).has_value());
        for (const auto* name : {"a", "b"}) {
            const Endpoint to{Protocol::queue, *name == 'a' || one_in(4) ? "q" : "r", ""};
            CMQ_CHECK(
                apply(Subscribe{"t", name, to, {name}, {}, 0, {.retention = 900}}).has_value());
            (void)apply(drawn_subscription(name, 3));
        }
        if (one_in(3)) (void)apply(SetSubscription{"t", "a", {}, {}, {}, {.pause = 100}});
        if (one_in(8)) (void)apply(DeleteQueue{"r"});
        for (int round = 0; round < 3; ++round) {
            publish();
            if (one_in(2)) work();  // This uses up bursts.
            now += seconds{number({1, 7, 23})};
            settle();
        }
    }

    /// Returns steps in the order of `cmq apply`. Unlike a real file, they can also pause.
    std::vector<Action> draw_file() {
        std::vector<Action> file;
        const bool adds_queue = one_in(3);
        if (adds_queue) file.emplace_back(CreateQueue{"fresh", drawn_queue("fresh", 2)});
        for (const auto* name : {"dead", "q", "r"}) {
            if (!state->find(space, name))
                file.emplace_back(CreateQueue{name, drawn_queue(name, 2)});
            else if (one_in(2))
                file.emplace_back(SetQueueAttributes{name, drawn_queue(name, 4)});
        }
        for (const auto* name : {"a", "b"}) {
            auto change = one_in(3) ? drawn_subscription(name, 3) : SetSubscription{"t", name};
            if (one_in(3))
                change.to = {Protocol::queue, adds_queue ? "fresh" : one_in(2) ? "q" : "r", ""};
            file.emplace_back(change);
        }
        for (auto& step : file)
            if (auto* set = std::get_if<SetQueueAttributes>(&step); set && one_in(3))
                set->attributes.pause = number({0, 100, 500, 1'000, forever});
        return file;
    }

    /// Asks about each step before any has run, and declares the queues of the earlier ones.
    std::vector<PredictedLoss> announced(const std::vector<Action>& file) {
        std::vector<PredictedLoss> losses;
        std::vector<std::string> declared;
        const auto hash = state->hash();
        for (const auto& step : file) {
            if (const auto* create = std::get_if<CreateQueue>(&step)) {
                const SetQueueAttributes same{create->queue, create->attributes};
                encode(Command{space, same}, declared.emplace_back());
                continue;
            }
            const auto answer = state->ask(peek_change({space, step}, declared).value(), now);
            const auto* set = std::get_if<SetQueueAttributes>(&step);
            for (auto loss : std::get<LossPeeked>(answer.value()).losses) {
                // A later step may still save what a queue's step does to its subscriptions.
                if (set && changes_feeder(file, set->queue) &&
                    loss.text.find("its subscriptions") != std::string::npos)
                    loss.count = 0;
                losses.push_back(std::move(loss));
            }
            if (set) encode(Command{space, step}, declared.emplace_back());
        }
        CMQ_CHECK(state->hash() == hash);
        return losses;
    }

    /// Returns nothing if a step is refused.
    std::optional<Losses> run(const std::vector<Action>& file) {
        const auto all = ids_in({"dead", "q", "r", "t.a", "t.b"}), queued = ids_in({"q", "r"});
        const auto early = dropped();
        for (const auto& step : file)
            if (!apply(step)) return std::nullopt;
        is_plain = !file.empty() && has_plain_chains();
        // It is at rest once no consumer has got anything for longer than any timer runs.
        for (auto end = now + 1'600s; now < end;) {
            const auto taken = consumed_.size();
            work();
            if (consumed_.size() > taken) end = now + 1'600s;
            const auto counts = state->counts();
            if (counts.ready + counts.delayed == 0) break;
            now = std::clamp(state->next_due().value_or(end), now + 1ms, end);
        }
        now += 5 * 24h;  // Whatever still waits is held back for good, and its time runs out.
        settle();
        consumed_.merge(ids_in({"dead", "q", "r", "fresh", "t.a", "t.b"}));
        const auto count_lost = [this](const LostIds& some) {
            return static_cast<std::uint64_t>(
                std::ranges::count_if(some, [this](auto id) { return !consumed_.contains(id); }));
        };
        return Losses{count_lost(all), dropped() - early + count_lost(queued)};
    }

    /// After the file, each message waits for only one limit, so the broker's count is exact.
    bool is_plain = false;

private:
    bool one_in(std::uint64_t count) { return random_() % count == 0; }
    std::int64_t number(const std::vector<std::int64_t>& choices) {
        return choices[random_() % choices.size()];
    }

    void draw_rate(auto& changes) {
        changes.rate = number({12, 60, 600});
        if (one_in(2)) changes.burst = number({1, 5, 20});
    }
    /// Names each setting with a chance of one in `odds`.
    AttributeChanges drawn_queue(std::string_view name, std::uint64_t odds) {
        AttributeChanges changes{.any_range = true};
        if (one_in(odds)) changes.retention = number({300, 1'500, forever});
        if (one_in(odds)) changes.max_messages = number({2, 5, 1'000});
        if (one_in(odds)) changes.max_message_bytes = number({1'024, 65'536, 65'536});
        if (one_in(odds)) draw_rate(changes);
        if (name != "q" || !one_in(3 * odds)) return changes;
        changes.dead_letters = "dead";
        changes.max_age = 300;
        return changes;
    }
    SetSubscription drawn_subscription(std::string_view name, std::uint64_t odds) {
        SetSubscription change{"t", name};
        if (one_in(odds)) change.attributes.retention = number({120, 400, 1'500});
        if (one_in(odds)) draw_rate(change.attributes);
        if (one_in(odds)) change.attributes.pause = number({0, 100, 500});
        return change;
    }

    void publish() {
        static const std::string large(2'000, 'x');
        for (const auto* tag : {"a", "b"}) {
            const std::string_view body = one_in(5) ? std::string_view(large) : "news";
            const std::vector<std::string_view> bodies(1 + random_() % 8, body);
            CMQ_CHECK(apply(Publish{"t", {}, {.tags = {tag}}, bodies}).has_value());
        }
    }
    void work() {
        for (bool is_busy = true; std::exchange(is_busy, false);) {
            settle();
            for (const auto* name : {"dead", "q", "r", "fresh"}) {
                const auto id = state->find(space, name);
                if (!id || state->ready(*id) == 0) continue;
                const auto taken = apply(Receive{name, 16});
                if (!taken) continue;
                for (const auto& message : std::get<Received>(*taken).deliveries) {
                    CMQ_CHECK(apply(DeleteMessages{name, {message.handle.value}}).has_value());
                    consumed_.insert(message.id.value);
                    is_busy = true;
                }
            }
        }
    }

    SubscriptionView subscription(std::string_view name) {
        return std::get<SubscriptionView>(
            state->ask({space, GetSubscription{"t", name}}, now).value());
    }
    std::uint64_t dropped() { return subscription("a").dropped + subscription("b").dropped; }
    LostIds ids_in(std::initializer_list<std::string_view> names) {
        LostIds found;
        for (const auto name : names) {
            const auto where = subscription_in(name) ? space_of(space, Kind::subscription) : space;
            if (const auto page = state->ask({where, Peek{name, {}, 0, 100, false}}, now))
                for (const auto& item : std::get<Peeked>(*page).items) found.insert(item.id.value);
        }
        return found;
    }
    bool changes_feeder(const std::vector<Action>& file, std::string_view queue) {
        return std::ranges::any_of(file, [&](const Action& step) {
            const auto* set = std::get_if<SetSubscription>(&step);
            return set && subscription(set->name).address == queue &&
                   (set->to || names_any(subscription_table, set->attributes));
        });
    }
    bool has_plain_chains() {
        const auto is_plain_chain = [this](const SubscriptionView& from) {
            const auto to = state->attributes(state->find(space, from.address).value()).value();
            const bool is_held = from.attributes.rate > 0 || from.attributes.pause > 0;
            const bool has_room = to.max_messages >= 1'000;
            return to.max_age == 0 && (has_room || (!is_held && to.retention >= 1'500));
        };
        const auto a = subscription("a"), b = subscription("b");
        const auto q = view().attributes;
        return a.address != b.address && q.max_age == 0 && is_plain_chain(a) && is_plain_chain(b);
    }

    std::mt19937_64 random_;
    LostIds consumed_;
};

/// A queue "q", and a webhook "t.s" that has five messages waiting.
struct Backlogs : Broker {
    Backlogs() {
        REQUIRE(apply(RaiseFormat{latest_format, {}}));
        REQUIRE(create({.results = true}));
        REQUIRE(apply(CreateTopic{"t", {}}));
        REQUIRE(apply(Subscribe{"t", "s", endpoint_choices.at(2)}));
        REQUIRE(apply(Publish{"t", {}, {}, std::vector<std::string_view>(5, "news")}));
    }
    void answer_push(const std::string& status) {
        const auto own = std::exchange(space, space_of(space, Kind::subscription));
        const auto taken = std::get<Received>(apply(Receive{"t.s"}).value()).deliveries.at(0);
        const auto failure = "answered with HTTP status " + status;
        REQUIRE(apply(Settle{"t.s", {}, {}, taken.handle.value, 0, failure}));
        space = own;
        settle();
    }
    void split_off(std::string_view queue) {
        constexpr ShardId child{2};
        REQUIRE(apply(SetNode{node_id(1, 1), "one:1", "http://one:2", "a"}));
        REQUIRE(apply(SetScale{3}));
        ChangeLayout plan{state->shard().version()};
        plan.shards[child] = {ShardStage::planned, {}, first_shard};
        REQUIRE(apply(std::move(plan)));
        REQUIRE(apply(BeginSplit{child, {}, {owned_name(space, queue)}}));
        REQUIRE(apply(DecideSplit{LogIndex{index}, true}));
    }
    std::string verdict(const Action& change) {
        const auto answer = state->ask(peek_change({space, change}).value(), now).value();
        std::string text;
        for (const auto& loss : std::get<LossPeeked>(answer).losses)
            text += (loss.is_certain ? "would drop " : "may drop ") + loss.text + ';';
        return text;
    }
};

}  // namespace

TEST_SUITE("unit/broker") {
    SCENARIO("making 4xx final is a certain loss only while the endpoint answers so") {
        Backlogs broker;
        SetSubscription change{"t", "s", {}, {}, {}, {.final_4xx = true}};
        CHECK(broker.verdict(change) == "may drop up to 5 messages if the endpoint fails;");
        broker.answer_push("429");
        CHECK(broker.verdict(change) ==
              "may drop up to 5 messages if the endpoint goes on failing;");
        broker.answer_push("401");
        CHECK(broker.verdict(change) ==
              "would drop 5 of 5 messages, because the endpoint answered with HTTP status 401;");
        change.attributes.basic_auth = "me:new";
        CHECK(broker.verdict(change) == "may drop up to 5 messages if the endpoint fails;");
        change.attributes.dead_letters = "q";
        change.attributes.max_receives = 3;
        CHECK(broker.verdict(change) == "");
    }

    SCENARIO("fewer retries are a certain loss only while the endpoint fails") {
        Backlogs broker;
        const SetSubscription change{.topic = "t", .name = "s", .retry = Retry::backoff};
        CHECK(broker.verdict(change) == "may drop up to 5 messages if the endpoint fails;");
        broker.answer_push("503");
        CHECK(broker.verdict(change) ==
              "would drop 5 of 5 messages after three retries each, because the endpoint fails;");
    }

    SCENARIO("a rate is a certain loss for the messages that it cannot deliver in time") {
        Backlogs broker;
        for (int batch = 0; batch < 10; ++batch) REQUIRE(broker.send_many(10));
        const auto rate = [&](std::int64_t per_hour) {
            return broker.verdict(SetQueueAttributes{"q", {.retention = 3'600, .rate = per_hour}});
        };
        CHECK(rate(10) == "would drop 89 of 100 messages that cannot be delivered in time;");
        CHECK(rate(100) == "may drop up to 100 messages that could expire before delivery;");
        CHECK(rate(1'000) == "");
    }

    SCENARIO("a lower rate does not bring back the burst that was used up") {
        Backlogs broker;
        REQUIRE(broker.set({.retention = 3'600, .rate = 600, .burst = 50}));
        for (int batch = 0; batch < 11; ++batch) REQUIRE(broker.send_many(10));
        const SetQueueAttributes slower{"q", {.rate = 20}};
        CHECK(broker.verdict(slower) ==
              "would drop 40 of 110 messages that cannot be delivered in time;");
        REQUIRE(broker.consume(50) == 50);
        CHECK(broker.verdict(slower) ==
              "would drop 40 of 60 messages that cannot be delivered in time;");
    }

    SCENARIO("a few old messages count among many young ones, however far off their expiry is") {
        Backlogs broker;
        REQUIRE(broker.set({.retention = 30 * 86'400, .any_range = true}));
        for (int batch = 0; batch < 3; ++batch) REQUIRE(broker.send_many(10));
        broker.now += 30 * 24h - 10h;
        for (int batch = 0; batch < 40; ++batch) REQUIRE(broker.send_many(16));
        CHECK(broker.verdict(SetQueueAttributes{"q", {.rate = 1}}) ==
              "would drop 19 of 670 messages that cannot be delivered in time;");
        broker.now += 10h;
        for (int batch = 0; batch < 10; ++batch) REQUIRE(broker.send_many(10));
        CHECK(broker.verdict(SetQueueAttributes{"q", {.rate = 1}}) ==
              "would drop 19 of 740 messages that cannot be delivered in time;");
    }

    SCENARIO("the subscriptions of a paused queue share its room") {
        Backlogs broker;
        REQUIRE(broker.set({.max_messages = 5, .any_range = true}));
        for (const auto* name : {"a", "b"})
            REQUIRE(broker.apply(Subscribe{
                "t", name, endpoint_choices.at(1), {}, {}, 0, {.retention = 3'600, .pause = 60}}));
        REQUIRE(broker.apply(Publish{"t", {}, {}, std::vector<std::string_view>(4, "news")}));
        CHECK(broker.verdict(SetQueueAttributes{"q", {.pause = 7'200}}) ==
              "would drop 3 waiting messages of its subscriptions, for which it has no room in "
              "time;");
        CHECK_FALSE(broker.verdict(SetQueueAttributes{"q", {.pause = 3'000}}).starts_with("would"));
    }

    SCENARIO("a queue that serves only a redrive policy is judged, too") {
        Backlogs broker;
        REQUIRE(broker.apply(CreateQueue{"spare", {}}));
        REQUIRE(broker.apply(
            Subscribe{"t", "r", endpoint_choices.at(1), {}, {}, 0, {.redrive_queue = "spare"}}));
        REQUIRE(broker.apply(SetSubscription{"t", "r", {}, {}, {}, {.pause = 600}}));
        REQUIRE(broker.apply(Publish{"t", {}, {}, {"one", "two"}}));
        const auto limit = [&](std::int64_t most) {
            return broker.verdict(
                SetQueueAttributes{"spare", {.max_messages = most, .any_range = true}});
        };
        CHECK(limit(1) == "may drop the dead letters of 1 subscription while it is full;");
        CHECK(limit(100) == "");
        CHECK(broker.verdict(DeleteQueue{"spare"}) == "may drop up to 2 messages bound for it;");
    }

    SCENARIO("a topic may lose what it begins to accept, if a subscribed queue takes less") {
        Backlogs broker;
        REQUIRE(broker.apply(Subscribe{"t", "r", endpoint_choices.at(1)}));
        REQUIRE(broker.set({.max_message_bytes = 100'000}));
        broker.space = space_of(broker.space, Kind::topic);
        const std::string loss =
            "may drop messages that are too large for the queue of 1 subscription;";
        CHECK(broker.verdict(SetQueueAttributes{"t", {.max_message_bytes = 100'000}}) == "");
        CHECK(broker.verdict(SetQueueAttributes{"t", {.max_message_bytes = 100'001}}) == loss);
        CHECK(broker.verdict(SetQueueAttributes{"t", {.sqs_sizes = true}}) == loss);
    }

    SCENARIO("what only another shard knows is a possible loss") {
        Backlogs broker;
        const SetQueueAttributes smaller{"q", {.max_message_bytes = 1'024}};
        const SetSubscription onward{"t", "s", {}, {}, endpoint_choices.at(3)};
        REQUIRE(broker.apply(CreateQueue{"other", {}}));
        CHECK(broker.verdict(smaller) + broker.verdict(onward) == "");
        broker.split_off("other");
        CHECK(broker.verdict(smaller) ==
              "may drop messages larger than 1024 bytes if a subscription in another shard "
              "delivers here;");
        CHECK(broker.verdict(onward) ==
              "may drop up to 5 messages if the subscribed queue, in another shard, is full or "
              "refuses their size;");
    }

    SCENARIO("ordinary changes of a healthy backlog announce nothing") {
        Backlogs broker;
        REQUIRE(broker.send_many(10));
        for (const AttributeChanges& changes :
             std::vector<AttributeChanges>{{.visibility_timeout = 600},
                                           {.max_messages = 5, .any_range = true},
                                           {.max_message_bytes = 1'024},
                                           {.retention = 3'600},
                                           {.retry_delay = 60},
                                           {.results = false},
                                           {.max_in_flight = 1},
                                           {.pause = 600}})
            CHECK(broker.verdict(SetQueueAttributes{"q", changes}) == "");
        CHECK(broker.verdict(SetSubscription{"t", "s", {}, {}, endpoint_choices.at(4)}) == "");
        CHECK(broker.verdict(SetSubscription{"t", "s", {}, {}, {}, {.parallel = 8}}) == "");
    }

    TEST_CASE("a random change that loses more is announced, and a harmless one is not") {
        std::uint64_t trials = 0, losing = 0, silent = 0;
        simulation::for_seeds(400, [&](std::uint64_t seed) {
            const auto& setting = all_declared()[seed % all_declared().size()];
            const auto theme = 1U << (seed / all_declared().size() % loss_names.size());
            CAPTURE(seed);
            CAPTURE(setting.title());
            LossTrial trial(seed, setting, theme, true);
            if (trial.is_harmless()) CHECK(trial.announced().empty());
            if (!trial.run()) return;
            CHECK(trial.omission_in(trial.announced()) == "");
            ++trials;
            if (trial.loses_more()) ++losing;
            if (trial.announced().empty()) ++silent;
        });
        if (trials < 200) return;
        CHECK(losing > trials / 50);
        CHECK(silent > trials / 2);
    }

    TEST_CASE("that comparison fails when any one declaration of a loss is removed") {
        for (const auto& setting : all_declared()) {
            CAPTURE(setting.title());
            CHECK((setting.risk.kinds() == 0) != setting.risk.reason().empty());
            for (std::size_t kind = 0; kind < loss_names.size(); ++kind) {
                if ((setting.risk.kinds() >> kind & 1U) == 0) continue;
                const auto name = setting.title() + ' ' + std::string(loss_names.at(kind));
                const auto first = first_seeds.contains(name) ? first_seeds.at(name) : 1;
                const auto seed = seed_that_needs(setting, kind, first);
                CHECK_MESSAGE(seed != 0, "no seed needs ", name);
                if (seed > first + 40) MESSAGE("for first_seeds: ", name, " ", seed);
            }
        }
    }

    TEST_CASE("a random file is announced to lose what the best consumers cannot save") {
        std::uint64_t trials = 0, refused = 0, exact = 0;
        simulation::for_seeds(200, [&](std::uint64_t seed) {
            CAPTURE(seed);
            ChainWorld world(seed);
            const auto file = world.draw_file();
            const auto announced = world.announced(file);
            const auto with = world.run(file);
            if (!with) return;
            ++trials;
            for (const auto& loss : announced)
                if (loss.is_certain) CHECK_MESSAGE(loss.count <= with->all, loss.text);
            const bool is_refused = std::ranges::any_of(announced, &PredictedLoss::is_certain);
            if (is_refused) ++refused;
            if (with->all == 0 || ChainWorld(seed).run({}).value().all > 0) return;
            CHECK_FALSE(announced.empty());
            // A permit that falls due just as a message expires counts as in time, in each chain.
            if (!world.is_plain || with->in_place <= 2) return;
            CHECK(is_refused);
            ++exact;
        });
        if (trials < 150) return;
        CHECK(refused > trials / 10);
        CHECK(refused < trials * 2 / 3);
        CHECK(exact > trials / 100);
    }
}

}  // namespace cmq::broker::test
