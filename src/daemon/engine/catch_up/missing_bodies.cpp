#include "engine/catch_up/missing_bodies.h"

#include <algorithm>

namespace cmq::engine {
namespace {

constexpr std::size_t stripes_a_look = 64;
constexpr std::size_t steps_a_look = 4'096;  // stripes that hold nothing are passed over
constexpr unsigned writes_max = 4;           // beyond: the disk is slower than the network
constexpr std::chrono::milliseconds fetch_pause{200};

}  // namespace

std::optional<Steady> MissingBodies::next_wake(Steady now) const {
    if (lack_ == raft::Index{} || is_busy_ || being_written_ >= writes_max) return std::nullopt;
    return std::max(again_, now);
}

std::optional<MissingBodies::Step> MissingBodies::next(const broker::State& state,
                                                       raft::Index applied, Steady now) {
    const auto due = next_wake(now);
    if (!due || *due > now) return std::nullopt;
    if (!missing_.empty()) {
        is_busy_ = true;
        const auto count = std::min(missing_.size(), bodies_wanted_max);
        return BodiesWanted{
            {missing_.begin(), missing_.begin() + static_cast<std::ptrdiff_t>(count)}};
    }
    if (looked_at_ <= lack_) return look(state);
    if (being_written_ > 0 || applied < seen_) {
        put_off(now);
        return std::nullopt;
    }
    looked_at_ = {};
    return Complete{std::exchange(lack_, {})};
}

std::optional<MissingBodies::Step> MissingBodies::look(const broker::State& state) {
    FindMissing wanted{{}, lack_};
    for (std::size_t steps = 0;
         steps < steps_a_look && looked_at_ <= lack_ && wanted.stripes.size() < stripes_a_look;
         ++steps) {
        if (state.live(looked_at_)) wanted.stripes.push_back(looked_at_);
        looked_at_.value += live_stripe;
    }
    if (wanted.stripes.empty()) return std::nullopt;
    is_busy_ = true;
    return wanted;
}

void MissingBodies::found(const std::vector<raft::Index>& indexes) {
    is_busy_ = false;
    missing_.insert(missing_.end(), indexes.begin(), indexes.end());
}

void MissingBodies::put_off(Steady now) {
    is_busy_ = false;
    again_ = now + fetch_pause;
}

Result<std::vector<raft::Entry>> MissingBodies::take(const Result<BulkAnswer>& answer, Steady now) {
    is_busy_ = false;
    const auto* found = answer ? std::get_if<BodiesFound>(&*answer) : nullptr;
    if (!found || found->looked_at == 0 || found->looked_at > missing_.size()) {
        put_off(now);
        if (!answer) return tl::unexpected(answer.error());
        return fail(Code::corrupt, "another answer");
    }
    const auto looked_at = missing_.begin() + static_cast<std::ptrdiff_t>(found->looked_at);
    std::vector<raft::Entry> bodies;
    for (const auto& entry : found->entries)
        if (std::binary_search(missing_.begin(), looked_at, entry.index)) bodies.push_back(entry);
    missing_.erase(missing_.begin(), looked_at);
    seen_ = std::max(seen_, found->applied);
    return bodies;
}

}  // namespace cmq::engine
