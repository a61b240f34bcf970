// Runs all tests. The end names what failed, for those who see only the end of a log; its last line
// counts: "123 passed, 0 failed", and then ", 4 skipped" if any were (support/needs.h).

#define DOCTEST_CONFIG_IMPLEMENT
#include <doctest/doctest.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <mutex>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>

#include "log/orderings.h"
#include "tests/support/needs.h"

namespace {

using cmq::support::skip_prefix;

bool may_skip(std::string_view why) {
    if (!why.starts_with(cmq::support::need_prefix)) return true;
    const char* given = std::getenv("TEST_SKIP");
    return !given || std::string_view(given) != "never";
}

/// doctest cannot skip a case that has begun. So a skip is a failure to it, and is recounted here.
struct Count final : doctest::IReporter {
    explicit Count(const doctest::ContextOptions&) {}

    static unsigned passed, failed, skipped;
    static std::ostringstream failures, skips;

    void test_run_end(const doctest::TestRunStats& stats) override {
        failed = stats.numTestCasesFailed - skipped;
        passed = stats.numTestCasesPassingFilters - failed - skipped;
    }

    void test_case_start(const doctest::TestCaseData& data) override {
        name = data.m_name;
        std::cout << "started: " << name << std::endl;  // run.py names the case if it never ends
    }
    void test_case_end(const doctest::CurrentTestCaseStats&) override {
        if (!missing.empty() && told != name) {
            ++skipped;
            skips << "skipped: " << name << ": " << missing << '\n';
        }
        missing.clear();
        is_skipping = false;
    }
    void test_case_reenter(const doctest::TestCaseData&) override { is_skipping = false; }
    void test_case_exception(const doctest::TestCaseException& thrown) override {
        tell(thrown.error_string.c_str());
    }
    void log_assert(const doctest::AssertData& data) override {
        if (data.m_failed) tell(data.m_decomp.c_str(), data.m_file, data.m_line);
    }
    void log_message(const doctest::MessageData& data) override {
        const bool fails = !(data.m_severity & doctest::assertType::is_warn);
        const std::string_view text = data.m_string.c_str();
        if (fails && text.starts_with(skip_prefix) && may_skip(text.substr(skip_prefix.size())))
            skip(text.substr(skip_prefix.size()));
        if (fails) tell(data.m_string.c_str(), data.m_file, data.m_line);
    }

    void report_query(const doctest::QueryData&) override {}
    void test_run_start() override {}
    void subcase_start(const doctest::SubcaseSignature&) override {}
    void subcase_end() override {}
    void test_case_skipped(const doctest::TestCaseData&) override {}

private:
    void skip(std::string_view what) {
        const std::lock_guard lock(mutex);
        if (missing.empty()) missing = what.substr(0, what.find('\n'));
        is_skipping = true;
    }

    /// Tests assert in several threads.
    void tell(const char* what, const char* file = "", int line = 0) {
        const std::lock_guard lock(mutex);
        if (is_skipping) return;  // this follows from the skip; an earlier failure counts
        if (std::exchange(told, name) != name) failures << "failed: " << name << '\n';
        failures << "  " << file << ':' << line << ": " << what << '\n';
        for (int at = 0; at < get_num_active_contexts(); ++at) {  // of INFO and CHECK_MESSAGE
            std::ostringstream context;
            get_active_contexts()[at]->stringify(&context);
            failures << "    " << context.view().substr(0, context_bytes) << '\n';
        }
    }

    static constexpr std::size_t context_bytes = 400;
    std::mutex mutex;
    const char *name = "", *told = "";
    std::string missing;       // why this case is skipped
    bool is_skipping = false;  // until its next subcase
};
unsigned Count::passed = 0, Count::failed = 0, Count::skipped = 0;
std::ostringstream Count::failures, Count::skips;

REGISTER_LISTENER("count", 0, Count);

/// Desktops give their users the umask 002, whose directories the broker refuses, and a soft limit
/// of 1,024 open files, which is less than the tests of many connections take.
void set_up_process() {
    ::umask(022);
    constexpr rlim_t files_wanted = 20'000;
    rlimit files{};
    if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return;
    files.rlim_cur = std::max(files.rlim_cur, std::min(files.rlim_max, files_wanted));
    ::setrlimit(RLIMIT_NOFILE, &files);  // a test that gets too few says so itself
}

}  // namespace

int main(int argc, char** argv) {
    set_up_process();
    cmq::log::checks_orderings = true;
    doctest::Context context(argc, argv);
    const int status = context.run();
    if (context.shouldExit()) return status;
    std::cout << Count::skips.str() << Count::failures.str() << Count::passed << " passed, "
              << Count::failed << " failed";
    if (Count::skipped > 0) std::cout << ", " << Count::skipped << " skipped";
    std::cout << std::endl;
    if (Count::passed + Count::failed + Count::skipped == 0) {
        std::cerr << "no test case was selected" << std::endl;
        return EXIT_FAILURE;
    }
    return Count::failed > 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}
