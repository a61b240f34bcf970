// The argument with which a list of queues or topics is narrowed.
#pragma once

#include <fnmatch.h>

#include <string>

#include "base/text.h"

namespace cmq::cmd {

/// A part of a name, or a shell pattern for the whole name. No name can contain a wildcard.
struct NameSearch {
    std::string text{};

    /// Returns a text that every matching name contains, for the broker's search.
    [[nodiscard]] std::string literal() const { return text.substr(0, text.find_first_of("*?[")); }

    /// Returns whether to list a name that the broker has found for `literal()`.
    [[nodiscard]] bool keeps(const std::string& name) const {
        return literal() == text || ::fnmatch(lower(text).c_str(), lower(name).c_str(), 0) == 0;
    }
};

}  // namespace cmq::cmd
