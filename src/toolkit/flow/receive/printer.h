// flow/receive/printer.h: prints received messages, and tells the consumer when each may be deleted
// from the queue. For a file or a terminal, that is once the message is written. For a pipe, it is
// once the process at the other end has read it, because unread bytes are lost if that one exits.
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
        ReaderWait::Mode reader = ReaderWait::Mode::always;
        std::function<void(const client::Message&)> before_print{};  // optional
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
    const std::function<void(const client::Message&)> before_print_;
    TimeLimit deadline_{rules_.deadline};
    ReaderWait reader_;
    ReaderIs reported_ = ReaderIs::reading;
    std::deque<Unread> unread_;  // printed messages still in the stdout pipe, oldest first
};

}  // namespace cmq::cmd::receiving
