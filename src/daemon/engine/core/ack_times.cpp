#include "engine/core/ack_times.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace cmq::engine {
namespace {

constexpr std::chrono::milliseconds ack_sample_interval{250};
constexpr std::chrono::seconds ack_window{10};
constexpr std::size_t ack_samples_min = 3;  // so that one outlier is never the median

// A follower is slow if it takes this many times as long as a majority, and this much longer.
constexpr int slow_ack_factor = 3;
constexpr std::chrono::milliseconds slow_ack_margin{10};

std::uint64_t ack_microseconds(Steady::duration time) {
    return static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::microseconds>(time).count());
}

}  // namespace

void AckTimes::Series::start(std::uint64_t position, Steady now) {
    if (awaited != 0 || now < sent_at + ack_sample_interval) return;
    awaited = position;
    sent_at = now;
}

void AckTimes::Series::reach(std::uint64_t position, Steady now) {
    if (awaited == 0 || position < awaited) return;
    awaited = 0;
    samples.push_back({sent_at, now - sent_at});
}

/// Also drops the samples that have left the window.
std::optional<Steady::duration> AckTimes::Series::median(Steady now) {
    std::erase_if(samples, [now](const Sample& one) { return now - one.sent_at > ack_window; });
    if (samples.size() < ack_samples_min) return std::nullopt;
    const auto middle = samples.begin() + std::ssize(samples) / 2;
    std::ranges::nth_element(samples, middle, {}, &Sample::took);
    return middle->took;
}

void AckTimes::sent(raft::NodeId to, const raft::Append& append, Steady now) {
    for (auto& follower : followers_) {
        if (follower.id != to) continue;
        if (append.entries.empty())
            follower.heartbeats.start(append.round, now);
        else
            follower.appends.start(append.entries.back().index.value, now);
    }
}

void AckTimes::heard(const raft::Message& message, Steady now) {
    const auto* reply = std::get_if<raft::AppendReply>(&message.body);
    if (!reply || message.term != term_) return;
    for (auto& follower : followers_) {
        if (follower.id != message.from) continue;
        follower.heartbeats.reach(reply->round, now);
        if (reply->accepted) follower.appends.reach(reply->match.value, now);
    }
}

void AckTimes::review(const raft::State& state, Steady now) {
    const bool is_same =
        term_ == state.hard.term && followers_.size() == state.leading.peers.size();
    if (is_same && (followers_.empty() || now < review_at_)) return;
    review_at_ = now + std::chrono::seconds{1};
    adopt_peers(state);
    for (auto& follower : followers_) {
        const auto of_appends = follower.appends.median(now);
        const auto of_heartbeats = follower.heartbeats.median(now);
        follower.time = of_appends ? of_appends : of_heartbeats;
    }
    const auto majority = majority_time(state);
    std::vector<broker::FollowerTime> times;
    for (auto& follower : followers_) {
        const auto& time = follower.time;
        const bool is_slow = time && majority && *time >= slow_ack_factor * *majority &&
                             *time >= *majority + slow_ack_margin;
        follower.slow_since = is_slow ? std::min(follower.slow_since, now) : Steady::max();
        if (!time) continue;
        const auto slow_for = now - std::min(follower.slow_since, now);
        times.push_back({follower.id, ack_microseconds(*time),
                         majority ? ack_microseconds(*majority) : 0,
                         std::chrono::floor<std::chrono::seconds>(slow_for)});
    }
    published_ = std::make_shared<const std::vector<broker::FollowerTime>>(std::move(times));
}

/// A node that does not lead has no peers. Positions and times do not outlast a term.
void AckTimes::adopt_peers(const raft::State& state) {
    auto before = std::exchange(followers_, {});
    if (std::exchange(term_, state.hard.term) != state.hard.term) before.clear();
    for (const auto& peer : state.leading.peers) {
        const auto known = std::ranges::find(before, peer.id, &Follower::id);
        followers_.push_back(known == before.end() ? Follower{peer.id} : std::move(*known));
    }
}

/// Returns the time of the slowest follower that the fastest majority needs: of three voters, that
/// of the faster follower. Returns nothing if the leader is a majority by itself.
std::optional<Steady::duration> AckTimes::majority_time(const raft::State& state) const {
    const auto& members = state.configuration();
    std::vector<Steady::duration> times;
    for (const auto& follower : followers_)
        if (follower.time && raft::is_voter(members, follower.id)) times.push_back(*follower.time);
    const auto needed =
        raft::majority_of(members) - (raft::is_voter(members, state.self) ? 1U : 0U);
    if (needed == 0 || times.size() < needed) return std::nullopt;
    std::ranges::sort(times);
    return times[needed - 1];
}

}  // namespace cmq::engine
