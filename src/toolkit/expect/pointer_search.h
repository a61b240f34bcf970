// expect/pointer_search.h: notices a condition whose pointer no message has. A misspelled field
// matches nothing, so `cmq expect --none` would pass whatever the messages say.
#pragma once

#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "match/condition.h"

namespace cmq::expect {

/// Looks for the pointer of one condition in each message, until one has it.
class PointerSearch {
public:
    /// Returns a search for each of `conditions` that compares the value at a pointer.
    static std::vector<PointerSearch> for_each_of(std::span<const Condition> conditions);

    void take(const Body& body);
    /// Returns a warning if the condition had nothing to judge in the messages so far. `conditions`
    /// are those of its expectation, where `exists` marks a field as optional.
    std::optional<std::string> warning(std::span<const Condition> conditions) const;

private:
    /// What a message has at the place where the pointer stops. A later value tells more: an empty
    /// list explains the absence only if no other message has elements there.
    enum class Obstacle { plain_value, empty_list, object, list };
    /// How many keys of the pointer a message has, and what comes then.
    using Reach = std::pair<std::size_t, Obstacle>;

    explicit PointerSearch(Condition exists);
    void note(const PathEnd& end);
    std::optional<std::string> meant() const;

    Condition exists_;  // POINTER exists
    std::vector<std::string> wanted_keys_;
    bool is_found_ = false, is_in_payload_ = false;
    std::optional<Reach> furthest_;
    std::set<std::string> keys_;  // some of the keys that the messages have at `furthest_`
};

}  // namespace cmq::expect
