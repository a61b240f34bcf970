#include "tests/simulation/tracks.h"

#include <algorithm>
#include <set>

namespace cmq::simulation {
namespace {

using broker::Happening;

bool same(const broker::TrackEvent& a, const broker::TrackEvent& b) {
    return std::tie(a.what, a.space, a.queue, a.id, a.at, a.detail) ==
           std::tie(b.what, b.space, b.queue, b.id, b.at, b.detail);
}

bool is_end(Happening what) { return what == Happening::deleted || what == Happening::cancelled; }

bool gives_back(Happening what) {
    return what == Happening::released || what == Happening::unheard || what == Happening::lapsed;
}

}  // namespace

void Tracks::add(const std::vector<broker::TrackLine>& lines) {
    for (const auto& line : lines) {
        const auto [known, is_new] = events_.try_emplace({line.index, line.number}, line.event);
        if (!is_new && !same(known->second, line.event) && !problem_)
            problem_ = "replicas differ in the track of message " +
                       std::to_string(line.event.id.value) + " at index " +
                       std::to_string(line.index);
    }
}

std::optional<std::string> Tracks::verdict(const std::vector<broker::MessageId>& ended) const {
    std::map<broker::MessageId, Happening> last;
    std::set<broker::MessageId> of_sqs;  // whose lease can still be released after it has ended
    for (const auto& [place, event] : events_) {
        const auto [known, is_first] = last.try_emplace(event.id, event.what);
        const auto before = std::exchange(known->second, event.what);
        const auto say = [&](const char* what) {
            return "the track of message " + std::to_string(event.id.value) + ", at index " +
                   std::to_string(place.first) + ": " + what;
        };
        if (is_first != (event.what == Happening::sent)) return say("it was sent first, and once");
        if (is_first) continue;
        if (is_end(before)) return say("it goes on after its end");
        const bool is_out = before == Happening::received || before == Happening::extended;
        if (is_out && event.what == Happening::received) return say("it was received by two");
        const bool is_late = event.what == Happening::released && of_sqs.contains(event.id) &&
                             (before == Happening::lapsed || before == Happening::released);
        if (!is_out && !is_late && gives_back(event.what)) return say("nobody had it");
        if (event.what == Happening::received && event.caller == "SQS") of_sqs.insert(event.id);
    }
    for (const auto id : ended)
        if (const auto known = last.find(id); known == last.end() || !is_end(known->second))
            return "message " + std::to_string(id.value) + " ended, but its track goes on";
    return {};
}

}  // namespace cmq::simulation
