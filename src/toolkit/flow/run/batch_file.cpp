#include "flow/run/batch_file.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <system_error>
#include <utility>

#include "base/hash.h"

namespace cmq::cmd {

enum BatchFile::Query : std::uint8_t {
    put_job,
    delete_output,
    add_piece,
    next_piece,
    set_result,
    get_body,
    get_result,
    get_piece
};

namespace {

constexpr std::int64_t batch_application_id = 0x636d7162;  // "cmqb"
constexpr std::int64_t batch_file_version = 1;
constexpr std::uint64_t batch_wal_frames_max = 1'000;

/// `state` is a broker::JobState, and times are in milliseconds.
constexpr auto batch_tables = R"(
    CREATE TABLE batch(only INTEGER PRIMARY KEY, directory, command_digest, program, id_base,
                       has_ended, changed);
    CREATE TABLE job(number INTEGER PRIMARY KEY, state, body, has_properties, properties, outcome,
                     attempts, reason, has_run, status, duration, errors, is_open, first_piece,
                     end_piece);
    CREATE TABLE output(piece INTEGER PRIMARY KEY, crc32c, bytes);)";

/// In the order of BatchFile::Query.
constexpr std::array batch_queries{
    "REPLACE INTO job(number, state, body, has_properties, properties) VALUES(?, ?, ?, ?, ?)",
    "DELETE FROM output WHERE piece >= (SELECT first_piece FROM job WHERE number = ?1) "
    "AND piece < (SELECT end_piece FROM job WHERE number = ?1)",
    "INSERT INTO output VALUES(?, ?, ?)",
    "SELECT coalesce(max(piece), ?) + 1 FROM output",
    "UPDATE job SET state = ?, outcome = ?, attempts = ?, reason = ?, has_run = ?, status = ?, "
    "duration = ?, errors = ?, is_open = ?, first_piece = ?, end_piece = ? WHERE number = ?",
    "SELECT body FROM job WHERE number = ?",
    "SELECT outcome, attempts, reason, has_run, status, duration, errors, is_open, first_piece, "
    "end_piece FROM job WHERE number = ?",
    "SELECT crc32c, bytes FROM output WHERE piece = ?"};

tl::unexpected<Error> not_a_batch(const std::filesystem::path& path) {
    return fail(Code::invalid, path.string() +
                                   " is not the record of a batch, and was left as it "
                                   "is; choose another name for --ticket");
}

/// Locks the first byte, which SQLite never locks. Unlike SQLite's locks, this one is taken in a
/// single step, so exactly one of two racing commands gets it.
Result<Descriptor> open_locked(const std::filesystem::path& path) {
    const auto failure = [&path](const std::string& what) {
        const auto code = errno == ENOSPC || errno == EDQUOT ? Code::disk_full : Code::io;
        return fail(code, "cannot " + what + ' ' + path.string() + ": " +
                              std::generic_category().message(errno));
    };
    Descriptor file(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
    if (!file.is_open()) return failure("write");
    if (struct stat about{}; ::fstat(file.get(), &about) != 0 || !S_ISREG(about.st_mode))
        return not_a_batch(path);
    struct flock range {};
    range.l_type = F_WRLCK;
    range.l_len = 1;
    if (::fcntl(file.get(), F_OFD_SETLK, &range) == 0) return file;
    if (errno != EAGAIN && errno != EACCES) return failure("lock");
    return fail(Code::exists, "another command is running the batch in " + path.string());
}

/// Returns whether the file has no tables yet. SQLite takes a file of one byte for an empty one.
Result<bool> is_blank_batch(store::Database& database, const std::filesystem::path& path) {
    const auto id = database.number("PRAGMA application_id");
    if (!id && id.error().code == Code::corrupt) return not_a_batch(path);
    if (CMQ_TRY(id) == batch_application_id) {
        if (CMQ_TRY(database.number("PRAGMA user_version")) <= batch_file_version) return false;
        return fail(Code::exists, "a newer release of cmq has written " + path.string());
    }
    std::error_code unknown;
    if (*id != 0 || std::filesystem::file_size(path, unknown) == 1) return not_a_batch(path);
    if (CMQ_TRY(database.number("SELECT count(*) FROM sqlite_master")) == 0) return true;
    return not_a_batch(path);
}

}  // namespace

Result<std::unique_ptr<BatchFile>> BatchFile::open(const std::filesystem::path& path) {
    auto lock = CMQ_TRY(open_locked(path));
    auto database = CMQ_TRY(store::Database::open(path, nullptr, store::Access::read_write));
    std::unique_ptr<BatchFile> file(new BatchFile(path, std::move(lock), std::move(database)));
    CMQ_TRY(file->prepare());
    return file;
}

/// With an exclusive lock the WAL needs no shared memory, and so also works on NFS.
Status BatchFile::prepare() {
    CMQ_TRY(database_.run("PRAGMA locking_mode = EXCLUSIVE"));
    const bool is_blank = CMQ_TRY(is_blank_batch(database_, path_));
    CMQ_TRY(
        database_.run("PRAGMA journal_mode = WAL; PRAGMA journal_size_limit = 16777216; PRAGMA "
                      "secure_delete = 0"));
    if (is_blank)
        CMQ_TRY(write(Sync::later, [this] {
            return database_.run("PRAGMA application_id = " + std::to_string(batch_application_id) +
                                 "; PRAGMA user_version = " + std::to_string(batch_file_version) +
                                 ';' + batch_tables);
        }));
    for (const auto* sql : batch_queries) {
        auto query = CMQ_TRY(store::Statement::prepare(database_, sql));
        queries_.push_back(std::move(query));
    }
    return {};
}

/// The checkpoint comes first, so that its failure cannot hide a commit that has succeeded.
Status BatchFile::write(Sync sync, const std::function<Status()>& change) {
    const std::lock_guard lock(mutex_);
    CMQ_TRY(database_.run(sync == Sync::now ? "PRAGMA synchronous = FULL"
                                            : "PRAGMA synchronous = NORMAL"));
    if (database_.wal_frames() > batch_wal_frames_max)
        CMQ_TRY(database_.checkpoint(store::Checkpoint::passive));
    auto transaction = CMQ_TRY(store::Transaction::begin(database_));
    CMQ_TRY(change());
    return std::move(transaction).commit();
}

tl::unexpected<Error> BatchFile::damaged(const std::string& what) const {
    return fail(Code::corrupt, path_.string() + " is damaged: " + what +
                                   "; to run all jobs again, delete the file");
}

Status BatchFile::read_row(Query query, std::int64_t key,
                           const std::function<void(const store::Statement&)>& read) {
    auto& row = queries_[query];
    const auto found = row.bind(1, key).step();
    if (found.value_or(false)) read(row);
    row.reset();
    return CMQ_TRY(found) ? Status{} : damaged("a row is missing");
}

Result<std::optional<BatchFile::Header>> BatchFile::header() {
    const std::lock_guard lock(mutex_);
    auto row = CMQ_TRY(store::Statement::prepare(database_, "SELECT * FROM batch"));
    if (!CMQ_TRY(row.step())) return std::nullopt;
    return Header{.directory = std::string(row.bytes(1)),
                  .command_digest = std::string(row.bytes(2)),
                  .program = std::string(row.bytes(3)),
                  .id_base = static_cast<std::uint64_t>(row.number(4)),
                  .has_ended = row.number(5) != 0,
                  .changed = Stamp{std::chrono::milliseconds{row.number(6)}}};
}

Status BatchFile::set_header(const Header& header) {
    return write(Sync::now, [&]() -> Status {
        constexpr auto sql = "REPLACE INTO batch VALUES(1, ?, ?, ?, ?, ?, ?)";
        return CMQ_TRY(store::Statement::prepare(database_, sql))
            .bind_text(1, header.directory)
            .bind_text(2, header.command_digest)
            .bind_text(3, header.program)
            .bind(4, store::to_signed(header.id_base))
            .bind(5, header.has_ended ? 1 : 0)
            .bind(6, header.changed.time_since_epoch().count())
            .run();
    });
}

Status BatchFile::clear() {
    CMQ_TRY(write(Sync::now, [this] {
        return database_.run("DELETE FROM batch; DELETE FROM job; DELETE FROM output");
    }));
    const std::lock_guard lock(mutex_);
    CMQ_TRY(database_.run("VACUUM"));
    CMQ_TRY(database_.checkpoint(store::Checkpoint::truncate));
    return {};
}

Status BatchFile::each_job(const std::function<void(const Job&)>& take) {
    const std::lock_guard lock(mutex_);
    constexpr auto sql = "SELECT number, state, body, has_properties, properties FROM job";
    auto row = CMQ_TRY(store::Statement::prepare(database_, sql));
    while (CMQ_TRY(row.step())) {
        const auto state = static_cast<std::uint64_t>(row.number(1));
        if (state >= broker::job_state_letters.size()) return damaged("a job has no valid state");
        Job job{static_cast<std::uint64_t>(row.number(0)), static_cast<broker::JobState>(state),
                row.bytes(2)};
        if (row.number(3) != 0) job.properties = row.bytes(4);
        take(job);
    }
    return {};
}

Status BatchFile::put(const Job& job) {
    return write(Sync::later, [&]() -> Status {
        CMQ_TRY(queries_[delete_output].bind(1, store::to_signed(job.number)).run());
        return queries_[put_job]
            .bind(1, store::to_signed(job.number))
            .bind(2, static_cast<std::int64_t>(job.state))
            .bind_bytes(3, job.body)
            .bind(4, job.properties ? 1 : 0)
            .bind_bytes(5, job.properties.value_or(""))
            .run();
    });
}

Status BatchFile::finish(const client::JobResult& result, const Spool& output, Sync sync) {
    return write(sync, [&]() -> Status {
        std::int64_t first = 0;
        CMQ_TRY(read_row(next_piece, 0, [&](const auto& row) { first = row.number(0); }));
        auto end = first;
        for (std::uint64_t offset = 0; offset < output.size(); ++end) {
            const auto bytes = CMQ_TRY(output.read(offset));
            auto& insert = queries_[add_piece];
            CMQ_TRY(insert.bind(1, end).bind(2, crc32c(bytes)).bind_bytes(3, bytes).run());
            offset += bytes.size();
        }
        using enum broker::JobState;
        return queries_[set_result]
            .bind(1, static_cast<std::int64_t>(result.outcome == "succeeded" ? succeeded : failed))
            .bind_text(2, result.outcome)
            .bind(3, store::to_signed(result.attempts))
            .bind_text(4, result.reason)
            .bind(5, result.has_run ? 1 : 0)
            .bind(6, result.run.status)
            .bind(7, result.run.duration.count())
            .bind_bytes(8, result.run.errors)
            .bind(9, result.run.is_open ? 1 : 0)
            .bind(10, first)
            .bind(11, end)
            .bind(12, store::to_signed(result.job))
            .run();
    });
}

Result<std::string> BatchFile::body_of(std::uint64_t job) {
    const std::lock_guard lock(mutex_);
    std::string body;
    CMQ_TRY(
        read_row(get_body, store::to_signed(job), [&](const auto& row) { body = row.bytes(0); }));
    return body;
}

Result<BatchFile::Stored> BatchFile::result_of(std::uint64_t job) {
    const std::lock_guard lock(mutex_);
    Stored stored;
    CMQ_TRY(read_row(get_result, store::to_signed(job), [&](const store::Statement& row) {
        stored = {{.job = job,
                   .outcome = std::string(row.bytes(0)),
                   .attempts = static_cast<std::uint64_t>(row.number(1)),
                   .reason = std::string(row.bytes(2)),
                   .has_run = row.number(3) != 0,
                   .run = {.status = row.number(4),
                           .duration = std::chrono::milliseconds{row.number(5)},
                           .errors = std::string(row.bytes(6)),
                           .is_open = row.number(7) != 0}},
                  row.number(8),
                  row.number(9)};
    }));
    return stored;
}

Result<std::string> BatchFile::piece(std::int64_t number) {
    const std::lock_guard lock(mutex_);
    std::string bytes;
    std::int64_t checksum = 0;
    CMQ_TRY(read_row(get_piece, number, [&](const auto& row) {
        checksum = row.number(0);
        bytes = row.bytes(1);
    }));
    if (checksum != crc32c(bytes)) return damaged("an output does not match its checksum");
    return bytes;
}

}  // namespace cmq::cmd
