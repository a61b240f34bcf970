#include "client/retry.h"

#include <algorithm>

#include "api/errors.h"

namespace cmq::client {
namespace {

template <class... Ids>
bool is_one_of(const Error& error, Ids... ids) {
    return (api::is(error, ids) || ...);
}

}  // namespace

bool is_rate_limited(const Error& error) {
    using enum broker::Reason;
    return error.code == Code::throttled &&
           (error.number == 0 || is_one_of(error, throttled, too_frequent));
}

bool lacks_room(const Error& error) {
    return error.code == Code::disk_full ||
           (error.code == Code::throttled && !is_rate_limited(error));
}

Next next_after(const Status& outcome, Situation situation) {
    using enum broker::Reason;
    if (outcome) return Next::done;
    const auto& error = outcome.error();
    const auto retry_if = [](bool holds) { return holds ? Next::retry : Next::stop; };
    const auto skip_if = [](bool holds) { return holds ? Next::skip : Next::stop; };
    switch (error.code) {
        case Code::empty:
            return Next::done;
        case Code::invalid:
        case Code::exists:
        case Code::partial:
            return skip_if(!is_one_of(error, queue_name_format, topic_name_format));
        case Code::not_found:
            return skip_if(is_one_of(error, nothing_matches, handle_invalid, message_missing,
                                     api::Row::none_deleted));
        case Code::throttled:
        case Code::disk_full:
            return retry_if(is_rate_limited(error) || situation.insists);
        case Code::unreachable:
            return retry_if(situation.was_reached ||
                            (situation.insists && error.cause != Error::Cause::certificate));
        case Code::timed_out:
        case Code::unknown_outcome:
            return retry_if(situation.may_repeat);
        case Code::unavailable:
            if (is_one_of(error, copies_missing, shard_unavailable) ||
                api::says_majority_lost(error.message))
                return retry_if(situation.awaits_nodes || situation.insists);
            return retry_if(!api::is(error, watch_gap));
        case Code::unauthenticated:
        case Code::forbidden:
        case Code::corrupt:
        case Code::io:
        case Code::busy:
        case Code::internal:
            break;
    }
    return Next::stop;
}

std::chrono::milliseconds retry_pause(std::chrono::nanoseconds waited) {
    constexpr std::chrono::milliseconds first{50}, longest{400};  // An election takes a second.
    return std::min(first + std::chrono::floor<std::chrono::milliseconds>(waited), longest);
}

void RetryNotices::waiting(const Error& why) {
    std::unique_lock lock(mutex_);
    const auto* start = lacks_room(why)        ? "waiting for room: "
                        : is_rate_limited(why) ? "the broker is throttling requests; waiting: "
                        : outage_.empty()      ? "the broker is unavailable; trying again: "
                                               : "still trying: ";
    auto& said = lacks_room(why) || is_rate_limited(why) ? limits_ : outage_;
    const bool is_new = said.insert(why.message).second;
    reached_ = Limit::none;
    lock.unlock();
    if (is_new) say(start + why.message);
}

void RetryNotices::resumed() {
    std::unique_lock lock(mutex_);
    reached_ = Limit::none;
    const bool was_announced = !std::exchange(outage_, {}).empty();
    lock.unlock();
    if (was_announced) say("the broker is back");
}

}  // namespace cmq::client
