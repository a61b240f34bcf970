#include "log/archive.h"

#include <algorithm>
#include <map>
#include <optional>

#include "log/kept.h"
#include "log/orderings.h"
#include "log/rows.h"
#include "log/segment.h"

namespace cmq::log {
namespace {

/// So many files keep their index and their cache in memory.
constexpr std::size_t indexes_max = 8;
/// So many segments remember where the pieces of their rows lie.
constexpr std::size_t segments_with_pieces_max = 64;

bool before(const Located& entry, raft::Index index) { return entry.index < index; }

const Located* find(const FileIndex& all, raft::Group group, raft::Index index) {
    const auto entries = all.find(group);
    if (entries == all.end()) return nullptr;
    const auto found =
        std::lower_bound(entries->second.begin(), entries->second.end(), index, before);
    return found != entries->second.end() && found->index == index ? &*found : nullptr;
}

/// Copied and synced per call of tidy_up. Takes some milliseconds, in which no entry can be read.
constexpr std::uint64_t slice_bytes = 4 << 20;
/// Read per call from a file to be thinned. Its caller rests after each.
constexpr std::uint64_t thinned_slice_bytes_max = 1 << 20;
/// A body file is rewritten if less than this percentage of it is live.
constexpr std::uint64_t live_percent_min = 30;
/// A sealed segment is kept, not copied, if live entries are this percentage of its file.
constexpr std::uint64_t kept_percent_min = 80;

std::uint64_t entry_bytes(const Ranges& ranges) {
    std::uint64_t sum = 0;
    for (const auto& [group, range] : ranges) sum += range.bytes();
    return sum;
}

/// Whether a newer file has replaced some of the entries.
bool is_cut(const Ranges& ranges) {
    return std::ranges::any_of(ranges, [](const auto& one) {
        return !one.second.empty() && one.second.last < one.second.stripes.back().last;
    });
}

/// A sealed segment, a kept one, or a body file.
struct ArchiveFile {
    enum class Kind { sealed, kept, body };
    Kind kind = Kind::sealed;
    // One of these two reads the file. Only a sealed segment is always open, and may have both.
    std::optional<Rows> rows;
    std::optional<KeptSegment> kept;
    WalLayout layout;  // of a sealed segment
    Ranges ranges;     // each ends before the entries that a newer file replaces
    std::uint64_t bytes = 0;
    std::optional<FileIndex> index;  // loaded when it is needed
    std::uint64_t used_at = 0;       // in Parts::uses
    bool lacks_index = false;        // the index cannot be read, so the file is not settled

    bool is_sealed() const { return kind == Kind::sealed; }
    bool may_be_closed() const { return !is_sealed() && (rows || kept); }
    bool has_index() const { return index.has_value(); }
    bool has_pieces() const { return kept && kept->has_pieces(); }
    /// Never with replaced entries: they would count again once the file that replaced them is
    /// dropped.
    bool is_worth_keeping(std::uint64_t alive) const {
        return alive * 100 >= bytes * kept_percent_min && !is_cut(ranges);
    }
    bool holds(raft::Group group, raft::Index wanted) const {
        const auto range = ranges.find(group);
        return range != ranges.end() && range->second.first <= wanted &&
               wanted <= range->second.last;
    }
};

/// Returns the least recently used of the files that `counts` selects, if they exceed `most`.
ArchiveFile* surplus_file(std::map<std::uint64_t, ArchiveFile>& all, std::uint64_t most,
                          bool (ArchiveFile::*counts)() const) {
    ArchiveFile* oldest = nullptr;
    std::uint64_t count = 0;
    for (auto& [number, file] : all) {
        if (!(file.*counts)()) continue;
        ++count;
        if (!oldest || file.used_at < oldest->used_at) oldest = &file;
    }
    return count > most ? oldest : nullptr;
}

/// A file that is being copied into a body file, over several calls.
struct Settling {
    std::uint64_t number;
    BodyWriter writer;
    FileIndex index;  // of the source file
    FileIndex::const_iterator group;
    std::size_t next = 0;      // in the group's entries
    Archive::Thinned thinned;  // without functions: entries are copied unchanged
};

/// How far this round of scrubbing has come.
struct ScrubCursor {
    std::uint64_t file = 0;
    raft::Group group;
    raft::Index index;
};

}  // namespace

struct Archive::Parts {
    Parts(store::Files& files_, Options options_)
        : files(files_),
          options(std::move(options_)),
          directory{options.directory},
          pool(files, options) {}

    struct Place {
        std::uint64_t number = 0;
        ArchiveFile* file = nullptr;
        Located located;
    };
    Result<std::optional<Place>> locate(raft::Group group, raft::Index index);
    void insert(std::uint64_t number, ArchiveFile file);
    Result<std::optional<raft::Entry>> read(raft::Group group, raft::Index index);
    Status open_body(std::uint64_t number);
    Status open_file(std::uint64_t number, ArchiveFile& file);
    Result<raft::Entry> entry_in(std::uint64_t number, ArchiveFile& file, raft::Group group,
                                 const Located& located);
    Result<raft::Entry> entry_in_wal(const Place& place, raft::Group group);
    Result<const FileIndex*> index_of(std::uint64_t number, ArchiveFile& file);
    void close_least_used();

    struct Wanted {
        Settled settled;
        const Live& live;
        Thinned* thinned;  // null: no file is to be thinned
    };
    Result<bool> tidy_up(const Wanted& wanted);
    Result<bool> drop_any(const Wanted& wanted);
    bool is_settled(const ArchiveFile& file) const;
    std::uint64_t live_bytes(const ArchiveFile& file, const Live& live) const;
    bool is_segment_to_copy(const ArchiveFile& file, const Live& live) const;
    Result<bool> tidy_file(std::uint64_t number, ArchiveFile& file, const Wanted& wanted);
    Result<bool> keep(std::uint64_t number, ArchiveFile& file, std::uint64_t alive);
    Status begin_settling(std::uint64_t number, ArchiveFile& file);
    Status settle_slice(const Wanted& wanted);
    Status keep_remainder(raft::Group group, const Located& located, const raft::Entry& entry);
    void leave_whole(const Wanted& wanted);
    Status whole_or_none(Status settled);
    Status give_up(raft::Group group, raft::Index index, const Error& error);
    Status finish_settling();
    Status drop(std::uint64_t number, const Live& live);
    Status remove_files_of_segment(std::uint64_t number);
    Status forget_gone(const std::set<std::uint64_t>& listed);

    Status scrub_file(std::uint64_t number, ArchiveFile& file, std::uint64_t& bytes_left,
                      std::vector<raft::Index>& damaged);

    store::Files& files;
    const Options options;
    const Directory directory;
    Pool pool;
    std::map<std::uint64_t, ArchiveFile> all;
    Settled settled_up_to{};
    std::optional<Settling> settling;
    std::uint64_t thinned_bytes = 0;       // read by the last call of tidy_up
    std::optional<raft::Index> unsettled;  // the entry that could not be read
    ScrubCursor scrubbed;
    std::optional<std::set<std::uint64_t>> listed;  // files that the active segment still names
    std::unique_ptr<store::File> mark;
    std::uint64_t uses = 0;
};

Archive::Archive(store::Files& files, Options options)
    : parts_(std::make_unique<Parts>(files, std::move(options))) {}
Archive::~Archive() = default;

Status Archive::open_bodies(const std::vector<std::uint64_t>& numbers) {
    for (const auto number : numbers) CMQ_TRY(parts_->open_body(number));
    return {};
}

Status Archive::Parts::open_body(std::uint64_t number) {
    const auto path = directory.body(number);
    auto rows = CMQ_TRY(Rows::open_body(files, path));
    const auto last = CMQ_TRY(rows.last());
    if (!last || last->kind != RowKind::sealing)
        return fail(Code::corrupt, path.string() + ": its last row, the index, is missing");
    auto sealing = decode_sealing(last->toc, {number, last->number});
    if (!sealing) return tl::unexpected(in_file(path.string(), sealing.error()));
    ArchiveFile file;
    file.kind = ArchiveFile::Kind::body;
    file.ranges = std::move(sealing->ranges);
    file.bytes = entry_bytes(file.ranges);
    rows.drop_cache();
    file.rows = std::move(rows);
    file.used_at = ++uses;
    insert(number, std::move(file));
    close_least_used();
    return {};
}

void Archive::adopt_kept(std::uint64_t number, Ranges ranges, std::uint64_t file_bytes) {
    ArchiveFile file;
    file.kind = ArchiveFile::Kind::kept;
    file.ranges = std::move(ranges);
    file.bytes = file_bytes;
    parts_->insert(number, std::move(file));
}

void Archive::adopt(SealedSegment sealed) {
    ArchiveFile file;
    file.rows = std::move(sealed->rows);
    file.ranges = std::move(sealed->sealing.ranges);
    file.bytes = sealed->wal_bytes;
    file.layout = std::move(sealed->layout);
    // Only large commits fill their pages so well.
    const bool is_dense = entry_bytes(file.ranges) * 100 >= file.bytes * kept_percent_min;
    parts_->pool.set_preparation(is_dense ? Pool::Preparation::allocated
                                          : Pool::Preparation::written);
    parts_->listed = std::move(sealed->listed_by_next);
    parts_->insert(sealed->number, std::move(file));
}

/// Files are inserted in any order when the log is opened. A newer file that replaces entries ends
/// the ranges of older files there.
void Archive::Parts::insert(std::uint64_t number, ArchiveFile file) {
    const auto cut = [](ArchiveFile& older, const ArchiveFile& newer) {
        for (const auto& [group, range] : newer.ranges) {
            const auto found = older.ranges.find(group);
            if (range.replaced_from == raft::Index{} || found == older.ranges.end()) continue;
            const raft::Index last{range.replaced_from.value - 1};
            found->second.last = std::min(found->second.last, last);
        }
    };
    for (auto& [other_number, other] : all) {
        if (other_number < number) cut(other, file);
        if (other_number > number) cut(file, other);
    }
    all[number] = std::move(file);
}

/// If the entry itself is damaged, a body fetched from another node replaces it.
Result<raft::Entry> Archive::read(raft::Index index) {
    auto own = parts_->read(first_group, index);
    if (own && *own) return **std::move(own);
    auto fetched = parts_->read(bodies_of(first_group), index);
    if (fetched && *fetched) return **std::move(fetched);
    for (const auto* failed : {&own, &fetched})
        if (!*failed) return tl::unexpected(failed->error());
    return fail(Code::not_found, parts_->directory.root.string() + ": entry " +
                                     std::to_string(index.value) +
                                     " of group 1 is in no sealed segment or body file");
}

Result<bool> Archive::holds(raft::Index index) {
    for (const auto name : {first_group, bodies_of(first_group)})
        if (CMQ_TRY(parts_->locate(name, index))) return true;
    return false;
}

void Archive::void_from(raft::Index from) {
    for (auto& [number, file] : parts_->all)
        if (const auto range = file.ranges.find(first_group); range != file.ranges.end())
            range->second.last = std::min(range->second.last, raft::previous(from));
}

Result<std::optional<Archive::Parts::Place>> Archive::Parts::locate(raft::Group group,
                                                                    raft::Index index) {
    for (auto file = all.rbegin(); file != all.rend(); ++file) {
        if (!file->second.holds(group, index)) continue;
        const auto& entries = *CMQ_TRY(index_of(file->first, file->second));
        if (const auto* located = find(entries, group, index))
            return Place{file->first, &file->second, *located};
    }
    return std::nullopt;
}

Result<std::optional<raft::Entry>> Archive::Parts::read(raft::Group group, raft::Index index) {
    const auto place = CMQ_TRY(locate(group, index));
    if (!place) return std::nullopt;
    auto& file = *place->file;
    CMQ_TRY(open_file(place->number, file));
    if (options.planted == Planted::body_crc_ignored && file.rows)
        return CMQ_TRY(file.rows->unchecked(place->located));
    // If this fails, SQLite decides: it has the file open, and may have another version of a page.
    if (file.is_sealed() && place->located.offset >= page_bytes)
        if (auto entry = entry_in_wal(*place, group)) return *std::move(entry);
    return CMQ_TRY(entry_in(place->number, file, group, place->located));
}

/// Reads an entry of a sealed segment without SQLite, which would read all pages of the row that
/// lie before the entry.
Result<raft::Entry> Archive::Parts::entry_in_wal(const Place& place, raft::Group group) {
    auto& file = *place.file;
    if (!file.kept)
        file.kept =
            CMQ_TRY(KeptSegment::of_sealed(files, directory, place.number, file.layout, {}));
    return file.kept->entry(group, place.located);
}

/// If `N.kept` was damaged while the log was open, SQLite reads that segment.
Status Archive::Parts::open_file(std::uint64_t number, ArchiveFile& file) {
    file.used_at = ++uses;
    if (file.rows || file.kept) return {};
    if (file.kind == ArchiveFile::Kind::body) {
        file.rows = CMQ_TRY(Rows::open_body(files, directory.body(number)));
    } else {
        file.kept = CMQ_TRY(KeptSegment::open(files, directory, number));
        if (!file.kept) file.rows = CMQ_TRY(Rows::open_segment(files, directory.segment(number)));
    }
    close_least_used();
    return {};
}

Result<raft::Entry> Archive::Parts::entry_in(std::uint64_t number, ArchiveFile& file,
                                             raft::Group group, const Located& located) {
    CMQ_TRY(open_file(number, file));
    return file.rows ? file.rows->entry(number, group, located) : file.kept->entry(group, located);
}

Result<const FileIndex*> Archive::Parts::index_of(std::uint64_t number, ArchiveFile& file) {
    CMQ_TRY(open_file(number, file));
    if (!file.index) {
        file.index = CMQ_TRY(file.rows ? load_index(*file.rows, number) : file.kept->index());
        close_least_used();
    }
    return &*file.index;
}

/// Call it after each file that is opened, and each index that is loaded. A sealed segment keeps
/// its connection until it is dropped.
void Archive::Parts::close_least_used() {
    if (auto* file = surplus_file(all, options.open_files_max, &ArchiveFile::may_be_closed)) {
        file->rows.reset();
        file->kept.reset();
    }
    if (auto* file = surplus_file(all, indexes_max, &ArchiveFile::has_index)) {
        file->index.reset();
        if (file->rows) file->rows->drop_cache();
        if (file->kept) file->kept->drop_cache();
    }
    if (auto* file = surplus_file(all, segments_with_pieces_max, &ArchiveFile::has_pieces))
        file->kept->drop_pieces();
}

Result<bool> Archive::tidy_up(Settled settled, const Live& live, Thinned* thinned) {
    const Parts::Wanted wanted{settled, live, thinned};
    auto done = parts_->tidy_up(wanted);
    if (done || done.error().code != Code::disk_full || parts_->settling) return done;
    if (CMQ_TRY(parts_->drop_any(wanted))) return true;
    return done;
}

std::uint64_t Archive::thinned_slice_bytes() const { return parts_->thinned_bytes; }

std::set<std::uint64_t> Archive::segments_to_copy(const Live& live) const {
    std::set<std::uint64_t> numbers;
    for (const auto& [number, file] : parts_->all)
        if (parts_->is_segment_to_copy(file, live)) numbers.insert(number);
    return numbers;
}

void Archive::each_file(const std::set<std::uint64_t>& segments,
                        const std::function<void(std::uint64_t, const Range&)>& take) const {
    for (const auto group : {first_group, bodies_of(first_group)})
        for (const auto& [number, file] : parts_->all) {
            if (file.is_sealed() && !segments.contains(number)) continue;
            const auto range = file.ranges.find(group);
            if (range != file.ranges.end() && parts_->is_settled(file)) take(number, range->second);
        }
}

std::uint64_t Archive::overhead_bytes(std::uint64_t number) const {
    const auto& file = parts_->all.at(number);
    return file.kind == ArchiveFile::Kind::kept ? file.bytes - entry_bytes(file.ranges) : 0;
}

raft::Index Archive::behind(std::uint64_t bytes) const {
    std::uint64_t sum = 0;
    for (auto file = parts_->all.rbegin(); file != parts_->all.rend(); ++file) {
        const auto range = file->second.ranges.find(first_group);
        if (!file->second.is_sealed() || range == file->second.ranges.end()) continue;
        sum += file->second.bytes;
        if (sum > bytes) return range->second.last;
    }
    return {};
}

void Archive::hold_open() {
    std::uint64_t open = 0;
    for (const auto& [number, file] : parts_->all)
        if (file.may_be_closed()) ++open;
    for (auto& [number, file] : parts_->all) {
        if (open >= parts_->options.open_files_max) return;
        if (file.rows || file.kept) continue;
        (void)parts_->open_file(number, file);  // Whoever reads the file reports a failure.
        ++open;
    }
}

Status Archive::sync_mark() {
    auto& mark = parts_->mark;
    if (!mark) mark = CMQ_TRY(parts_->files.open(parts_->directory.mark(), store::Open::existing));
    return mark->sync();
}

Result<bool> Archive::fill_pool(std::uint64_t bytes_max) {
    return parts_->pool.fill_piece(bytes_max);
}

void Archive::expect_small_commits() { parts_->pool.set_preparation(Pool::Preparation::written); }

Result<bool> Archive::has_spare_file() const { return CMQ_TRY(parts_->pool.count()) > 0; }

Status Archive::keep_extra_files(std::uint64_t files) { return parts_->pool.keep_extra(files); }

Pool& Archive::pool() { return parts_->pool; }

Result<Archive::Usage> Archive::usage() {
    Usage usage;
    for (const auto& [number, file] : parts_->all) {
        ++(file.is_sealed() ? usage.sealed_segments : usage.body_files);
        usage.bytes += file.bytes;
    }
    usage.pool_files = CMQ_TRY(parts_->pool.count());
    usage.bytes += usage.pool_files * parts_->options.segment_bytes;
    usage.room = CMQ_TRY(parts_->pool.room());
    return usage;
}

Result<bool> Archive::Parts::tidy_up(const Wanted& wanted) {
    settled_up_to.entries = std::max(settled_up_to.entries, wanted.settled.entries);
    settled_up_to.bodies = std::max(settled_up_to.bodies, wanted.settled.bodies);
    thinned_bytes = 0;
    if (settling) {
        CMQ_TRY(whole_or_none(settle_slice(wanted)));
        return true;
    }
    for (auto& [number, file] : all) {
        // No newer file may go first: it could be one that replaces entries of this one.
        if (number > wanted.settled.last_segment_to_copy && is_segment_to_copy(file, wanted.live))
            break;
        if (CMQ_TRY(tidy_file(number, file, wanted))) return true;
    }
    if (listed) CMQ_TRY(forget_gone(*std::exchange(listed, {})));
    return false;
}

/// Drops one file that holds nothing live, and returns whether there was one. A file stays while an
/// older one has entries that it replaced: those would count again after a restart.
Result<bool> Archive::Parts::drop_any(const Wanted& wanted) {
    raft::Index older_end;
    for (const auto& [number, file] : all) {
        bool replaces = false;
        if (const auto found = file.ranges.find(first_group); found != file.ranges.end()) {
            const auto& range = found->second;
            replaces = range.replaced_from != raft::Index{} && range.replaced_from <= older_end;
            if (!range.empty()) older_end = std::max(older_end, range.stripes.back().last);
        }
        if (replaces || !is_settled(file) || live_bytes(file, wanted.live) > 0) continue;
        CMQ_TRY(drop(number, wanted.live));
        return true;
    }
    return false;
}

/// Whether all ranges of `file` are settled (see Archive::Settled).
bool Archive::Parts::is_settled(const ArchiveFile& file) const {
    return std::all_of(file.ranges.begin(), file.ranges.end(), [this](const auto& one) {
        const auto& [group, range] = one;
        const auto last = are_bodies(group) ? settled_up_to.bodies : settled_up_to.entries;
        return range.first > range.last || range.last <= last;
    });
}

std::uint64_t Archive::Parts::live_bytes(const ArchiveFile& file, const Live& live) const {
    std::uint64_t sum = 0;
    for (const auto& [group, range] : file.ranges)
        for (const auto& stripe : range.stripes) {
            if (stripe.first > range.last) break;
            const auto last = std::min(stripe.last, range.last);
            if (live(stripe.first, last)) sum += std::max<std::uint64_t>(stripe.bytes, 1);
        }
    return sum;
}

bool Archive::Parts::is_segment_to_copy(const ArchiveFile& file, const Live& live) const {
    if (!file.is_sealed() || file.lacks_index || !is_settled(file)) return false;
    const auto alive = live_bytes(file, live);
    return alive > 0 && !file.is_worth_keeping(alive);
}

Result<bool> Archive::Parts::tidy_file(std::uint64_t number, ArchiveFile& file,
                                       const Wanted& wanted) {
    if (!is_settled(file)) return false;
    const auto alive = live_bytes(file, wanted.live);
    if (alive == 0) {
        CMQ_TRY(drop(number, wanted.live));
        return true;
    }
    const bool is_thinned = wanted.thinned && wanted.thinned->files.contains(number);
    if (!file.is_sealed() && !is_thinned && alive * 100 >= file.bytes * live_percent_min)
        return false;
    if (file.lacks_index) return false;
    if (file.is_sealed() && CMQ_TRY(keep(number, file, alive))) return true;
    const auto begun = begin_settling(number, file);
    file.lacks_index = !begun && begun.error().code == Code::corrupt;
    if (file.lacks_index) return false;  // it stays; its bodies are read from other nodes
    CMQ_TRY(whole_or_none(begun));
    if (is_thinned) settling->thinned = {{}, wanted.thinned->lives, wanted.thinned->remainder};
    CMQ_TRY(whole_or_none(settle_slice(wanted)));
    return true;
}

/// Returns whether the segment stays in place. It does not if its first or last row is not where
/// the layout says; the copy then finds out whether that is damage.
Result<bool> Archive::Parts::keep(std::uint64_t number, ArchiveFile& file, std::uint64_t alive) {
    if (!file.is_worth_keeping(alive)) return false;
    auto kept = CMQ_TRY(KeptSegment::of_sealed(files, directory, number, file.layout, file.ranges));
    if (alive * 100 < kept.file_bytes() * kept_percent_min) return false;
    if (!CMQ_TRY(kept.is_readable())) return false;
    if (checks_orderings) CMQ_CHECK(is_settled(file));
    CMQ_TRY(kept.save(files, directory));
    file.kind = ArchiveFile::Kind::kept;
    file.bytes = kept.file_bytes();
    file.rows.reset();
    file.layout = {};
    kept.drop_cache();
    file.kept = std::move(kept);
    close_least_used();
    return true;
}

/// An incomplete body file must never get its final name; on a full disk it is removed at once.
Status Archive::Parts::whole_or_none(Status settled) {
    if (settled || settled.error().code != Code::disk_full) return settled;
    settling.reset();
    for (const auto number : CMQ_TRY(list(files, directory)).new_bodies)
        CMQ_TRY(files.remove(directory.new_body(number)));
    return settled;
}

Status Archive::Parts::begin_settling(std::uint64_t number, ArchiveFile& file) {
    if (checks_orderings) {  // A copy leaves out dead entries, so no restart may need them (D5).
        CMQ_CHECK(is_settled(file));
        CMQ_CHECK(!settling);
    }
    auto index = *CMQ_TRY(index_of(number, file));
    for (auto& [group, entries] : index) {
        const auto last = file.ranges[group].last;
        while (!entries.empty() && entries.back().index > last) entries.pop_back();
    }
    auto writer = CMQ_TRY(BodyWriter::make(files, directory, number));
    settling.emplace(Settling{number, std::move(writer), std::move(index), {}, 0, {}});
    settling->group = settling->index.begin();
    return {};
}

Status Archive::Parts::settle_slice(const Wanted& wanted) {
    auto& work = *settling;
    auto& file = all.at(work.number);
    CMQ_TRY(open_file(work.number, file));
    const bool is_thinned = work.thinned.lives != nullptr;
    for (std::uint64_t read_bytes = 0; work.group != work.index.end();) {
        if (read_bytes >= (is_thinned ? thinned_slice_bytes_max : slice_bytes)) return {};
        const auto& [group, entries] = *work.group;
        if (work.next == entries.size()) {
            ++work.group;
            work.next = 0;
            continue;
        }
        const auto& located = entries[work.next++];
        if (!wanted.live(located.index, located.index)) continue;
        if (is_thinned && !work.thinned.lives(located.index)) continue;
        const auto entry = entry_in(work.number, file, group, located);
        if (!entry && is_thinned && entry.error().code == Code::corrupt) {
            leave_whole(wanted);
            return {};
        }
        if (!entry) {
            CMQ_TRY(give_up(group, located.index, entry.error()));
            continue;
        }
        read_bytes += located.length;
        if (is_thinned) {
            thinned_bytes = read_bytes;
            CMQ_TRY(keep_remainder(group, located, *entry));
        } else {
            CMQ_TRY(work.writer.add(group, located, *entry->payload));
        }
        if (work.writer.unsynced_bytes() >= slice_bytes) return work.writer.sync();
    }
    const auto number = work.number;
    CMQ_TRY(finish_settling());
    if (is_thinned && wanted.thinned) wanted.thinned->files.erase(number);
    return {};
}

/// The shortened payload gets a checksum of its own.
Status Archive::Parts::keep_remainder(raft::Group group, const Located& located,
                                      const raft::Entry& entry) {
    auto& work = *settling;
    const auto left = work.thinned.remainder(entry);
    auto changed = located;
    changed.length = left.size();
    changed.crc = crc_of(work.number, group, changed, left);
    return work.writer.add(group, changed, left);
}

/// Stops thinning a file in which an entry that is still needed is damaged. `scrub`, or the whole
/// copy of a sealed segment, will report the entry, and other nodes may have it.
void Archive::Parts::leave_whole(const Wanted& wanted) {
    if (wanted.thinned) wanted.thinned->files.erase(settling->number);
    settling.reset();
}

/// A damaged entry may be dropped if it was fetched from another node in the meantime.
Status Archive::Parts::give_up(raft::Group group, raft::Index index, const Error& error) {
    if (error.code != Code::corrupt) return tl::unexpected(error);
    const auto other = are_bodies(group) ? group_of(group) : bodies_of(group);
    if (const auto copy = read(other, index); copy && *copy) return {};
    unsettled = index;
    settling.reset();
    return tl::unexpected(error);
}

/// Once the body file has its final name, the old file is not needed.
Status Archive::Parts::finish_settling() {
    const auto number = settling->number;
    std::map<raft::Group, raft::Index> replaced_from;
    for (const auto& [group, range] : all.at(number).ranges)
        if (range.replaced_from != raft::Index{}) replaced_from[group] = range.replaced_from;
    auto ranges = CMQ_TRY(std::move(settling->writer).finish(replaced_from));
    settling.reset();
    const bool was_body = all.at(number).kind == ArchiveFile::Kind::body;
    all.erase(number);
    ArchiveFile file;
    file.kind = ArchiveFile::Kind::body;
    file.ranges = std::move(ranges);
    file.bytes = entry_bytes(file.ranges);
    insert(number, std::move(file));
    (void)open_file(number, all.at(number));  // Whoever reads the file reports a failure.
    if (was_body) return {};
    return remove_files_of_segment(number);
}

Status Archive::Parts::drop(std::uint64_t number, const Live& live) {
    if (checks_orderings) {  // Neither a restart, a follower nor a message needs the file (D2, D5).
        CMQ_CHECK(is_settled(all.at(number)));
        CMQ_CHECK(live_bytes(all.at(number), live) == 0);
        CMQ_CHECK(!settling);
    }
    CMQ_TRY(mark_gone(files, directory, number));
    const bool was_body = all.at(number).kind == ArchiveFile::Kind::body;
    all.erase(number);
    if (!was_body) return remove_files_of_segment(number);
    CMQ_TRY(files.remove(directory.body(number)));
    return files.sync_directory(directory.root);
}

/// The connection must be closed. The WAL goes first: if a crash leaves only the `.seg`, the body
/// file or the `gone` file beside it shows that it is a left-over.
Status Archive::Parts::remove_files_of_segment(std::uint64_t number) {
    if (checks_orderings && all.contains(number))  // Its live entries have moved to a body file.
        CMQ_CHECK(all.at(number).kind == ArchiveFile::Kind::body);
    const auto wal = directory.wal(number);
    auto recycled = pool.recycle(wal);
    // On a full disk the WAL is removed instead: this is not retried, and nothing depends on it.
    if (!recycled && recycled.error().code == Code::disk_full) recycled = files.remove(wal);
    CMQ_TRY(std::move(recycled));
    CMQ_TRY(files.remove(directory.segment(number)));
    if (CMQ_TRY(files.exists(directory.kept(number))))
        CMQ_TRY(files.remove(directory.kept(number)));
    return files.sync_directory(directory.root);
}

/// A `gone` file is needed only while the newest segment names its number.
Status Archive::Parts::forget_gone(const std::set<std::uint64_t>& listed_now) {
    for (const auto number : CMQ_TRY(list(files, directory)).gone)
        if (!listed_now.contains(number)) CMQ_TRY(files.remove(directory.gone(number)));
    return {};
}

std::optional<raft::Index> Archive::damaged() const { return parts_->unsettled; }

std::uint64_t Archive::newest_file() const {
    return parts_->all.empty() ? 0 : parts_->all.rbegin()->first;
}

Result<Archive::Scrubbed> Archive::scrub(std::uint64_t bytes_max, std::uint64_t last_file) {
    Scrubbed scrubbed;
    auto& cursor = parts_->scrubbed;
    std::vector<raft::Index> damaged;
    for (auto left = bytes_max; left > 0;) {
        const auto file = parts_->all.lower_bound(cursor.file);
        scrubbed.round_ends = file == parts_->all.end() || file->first > last_file;
        if (scrubbed.round_ends) {
            cursor = {};
            break;
        }
        if (file->first != cursor.file) cursor = {file->first, {}, {}};
        CMQ_TRY(parts_->scrub_file(file->first, file->second, left, damaged));
    }
    for (const auto index : damaged) {
        const auto copy = read(index);
        if (!copy && copy.error().code == Code::corrupt) scrubbed.damaged.push_back(index);
    }
    return scrubbed;
}

/// Reads on from the cursor, at most to the end of the file.
Status Archive::Parts::scrub_file(std::uint64_t number, ArchiveFile& file,
                                  std::uint64_t& bytes_left, std::vector<raft::Index>& damaged) {
    const auto found = index_of(number, file);
    if (!found && found.error().code != Code::corrupt) return tl::unexpected(found.error());
    if (!found) {  // without its index no entry can be located
        for (const auto& [group, range] : file.ranges)
            for (const auto& stripe : range.stripes)
                for (auto index = stripe.first; index <= std::min(stripe.last, range.last);
                     ++index.value)
                    damaged.push_back(index);
        scrubbed = {number + 1, {}, {}};
        return {};
    }
    const auto index = **found;  // a copy: reading may evict the original
    for (const auto& [group, entries] : index) {
        if (group < scrubbed.group) continue;
        for (const auto& located : entries) {
            if (group == scrubbed.group && located.index <= scrubbed.index) continue;
            if (!file.holds(group, located.index)) break;
            if (bytes_left == 0) return {};
            bytes_left -= std::min<std::uint64_t>(bytes_left, located.length + 1);
            scrubbed.group = group;
            scrubbed.index = located.index;
            CMQ_TRY(open_file(number, file));
            const auto entry = entry_in(number, file, group, located);
            if (entry) continue;
            if (entry.error().code != Code::corrupt) return tl::unexpected(entry.error());
            damaged.push_back(located.index);
        }
    }
    scrubbed = {number + 1, {}, {}};
    return {};
}

}  // namespace cmq::log
