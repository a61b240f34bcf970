#include "engine/storage/track_files.h"

#include <algorithm>
#include <chrono>
#include <set>

#include "api/limits.h"
#include "base/text.h"

namespace cmq::engine {
namespace {

constexpr auto track_schema =
    "PRAGMA journal_mode=WAL; PRAGMA synchronous=NORMAL;"
    "CREATE TABLE IF NOT EXISTS event("
    "  entry INTEGER NOT NULL, number INTEGER NOT NULL, what INTEGER NOT NULL,"
    "  space INTEGER NOT NULL, queue TEXT NOT NULL, id INTEGER NOT NULL, at INTEGER NOT NULL,"
    "  caller TEXT NOT NULL, detail TEXT NOT NULL, PRIMARY KEY(entry, number)) WITHOUT ROWID;"
    "CREATE INDEX IF NOT EXISTS by_id ON event(id, entry, number) WHERE id <> 0;"
    "CREATE INDEX IF NOT EXISTS by_queue ON event(space, queue, entry, number);"
    "CREATE INDEX IF NOT EXISTS of_whole_queue ON event(space, queue, entry, number) WHERE id = 0;"
    "CREATE INDEX IF NOT EXISTS by_sns_id ON event(space, substr(detail, -36), entry, number)"
    "  WHERE what = 1;"
    "CREATE TABLE IF NOT EXISTS run("
    "  first INTEGER NOT NULL, entry INTEGER NOT NULL, number INTEGER NOT NULL,"
    "  last INTEGER NOT NULL, PRIMARY KEY(first, entry, number)) WITHOUT ROWID;";
static_assert(static_cast<int>(broker::Happening::published) == 1);
static_assert(static_cast<int>(broker::Happening::rejected) == 23);
static_assert(broker::long_batch.most == 128);
constexpr auto put_run = "INSERT OR REPLACE INTO run VALUES(?, ?, ?, ?)";
constexpr auto has_runs = "SELECT count(*) FROM sqlite_master WHERE name = 'run'";  // since 0.8.0
constexpr auto put_event = "INSERT OR REPLACE INTO event VALUES(?, ?, ?, ?, ?, ?, ?, ?, ?)";
constexpr auto select_events =
    "SELECT entry, number, what, space, queue, id, at, caller, detail FROM event "
    "WHERE space = ?1 AND at >= ?2 AND at <= ?3 AND ";
// Each of these conditions has an index, which is read from the latest event on, so that a query
// ends after as many as are wanted.
constexpr auto latest = " ORDER BY entry DESC, number DESC LIMIT ?5";
constexpr auto of_message = "id = ?4 AND id <> 0";
constexpr auto of_request =
    "(entry, number) IN "
    "(SELECT entry, number FROM run WHERE first BETWEEN ?4 - 127 AND ?4 AND last >= ?4)";
constexpr auto of_queue = "queue = ?4";
constexpr auto of_whole_queue = "id = 0 AND what NOT IN (1, 23) AND queue = ?4";
constexpr auto of_sns_id = "what = 1 AND substr(detail, -36) = ?4";
constexpr auto select_subscriptions =
    "SELECT DISTINCT queue FROM event WHERE space = ?1 AND queue > ?2 || '.' AND queue < ?2 || '/' "
    "AND queue <> ?2 || '.fifo' AND instr(substr(queue, length(?2) + 2), '.') = 0";

constexpr std::size_t open_max = 2;  // late events of the hour before come beside new ones

constexpr std::size_t hour_length = 13;  // 2026-12-21T23
constexpr std::string_view cut_prefix = "cut-";
constexpr std::uint64_t wal_bytes_max = 16U << 20U;

std::string hour_text(Stamp at) { return to_rfc3339(at).substr(0, hour_length); }

/// Returns the name of the file that follows `name` in its hour.
std::string name_after(const std::string& name) {
    constexpr std::size_t digits = 6;
    const auto number = parse_digits(name.substr(hour_length + 1, digits)).value_or(0) + 1;
    const auto text = std::to_string(number);
    return name.substr(0, hour_length) + '_' +
           std::string(digits - std::min(digits, text.size()), '0') + text + ".db";
}

/// Returns a generous estimate, with the indexes.
std::uint64_t stored_size_of(const broker::TrackEvent& event) {
    return 200 + 3 * event.queue.size() + event.caller.size() + event.detail.size() +
           40 * event.runs.size();
}

broker::TrackLine line_in(const store::Statement& row) {
    const auto count = [&](int at) { return static_cast<std::uint64_t>(row.number(at)); };
    const auto text = [&](int at) { return std::string(row.bytes(at)); };
    return {count(0),
            static_cast<std::uint32_t>(row.number(1)),
            {static_cast<broker::Happening>(row.number(2)),
             {count(3)},
             text(4),
             {count(5)},
             stamp_of(row.number(6)),
             text(7),
             text(8)}};
}

Status put(store::Statement& statement, store::Statement& of_run, const broker::TrackLine& line) {
    const auto& event = line.event;
    for (const auto& [first, last] : event.runs) {
        of_run.bind(1, store::to_signed(first)).bind(2, store::to_signed(line.index));
        CMQ_TRY(of_run.bind(3, line.number).bind(4, store::to_signed(last)).run());
    }
    statement.bind(1, store::to_signed(line.index)).bind(2, line.number);
    statement.bind(3, static_cast<std::int64_t>(event.what))
        .bind(4, store::to_signed(event.space.value));
    statement.bind_text(5, event.queue).bind(6, store::to_signed(event.id.value));
    statement.bind(7, milliseconds_of(event.at));
    statement.bind_text(8, event.caller).bind_text(9, event.detail);
    return statement.run();
}

}  // namespace

Status TrackFiles::write(const std::vector<broker::TrackLine>& lines) {
    for (Lines rest = lines; !rest.empty();) {
        if (!CMQ_TRY(make_room())) return note_cut(rest.back().event.at);
        CMQ_TRY(write_part(rest));
    }
    return {};
}

/// Commits the first of `lines`, as far as they are of one hour and take a sixteenth of the limit.
Status TrackFiles::write_part(Lines& lines) {
    const auto part_bytes = limits_.bytes / 16;
    const auto began = std::chrono::floor<std::chrono::hours>(lines.front().event.at);
    auto* hour = CMQ_TRY(hour_of(lines.front().event.at));
    auto transaction = CMQ_TRY(store::Transaction::begin(hour->database));
    for (std::uint64_t bytes = 0; !lines.empty() && bytes <= part_bytes; lines = lines.subspan(1)) {
        if (std::chrono::floor<std::chrono::hours>(lines.front().event.at) != began) break;
        CMQ_TRY(put(hour->put, hour->put_run, lines.front()));
        bytes += stored_size_of(lines.front().event);
    }
    CMQ_TRY(std::move(transaction).commit());
    hour->is_dirty = true;
    const bool has_long_wal =
        CMQ_TRY(bytes_of(hour->name + "-wal")) >= std::min(part_bytes, wal_bytes_max);
    return has_long_wal ? sync() : Status{};
}

Result<TrackFiles::Hour*> TrackFiles::hour_of(Stamp at) {
    const auto hour = hour_text(at);
    const auto of_hour = CMQ_TRY(names(hour));
    auto name = of_hour.empty() ? hour + ".db" : of_hour.back();
    if (!of_hour.empty() && CMQ_TRY(bytes_of(name)) >= limits_.bytes / 4) name = name_after(name);
    // An operator may have deleted the open file.
    if (const auto open = hours_.find(hour);
        open != hours_.end() && open->second.name == name && !of_hour.empty())
        return &open->second;
    CMQ_TRY(files_.make_directory(folder_));
    CMQ_TRY(sync());
    hours_.erase(hour);
    while (hours_.size() >= open_max) hours_.erase(hours_.begin());
    auto database =
        CMQ_TRY(store::Database::open(folder_ / name, files_.vfs(), store::Access::create));
    CMQ_TRY(database.run(track_schema));
    auto of_event = CMQ_TRY(store::Statement::prepare(database, put_event));
    auto of_run = CMQ_TRY(store::Statement::prepare(database, put_run));
    Hour opened{name, std::move(database), std::move(of_event), std::move(of_run)};
    return &hours_.emplace(hour, std::move(opened)).first->second;
}

/// An open database is asked instead, because closing another descriptor would release its locks.
Result<std::uint64_t> TrackFiles::bytes_of(const std::string& name) {
    const auto open = hours_.find(name.substr(0, hour_length));
    if (open != hours_.end() && open->second.name == name)
        return static_cast<std::uint64_t>(CMQ_TRY(open->second.database.number(
            "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size")));
    const auto file = files_.open(folder_ / name, store::Open::reading);
    if (file) return (*file)->size();
    if (file.error().code == Code::not_found) return std::uint64_t{0};
    return tl::unexpected(file.error());
}

/// Counts hours that have files, so that a wrong clock deletes no more. Names rise with time.
Result<bool> TrackFiles::make_room() {
    const auto all = CMQ_TRY(names());
    std::vector<std::uint64_t> sizes;
    std::set<std::string> hours;
    std::uint64_t total = limits_.bytes / 8;  // for the next commit, and its checkpoint
    for (const auto& name : all) {
        total += sizes.emplace_back(CMQ_TRY(bytes_of(name)) + CMQ_TRY(bytes_of(name + "-wal")));
        hours.insert(name.substr(0, hour_length));
    }
    const auto is_tight = [this]() -> Result<bool> {
        return limits_.free_bytes > 0 &&
               CMQ_TRY(files_.free_bytes(folder_.parent_path())) < limits_.free_bytes;
    };
    while (hours.size() > kept_hours) hours.erase(hours.begin());
    for (std::size_t at = 0; at < all.size(); total -= sizes[at++]) {
        if (all[at] > *hours.begin() && total <= limits_.bytes && !CMQ_TRY(is_tight())) return true;
        CMQ_TRY(remove(all[at]));
    }
    return !CMQ_TRY(is_tight());
}

Status TrackFiles::remove(const std::string& name) {
    // A file that cannot be read, as on a full disk, must still go.
    const auto last = [&]() -> Result<std::int64_t> {
        auto database =
            CMQ_TRY(store::Database::open(folder_ / name, files_.vfs(), store::Access::read_write));
        return database.number("SELECT at FROM event ORDER BY entry DESC, number DESC LIMIT 1");
    }();
    std::erase_if(hours_, [&name](const auto& open) { return open.second.name == name; });
    for (const auto* suffix : {"-wal", "-shm", ""})
        if (CMQ_TRY(files_.exists(folder_ / (name + suffix))))
            CMQ_TRY(files_.remove(folder_ / (name + suffix)));
    return last ? note_cut(stamp_of(*last)) : Status{};
}

/// The time is in the name of an empty file, which needs no room on the disk.
Status TrackFiles::note_cut(Stamp time) {
    if (time <= CMQ_TRY(cut_time())) return {};
    const auto earlier = CMQ_TRY(names(cut_prefix));
    const auto path = folder_ / (std::string(cut_prefix) + std::to_string(milliseconds_of(time)));
    if (!earlier.empty()) return files_.rename(folder_ / earlier.back(), path);
    CMQ_TRY(files_.make_directory(folder_));
    CMQ_TRY(files_.open(path, store::Open::create));
    return {};
}

Result<Stamp> TrackFiles::cut_time() {
    const auto marks = CMQ_TRY(names(cut_prefix));
    if (marks.empty()) return Stamp{};
    const auto digits = marks.back().substr(cut_prefix.size());
    return stamp_of(store::to_signed(parse_digits(digits).value_or(0)));
}

/// Another program that reads a file can block its checkpoint for ever. The events then stay in the
/// WAL, on which SQLite holds no lock that closing our descriptor would release.
Status TrackFiles::sync() {
    for (auto& [text, hour] : hours_) {
        if (hour.is_dirty && !CMQ_TRY(hour.database.checkpoint(store::Checkpoint::truncate))) {
            const auto wal =
                CMQ_TRY(files_.open(folder_ / (hour.name + "-wal"), store::Open::existing));
            CMQ_TRY(wal->sync());
        }
        hour.is_dirty = false;
    }
    return {};
}

/// Returns the databases whose names begin with `start`, or else the mark of the cut.
Result<std::vector<std::string>> TrackFiles::names(std::string_view start) {
    if (!CMQ_TRY(files_.exists(folder_))) return std::vector<std::string>{};
    auto all = CMQ_TRY(files_.list(folder_));
    std::erase_if(all, [start](const std::string& name) {
        return !name.starts_with(start) || (start != cut_prefix && !name.ends_with(".db"));
    });
    return all;
}

Status TrackFiles::read(const std::string& name, const std::string& condition,
                        const broker::QueryTrack& query, std::vector<broker::TrackLine>& lines) {
    auto database =
        CMQ_TRY(store::Database::open(folder_ / name, files_.vfs(), store::Access::read_write));
    if (condition == of_request && CMQ_TRY(database.number(has_runs)) == 0) return {};
    auto rows = CMQ_TRY(store::Statement::prepare(database, select_events + condition + latest));
    rows.bind(1, store::to_signed(query.space.value)).bind(2, milliseconds_of(query.from));
    rows.bind(3, milliseconds_of(query.to)).bind(5, store::to_signed(query.limit));
    if (condition == of_message || condition == of_request) {
        rows.bind(4, store::to_signed(query.id.value));
    } else {
        rows.bind_text(4, query.queue);
    }
    while (CMQ_TRY(rows.step())) {
        lines.push_back(line_in(rows));
        if (condition == of_request) lines.back().event.id = query.id;
    }
    return {};
}

Result<broker::TrackFound> TrackFiles::find(const broker::QueryTrack& query) {
    const bool is_sns_id = query.id == broker::by_sns_id;
    const bool is_message = query.id.value != 0 && !is_sns_id;
    const auto all = CMQ_TRY(names());
    std::vector<broker::TrackLine> lines;
    for (auto name = all.rbegin(); name != all.rend() && lines.size() < query.limit; ++name)
        if (is_message || is_sns_id) {
            CMQ_TRY(read(*name, is_sns_id ? of_sns_id : of_message, query, lines));
            if (is_message) CMQ_TRY(read(*name, of_request, query, lines));
        } else if (*name >= hour_text(query.from)) {
            CMQ_TRY(read_with_subscriptions(*name, query, lines));
        }
    if (is_message) CMQ_TRY(add_of_queues(query, lines));
    const auto cut = CMQ_TRY(cut_time());
    const auto begins_later = [cut](const broker::TrackLine& line) {
        const auto what = line.event.what;
        return (what == broker::Happening::sent || what == broker::Happening::published) &&
               line.event.at > cut;
    };
    if (cut > query.from && (query.id.value == 0 || std::ranges::none_of(lines, begins_later)))
        lines.push_back({0, 0, {broker::Happening::cut, query.space, {}, {}, cut, {}, {}}});
    return merged(std::move(lines), query.limit);
}

/// The track of a topic includes its subscriptions, "topic.name". '/' comes right after '.'.
Status TrackFiles::read_with_subscriptions(const std::string& name, const broker::QueryTrack& query,
                                           std::vector<broker::TrackLine>& lines) {
    auto of_one = query;
    CMQ_TRY(read(name, of_queue, of_one, lines));
    auto database =
        CMQ_TRY(store::Database::open(folder_ / name, files_.vfs(), store::Access::read_write));
    auto rows = CMQ_TRY(store::Statement::prepare(database, select_subscriptions));
    rows.bind(1, store::to_signed(query.space.value)).bind_text(2, query.queue);
    while (CMQ_TRY(rows.step())) {
        of_one.queue = rows.bytes(0);
        CMQ_TRY(read(name, of_queue, of_one, lines));
    }
    return {};
}

/// Adds the rewinds and purges of the queues in which the message was, since it came there.
Status TrackFiles::add_of_queues(const broker::QueryTrack& query,
                                 std::vector<broker::TrackLine>& lines) {
    std::map<std::string, broker::TrackLine> first;  // of each queue
    for (const auto& line : lines) {
        auto& earliest = first.try_emplace(line.event.queue, line).first->second;
        if (line < earliest) earliest = line;
    }
    for (const auto& [queue, earliest] : first) {
        auto of_all = query;
        of_all.queue = queue;
        of_all.from = std::max(query.from, earliest.event.at);
        for (const auto& name : CMQ_TRY(names()))
            if (name >= hour_text(of_all.from)) CMQ_TRY(read(name, of_whole_queue, of_all, lines));
    }
    return {};
}

broker::TrackFound merged(std::vector<broker::TrackLine> lines, std::uint64_t limit) {
    std::ranges::sort(lines, std::less<>());
    const auto is_same = [](const auto& a, const auto& b) { return !(a < b) && !(b < a); };
    lines.erase(std::unique(lines.begin(), lines.end(), is_same), lines.end());
    const auto extra = lines.size() - std::min<std::size_t>(lines.size(), limit);
    lines.erase(lines.begin(), lines.begin() + static_cast<std::ptrdiff_t>(extra));
    return {std::move(lines)};
}

}  // namespace cmq::engine
