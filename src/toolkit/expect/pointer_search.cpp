#include "expect/pointer_search.h"

#include <algorithm>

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

void PointerSearch::take(const Body& body) {
    is_found_ = is_found_ || !exists_.fault_in(body);
    if (is_found_) return;
    if (const auto* payload = body.payload(); payload && !exists_.fault_in(*payload))
        is_in_payload_ = true;
    const auto end = exists_.dead_end_in(body);
    if (!end) {
        has_met_empty_list_ = true;
        return;
    }
    if (!place_ || end->place.size() > place_->size()) {
        place_ = end->place;
        keys_.clear();
    }
    for (const auto& key : end->keys)
        if (end->place == *place_ && keys_.size() < Condition::DeadEnd::keys_max) keys_.insert(key);
}

std::optional<std::string> PointerSearch::warning(std::span<const Condition> conditions) const {
    if (is_found_ || !place_) return {};
    const auto& pointer = exists_.pointer();
    // An empty list explains the absence, unless another message had elements without the field.
    const auto last_star = (pointer + '/').rfind("/*/");
    if (has_met_empty_list_ && (last_star == std::string::npos || place_->size() <= last_star))
        return {};
    const auto is_optional = [&, reached = place_->size()](const Condition& one) {
        return one.is_exists() && one.pointer().size() > reached &&
               (pointer + '/').starts_with(one.pointer() + '/');
    };
    if (std::ranges::any_of(conditions, is_optional)) return {};
    auto text = "no message has " + pointer + ", so its condition had nothing to judge; at " +
                (place_->empty() ? "the top level" : *place_) + ", the messages have ";
    text += keys_.empty()
                ? "no keys"
                : "the keys " + cmd::joined(std::vector(keys_.begin(), keys_.end()), ", ");
    if (const auto meant = is_in_payload_ ? "/Message" + pointer : without_brackets(pointer))
        return text + "; did you mean " + *meant + '?';
    return text + "; if the field is optional, add the condition '" + exists_.text() + '\'';
}

}  // namespace cmq::expect
