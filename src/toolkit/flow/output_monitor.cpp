#include "flow/output_monitor.h"

#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <optional>
#include <utility>

#include "cli/interrupt.h"
#include "cli/output.h"

namespace cmq::cmd {
namespace {

class StandardOutputMonitor final : public OutputMonitor {
public:
    bool is_pipe() const override {
        struct stat about {};
        return ::fstat(STDOUT_FILENO, &about) == 0 &&
               (S_ISFIFO(about.st_mode) || S_ISSOCK(about.st_mode));
    }
    bool is_reader_gone() const override {
        pollfd watched{STDOUT_FILENO, 0, 0};
        return ::poll(&watched, 1, 0) > 0 && (watched.revents & POLLERR) != 0;
    }
    bool is_interrupted() const override { return Interrupt::is_noted(); }
    bool reader_goes_within(std::chrono::microseconds time) override {
        return cmd::reader_goes_within(time);
    }
    std::uint64_t printed_bytes() const override { return cmd::printed_bytes(); }
    std::uint64_t written_bytes() const override { return cmd::output_bytes(); }
    std::uint64_t unread_bytes() const override { return cmd::unread_bytes(); }
    void while_write_waits(std::function<void()> call) override {
        waiting_.emplace(std::move(call));
    }

private:
    std::optional<WhileOutputWaits> waiting_;
};

}  // namespace

std::unique_ptr<OutputMonitor> monitor_standard_output() {
    return std::make_unique<StandardOutputMonitor>();
}

}  // namespace cmq::cmd
