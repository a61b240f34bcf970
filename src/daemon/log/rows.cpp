#include "log/rows.h"

namespace cmq::log {
namespace {

constexpr auto create_table =
    "CREATE TABLE row(number INTEGER PRIMARY KEY, kind INTEGER NOT NULL, toc BLOB NOT NULL, "
    "body BLOB NOT NULL)";
constexpr auto insert_row = "INSERT INTO row(number, kind, toc, body) VALUES (?, ?, ?, ?)";

/// Set before the first access, this makes SQLite hold the lock until the database is closed, and
/// keep the WAL's index in heap memory instead of a file.
constexpr auto exclusive = "PRAGMA locking_mode=EXCLUSIVE";

std::string page_size() { return "PRAGMA page_size=" + std::to_string(page_bytes); }

/// Our statements are correct and the table always exists, so if SQLite rejects a statement, the
/// file is damaged.
Error as_damage(const std::string& name, Error error) {
    if (error.code == Code::internal) error.code = Code::corrupt;
    return in_file(name, std::move(error));
}

Status run(store::Database& database, const std::filesystem::path& path, const std::string& sql) {
    const auto done = database.run(sql);
    if (!done) return tl::unexpected(as_damage(path.string(), done.error()));
    return {};
}

/// Small entries share a row; a larger one has a row of its own.
constexpr std::size_t shared_row_bytes = 256u << 10;

}  // namespace

Error in_file(const std::string& name, Error error) {
    if (error.message.find(name) == std::string::npos) error.message = name + ": " + error.message;
    return error;
}

/// The writer does not read its commits again, so the cache is small: the largest usual commit, and
/// the pages that lead to it. It is not spilled before the transaction ends, so that each page is
/// written to the WAL only once.
Result<Rows> Rows::open_segment(store::Files& files, const std::filesystem::path& path) {
    auto database = CMQ_TRY(store::Database::open(path, files.vfs(), store::Access::append));
    CMQ_TRY(database.keep_wal_on_close());
    CMQ_TRY(run(database, path, exclusive));
    constexpr auto settings =
        "PRAGMA synchronous=FULL; PRAGMA cache_spill=OFF; PRAGMA cache_size=-1152";
    CMQ_TRY(run(database, path, settings));
    return Rows(std::move(database), path.string());
}

Result<Rows> Rows::open_body(store::Files& files, const std::filesystem::path& path) {
    auto database = CMQ_TRY(store::Database::open(path, files.vfs(), store::Access::immutable));
    return Rows(std::move(database), path.string());
}

/// Each transaction is synced, so that the last sync has little left to do. Nothing is ever
/// vacuumed: auto_vacuum only adds the pointer map, with which SQLite skips the pages of a row that
/// lie before an entry.
Result<Rows> Rows::make_body(store::Files& files, const std::filesystem::path& path) {
    auto database = CMQ_TRY(store::Database::open(path, files.vfs(), store::Access::create));
    CMQ_TRY(database.run(exclusive));
    CMQ_TRY(database.run(page_size()));
    constexpr auto settings =
        "PRAGMA journal_mode=OFF; PRAGMA synchronous=FULL; PRAGMA cache_size=-1024";
    CMQ_TRY(database.run(settings));
    // In one transaction, or the pragma would write and sync the first page by itself.
    CMQ_TRY(database.run("BEGIN; PRAGMA auto_vacuum=INCREMENTAL"));
    CMQ_TRY(database.run(create_table));
    CMQ_TRY(database.run("COMMIT"));
    return Rows(std::move(database), path.string());
}

Result<Rows> Rows::of_image(std::string_view image, std::string name) {
    auto database = CMQ_TRY(store::Database::of_image(image));
    return Rows(std::move(database), std::move(name));
}

/// Outside a transaction this commits, and SQLite syncs: the fsync of a send happens here.
Status Rows::append(const Row& row) {
    if (!insert_) insert_ = CMQ_TRY(prepare(insert_row));
    const auto done = insert_->bind(1, static_cast<std::int64_t>(row.number))
                          .bind(2, static_cast<std::int64_t>(row.kind))
                          .bind_bytes(3, row.toc)
                          .bind_bytes(4, row.body)
                          .run();
    if (!done) return tl::unexpected(in_file(name_, done.error()));
    return {};
}

/// An INSERT needs the body in one piece, and copies it into a record before it fills the pages.
/// Zeros at the end of a row need no record. They are overwritten within the same transaction, so
/// they never reach the WAL.
Status Rows::append_in_place(std::uint64_t number, std::string_view toc,
                             std::span<const std::string_view> payloads) {
    if (!insert_) insert_ = CMQ_TRY(prepare(insert_row));
    std::uint64_t bytes = 0;
    for (const auto payload : payloads) bytes += payload.size();
    const auto fill = [&]() -> Status {
        CMQ_TRY(insert_->bind(1, store::to_signed(number))
                    .bind(2, static_cast<std::int64_t>(RowKind::commit))
                    .bind_bytes(3, toc)
                    .bind_zeros(4, bytes)
                    .run());
        return database_.write_blob("row", "body", store::to_signed(number), payloads);
    };
    const auto fill_and_commit = [&]() -> Status {
        auto transaction = CMQ_TRY(begin());
        CMQ_TRY(fill());
        return std::move(transaction).commit();
    };
    const auto done = database_.in_transaction() ? fill() : fill_and_commit();
    if (!done) return tl::unexpected(in_file(name_, done.error()));
    return {};
}

Status Rows::each(Want want, const std::function<Status(const Row&)>& take) {
    const bool bodies = want == Want::toc_and_body;
    auto select = CMQ_TRY(prepare(bodies ? "SELECT number, kind, toc, body FROM row ORDER BY number"
                                         : "SELECT number, kind, toc FROM row ORDER BY number"));
    while (CMQ_TRY(select.step())) {
        const Row row{static_cast<std::uint64_t>(select.number(0)),
                      static_cast<RowKind>(select.number(1)), select.bytes(2),
                      bodies ? select.bytes(3) : std::string_view()};
        const auto taken = take(row);
        if (!taken) return tl::unexpected(in_file(name_, taken.error()));
    }
    return {};
}

Result<store::Statement> Rows::prepare(std::string_view sql) {
    auto statement = store::Statement::prepare(database_, sql);
    if (!statement) return tl::unexpected(as_damage(name_, statement.error()));
    return statement;
}

Result<std::optional<Rows::Head>> Rows::head(std::string_view sql) {
    auto select = CMQ_TRY(prepare(sql));
    if (!CMQ_TRY(select.step())) return std::optional<Head>();
    return std::optional<Head>({static_cast<std::uint64_t>(select.number(0)),
                                static_cast<RowKind>(select.number(1)),
                                std::string(select.bytes(2))});
}

Result<std::optional<Rows::Head>> Rows::first() {
    return head("SELECT number, kind, toc FROM row ORDER BY number LIMIT 1");
}

Result<std::optional<Rows::Head>> Rows::last() {
    return head("SELECT number, kind, toc FROM row ORDER BY number DESC LIMIT 1");
}

Result<std::string> Rows::body(std::uint64_t row) {
    auto select = CMQ_TRY(prepare("SELECT body FROM row WHERE number = ?"));
    select.bind(1, static_cast<std::int64_t>(row));
    if (!CMQ_TRY(select.step()))
        return fail(Code::corrupt, name_ + ": row " + std::to_string(row) + " is missing");
    return std::string(select.bytes(0));
}

Result<std::string> Rows::slice(const Located& entry) {
    auto bytes = database_.read_blob("row", "body", static_cast<std::int64_t>(entry.row),
                                     entry.offset, static_cast<std::size_t>(entry.length));
    if (!bytes) return tl::unexpected(in_file(name_, bytes.error()));
    return bytes;
}

Result<raft::Entry> Rows::entry(std::uint64_t segment, raft::Group group, const Located& located) {
    auto payload = CMQ_TRY(slice(located));
    auto entry = entry_of(segment, group, located, std::move(payload));
    if (!entry) return tl::unexpected(in_file(name_, entry.error()));
    return entry;
}

Result<raft::Entry> Rows::unchecked(const Located& located) {
    auto payload = CMQ_TRY(slice(located));
    return raft::Entry{located.index, located.term, located.kind, located.chain,
                       make_blob(std::move(payload))};
}

/// Bytes 18 and 19 are the write and read versions; 2 is WAL. Source: sqlite.org/fileformat2.html.
Result<std::string> blank_segment() {
    auto database = CMQ_TRY(store::Database::in_memory());
    CMQ_TRY(database.run(page_size()));
    CMQ_TRY(database.run(create_table));
    auto image = CMQ_TRY(database.image());
    image[18] = image[19] = 2;
    return image;
}

Result<BodyWriter> BodyWriter::make(store::Files& files, const Directory& directory,
                                    std::uint64_t number) {
    const auto path = directory.new_body(number);
    CMQ_TRY(files.remove_if_there(path));
    auto rows = CMQ_TRY(Rows::make_body(files, path));
    return BodyWriter(files, directory, number, std::move(rows));
}

Status BodyWriter::add(raft::Group group, const Located& entry, std::string_view payload) {
    if (!body_.empty() && body_.size() + payload.size() > shared_row_bytes) CMQ_TRY(write_row());
    auto located = entry;
    located.row = next_row_;
    located.offset = body_.size();
    body_ += payload;
    unsynced_bytes_ += payload.size();
    toc_.entries.emplace_back(group, located);
    index_[group].push_back(located);
    return {};
}

Status BodyWriter::write_row() {
    if (toc_.entries.empty()) return {};
    if (!transaction_) transaction_ = CMQ_TRY(rows_->begin());
    const RowName name{number_, next_row_};
    CMQ_TRY(rows_->append({name.row, RowKind::commit, encode(toc_, name), body_}));
    ++next_row_;
    toc_ = {};
    body_.clear();
    return {};
}

Status BodyWriter::sync() {
    CMQ_TRY(write_row());
    unsynced_bytes_ = 0;
    if (!transaction_) return {};
    auto transaction = std::move(*transaction_);
    transaction_.reset();
    return std::move(transaction).commit();
}

Result<Ranges> BodyWriter::finish(const std::map<raft::Group, raft::Index>& replaced_from) && {
    CMQ_TRY(sync());
    Sealing sealing;
    for (const auto& [group, entries] : index_) sealing.ranges[group] = range_of(entries);
    for (const auto& [group, index] : replaced_from) sealing.ranges[group].replaced_from = index;
    const RowName name{number_, next_row_};
    CMQ_TRY(
        rows_->append({name.row, RowKind::sealing, encode(sealing, name), encode(index_, name)}));
    rows_.reset();
    CMQ_TRY(files_->rename(directory_.new_body(number_), directory_.body(number_)));
    CMQ_TRY(files_->sync_directory(directory_.root));
    return std::move(sealing.ranges);
}

}  // namespace cmq::log
