#include "engine/members/administration.h"

#include <algorithm>
#include <type_traits>

#include "api/cluster.h"
#include "base/log.h"
#include "broker/shards/shard_view.h"
#include "engine/members/posts.h"

namespace cmq::engine {
namespace {

constexpr std::chrono::seconds change_patience{10};
/// How long a node that is about to stop waits for another to get a vote and lead.
constexpr std::chrono::seconds leave_patience{1};
/// How often a change of members that has to wait is tried again.
constexpr std::chrono::milliseconds member_interval{50};
/// How often silent nodes are told where this one is.
constexpr std::chrono::seconds tell_pause{1};
/// The broker records deletions to the second, so it could not give up history more often.
constexpr std::chrono::seconds history_interval{1};
/// How often the leader plans a trim while history exceeds the budget. A plan reads every queue.
constexpr std::chrono::milliseconds trim_interval{250};

/// Tells the operator of an upgraded broker that some objects may still drop or refuse messages.
void log_old_limits(const broker::State::OldLimits& counts) {
    if (counts.queues + counts.topics + counts.subscriptions == 0) return;
    log::warn("old_limits",
              {{"queues", counts.queues},
               {"topics", counts.topics},
               {"subscriptions", counts.subscriptions},
               {"detail",
                "these may have default limits of cmq 0.6.0, which are also those of the "
                "CMQ API. If you do not want the limits, see \"New defaults\" in "
                "cmq-upgrading(7)"}});
}

broker::Answer done_answer() { return {broker::Reply{broker::Done{}}, {}}; }

std::string text_of(const std::vector<raft::NodeId>& nodes) {
    std::string text;
    for (const auto node : nodes) text += (text.empty() ? "" : ",") + std::to_string(node.value);
    return text;
}

broker::SetNode command_for(const broker::NodeEntry& row) {
    return {row.node, row.peer_address, row.endpoint, row.zone, row.key, row.name};
}

/// A founder is needed until its shard is live or abandoned. A replica of another shard leaves that
/// one first; the request then comes to the first shard with `force`.
bool must_stay_listed(const broker::ShardView& shard, const broker::RemoveNode& remove) {
    const auto& layout = shard.layout();
    const auto post = post_of(layout, remove.node);
    if (post.duty == broker::Duty::replica) return post.shard != shard.id() && !remove.force;
    const auto entry = layout.shards.find(post.shard);
    return post.duty == broker::Duty::incoming && entry != layout.shards.end() &&
           entry->second.parent != ShardId{};
}

/// Nothing joins or leaves while the state may be behind the configuration: a new shard's first
/// leader has its parent's state until it has applied the fork.
Postings present_postings(const GroupContext& group, const raft::State& raft,
                          const std::vector<Member>& members) {
    const auto shard = group.state.shard();
    const bool is_current = group.applied.index >= raft.leading.term_start &&
                            !shard.is_recovering() &&
                            knows_epoch(shard.layout(), shard.id(), shard.epoch());
    if (!is_current) return {};
    return postings_of(shard.layout(), group.state.nodes(), shard.id(), members);
}

}  // namespace

void Administration::advance() {
    tell_directory();
    tell_push();
    raise_format();
    tell_the_silent();
    if (group_.has_working_format()) {
        correct_own_row();
        change_members();
        repair_query_limits();
        end_added_history();
        trim_history();
        digests_.advance();
    }
    end_transfers();
    give_up_lead();
}

std::optional<Steady> Administration::next_wake() const {
    if (membership_.is_busy()) return group_.now() + member_interval;
    if (raft::leader(consensus_.raft()) == raft::NodeId{}) return tell_again_;
    const auto wake = std::min(needs_disk_space() ? end_history_again_ : Steady::max(),
                               budget_to_trim_to() ? trim_again_ : Steady::max());
    return wake == Steady::max() ? std::nullopt : std::optional(wake);
}

void Administration::submit(ClusterRequest request, Continuation done) {
    if (!consensus_.leads()) return commands_.refuse(done, broker::Reason::not_leader);
    const auto serve = [&]<class Kind>(const Kind& kind) {
        // Group describes its shard, and the node plans new ones, unless it has no peers.
        if constexpr (std::is_same_v<Kind, broker::DescribeShard> ||
                      std::is_same_v<Kind, broker::PlanShard>) {
            commands_.refuse(done, broker::Reason::no_spares);
        } else if constexpr (std::is_same_v<Kind, broker::RemoveShard>) {
            commands_.refuse(done, broker::Reason::shard_missing);
        } else {
            begin(kind, done);
        }
    };
    std::visit(serve, request);
}

void Administration::begin(const broker::DescribeCluster&, const Continuation& done) {
    done(broker::Answer{broker::Reply{cluster_view()}, {}});
}

void Administration::begin(const AddNode& add, const Continuation& done) {
    if (add.copies != ShardId{} && group_.state.shard().layout().settings.replicas == 0)
        return commands_.refuse(done, broker::Reason::shard_missing);
    const broker::AddNode row{add.token,    add.token_expires, add.peer_address,
                              add.endpoint, add.zone,          add.replaces,
                              add.knows,    add.key,           add.copies};
    const auto added = [this, done](broker::Answer answer) {
        const bool has_post = group_.state.shard().layout().settings.replicas != 0;
        if (!answer.outcome || has_post) return done(std::move(answer));
        const auto node = std::get<broker::NodeAdded>(*answer.outcome).node;
        const auto changed = [done, answer](const broker::Answer& change) {
            done(change.outcome ? answer : change);
        };
        membership_.ask(
            {Membership::Request::Kind::add, node, changed, group_.now() + change_patience});
    };
    commands_.enqueue(broker::Command{{}, row}, Origin{added, {}, 0});
}

void Administration::begin(const broker::RemoveNode& remove, const Continuation& done) {
    const auto cluster = cluster_view();
    if (std::ranges::find(cluster.nodes, remove.node, &broker::NodeView::id) == cluster.nodes.end())
        return commands_.refuse(done, broker::Reason::node_missing);
    if (must_stay_listed(group_.state.shard(), remove))
        return commands_.refuse(done, broker::Reason::change_under_way);
    if (!remove.force && broker::would_leave_one_zone(cluster, remove.node))
        return commands_.refuse(done, broker::Reason::one_zone);
    membership_.ask(
        {Membership::Request::Kind::remove, remove.node, done, group_.now() + change_patience});
}

void Administration::begin(const broker::TransferLead& transfer, const Continuation& done) {
    if (transfer.node == consensus_.raft().self) return done(done_answer());
    if (!give_lead(transfer.node, change_patience))
        return commands_.refuse(done, broker::Reason::not_caught_up);
    membership_.await_transfer(done);
}

void Administration::begin(const broker::DrainNode& drain, const Continuation& done) {
    const auto node = drain.node;
    if (node != consensus_.raft().self) {
        const auto duty = post_of(group_.state.shard().layout(), node).duty;
        if (duty == broker::Duty::spare || duty == broker::Duty::released)
            return done(done_answer());  // It leads nothing.
        if (!raft::is_member(consensus_.raft().configuration(), node))
            return commands_.refuse(done, broker::Reason::node_missing);
        return group_.ask(node, StandBack{}, [this, done](const Result<BulkAnswer>& answer) {
            answer ? done(done_answer()) : commands_.refuse(done, broker::Reason::not_caught_up);
        });
    }
    consensus_.step(raft::StandBack{});
    if (!give_lead({}, change_patience))
        return commands_.refuse(done, broker::Reason::not_caught_up);
    membership_.await_transfer(done);
}

void Administration::answer(raft::NodeId, const StandBack&, const BulkReply& reply) {
    consensus_.step(raft::StandBack{});
    (void)give_lead({}, change_patience);
    reply(StandsBack{});
}

void Administration::leave() {
    consensus_.step(raft::Leave{});
    (void)give_lead({}, leave_patience);  // if nobody takes it, this node leads to its end
}

/// Hands leadership to `to`, or to the best successor if 0. A node without a vote gets one first.
/// Returns false if no other node can lead.
bool Administration::give_lead(raft::NodeId to, std::chrono::milliseconds patience) {
    consensus_.step(raft::Transfer{to});
    if (!consensus_.leads()) return true;
    for (const auto node : stand_ins()) {
        if (to != raft::NodeId{} && to != node) continue;
        membership_.let_lead(node, group_.now() + patience);
        return true;
    }
    return false;
}

/// Nodes without a vote that could lead if they had one, sorted.
std::vector<raft::NodeId> Administration::stand_ins() const {
    std::vector<raft::NodeId> nodes;
    for (const auto& member : group_view().members)
        if (!member.votes && is_well(member) && !member.stands_back) nodes.push_back(member.id);
    std::ranges::sort(nodes);
    return nodes;
}

/// If our disk is bad, hands over to a node that is in sync, because its disk is well.
void Administration::give_up_lead() {
    const auto now = group_.now();
    succession_.outpaced(raft::is_outpaced(consensus_.raft()), now);
    const bool is_slow = succession_.is_disk_slow(now);
    const bool can_store = group_.disk.level() == DiskLevel::ample;
    if ((can_store && !is_slow) || group_.stops || !consensus_.leads()) return;
    auto nodes = raft::successors(consensus_.raft(), now);
    if (nodes.empty()) nodes = stand_ins();
    const auto to = succession_.next(nodes, now);
    if (!to) return;
    log::warn(is_slow ? "disk_slow_gives_up_lead" : "disk_low_gives_up_lead", {{"to", to->value}});
    (void)give_lead(*to, change_patience);
}

/// Refuses the requests for a handover that failed: this node leads again.
void Administration::end_transfers() {
    if (!consensus_.leads() || membership_.lets_lead()) return;
    for (const auto& done : membership_.take_transfers())
        commands_.refuse(done, broker::Reason::not_caught_up);
}

void Administration::lose_lead() {
    digests_.lose_lead();
    for (const auto& done : membership_.take_transfers()) done(done_answer());
    for (auto& request : membership_.end()) {
        // Still a member: the removal has not begun, or was rolled back. The next leader does it.
        const bool stays = request.kind == Membership::Request::Kind::remove &&
                           raft::is_member(consensus_.raft().configuration(), request.node);
        if (!stays) commands_.refuse(request.done, broker::Reason::unknown_outcome);
        const broker::RemoveNode again{request.node, true};  // zones were checked
        if (stays) commands_.hold(Submit{{}, ClusterRequest{again}, std::move(request.done)});
    }
}

GroupView Administration::group_view() const {
    const auto& raft = consensus_.raft();
    GroupView view;
    view.leader = raft.self;
    view.all_vote = group_.options.raft.copies == raft::Copies::all;
    view.now = group_.now();
    const auto& configuration = raft.configuration();
    view.members.push_back({raft.self, raft::is_voter(configuration, raft.self)});
    for (const auto& peer : raft.leading.peers) {
        const auto silent = view.now - peer.heard;
        view.members.push_back({peer.id, raft::is_voter(configuration, peer.id),
                                silent < group_.options.raft.election,
                                peer.copy != raft::Peer::Copy::out, peer.stands_back, silent});
    }
    for (const auto& node : group_.state.nodes()) {
        view.directory.push_back(node.node);
        const auto member = std::ranges::find(view.members, view.directory.back(), &Member::id);
        if (member == view.members.end()) continue;
        member->is_copier = broker::is_backup_node(node);
        member->is_following = broker::is_following_node(node);
        member->zone = node.zone;
    }
    if (group_.state.shard().layout().settings.replicas == 0) return view;
    view.directory.clear();
    view.postings = present_postings(group_, raft, view.members);
    return view;
}

/// One change at a time: the next when the last is committed [4.1].
void Administration::change_members() {
    const auto& raft = consensus_.raft();
    if (group_.stops || !consensus_.leads() || !membership_.is_due(group_.now())) return;
    if (raft.configurations.back().first > raft.commit) return;
    remove_revoked_backup();
    auto move = membership_.next(group_view());
    if (move) std::visit([this](auto& kind) { make(std::move(kind)); }, *move);
}

/// Removes one backup node whose key is revoked. Only the first shard knows these keys; the node of
/// another shard leaves that shard because the directory drops it.
void Administration::remove_revoked_backup() {
    const auto shard = group_.state.shard();
    if (removes_backup_ || !commands_.is_open() || shard.id() != broker::first_shard) return;
    for (const auto& node : group_.state.nodes()) {
        if (shard.backup_key(node.node, group_.time.now()).revoked.empty()) continue;
        removes_backup_ = true;
        const auto done = [this](const broker::Answer&) { removes_backup_ = false; };
        return membership_.ask(
            {Membership::Request::Kind::remove, node.node, done, group_.now() + change_patience});
    }
}

/// Membership knows only voters and learners; the rest stays as it is.
void Administration::make(const raft::Change& change) {
    auto wanted = consensus_.raft().configuration();
    wanted.voters = change.configuration.voters;
    wanted.learners = change.configuration.learners;
    if (!raft::may_change(consensus_.raft(), wanted)) return;
    log::info("members_change", {{"voters", text_of(change.configuration.voters)},
                                 {"learners", text_of(change.configuration.learners)}});
    consensus_.step(raft::Change{std::move(wanted)});
}

void Administration::make(const raft::Transfer& transfer) { consensus_.step(transfer); }

/// Only the first shard writes the directory: whoever asked another one goes on to it.
void Administration::make(Forget forget) {
    if (group_.state.shard().id() != broker::first_shard)
        return make(Settled{std::move(forget.done), {}});
    const broker::DropNode drop{forget.node};
    commands_.enqueue(broker::Command{{}, drop}, Origin{std::move(forget.done), {}, 0});
}

void Administration::make(const Settled& settled) {
    if (!settled.done) return;
    settled.done(settled.refusal ? broker::Answer{tl::unexpected(*settled.refusal), {}}
                                 : done_answer());
}

broker::ClusterView Administration::cluster_view() const {
    const auto status = raft::status(consensus_.raft(), group_.now());
    broker::ClusterView view;
    for (const auto& node : group_.state.nodes())
        view.nodes.emplace_back(view_of(node, status)).backup_key =
            group_.state.shard().backup_key(node.node, group_.time.now());
    view.copies_in_sync = raft::copies_in_sync(consensus_.raft(), group_.now());
    view.leader = status.leader;
    view.term = status.term.value;
    view.commit = status.commit.value;
    view.format = group_.formats.in_force();
    view.settings = group_.state.shard().layout().settings;
    view.lost_backups = group_.state.shard().lost_backups(group_.time.now());
    return view;
}

broker::NodeView Administration::view_of(const broker::NodeEntry& node,
                                         const raft::GroupStatus& status) const {
    broker::NodeView view;
    view.id = node.node;
    view.address = node.peer_address;
    view.endpoint = node.endpoint;
    view.zone = node.zone;
    view.name = node.name;
    const auto id = node.node;
    const auto post = post_of(group_.state.shard().layout(), id);
    view.shard = post.shard;
    view.duty = post.duty;
    const bool is_self = id == consensus_.raft().self;
    if (const auto knows = group_.formats.known_by(id)) view.knows = *knows;
    if (is_self) view.knows = group_.options.newest_format;
    view.digest = digests_.match_of(id);
    const auto peer = std::ranges::find(status.peers, id, &raft::PeerStatus::id);
    if (peer == status.peers.end()) {
        view.role = broker::NodeRole::learner;
        view.state = broker::NodeState::down;
        return view;
    }
    view.role = is_self       ? broker::NodeRole::leader
                : peer->voter ? broker::NodeRole::voter
                              : broker::NodeRole::learner;
    view.lag = status.commit.value - std::min(status.commit, peer->match).value;
    // Raft gives each voter a new election timeout under a new leader, even the leader that died.
    const bool is_up = peer->heard && (is_self || !peer->voter || group_.formats.known_by(id));
    view.in_sync = peer->in_sync && is_up;
    view.state = !is_up                     ? broker::NodeState::down
                 : peer->in_sync || is_self ? broker::NodeState::up
                                            : broker::NodeState::catching_up;
    if (view.state != broker::NodeState::catching_up) return view;
    const bool takes_state = snapshots_.is_under_way(id);
    view.catching = takes_state      ? broker::Catching::state
                    : peer->complete ? broker::Catching::log
                                     : broker::Catching::bodies;
    if (takes_state) view.percent = snapshots_.percent(id);
    return view;
}

void Administration::tell_directory() {
    if (!group_.ports.directory) return;
    if (auto news = directory_.news(group_.state)) group_.ports.directory(*std::move(news));
}

void Administration::tell_tenants() {
    const auto as_of = group_.state.revisions().tenants;
    if (group_.ports.tenants && std::exchange(tenants_told_, as_of) != as_of)
        group_.ports.tenants(group_.state.tenants());
}

void Administration::tell_push() {
    auto news = push_.news(group_.state, commands_.is_open() && !group_.stops);
    if (news && group_.ports.push) group_.ports.push(*std::move(news));
}

/// Only the leader can write the row; the first one founds the directory. Other nodes ask it.
void Administration::correct_own_row() {
    const bool leads = consensus_.leads();
    const auto leader = raft::leader(consensus_.raft());
    if (group_.stops || (!leads && leader == raft::NodeId{})) return;
    const auto row = directory_.correction(group_.state, group_.now());
    if (!row) return;
    if (!leads) return group_.ask(leader, OwnRow{*row}, [](const Result<BulkAnswer>&) {});
    commands_.enqueue(broker::Command{{}, command_for(*row)}, {});
}

/// Nodes that do not hear each other may have moved; without a leader that may be any of them. So
/// each goes on telling those that it can still reach where it is.
void Administration::tell_the_silent() {
    const auto now = group_.now();
    if (now < tell_again_) return;
    tell_again_ = now + tell_pause;
    if (raft::leader(consensus_.raft()) == raft::NodeId{})
        for (const auto& row : directory_.view(group_.state).nodes)
            if (row.node != self().node) reached(row.node);
    for (const auto& peer : consensus_.raft().leading.peers)
        if (now - peer.heard >= group_.options.raft.election) reached(peer.id);
}

/// Tells `node` where this one is, and learns from it where others are.
void Administration::reached(raft::NodeId node) {
    if (group_.stops || self().peer_address.empty()) return;
    group_.ask(node, OwnRow{self()}, [this](const Result<BulkAnswer>& answer) {
        const auto* found = answer ? std::get_if<DirectoryFound>(&*answer) : nullptr;
        if (found) directory_.heard(group_.state, found->directory);
    });
}

void Administration::answer(raft::NodeId from, const OwnRow& own, const BulkReply& reply) {
    const auto& row = own.row;
    if (row.node != from) return reply(fail(Code::invalid, "the row of another node"));
    directory_.heard(group_.state, row);
    const bool is_right = std::ranges::count(group_.state.nodes(), row) > 0;
    const bool can_write =
        commands_.may_write() && group_.state.shard().id() == broker::first_shard;
    if (is_right || !can_write) return reply(DirectoryFound{directory_.view(group_.state)});
    const auto written = [reply](const broker::Answer& answer) {
        if (answer.outcome) return reply(RowTaken{});
        reply(fail(Code::unavailable, "it was not taken"));
    };
    commands_.enqueue(broker::Command{{}, command_for(row)}, Origin{written, {}, 0});
}

void Administration::answer(raft::NodeId, const DirectoryWanted&, const BulkReply& reply) {
    reply(DirectoryFound{directory_.view(group_.state)});
}

void Administration::answer(raft::NodeId, const DigestsWanted&, const BulkReply& reply) {
    reply(DigestsFound{digests_.latest()});
}

/// The state remembers which queues need the repair, so the next leader finishes what one began.
void Administration::repair_query_limits() {
    if (!checks_query_limits_ || group_.stops || !consensus_.leads()) return;
    checks_query_limits_ = false;
    auto repair = group_.state.query_limits_to_repair();
    if (repair.limits.empty()) return;
    log::info("query_limits_repair", {{"queues", repair.limits.size()}});
    commands_.enqueue(
        broker::Command{{}, std::move(repair)},
        Origin{[this](const broker::Answer&) { checks_query_limits_ = true; }, {}, 0});
}

bool Administration::needs_disk_space() const {
    return consensus_.is_any_disk_near_reserve() && consensus_.leads() && !group_.stops &&
           group_.has_working_format() && group_.state.counts().added_history > 0;
}

/// Gives up the deleted messages that count towards no quota, before they can make a send fail.
void Administration::end_added_history() {
    if (!needs_disk_space() || group_.now() < end_history_again_) return;
    log::warn("disk_low_ends_history", {{"messages", group_.state.counts().added_history}});
    end_history_again_ = Steady::max();
    const auto ended = [this](const broker::Answer&) {
        end_history_again_ = group_.now() + history_interval;
    };
    commands_.enqueue(broker::Command{{}, broker::EndAddedHistory{}}, Origin{ended, {}, 0});
}

/// Returns the budget of automatic history, if this node leads and the history may exceed it.
std::optional<std::uint64_t> Administration::budget_to_trim_to() const {
    if (!commands_.is_open() || group_.stops) return std::nullopt;
    return consensus_.exceeded_history_budget(group_.state.counts().added_history_cost);
}

/// Keeps automatic history within the smallest budget of the shard's replicas. The state chooses
/// what to give up, and leaves out the queues in which an earlier trim is still being swept.
void Administration::trim_history() {
    const auto budget = budget_to_trim_to();
    if (!budget || group_.now() < trim_again_) return;
    auto trim = group_.state.plan_trim(*budget, group_.time.now());
    const auto pause = [this] { trim_again_ = group_.now() + trim_interval; };
    if (trim.cuts.empty()) return pause();
    trim_again_ = Steady::max();
    commands_.enqueue(broker::Command{{}, std::move(trim)},
                      Origin{[pause](const broker::Answer&) { pause(); }, {}, 0});
}

/// A raise that is refused, because an earlier entry has added a node, is made again.
void Administration::raise_format() {
    auto& formats = group_.formats;
    if (!formats.may_rise() || group_.stops || !consensus_.leads()) return;
    const auto shard = group_.state.shard();
    if (shard.id() != broker::first_shard || shard.is_recovering()) return;  // it would refuse
    auto raise = formats.raise(raft::status(consensus_.raft(), group_.now()), group_.state.nodes());
    if (!raise) return;
    commands_.enqueue(broker::Command{{}, *std::move(raise)},
                      Origin{[&formats](const broker::Answer&) { formats.raised(); }, {}, 0});
}

bool Administration::take_format() {
    const auto before = group_.formats.in_force();
    const auto taken = group_.formats.take(group_.state.format());
    if (before < group_.formats.in_force() && group_.state.format() == group_.options.newest_format)
        log_old_limits(group_.state.count_old_limits());
    if (!taken) group_.ports.fatal(taken.error());
    return taken.has_value();
}

}  // namespace cmq::engine
