// engine/repair/repair.h: making log and state of a damaged node fit together again, and saying
// what that gives up (D14).
//
// The log is repaired file by file (log/repair/repair.h). When a message or a command is lost with
// it, or the state is damaged itself, the state is written anew: from its rows as far as they can
// be read (broker/repair/mend.h), and from the log.
//
// A member of a cluster keeps its state, and gets from the others what its old log files lack. If
// more than these is damaged, it may have forgotten a vote, and must be replaced (D13), or go on
// alone.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "broker/repair/mend.h"
#include "engine/core/jobs.h"
#include "log/repair/repair.h"

namespace cmq::engine {

struct RepairPlan {
    log::RepairPlan log;
    std::optional<FlushJob> state;  // set: it is written anew
    std::string state_problem;      // why
    raft::Index bodies_lack;        // set: entries up to here come from other nodes

    std::vector<broker::GivenUp> given_up;
    std::uint64_t lost_entries = 0;  // after the state; their commands are lost
    std::uint64_t again = 0;         // messages that may come again although they were deleted
    std::vector<std::string> forgotten;

    bool empty() const { return log.steps.empty() && !state && bodies_lack == raft::Index{}; }
};

/// What is known of the node beside its log and state.
struct Patient {
    std::filesystem::path directory;  // holds log/ and state/
    raft::NodeId self;
    std::uint64_t incarnation = 1;
    broker::FormatVersion newest = broker::newest_format();
    bool has_others = false;     // it knew other members, whatever is left of log and state
    bool goes_on_alone = false;  // the other members are given up, so nothing comes from them
    bool has_lost_log = false;   // it had one, of which no file is left
};

/// Who the group's members are, as far as log and state can be read. errors  io.
Result<raft::Configuration> members_of(store::Files& files, const std::filesystem::path& directory);

/// `state_problem`: what verification says of the state; nothing: it is whole, and fits the log.
/// Changes nothing. errors  unavailable: a member of a cluster must be replaced; exists: of a newer
/// format than this program knows; io.
Result<RepairPlan> plan_repair(store::Files& files, const Patient& patient,
                               const std::optional<std::string>& state_problem);

/// Keeps what it replaces in log/damaged. If this was interrupted, plan and apply once more.
/// errors  io, disk_full.
Status apply_repair(store::Files& files, const std::filesystem::path& directory,
                    const RepairPlan& plan);

}  // namespace cmq::engine
