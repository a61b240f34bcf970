// flow/jobs/job_log.h: the file of --log, which gets a JSON line for each message of each run.
#pragma once

#include <filesystem>
#include <span>
#include <string>

#include "base/descriptor.h"
#include "base/result.h"
#include "flow/jobs/job.h"

namespace cmq::cmd {

/// Opens `file` for appending. Returns a closed descriptor if the path is empty. Fails with `io`.
Result<Descriptor> open_job_log(const std::filesystem::path& file);

/// Appends the lines for a run that began at `started`, unless `log` is negative. That takes one
/// write, so that several workers can share the file. Fails with `io`.
Status write_job_log(int log, const JobOptions& options, std::span<const client::Message> messages,
                     const JobRun& run, Stamp started);

}  // namespace cmq::cmd
