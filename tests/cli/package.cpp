// What the binary needs of the system that it is copied to.
#include <doctest/doctest.h>

#include <regex>
#include <set>

#include "tests/support/process.h"
#include "tests/support/sanitized.h"

using namespace cmq::support;

namespace {

std::string output_of(const std::vector<std::string>& words) {
    const auto outcome = run(words);
    REQUIRE_MESSAGE(outcome.status == 0, outcome.err);
    return outcome.out;
}

std::set<std::string> found(const std::string& text, const std::regex& wanted) {
    std::set<std::string> all;
    for (std::sregex_iterator at(text.begin(), text.end(), wanted), end; at != end; ++at)
        all.insert((*at)[1]);
    return all;
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("the binary needs glibc 2.35 or newer, and no other library" *
              doctest::skip(is_sanitized)) {
        const auto libraries = found(output_of({"/usr/bin/objdump", "-p", cmq_binary()}),
                                     std::regex("NEEDED +([^ \n]+)"));
        for (const auto& library : libraries)
            CHECK_MESSAGE(
                std::regex_match(library, std::regex("(libc|libm|ld-linux.*)\\.so\\.[0-9]")),
                library);
        const auto versions = found(output_of({"/usr/bin/objdump", "-T", cmq_binary()}),
                                    std::regex("GLIBC_2\\.([0-9]+)"));
        REQUIRE(!versions.empty());
        for (const auto& minor : versions) CHECK(std::stoi(minor) <= 35);
    }
}
