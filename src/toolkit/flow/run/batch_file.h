// flow/run/batch_file.h: the SQLite file in which `cmq run --ticket` records its jobs.
//
// A job gets its row when it starts, so that its number survives a crash. Its result and its whole
// output are then committed together, with the job's only sync. Which jobs to run is decided in
// flow/run/named_batch.h.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/results.h"
#include "base/clock.h"
#include "base/descriptor.h"
#include "base/result.h"
#include "client/messages.h"
#include "flow/run/spool.h"
#include "store/database.h"

namespace cmq::cmd {

/// Thread-safe. Errors are those of store::Database, and name the file.
class BatchFile {
public:
    struct Header {
        /// These three are empty in a batch that was imported from a broker, and has not run since.
        std::string directory{}, command_digest{}, program{};
        std::uint64_t id_base = 0;  // A job's id is this plus its number.
        bool has_ended = false;     // The last run has finished all jobs of its input.
        Stamp changed{};
    };
    struct Job {
        std::uint64_t number = 0;
        broker::JobState state = broker::JobState::begun;
        std::string_view body{};
        /// The encoded attributes and whatever else the job gets; nothing: they are not known.
        std::optional<std::string_view> properties{};
    };
    /// A result without its output, which is in the pieces from `first_piece` up to `end_piece`.
    struct Stored {
        client::JobResult result{};
        std::int64_t first_piece = 0, end_piece = 0;
    };
    enum class Sync : std::uint8_t { now, later };

    /// Creates the file if it is missing, and locks it until this object is destroyed.
    /// errors  exists: another process has the lock, or a newer release wrote the file; invalid:
    ///         the file is something else; io: it cannot be written or locked.
    static Result<std::unique_ptr<BatchFile>> open(const std::filesystem::path& path);

    Result<std::optional<Header>> header();  // Returns nothing if no batch has begun here.
    /// Also syncs all earlier changes.
    Status set_header(const Header& header);
    /// Deletes the batch, and frees its room on the disk.
    Status clear();

    /// Calls `take` for each job. The views last for that call, which must not use this object.
    Status each_job(const std::function<void(const Job&)>& take);
    /// Adds `job`, or replaces the job of that number with its result and output. Does not sync.
    Status put(const Job& job);
    /// Adds the result and the output to a job that `put` has stored.
    Status finish(const client::JobResult& result, const Spool& output, Sync sync);

    Result<std::string> body_of(std::uint64_t job);
    Result<Stored> result_of(std::uint64_t job);
    /// errors  corrupt: also if the piece does not match its checksum.
    Result<std::string> piece(std::int64_t number);

private:
    enum Query : std::uint8_t;

    BatchFile(std::filesystem::path path, Descriptor lock, store::Database database)
        : path_(std::move(path)), lock_(std::move(lock)), database_(std::move(database)) {}

    Status prepare();
    Status write(Sync sync, const std::function<Status()>& change);
    /// Runs `query` for `key`, and calls `read` with its row. errors  corrupt: there is none.
    Status read_row(Query query, std::int64_t key,
                    const std::function<void(const store::Statement&)>& read);
    tl::unexpected<Error> damaged(const std::string& what) const;

    std::filesystem::path path_;
    Descriptor lock_;  // is closed last, since closing any descriptor ends SQLite's own locks
    store::Database database_;
    std::vector<store::Statement> queries_;  // by Query
    std::mutex mutex_;
};

}  // namespace cmq::cmd
