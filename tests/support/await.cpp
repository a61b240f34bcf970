#include "tests/support/await.h"

#include <doctest/doctest.h>

#include <exception>
#include <functional>
#include <string>

namespace cmq::support {

bool check_eventually(const std::string& what, const std::function<bool()>& holds,
                      const AwaitOptions& options) {
    try {
        await(what, holds, options);
        return true;
    } catch (const std::exception& error) {
        FAIL_CHECK(std::string(error.what()));
        return false;
    }
}

}  // namespace cmq::support
