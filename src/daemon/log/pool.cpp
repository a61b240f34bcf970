#include "log/pool.h"

#include <algorithm>

#include "base/text.h"
#include "log/format.h"
#include "log/rows.h"

namespace cmq::log {
namespace {

/// The largest piece, which is synced at once. With 1 MiB, the throughput of the log is 10 to 20 %
/// lower, and its commits take longer.
constexpr std::uint64_t piece_bytes = 256 << 10;
/// Smaller pieces share a sync: each one makes the file system write the new size.
constexpr std::uint64_t unsynced_bytes_max = 2 << 20;

/// `3` is a WAL file, `3.blank` a database file.
constexpr auto no_suffix = "";
constexpr auto blank_suffix = ".blank";

/// The pool has only spare files, so it is made again if somebody has deleted it.
Result<std::vector<std::string>> list_pool(store::Files& files, const Directory& directory) {
    auto names = files.list(directory.pool());
    if (names || names.error().code != Code::not_found || !CMQ_TRY(files.exists(directory.mark())))
        return names;
    CMQ_TRY(files.make_directory(directory.pool()));
    return std::vector<std::string>{};
}

/// Numbers of the files in the pool, rising.
Result<std::vector<std::uint64_t>> numbers_in(store::Files& files, const Directory& directory,
                                              std::string_view suffix) {
    std::vector<std::uint64_t> numbers;
    for (const std::string_view name : CMQ_TRY(list_pool(files, directory))) {
        if (!name.ends_with(suffix)) continue;
        if (const auto number = parse_digits(name.substr(0, name.size() - suffix.size())))
            numbers.push_back(*number);
    }
    std::sort(numbers.begin(), numbers.end());
    return numbers;
}

/// Removes a file that could not be completed on a full disk, so that its space can be used.
Status whole_or_none(store::Files& files, const std::filesystem::path& path, Status written) {
    if (written || written.error().code != Code::disk_full) return written;
    // If this fails too, the next attempt overwrites the file.
    static_cast<void>(files.remove(path));
    return written;
}

/// The other thread may take or remove a file after it was listed.
Result<bool> was_there(const Status& done) {
    if (done || done.error().code == Code::not_found) return done.has_value();
    return tl::unexpected(done.error());
}

Status write_blank(store::Files& files, const std::filesystem::path& path) {
    const auto bytes = CMQ_TRY(blank_segment());
    auto file = CMQ_TRY(files.open(path, store::Open::create));
    CMQ_TRY(file->write(0, bytes));
    return file->sync();
}

constexpr std::uint64_t written_at_once = 256 << 10;

}  // namespace

Result<std::uint64_t> Pool::count() const {
    const auto numbers = CMQ_TRY(numbers_in(files_, directory_, no_suffix));
    return static_cast<std::uint64_t>(numbers.size());
}

Result<Room> Pool::room() const {
    constexpr std::uint64_t wanted = 2;
    const auto unit = options_.grow_first ? std::min(options_.grow_bytes, options_.segment_bytes)
                                          : options_.segment_bytes;
    const auto files = CMQ_TRY(count());
    const auto free_bytes = CMQ_TRY(files_.free_bytes(directory_.root));
    Room found{free_bytes, free_bytes < (wanted - std::min(files, wanted)) * unit};
    if (options_.headroom_bytes > 0)
        found.spare_bytes = files * options_.segment_bytes + CMQ_TRY(held_bytes());
    return found;
}

Result<std::uint64_t> Pool::held_bytes() const {
    const auto file = files_.open(headroom(), store::Open::reading);
    if (file) return (*file)->size();
    if (file.error().code == Code::not_found) return std::uint64_t{0};
    return tl::unexpected(file.error());
}

/// Whether one more WAL file might take the space that the headroom has released.
Result<bool> Pool::is_tight() const {
    if (options_.headroom_bytes == 0) return false;
    const auto free_bytes = CMQ_TRY(files_.free_bytes(directory_.root));
    return free_bytes < options_.segment_bytes + options_.headroom_bytes;
}

/// Nothing is synced: a file that a power cut takes is made again.
Status Pool::hold_headroom(std::uint64_t left_bytes) {
    const auto held = CMQ_TRY(held_bytes());
    if (held >= options_.headroom_bytes) return {};
    const auto free_bytes = CMQ_TRY(files_.free_bytes(directory_.root));
    if (free_bytes <= left_bytes) return {};
    CMQ_TRY(list_pool(files_, directory_));
    const auto file = CMQ_TRY(files_.open(headroom(), store::Open::create));
    // On a file system that cannot allocate, the file stays empty.
    CMQ_TRY(file->allocate(std::min(options_.headroom_bytes, held + free_bytes - left_bytes)));
    return {};
}

Status Pool::release_headroom() {
    // Some file systems reuse the space only once the removal is durable.
    if (!CMQ_TRY(was_there(files_.remove(headroom())))) return {};
    return files_.sync_directory(directory_.pool());
}

Status Pool::release_all() {
    CMQ_TRY(trim(0));
    return release_headroom();
}

Status Pool::place(const std::filesystem::path& segment, const std::filesystem::path& wal) {
    const bool took_segment = CMQ_TRY(place_segment(segment));
    const bool took_wal = CMQ_TRY(place_wal(wal));
    if (!took_segment && !took_wal) return {};
    return files_.sync_directory(directory_.pool());
}

/// Returns whether the file came from the pool. A file in the pool that differs from
/// blank_segment() is from another version of this program, and is removed.
Result<bool> Pool::place_segment(const std::filesystem::path& segment) {
    for (const auto number : CMQ_TRY(numbers_in(files_, directory_, blank_suffix))) {
        const auto blank = directory_.pool() / (std::to_string(number) + blank_suffix);
        const auto bytes = CMQ_TRY(blank_segment());
        const auto file = CMQ_TRY(files_.open(blank, store::Open::existing));
        if (CMQ_TRY(file->read(0, bytes.size() + 1)) == bytes) {
            CMQ_TRY(files_.rename(blank, segment));
            return true;
        }
        CMQ_TRY(files_.remove(blank));
    }
    CMQ_TRY(whole_or_none(files_, segment, write_blank(files_, segment)));
    return false;
}

Result<bool> Pool::place_wal(const std::filesystem::path& wal) {
    for (const auto number : CMQ_TRY(numbers_in(files_, directory_, no_suffix)))
        if (CMQ_TRY(was_there(files_.rename(directory_.pool() / std::to_string(number), wal))))
            return true;
    CMQ_TRY(files_.open(wal, store::Open::create));
    return false;
}

Result<bool> Pool::fill_piece(std::uint64_t bytes_max) {
    if (options_.grow_first) return false;
    if (CMQ_TRY(make_blank())) return true;
    if (CMQ_TRY(count()) >= options_.pool_files) return remove_allocated();
    if (!filling_ && CMQ_TRY(is_tight())) return false;
    const auto unfinished = directory_.pool() / "filling";
    if (!filling_) filling_ = Filling{CMQ_TRY(files_.open(unfinished, store::Open::create))};
    auto extended = extend(*filling_, bytes_max);
    if (!extended) filling_.reset();
    CMQ_TRY(whole_or_none(files_, unfinished, std::move(extended)));
    if (filling_->bytes < options_.segment_bytes) return true;
    const bool is_only_allocated = filling_->is_only_allocated;
    filling_.reset();
    if (!CMQ_TRY(files_.exists(unfinished))) return true;  // Somebody has deleted it.
    const auto number = CMQ_TRY(add(unfinished, no_suffix));
    only_allocated_.erase(number);  // Numbers are used again.
    if (is_only_allocated) only_allocated_.insert(number);
    return true;
}

/// Removes a file that was only allocated, so that a written one takes its place. Returns whether
/// there may have been one.
Result<bool> Pool::remove_allocated() {
    if (preparation_ == Preparation::allocated || only_allocated_.empty()) return false;
    const auto number = only_allocated_.extract(only_allocated_.begin()).value();
    CMQ_TRY(was_there(files_.remove(directory_.pool() / std::to_string(number))));
    return true;
}

/// Adds one database file if the pool lacks one. Returns whether it did.
Result<bool> Pool::make_blank() {
    const auto numbers = CMQ_TRY(numbers_in(files_, directory_, blank_suffix));
    if (numbers.size() >= options_.pool_files) return false;
    const auto unfinished = directory_.pool() / "filling.blank";
    CMQ_TRY(whole_or_none(files_, unfinished, write_blank(files_, unfinished)));
    CMQ_TRY(add(unfinished, blank_suffix));
    return true;
}

/// As a rule writes real bytes, so that the file system has nothing to record when the log
/// overwrites them.
Status Pool::extend(Filling& filling, std::uint64_t bytes_max) {
    if (preparation_ == Preparation::allocated &&
        CMQ_TRY(filling.file->allocate(options_.segment_bytes))) {
        filling.bytes = options_.segment_bytes;
        filling.is_only_allocated = true;
        return filling.file->sync();
    }
    const auto left = options_.segment_bytes - filling.bytes;
    const auto count = std::min(store::whole_blocks(std::min(bytes_max, piece_bytes)), left);
    CMQ_TRY(filling.file->write_zeros(filling.bytes, count));
    filling.bytes += count;
    const bool is_small = count < std::min(piece_bytes, left);
    if (is_small && filling.bytes - filling.synced < unsynced_bytes_max) return {};
    CMQ_TRY(filling.file->sync());
    filling.synced = filling.bytes;
    return {};
}

Result<std::uint64_t> Pool::add(const std::filesystem::path& path, const char* suffix) {
    const auto numbers = CMQ_TRY(numbers_in(files_, directory_, suffix));
    const auto number = numbers.empty() ? 1 : numbers.back() + 1;
    CMQ_TRY(files_.rename(path, directory_.pool() / (std::to_string(number) + suffix)));
    CMQ_TRY(files_.sync_directory(directory_.pool()));
    CMQ_TRY(files_.sync_directory(directory_.root));
    return number;
}

Status Pool::recycle(const std::filesystem::path& wal) {
    const bool is_full = CMQ_TRY(count()) >= limit_;
    if (is_full || CMQ_TRY(is_tight())) {
        CMQ_TRY(files_.remove(wal));
        return files_.sync_directory(directory_.root);
    }
    auto file = CMQ_TRY(files_.open(wal, store::Open::existing));
    if (options_.planted != Planted::recycled_header_kept) {
        CMQ_TRY(file->write(0, std::string(blank_bytes, '\0')));
        CMQ_TRY(file->sync());
    }
    const auto number = CMQ_TRY(add(wal, no_suffix));
    only_allocated_.erase(number);
    return {};
}

Status Pool::keep_extra(std::uint64_t files) {
    limit_ = options_.pool_files + files;
    return trim(limit_);
}

/// The directory is not synced: a file that is back after a power cut is removed again.
Status Pool::trim(std::uint64_t files) {
    auto numbers = CMQ_TRY(numbers_in(files_, directory_, no_suffix));
    for (; numbers.size() > files; numbers.pop_back())
        CMQ_TRY(was_there(files_.remove(directory_.pool() / std::to_string(numbers.back()))));
    return {};
}

Status Claim::begin(const std::filesystem::path& wal) {
    const auto file = CMQ_TRY(files_->open(wal, store::Open::existing));
    bytes_ = CMQ_TRY(file->size());
    wal_ = wal;
    return {};
}

Result<bool> Claim::cover(std::uint64_t bytes) {
    const auto with_ahead = [&](std::uint64_t more) {
        return std::max(bytes, std::min(bytes + more, options_->segment_bytes));
    };
    if (bytes_ >= with_ahead(options_->grow_bytes / 2)) return false;
    const auto extended = extend(with_ahead(options_->grow_bytes));
    const bool enough = !extended && extended.error().code == Code::disk_full && bytes_ >= bytes;
    if (!extended && !enough) return tl::unexpected(extended.error());
    return true;
}

/// If not everything could be written, the written part still counts.
Status Claim::extend(std::uint64_t bytes) {
    auto file = CMQ_TRY(files_->open(wal_, store::Open::existing));
    Status written;
    auto at = bytes_;
    while (written && at < bytes) {
        const auto count = std::min(written_at_once, bytes - at);
        written = file->write_zeros(at, count);
        if (written) at += count;
    }
    if (at == bytes_) return written;
    CMQ_TRY(file->sync());
    bytes_ = at;
    return written;
}

}  // namespace cmq::log
