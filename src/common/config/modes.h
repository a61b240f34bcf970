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

/// Finds out whether chmod works, on a temporary file in the directory `path` or beside the file.
Modes probe_modes(const std::filesystem::path& path);

/// Returns "run: chmod MODE PATH", or what to do where that has no effect.
std::string chmod_advice(std::string_view mode, const std::filesystem::path& path);

}  // namespace cmq::config
