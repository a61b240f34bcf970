// flow/run/named_batch.h: decides which lines of `cmq run --ticket` have run already.
//
// Lines match jobs by what the job gets. Nothing in the file changes before the first job starts or
// the input has ended, so a wrong command line or a bad table costs no results.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "cli/text.h"
#include "flow/run/batch_file.h"
#include "flow/send/job_matcher.h"
#include "flow/send/outgoing.h"

namespace cmq::cmd {

/// Returns a random number, to which a batch adds the number of a job to make the job's id.
std::uint64_t new_id_base();

/// One thread at a time may use it, but any thread may use its file.
class NamedBatch {
public:
    /// `same_list` continues an unfinished batch, and refuses a list that differs.
    enum class Mode : std::uint8_t { same_list, resume, retry, rerun };
    struct Options {
        std::string name;  // as the user gave it
        std::filesystem::path path;
        Mode mode = Mode::same_list;
        std::string directory, command_digest, program;
        bool may_move = false;  // The batch belongs to no directory.
        /// Returns the part of a line that the command uses.
        std::function<std::string(const std::string&)> used_part;
    };
    struct Claim {
        std::uint64_t number = 0;
        bool is_done = false;  // The file has the job's result, so the job must not run.
    };

    /// errors  those of BatchFile::open; exists: the batch has ended, or is that of another
    ///         directory or command, and the mode does not allow that.
    static Result<NamedBatch> open(Options options);

    BatchFile& file() { return *file_; }
    bool is_new() const { return is_new_; }
    std::uint64_t id_base() const { return header_.id_base; }

    /// Finds or adds the job for the next line. errors  exists: the list differs.
    Result<Claim> claim(const OutgoingMessage& line);
    /// Records that the input and all its jobs have ended.
    /// errors  exists: with Mode::same_list, the list was shorter, or had nothing left to run.
    Status end();
    /// Returns what to tell the user about the jobs of earlier runs, once the input has ended.
    Result<Words> remarks();

private:
    NamedBatch(Options options, std::unique_ptr<BatchFile> file)
        : options_(std::move(options)), file_(std::move(file)) {}

    Status check_earlier() const;
    Status load_jobs();
    Status save_header();
    tl::unexpected<Error> refuse_old_results(const std::string& why) const;
    tl::unexpected<Error> refuse_other_list(const std::string& how) const;

    Options options_;
    std::unique_ptr<BatchFile> file_;
    BatchFile::Header header_;
    JobMatcher matcher_;
    std::uint64_t lines_ = 0, last_number_ = 0;
    bool is_new_ = false;
    bool has_changed_ = false;  // This command has written the header.
};

}  // namespace cmq::cmd
