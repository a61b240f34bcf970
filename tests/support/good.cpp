#include "tests/support/good.h"

#include <doctest/doctest.h>

#include "tests/support/file_broker.h"

namespace cmq::support {

Outcome good(Outcome outcome) {
    REQUIRE_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
    return outcome;
}

Outcome good(const std::vector<std::string>& words, const std::string& input,
             std::source_location caller) {
    return good(broker(caller).cmq(words, input));
}

}  // namespace cmq::support
