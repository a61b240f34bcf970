// cli/output.h: the standard output, as a stream on which a signal ends a write. Otherwise a reader
// that does not read would block the command for ever.
#pragma once

#include <sys/types.h>

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <streambuf>
#include <string>
#include <string_view>

namespace cmq::cmd {

/// Waits for `time`. Returns true, and early, if the reader of the standard output has gone.
bool reader_goes_within(std::chrono::microseconds time);

/// Bytes printed to the standard output so far; those of them that were written; and those that its
/// reader has not read yet.
std::uint64_t printed_bytes();
std::uint64_t output_bytes();
std::uint64_t unread_bytes();

/// Calls write(2). Use it for all that may go to the standard output: a write that waits on a
/// socket takes the error by which `unread_bytes` knows that the reader left bytes behind.
ssize_t write_some(int descriptor, std::string_view bytes);

/// Writes `line` to the controlling terminal, if standard error is a pipe that has unread bytes.
void say_on_terminal_if_unheard(const std::string& line);

/// While this exists, `call` runs every 100 ms that a write waits for the reader, on the same
/// thread. If it returns false, the write fails with ETIMEDOUT. One at a time.
class WhileOutputWaits {
public:
    explicit WhileOutputWaits(std::function<bool()> call);
    WhileOutputWaits(const WhileOutputWaits&) = delete;
    WhileOutputWaits& operator=(const WhileOutputWaits&) = delete;
    ~WhileOutputWaits();
};

class Output : public std::streambuf {
public:
    explicit Output(int descriptor);
    Output(const Output&) = delete;
    Output& operator=(const Output&) = delete;
    ~Output() override;

    std::size_t buffered() const { return static_cast<std::size_t>(pptr() - pbase()); }

protected:
    int overflow(int letter) override;
    int sync() override;

private:
    bool write();
    bool await_room();

    const int descriptor_;
    const bool may_block_;                                      // not a file
    std::optional<std::chrono::steady_clock::time_point> end_;  // after a signal
    std::array<char, 1u << 16> buffer_;
};

}  // namespace cmq::cmd
