// config/modes.h: what to tell a user whose file has the wrong mode.
//
// Some file systems take all modes from the options of the mount: FAT, SMB, and the folders that a
// host shares with WSL or a virtual machine. There chmod succeeds and changes nothing.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>

namespace cmq::config {

enum class Modes { kept, ignored, unknown };  // whether a file system honours chmod

/// Tests whether chmod has any effect, using a temporary file in `path` (a directory) or beside it.
Modes probe_modes(const std::filesystem::path& path);

/// Returns "run: chmod MODE PATH", or other advice if the file system ignores chmod.
std::string chmod_advice(std::string_view mode, const std::filesystem::path& path);

}  // namespace cmq::config
