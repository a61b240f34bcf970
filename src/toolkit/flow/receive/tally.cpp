#include "flow/receive/tally.h"

#include <iterator>

#include "api/outcomes.h"
#include "cli/outcome_text.h"

namespace cmq::cmd::receiving {

std::string identity_of(const client::KnownMessage& message) {
    return message.id + '/' + std::to_string(message.copy);
}

Tally::Runs::iterator Tally::find(const client::Message& message) {
    const auto run = runs_.find(identity_of(message));
    return run != runs_.end() && run->second.handle == message.handle ? run : runs_.end();
}

Tally::Runs::iterator Tally::take_back(Runs::iterator run) {
    if (run->second.result == Run::Result::failed) --failed_;
    if (run->second.result == Run::Result::undeleted) --undeleted_;
    return runs_.erase(run);
}

void Tally::note_run(const client::Message& message, bool has_failed, Steady now) {
    const auto identity = identity_of(message);
    if (const auto earlier = runs_.find(identity); earlier != runs_.end()) {
        take_back(earlier);
    } else {
        ++taken_;
    }
    runs_[identity] = {message.handle, has_failed ? Run::Result::failed : Run::Result::succeeded,
                       now};
    if (has_failed) ++failed_;
}

void Tally::note_returned(const client::Message& message) {
    if (const auto run = runs_.find(identity_of(message)); run != runs_.end())
        run->second.handle = message.handle;
}

void Tally::note_deleted(const client::Message& message) {
    if (const auto run = find(message); run != runs_.end()) take_back(run);
}

void Tally::note_left(const client::Message& message, const client::LeaseOutcome& lease,
                      bool was_last_attempt, Steady ready_again) {
    const auto found = find(message);
    if (found == runs_.end()) return;
    auto& run = found->second;
    if (run.result == Run::Result::succeeded) {
        run.result = Run::Result::undeleted;
        ++undeleted_;
    }
    run.ready_again = ready_again;
    run.outcome =
        lease.outcome == broker::outcomes::gone ? "left the queue" : final_outcome_text(lease);
    run.is_final = is_known(lease) ? !run.outcome.empty() : was_last_attempt;
    has_unknown_outcome_ |= !is_known(lease);
    if (is_endless_) runs_.erase(found);
}

void Tally::forgive(const std::function<bool(const Run&)>& was_taken, std::uint64_t lost) {
    for (auto run = runs_.begin(); run != runs_.end();) {
        const bool is_open = !run->second.is_final;
        const bool is_forgiven = is_open && lost == 0 && was_taken(run->second);
        if (is_open && lost > 0) --lost;
        run = is_forgiven ? take_back(run) : std::next(run);
    }
}

std::string Tally::summary(const std::string& others) const {
    std::map<std::string, std::uint64_t> counts;
    for (const auto& [identity, run] : runs_)
        if (!run.outcome.empty()) ++counts[run.outcome];
    std::string all;
    auto rest = failed_ + undeleted_;
    for (const auto& [text, count] : counts) {
        if (count == failed_ + undeleted_) return "all of them " + text;
        rest -= count;
        all += (all.empty() ? "" : ", ") + std::to_string(count) + ' ' + text;
    }
    if (all.empty()) return "messages that were not deleted " + others;
    return rest == 0 ? all : all + ", the others " + others;
}

}  // namespace cmq::cmd::receiving
