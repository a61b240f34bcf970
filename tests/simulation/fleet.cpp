// The nodes of a Fleet, its time, its operator and its troubles.

#include "tests/simulation/fleet.h"

#include <algorithm>
#include <array>
#include <utility>

#include "api/limits.h"
#include "cluster/shards/restoration.h"
#include "engine/members/posts.h"
#include "engine/repair/sole_voter.h"
#include "tests/simulation/fleet_node.h"
#include "tests/simulation/story.h"

namespace cmq::simulation {

using namespace std::chrono_literals;

namespace {

constexpr std::uint64_t plenty_of_disk = std::uint64_t{1} << 40U;

broker::NodeEntry fleet_entry(NodeId id, const std::string& name, const std::string& zone) {
    auto key = name;
    key.resize(broker::node_key_bytes, '.');
    return {id, name + ":1", "http://" + name + ":2", zone, key};
}

std::string zone_in_turn(std::size_t turn, std::size_t zones) {
    return std::string(1, static_cast<char>('a' + turn % std::max<std::size_t>(zones, 1)));
}

Machine::Settings fleet_settings(const Fleet::Options& options) {
    auto settings = small_settings(options.planted.log);
    auto& group = settings.group;
    const bool keeps_little = options.forgets || options.disk_bytes != 0;
    if (!keeps_little) settings.log.segment_bytes = std::uint64_t{4} << 20U;
    settings.log.grow_first = !options.forgets;
    group.flush_interval = keeps_little ? 1s : 20s;
    group.flush_log_bytes = std::uint64_t{1} << 20U;
    group.keep_log_bytes = keeps_little ? 0 : UINT64_MAX;
    group.planted = options.planted.engine;
    group.raft.planted = options.planted.raft;
    group.raft.heartbeat = 100ms;
    group.raft.election = 600ms;
    group.raft.recent_bytes = options.forgets ? 2'048 : 65'536;
    settings.planted = options.planted.broker;
    settings.write_time = 2ms;
    settings.snapshots = {16'384, options.planted.snapshots_unchecked,
                          options.planted.whole_snapshots_dropped};
    settings.first = {};
    return settings;
}

/// Whether the same request may succeed a moment later.
bool is_passing_refusal(const broker::Outcome& outcome) {
    using enum broker::Reason;
    if (outcome) return false;
    const auto reason = outcome.error().reason;
    return reason == not_leader || reason == unknown_outcome || reason == change_under_way ||
           reason == node_missing || reason == copies_missing;
}

}  // namespace

Fleet::Fleet(std::uint64_t seed, Options options)
    : chance_(seed),
      options_(options),
      directory_(std::make_shared<const broker::DirectoryCopy>()),
      next_act_(clock_.ticks),
      next_second_(clock_.ticks) {
    support::Disk::seed_sqlite(static_cast<int>(seed & 0x7fffffffU));
    const auto ask_any = [this](engine::Request request, engine::Continuation done) {
        if (const auto number = any_node(); number != 0)
            ask(number, std::move(request), std::move(done));
    };
    customers_ = std::make_unique<Customers>(seed + 1, clock_, coverage_, ask_any, true);
    if (options_.history_bytes != 0) customers_->use_automatic_history();
    add_node(fleet_entry(broker::node_id(1, 1), "first", zone_in_turn(0, options_.zones)));
    settings(1).first.voters = {id(1)};
    start(1);
}

Fleet::~Fleet() {
    for (const auto& each : nodes_) end(*each);
}

Fleet::Node& Fleet::node(std::size_t number) const { return *nodes_.at(number - 1); }

void Fleet::wrong(const std::string& what) {
    if (!problem_) problem_ = what;
}

void Fleet::at(Steady time, std::function<void()> happens) {
    agenda_.emplace(time, std::move(happens));
}

// Nodes.

void Fleet::add_node(const broker::NodeEntry& self) {
    auto& added = *nodes_.emplace_back(std::make_unique<Node>(*this, count() + 1, chance_()));
    added.disk = std::make_unique<support::Disk>(added.seeds());
    added.settings = fleet_settings(options_);
    added.settings.self = self.node;
    added.settings.group.self = self;
    if (options_.history_bytes != 0)
        added.settings.group.history_bytes = options_.history_bytes * (1 + count() % 3);
    added.wire();
}

void Fleet::start(std::size_t number) {
    auto& started = node(number);
    if (started.machine || started.is_dropped) return;
    started.is_lost = false;
    started.back_at = Steady::max();
    started.wake = started.agent_wake = now();
    started.seen = {};
    started.seen.disk_bytes = options_.disk_bytes == 0 ? plenty_of_disk : options_.disk_bytes;
    started.settings.group.seed = started.seeds();
    started.machine =
        std::make_unique<Machine>(*started.disk, clock_, started.settings, started.seeds());
    if (!started.machine->start()) {
        wrong("node " + std::to_string(number) +
              " does not start: " + started.machine->failure().message);
        return end(started);
    }
    started.machine->set_self(started.self());
    started.routes.emplace(started.id());
    if (started.kept) started.routes->know(started.kept);
    started.agent = std::make_unique<cluster::ShardAgent>(started, started.kept);
}

/// Its process ends. What it has not synced is still in the cache of its disk.
void Fleet::end(Node& ended) {
    ++ended.life;
    ended.back_at = Steady::max();
    if (!ended.machine) return;
    ended.tasks.clear();
    ended.agent.reset();
    ended.routes.reset();
    ended.disk->clear_faults();
    ended.disk->kill();
    ended.machine.reset();
    ended.seen.leads = false;
}

void Fleet::kill(std::size_t number) { end(node(number)); }

void Fleet::cut_power(std::size_t number, support::Survive what) {
    kill(number);
    disk(number).power_cut(what, chance_());
}

void Fleet::lose(std::size_t number) {
    kill(number);
    node(number).is_lost = true;
}

void Fleet::cut_off(std::size_t number) {
    cut_link(number, 0);
    cut_link(0, number);
}

/// As node/shards/renewal.h does it: the copy of the directory is all that stays.
void Fleet::renew(Node& renewed, NodeId next) {
    end(renewed);
    renewed.disk = std::make_unique<support::Disk>(renewed.seeds());
    renewed.settings.self = renewed.settings.group.self.node = next;
    renewed.settings.first = {};
    renewed.back_at = now() + 200ms;
}

// Time.

/// The engine and the agent take turns. One that never comes to rest does not stop time.
void Fleet::work(Node& working) {
    constexpr unsigned tasks_at_once = 1'000;
    const auto life = working.life;
    bool is_agent_due = working.agent_wake <= now();
    for (unsigned done = 0; done < tasks_at_once; ++done) {
        working.machine->settle();
        if (working.machine->failed()) break;
        note_claim(working);
        if (working.tasks.empty() && !is_agent_due) break;
        if (!working.tasks.empty()) {
            const auto task = std::move(working.tasks.front());
            working.tasks.pop_front();
            task();
            if (working.life != life) return;
        }
        working.agent->advance();
        is_agent_due = false;
        working.agent_wake =
            std::max(working.agent->next_wake().value_or(Steady::max()), now() + 1ms);
    }
    working.wake = std::min(working.agent_wake, working.machine->wake_at().value_or(Steady::max()));
    if (!working.tasks.empty()) working.wake = std::min(working.wake, now() + 1ms);
    if (!working.machine->failed()) return;
    wrong("node " + std::to_string(working.number) + ": " + working.machine->failure().message);
    end(working);
}

/// Goes on to the next moment at which something happens, but not beyond `limit`.
void Fleet::step(Steady limit) {
    auto next = std::min({limit, next_act_, next_second_});
    if (!agenda_.empty()) next = std::min(next, agenda_.begin()->first);
    for (const auto& each : nodes_)
        next = std::min(next, each->machine ? each->wake : each->back_at);
    next = std::max(next, now() + 1us);
    clock_.now += std::chrono::floor<std::chrono::milliseconds>(next.time_since_epoch()) -
                  std::chrono::floor<std::chrono::milliseconds>(now().time_since_epoch());
    clock_.ticks = next;
    while (!agenda_.empty() && agenda_.begin()->first <= now())
        agenda_.extract(agenda_.begin()).mapped()();
    for (const auto& each : nodes_) {
        if (!each->machine && each->back_at <= now()) start(each->number);
        if (each->machine && each->wake <= now()) work(*each);
    }
    if (next_second_ <= now()) each_second();
    if (next_act_ <= now()) act();
    if (const auto hook = hook_) hook();  // a copy, as it may replace itself
}

void Fleet::live(std::chrono::milliseconds time) {
    (void)live_until(time, [] { return false; });
}

bool Fleet::live_until(std::chrono::milliseconds limit, const std::function<bool()>& done) {
    const auto until = now() + limit;
    while (!problem_) {
        if (done()) return true;
        if (now() >= until) break;
        step(until);
    }
    return false;
}

void Fleet::each_second() {
    next_second_ = now() + 1s;
    for (const auto& each : nodes_) {
        if (!each->up()) continue;
        if (draw(4) == 0) each->machine->look_around();
        each->wake = now();
        if (options_.disk_bytes != 0) {
            each->seen.used_bytes = 0;
            for (const auto& path : each->disk->paths())
                each->seen.used_bytes += each->disk->size_of(path);
        }
        if (faulty_ && draw(30) == 0) strike(*each);
    }
}

void Fleet::strike(Node& struck) {
    constexpr std::array kinds{support::Survive::none, support::Survive::random,
                               support::Survive::torn, support::Survive::all};
    const auto over_at = now() + std::chrono::milliseconds(200 + draw(8'000));
    const auto number = struck.number;
    const auto how = draw(5);
    if (how < 2) {
        how == 0 ? kill(number) : cut_power(number, kinds.at(draw(kinds.size())));
        struck.back_at = over_at;
        return;
    }
    if (how != 2) cut_link(number, 0);
    if (how != 3) cut_link(0, number);
    at(over_at, [this, number] {
        cut_.erase({number, 0});
        cut_.erase({0, number});
    });
}

void Fleet::act() {
    next_act_ = Steady::max();
    if (!options_.customers) return;
    next_act_ = now() + std::chrono::microseconds(1 + draw(80'000));
    customers_->give_up();
    customers_->act();
}

std::size_t Fleet::any_node() {
    const auto from = draw(count());
    for (std::size_t tried = 0; tried < count(); ++tried)
        if (const auto number = 1 + (from + tried) % count(); is_up(number)) return number;
    return 0;
}

// The operator.

broker::Outcome Fleet::call(const engine::Request& request, ShardId shard) {
    const auto outcome = std::make_shared<std::optional<broker::Outcome>>();
    const auto done = [outcome](const broker::Answer& answer) { *outcome = answer.outcome; };
    if (const auto number = any_node(); number != 0) ask(number, request, done, shard);
    (void)live_until(30s, [&] { return outcome->has_value(); });
    const broker::Refusal unknown{broker::Reason::unknown_outcome, {}};
    return outcome->value_or(broker::Outcome(tl::unexpected(unknown)));
}

bool Fleet::set(const broker::SetScale& scale) {
    const auto until = now() + 1min;
    for (; now() < until && !problem_; live(200ms)) {
        const auto outcome = call(request_of(scale));
        if (!is_passing_refusal(outcome)) return outcome.has_value();
    }
    return false;
}

broker::Outcome Fleet::plan(const broker::PlanShard& wish) {
    return call(engine::ClusterRequest{wish});
}

bool Fleet::remove_shard(const broker::RemoveShard& wish) {
    for (const auto until = now() + 2min; now() < until && !problem_; live(200ms))
        if (call(engine::ClusterRequest{wish})) return true;
    return false;
}

std::size_t Fleet::join(const std::string& in_zone) {
    auto token = std::to_string(++tokens_);
    auto self = fleet_entry({}, "new" + token, in_zone);
    token.resize(broker::token_id_bytes, '.');
    const engine::AddNode add{token,   wall() + 1h, self.peer_address,       self.endpoint,
                              in_zone, {},          broker::newest_format(), self.key};
    const auto until = now() + 1min;
    for (; now() < until && !problem_; live(200ms)) {
        const auto outcome = call(engine::ClusterRequest{add});
        if (is_passing_refusal(outcome)) continue;
        if (!outcome) break;
        self.node = std::get<broker::NodeAdded>(*outcome).node;
        add_node(self);
        start(count());
        return count();
    }
    wrong("a node cannot join:" + standing());
    return 0;
}

std::size_t Fleet::restore(ShardId shard, const support::Disk& backup) {
    auto self = fleet_entry({}, "new" + std::to_string(++tokens_), "a");
    const cluster::RestoreShard request{shard, self, wall() + 10min};
    for (const auto until = now() + 1min; now() < until && !problem_; live(200ms)) {
        const auto answers = std::make_shared<std::vector<Result<broker::DirectoryCopy>>>();
        auto& asked = node(any_node());
        asked.post(asked.life, [&asked, request, answers] {
            cluster::admit_restored(asked, *asked.agent, request,
                                    [answers](const auto& given) { answers->push_back(given); });
        });
        if (!live_until(5s, [&] { return !answers->empty(); })) continue;
        const auto& listing = answers->front();
        if (!listing && listing.error().code == Code::unavailable) continue;
        if (!listing) break;
        self.node = cluster::node_with_key(listing->head, self.key);
        add_node(self);
        auto& added = node(count());
        added.disk = backup.copy();
        added.kept = std::make_shared<const broker::DirectoryCopy>(*listing);
        const auto made = engine::make_sole_voter(
            *added.disk, "data", self.node, added.settings.log.incarnation, wall(),
            engine::NewEpoch{cluster::next_epoch(listing->head, shard, {})});
        if (!made) wrong("a backup cannot be restored: " + made.error().message);
        return count();
    }
    return 0;
}

/// Each node gets its post before the next one joins, so the first ones are the first shard.
bool Fleet::grow() {
    if (options_.replicas != 0 && layout().settings.replicas == 0 &&
        !set({.replicas = options_.replicas}))
        wrong("the number of replicas cannot be set");
    while (count() < options_.nodes && !problem_) {
        const auto number = join(zone_in_turn(count(), options_.zones));
        const auto has_post = [&] {
            return node(number).kept && post(number).duty == broker::Duty::replica;
        };
        if (number != 0 && std::cmp_less_equal(number, options_.replicas) &&
            !live_until(1min, has_post))
            wrong("node " + std::to_string(number) + " does not become a replica:" + standing());
    }
    for (unsigned looks = 0; looks < 480 && !problem_; ++looks) {
        if ((!options_.customers || customers_->is_open()) && is_settled()) return true;
        live(250ms);
    }
    wrong("the nodes do not become a cluster:" + standing());
    return false;
}

std::optional<std::string> Fleet::run(std::chrono::milliseconds time) {
    if (!grow()) return problem_;
    faulty_ = options_.troubles;
    const auto until = now() + time;
    while (now() < until && !problem_) {
        live(std::min<std::chrono::milliseconds>(
            10s, std::chrono::ceil<std::chrono::milliseconds>(until - now())));
        check_hashes();
        if (!problem_) problem_ = customers_->verdict(false);
    }
    return finish();
}

// What there is to see.

bool Fleet::is_up(std::size_t number) const { return node(number).up(); }
bool Fleet::is_dropped(std::size_t number) const { return node(number).is_dropped; }
NodeId Fleet::id(std::size_t number) const { return node(number).id(); }
const std::string& Fleet::zone(std::size_t number) const { return node(number).self().zone; }
support::Disk& Fleet::disk(std::size_t number) { return *node(number).disk; }
Machine::Settings& Fleet::settings(std::size_t number) { return node(number).settings; }
const cluster::LocalShard& Fleet::local(std::size_t number) const { return node(number).seen; }
broker::ShardView Fleet::view(std::size_t number) {
    CMQ_CHECK(is_up(number));
    return node(number).machine->state().shard();
}

/// The test may give it something to do; or only look at it, after every step.
Machine& Fleet::machine(std::size_t number) {
    CMQ_CHECK(is_up(number));
    node(number).wake = std::min(node(number).wake, now() + 10ms);
    return *node(number).machine;
}

cluster::ShardAgent& Fleet::agent(std::size_t number) {
    CMQ_CHECK(is_up(number));
    return *node(number).agent;
}

std::size_t Fleet::number_of(NodeId incarnation) const {
    for (const auto& each : nodes_)
        if (each->id() == incarnation) return each->number;
    return 0;
}

std::size_t Fleet::leader_of(ShardId shard) const {
    std::size_t leader = 0;
    std::pair<ShardEpoch, std::uint64_t> latest;
    for (const auto& each : nodes_) {
        if (!each->up() || !each->seen.leads || each->seen.label.shard != shard) continue;
        const std::pair rank(each->seen.label.epoch, each->machine->figures().term);
        if (leader != 0 && rank < latest) continue;
        leader = each->number;
        latest = rank;
    }
    return leader;
}

broker::NodePost Fleet::post(std::size_t number) const {
    return engine::post_of(layout(), id(number));
}

std::vector<std::size_t> Fleet::replicas_of(ShardId shard) const {
    const auto& listed = directory_->head.nodes;
    std::vector<std::size_t> numbers;
    for (const auto& each : nodes_) {
        const auto its = post(each->number);
        const bool is_listed =
            listed.empty() ? !each->is_dropped
                           : std::ranges::count(listed, each->id(), &broker::NodeEntry::node) > 0;
        if (is_listed && its.shard == shard && its.duty == broker::Duty::replica)
            numbers.push_back(each->number);
    }
    return numbers;
}

}  // namespace cmq::simulation
