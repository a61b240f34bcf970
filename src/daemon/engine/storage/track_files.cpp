#include "engine/storage/track_files.h"

#include <algorithm>
#include <set>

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
    "  WHERE what = 1;";
static_assert(static_cast<int>(broker::Happening::published) == 1);
constexpr auto put_event = "INSERT OR REPLACE INTO event VALUES(?, ?, ?, ?, ?, ?, ?, ?, ?)";
constexpr auto select_events =
    "SELECT entry, number, what, space, queue, id, at, caller, detail FROM event "
    "WHERE space = ?1 AND at >= ?2 AND at <= ?3 AND ";
// Each of these conditions has an index, which is read from the latest event on, so that a query
// ends after as many as are wanted.
constexpr auto latest = " ORDER BY entry DESC, number DESC LIMIT ?5";
constexpr auto of_message = "id = ?4 AND id <> 0";
constexpr auto of_queue = "queue = ?4";
constexpr auto of_whole_queue = "id = 0 AND what <> 1 AND queue = ?4";
constexpr auto of_sns_id = "what = 1 AND substr(detail, -36) = ?4";
constexpr auto select_subscriptions =
    "SELECT DISTINCT queue FROM event WHERE space = ?1 AND queue > ?2 || '.' AND queue < ?2 || '/' "
    "AND queue <> ?2 || '.fifo' AND instr(substr(queue, length(?2) + 2), '.') = 0";

constexpr std::size_t open_max = 2;  // late events of the hour before come beside new ones

/// All within an hour have the same.
std::string name_of(Stamp at) {
    constexpr std::size_t up_to_hours = 13;  // 2026-12-21T23
    return to_rfc3339(at).substr(0, up_to_hours) + ".db";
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

Status put(store::Statement& statement, const broker::TrackLine& line) {
    const auto& event = line.event;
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
    for (auto at = lines.begin(); at != lines.end();) {
        const auto name = name_of(at->event.at);
        auto* hour = CMQ_TRY(hour_of(at->event.at));
        auto transaction = CMQ_TRY(store::Transaction::begin(hour->database));
        for (; at != lines.end() && name_of(at->event.at) == name; ++at)
            CMQ_TRY(put(hour->put, *at));
        CMQ_TRY(std::move(transaction).commit());
        hour->is_dirty = true;
    }
    return {};
}

Result<TrackFiles::Hour*> TrackFiles::hour_of(Stamp at) {
    const auto name = name_of(at);
    if (const auto open = hours_.find(name); open != hours_.end()) {
        if (CMQ_TRY(files_.exists(folder_ / name))) return &open->second;
        hours_.erase(open);  // an operator has deleted it
    }
    CMQ_TRY(files_.make_directory(folder_));
    CMQ_TRY(remove_old());
    CMQ_TRY(sync());
    while (hours_.size() >= open_max) hours_.erase(hours_.begin());
    auto database =
        CMQ_TRY(store::Database::open(folder_ / name, files_.vfs(), store::Access::create));
    CMQ_TRY(database.run(track_schema));
    auto statement = CMQ_TRY(store::Statement::prepare(database, put_event));
    return &hours_.emplace(name, Hour{std::move(database), std::move(statement)}).first->second;
}

/// Counts files, not hours, so that a wrong clock deletes no more. Names rise with time.
Status TrackFiles::remove_old() {
    const auto all = CMQ_TRY(names());
    for (std::size_t at = 0; at + kept_hours <= all.size(); ++at) {
        CMQ_TRY(files_.remove(folder_ / all[at]));
        for (const auto* beside : {"-wal", "-shm"})
            if (CMQ_TRY(files_.exists(folder_ / (all[at] + beside))))
                CMQ_TRY(files_.remove(folder_ / (all[at] + beside)));
    }
    return {};
}

/// Another program that reads a file can block its checkpoint for ever. The events then stay in the
/// WAL, on which SQLite holds no lock that closing our descriptor would release.
Status TrackFiles::sync() {
    for (auto& [name, hour] : hours_) {
        if (hour.is_dirty && !CMQ_TRY(hour.database.checkpoint(store::Checkpoint::truncate))) {
            const auto wal = CMQ_TRY(files_.open(folder_ / (name + "-wal"), store::Open::existing));
            CMQ_TRY(wal->sync());
        }
        hour.is_dirty = false;
    }
    return {};
}

Result<std::vector<std::string>> TrackFiles::names() {
    if (!CMQ_TRY(files_.exists(folder_))) return std::vector<std::string>{};
    auto all = CMQ_TRY(files_.list(folder_));
    std::erase_if(all, [](const std::string& name) { return !name.ends_with(".db"); });
    return all;
}

Status TrackFiles::read(const std::string& name, const std::string& condition,
                        const broker::QueryTrack& query, std::vector<broker::TrackLine>& lines) {
    auto database =
        CMQ_TRY(store::Database::open(folder_ / name, files_.vfs(), store::Access::read_write));
    auto rows = CMQ_TRY(store::Statement::prepare(database, select_events + condition + latest));
    rows.bind(1, store::to_signed(query.space.value)).bind(2, milliseconds_of(query.from));
    rows.bind(3, milliseconds_of(query.to)).bind(5, store::to_signed(query.limit));
    if (condition == of_message) {
        rows.bind(4, store::to_signed(query.id.value));
    } else {
        rows.bind_text(4, query.queue);
    }
    while (CMQ_TRY(rows.step())) lines.push_back(line_in(rows));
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
        } else if (*name >= name_of(query.from)) {
            CMQ_TRY(read_with_subscriptions(*name, query, lines));
        }
    if (is_message) CMQ_TRY(add_of_queues(query, lines));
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
            if (name >= name_of(of_all.from)) CMQ_TRY(read(name, of_whole_queue, of_all, lines));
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
