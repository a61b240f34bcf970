// cmd/server/certificate.h: the names that `cmq certificate reissue` gave to a development broker.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "base/result.h"
#include "store/files.h"

namespace cmq::cmd {

/// A development broker issues its own certificates, and must put these names into each of them.
Result<std::vector<std::string>> reissued_names(store::Files& files,
                                                const std::filesystem::path& data);

}  // namespace cmq::cmd
