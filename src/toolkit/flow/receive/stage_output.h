// flow/receive/stage_output.h: the messages that a job's output becomes in the next queue of a
// pipeline.
//
// A run that is repeated after a crash gives the same deduplication ids, unless its output differs.
// A run after a rewind gives others, even within the same second.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "client/client.h"
#include "flow/jobs/job.h"

namespace cmq::cmd {

class StageOutput {
public:
    /// What one request sends.
    struct Part {
        std::vector<std::string> bodies;
        client::SendOptions options;
    };

    /// `job` is from `queue`, and has printed `output`, which must outlive this object. The bodies
    /// are the whole output, or its lines that are not blank. An empty output gives none.
    StageOutput(const std::string& queue, const client::Message& job, const std::string& output,
                const JobRules& rules);

    /// Fails with `invalid` if a line is not text, or its message would have more than `bytes_max`.
    Status check_lines(std::int64_t bytes_max) const;
    bool has_more() const { return !next_.empty(); }
    /// Returns the next part, which has from one to `count_max` bodies.
    Part take_part(std::int64_t count_max);

private:
    // Lines are split off as they are sent, since millions of short strings take much memory.
    std::string_view lines_, rest_;  // all lines, and those after `next_`
    std::string next_;               // the next body; empty: none is left
    std::size_t taken_ = 0;          // how many bodies the parts so far have had
    client::SendOptions options_;    // Its deduplication id is that of the whole output.
};

}  // namespace cmq::cmd
