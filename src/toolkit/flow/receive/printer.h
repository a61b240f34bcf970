// flow/receive/printer.h: prints messages, and confirms each one once its bytes are consumed.
//
// A file or a terminal consumes bytes when they are written. A pipe holds them until its reader
// reads them, and drops them when that reader ends. ReaderWait decides how long to wait.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "cli/message_printer.h"
#include "flow/output_monitor.h"
#include "flow/receive/shell.h"

namespace cmq::cmd::receiving {

std::vector<std::string> message_keys();  // Returns the message fields that templates may use.

class Printer final : public Handler {
public:
    struct Options {
        Coding coding = Coding::none;
        bool awaits_reader = false;  // waits for stdout to be read, even at the risk of deadlock
    };

    /// `output` monitors the stream that `printer` writes to. The references must outlive this.
    Printer(Shell& shell, const Environment& environment, const Rules& rules, OutputMonitor& output,
            MessagePrinter printer, Options options);

    Answered::Answer start(Start task) override;
    void attend(const std::function<bool()>& has_task) override;
    Finished finish() override;

private:
    struct Unread {
        Key key;
        std::uint64_t end;  // the offset in the output at which the message ends
    };

    Result<bool> print(const client::Message& message);
    std::vector<Key> take_read(std::uint64_t bytes);
    void report(ReaderIs reader);

    Shell& shell_;
    Progress& progress_;
    const Rules& rules_;
    OutputMonitor& output_;
    const bool is_pipe_ = output_.is_pipe();
    MessagePrinter printer_;
    const Coding coding_;
    TimeLimit deadline_{rules_.deadline};
    ReaderWait reader_;
    ReaderIs reported_ = ReaderIs::reading;
    std::deque<Unread> unread_;  // printed messages still in the stdout pipe, oldest first
};

}  // namespace cmq::cmd::receiving
