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
    explicit PointerSearch(Condition exists) : exists_(std::move(exists)) {}

    Condition exists_;  // POINTER exists
    bool is_found_ = false, has_met_empty_list_ = false, is_in_payload_ = false;
    std::optional<std::string> place_;  // the longest start of the pointer that a message had
    std::set<std::string> keys_;        // some of the keys that the messages have there
};

}  // namespace cmq::expect
