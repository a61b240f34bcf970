#include "engine/repair/sole_voter.h"

#include <algorithm>
#include <functional>
#include <set>

#include "broker/codec.h"
#include "broker/shards/directory_change.h"
#include "broker/shards/shard_view.h"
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
        commit_.hard.push_back(raft::HardState{term_, {}});
    }

    void add(raft::Kind kind, std::string payload) {
        index_ = raft::next(index_);
        chain_ = raft::chain_of(kind, payload, chain_);
        commit_.entries.push_back(
            raft::Entry{index_, term_, kind, chain_, make_blob(std::move(payload))});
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
std::string parting_entry(const broker::State& state, Stamp stamp, const std::set<NodeId>& nodes,
                          raft::NodeId self, const broker::SkipNumbers& skip) {
    EntryWriter writer(stamp, std::max(state.format(), broker::skip_format));
    const auto add = [&writer](const broker::Action& action) {
        std::string command;
        broker::encode({{}, action}, command);
        writer.add(command);
    };
    add(skip);
    for (const auto node : nodes)
        if (node != self) add(broker::DropNode{node});
    return std::move(writer).take();
}

/// Only in memory: the checkpoint stays as it is.
Status apply_tail(broker::State& state, const raft::Start& start) {
    for (const auto& entry : start.entries) {
        if (entry.kind != raft::Kind::command) continue;
        const auto view = CMQ_TRY(read_entry(*entry.payload, broker::newest_format()));
        std::uint32_t slot = 0;
        for (const auto bytes : view.commands) {
            const auto command = CMQ_TRY(broker::decode(bytes));
            (void)state.apply(command, view.stamp, entry.index, slot);  // A refusal is an answer.
        }
    }
    return {};
}

std::vector<broker::Action> epoch_commands(const NewEpoch& next, const broker::SkipNumbers& skip) {
    constexpr std::size_t part_bytes_max = std::size_t{192} << 10;
    std::vector<broker::Action> commands{broker::BeginEpoch{next.epoch}};
    if (next.descendant == ShardId{}) commands.insert(commands.begin(), skip);
    if (!next.directory) return commands;
    const auto change = broker::change_between({}, *next.directory);
    for (auto& part : broker::adoption_of(change, part_bytes_max))
        commands.emplace_back(std::move(part));
    if (next.descendant == ShardId{}) {
        commands.emplace_back(broker::EndRecovery{});
    } else {
        commands.emplace_back(broker::BecomeShard{next.descendant});
        commands.emplace_back(skip);  // BecomeShard would drop its audit record.
    }
    return commands;
}

void add_epoch(LogEnd& end, const broker::State& state, Stamp stamp, raft::NodeId self,
               const NewEpoch& next, const broker::SkipNumbers& skip) {
    const auto shard = std::max(state.shard().id(), next.descendant);
    const auto format = next.descendant == ShardId{} || !next.directory
                            ? state.format()
                            : next.directory->head.format;
    const raft::Configuration alone{{self}, {}, {}, shard, next.epoch};
    end.add(raft::Kind::configuration, raft::encode(alone));
    for (const auto& action : epoch_commands(next, skip)) {
        std::string command;
        broker::encode({{}, action}, command);
        EntryWriter writer(stamp, format);
        writer.add(command);
        end.add(raft::Kind::command, std::move(writer).take());
    }
}

using UseOfStores = std::function<Status(broker::State&, const raft::Start&, log::Log&)>;

/// Calls `use` with the state as of the checkpoint, and the entries after it.
Status with_stores(store::Files& files, const std::filesystem::path& directory,
                   std::uint64_t incarnation, const UseOfStores& use) {
    const auto ignore = [](const Error&) {};  // what cannot be read is an error of `recover`, too
    auto store =
        CMQ_TRY(StateStore::open(files, {state_folder(directory), broker::Options{}, ignore}));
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
    return use(*store.state, start, *log);
}

}  // namespace

Result<EndOfLog> look_at_end_of_log(store::Files& files, const std::filesystem::path& directory,
                                    raft::NodeId self, std::uint64_t incarnation) {
    EndOfLog found;
    const auto look = [&](broker::State& state, const raft::Start& start, log::Log&) -> Status {
        CMQ_TRY(apply_tail(state, start));
        auto members = start.base.configuration;
        for (const auto& entry : start.entries)
            if (entry.kind == raft::Kind::configuration)
                members = CMQ_TRY(raft::decode_configuration(*entry.payload));
        const auto shard = state.shard();
        found = {shard.id(),    shard.epoch(),     raft::is_member(members, self),
                 shard.pause(), shard.directory(), shard.split()};
        return {};
    };
    CMQ_TRY(with_stores(files, directory, incarnation, look));
    return found;
}

Status make_sole_voter(store::Files& files, const std::filesystem::path& directory,
                       raft::NodeId self, std::uint64_t incarnation, Stamp now,
                       const std::optional<NewEpoch>& next, std::string_view audited_as) {
    const auto append = [&](broker::State& state, const raft::Start& start,
                            log::Log& own_log) -> Status {
        const auto stamp = CMQ_TRY(last_stamp(state, start));
        const auto nodes = CMQ_TRY(known_nodes(state, start));
        CMQ_TRY(apply_tail(state, start));
        broker::SkipNumbers skip{now};
        if (state.format() >= broker::ledger_format) skip.audited_as = audited_as;
        LogEnd end(start);
        if (next) {
            add_epoch(end, state, stamp, self, *next, skip);
        } else {
            end.add(raft::Kind::configuration, raft::encode(raft::Configuration{{self}, {}}));
            end.add(raft::Kind::command, parting_entry(state, stamp, nodes, self, skip));
        }
        (void)CMQ_TRY(own_log.append(end.commit()));
        return {};
    };
    return with_stores(files, directory, incarnation, append);
}

}  // namespace cmq::engine
