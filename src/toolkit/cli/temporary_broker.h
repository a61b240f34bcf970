// cli/temporary_broker.h: lets the commands under `cmq with` tell its end from a restart.
//
// `cmq with` lists its endpoints in a file in $CMQ_WITH, and locks that. The lock ends with the
// process, even if it is killed.
#pragma once

#include <filesystem>
#include <functional>
#include <string>

#include "base/descriptor.h"
#include "base/result.h"

namespace cmq::cmd {

/// The broker counts as running while the result is open. Commas separate the `endpoints`.
Result<Descriptor> mark_temporary_broker(const std::filesystem::path& directory,
                                         const std::string& endpoints);

/// Returns a client::Options::check_broker, which is empty if `endpoints` lead to another broker.
std::function<Status()> temporary_broker_check(const std::string& endpoints);

}  // namespace cmq::cmd
