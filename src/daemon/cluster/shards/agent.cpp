#include "cluster/shards/agent.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "api/limits.h"
#include "broker/shards/directory_change.h"
#include "broker/shards/owners.h"
#include "cluster/shards/coordinator.h"
#include "cluster/shards/courier.h"
#include "cluster/shards/recovery.h"
#include "cluster/shards/removal.h"
#include "cluster/shards/restoration.h"
#include "engine/members/posts.h"

namespace cmq::cluster {
namespace {

constexpr std::chrono::milliseconds report_interval{1'000};
/// A leader reports whenever it has described its shard, and only otherwise by the clock.
constexpr std::chrono::milliseconds leader_report_interval{1'500};
/// Between two attempts to find the first shard's leader, to describe the shard, or to adopt.
constexpr std::chrono::milliseconds agent_retry_pause{100};
constexpr std::chrono::seconds description_lifetime{2};
constexpr std::chrono::seconds first_leader_lifetime{3};
/// Long enough to try all nodes of the first shard in vain, and then another one.
constexpr std::chrono::seconds any_leader_lifetime{15};
constexpr std::size_t older_copies_max = 8;
constexpr std::size_t adoption_bytes_max = std::size_t{192} << 10;

LogIndex version_or_zero(const SharedDirectory& copy) {
    return copy ? copy->head.version : LogIndex{};
}

ShardEpoch recorded_epoch(const broker::ShardLayout& layout, ShardId shard) {
    const auto entry = layout.shards.find(shard);
    return entry == layout.shards.end() ? ShardEpoch{} : entry->second.epoch;
}

/// A node that was away during a repair may know of a split that the repair has undone.
SharedDirectory without_abandoned_owners(SharedDirectory copy) {
    const auto is_abandoned = [&layout = copy->head.layout](const auto& owned) {
        return broker::stage_of_shard(layout, owned.second) == broker::ShardStage::abandoned;
    };
    if (std::ranges::none_of(copy->owners, is_abandoned)) return copy;
    auto cleaned = *copy;
    std::erase_if(cleaned.owners, is_abandoned);
    return std::make_shared<const broker::DirectoryCopy>(std::move(cleaned));
}

/// Returns the content of `keys` in a map that shares all it can with `base`. The keys of the copy
/// and of the state are compared after each change, which visits whatever they do not share.
SharedMap<broker::KeyDefinition> rebased_keys(const SharedMap<broker::KeyDefinition>& keys,
                                              const SharedMap<broker::KeyDefinition>& base) {
    auto result = base;
    base.compare(keys, [&result](const auto& before, const auto& after) {
        if (!after) return result.erase(before->id);
        if (!before || *before != *after) result.put(after);
    });
    return result;
}

const broker::ShardState* shard_state_in(const broker::Answer& answer) {
    return answer.outcome ? std::get_if<broker::ShardState>(&*answer.outcome) : nullptr;
}

}  // namespace

struct ShardAgent::Parts {
    using Reply = std::function<void(Result<ShardAnswer>)>;

    Parts(Surroundings& surroundings, SharedDirectory known)
        : around(surroundings),
          copy(std::move(known)),
          coordinator(surroundings),
          courier(surroundings),
          recovery(surroundings),
          started(surroundings.now()) {}

    bool is_active() const { return copy || reporting.target != NodeId{}; }
    bool leads_first() const;
    bool lacks_adoption() const;
    const broker::ShardReport* recovering() const;

    void take(SharedDirectory newer);
    void apply(const broker::DirectoryChange& change);
    broker::DirectoryChange change_since(LogIndex version);

    void follow_local_leader();
    void report_soon(NodeId to);
    void report();
    void answered(NodeId asked, const Result<ShardAnswer>& result);
    void note(const ReportAnswer& answer);
    NodeId next_candidate();
    ReportAnswer hints() const;

    void describe();
    void share(const broker::ShardState& state);
    void adopt();
    void adopt_from(const std::shared_ptr<std::vector<broker::AdoptDirectory>>& commands,
                    std::size_t at);
    void do_duty();

    void serve(NodeId from, const broker::NodeReport& heard, const Reply& reply);
    void serve(NodeId from, const DirectoryNews&, const Reply& reply);
    void serve(NodeId from, const Census& census, const Reply& reply);
    void serve(NodeId from, const broker::DescribeShard& question, const Reply& reply);
    void serve(NodeId from, const broker::NoteUsage& heard, const Reply& reply);
    void answer_census(const Reply& reply);

    void serve(NodeId from, const RestoreShard& request, const Reply& reply);
    void commit_restored(const RestoreShard& request, const Reply& reply);
    void answer_restored(const RestoreShard& request, const Reply& reply);

    struct Reporting {
        NodeId target{};           // gets the next report; 0: the next candidate
        NodeId local_leader{};     // as last seen
        Steady next{};             // max: a report is under way
        std::uint64_t number = 0;  // of the latest report; only its answer decides the next one
        std::size_t turn = 0;      // among the candidates
        bool is_hinted = false;    // `target` was named by a node that does not lead
        bool is_outdated = false;  // the report under way is; another follows at once
    };
    struct Heard {
        NodeId first_leader{};
        std::optional<Steady> first_at{}, any_at{};  // of the first shard's leader, and of any
        std::map<ShardId, NodeId> leaders{};         // as last given to routing
        bool is_replicated = false;
    };
    /// Of the shard that this node leads.
    struct Description {
        std::optional<broker::ShardReport> latest{};
        Steady at{}, next{};
        LogIndex version{};  // of the state's directory when it was last asked for
        bool is_asked = false;
        std::map<ShardId, broker::SharedUsage> noted{};  // of other shards, proposed in this term
    };

    Surroundings& around;
    SharedDirectory copy;
    std::deque<SharedDirectory> older{};
    std::optional<broker::DirectoryChange> last_change{};  // to `copy`; most nodes need the same
    Coordinator coordinator;
    Courier courier;
    Recovery recovery;
    const Steady started;
    Reporting reporting{};
    Heard contact{};
    Description description{};
    Steady next_adoption{};  // max: one is under way
    Steady next_duty{};
};

ShardAgent::ShardAgent(Surroundings& surroundings, SharedDirectory known)
    : parts_(std::make_unique<Parts>(surroundings, std::move(known))) {}
ShardAgent::~ShardAgent() = default;

void ShardAgent::advance() {
    auto& parts = *parts_;
    const auto& local = parts.around.local();
    parts.take(local.directory);
    if (!parts.is_active()) return;
    parts.follow_local_leader();
    parts.describe();
    const auto coordinated = parts.leads_first() ? local.directory : nullptr;
    parts.coordinator.advance(coordinated);
    if (parts.around.now() >= parts.reporting.next) {
        parts.report();
        parts.coordinator.advance(coordinated);
    }
    if (!parts.copy) return;
    parts.adopt();
    parts.do_duty();
    if (const auto* report = parts.recovering()) parts.recovery.advance(*parts.copy, *report);
    parts.courier.advance(parts.copy->head.version);
}

std::optional<Steady> ShardAgent::next_wake() const {
    const auto& parts = *parts_;
    if (!parts.is_active()) return std::nullopt;
    auto wake = parts.reporting.next;
    const auto sooner = [&wake](std::optional<Steady> at) {
        if (at) wake = std::min(wake, *at);
    };
    sooner(parts.coordinator.next_wake());
    if (parts.around.local().leads && !parts.description.is_asked) sooner(parts.description.next);
    if (parts.copy) {
        sooner(parts.next_duty);
        sooner(parts.courier.next_wake());
        if (parts.lacks_adoption()) sooner(parts.next_adoption);
        if (parts.recovering()) sooner(parts.recovery.next_wake());
    }
    if (wake == Steady::max()) return std::nullopt;
    return wake;
}

void ShardAgent::on_call(NodeId from, const ShardCall& call,
                         const std::function<void(Result<ShardAnswer>)>& reply) {
    std::visit([&](const auto& kind) { parts_->serve(from, kind, reply); }, call);
}

void ShardAgent::plan(const broker::PlanShard& wish, const engine::Continuation& done) {
    advance();
    if (parts_->copy) return parts_->coordinator.plan(wish, done);
    broker::Refusal refusal{broker::Reason::not_leader, {}};
    if (parts_->around.local().leads)
        refusal = {broker::Reason::cannot_split,
                   "every node holds a replica; first run: cmq cluster set --replicas 3"};
    done({tl::unexpected(std::move(refusal)), {}});
}

void ShardAgent::remove(const broker::RemoveShard& wish, const engine::Continuation& done) {
    advance();
    auto& parts = *parts_;
    const auto& local = parts.around.local();
    const bool is_leader = local.leads && local.label.shard <= broker::first_shard;
    if (!is_leader || !parts.copy) {
        const auto reason = is_leader ? broker::Reason::shard_missing : broker::Reason::not_leader;
        return done({tl::unexpected(broker::Refusal{reason, {}}), {}});
    }
    auto* recovery = parts.recovering() ? &parts.recovery : nullptr;
    ShardRemoval{parts.around, parts.copy, parts.coordinator, recovery, wish, done}.begin();
}

const SharedDirectory& ShardAgent::directory() const { return parts_->copy; }
const Reports& ShardAgent::reports() const { return parts_->coordinator.reports(); }

std::vector<NodeId> ShardAgent::awaited() const {
    return parts_->recovering() ? parts_->recovery.awaited() : std::vector<NodeId>();
}

ShardAgent::Contact ShardAgent::contact() const {
    const auto& heard = parts_->contact;
    const auto now = parts_->around.now();
    return {heard.any_at && now - *heard.any_at < any_leader_lifetime,
            now - heard.first_at.value_or(parts_->started) >= first_leader_lifetime,
            heard.is_replicated};
}

/// A repaired first shard does not act as such until it has the newest directory.
bool ShardAgent::Parts::leads_first() const {
    const auto& local = around.local();
    return local.leads && local.label.shard == broker::first_shard && description.latest &&
           !description.latest->is_recovering;
}

bool ShardAgent::Parts::lacks_adoption() const {
    const auto& local = around.local();
    return local.leads && local.label.shard > broker::first_shard &&
           version_or_zero(local.directory) < version_or_zero(copy) &&
           !broker::is_removed(copy->head.layout, local.label.shard);
}

const broker::ShardReport* ShardAgent::Parts::recovering() const {
    const auto& latest = description.latest;
    return latest && latest->is_recovering ? &*latest : nullptr;
}

// The copy of the directory.

/// While a new node replays a log, its state has copies from before it joined.
void ShardAgent::Parts::take(SharedDirectory newer) {
    if (version_or_zero(newer) <= version_or_zero(copy)) return;
    if (std::ranges::count(newer->head.nodes, around.self().node, &broker::NodeEntry::node) == 0)
        return;
    if (copy) older.push_back(copy);
    if (older.size() > older_copies_max) older.pop_front();
    copy = without_abandoned_owners(std::move(newer));
    last_change.reset();
    contact.leaders.clear();  // routing ignores a leader whose post it does not know
    next_duty = {};
    around.keep(copy);
}

/// A change from another version is dropped: the next report names the present one.
void ShardAgent::Parts::apply(const broker::DirectoryChange& change) {
    const bool is_complete = change.from == LogIndex{};
    if (change.head.version <= version_or_zero(copy) || (!is_complete && !copy)) return;
    auto changed = is_complete ? broker::DirectoryCopy{} : *copy;
    if (!broker::apply_change(changed, change)) return;
    if (const auto& own = around.local().directory)
        changed.tenants.keys = rebased_keys(changed.tenants.keys, own->tenants.keys);
    take(std::make_shared<const broker::DirectoryCopy>(std::move(changed)));
}

/// It has all owners: two copies of one version may differ in them, as a shard's state also has
/// those of its own splits.
broker::DirectoryChange ShardAgent::Parts::change_since(LogIndex version) {
    const auto base = std::ranges::find(older, version, version_or_zero);
    const auto from = base == older.end() ? LogIndex{} : version;
    if (last_change && last_change->from == from) return *last_change;
    const broker::DirectoryCopy nothing{};
    auto change = broker::change_between(base == older.end() ? nothing : **base, *copy);
    change.owners = copy->owners;
    last_change = change;
    return change;
}

// Reports.

void ShardAgent::Parts::follow_local_leader() {
    const auto& local = around.local();
    const auto leader = local.label.shard == broker::first_shard ? local.leader : NodeId{};
    if (std::exchange(reporting.local_leader, leader) != leader && leader != NodeId{})
        report_soon(leader);
}

/// It does not wait for an answer of another node, which may be gone.
void ShardAgent::Parts::report_soon(NodeId to) {
    reporting.is_outdated = reporting.next == Steady::max() && to == reporting.target;
    if (reporting.is_outdated) return;
    reporting.target = to;
    reporting.next = {};
}

void ShardAgent::Parts::report() {
    const auto now = around.now();
    const auto& local = around.local();
    broker::NodeReport own{around.self(), broker::newest_format(), version_or_zero(copy),
                           local.disk_bytes, local.used_bytes};
    if (now - description.at < description_lifetime) own.shard = description.latest;
    const auto number = ++reporting.number;
    if (coordinator.is_active()) {
        coordinator.hear(own);
        note(hints());
        contact.first_at = now;
        reporting.next = now + around.shortened(leader_report_interval);
        return;
    }
    if (reporting.target == NodeId{} || reporting.target == own.self.node)
        reporting.target = next_candidate();
    const auto asked = reporting.target;
    reporting.next = asked == NodeId{} ? now + around.shortened(report_interval) : Steady::max();
    if (asked == NodeId{}) return;
    around.call(asked, std::move(own), [this, asked, number](const Result<ShardAnswer>& result) {
        const auto* answer = result ? std::get_if<ReportAnswer>(&*result) : nullptr;
        if (answer && answer->change) apply(*answer->change);
        if (answer) note(*answer);
        if (number == reporting.number) answered(asked, result);
    });
}

/// Chooses who gets the next report, and when. News that came meanwhile has done so already.
void ShardAgent::Parts::answered(NodeId asked, const Result<ShardAnswer>& result) {
    const auto now = around.now();
    const auto* answer = result ? std::get_if<ReportAnswer>(&*result) : nullptr;
    const auto leader = answer ? answer->leader : NodeId{};
    if (leader == asked) {
        contact.first_leader = leader;
        contact.first_at = now;
    }
    if (reporting.next != Steady::max()) return;
    const bool follows_hint = leader != asked && leader != NodeId{} && !reporting.is_hinted;
    reporting.is_hinted = follows_hint;
    reporting.target = leader == asked || follows_hint ? leader : NodeId{};
    const auto interval = description.latest ? leader_report_interval : report_interval;
    reporting.next = now + (leader == asked ? around.shortened(interval) : agent_retry_pause);
    if (std::exchange(reporting.is_outdated, false) && leader == asked) reporting.next = now;
}

void ShardAgent::Parts::note(const ReportAnswer& answer) {
    if (!answer.leaders.empty()) contact.any_at = around.now();
    contact.is_replicated |= answer.is_replicated;
    for (const auto& [shard, leader] : answer.leaders)
        if (std::exchange(contact.leaders[shard], leader) != leader)
            around.hint_leader(shard, leader);
}

/// Returns the nodes of the first shard in turn, and after each round a replica of another shard,
/// which may have a newer copy. 0: there is no other node.
NodeId ShardAgent::Parts::next_candidate() {
    if (!copy) return {};
    std::vector<NodeId> first, others;
    for (const auto& row : copy->head.nodes) {
        const auto post = engine::post_of(copy->head.layout, row.node);
        if (row.node == around.self().node || post.duty == broker::Duty::spare ||
            post.duty == broker::Duty::released)
            continue;
        (post.shard == broker::first_shard ? first : others).push_back(row.node);
    }
    const auto round = first.size() + (others.empty() ? 0 : 1);
    if (round == 0) return {};
    const auto turn = reporting.turn++;
    return turn % round < first.size() ? first[turn % round] : others[turn / round % others.size()];
}

/// Names only leaders that this node has heard from lately.
ReportAnswer ShardAgent::Parts::hints() const {
    const auto& local = around.local();
    ReportAnswer answer;
    if (coordinator.is_active()) {
        answer.leaders = coordinator.leaders();
        answer.is_replicated = coordinator.is_replicated();
    }
    if (local.label.shard != ShardId{} && local.leader != NodeId{})
        answer.leaders[local.label.shard] = local.leader;
    if (local.label.shard == broker::first_shard) {
        answer.leader = local.leader;
    } else if (contact.first_at && around.now() - *contact.first_at < first_leader_lifetime) {
        answer.leader = contact.first_leader;
    }
    return answer;
}

// What a leader does.

void ShardAgent::Parts::describe() {
    const auto& local = around.local();
    if (!local.leads) {
        description.latest.reset();
        description.next = {};
        return;
    }
    const auto version = version_or_zero(local.directory);
    if (description.is_asked || (around.now() < description.next && version == description.version))
        return;
    description.is_asked = true;
    description.version = version;
    const auto described = [this](const broker::Answer& answer) {
        const auto now = around.now();
        const auto* state = shard_state_in(answer);
        description.is_asked = false;
        description.next = now + (state ? around.shortened(report_interval) : agent_retry_pause);
        if (!state) return;
        if (!description.latest || description.latest->term != state->report.term)
            description.noted.clear();
        share(*state);
        description.latest = state->report;
        description.at = now;
        const bool is_first = state->report.shard == broker::first_shard;
        report_soon(is_first ? around.self().node : reporting.target);
    };
    around.submit(engine::ClusterRequest{broker::DescribeShard{}}, described);
}

/// Tells the other leaders what this shard uses. One that misses it gets it a second later.
void ShardAgent::Parts::share(const broker::ShardState& state) {
    const auto is_shared = [](const auto& view) { return view.quotas.is_cluster_wide(); };
    if (!copy || state.report.is_recovering ||
        std::ranges::none_of(copy->tenants.namespaces, is_shared))
        return;
    for (const auto& [shard, leader] : contact.leaders)
        if (shard != state.report.shard && leader != around.self().node)
            around.call(leader, broker::NoteUsage{state.report.shard, state.usage},
                        [](const Result<ShardAnswer>&) {});
}

/// The state of a shard that began empty has no copy at first, and gets a complete one.
void ShardAgent::Parts::adopt() {
    if (!lacks_adoption() || around.now() < next_adoption) return;
    const auto present = around.local().directory;
    const broker::DirectoryCopy nothing{};
    const auto change = broker::change_between(present ? *present : nothing, *copy);
    next_adoption = Steady::max();
    adopt_from(std::make_shared<std::vector<broker::AdoptDirectory>>(
                   broker::adoption_of(change, adoption_bytes_max)),
               0);
}

/// After a refusal, the next attempt takes the difference to what the state has then.
void ShardAgent::Parts::adopt_from(
    const std::shared_ptr<std::vector<broker::AdoptDirectory>>& commands, std::size_t at) {
    const auto adopted = [this, commands, at](const broker::Answer& answer) {
        if (answer.outcome && at + 1 < commands->size()) return adopt_from(commands, at + 1);
        const auto version = commands->back().change.head.version;
        const bool is_seen = version_or_zero(around.local().directory) >= version;
        next_adoption = is_seen ? around.now() : around.now() + agent_retry_pause;
    };
    around.submit(engine::request_of({{}, commands->at(at)}, {}), adopted);
}

/// Does what this node's own post asks for. Both steps may be repeated.
void ShardAgent::Parts::do_duty() {
    if (around.now() < next_duty) return;
    next_duty = around.now() + around.shortened(report_interval);
    const auto self = around.self().node;
    const auto& layout = copy->head.layout;
    const auto post = engine::post_of(layout, self);
    const auto label = around.local().label;
    // The survivor of a repair has its shard's only copy, whatever its post was before.
    if (label.epoch > recorded_epoch(layout, label.shard)) return;
    if (post.duty == broker::Duty::released) return around.renew();
    const auto& shards = layout.shards;
    const auto found = shards.find(post.shard);
    if (found == shards.end()) return;
    const auto& entry = found->second;
    // The parent that was to give the order may be lost.
    if (entry.stage == broker::ShardStage::live && entry.parent != ShardId{} &&
        label.shard == entry.parent)
        return around.found_shard({post.shard, {}, recorded_epoch(layout, entry.parent)});
    if (!around.local().is_log_empty) return;
    const bool begins_empty = entry.parent == ShardId{} && entry.epoch == ShardEpoch{} &&
                              entry.stage != broker::ShardStage::abandoned;
    if (!begins_empty || post.duty == broker::Duty::leaving ||
        std::ranges::count(entry.founders, self) == 0)
        return;
    engine::ForkOrder order;
    order.shard = post.shard;
    order.voters = entry.founders;
    order.secret = copy->head.secret;
    around.found_shard(std::move(order));
}

// Calls of other nodes.

void ShardAgent::Parts::serve(NodeId from, const broker::NodeReport& heard, const Reply& reply) {
    if (heard.self.node != from) return reply(fail(Code::invalid, "the report of another node"));
    take(around.local().directory);
    coordinator.hear(heard);
    auto answer = hints();
    if (heard.version < version_or_zero(copy)) answer.change = change_since(heard.version);
    reply(ShardAnswer{std::move(answer)});
}

void ShardAgent::Parts::serve(NodeId from, const DirectoryNews&, const Reply& reply) {
    report_soon(from);
    reply(ShardAnswer{ReportAnswer{}});
}

void ShardAgent::Parts::serve(NodeId, const broker::NoteUsage& heard, const Reply& reply) {
    reply(ShardAnswer{ReportAnswer{}});
    if (!description.latest) return;
    const auto [known, is_first] = description.noted.try_emplace(heard.shard);
    if (std::exchange(known->second, heard.usage) == heard.usage && !is_first) return;
    const auto noted = [this, shard = heard.shard](const broker::Answer& answer) {
        if (!answer.outcome) description.noted.erase(shard);
    };
    around.submit(engine::request_of({{}, heard}, {}), noted);
}

/// A founder of the repaired shard's child must not fork after it has said that it has not.
void ShardAgent::Parts::serve(NodeId, const Census& census, const Reply& reply) {
    if (census.finished != ShardId{}) around.found_shard({census.finished, {}, census.epoch});
    around.fence({census.shard, census.epoch}, [this, reply](bool is_fenced) {
        if (is_fenced) return answer_census(reply);
        reply(fail(Code::unavailable, "this node is installing a snapshot"));
    });
}

/// A leader's owners count only if a majority has confirmed that it still leads.
void ShardAgent::Parts::answer_census(const Reply& reply) {
    const auto& local = around.local();
    take(local.directory);
    CensusAnswer counted{local.label.shard};
    if (local.directory) counted.owners = local.directory->owners;
    if (copy) counted.directory = change_since({});
    if (!local.leads) return reply(ShardAnswer{std::move(counted)});
    const auto described = [counted, reply](const broker::Answer& answer) {
        auto confirmed = counted;
        if (const auto* state = shard_state_in(answer)) {
            confirmed.shard = state->report.shard;
            confirmed.leads = true;
            confirmed.owners = state->owners;
        }
        reply(ShardAnswer{std::move(confirmed)});
    };
    around.submit(engine::ClusterRequest{broker::DescribeShard{true}}, described);
}

void ShardAgent::Parts::serve(NodeId, const broker::DescribeShard& question, const Reply& reply) {
    if (!around.local().leads) return reply(fail(Code::unavailable, "this node does not lead"));
    around.submit(engine::ClusterRequest{question}, [reply](const broker::Answer& answer) {
        if (const auto* state = shard_state_in(answer)) return reply(ShardAnswer{*state});
        reply(fail(Code::unavailable, "this node does not lead"));
    });
}

// A node that brings a backup (restoration.h).

void ShardAgent::Parts::serve(NodeId, const RestoreShard& request, const Reply& reply) {
    const auto& local = around.local();
    take(local.directory);
    apply(request.newest);
    if (!copy || !local.leads) return reply(fail(Code::unavailable, "a leader has changed"));
    if (node_with_key(copy->head, request.node.key) != NodeId{})
        return answer_restored(request, reply);
    const bool is_first = local.label.shard == broker::first_shard;
    if (!is_first && request.shard != broker::first_shard)
        return reply(
            fail(Code::unavailable, "shard 1 has no leader; start, repair or restore it first"));
    // The node that took the census may be the only one that is cut off from the shard.
    const bool is_heard =
        is_first ? hints().leaders.contains(request.shard)
                 : around.now() - contact.first_at.value_or(started) < first_leader_lifetime;
    if (is_heard) return reply(fail(Code::unavailable, "the shard still has a leader"));
    if (is_first && copy->head.version >= broker::directory_version(local.label.epoch, {}))
        return commit_restored(request, reply);
    take(std::make_shared<const broker::DirectoryCopy>(provisional_directory(*copy, request)));
    // A node that misses the news gets the directory with a later report.
    for (const auto& row : copy->head.nodes)
        if (row.node != around.self().node)
            around.call(row.node, DirectoryNews{}, [](const Result<ShardAnswer>&) {});
    answer_restored(request, reply);
}

/// The old nodes go first: they must not serve again once the new one can start.
void ShardAgent::Parts::commit_restored(const RestoreShard& request, const Reply& reply) {
    const auto add = [this, request, reply](const broker::Answer& dropped) {
        if (!dropped.outcome) return answer_restored(request, reply);
        const auto& row = request.node;
        const engine::AddNode added{row.key.substr(0, broker::token_id_bytes),
                                    request.expires,
                                    row.peer_address,
                                    row.endpoint,
                                    row.zone,
                                    {},
                                    request.newest.head.format,
                                    row.key,
                                    request.shard};
        around.submit(engine::ClusterRequest{added}, [this, request, reply](const broker::Answer&) {
            answer_restored(request, reply);
        });
    };
    const broker::ChangeLayout drop{.seen = copy->head.version,
                                    .dropped = nodes_posted_to(copy->head, request.shard)};
    around.submit(engine::request_of({{}, drop}, {}), add);
}

void ShardAgent::Parts::answer_restored(const RestoreShard& request, const Reply& reply) {
    take(around.local().directory);
    if (node_with_key(copy->head, request.node.key) == NodeId{})
        return reply(fail(Code::unavailable, "shard 1 has not taken the node in yet"));
    reply(ShardAnswer{CensusAnswer{.directory = change_since({})}});
}

}  // namespace cmq::cluster
