#include "expect/pointer_search.h"

#include <algorithm>
#include <iterator>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "cli/text.h"

namespace cmq::expect {

std::vector<PointerSearch> PointerSearch::for_each_of(std::span<const Condition> conditions) {
    std::vector<PointerSearch> all;
    for (const auto& one : conditions) {
        if (one.pointer().empty() || one.is_presence()) continue;
        auto exists = Condition::parse(one.pointer() + " exists");
        CMQ_CHECK(exists.has_value());
        all.push_back(PointerSearch(*std::move(exists)));
    }
    return all;
}

PointerSearch::PointerSearch(Condition exists)
    : exists_(std::move(exists)), wanted_keys_(pointer_keys(exists_.pointer())) {}

void PointerSearch::take(const Body& body) {
    if (is_found_) return;
    const auto& json = body.opened_for(exists_.pointer()).json();
    is_found_ = any_path(json, wanted_keys_, [this](const PathEnd& end) {
        if (!end.is_complete) note(end);
        return end.is_complete;
    });
    if (const auto* payload = body.payload(); payload && !exists_.fault_in(*payload))
        is_in_payload_ = true;
}

void PointerSearch::note(const PathEnd& end) {
    constexpr std::size_t shown_keys_max = 20, shown_key_bytes_max = 80;
    Reach reach{end.path.size(), Obstacle::plain_value};
    if (end.value.is_object())
        reach.second = end.is_empty ? Obstacle::empty_list : Obstacle::object;
    if (end.value.is_array())
        reach.second = end.value.empty() ? Obstacle::empty_list : Obstacle::list;
    if (furthest_ && reach < *furthest_) return;
    if (reach != furthest_) keys_.clear();
    furthest_ = reach;
    if (!end.value.is_object()) return;
    for (const auto& member : end.value.items()) {
        keys_.insert(printable(member.key().substr(0, shown_key_bytes_max)));
        if (keys_.size() > shown_keys_max) keys_.erase(std::prev(keys_.end()));
    }
}

/// Returns the pointer that was probably meant, if there is a sign of one.
std::optional<std::string> PointerSearch::meant() const {
    if (is_in_payload_) return "/Message" + exists_.pointer();
    if (auto pointer = without_brackets(exists_.pointer())) return pointer;
    if (!furthest_ || furthest_->second != Obstacle::list) return {};
    auto keys = wanted_keys_;
    const auto next = keys.begin() + static_cast<std::ptrdiff_t>(furthest_->first);
    if (next->find_first_not_of("0123456789") == std::string::npos) return {};
    keys.emplace(next, wildcard);
    return pointer_of(keys);
}

std::optional<std::string> PointerSearch::warning(std::span<const Condition> conditions) const {
    if (is_found_ || !furthest_ || furthest_->second == Obstacle::empty_list) return {};
    const auto& pointer = exists_.pointer();
    const auto place = pointer_of(std::span(wanted_keys_).first(furthest_->first));
    const auto is_optional = [&](const Condition& one) {
        return one.is_exists() && one.pointer().size() > place.size() &&
               (pointer + '/').starts_with(one.pointer() + '/');
    };
    if (std::ranges::any_of(conditions, is_optional)) return {};
    auto text = "no message has " + pointer + ", so its condition had nothing to judge; at " +
                (place.empty() ? "the top level" : place) + ", the messages have ";
    if (keys_.empty())
        text += furthest_->second == Obstacle::list ? "a list" : "no keys";
    else
        text += "the keys " + cmd::joined(std::vector(keys_.begin(), keys_.end()), ", ");
    if (const auto other = meant()) return text + "; did you mean " + *other + '?';
    return text + "; if the field is optional, add the condition '" + exists_.text() + '\'';
}

}  // namespace cmq::expect
