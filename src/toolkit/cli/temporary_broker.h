// cli/temporary_broker.h: `cmq with` runs a command against a temporary broker; this file lets that
// command find out whether the broker has ended for good.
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

/// Set for a temporary broker, which refuses a seed file that a lasting one would only warn of.
inline constexpr auto temporary_broker_variable = "_CMQ_TEMPORARY_BROKER";

/// Writes and locks a file that lists the comma-separated `endpoints` of the temporary broker of
/// `cmq with`. The broker counts as running while the returned descriptor is open.
Result<Descriptor> mark_temporary_broker(const std::filesystem::path& directory,
                                         const std::string& endpoints);

/// Returns a check (for client::Options::check_broker) that fails once the temporary broker of
/// `cmq with` has ended. The function is empty if `endpoints` do not belong to that broker.
std::function<Status()> temporary_broker_check(const std::string& endpoints);

}  // namespace cmq::cmd
