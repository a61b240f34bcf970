// log/repair/repair.h: makes a damaged log usable again, and lists the entries that are lost (D14).
//
// Repair first makes a plan, which a person can read before it is applied. The plan has a remedy
// for each damage that verification finds (log/repair/verify.h), and changes nothing else. The
// readable entries of a damaged file become a body file (log/repair/remains.h); if the end of the
// log is damaged, a new segment begins after it. Damaged files are copied to damaged/ first.
// Offline: no process has the log open.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "log/repair/verify.h"

namespace cmq::log {

struct RepairStep {
    Remedy what = Remedy::none;
    std::uint64_t number = 0;           // of the segment
    std::filesystem::path file;         // the damaged one
    std::string reason;                 // what is wrong with it
    std::vector<std::string> given_up;  // "group 1: entry 120"
};

struct RepairPlan {
    std::filesystem::path directory;
    std::uint64_t incarnation = 1;
    std::vector<RepairStep> steps;  // empty: nothing is damaged

    // For the new segment, if there is one.
    std::uint64_t next_number = 1;
    Journal end;                       // at or after the last row ever written
    States states;                     // of the groups at its beginning
    std::vector<std::uint64_t> older;  // files still needed

    bool begins_segment() const;
    /// Makes the new segment begin at `base`, the position of the state.
    void begin_at(const raft::Base& base);
    /// For people: one line per step, and the entries that it loses.
    std::string text() const;
};

/// Makes a plan; changes nothing. If the caller knows that the log was once longer, `end_missing`
/// says why.
/// errors  io, not_found.
Result<RepairPlan> plan_repair(store::Files& files, const Options& options,
                               const std::optional<std::string>& end_missing = {});

/// Afterwards the log can be opened. After an interruption, make and apply a new plan.
/// errors  io, disk_full.
Status apply_repair(store::Files& files, const RepairPlan& plan);

}  // namespace cmq::log
