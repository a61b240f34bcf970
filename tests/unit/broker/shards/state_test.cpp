// Shards in the state machine: splits, the directory and its adoption, recoveries and pauses.

#include "broker/state.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include "broker/codec.h"
#include "broker/repair/mend.h"
#include "broker/shards/directory_change.h"
#include "broker/shards/owners.h"
#include "broker/shards/shard_view.h"
#include "broker/tenant_fields.h"

namespace cmq::broker::shard_state_test {
namespace {

using namespace std::chrono_literals;
using Words = std::vector<std::string>;

constexpr ShardId second{2}, third{3};
constexpr NodeId founder = node_id(1, 1);
constexpr Namespace usual = default_namespace;
constexpr std::string_view as_owner = "192.0.2.1 AKIDclusterowner";
constexpr std::string_view cluster_secret = "0123456789abcdef0123456789abcdef";

OwnedName queue_named(std::string_view name) { return owned_name(usual, name); }

std::optional<Reason> reason_of(const Outcome& outcome) {
    return outcome ? std::nullopt : std::optional(outcome.error().reason);
}

template <class Value>
std::string bytes_of(const Value& value) {
    std::string bytes;
    Encoder out(bytes);
    FieldWriter{out}(value);
    return bytes;
}

/// The states of one test count entries together, so that their answers can be compared.
struct Moment {
    Stamp now = stamp_of(1'700'000'000'000);
    LogIndex index{};
};

class Replica {
public:
    explicit Replica(Moment& moment, Options options = {})
        : moment_(moment), options_(options), state_(std::make_unique<State>(1, rows, options)) {
        REQUIRE(apply(FoundCluster{cluster_secret}));
        REQUIRE(apply(RaiseFormat{shard_format, {}}));
    }

    /// Starts from the checkpoint of `original`.
    Replica(Moment& moment, Replica& original) : moment_(moment), options_(original.options_) {
        original.flush();
        rows = original.rows;
        load();
    }

    void found() {
        REQUIRE(apply(SetNode{founder, "one:1", "http://one:2", "a"}));
        REQUIRE(apply(SetScale{3}));
    }

    Outcome apply(Action action, Namespace space = usual) {
        ++moment_.index.value;
        return repeat(std::move(action), space);
    }

    /// Applies it at the index of the previous command. It goes through the codec.
    Outcome repeat(Action action, Namespace space = usual) {
        std::string bytes;
        encode({space, std::move(action), as_owner}, bytes);
        const auto command = decode(bytes);
        REQUIRE(command);
        std::uint32_t slot = 0;
        return state_->apply(*command, moment_.now, moment_.index, slot);
    }

    Outcome ask(Question question, std::vector<ShardId> asked = {}) {
        return state_->ask({usual, std::move(question), owner_key_id, std::move(asked)},
                           moment_.now);
    }

    void settle() {
        while (state_->next_due().value_or(Stamp::max()) <= moment_.now) REQUIRE(apply(Tick{}));
    }

    void put_entry(ShardId shard, ShardStage stage, ShardId parent = {}) {
        ChangeLayout change{view().version()};
        change.shards[shard] = {stage, {}, parent};
        REQUIRE(apply(std::move(change)));
    }

    /// Returns the index of the split.
    LogIndex freeze(std::vector<OwnedName> names, ShardId child = second) {
        put_entry(child, ShardStage::planned, first_shard);
        REQUIRE(apply(BeginSplit{child, {}, std::move(names)}));
        return moment_.index;
    }

    void adopt(Replica& first, std::size_t bytes_max = 100'000) {
        const auto change = change_between(view().directory(), first.view().directory());
        for (auto& command : adoption_of(change, bytes_max)) REQUIRE(apply(std::move(command)));
    }

    void restart() {
        const auto hash = state_->hash();
        const auto due = state_->next_due();
        flush();
        load();
        REQUIRE(state_->hash() == hash);
        REQUIRE(state_->next_due() == due);
    }

    Words queues() {
        const auto listed = ask(ListQueues{});
        REQUIRE(listed);
        Words names;
        for (const auto& [id, name] : std::get<QueueList>(*listed).queues) names.push_back(name);
        return names;
    }

    std::vector<AuditRecord> audit() {
        return std::get<AuditPage>(ask(ListAudit{}).value()).records;
    }
    SplitRecord split() { return view().split().value_or(SplitRecord{}); }
    ShardView view() { return state_->shard(); }
    State* operator->() { return state_.get(); }

    ShardReport report() {
        ShardReport made;
        view().add_to(made);
        return made;
    }

    void flush() {
        state_->begin_flush();
        std::vector<Row> taken;
        while (state_->take_rows(100, taken)) continue;
        rows.write(std::move(taken));
        state_->end_flush();
    }

    RowMap rows;

private:
    void load() {
        state_ = std::make_unique<State>(1, rows, options_);
        REQUIRE(state_->load());
    }

    Moment& moment_;
    Options options_;
    std::unique_ptr<State> state_;
};

/// The first shard, with a message in each of the queues "goes" and "stays".
struct TwoQueues {
    explicit TwoQueues(Options options = {}) : first(moment, options) {
        first.found();
        for (const auto* name : {"goes", "stays"}) {
            REQUIRE(first.apply(CreateQueue{name, {}}));
            REQUIRE(first.apply(Send{name, 0, {}, {"body"}}));
        }
    }

    Moment moment;
    Replica first;
};

/// What clients see of an answer, but for the ids of new messages.
std::string seen_in(const Outcome& outcome) {
    if (!outcome) return "refused " + std::to_string(static_cast<int>(outcome.error().reason));
    std::string text;
    if (const auto* sent = std::get_if<Sent>(&*outcome)) text = sent->duplicate ? "again" : "new";
    if (const auto* deleted = std::get_if<Deleted>(&*outcome))
        text = std::to_string(deleted->failed.size());
    if (const auto* received = std::get_if<Received>(&*outcome))
        for (const auto& one : received->deliveries)
            for (const auto number :
                 {one.handle.value, one.body.index.value, std::uint64_t{one.receives},
                  static_cast<std::uint64_t>(milliseconds_of(one.next_visible))})
                text.append(std::to_string(number)).append(" ");
    return text;
}

/// Random clients of a state that never splits, and of one that does.
class Twins {
public:
    explicit Twins(std::uint64_t seed) : random_(seed), whole_(moment_), parent_(moment_) {
        for (auto* replica : {&whole_, &parent_}) {
            replica->found();
            for (const auto name : names_) {
                AttributeChanges attributes{.visibility_timeout = 5};
                if (name.ends_with("line")) attributes.fifo = true;
                if (name.ends_with("heap")) attributes.rewind = 600;
                REQUIRE(replica->apply(CreateQueue{name, attributes}));
            }
        }
    }

    void live(std::uint64_t steps) {
        for (; steps > 0; --steps) {
            const auto name = names_.at(random_() % names_.size());
            auto& owner = child_ && name.starts_with("goes") ? *child_ : parent_;
            const auto action = random_action(name);
            const auto expected = whole_.apply(action);
            REQUIRE(seen_in(owner.repeat(action)) == seen_in(expected));
            if (const auto* received = expected ? std::get_if<Received>(&*expected) : nullptr)
                for (const auto& one : received->deliveries)
                    handles_[name].push_back(one.handle.value);
            moment_.now += std::chrono::milliseconds(random_() % 1'500);
            for (auto* replica : {&whole_, &parent_, child_.get()})
                if (replica) replica->settle();
            if (random_() % 25 == 0) owner.restart();
        }
    }

    void split(bool finishes) {
        const auto index = parent_.freeze({queue_named("goes-heap"), queue_named("goes-line")});
        if (finishes) child_ = std::make_unique<Replica>(moment_, parent_);
        REQUIRE(parent_.apply(DecideSplit{index, finishes}));
        if (child_) REQUIRE(child_->apply(BecomeShard{second}));
    }

    void trim() {
        for (auto* replica : {&parent_, child_.get()}) REQUIRE(replica->apply(TrimShard{second}));
    }

private:
    Action random_action(std::string_view name) {
        const auto& handles = handles_[name];
        const auto handle = handles.empty()
                                ? 1
                                : handles.at(handles.size() - 1 -
                                             random_() % std::min<std::size_t>(handles.size(), 4));
        const auto word = words_.at(random_() % words_.size());
        switch (random_() % 10) {
            case 0:
                return Send{name, 0, word, {"body"}, {}, {.group = word}};
            case 1:
                return Send{name, 3, {}, {"later"}};
            case 2:
            case 3:
                return Send{name, 0, {}, {"one", "two"}, {}, {.group = word}};
            case 4:
            case 5:
                return Receive{name, 2};
            case 6:
            case 7:
                return DeleteMessages{name, {handle}};
            case 8:
                return ChangeVisibility{name, handle, 2};
            default:
                return RewindQueue{name, moment_.now - 20s};
        }
    }

    const std::vector<std::string_view> names_{"goes-heap", "goes-line", "stays-heap",
                                               "stays-line"};
    const std::vector<std::string_view> words_{"a", "b", "c"};
    std::mt19937_64 random_;
    Moment moment_;
    Replica whole_, parent_;
    std::unique_ptr<Replica> child_;
    std::map<std::string_view, std::vector<std::uint64_t>> handles_;
};

/// The first shard, and a second one that began empty.
struct TwoShards {
    TwoShards() : first(moment), other(moment) {
        first.found();
        first.put_entry(second, ShardStage::live);
        REQUIRE(other.apply(BecomeShard{second}));
    }

    NamespaceView create_namespace(std::string name, ShardId home = {}) {
        const auto made = first.apply(CreateNamespace{std::move(name), {}, home});
        REQUIRE(made);
        return std::get<NamespaceList>(*made).namespaces.at(0);
    }

    void create_key(const std::string& id) {
        const KeyDefinition key{.id = id, .sealed_secret = "sealed", .rights = {Role::admin}};
        REQUIRE(first.apply(CreateKey{{}, key}));
    }

    bool agree() {
        return bytes_of(first.view().directory()) == bytes_of(other.view().directory());
    }

    Moment moment;
    Replica first, other;
};

NameLoad load_of(std::uint64_t space, std::string name, std::uint64_t bytes, const Words& to = {}) {
    NameLoad load{{Namespace{space}, std::move(name)}, bytes};
    for (const auto& target : to) load.links.push_back({Namespace{space}, target});
    return load;
}

Words departure_from(const std::vector<NameLoad>& loads) {
    Words names;
    for (const auto& load : choose_departure(loads))
        names.push_back(std::to_string(load.name.space.value) + '/' + load.name.name);
    return names;
}

}  // namespace

TEST_SUITE("unit/broker") {
    SCENARIO("a state that is forked at any point answers like one that never split") {
        for (std::uint64_t seed = 0; seed < 20; ++seed) {
            CAPTURE(seed);
            Twins twins(seed);
            twins.live(seed * 3);
            twins.split(false);
            twins.live(seed * 2);
            twins.split(true);
            twins.live(60);
            twins.trim();
            twins.live(60);
        }
    }

    SCENARIO("nothing about shards is stored until the number of replicas is set") {
        Moment moment;
        Replica alone(moment);
        REQUIRE(alone.apply(SetNode{founder, "one:1", "http://one:2", "a"}));
        REQUIRE(alone.apply(CreateNamespace{"shop"}));
        CHECK(reason_of(alone.apply(CreateNamespace{"far", {}, second})) == Reason::shard_missing);
        CHECK(reason_of(alone.apply(SetScale{.heal_after = 5})) == Reason::out_of_range);
        CHECK(reason_of(alone.apply(SetScale{4})) == Reason::out_of_range);
        CHECK(reason_of(alone.apply(SetScale{.replicas = 3, .split_at_disk = 101})) ==
              Reason::out_of_range);
        alone.flush();
        CHECK(alone.rows.scan(Table::shard).empty());
        CHECK(alone.view().version() == LogIndex{});

        REQUIRE(alone.apply(SetScale{3}));
        CHECK(alone.view().version() == moment.index);
        CHECK(reason_of(alone.apply(SetScale{0})) == Reason::out_of_range);
        alone.restart();
        CHECK(alone.view().layout().settings.replicas == 3);
    }

    SCENARIO("a frozen name is refused and rests, until the first decision") {
        TwoQueues site;
        auto& first = site.first;
        REQUIRE(first.apply(AddSchedule{"often", "stays", "body", 60}));
        const auto index = first.freeze({queue_named("GOES")});
        first.restart();
        CHECK(reason_of(first.apply(Receive{"goes"})) == Reason::moving);
        CHECK(reason_of(first.ask(GetQueue{"goes"})) == Reason::moving);
        CHECK(reason_of(first.ask(ListQueues{})) == Reason::moving);
        CHECK(reason_of(first.apply(PauseShard{1})) == Reason::change_under_way);
        CHECK(reason_of(first.apply(TrimShard{second})) == Reason::cannot_split);
        CHECK(first->counts().ready == 1);
        CHECK(first->counts().schedules == 1);
        CHECK(first.apply(Receive{"stays"}).has_value());

        REQUIRE(first.apply(DecideSplit{index, false}));
        REQUIRE(first.apply(DecideSplit{index, true}));
        first.restart();
        CHECK(first.split().stage == SplitStage::cancelled);
        CHECK(first.queues() == Words{"goes", "stays"});
        CHECK(first.apply(Receive{"goes"}).has_value());
    }

    SCENARIO("no timer runs in a frozen queue, and the test would notice one") {
        for (const auto planted : {Planted::none, Planted::frozen_timers_run}) {
            TwoQueues site(Options{.planted = planted});
            auto& first = site.first;
            REQUIRE(first.apply(
                SetQueueAttributes{"goes", {.max_receives = 1, .dead_letters = "stays"}}));
            REQUIRE(first.apply(Receive{"goes"}));
            first.freeze({queue_named("goes")});
            site.moment.now += 1min;
            first.settle();
            const auto view = std::get<QueueView>(first.ask(GetQueue{"stays"}).value());
            CHECK(view.ready == (planted == Planted::none ? 1U : 2U));
        }
    }

    SCENARIO("after a split each name has one owner, and a trim frees the others") {
        TwoQueues site;
        auto& first = site.first;
        const auto index = first.freeze({queue_named("goes")});
        Replica child(site.moment, first);
        REQUIRE(first.apply(DecideSplit{index, true, 4, 5}));
        REQUIRE(child.apply(BecomeShard{second, 4, 5}));
        for (const bool is_trimmed : {false, true}) {
            for (auto* side : {&first, &child}) {
                if (is_trimmed) REQUIRE(side->apply(TrimShard{second}));
                site.moment.now += 2s;
                side->settle();
                side->restart();
                CHECK(side->split().chain == 5);
                CHECK(side->report().messages == 1);
                CHECK((*side)->counts().ready == 1);
                side->flush();
                CHECK(side->rows.scan(Table::block).size() == (is_trimmed ? 1U : 2U));
            }
            CHECK(first.queues() == Words{"stays"});
            CHECK(child.queues() == Words{"goes"});
            const auto refused = first.apply(CreateQueue{"GOES", {}});
            REQUIRE(reason_of(refused) == Reason::moved);
            CHECK(refused.error().shard == second);
            CHECK(reason_of(child.apply(Receive{"stays"})) == Reason::moved);
        }
        CHECK(reason_of(first.ask(ListQueues{}, {first_shard})) == Reason::moved);
        CHECK(first.ask(ListQueues{}, {first_shard, second}).has_value());
        CHECK(child.audit().empty());
        const auto sent = std::get<Sent>(child.apply(Send{"goes", 0, {}, {"body"}}).value());
        CHECK((sent.first.value >> shard_shift) == 2);
        REQUIRE(child.apply(DeleteQueue{"goes"}));
        const auto made = std::get<QueueCreated>(child.apply(CreateQueue{"goes", {}}).value());
        CHECK((made.id.value >> shard_shift) == 2);
    }

    SCENARIO("a namespace departs with its topics and schedules, but a shard keeps something") {
        TwoQueues site;
        auto& first = site.first;
        REQUIRE(first.apply(CreateTopic{"news", {}}));
        REQUIRE(
            first.apply(Subscribe{"news", "hook", {Protocol::http, "http://example.com/", {}}}));
        REQUIRE(first.apply(AddSchedule{"often", "stays", "body", 60}));
        CHECK(reason_of(first.apply(BeginSplit{second, {}, {queue_named("goes")}})) ==
              Reason::cannot_split);  // It is not planned.
        first.put_entry(second, ShardStage::planned, first_shard);
        CHECK(reason_of(first.apply(BeginSplit{second, {}, {rest_of(usual)}})) ==
              Reason::cannot_split);
        REQUIRE(first.apply(CreateNamespace{"shop"}));
        first.freeze({rest_of(usual)});
        CHECK(first->take_push_changes(true).empty());
        CHECK(first->counts().next_run == Stamp::max());
        Replica child(site.moment, first);
        REQUIRE(child.apply(BecomeShard{second}));
        CHECK(child->take_push_changes(true).size() == 1);
        CHECK(child->counts().schedules == 1);
        REQUIRE(first.apply(DecideSplit{first.split().index, true}));
        REQUIRE(first.apply(TrimShard{second}));
        first.restart();
        CHECK(first.rows.scan(Table::schedule).empty());
        CHECK(first.rows.scan(Table::topic).empty());
    }

    SCENARIO("a shard adopts the directory at once, however many commands that takes") {
        TwoShards site;
        auto& other = site.other;
        const auto shop = site.create_namespace("shop");
        CHECK(shop.shards == std::vector{second});
        for (const auto* id : {"AKIDone", "AKIDtwo", "AKIDthree"}) site.create_key(id);
        CHECK(reason_of(other.apply(CreateQueue{"q", {}}, shop.number)) == Reason::moving);

        const auto commands = adoption_of(change_between({}, site.first.view().directory()), 1);
        REQUIRE(commands.size() > 4);
        for (std::size_t at = 0; at + 1 < commands.size(); ++at) REQUIRE(other.apply(commands[at]));
        other.restart();
        CHECK(other->tenants().keys.empty());
        REQUIRE(other.apply(commands.front()));  // The next leader begins again.
        CHECK(reason_of(other.apply(commands.back())) == Reason::change_under_way);
        other.adopt(site.first, 1);
        CHECK(site.agree());
        CHECK(other.apply(CreateQueue{"q", {}}, shop.number).has_value());
        CHECK(reason_of(other.apply(CreateQueue{"q", {}})) == Reason::moved);
        CHECK(reason_of(other.apply(DeleteKey{"AKIDone"})) == Reason::moved);

        REQUIRE(site.first.apply(DeleteKey{"AKIDone"}));
        REQUIRE(site.first.apply(SetAuditRetention{7'200}));
        REQUIRE(site.first.apply(AddNode{"0123456789abcdef",
                                         site.moment.now + 1h,
                                         "two:1",
                                         "http://two:2",
                                         "b",
                                         {},
                                         shard_format}));
        other.adopt(site.first);
        other.restart();
        CHECK(site.agree());
        CHECK(other.view().layout().posts.at(node_id(2, 1)).duty == Duty::spare);
        CHECK(reason_of(other.apply(commands.front())) == Reason::change_under_way);
    }

    SCENARIO("a shard adopts an owner only once that is live") {
        TwoShards site;
        const auto shop = site.create_namespace("shop").number;
        site.other.adopt(site.first);
        REQUIRE(site.other.apply(CreateQueue{"q", {}}, shop));
        ChangeLayout rumour{site.first.view().version()};
        rumour.owners[owned_name(shop, "q")] = third;
        REQUIRE(site.first.apply(rumour));
        for (const auto stage : {ShardStage::planned, ShardStage::abandoned, ShardStage::live}) {
            site.first.put_entry(third, stage, second);
            site.other.adopt(site.first);
            const bool is_served = site.other.apply(Send{"q", 0, {}, {"body"}}, shop).has_value();
            CHECK(is_served == (stage != ShardStage::live));
        }
    }

    SCENARIO("a change of the layout is refused if the layout has changed since it was decided") {
        TwoShards site;
        const auto seen = site.first.view().version();
        site.create_key("AKIDone");
        CHECK(site.first.view().version() > seen);
        CHECK(site.first.apply(ChangeLayout{seen}).has_value());
        CHECK(reason_of(site.first.apply(ChangeLayout{seen})) == Reason::change_under_way);
    }

    SCENARIO("a namespace of another shard is closed before it is deleted") {
        TwoShards site;
        auto& first = site.first;
        const auto shop = site.create_namespace("shop").number;
        CHECK(site.create_namespace("tie").shards == std::vector{second});
        CHECK(site.create_namespace("fewest").shards == std::vector{first_shard});
        CHECK(site.create_namespace("chosen", first_shard).shards == std::vector{first_shard});
        site.other.adopt(first);
        REQUIRE(site.other.apply(CreateQueue{"q", {}}, shop));
        REQUIRE(first.apply(DeleteNamespace{"shop"}));
        site.other.adopt(first);
        CHECK(site.other.report().still_in_use == std::vector{shop});
        CHECK(reason_of(site.other.apply(CreateQueue{"r", {}}, shop)) == Reason::moving);
        REQUIRE(first.apply(ChangeLayout{.seen = first.view().version(), .reopened = {shop}}));
        CHECK(first.audit().at(0).action == "CreateNamespace");

        REQUIRE(site.other.apply(DeleteQueue{"q"}, shop));
        REQUIRE(first.apply(DeleteNamespace{"shop"}));
        first.restart();
        site.other.adopt(first);
        CHECK(site.other.report().still_in_use.empty());
        REQUIRE(first.apply(ChangeLayout{.seen = first.view().version(), .deleted = {shop}}));
        site.other.adopt(first);
        CHECK(site.agree());
        CHECK(reason_of(site.other.apply(CreateQueue{"r", {}}, shop)) == Reason::key_refused);
        const auto deletion = first.audit().at(0);
        CHECK(deletion.action == "DeleteNamespace");
        CHECK(deletion.target == "shop");
        CHECK(deletion.key == owner_key_id);
        CHECK(deletion.number % 1'024 == 1);
        CHECK(site.other.audit().at(0).number % 1'024 == 2);
    }

    SCENARIO("a repaired shard serves nothing until it knows what the others own") {
        for (const bool has_forked : {false, true}) {
            CAPTURE(has_forked);
            TwoQueues site;
            auto& first = site.first;
            REQUIRE(first.apply(CreateQueue{"other", {}}));
            const auto index = first.freeze({queue_named("goes"), queue_named("other")});
            const auto before = first.view().version();
            REQUIRE(first.apply(BeginEpoch{ShardEpoch{1}}));
            first.restart();
            CHECK(reason_of(first.apply(Receive{"stays"})) == Reason::moving);
            CHECK(reason_of(first.apply(CreateNamespace{"shop"})) == Reason::moving);
            CHECK(reason_of(first.apply(DecideSplit{index, false})) == Reason::moving);
            CHECK(first.view().version() == before);

            EndRecovery end;
            if (has_forked) end.owners[queue_named("goes")] = second;  // by a later attempt
            REQUIRE(first.apply(end));
            CHECK(first.view().version() == directory_version(ShardEpoch{1}, site.moment.index));
            first.restart();
            CHECK(first.queues().size() == (has_forked ? 2U : 3U));
            CHECK(first.split().stage ==
                  (has_forked ? SplitStage::finished : SplitStage::cancelled));
            if (has_forked) CHECK(first.split().names.size() == 1);
            CHECK(first.view().directory().head.next_node_number > nodes_max);
            CHECK(first.view().layout().reserved > third);
        }
    }

    SCENARIO("from format 17, a shard drops what it still has of a deleted namespace") {
        for (const auto format : {ledger_format, successor_format}) {
            TwoShards site;
            auto& first = site.first;
            REQUIRE(first.apply(RaiseFormat{format, {founder}}));
            const auto shop = site.create_namespace("shop", second).number;
            const auto kept = site.create_namespace("kept", second).number;
            site.other.adopt(first);
            for (const auto space : {shop, kept}) {
                REQUIRE(site.other.apply(CreateQueue{"q", {}}, space));
                REQUIRE(site.other.apply(Send{"q", 0, {}, {"body"}}, space));
                REQUIRE(site.other.apply(AddSchedule{"often", "q", "body", 60}, space));
            }
            REQUIRE(first.apply(DeleteNamespace{"shop"}));
            REQUIRE(first.apply(ChangeLayout{.seen = first.view().version(), .deleted = {shop}}));
            site.other.adopt(first);
            site.other.restart();
            const auto left = format == successor_format ? 1U : 2U;
            CHECK(site.other->counts().ready == left);
            CHECK(site.other->counts().schedules == left);
        }
    }

    SCENARIO("a repair of the directory keeps a namespace that only another shard uses") {
        TwoShards site;
        const auto shop = site.create_namespace("shop", second).number;
        site.first.flush();
        auto damaged = site.first.rows;
        damaged.drop(Table::name_space);
        Evidence evidence;
        evidence.has_body = [](LogIndex) { return true; };
        const auto mended = mend(1, damaged, evidence, {});
        REQUIRE(mended);
        const auto loss = "the name and quotas of namespace " + std::to_string(shop.value);
        CHECK(std::ranges::count(mended->forgotten, loss) == 1);
    }

    SCENARIO("from format 17, a backup need not wait until a split is trimmed") {
        TwoQueues site;
        auto& first = site.first;
        REQUIRE(first.apply(DecideSplit{first.freeze({queue_named("goes")}), true}));
        CHECK(reason_of(first.apply(PauseShard{1})) == Reason::change_under_way);
        REQUIRE(first.apply(RaiseFormat{successor_format, {founder}}));
        CHECK(first.apply(PauseShard{1}).has_value());
    }

    SCENARIO("a retry leaves a dead letter that departs with a split, and names it") {
        TwoQueues site;
        auto& first = site.first;
        REQUIRE(first.apply(RaiseFormat{outcome_format, {founder}}));
        REQUIRE(first.apply(
            CreateQueue{"jobs", {.max_receives = 1, .dead_letters = "goes", .results = true}}));
        Send send{"jobs", 0, {}, {"job"}};
        send.ticket = "friday";
        send.first_job = send.attempts = 1;
        REQUIRE(first.apply(send));
        const auto fail_job = [&first] {
            const auto got = std::get<Received>(first.apply(Receive{"jobs"}).value());
            const auto answer =
                first.apply(ChangeVisibility{"jobs", got.deliveries.at(0).handle.value});
            return std::get<VisibilityChanged>(answer.value()).lease.outcome;
        };
        CHECK(fail_job() == outcomes::dead_lettered);
        first.freeze({queue_named("goes")});
        for (int round = 0; round < 2; ++round) {
            const auto retried =
                first.apply(ChangeTicket{"jobs", "friday", TicketOperation::retry});
            CHECK(std::get<Moved>(retried.value()).remaining.at(0).reason == "otherShard");
            CHECK(fail_job() == outcomes::in_transit);
        }
    }

    SCENARIO("a pause ends by itself, and never begins again under the same token") {
        TwoQueues site;
        auto& first = site.first;
        first.put_entry(second, ShardStage::planned, first_shard);
        REQUIRE(first.apply(PauseShard{7}));
        first.restart();
        CHECK(first.view().pause() == 7U);
        CHECK(reason_of(first.apply(BeginSplit{second, {}, {queue_named("goes")}})) ==
              Reason::cannot_split);
        site.moment.now += std::chrono::seconds(backup_pause_seconds);
        first.settle();
        CHECK_FALSE(first.view().pause().has_value());
        REQUIRE(first.apply(PauseShard{7}));
        CHECK_FALSE(first.view().pause().has_value());
        REQUIRE(first.apply(PauseShard{8}));
        REQUIRE(first.apply(PauseShard{8, true}));
        CHECK_FALSE(first.view().pause().has_value());
    }

    SCENARIO("a repair of rows brings back no queue of another shard, and guesses no owner") {
        TwoQueues site;
        site.first.freeze({queue_named("goes")});
        Replica child(site.moment, site.first);
        REQUIRE(child.apply(BecomeShard{second}));
        REQUIRE(child.apply(TrimShard{second}));
        child.settle();
        child.flush();
        Evidence evidence;
        evidence.has_body = [](LogIndex) { return true; };
        evidence.sends.push_back({usual, "stays", LogIndex{8}, 0, 1, site.moment.now});
        auto whole = child.rows;
        const auto mended = mend(1, whole, evidence, {});
        REQUIRE(mended);
        CHECK(mended->again == 0);
        for (const auto& lost : {std::vector{Table::shard}, std::vector{Table::owner},
                                 std::vector{Table::shard, Table::owner}}) {
            auto damaged = child.rows;
            for (const auto table : lost) damaged.drop(table);
            CHECK_FALSE(mend(1, damaged, evidence, {}).has_value());
        }
    }

    SCENARIO("whole namespaces depart first, then linked names, and a link is cut last") {
        CHECK(departure_from({}).empty());
        CHECK(departure_from({load_of(1, "", 0), load_of(1, "only", 500)}).empty());
        CHECK(departure_from({load_of(1, "", 0), load_of(1, "a", 300), load_of(1, "b", 300),
                              load_of(2, "", 0), load_of(2, "c", 400)}) == Words{"1/"});
        CHECK(departure_from({load_of(1, "", 0), load_of(1, "a", 300, {"b"}), load_of(1, "b", 250),
                              load_of(1, "c", 450)}) == Words{"1/a", "1/b"});
        CHECK(departure_from({load_of(1, "", 0, {"a"}), load_of(1, "a", 550),
                              load_of(1, "b", 450)}) == Words{"1/b"});
        CHECK(departure_from({load_of(1, "a", 500, {"b"}), load_of(1, "b", 480),
                              load_of(1, "c", 20)}) == Words{"1/a"});
    }
}

}  // namespace cmq::broker::shard_state_test
