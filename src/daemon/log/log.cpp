#include "log/log.h"

#include <algorithm>
#include <atomic>
#include <mutex>

#include "base/result.h"
#include "log/archive.h"
#include "log/mark.h"
#include "log/orderings.h"
#include "log/pool.h"
#include "log/recovery.h"
#include "log/segment.h"
#include "store/sqlite_format.h"

namespace cmq::log {
namespace {

/// Upper bound for one entry in the index at the end of a segment.
constexpr std::uint64_t index_bytes_per_entry = 48;
/// Upper bound for one entry in the toc of a commit.
constexpr std::uint64_t toc_bytes_per_entry = 64;

/// From this size on, the two copies that Rows::append_in_place saves outweigh its statements.
constexpr std::uint64_t in_place_bytes_min = 64U << 10;

/// An error after something was written must not be retried.
template <class T>
Result<T> fatal(Result<T> result) {
    if (!result &&
        (result.error().code == Code::disk_full || result.error().code == Code::not_found))
        result.error().code = Code::io;
    return result;
}

std::uint64_t payload_bytes(const Commit& commit) {
    std::uint64_t sum = 0;
    for (const auto* list : {&commit.entries, &commit.bodies})
        for (const auto& entry : *list)
            if (entry.payload) sum += entry.payload->size();
    return sum;
}

std::vector<std::string_view> payloads_of(const Commit& commit) {
    std::vector<std::string_view> payloads;
    for (const auto* list : {&commit.entries, &commit.bodies})
        for (const auto& entry : *list)
            if (entry.payload) payloads.emplace_back(*entry.payload);
    return payloads;
}

std::size_t entry_count(const Commit& commit) {
    return commit.entries.size() + commit.bodies.size();
}

/// Upper bound for what the row of `commit` adds to the WAL.
std::uint64_t row_bytes(const Commit& commit) {
    const auto listed = entry_count(commit) + commit.hard.size() + commit.bases.size();
    return wal_bytes_of_row(payload_bytes(commit) + toc_bytes_per_entry * listed);
}

/// Asserts that the active segment ends with `commit`, before that is reported as durable.
void check_written(const Active& active, const Commit& commit) {
    if (commit.hard.empty() && commit.entries.empty()) return;
    const auto& state = active.fold.states().at(first_group);
    if (!commit.hard.empty()) CMQ_CHECK(state.hard == commit.hard.back());
    if (commit.entries.empty()) return;
    CMQ_CHECK(state.last.index == commit.entries.back().index);
    CMQ_CHECK(state.last.chain == commit.entries.back().chain);
}

}  // namespace

struct Log::Parts {
    Parts(store::Files& files_, Options options_, Archive& archive_)
        : files(files_),
          options(std::move(options_)),
          archive(archive_),
          directory{options.directory},
          pool(files, options),
          claim(files, options) {}

    Status open();
    void describe();
    void publish_segments();
    std::uint64_t sealing_bytes(std::size_t more_entries) const;
    Result<Appended> append(const Commit& commit);
    Result<Appended> append_to_next(const Commit& commit);
    Result<Rows> open_next();
    Result<Claim> claim_next(const Commit& commit, const Opening& opening);
    Result<SealedSegment> begin_next(const Commit& commit, const Opening& opening, Rows rows);
    Result<std::optional<Room>> room_after() const;
    Status write(const Row& row);
    Status write_commit(const Commit& commit);
    Status write_opening(const Opening& opening);
    Status write_sealing();
    void count_writes(std::uint64_t frames_before);
    Result<std::set<std::uint64_t>> older_than_next() const;
    Result<Opening> opening_of_next() const;

    store::Files& files;
    const Options options;
    Archive& archive;
    const Directory directory;
    Pool pool;
    Claim claim;  // of the active segment
    Recovered recovered;
    std::optional<Active> active;
    std::optional<Mark> mark;
    std::uint64_t next_number = 1;
    std::uint64_t frames = 0;  // in the active WAL, including those found when it was opened
    std::string body;          // buffer for write_commit, reused
    Cost cost;
    bool failed = false;
    std::atomic<bool> stays_in_segment = false;
    std::mutex named_mutex;
    std::vector<std::uint64_t> named;  // see named_segments
};

Log::Log(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}
Log::~Log() = default;

const Recovered& Log::recovered() const { return parts_->recovered; }
Log::Cost Log::cost() const { return parts_->cost; }
void Log::stay_in_segment() { parts_->stays_in_segment = true; }

std::vector<std::uint64_t> Log::named_segments() const {
    const std::lock_guard lock(parts_->named_mutex);
    return parts_->named;
}

void Log::Parts::publish_segments() {
    const std::lock_guard lock(named_mutex);
    named.assign(active->older.begin(), active->older.end());
    named.push_back(active->number);
}

Result<std::unique_ptr<Log>> Log::open(store::Files& files, Options options, Archive& archive) {
    auto parts = std::make_unique<Parts>(files, std::move(options), archive);
    CMQ_TRY(parts->open());
    return std::unique_ptr<Log>(new Log(std::move(parts)));
}

Status Log::Parts::open() {
    CMQ_TRY(files.make_directory(directory.root));
    CMQ_TRY(files.make_directory(directory.pool()));
    auto found = CMQ_TRY(recover(files, options));
    active = std::move(found.active);
    next_number = found.next_number;
    if (active) frames = (active->wal_bytes - store::wal_header_bytes) / frame_bytes;
    describe();
    mark = CMQ_TRY(Mark::make(files, directory, {options.incarnation, recovered.journal}));
    CMQ_TRY(archive.open_bodies(found.bodies));
    for (auto& kept : found.kept)
        archive.adopt_kept(kept.number, std::move(kept.ranges), kept.file_bytes);
    for (auto& sealed : found.sealed) archive.adopt(std::move(sealed));
    if (!active) return {};
    publish_segments();
    CMQ_TRY(claim.begin(directory.wal(active->number)));
    const auto& replaced = active->fold.replaced_from();
    if (const auto from = replaced.find(first_group); from != replaced.end())
        archive.void_from(from->second);
    return {};
}

void Log::Parts::describe() {
    if (!active) return;
    recovered.journal = active->end;
    const auto found = active->fold.states().find(first_group);
    if (found == active->fold.states().end()) return;
    const auto& state = found->second;
    recovered.tail = Tail{state.hard, state.base, state.last.index, state.terms, state.last.chain};
}

Status Log::replay(raft::Index from, const std::function<Status(const raft::Entry&)>& take) {
    if (!parts_->active) return {};
    auto& active = *parts_->active;
    const auto found = active.fold.states().find(first_group);
    if (found == active.fold.states().end()) return {};
    const auto last = found->second.last.index;
    std::optional<std::uint64_t> chain;
    if (from.value == found->second.base.index.value + 1) chain = found->second.base.chain;
    for (auto index = from; index <= last; ++index.value) {
        const auto* here = active.fold.find(first_group, index);
        const auto entry = CMQ_TRY(here ? active.rows.entry(active.number, first_group, *here)
                                        : parts_->archive.read(index));
        if (chain && raft::chain_of(entry.kind, *entry.payload, *chain) != entry.chain)
            return fail(Code::corrupt, "group 1, entry " + std::to_string(index.value) +
                                           ": does not follow the entry before it");
        chain = entry.chain;
        CMQ_TRY(take(entry));
    }
    return {};
}

Status Log::replay_active(raft::Group group, const std::function<void(const raft::Entry&)>& take) {
    if (!parts_->active) return {};
    auto& active = *parts_->active;
    const auto found = active.fold.entries().find(group);
    if (found == active.fold.entries().end()) return {};
    for (const auto& located : found->second)
        take(CMQ_TRY(active.rows.entry(active.number, group, located)));
    return {};
}

Result<Appended> Log::append(const Commit& commit) {
    CMQ_CHECK(!commit.empty());
    if (parts_->failed) return fail(Code::io, "the log failed before and takes no more");
    std::vector<raft::Index> voided;
    if (const auto& active = parts_->active)
        for (const auto& base : commit.bases)
            if (const auto from = active->fold.voided_by(base)) voided.push_back(*from);
    auto appended = parts_->append(commit);
    if (appended && checks_orderings) check_written(*parts_->active, commit);
    if (appended) appended->voided = std::move(voided);
    if (appended) return appended;
    const auto code = appended.error().code;
    parts_->failed = code != Code::disk_full && code != Code::invalid && code != Code::not_found;
    return appended;
}

Result<Appended> Log::Parts::append(const Commit& commit) {
    if (active) CMQ_TRY(active->fold.check(commit));
    if (!active) CMQ_TRY(Fold().check(commit));
    if (!active || active->sealed) return append_to_next(commit);
    const auto needed = active->wal_bytes + row_bytes(commit) + sealing_bytes(entry_count(commit));
    const bool stays = stays_in_segment;
    if (!stays && needed > options.segment_bytes) return append_to_next(commit);
    Appended appended;
    const bool grew = !stays && CMQ_TRY(claim.cover(needed));
    const auto before = frames;
    CMQ_TRY(fatal(write_commit(commit)));
    count_writes(before);
    if (checks_orderings) {
        CMQ_CHECK(frames > before);  // SQLite has committed and synced: the mark may follow (D3b).
        CMQ_CHECK(active->wal_bytes <= needed);  // The commit stayed in the claimed space (D14).
    }
    CMQ_TRY(fatal(mark->write(active->end)));
    ++cost.commits;
    appended.journal = active->end;
    if (grew) appended.room = CMQ_TRY(room_after());
    return appended;
}

/// Size of the row that ends the active segment, after `more_entries` more.
std::uint64_t Log::Parts::sealing_bytes(std::size_t more_entries) const {
    const auto entries = (active ? active->fold.entry_count() : 0) + more_entries;
    return wal_bytes_of_row(index_bytes_per_entry * entries);
}

/// Begins the next segment with `commit`. If this fails before the active segment is sealed, the
/// caller may retry. A commit larger than a segment gets a segment of its own.
Result<Appended> Log::Parts::append_to_next(const Commit& commit) {
    if (active && !active->sealed) CMQ_TRY(claim.cover(active->wal_bytes + sealing_bytes(0)));
    const auto opening = CMQ_TRY(opening_of_next());
    CMQ_TRY(make_segment_files(files, pool, directory, next_number));
    auto claimed = CMQ_TRY(claim_next(commit, opening));
    cost.fsyncs += 2;
    auto rows = CMQ_TRY(open_next());
    auto sealed = CMQ_TRY(fatal(begin_next(commit, opening, std::move(rows))));
    claim = std::move(claimed);
    publish_segments();
    ++next_number;
    ++cost.commits;
    ++cost.segments;
    const auto room = CMQ_TRY(room_after());
    return Appended{active->end, std::move(sealed), room, {}};
}

Result<Opening> Log::Parts::opening_of_next() const {
    const auto older = CMQ_TRY(older_than_next());
    Opening opening{options.incarnation, {older.begin(), older.end()}, {}};
    if (active) opening.states = active->fold.states();
    return opening;
}

Result<Claim> Log::Parts::claim_next(const Commit& commit, const Opening& opening) {
    Claim next(files, options);
    CMQ_TRY(next.begin(directory.wal(next_number)));
    const auto opening_bytes = encode(opening, {next_number, 0}).size();
    CMQ_TRY(next.cover(store::wal_header_bytes + wal_bytes_of_row(opening_bytes) +
                       row_bytes(commit) + sealing_bytes(entry_count(commit))));
    return next;
}

/// All files of the new segment are open when this returns, so that later steps cannot run out of
/// file descriptors.
Result<Rows> Log::Parts::open_next() {
    auto rows = CMQ_TRY(Rows::open_segment(files, directory.segment(next_number)));
    if (const auto first = CMQ_TRY(rows.first()))
        return fail(Code::corrupt, rows.name() + ": a new segment has rows of an old one");
    return rows;
}

/// Free space after a commit; nothing if too many files are open to find out, or the directory is
/// missing. The commit is valid in any case.
Result<std::optional<Room>> Log::Parts::room_after() const {
    auto room = pool.room();
    if (room) return std::optional<Room>(*room);
    if (const auto code = room.error().code; code == Code::disk_full || code == Code::not_found)
        return std::optional<Room>();
    return tl::unexpected(room.error());
}

Result<SealedSegment> Log::Parts::begin_next(const Commit& commit, const Opening& opening,
                                             Rows rows) {
    if (active && !active->sealed) CMQ_TRY(write_sealing());
    const std::set<std::uint64_t> older(opening.older.begin(), opening.older.end());
    if (active && checks_orderings) {  // A restart finds older segments only through the newest.
        CMQ_CHECK(next_number > active->number);
        CMQ_CHECK(older.contains(active->number));
    }
    SealedSegment sealed;
    Fold fold;
    Journal end;
    if (active) {
        fold = Fold(active->fold.states());
        end = active->end;
        sealed = sealed_segment({active->number,
                                 std::move(active->rows),
                                 active->fold.seal(),
                                 active->wal_bytes,
                                 older,
                                 {end, std::move(active->transaction_ends)}});
    }
    active = Active{next_number, std::move(rows), std::move(fold), older, end, 0};
    frames = 0;
    auto transaction = CMQ_TRY(active->rows.begin());
    CMQ_TRY(write_opening(opening));
    CMQ_TRY(write_commit(commit));
    CMQ_TRY(std::move(transaction).commit());
    count_writes(0);
    // The commit is synced before the mark names it.
    if (checks_orderings) CMQ_CHECK(frames > 0);
    ++cost.fsyncs;  // the header of a WAL is synced by itself
    CMQ_TRY(mark->write(active->end));
    CMQ_TRY(mark->sync());
    ++cost.fsyncs;
    return sealed;
}

/// The active segment and those that it names, without those dropped since. Only `gone` files tell
/// which were dropped: the background worker changes the other files at the same time.
Result<std::set<std::uint64_t>> Log::Parts::older_than_next() const {
    std::set<std::uint64_t> older;
    if (!active) return older;
    older = active->older;
    older.insert(active->number);
    const auto listing = CMQ_TRY(list(files, directory));
    for (const auto number : listing.gone) older.erase(number);
    return older;
}

Status Log::Parts::write(const Row& row) {
    CMQ_TRY(active->rows.append(row));
    active->end = {row.number};
    return {};
}

Status Log::Parts::write_commit(const Commit& commit) {
    const RowName name{active->number, active->end.value + 1};
    const auto toc = toc_of(commit, name);
    if (payload_bytes(commit) >= in_place_bytes_min) {
        CMQ_TRY(active->rows.append_in_place(name.row, encode(toc, name), payloads_of(commit)));
        active->end = {name.row};
        return active->fold.take(toc);
    }
    const bool alone =
        commit.entries.size() == 1 && commit.bodies.empty() && commit.entries[0].payload;
    if (!alone) {
        body.clear();
        for (const auto* list : {&commit.entries, &commit.bodies})
            for (const auto& entry : *list)
                if (entry.payload) body += *entry.payload;
    }
    const std::string_view bytes = alone ? *commit.entries[0].payload : body;
    CMQ_TRY(write({name.row, RowKind::commit, encode(toc, name), bytes}));
    return active->fold.take(toc);
}

Status Log::Parts::write_opening(const Opening& opening) {
    const RowName name{active->number, active->end.value + 1};
    return write({name.row, RowKind::opening, encode(opening, name), {}});
}

Status Log::Parts::write_sealing() {
    const RowName name{active->number, active->end.value + 1};
    const auto before = frames;
    CMQ_TRY(write({name.row, RowKind::sealing, encode(active->fold.seal(), name),
                   encode(active->fold.entries(), name)}));
    count_writes(before);
    return {};
}

/// SQLite's count includes the frames that were in the WAL when it was opened.
void Log::Parts::count_writes(std::uint64_t frames_before) {
    frames = active->rows.wal_frames();
    cost.bytes_written += (frames - frames_before) * frame_bytes;
    active->wal_bytes = store::wal_header_bytes + frames * frame_bytes;
    active->transaction_ends.push_back(active->wal_bytes);
    ++cost.fsyncs;
}

}  // namespace cmq::log
