// launch/ready_file.h: files by which other programs learn that a command is ready.
#pragma once

#include <filesystem>
#include <functional>
#include <string>
#include "base/result.h"
#include "store/files.h"

namespace cmq::cmd {

/// Called again and again while a pipe has no reader: waits a moment. False: give up writing.
using GoesOn = std::function<bool()>;

/// Writes a file that programs wait for: it appears with all its text. An existing pipe or terminal
/// is written to directly.
Status write_for_waiting(store::Files& files, const std::filesystem::path& file,
                         const std::string& text, const GoesOn& goes_on);

}  // namespace cmq::cmd
