// cmd/backup.h: what backup, verify and repair share.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "broker/rows/record.h"
#include "store/files.h"

namespace cmq::cmd {

/// The latest backup in `directory` that is not later than `until`, or `directory` if it is one.
/// errors  not_found.
Result<std::filesystem::path> backup_in(store::Files& files, const std::filesystem::path& directory,
                                        Stamp until);

/// "7 to 9, 12". `messages` rise.
std::string ranges(const std::vector<broker::MessageId>& messages);

}  // namespace cmq::cmd
