// launch/ready_file.h: files by which other programs learn that a command is ready.
#pragma once

#include <filesystem>
#include <functional>
#include <string>
#include "base/result.h"
#include "store/files.h"

namespace cmq::cmd {

/// Called while a write waits for a pipe to get a reader. Sleeps briefly; returns false to give up.
using GoesOn = std::function<bool()>;

/// Writes `file` atomically, so that a program that waits for it sees the whole text. An existing
/// pipe or terminal is written to directly.
Status write_for_waiting(store::Files& files, const std::filesystem::path& file,
                         const std::string& text, const GoesOn& goes_on);

}  // namespace cmq::cmd
