#include "engine/catch_up/cold_bodies.h"

#include <algorithm>
#include <utility>

namespace cmq::engine {
namespace {

constexpr std::chrono::minutes lost_pause{10};
constexpr std::chrono::seconds pause_after_partial_search{10};

/// Calls `fill` with each body of `answer`, and its place in the log.
void fill_bodies(broker::Answer& answer, const auto& fill) {
    const auto fill_all = [&](const auto& items) {
        answer.bodies.resize(items.size());
        for (std::size_t at = 0; at < items.size(); ++at) fill(answer.bodies[at], items[at].body);
    };
    if (!answer.outcome) return;
    if (const auto* received = std::get_if<broker::Received>(&*answer.outcome))
        fill_all(received->deliveries);
    if (const auto* peeked = std::get_if<broker::Peeked>(&*answer.outcome)) fill_all(peeked->items);
}

}  // namespace

/// A body that cannot be had is left out: its neighbours are given all the same.
std::vector<raft::Index> ColdBodies::answer(broker::Outcome&& outcome, Continuation&& done,
                                            Steady now) {
    std::vector<raft::Index> to_read;
    broker::Answer ready{std::move(outcome), {}};
    std::vector<raft::Index> cold;
    fill_bodies(ready, [&](broker::Body& body, broker::BodyAt place) {
        auto found = cache_.find(place);
        if (found && *found) {
            body = **std::move(found);
        } else if (found && !is_given_up(place.index, now) &&
                   !std::ranges::count(cold, place.index)) {
            cold.push_back(place.index);
        }
    });
    if (cold.empty()) {
        done(std::move(ready));
        return to_read;
    }
    const auto waits =
        std::make_shared<Answer>(Answer{std::move(ready), std::move(done), cold.size()});
    for (const auto entry : cold) {
        auto& line = waiting_[entry];
        if (line.empty()) to_read.push_back(entry);
        line.push_back(waits);
    }
    return to_read;
}

/// The bodies are kept at once: the cache may let go of one entry before the next one of the same
/// answer has come.
void ColdBodies::give(raft::Index entry) {
    const auto line = waiting_.extract(entry);
    if (line.empty()) return;
    for (const auto& waits : line.mapped()) {
        fill_bodies(waits->answer, [&](broker::Body& body, broker::BodyAt place) {
            if (place.index != entry) return;
            if (auto found = cache_.find(place); found && *found) body = **std::move(found);
        });
        if (--waits->missing == 0) waits->done(std::move(waits->answer));
    }
}

void ColdBodies::came(raft::Index entry) {
    missing_.erase(entry);
    give(entry);
}

std::vector<Continuation> ColdBodies::take_all() {
    std::vector<Continuation> all;
    for (const auto& [entry, line] : std::exchange(waiting_, {}))
        for (const auto& waits : line)
            if (waits->done) all.push_back(std::exchange(waits->done, {}));
    return all;
}

const ColdBodies::Missing* ColdBodies::find(raft::Index entry) const {
    const auto found = missing_.find(entry);
    return found == missing_.end() ? nullptr : &found->second;
}

bool ColdBodies::is_sought(raft::Index entry) const {
    const auto* missing = find(entry);
    return missing && missing->asked > 0;
}

bool ColdBodies::was_not_found(raft::Index entry) const {
    const auto* missing = find(entry);
    return missing && missing->look_again != never;
}

bool ColdBodies::is_given_up(raft::Index entry, Steady now) const {
    return was_not_found(entry) && now < find(entry)->look_again;
}

bool ColdBodies::is_lost(raft::Index entry) const {
    const auto* missing = find(entry);
    return missing && missing->is_lost;
}

std::optional<raft::NodeId> ColdBodies::next_to_ask(raft::Index entry,
                                                    const std::vector<raft::NodeId>& others) {
    auto& missing = missing_[entry];
    if (missing.asked == 0) missing.all_answered = true;
    if (missing.asked < others.size()) return others[missing.asked++];
    missing.asked = 0;
    return {};
}

void ColdBodies::not_reached(raft::Index entry) { missing_[entry].all_answered = false; }

void ColdBodies::not_found(raft::Index entry, Steady now) {
    auto& missing = missing_[entry];
    missing.is_lost = missing.all_answered;
    missing.look_again = now + (missing.is_lost ? lost_pause : pause_after_partial_search);
    give(entry);
}

}  // namespace cmq::engine
