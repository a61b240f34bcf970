// broker/codec.h: commands as bytes. Logs keep them for ever, so a layout never changes: a new one
// has a new version (api/format_version.h), which is the first byte.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "broker/command.h"

namespace cmq::broker {

/// Appends `command` to `out`.
void encode(const Command& command, std::string& out);

/// All of `bytes` as one command, which points into them.
/// errors  corrupt: not what encode writes; exists: of a version that this program does not know.
Result<Command> decode(std::string_view bytes);

/// Decodes one command after the other into the same memory.
class CommandReader {
public:
    /// Replaces `command()`, which is unspecified after an error. errors  as decode.
    Status read(std::string_view bytes);
    Command& command() { return command_; }

private:
    Status read_bare(std::string_view bytes);
    Status read_action(Decoder& in, FormatVersion version);

    Command command_;
    std::vector<std::string_view> spare_bodies_;
    std::vector<std::uint64_t> spare_handles_;
};

/// Returns `command` with only `count` of its bodies, from `first` on, and without its caller,
/// dedupId and stream: so a repetition would not be recognised.
Command with_bodies(Command command, std::size_t first, std::size_t count);

/// The version that has to be in force before the command in `bytes` may be written.
FormatVersion version_of(std::string_view bytes);

FormatVersion version_of(const Action& action);

/// Returns Command::space of the command in `bytes`, without decoding the rest.
Namespace namespace_in(std::string_view bytes);

/// Returns whether the command in `bytes` is a Publish, without decoding it.
bool is_publish(std::string_view bytes);

/// Properties of a message from its block in the log (Publish::block); an empty block has none.
/// errors  corrupt.
Result<Properties> decode_properties(std::string_view block);

}  // namespace cmq::broker
