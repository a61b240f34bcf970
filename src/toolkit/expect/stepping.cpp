#include "expect/stepping.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/text.h"
#include "cli/print.h"
#include "config/values.h"
#include "flow/environment.h"

namespace cmq::cmd {
namespace {

std::string activity_phrase(const broker::ActivityItem& item) {
    using Kind = broker::ActivityKind;
    const auto number = std::to_string(item.messages);
    const auto messages = counted(item.messages, "message");
    const auto time = [&item](const char* words) {
        return item.due_in ? words + rounded_duration(*item.due_in) : std::string();
    };
    switch (item.kind) {
        case Kind::in_flight:
            return messages + " in flight";
        case Kind::pushing:
            return messages + " being pushed";
        case Kind::receiving:
            return messages + " about to be received";
        case Kind::crossing:
            return messages + " on the way to " + item.target;
        case Kind::firing:
            return "work is starting";
        case Kind::splitting:
            return "its shard is being split or recovered";
        case Kind::retry:
            return item.messages == 1 ? "1 retry" + time(" in ")
                                      : number + " retries" + time(", the first in ");
        case Kind::delayed:
            return messages + " delayed" + time(item.messages == 1 ? " for " : ", the first for ");
        case Kind::schedule:
            return "next run" + time(" in ");
        case Kind::pause:
            return messages + " paused" + time(" for ");
        case Kind::rate:
            return messages + " held by the rate" + time(", next permit in ");
        case Kind::blocked:
            return messages + " blocked by earlier ones";
        case Kind::no_room:
            return messages + " waiting for " + item.target + ", which is full or missing";
        case Kind::ready:
            return messages + " ready, no consumer";
        case Kind::expiry:  // The same messages have another item.
            break;
    }
    return {};
}

}  // namespace

std::string rounded_duration(std::chrono::milliseconds time) {
    if (time > std::chrono::seconds{1}) time = std::chrono::round<std::chrono::seconds>(time);
    return config::format_duration(time);
}

std::string describe_activity(const broker::Activity& activity) {
    constexpr std::size_t named_max = 10;
    std::string text;
    std::size_t count = 0;
    for (const auto& item : activity.items) {
        const auto phrase = activity_phrase(item);
        if (phrase.empty() || ++count > named_max) continue;
        text.append(count > 1 ? "; " : "").append(item.name).append(": ").append(phrase);
    }
    if (count > named_max) text += "; and " + std::to_string(count - named_max) + " more";
    if (count > 0 && activity.is_frozen) text += "; the clock is frozen";
    return printable(text);
}

Result<broker::Activity> await_idle(client::Client& client, std::ostream& notices,
                                    bool checks_once) {
    constexpr std::chrono::milliseconds shortest{1}, longest{100}, notice_after{10'000};
    const auto begun = std::chrono::steady_clock::now();
    std::string busy;
    for (bool has_told = false;;) {
        auto activity = client.admin().activity();
        if (!activity && activity.error().code == Code::timed_out && !busy.empty())
            return fail(Code::timed_out, "the broker is still busy: " + busy);
        if (!activity || activity->is_idle()) return activity;
        std::erase_if(activity->items, [](const auto& item) { return !item.is_work(); });
        busy = describe_activity(*activity);
        if (checks_once) return fail(Code::timed_out, "the broker is busy: " + busy);
        const auto waited = std::chrono::steady_clock::now() - begun;
        if (waited > notice_after && !std::exchange(has_told, true))
            notices << "cmq: waiting for " << busy << '\n' << std::flush;
        system_scheduler().pause(std::clamp(
            std::chrono::floor<std::chrono::milliseconds>(waited / 4), shortest, longest));
    }
}

std::chrono::milliseconds next_step(const broker::Activity& activity,
                                    std::chrono::milliseconds most) {
    for (const auto& item : activity.items) most = std::min(most, item.due_in.value_or(most));
    return most;
}

}  // namespace cmq::cmd
