// flow/receive/stage_output.h: the messages that a job's output becomes in the next queue of a
// pipeline.
//
// A run that is repeated after a crash gives the same deduplication ids, unless its output differs.
// A run after a rewind gives others, even within the same second.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "base/result.h"
#include "client/client.h"
#include "flow/jobs/job.h"

namespace cmq::cmd {

class StageOutput {
public:
    /// What one request sends.
    struct Part {
        std::span<const std::string> bodies;
        client::SendOptions options;
    };

    /// `job` is from `queue`, and has printed `output`.
    StageOutput(const std::string& queue, const client::Message& job, const std::string& output,
                const JobRules& rules);

    /// Returns the whole output, or its lines that are not blank. An empty output gives none.
    const std::vector<std::string>& bodies() const { return bodies_; }
    /// Fails with `invalid` if a message would have more than `bytes_max`.
    Status check_sizes(std::int64_t bytes_max) const;
    /// Returns the part that begins with body `first`, from 0, and has at most `count_max` bodies.
    Part part_from(std::size_t first, std::int64_t count_max) const;

private:
    std::vector<std::string> bodies_;
    client::SendOptions options_;  // Its deduplication id is that of the whole output.
};

}  // namespace cmq::cmd
