// expect/check_command.h: the shell command of `cmq expect --check`, and the messages that it gets.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/descriptor.h"
#include "base/result.h"
#include "client/messages.h"

namespace cmq::cmd {

/// Collects messages in a temporary file, in the format of `cmq export`, and then gives them to a
/// command.
class CheckCommand {
public:
    /// Appends a message, unless one with this Arrival::number was added before. `now` is the
    /// broker's time. Fails with `disk_full` or `io`.
    Status add(std::size_t number, const client::PeekedMessage& message, Stamp now);

    /// Runs `command` in a shell, with the messages on its standard input. Calls `goes_on` at least
    /// every 50 ms, and stops the command if that returns false.
    /// returns  indented lines that say why the check failed; empty if it passed.
    /// errors   disk_full, io, invalid: the messages could not be kept or read, or the shell could
    ///          not be started.
    Result<std::string> run(const std::string& command, const std::function<bool()>& goes_on);

private:
    Status flush();

    Descriptor file_;
    std::string unwritten_;
    std::vector<bool> added_;  // by number
    std::uint64_t messages_ = 0;
};

}  // namespace cmq::cmd
