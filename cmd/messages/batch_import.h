// cmd/messages/batch_import.h: takes over the batches that `cmq run` of 0.8.0 stored in a broker.
#pragma once

#include <filesystem>
#include <string>

#include "base/result.h"
#include "cli/cli.h"

namespace cmq::cmd {

/// Returns the file of the batch `name` in `directory`.
std::filesystem::path batch_path(const std::filesystem::path& directory, const std::string& name);

/// Copies the ticket of each queue run-* of the configured broker into `directory`, unless the
/// batch `wanted` has a file there. It overwrites no file, and asks each broker only once, so that
/// later commands never wait for one. A stopped development broker is started for that, and stopped
/// again. errors  those of the broker and of BatchFile; exists: a worker holds a job of `wanted`.
Status import_batches(Context& context, const std::filesystem::path& directory,
                      const std::string& wanted);

}  // namespace cmq::cmd
