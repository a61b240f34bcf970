// Runs all tests. The end names what failed, for those who see only the end of a log; its last line
// counts: "123 passed, 0 failed".

#define DOCTEST_CONFIG_IMPLEMENT
#include <doctest/doctest.h>

#include <iostream>
#include <mutex>
#include <sstream>
#include <utility>

namespace {

struct Count final : doctest::IReporter {
    explicit Count(const doctest::ContextOptions&) {}

    static unsigned passed, failed;
    static std::ostringstream failures;

    void test_run_end(const doctest::TestRunStats& stats) override {
        failed = stats.numTestCasesFailed;
        passed = stats.numTestCasesPassingFilters - failed;
    }

    void test_case_start(const doctest::TestCaseData& data) override { name = data.m_name; }
    void test_case_end(const doctest::CurrentTestCaseStats&) override {}
    void test_case_reenter(const doctest::TestCaseData&) override {}
    void test_case_exception(const doctest::TestCaseException& thrown) override {
        tell(thrown.error_string.c_str());
    }
    void log_assert(const doctest::AssertData& data) override {
        if (data.m_failed) tell(data.m_decomp.c_str(), data.m_file, data.m_line);
    }
    void log_message(const doctest::MessageData& data) override {
        const bool fails = !(data.m_severity & doctest::assertType::is_warn);
        if (fails) tell(data.m_string.c_str(), data.m_file, data.m_line);
    }

    void report_query(const doctest::QueryData&) override {}
    void test_run_start() override {}
    void subcase_start(const doctest::SubcaseSignature&) override {}
    void subcase_end() override {}
    void test_case_skipped(const doctest::TestCaseData&) override {}

private:
    /// Tests assert in several threads.
    void tell(const char* what, const char* file = "", int line = 0) {
        const std::lock_guard lock(mutex);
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
};
unsigned Count::passed = 0, Count::failed = 0;
std::ostringstream Count::failures;

REGISTER_LISTENER("count", 0, Count);

}  // namespace

int main(int argc, char** argv) {
    doctest::Context context(argc, argv);
    const int status = context.run();
    if (!context.shouldExit())
        std::cout << Count::failures.str() << Count::passed << " passed, " << Count::failed
                  << " failed" << std::endl;
    return status;
}
