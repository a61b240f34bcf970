// cli/temporary_broker.h: tells commands run by `cmq with` whether its broker has ended for good.
//
// `cmq with` lists its endpoints in a file in $CMQ_WITH, and locks that file. The lock ends with
// the process, even if it is killed.
#pragma once

#include <filesystem>
#include <functional>
#include <string>

#include "base/descriptor.h"
#include "base/result.h"

namespace cmq::cmd {

/// Writes and locks the file that lists the comma-separated `endpoints` of `cmq with`. The broker
/// counts as running while the returned descriptor is open.
Result<Descriptor> mark_temporary_broker(const std::filesystem::path& directory,
                                         const std::string& endpoints);

/// Returns a function for client::Options::check_broker that fails once `cmq with` has ended. The
/// function is empty if `endpoints` do not lead to the broker of `cmq with`.
std::function<Status()> temporary_broker_check(const std::string& endpoints);

}  // namespace cmq::cmd
