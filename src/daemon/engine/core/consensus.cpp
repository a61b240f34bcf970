#include "engine/core/consensus.h"

#include <algorithm>

#include "base/log.h"
#include "base/result.h"
#include "broker/shards/shard_view.h"
#include "engine/core/orderings.h"

namespace cmq::engine {
namespace {

raft::Start with(raft::Start start, const GroupOptions& options) {
    start.options = options.raft;
    start.seed = options.seed;
    return start;
}

/// Asserts that what `message` promises is on this node's disk: a vote, or entries (D1).
void check_promise(const raft::State& state, const raft::Message& message) {
    const auto* vote = std::get_if<raft::VoteReply>(&message.body);
    if (vote && vote->granted && !vote->pre) {
        CMQ_CHECK(state.durable_hard.term == message.term);
        CMQ_CHECK(state.durable_hard.vote == message.to);
    }
    const auto* reply = std::get_if<raft::AppendReply>(&message.body);
    if (reply && reply->accepted) CMQ_CHECK(reply->match <= state.durable);
}

}  // namespace

Consensus::Consensus(GroupContext& group, raft::Start start, Outcomes outcomes)
    : group_(group), raft_(with(std::move(start), group.options)), outcomes_(std::move(outcomes)) {}

std::vector<raft::NodeId> Consensus::others() const {
    const auto& learners = raft_.configuration().learners;
    auto all = raft_.configuration().voters;
    all.insert(all.end(), learners.begin(), learners.end());
    std::erase(all, raft_.self);
    return all;
}

bool Consensus::feeds(raft::NodeId node) const {
    return raft_.role == raft::Role::leader && raft::is_incoming(raft_.configuration(), node);
}

void Consensus::step(const raft::Input& input) {
    const auto now = group_.now();
    if (const auto* received = std::get_if<raft::Received>(&input))
        ack_times_.heard(received->message, now);
    auto output = raft::step(raft_, input, now);
    if (!output.damaged.empty()) return group_.ports.fatal({Code::corrupt, output.damaged});
    ack_times_.review(raft_, now);
    hand_out(std::move(output), now);
}

void Consensus::tick() {
    if (const auto wake = raft::next_wake(raft_); wake && *wake <= group_.now()) step(raft::Tick{});
}

void Consensus::hand_out(raft::Output output, Steady now) {
    if (output.install) return outcomes_.install(std::move(output));
    for (const auto& message : output.send) {
        if (checks_orderings(group_.options)) check_promise(raft_, message);
        if (const auto* append = std::get_if<raft::Append>(&message.body)) {
            group_.time.sent({message.term.value, append->round});
            ack_times_.sent(message.to, *append, now);
        }
        group_.ports.send(message);
    }
    write(output);  // second: a leader's entries take longer to reach other disks than its own
    for (const auto& entry : output.apply) outcomes_.apply(entry);
    outcomes_.stepped();
    for (const auto& ready : output.reads) confirms_.answer(ready.id, ready.ok);
    for (const auto& wanted : output.load) load_in_turn(wanted);
    for (const auto peer : output.snapshot) outcomes_.send_state(peer);
}

void Consensus::confirm_lead(std::function<void(bool)> then) {
    const auto id = confirms_.add(std::move(then));
    step(raft::Read{id});
}

/// One commit a step: what must be written together goes together.
void Consensus::write(raft::Output& output) {
    if (!output.hard && output.append.empty()) return;
    WriteJob job;
    job.persisted.emplace();
    if (output.hard) job.commit.hard.push_back(*output.hard);
    if (auto base = group_.flushes.take_base()) job.commit.bases.push_back(*std::move(base));
    for (auto& entry : output.append) {
        group_.flushes.log_grew(entry.payload->size());
        job.persisted->index = entry.index;
        job.persisted->term = entry.term;
        job.commit.entries.push_back(std::move(entry));
    }
    job.persisted->hard = raft_.hard;
    ++group_.figures.commits;
    write(std::move(job));
}

void Consensus::write(WriteJob job) {
    auto& bytes = writing_.emplace_back(0);
    for (const auto& body : job.commit.bodies) bytes += raft::weight_of(body);
    group_.ports.write(std::move(job));
}

void Consensus::write_ended() {
    CMQ_CHECK(!writing_.empty());
    writing_.pop_front();
}

void Consensus::take(FromPeer event) {
    if (!listens_to(event)) return;
    if (group_.options.planted != Planted::own_clock_rules) {
        const auto& message = event.message;
        if (const auto* reply = std::get_if<raft::AppendReply>(&message.body))
            group_.time.heard_reply(message.from, event.wall, {message.term.value, reply->round});
        else
            group_.time.heard(message.from, event.wall);
    }
    // What is left is a heartbeat that compares no logs. A refusal would make the leader send the
    // entries again and again; now it does so once, when there is room.
    auto* append = std::get_if<raft::Append>(&event.message.body);
    if (append && event.note && !has_room_for(*append, *event.note))
        *append = {{}, {}, {}, append->commit, append->round};
    step(raft::Received{std::move(event.message)});
}

/// A leader that takes sends has a majority without this node. One that refuses them may need it to
/// commit the deletes that make room: then the floor does not hold for new entries, and most of it
/// may be used to catch up.
bool Consensus::has_room_for(const raft::Append& append, const JournalNote& note) const {
    const auto last = raft_.log.last();
    if (append.previous.value + append.entries.size() <= last.value) return true;
    if (note.format < broker::oldest_served_format) return true;  // it must raise the format
    const bool is_needed = note.disk != DiskLevel::ample;
    return (is_needed && append.commit <= last) || has_room_for(append.entries, is_needed);
}

/// The last third of the floor is for the next start. With nothing unwritten, only a node below the
/// floor refuses, because only that one is known to be full and gets relief.
bool Consensus::has_room_for(const std::vector<raft::Entry>& entries, bool is_needed) const {
    const auto floor = group_.options.disk_floor_bytes, usable = group_.disk.usable_bytes();
    if (floor == 0 || usable >= floor + 8 * raft_.options.window_bytes) return true;
    std::uint64_t unwritten = 0, more = 0;
    for (const auto bytes : writing_) unwritten += bytes;
    const auto last = raft_.log.last();
    for (auto index = raft::next(raft_.durable); index <= last; index = raft::next(index))
        if (const auto* entry = raft_.log.find(index)) unwritten += raft::weight_of(*entry);
    for (const auto& entry : entries) more += raft::weight_of(entry);
    // Small segments may stay half empty.
    return usable >= 2 * unwritten + (is_needed ? std::min(floor, floor / 3 + more) : floor);
}

DiskLevel Consensus::disk_level() const {
    const auto own = group_.disk.level();
    if (low_disks_.empty() || raft_.role != raft::Role::leader) return own;
    const auto& members = raft_.configuration();
    std::vector<DiskLevel> levels;
    if (raft::is_voter(members, raft_.self)) levels.push_back(own);
    for (const auto& peer : raft_.leading.peers) {
        const bool is_heard = group_.now() < peer.heard + raft_.options.election;
        if (!is_heard || !raft::is_voter(members, peer.id)) continue;
        const auto low = low_disks_.find(peer.id);
        levels.push_back(low == low_disks_.end() ? DiskLevel::ample : low->second.disk);
    }
    std::ranges::sort(levels);
    // With all copies required, one full follower would block the deletes, too.
    if (raft_.options.copies == raft::Copies::all && !levels.empty())
        return std::max(own, levels.back());
    const auto majority = raft::majority_of(members);
    return levels.size() < majority ? own : std::max(own, levels[majority - 1]);
}

/// A node that only takes a backup never makes a send fail, so its disk does not count.
bool Consensus::takes_backup(raft::NodeId node) const {
    return std::ranges::any_of(group_.state.nodes(), [node](const broker::NodeEntry& row) {
        return row.node == node && broker::is_backup_node(row);
    });
}

bool Consensus::is_any_disk_near_reserve() const {
    if (group_.disk.nears_reserve()) return true;
    return std::ranges::any_of(raft_.leading.peers, [this](const raft::Peer& peer) {
        const auto disk = peer_disks_.find(peer.id);
        if (disk == peer_disks_.end() || !disk->second.nears_reserve) return false;
        return group_.now() < peer.heard + raft_.options.election && !takes_backup(peer.id);
    });
}

/// A replica that is down still counts, because it must store the history when it returns.
std::optional<std::uint64_t> Consensus::exceeded_history_budget(std::uint64_t used_bytes) const {
    auto least = std::min(used_bytes, group_.options.history_bytes);
    for (const auto& peer : raft_.leading.peers) {
        const auto disk = peer_disks_.find(peer.id);
        const auto budget = disk == peer_disks_.end() ? 0 : disk->second.history_bytes;
        if (budget != 0 && budget < least && !takes_backup(peer.id)) least = budget;
    }
    return least < used_bytes ? std::optional(least) : std::nullopt;
}

/// A log that lost what was durable may have lost a vote or an acknowledgement (D3b, D13).
bool Consensus::listens_to(const FromPeer& event) {
    if (!event.note || group_.options.planted == Planted::notes_ignored) return true;
    const auto node = event.message.from;
    if (const auto format = event.note->format; format > group_.options.newest_format)
        return group_.ports.fatal(broker::too_new(format, group_.options.newest_format)), false;
    if (!listens_to_label(label(), event.note->label, event.message)) return false;
    switch (group_.journals.heard(node, *event.note)) {
        case JournalWatch::Verdict::listen:
            if (!group_.formats.heard(node, event.note->knows)) return false;
            low_disks_.erase(node);
            if (event.note->disk != DiskLevel::ample) low_disks_.emplace(node, *event.note);
            peer_disks_[node] = {event.note->nears_reserve, event.note->history_bytes};
            return true;
        case JournalWatch::Verdict::ignore:
            log::error("node_lost_writes",
                       {{"node", node.value}, {"log_ends_with_row", event.note->start.value}});
            return false;
        case JournalWatch::Verdict::we_lost_writes:
            group_.ports.fatal(
                {Code::corrupt, "this node lost writes: its log began with row " +
                                    std::to_string(group_.journals.note_for(node).start.value) +
                                    ", but it told node " + std::to_string(node.value) +
                                    " of row " + std::to_string(event.note->yours.value) +
                                    ". Its disk lost them, or another copy of its data directory "
                                    "ran meanwhile. It cannot go on: `cmq cluster replace` takes a "
                                    "new node in"});
            return false;
    }
    return false;
}

JournalNote Consensus::note_for(raft::NodeId to) const {
    auto note = group_.journals.note_for(to);
    note.knows = group_.options.newest_format;
    note.format = group_.formats.in_force();
    note.label = label();
    if (group_.options.disk_floor_bytes > 0) note.disk = disk_level();
    note.nears_reserve = group_.disk.nears_reserve();
    note.history_bytes = group_.options.history_bytes;
    if (group_.disk.is_full()) note.stored_bytes = group_.state.shard().stored_bytes();
    if (!raft::is_plain(raft_.configuration())) make_room_for_label(note);
    return note;
}

/// The archive does not have what lies in the segment that is being written: that is in memory.
void Consensus::take(raft::Loaded event) {
    std::size_t bytes = 0;
    const auto* entry = event.previous_term == raft::Term{}
                            ? nullptr
                            : group_.cache.find_whole(raft::next(event.previous));
    for (; event.gone && entry; entry = group_.cache.find_whole(raft::next(entry->index))) {
        bytes += raft::weight_of(*entry);
        if (!event.entries.empty() && bytes > group_.options.raft.append_bytes_max) break;
        event.entries.push_back(*entry);
    }
    event.gone = event.gone && event.entries.empty();
    give(event);
}

void Consensus::give(const raft::Loaded& loaded) {
    if (feeds(loaded.peer))
        for (const auto& entry : loaded.entries)
            *group_.pace.meter(loaded.peer) += entry.payload->size();
    step(loaded);
}

void Consensus::load_in_turn(const raft::Load& wanted) {
    if (!feeds(wanted.peer)) return load(wanted);
    group_.pace.add(wanted.peer, [this, wanted](bool is_wanted) {
        if (is_wanted) load(wanted);
    });
}

/// From memory as far as it reaches; else the background worker looks into what is sealed.
void Consensus::load(const raft::Load& wanted) {
    raft::Loaded loaded{wanted.peer, wanted.previous, {}, {}, false};
    auto previous_term = raft_.log.term_at(wanted.previous);
    if (wanted.previous == raft::Index{}) previous_term = raft::Term{};
    if (const auto* before = group_.cache.find_entry(wanted.previous)) previous_term = before->term;
    std::size_t bytes = 0;
    const auto* entry = group_.cache.find_whole(raft::next(wanted.previous));
    if (!entry || !previous_term) return group_.ports.background(ReadRange{wanted, previous_term});
    for (; entry; entry = group_.cache.find_whole(raft::next(entry->index))) {
        bytes += raft::weight_of(*entry);
        if (!loaded.entries.empty() && bytes > wanted.entries_bytes_max) break;
        loaded.entries.push_back(*entry);
    }
    loaded.previous_term = *previous_term;
    give(loaded);
}

}  // namespace cmq::engine
