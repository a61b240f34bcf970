#include "engine/repair/sole_voter.h"

#include <algorithm>
#include <set>

#include "broker/codec.h"
#include "engine/core/context.h"
#include "engine/core/entry.h"
#include "engine/storage/stores.h"
#include "log/archive.h"
#include "log/log.h"

namespace cmq::engine {
namespace {

/// Entries of a new term, after those that `start` has.
class LogEnd {
public:
    explicit LogEnd(const raft::Start& start) : term_(raft::next_term(start.hard.term)) {
        index_ = start.entries.empty() ? start.base.index : start.entries.back().index;
        chain_ = start.entries.empty() ? start.base.chain : start.entries.back().chain;
        commit_.hard.emplace_back(first_group, raft::HardState{term_, {}});
    }

    void add(raft::Kind kind, std::string payload) {
        index_ = raft::next(index_);
        chain_ = raft::chain_of(kind, payload, chain_);
        commit_.entries.emplace_back(
            first_group, raft::Entry{index_, term_, kind, chain_, make_blob(std::move(payload))});
    }
    const log::Commit& commit() const { return commit_; }

private:
    raft::Term term_;
    raft::Index index_;
    std::uint64_t chain_ = 0;
    log::Commit commit_;
};

/// Returns the last stamp, as none may be below the one before it.
Result<Stamp> last_stamp(const broker::State& state, const raft::Start& start) {
    auto last = state.clock();
    for (const auto& entry : start.entries) {
        if (entry.kind != raft::Kind::command) continue;
        const auto view = CMQ_TRY(read_entry(*entry.payload, broker::newest_format()));
        last = std::max(last, view.stamp);
    }
    return last;
}

/// Returns the nodes that the state knows, and those that became members after it. A node whose
/// join was not finished is removed later (engine/members/membership.h).
Result<std::set<NodeId>> known_nodes(const broker::State& state, const raft::Start& start) {
    std::set<NodeId> nodes;
    for (const auto& member : state.nodes()) nodes.insert(member.node);
    for (const auto& entry : start.entries) {
        if (entry.kind != raft::Kind::configuration) continue;
        const auto members = CMQ_TRY(raft::decode_configuration(*entry.payload));
        for (const auto* some : {&members.voters, &members.learners})
            for (const auto node : *some) nodes.insert(node);
    }
    return nodes;
}

/// Returns an entry that skips numbers, and removes the other nodes.
Result<std::string> parting_entry(const broker::State& state, const raft::Start& start,
                                  raft::NodeId self, Stamp now) {
    EntryWriter writer(CMQ_TRY(last_stamp(state, start)),
                       std::max(state.format(), broker::skip_format));
    const auto add = [&writer](const broker::Action& action) {
        std::string command;
        broker::encode({{}, action}, command);
        writer.add(command);
    };
    add(broker::SkipNumbers{now});
    for (const auto node : CMQ_TRY(known_nodes(state, start)))
        if (node != self) add(broker::DropNode{node});
    return std::move(writer).take();
}

}  // namespace

Status make_sole_voter(store::Files& files, const std::filesystem::path& directory,
                       raft::NodeId self, std::uint64_t incarnation, Stamp now) {
    const auto ignore = [](const Error&) {};  // what cannot be read is an error of `recover`, too
    auto store = CMQ_TRY(StateStore::open(
        files, {state_folder(directory, first_group), first_group, broker::Options{}, ignore}));
    log::Options options;
    options.directory = directory / "log";
    options.grow_first = true;
    options.incarnation = incarnation;
    log::Archive archive(files, options);
    const auto log = CMQ_TRY(log::Log::open(files, options, archive));
    const auto start = CMQ_TRY(store.recover(files, *log));
    if (!start.complete)
        return fail(Code::unavailable, directory.string() +
                                           ": it had not received all messages when it stopped; "
                                           "take another node");
    LogEnd end(start);
    end.add(raft::Kind::configuration, raft::encode(raft::Configuration{{self}, {}}));
    auto parting = CMQ_TRY(parting_entry(*store.state, start, self, now));
    end.add(raft::Kind::command, std::move(parting));
    (void)CMQ_TRY(log->append(end.commit()));
    return {};
}

}  // namespace cmq::engine
