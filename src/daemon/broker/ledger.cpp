#include "broker/ledger.h"

#include <algorithm>
#include <numeric>

#include "api/diagnosis.h"

namespace cmq::broker {

std::string_view to_string(Ending ending) {
    constexpr auto names = std::to_array<std::string_view>(
        {"deleted", "moved", "purged", "retention", "backlog_limit", "final_answer", "size",
         "missing_target", "undecided_transaction", "subscription_expired", "damage",
         "uncollected_result"});
    static_assert(names.size() == ending_count);
    return names.at(static_cast<std::size_t>(ending));
}

std::uint64_t Ledger::balance() const {
    return entered + restored - std::reduce(ended.begin(), ended.end());
}

std::uint64_t Ledger::dropped() const {
    return std::reduce(ended.begin() + static_cast<int>(Ending::expired), ended.end());
}

DropCounts Ledger::drops() const {
    DropCounts counts;
    for (std::size_t at = 0; at < ending_count; ++at)
        if (const auto ending = static_cast<Ending>(at); is_drop(ending) && ended.at(at) > 0)
            counts.emplace_back(to_string(ending), ended.at(at));
    return counts;
}

void Ledger::add_to_run(Ending reason, std::uint64_t messages, Stamp now) {
    if (messages == 0) return;
    std::erase_if(runs, [now](const DropRun& old) { return now - old.last >= drop_window; });
    const auto found = std::ranges::find(runs, reason, &DropRun::reason);
    auto& run = found == runs.end() ? runs.emplace_back() : *found;
    run = {reason, run.messages + messages, now};
}

}  // namespace cmq::broker
