#include "engine/group.h"

#include <algorithm>
#include <mutex>

#include "base/log.h"
#include "base/text.h"
#include "broker/codec.h"
#include "broker/queue/stripes.h"
#include "engine/core/entry.h"
#include "engine/core/orderings.h"
#include "engine/core/positions.h"
#include "engine/storage/track_files.h"

namespace cmq::engine {
namespace {

/// Every replica logs a record, and may do so again after a restart; its number identifies it.
void log_audit(const broker::AuditRecord& record) {
    log::record("audit", {{"number", record.number},
                          {"time", to_rfc3339(record.at)},
                          {"namespace", record.namespace_name},
                          {"key", record.key},
                          {"client", record.client},
                          {"action", record.action},
                          {"target", record.target},
                          {"detail", record.detail},
                          {"parent_key", record.parent_key},
                          {"key_label", record.key_label}});
}

void log_drops(const broker::QueueLedger& drops) {
    for (const auto& [reason, count] : drops.ledger.drops())
        log::warn("messages_dropped",
                  {{"namespace", space_of(drops.space, broker::Kind::queue).value},
                   {"queue", drops.queue},
                   {"reason", reason},
                   {"dropped", count}});
}

Continuation adding_traffic(const TrafficRecorder& traffic, const Clock& clock, Continuation done) {
    return [&traffic, &clock, done = std::move(done)](broker::Answer answer) {
        if (answer.outcome)
            traffic.complete(std::get<broker::TrafficHistory>(*answer.outcome), clock.steady());
        done(std::move(answer));
    };
}

/// How long a leader that stops waits for others to have what it proposed.
constexpr std::chrono::seconds stop_patience{2};

template <class... Cases>
struct Overloaded : Cases... {
    using Cases::operator()...;
};
template <class... Cases>
Overloaded(Cases...) -> Overloaded<Cases...>;

/// Whether a shard needs `request` to adopt the format of its cluster (engine/core/formats.h).
bool serves_adoption(const Request& request) {
    if (const auto* asked = std::get_if<ClusterRequest>(&request))
        return holds<broker::DescribeShard>(*asked);
    const auto* proposal = std::get_if<Proposal>(&request);
    if (!proposal) return false;
    const auto command = broker::decode(proposal->command);
    return command && holds<broker::AdoptDirectory>(command->action);
}

/// Collects the track of a message from all replicas, which answer on any thread. `done` is called
/// when no more answers can come, so also when this group ends first.
class Gathering {
public:
    Gathering(std::uint64_t limit, raft::Configuration members, Continuation done)
        : limit_(limit), members_(std::move(members)), done_(std::move(done)) {}
    Gathering(const Gathering&) = delete;
    Gathering& operator=(const Gathering&) = delete;
    ~Gathering() { done_({outcome(), {}}); }

    void hear(raft::NodeId node, const Result<BulkAnswer>& answer) {
        const std::lock_guard lock(mutex_);
        const auto* found = answer ? std::get_if<broker::TrackFound>(&*answer) : nullptr;
        if (!answer && answer.error().code == Code::corrupt)
            damage_ = "; delete the damaged trace file on node " + std::to_string(node.value) +
                      ": " + answer.error().message;
        if (!found) return;
        lines_.insert(lines_.end(), found->lines.begin(), found->lines.end());
        if (raft::is_voter(members_, node)) ++voters_heard_;
    }

private:
    /// A minority may have missed any number of events.
    broker::Outcome outcome() {
        if (voters_heard_ >= raft::majority_of(members_))
            return broker::Reply{merged(std::move(lines_), limit_)};
        return tl::unexpected(broker::Refusal{broker::Reason::shard_unavailable,
                                              "too few replicas of shard " +
                                                  std::to_string(members_.shard.value) +
                                                  " returned their traces" + damage_});
    }

    std::mutex mutex_;
    const std::uint64_t limit_;
    const raft::Configuration members_;
    std::size_t voters_heard_ = 0;
    std::string damage_;
    Continuation done_;
    std::vector<broker::TrackLine> lines_;
};

}  // namespace

Group::Group(GroupOptions options, const Clock& clock, NodeContext& node, broker::State& state,
             raft::Start start, GroupPorts ports, raft::Index bodies_lack)
    : context_(std::move(options), clock, node, state, std::move(ports), start, bodies_lack),
      consensus_(context_, std::move(start), outcomes()),
      bodies_(context_, consensus_, bodies_lack),
      commands_(context_, consensus_, bodies_),
      receives_(context_, consensus_, commands_, bodies_),
      backpressure_(state),
      watches_(context_, consensus_, commands_, bodies_),
      snapshots_(context_, consensus_),
      administration_(context_, consensus_, commands_, snapshots_),
      splits_(context_, consensus_, commands_),
      founder_(context_, consensus_),
      shard_watch_(context_, consensus_, commands_, founder_,
                   [this](const broker::NodeEntry& row, const raft::GroupStatus& status) {
                       return administration_.view_of(row, status);
                   }) {
    const auto& log = consensus_.raft().log;
    for (auto index = raft::next(context_.applied.index); index <= log.last(); ++index.value)
        context_.flushes.log_grew(log.find(index)->payload->size());  // or restarts delay flushes
    consensus_.step(raft::Tick{});
}

Consensus::Outcomes Group::outcomes() {
    return {.apply = [this](const raft::Entry& entry) { apply(entry); },
            .stepped =
                [this] {
                    administration_.tell_tenants();
                    notice_role();
                    commands_.release_secured();  // answers the clients
                },
            .send_state = [this](raft::NodeId to) { snapshots_.begin(to); },
            .install = [this](const raft::Output& output) { begin_install(output); }};
}

void Group::handle(Event event) {
    if (installing_) return drop(std::move(event));
    shard_watch_.turn_begins();
    const Overloaded cases{
        [this](Submit& one) { submit(std::move(one)); },
        [this](const Cancel& one) {  // gone: nobody to answer
            receives_.cancel(one.ticket);
            commands_.drop_held(one.ticket);
        },
        [this](const Recheck&) { receives_.recheck(); },
        [this](LookBack& one) { look_back(std::move(one)); },
        [this](const LookAtQueues& one) {
            one.done(context_.state.overview(one.most, context_.time.now()));
        },
        [this](const LookAtSecrets& one) { one.done(context_.state.secrets(one.root_key)); },
        [this](LookAtShard& one) { shard_watch_.look(std::move(one)); },
        [this](const FoundShard& one) { founder_.found(one.order); },
        [this](const GiveBack& one) { receives_.give_back(one); },
        [this](FromPeer& one) { receive(std::move(one)); },
        [this](const MetFormat& one) {
            if (const auto newest = context_.options.newest_format; one.format > newest)
                context_.ports.fatal(broker::too_new(one.format, newest));
        },
        [this](const HandOver& one) { consensus_.step(raft::Transfer{one.to}); },
        [this](const Leave&) { administration_.leave(); },
        [this](SetSelf& one) { administration_.set_self(std::move(one)); },
        [this](const Reached& one) { administration_.reached(one.node); },
        [this](Written& one) { written(std::move(one)); },
        [this](const SegmentSealed&) { context_.cache.sealed(consensus_.raft().durable); },
        [this](EntryRead& one) { bodies_.take(std::move(one)); },
        [this](raft::Loaded& one) { consensus_.take(std::move(one)); },
        [this](const Damaged& one) { bodies_.take(one); },
        [this](const Room& one) { context_.disk.looked(one); },
        [this](const LogWaits& one) { context_.disk.log_waits(one.why); },
        [this](FilesChecked& one) { context_.disk.set_missing_files(std::move(one.missing)); },
        [this](const Flushed& one) { flushed(one); },
        [this](NotFlushed& one) { context_.flushes.not_written(std::move(one), context_.now()); },
        [this](MissingFound& one) { bodies_.take(std::move(one)); },
        [this](Copied& one) { snapshots_.take(std::move(one)); },
        [this](CopyRead& one) { snapshots_.take(std::move(one)); },
        [this](SnapshotCame& one) { install(std::move(one)); },
        [this](Asked& one) { answer(std::move(one)); },
        [this](Answered& one) { context_.questions.answer(one.question, std::move(one.answer)); },
        [](const StateTaken&) {},  // this is the group that goes on with it
        [this](const Stop&) { stop(); },
    };
    std::visit(cases, event);
}

/// Most steps may add commands. `propose` comes after them, so that all go into one commit; `flush`
/// comes last, as it depends on what is left to write.
void Group::advance() {
    if (installing_) return;
    shard_watch_.turn_begins();
    consensus_.tick();
    commands_.tell_time();
    context_.time.say_if_off();
    for (auto& event : commands_.take_ready()) {
        if (context_.options.planted == Planted::held_unchecked) event.permit = nullptr;
        if (commands_.is_open()) {
            serve(std::move(event));
        } else {  // the refusal names the leader, to which the router then forwards the request
            commands_.refuse(event.done, broker::Reason::not_leader);
        }
    }
    if (measures_traffic() && traffic_.is_due(context_.now()))
        traffic_.record(context_.now(), context_.applied.index.value,
                        context_.state.shard().traffic());
    administration_.advance();
    splits_.advance();
    founder_.advance();
    commands_.release_overdue();
    commands_.give_up_hopeless();
    receives_.expire();
    watches_.expire();
    bodies_.fetch();
    snapshots_.relieve_full_disks();
    if (commands_.has_pending()) backpressure_.advance(context_.now());
    receives_.join_commit();
    commands_.propose();
    flush();
    shard_watch_.advance();
}

/// A new leader first applies the entries of earlier terms, which is no traffic.
bool Group::measures_traffic() const {
    return consensus_.leads() && context_.applied.term == consensus_.raft().hard.term;
}

std::optional<Steady> Group::wake_at() const {
    if (installing_) return {};
    const auto now = context_.now();
    auto wake = commands_.next_wake();
    const auto sooner = [&wake](std::optional<Steady> at) {
        if (at) wake = std::min(wake.value_or(*at), *at);
    };
    sooner(receives_.next_deadline());
    sooner(watches_.next_deadline());
    sooner(administration_.next_wake());
    sooner(splits_.next_wake());
    if (measures_traffic()) sooner(traffic_.next_wake(context_.applied.index.value));
    sooner(raft::next_wake(consensus_.raft()));
    sooner(context_.flushes.next_wake(context_.state, context_.disk.is_low(), now));
    if (!context_.stops) sooner(bodies_.next_fetch());
    const bool waits_for_others = commands_.in_log() > 0 || context_.disk.stops_log();
    if (context_.stops && waits_for_others) sooner(stop_until_);
    return wake;
}

bool Group::stopped() const {
    const bool log_stands = context_.disk.stops_log();
    const bool writes_nothing = consensus_.writing() == 0;
    if (installing_) return context_.stops && (writes_nothing || log_stands);
    const bool time_is_up = context_.now() >= stop_until_;
    const bool is_settled = commands_.in_log() == 0 || time_is_up;
    const bool is_written =
        (!commands_.has_pending() && writes_nothing) || (log_stands && time_is_up);
    const auto& flushes = context_.flushes;
    const bool is_flushed =
        (!flushes.is_under_way() && context_.state.dirty() == 0) || flushes.waits_for_room();
    return context_.stops && is_settled && is_written && (is_flushed || log_stands);
}

bool Group::has_backlog() const {
    constexpr std::uint64_t usual_entries = 64;  // usually under way at a time
    return consensus_.raft().log.last().value > context_.applied.index.value + usual_entries;
}

bool Group::votes_alone() const {
    const auto& raft = consensus_.raft();
    return raft.configuration().voters == std::vector{raft.self};
}

void Group::remember(const raft::Entry& entry) {
    if (entry.index <= context_.flushes.durable().index) context_.cache.add_active(entry);
}

/// Requests are held unless this node leads and no earlier ones are held. If another leader is
/// known, the next `advance` refuses them, and names that node.
void Group::submit(Submit&& event) {
    if (auto* poll = std::get_if<Poll>(&event.request); poll && !poll->asked)
        poll->asked = context_.now();
    const bool is_served = context_.has_working_format()
                               ? commands_.is_open() && !commands_.holds_any()
                               : consensus_.leads() && serves_adoption(event.request);
    is_served && !context_.stops ? serve(std::move(event)) : commands_.hold(std::move(event));
}

/// A leader that serves has applied all earlier changes of keys. The node that admitted the request
/// may not have, even if it is this one: the request may have been held since before the election.
void Group::serve(Submit&& event) {
    auto& done = event.done;
    if (const auto reason = event.permit ? event.permit->objection() : std::nullopt)
        return commands_.refuse(done, *reason);
    if (auto refusal = splits_.objection_to(event.request); refusal && done)
        return done(broker::Answer{tl::unexpected(*std::move(refusal)), {}});
    std::visit(Overloaded{[&](Proposal& one) {
                              one.permit = event.permit;
                              receives_.expect(one);
                              commands_.submit(std::move(one), std::move(done));
                          },
                          [&](Look& one) {
                              one.permit = event.permit;
                              if (holds<broker::Watch>(one.query.question))
                                  return watches_.submit(std::move(one), std::move(done));
                              if (holds<broker::GetTraffic>(one.query.question) ||
                                  holds<broker::SumTraffic>(one.query.question))
                                  done = adding_traffic(traffic_, context_.clock, std::move(done));
                              const bool counts = holds<broker::CountQueues>(one.query.question);
                              if (counts) done = receives_.counting(std::move(done));
                              if (holds<broker::DescribeActivity>(one.query.question))
                                  done = receives_.marking_consumers(std::move(done));
                              done = receives_.naming_consumers(one.query, std::move(done));
                              if (holds<broker::CollectFacts>(one.query.question))
                                  done = receives_.adding_facts(std::move(done));
                              commands_.submit(std::move(one), std::move(done));
                          },
                          [&](Poll& one) {
                              one.permit = event.permit;
                              receives_.submit(std::move(one), event.ticket, std::move(done));
                          },
                          [&](ClusterRequest& one) {
                              if (const auto* describe = std::get_if<broker::DescribeShard>(&one))
                                  return shard_watch_.describe(*describe, std::move(done));
                              administration_.submit(std::move(one), std::move(done));
                          }},
               event.request);
}

/// A node that stops ignores messages, as if it were gone already, unless it leads: others wait for
/// that. One that cannot store messages ignores offers of leadership (engine/members/succession.h).
void Group::receive(FromPeer event) {
    if (context_.stops && !leading_) return;
    const bool is_offer = holds<raft::TimeoutNow>(event.message.body);
    if (is_offer && context_.disk.level() != DiskLevel::ample) return;
    consensus_.take(std::move(event));
}

void Group::answer(Asked event) {
    const auto from = event.from;
    auto& reply = event.reply;
    if (context_.stops) return reply(fail(Code::unavailable, "this node stops"));
    const Overloaded cases{
        [&](SnapshotChunk& one) { take_chunk(from, std::move(one), std::move(reply)); },
        [&](const BodiesWanted& one) { bodies_.give(from, one, std::move(reply)); },
        [&](const ForkOrder& one) { founder_.answer(from, one, reply); },
        [&](broker::QueryTrack& one) { find_track(std::move(one), std::move(reply)); },
        [&](const auto& one) { administration_.answer(from, one, reply); }};
    std::visit(cases, event.request);
}

void Group::written(Written event) {
    if (checks_orderings(context_.options))  // The durable end that peers hear never falls (D3b).
        CMQ_CHECK(event.journal >= context_.journals.note_for({}).now);
    context_.disk.log_goes_on();
    context_.journals.durable(event.journal);
    bodies_.written(event.bodies);
    consensus_.write_ended();
    if (event.persisted) consensus_.step(*event.persisted);
}

void Group::stop() {
    context_.stops = true;
    stop_until_ = context_.now() + stop_patience;
    receives_.stop();
    context_.pace.end();
    for (const auto& held : commands_.take_held())
        commands_.refuse(held.done, broker::Reason::stopping);
}

void Group::apply(const raft::Entry& entry) {
    if (checks_orderings(context_.options)) {  // Committed entries are applied once, in order.
        CMQ_CHECK(entry.index <= consensus_.raft().committed);
        CMQ_CHECK(entry.index == raft::next(context_.applied.index));
        CMQ_CHECK(entry.term >= context_.applied.term);
    }
    auto& state = context_.state;
    context_.applied = Position{entry.index, entry.term, entry.chain};
    context_.cache.add_active(entry);
    if (entry.kind != raft::Kind::command) return;
    const auto view = read_entry(*entry.payload, context_.options.newest_format);
    if (!view) return context_.ports.fatal(view.error());
    auto origins = commands_.take_origins(entry, view->commands.size());
    std::uint32_t slot = 0;
    broker::CommandReader reader;
    for (std::size_t at = 0; at < view->commands.size(); ++at) {
        if (const auto read = reader.read(view->commands[at]); !read)
            return context_.ports.fatal(read.error());
        auto& command = reader.command();
        if (holds<broker::Tick>(command.action)) commands_.tick_applied();
        if (const auto* move = std::get_if<broker::MoveClock>(&command.action))
            context_.time.note_hold(*move);
        ++context_.figures.commands;
        auto* taking = std::get_if<broker::Receive>(&command.action);
        if (taking && origins[at].waiter)
            taking->holder = receives_.holder_for(*origins[at].waiter);
        settle(entry.index, command, std::move(origins[at]),
               state.apply(command, view->stamp, entry.index, slot));
        if (!administration_.take_format()) return;
    }
    context_.time.applied();
    administration_.entry_applied();
    splits_.entry_applied();
    give_track(entry.index);
    const auto notices = state.take_notices();
    for (const auto& record : notices.audit) log_audit(record);
    for (const auto& [id, drops] : notices.drops) log_drops(drops);
    watches_.applied();
    receives_.wake();
}

/// Passes the outcome of a command to the request that waits for it. Followers have none.
void Group::settle(raft::Index index, const broker::Command& command, Origin&& origin,
                   broker::Outcome&& outcome) {
    receives_.note_worker(command, outcome);
    if (origin.waiter) {
        if (const auto* received = outcome ? std::get_if<broker::Received>(&*outcome) : nullptr)
            backpressure_.received(*origin.waiter, received->deliveries.size(), context_.now());
        return receives_.settle(index, *std::move(origin.waiter), std::move(outcome));
    }
    if (!origin.done) return;
    receives_.note_consumer(command, outcome);
    const auto* send = outcome ? std::get_if<broker::Send>(&command.action) : nullptr;
    const auto deferral = send ? backpressure_.sent(command.space, *send) : Deferral::none;
    commands_.answer_once_secured({index, std::move(outcome), std::move(origin.done), deferral});
}

void Group::notice_role() {
    const auto& raft = consensus_.raft();
    const bool leading = raft.role == raft::Role::leader;
    if (leading == leading_) return;
    leading_ = leading;
    context_.formats.forget();
    log::info(leading ? "lead_gained" : "lead_lost", {{"term", raft.hard.term.value}});
    leading ? context_.time.lead_gained() : lose_lead();
}

void Group::lose_lead() {
    context_.time.lead_lost();
    snapshots_.end_all();
    commands_.lose_lead();
    receives_.lose_lead();
    watches_.drop_all();
    traffic_ = {};
    administration_.lose_lead();
    splits_.lose_lead();
}

/// Writes the state behind the log (engine/core/write_behind.h). The last flush before a stop makes
/// the next start short.
void Group::flush() {
    const auto now = context_.now();
    auto& state = context_.state;
    auto& flushes = context_.flushes;
    const WriteBehind::Mark mark{
        bodies_.lack(), context_.formats.in_force(), cleared_bytes(),
        context_.disk.is_full() && context_.applied.index != raft::Index{}};
    if (flushes.is_due(state, mark, context_.disk.is_low(), now))
        flushes.begin(state,
                      {context_.applied,
                       raft::configuration_at(consensus_.raft(), context_.applied.index),
                       {},
                       bodies_.lack()},
                      tidy_after_flush(mark), mark, now);
    const bool is_planted = context_.options.planted == Planted::flush_ahead_of_log;
    const auto own_log = is_planted ? context_.applied.index : consensus_.raft().durable;
    if (auto job = flushes.go_on(state, own_log, now)) {
        check_checkpoint(job->position.index);
        context_.ports.flush(*std::move(job));
    }
    const bool is_written = !commands_.has_pending() && consensus_.writing() == 0;
    const bool is_settled = commands_.in_log() == 0 || now >= stop_until_;
    if (context_.stops && !flushes.is_under_way() && is_written && is_settled && state.dirty() > 0)
        flushes.hurry(now);
}

/// Once large queues were emptied, this figure changes. That starts a flush at once, after which
/// the segments go that were kept for followers. A leader first waits until all are in sync.
std::uint64_t Group::cleared_bytes() const {
    constexpr std::uint64_t least = 1U << 20;
    const auto before = context_.flushes.mark().cleared_bytes;
    const auto cleared = context_.state.stripes().cleared_bytes();
    if (cleared - before < std::max(least, context_.options.flush_log_bytes / 8)) return before;
    const auto is_in_sync = [nodes = context_.state.nodes()](const raft::Peer& peer) {
        const auto row = std::ranges::find(nodes, peer.id, &broker::NodeEntry::node);
        return peer.copy == raft::Peer::Copy::in ||
               (row != nodes.end() && broker::is_following_node(*row));
    };
    return std::ranges::all_of(consensus_.raft().leading.peers, is_in_sync) ? cleared : before;
}

/// What followers may still ask for stays, within bounds; beyond them they get a snapshot (D3c).
Tidy Group::tidy_after_flush(const WriteBehind::Mark& mark) const {
    Tidy tidy{
        .durable_applied = context_.applied.index,
        .live = {context_.applied.index.value / live_stripe + 1, context_.state.stripes().counts()},
        .needed_after = snapshots_.needed_after()};
    if (mark.is_disk_full) return tidy;
    const bool feeds = !consensus_.raft().configuration().incoming.empty();
    if (feeds || !consensus_.others().empty())
        tidy.keep_log_bytes = context_.options.keep_log_bytes;
    if (mark.cleared_bytes == context_.flushes.mark().cleared_bytes) return tidy;
    tidy.keep_log_bytes = 0;
    for (const auto& peer : consensus_.raft().leading.peers)
        if (peer.copy == raft::Peer::Copy::in ||
            context_.now() < peer.heard + context_.options.raft.election)
            tidy.needed_after = std::min(tidy.needed_after.value_or(peer.match), peer.match);
    return tidy;
}

/// Asserts that a checkpoint at `index` has only entries that are applied and in this node's
/// durable log, from which a restart goes on, and that it is not older than the last one (D5).
void Group::check_checkpoint(raft::Index index) const {
    if (!checks_orderings(context_.options)) return;
    CMQ_CHECK(context_.flushes.is_under_way());
    CMQ_CHECK(index <= context_.applied.index);
    CMQ_CHECK(index <= consensus_.raft().durable);
    CMQ_CHECK(index >= context_.flushes.durable().index);
}

void Group::flushed(const Flushed& event) {
    check_checkpoint(event.position.index);
    ++context_.figures.flushes;
    auto configuration = raft::configuration_at(consensus_.raft(), event.position.index);
    auto tidy = context_.flushes.written(context_.state, event, std::move(configuration));
    if (checks_orderings(context_.options))  // Only a durable checkpoint says what is dead (D3c).
        CMQ_CHECK(tidy.durable_applied == event.position.index);
    context_.ports.background(std::move(tidy));
}

// A whole state from the leader (D2): its pieces become a file beside the checkpoint; then the
// log's new base is journalled; then this group ends, and the next one begins with that file
// (engine/storage/stores.h). A crash at any point leaves the old state, or the new one.

void Group::take_chunk(raft::NodeId from, SnapshotChunk chunk, BulkReply reply) const {
    const auto& raft = consensus_.raft();
    const bool is_wanted = chunk.term >= raft.hard.term && raft.role != raft::Role::leader &&
                           chunk.base.index > raft.committed && !raft::is_fenced(raft) &&
                           takes_orders_from(consensus_.label(), chunk.label);
    if (!is_wanted) return reply(fail(Code::invalid, "the snapshot is not wanted here"));
    context_.ports.snapshot(TakeChunk{from, std::move(chunk), std::move(reply)});
}

void Group::install(SnapshotCame event) {
    const auto index = event.base.index;
    consensus_.step(raft::Installed{event.from, event.term, std::move(event.base)});
    if (installing_) {
        log::info("snapshot_came", {{"node", event.from.value}, {"entry", index.value}});
        installing_->reply = std::move(event.reply);
        return;
    }
    context_.ports.snapshot(DropIncoming{});
    event.reply(fail(Code::invalid, "the snapshot is not wanted any more"));
}

/// From here on this group only waits for its writes: what it could do belongs to the old state.
void Group::begin_install(const raft::Output& output) {
    WriteJob job;
    job.commit.bases.push_back(*output.install);
    if (output.hard) job.commit.hard.push_back(*output.hard);
    lose_lead();
    shard_watch_.end();
    consensus_.confirm_nothing();  // requests that wait for this are held, and refused below
    for (const auto& held : commands_.take_held())
        commands_.refuse(held.done, broker::Reason::not_leader);
    for (const auto& done : bodies_.take_waiting())
        commands_.refuse(done, broker::Reason::not_leader);
    context_.questions.answer_all(fail(Code::unavailable, "this node is installing a snapshot"));
    installing_ = Installing{*output.install, {}};
    consensus_.write(std::move(job));
}

/// If the log contains the base, the entries after it are kept, and so is the cache.
Group::Successor Group::successor() {
    const auto& raft = consensus_.raft();
    const auto& base = installing_->base;
    Successor next;
    next.start.self = raft.self;
    next.start.hard = raft.hard;
    next.leaves = leaves_ || raft.stands_back;
    next.start.base = base;
    for (auto index = raft::next(base.index); index <= raft.log.last(); ++index.value)
        next.start.entries.push_back(*raft.log.find(index));
    if (!raft.log.find(base.index)) return next;
    for (auto index = raft::next(context_.applied.index); index <= base.index; ++index.value)
        if (const auto* entry = raft.log.find(index)) context_.cache.add_active(*entry);
    next.cache = std::move(context_.cache);
    return next;
}

/// Handles what comes while the group waits for its last writes.
void Group::drop(Event event) {
    turn_away(event, raft::leader(consensus_.raft()));
    const Overloaded cases{[&](SetSelf& one) { administration_.set_self(std::move(one)); },
                           [&](const Stop&) { context_.stops = true; },
                           [&](const LogWaits& one) { context_.disk.log_waits(one.why); },
                           [&](const Leave&) { leaves_ = true; },
                           [&](const Written& one) {
                               context_.disk.log_goes_on();
                               context_.journals.durable(one.journal);
                               consensus_.write_ended();
                               if (replaced()) installing_->reply(ChunkTaken{UINT64_MAX});
                           },
                           [](const auto&) {}};
    std::visit(cases, event);
}

void Group::give_track(raft::Index index) {
    auto events = context_.state.take_track();
    if (events.empty() || !context_.ports.track) return;
    WriteTrack job;
    for (auto& event : events)
        job.lines.push_back(
            {index.value, static_cast<std::uint32_t>(job.lines.size()), std::move(event)});
    context_.ports.track(std::move(job));
}

void Group::find_track(broker::QueryTrack query, BulkReply reply) const {
    if (!context_.ports.track) return reply(fail(Code::not_found, "no track is kept here"));
    context_.ports.track(FindTrack{std::move(query), std::move(reply)});
}

/// Asks all replicas, as one that was away lacks what happened meanwhile.
void Group::look_back(LookBack event) {
    const auto self = consensus_.raft().self;
    const auto& members = consensus_.raft().configuration();
    // A node that is joining has no traces, and one that founds a shard only those of its parent.
    if (!raft::is_member(members, self)) return turn_away(std::move(event), {});
    const auto all = std::make_shared<Gathering>(event.query.limit, members, std::move(event.done));
    const auto hear = [all](raft::NodeId node) {
        return [all, node](const Result<BulkAnswer>& answer) { all->hear(node, answer); };
    };
    for (const auto other : consensus_.others()) context_.ask(other, event.query, hear(other));
    find_track(std::move(event.query), hear(self));
}

void turn_away(const Event& event, raft::NodeId leader) {
    broker::Refusal refusal{broker::Reason::not_leader, {}, {}};
    refusal.leader = leader;
    const broker::Answer elsewhere{tl::unexpected(std::move(refusal)), {}};
    const auto busy = fail(Code::unavailable, "this node is installing a snapshot");
    if (const auto* submit = std::get_if<Submit>(&event); submit && submit->done)
        submit->done(elsewhere);
    if (const auto* look = std::get_if<LookBack>(&event)) look->done(elsewhere);
    if (const auto* look = std::get_if<LookAtSecrets>(&event)) look->done(std::nullopt);
    if (const auto* look = std::get_if<LookAtShard>(&event)) look->done(std::nullopt);
    if (const auto* look = std::get_if<LookAtQueues>(&event)) look->done({});
    if (const auto* asked = std::get_if<Asked>(&event)) asked->reply(busy);
    if (const auto* came = std::get_if<SnapshotCame>(&event)) came->reply(busy);
}

/// During an installation, consensus is at the snapshot already and the state is still the old one.
/// The group that goes on from the snapshot is checked again.
Status Group::check_invariants() const {
    if (installing_) return {};
    const auto& raft = consensus_.raft();
    const bool is_leader = raft.role == raft::Role::leader;
    const bool is_follower = raft.role == raft::Role::follower;
    return engine::check_invariants(
        {.checkpoint = context_.flushes.durable().index,
         .applied = context_.applied.index,
         .released = raft.commit,
         .committed = raft.committed,
         .durable = raft.durable,
         .last = raft.log.last(),
         .acked_to_clients = is_leader ? raft::secured(raft) : raft::Index{},
         .acked_to_leader = is_follower ? raft.following.acknowledged : raft::Index{}});
}

GroupFigures Group::figures() const {
    const auto& raft = consensus_.raft();
    const auto& disk = context_.disk;
    auto figures = context_.figures;
    figures.parked = receives_.parked();
    figures.cache_bytes = context_.cache.bytes();
    figures.applied = context_.applied.index.value;
    figures.durable_applied = context_.flushes.durable().index.value;
    figures.leads = consensus_.leads();
    figures.leader = raft::leader(raft);
    const auto& voters = raft.configuration().voters;
    figures.needed = voters.size() == 2 && raft::is_voter(raft.configuration(), raft.self);
    figures.has_caught_up = raft::has_caught_up(raft) && !disk.stops_log() &&
                            !awaits_vote(raft.configuration(), raft.self);
    figures.term = raft.hard.term.value;
    figures.commit = raft.commit.value;
    figures.secured = raft::secured(raft).value;
    figures.copies_in_sync = raft::copies_in_sync(raft, context_.now());
    if (figures.leads) figures.followers = consensus_.ack_times().published();
    if (leading_) figures.clock_error = context_.time.own_error();
    if (leading_)
        figures.wall_ahead = std::chrono::floor<std::chrono::milliseconds>(
            context_.state.time().wall(context_.time.now()).time_since_epoch() -
            context_.now().time_since_epoch());
    if (context_.time.stands_still())
        figures.frozen_at = context_.state.time().wall(context_.state.clock());
    if (context_.options.development) {
        figures.time = context_.time.now();
        figures.time_at = context_.now();
    }
    figures.bodies_lack = bodies_.lack();
    figures.disk_low = disk.is_low();
    figures.disk_low_why = disk.why();
    figures.log_waits = disk.stops_log();
    figures.format = context_.formats.in_force();
    figures.state = context_.state.counts();
    return figures;
}

}  // namespace cmq::engine
