#include "tests/simulation/damage.h"

#include "engine/repair/verify.h"

namespace cmq::simulation {

std::optional<std::string> damage_on(const support::Disk& disk, broker::FormatVersion newest) {
    const auto copy = disk.copy();  // SQLite recovers what it opens
    const auto log = log::verify(*copy, "data/log");
    if (!log && log.error().code == Code::not_found) return std::nullopt;  // it never started
    if (!log) return log.error().message;
    for (const auto& finding : log->findings)
        if (finding.severity == log::Severity::damage)
            return finding.file.string() + ": " + finding.what;
    const auto there = copy->exists("data/state/0001.db");
    if (!there) return there.error().message;
    if (!*there) return std::nullopt;
    const auto state = engine::verify_state(*copy, "data/state", *log, newest);
    if (!state) return state.error().message;
    return std::nullopt;
}

Result<engine::RepairPlan> repair(support::Disk& disk, raft::NodeId self) {
    const bool was_sound = !damage_on(disk);
    std::optional<std::string> state_problem;
    {
        const auto copy = disk.copy();
        const auto log = CMQ_TRY(log::verify(*copy, "data/log"));
        const bool has_state = CMQ_TRY(copy->exists("data/state/0001.db"));
        const auto state = has_state ? engine::verify_state(*copy, "data/state", log)
                                     : Result<engine::StateReport>(engine::StateReport{});
        if (!state) state_problem = state.error().message;
    }
    auto plan = CMQ_TRY(engine::plan_repair(disk, {"data", self}, state_problem));
    if (was_sound != plan.empty())
        return fail(Code::corrupt, was_sound ? "what is sound is repaired" : "damage is not");
    CMQ_TRY(engine::apply_repair(disk, "data", plan));
    if (const auto damage = damage_on(disk)) return fail(Code::corrupt, "still: " + *damage);
    return plan;
}

}  // namespace cmq::simulation
