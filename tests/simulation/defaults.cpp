// Without a named limit, the broker keeps a message, or refuses its sender.
//
// The state machine, the pusher and the relay between shards live through years, a day at a time.
// Every message that they acknowledge must reach its receiver once the troubles have ended.
#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "api/activity.h"
#include "broker/shards/owners.h"
#include "broker/shards/shard_view.h"
#include "cluster/shards/courier.h"
#include "tests/simulation/settings.h"
#include "tests/unit/push/world.h"

namespace cmq::broker::defaults_test {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t split_day = 540, spell_days = 240, outage_days = 20, quiet_days = 20;
constexpr std::uint64_t attempts_in_a_day = 176;  // of a webhook
constexpr ShardId second_shard{8};  // Ids must rise, and those of test::Broker begin with 7.
constexpr auto queue_names = std::to_array<std::string_view>({"work", "jobs", "small", "gone"});
constexpr auto subscription_names =
    std::to_array<std::string_view>({"pulled", "hook", "small", "gone"});

/// What a client sends for a new object.
struct Defaults {
    AttributeChanges queue{}, topic{};
    SubscriptionChanges subscription{};
};

Defaults defaults_of_commands() {
    return {{.max_message_bytes = new_message_bytes,
             .retention = new_retention,
             .rewind = usual_rewind},
            {.max_message_bytes = new_message_bytes},
            {.max_messages = no_backlog_limit,
             .max_bytes = no_backlog_limit,
             .retention = new_retention}};
}

enum class Trouble : std::uint8_t {
    outage,
    queue_paused,
    subscription_paused,
    webhook_fails,
    target_missing,
    target_unread,
    subscriber_away,
    producer_undecided,
    results_uncollected,
};
constexpr auto trouble_count = static_cast<std::size_t>(Trouble::results_uncollected) + 1;

/// A kind of message, and who is to get it: "published to hook".
using Route = std::string;

struct Findings {
    std::uint64_t dropped = 0;
    std::set<Route> lossy{};
    std::map<Route, std::uint64_t> longest_wait{};  // in days
    std::map<std::string, std::uint64_t> events{};
};

template <class Expected>
Expected reply_of(const Outcome& outcome) {
    if (!outcome) FAIL("refused: ", static_cast<int>(outcome.error().reason));
    return std::get<Expected>(*outcome);
}

/// Two shards. The first has the topic and the schedules; the second takes all queues at the split.
class Site final : private cluster::Surroundings {
public:
    explicit Site(Findings& findings) : findings_(findings) {
        first.options.backlog_messages_max = 80;
        restart();
    }

    Outcome apply(const Action& action, Kind kind = Kind::queue) {
        const Command command{space_of(first.space, kind), action};
        auto& shard = owner(owned_name_of(command));
        std::uint32_t slot = 0;
        for (const auto body : bodies_of(action)) bodies_[{shard.index + 1, slot++, &shard}] = body;
        if (const auto* publish = std::get_if<Publish>(&action))
            first.bodies[first.index + 1] = publish->bodies.front();
        const auto own = std::exchange(shard.space, command.space);
        auto outcome = shard.apply(action);
        shard.space = own;
        return outcome;
    }

    Outcome ask(Question question) {
        const Query query{first.space, std::move(question)};
        return owner(owned_name_of(query)).state->ask(query, first.now);
    }

    /// Returns the body of a message in `queue`.
    const std::string& body_at(BodyAt at, std::string_view queue, Kind kind = Kind::queue) {
        return body_in(owner(owned_name(space_of(first.space, kind), queue)), at);
    }

    void pass_day() {
        first.now += 24h;
        if (second_) second_->now = first.now;
    }

    /// Does all that is due now.
    void work() {
        first.live(first.now - first.began);
        if (!second_) return;
        second_->settle();
        for (bool is_busy = true; is_busy;) {
            local_.outboxes = first.state->shard().busy_outboxes();
            courier_->advance({});
            is_busy = !answers_.empty();
            for (; !answers_.empty(); answers_.pop_front())
                answers_.front().first(std::move(answers_.front().second));
        }
    }

    void restart() {
        count_drops();
        for (auto* shard : shards()) {
            shard->flush();
            REQUIRE(shard->reload());
        }
        first.push.hear({true, first.state->take_push_changes(true)});
        courier_.emplace(static_cast<cluster::Surroundings&>(*this));
    }

    void split() {
        REQUIRE(first.apply(SetNode{node_id(1, 1), "one:1", "http://one:2", "a"}));
        REQUIRE(first.apply(SetScale{3}));
        ChangeLayout plan{first.state->shard().version()};
        plan.shards[second_shard] = {ShardStage::planned, {}, first_shard};
        REQUIRE(first.apply(std::move(plan)));
        BeginSplit begin{second_shard};
        for (const auto name : queue_names) begin.names.push_back(owned_name(first.space, name));
        std::ranges::sort(begin.names);
        REQUIRE(first.apply(std::move(begin)));

        first.flush();
        second_.emplace(first.options);
        second_->rows = first.rows;
        second_->now = first.now;
        second_->index = split_index_ = first.index;
        REQUIRE(second_->reload());
        REQUIRE(first.apply(DecideSplit{LogIndex{split_index_}, true}));
        REQUIRE(second_->apply(BecomeShard{second_shard}));
        for (auto* shard : shards()) REQUIRE(shard->apply(TrimShard{second_shard}));
    }

    /// Adds the drops since the last restart to the findings.
    void count_drops() {
        for (auto* shard : shards())
            findings_.dropped += shard->state->overview(0, first.now).dropped.dropped();
    }

    bool is_split() const { return second_.has_value(); }

    push::test::World first;

private:
    std::vector<test::Broker*> shards() {
        if (second_) return {&first, &*second_};
        return {&first};
    }

    test::Broker& owner(const std::optional<OwnedName>& name) {
        if (second_ && name && owner_of(first.state->shard().owners(), *name) == second_shard)
            return *second_;
        return first;
    }

    const std::string& body_in(const test::Broker& shard, BodyAt at) const {
        const test::Broker& writer = at.index.value <= split_index_ ? first : shard;
        return bodies_.at({at.index.value, at.slot, &writer});
    }

    // What the relay of the first shard uses.
    Steady now() const override { return Steady{first.now - first.began}; }
    const NodeEntry& self() const override { return self_; }
    const cluster::LocalShard& local() const override { return local_; }

    void submit(engine::Request request, engine::Continuation done) override {
        const auto* look = std::get_if<engine::Look>(&request);
        if (!look) {
            const auto command = decode(std::get<engine::Proposal>(request).command).value();
            answers_.emplace_back(done, Answer{first.apply_in(command.space, command.action), {}});
            return;
        }
        Answer page{first.state->ask(look->query, first.now), {}};
        for (const auto& item : reply_of<Peeked>(page.outcome).items) {
            const auto body = make_blob(body_in(first, item.body));
            page.bodies.push_back({body, *body});
        }
        answers_.emplace_back(std::move(done), std::move(page));
    }

    void route(Command command, std::shared_ptr<const void>, engine::Continuation done) override {
        auto outcome = apply(command.action);
        if (test::refused(outcome) == Reason::queue_full) ++findings_.events["remote target full"];
        if (test::refused(outcome) == Reason::queue_missing)
            ++findings_.events["remote target missing"];
        answers_.emplace_back(std::move(done), Answer{std::move(outcome), {}});
    }

    void call(NodeId, cluster::ShardCall,
              std::function<void(Result<cluster::ShardAnswer>)>) override {
        unexpected_use();
    }
    void keep(cluster::SharedDirectory) override { unexpected_use(); }
    void hint_leader(ShardId, NodeId) override { unexpected_use(); }
    void found_shard(engine::ForkOrder) override { unexpected_use(); }
    void renew() override { unexpected_use(); }
    void fence(engine::ShardLabel, std::function<void(bool)>) override { unexpected_use(); }
    static void unexpected_use() { FAIL("the relay only reads, delivers and confirms"); }

    Findings& findings_;
    std::optional<test::Broker> second_;
    std::uint64_t split_index_ = 0;
    /// By log index, slot, and the shard that wrote the entry.
    std::map<std::tuple<std::uint64_t, std::uint32_t, const test::Broker*>, std::string> bodies_;
    NodeEntry self_{};
    cluster::LocalShard local_{.leads = true};
    std::optional<cluster::Courier> courier_;
    std::deque<std::pair<engine::Continuation, Answer>> answers_;
};

/// The users of a site. A body is the kind of its message and the day of its sending.
class Years {
public:
    Years(std::uint64_t seed, Defaults defaults, Findings& findings)
        : random_(seed), defaults_(std::move(defaults)), findings_(findings), site_(findings) {
        for (auto& days : spells_)
            days = {1 + random_() % (split_day - spell_days / 2),
                    split_day + spell_days / 2 + random_() % (split_day - spell_days)};
        for (const auto name : queue_names) create_queue(name);
        REQUIRE(site_.apply(CreateTopic{"shop", defaults_.topic}));
        subscribe("pulled", {});
        subscribe("hook", {Protocol::http, "http://127.0.0.1/hook", {}});
        for (const auto* queue : {"small", "gone"}) {
            subscribe(queue, {Protocol::queue, queue, {}});
            REQUIRE(site_.apply(AddSchedule{queue, queue, "run", 86'400}));
        }
        REQUIRE(site_.apply(CreateTopic{"press", defaults_.topic}));
        REQUIRE(site_.apply(Subscribe{.topic = "press",
                                      .name = "tagged",
                                      .tags = {"wanted"},
                                      .attributes = defaults_.subscription}));
        site_.first.endpoint = [this](const push::Letter& letter) { return webhook(letter); };
    }

    void live() {
        constexpr auto last_day = 2 * split_day + spell_days / 2;
        for (day_ = 1; day_ <= last_day + quiet_days; ++day_) {
            site_.pass_day();
            if (has(Trouble::outage)) continue;
            if (day_ >= split_day && !site_.is_split()) site_.split();
            const bool is_back = has(Trouble::outage, day_ - 1);
            if (is_back || random_() % 40 == 0) {
                site_.restart();
                note(is_back ? "outage" : "restart");
            }
            change_settings();
            if (day_ <= last_day) send();
            site_.work();
            receive();
        }
        site_.count_drops();
        for (const auto& [route, day] : owed_) findings_.lossy.insert(route);
    }

private:
    /// Each trouble has a spell that begins before the split, and one after it.
    bool has(Trouble trouble, std::uint64_t day) const {
        const auto length = trouble == Trouble::outage ? outage_days : spell_days;
        return std::ranges::any_of(spells_.at(static_cast<std::size_t>(trouble)),
                                   [&](auto from) { return from <= day && day < from + length; });
    }
    bool has(Trouble trouble) const { return has(trouble, day_); }
    void note(const std::string& event) { ++findings_.events[event]; }

    /// The limits of "small" make it refuse messages; they allow no drop.
    void create_queue(std::string_view name) {
        auto attributes = defaults_.queue;
        attributes.any_range = true;
        if (name == "jobs") attributes.results = true;
        if (name == "small") {
            attributes.max_messages = 30;
            attributes.max_message_bytes = max_message_bytes.least;
        }
        REQUIRE(site_.apply(CreateQueue{name, attributes}));
    }

    void subscribe(std::string_view name, const Endpoint& to) {
        REQUIRE(site_.apply(Subscribe{.topic = "shop",
                                      .name = name,
                                      .to = to,
                                      .attributes = defaults_.subscription,
                                      .content = Content::simplified}));
    }

    /// Returns whether `trouble` has begun or ended since the last call.
    bool has_changed(Trouble trouble) {
        return std::exchange(in_force_[trouble], has(trouble)) != has(trouble);
    }

    void change_settings() {
        const auto pause = [this](Trouble trouble) { return has(trouble) ? forever : 0; };
        if (has_changed(Trouble::queue_paused))
            REQUIRE(
                site_.apply(SetQueueAttributes{"work", {.pause = pause(Trouble::queue_paused)}}));
        if (has_changed(Trouble::subscription_paused))
            REQUIRE(site_.apply(
                SetSubscription{.topic = "shop",
                                .name = "pulled",
                                .attributes = {.pause = pause(Trouble::subscription_paused)}}));
        if (!has_changed(Trouble::target_missing)) return;
        if (!has(Trouble::target_missing)) return create_queue("gone");
        consume("gone");
        REQUIRE(site_.apply(DeleteQueue{"gone"}));
    }

    std::string body_of(const std::string& kind) const { return kind + ' ' + std::to_string(day_); }
    void owe(const std::string& kind, std::string_view receiver) {
        owed_.emplace(kind + " to " + std::string(receiver), day_);
    }
    void deliver(const std::string& body, std::string_view receiver) {
        const auto blank = body.find(' ');
        const auto route = body.substr(0, blank) + " to " + std::string(receiver);
        const std::uint64_t sent = std::stoull(body.substr(blank));
        if (owed_.erase({route, sent}) == 0) return;
        auto& longest = findings_.longest_wait[route];
        longest = std::max(longest, day_ - sent);
    }

    void send() {
        const auto wants = [this] { return random_() % 2 == 0; };
        if (wants()) {
            REQUIRE(site_.apply(Send{"work", 0, {}, {body_of("sent")}}));
            owe("sent", "work");
        }
        if (wants()) {
            REQUIRE(site_.apply(Send{"work", 0, {}, {body_of("transaction")}}, Kind::transaction));
            owe("transaction", "work");
        }
        if (wants()) send_job();
        if (wants()) publish();
        if (wants()) run_schedules();
        if (wants()) publish_release(wants() ? "wanted" : "mistyped", wants());
    }

    /// A watcher comes for one message, and sees it whatever its tag is.
    void publish_release(std::string_view tag, bool is_watched) {
        const auto watcher = std::string(watcher_prefix) + std::to_string(day_);
        if (is_watched)
            REQUIRE(site_.apply(Subscribe{.topic = "press", .name = watcher, .lifetime = 60}));
        const auto body = body_of("press");
        Publish release{"press", {}, {}, {body}};
        release.properties.tags = {tag};
        if (site_.apply(release))
            owe("press", "tagged");
        else if (is_watched)
            note("refused although watched");
        if (!is_watched) return;
        REQUIRE(consume("press." + watcher, Kind::subscription) == 1);
        REQUIRE(site_.apply(Unsubscribe{"press", watcher}));
    }

    void send_job() {
        const auto body = body_of("job");
        auto ticket = std::to_string(day_);
        ticket.resize(ticket_digits, 'a');
        Send job{"jobs", 0, {}, {body}};
        job.ticket = ticket;
        job.attempts = job_attempts.usual;
        REQUIRE(site_.apply(job));
        owe("job", "sender");
        tickets_.push_back(ticket);
    }

    void publish() {
        auto body = body_of("published");
        const bool is_large = random_() % 10 == 0;
        if (is_large) body.resize(2 * max_message_bytes.least, ' ');
        const auto outcome = site_.apply(Publish{"shop", {}, {}, {body}});
        if (test::refused(outcome) == Reason::queue_full) return note("backlog full");
        REQUIRE(outcome);
        if (is_large) note("larger than its target takes");
        for (const auto name : subscription_names) owe("published", name);
    }

    std::vector<ScheduleView> schedules() {
        return reply_of<ScheduleList>(site_.ask(ListSchedules{})).schedules;
    }

    /// A run is acknowledged if its schedule counts it as sent.
    void run_schedules() {
        const auto before = schedules();
        for (const auto& one : before)
            REQUIRE(site_.apply(
                RunSchedule{one.id, one.next, site_.first.now + 24h, {body_of("run")}}));
        const auto after = schedules();
        for (std::size_t at = 0; at < after.size(); ++at) {
            if (after[at].runs > before[at].runs)
                owe("run", after[at].queue);
            else if (!site_.is_split())
                note(after[at].queue == "small" ? "target full" : "target missing");
        }
    }

    push::test::Answer webhook(const push::Letter& letter) {
        const auto& body = letter.request.body;
        if (!has(Trouble::webhook_fails)) {
            deliver(body, "hook");
            return push::test::taken;
        }
        if (++failed_pushes_[body] > attempts_in_a_day) note("push beyond a day's attempts");
        return push::test::status(503);
    }

    void receive() {
        answer_check_backs();
        if (consume("work") == 0 && has(Trouble::queue_paused)) note("queue paused");
        if (!has(Trouble::target_unread)) consume("small");
        if (!has(Trouble::target_missing)) consume("gone");
        if (!has(Trouble::subscriber_away) && consume("shop.pulled", Kind::subscription) == 0 &&
            has(Trouble::subscription_paused))
            note("subscription paused");
        consume("press.tagged", Kind::subscription);
        run_jobs();
        if (!has(Trouble::results_uncollected)) collect_results();
    }

    std::vector<Delivery> take(std::string_view queue, Kind kind) {
        const auto outcome = site_.apply(Receive{queue, 16}, kind);
        if (test::refused(outcome) == Reason::no_message) return {};
        return reply_of<Received>(outcome).deliveries;
    }

    /// Receives and deletes all that is ready, and returns how many messages that were.
    std::size_t consume(std::string_view queue, Kind kind = Kind::queue) {
        std::size_t count = 0;
        for (auto taken = take(queue, kind); !taken.empty(); taken = take(queue, kind)) {
            DeleteMessages deletes{queue, {}};
            for (const auto& one : taken) {
                deliver(site_.body_at(one.body, queue, kind), queue.substr(queue.find('.') + 1));
                deletes.handles.push_back(one.handle.value);
            }
            REQUIRE(site_.apply(deletes, kind));
            count += taken.size();
        }
        return count;
    }

    void answer_check_backs() {
        if (reply_of<QueueView>(site_.ask(GetQueue{"work"})).undecided == 0) return;
        EndTransactions decision{"work"};
        for (const auto& one : take("work", Kind::transaction)) {
            if (one.receives > max_queries.usual) note("check-back beyond the usual number");
            decision.committed.push_back(one.id.value);
        }
        if (!has(Trouble::producer_undecided) && !decision.committed.empty())
            REQUIRE(reply_of<Deleted>(site_.apply(decision)).failed.empty());
    }

    /// A job's output is its input.
    void run_jobs() {
        for (const auto& one : take("jobs", Kind::queue)) {
            const auto output = site_.body_at(one.body, "jobs");
            REQUIRE(site_.apply(DeleteMessages{
                .queue = "jobs", .handles = {one.handle.value}, .report = Report{{}, {output}}}));
        }
    }

    void collect_results() {
        for (const auto& ticket : std::exchange(tickets_, {})) {
            const auto results = site_.ask(GetResults{"jobs", ticket});
            if (test::refused(results) == Reason::ticket_missing) continue;
            for (const auto& item : reply_of<Peeked>(results).items)
                deliver(site_.body_at(item.body, "jobs"), "sender");
            REQUIRE(site_.apply(DeleteResults{"jobs", ticket, 1, true}));
        }
    }

    std::mt19937_64 random_;
    Defaults defaults_;
    Findings& findings_;
    Site site_;
    std::array<std::array<std::uint64_t, 2>, trouble_count> spells_{};  // their first days
    std::map<Trouble, bool> in_force_;
    std::uint64_t day_ = 0;
    std::set<std::pair<Route, std::uint64_t>> owed_;  // with the day of the sending
    std::vector<std::string> tickets_;
    std::map<std::string, std::uint64_t> failed_pushes_;  // by body
};

/// The routes on which a trouble holds messages up.
std::set<Route> troubled_routes() {
    return {"sent to work",      "transaction to work", "job to sender",     "published to pulled",
            "published to hook", "published to small",  "published to gone", "run to small"};
}

}  // namespace

TEST_SUITE("simulation") {
    SCENARIO("with the defaults of the commands, years of troubles drop no acknowledged message") {
        Findings findings;
        std::uint64_t seeds = 0;
        simulation::for_seeds(simulation::sample_of(3), [&](std::uint64_t seed) {
            CAPTURE(seed);
            ++seeds;
            Years(seed, defaults_of_commands(), findings).live();
            REQUIRE(findings.dropped == 0);
            for (const auto& route : findings.lossy) FAIL("messages are lost: ", route);
        });
        if (seeds < 3) return;  // Fewer seeds may lack a trouble.
        for (const std::string event :
             {"outage", "restart", "queue paused", "subscription paused", "backlog full",
              "target full", "target missing", "remote target full", "remote target missing",
              "larger than its target takes", "push beyond a day's attempts",
              "check-back beyond the usual number", "refused although watched"})
            CHECK_MESSAGE(findings.events[event] > 0, event);
        for (const auto& route : troubled_routes())
            CHECK_MESSAGE(findings.longest_wait[route] > spell_days / 2, route);
    }

    SCENARIO("with the defaults of the CMQ API, the same troubles drop messages on every route") {
        Findings findings;
        Years(1, {}, findings).live();
        CHECK(findings.dropped > 0);
        for (const auto& route : troubled_routes())
            CHECK_MESSAGE(findings.lossy.contains(route), route);
    }
}

}  // namespace cmq::broker::defaults_test
