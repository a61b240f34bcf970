#include "log/repair/remains.h"

#include <algorithm>

#include "log/format.h"
#include "log/mark.h"
#include "store/sqlite_format.h"

namespace cmq::log {
namespace {

struct Pages {
    std::string bytes;                     // of the whole file
    std::vector<std::uint64_t> positions;  // of all pages and their older versions, in order
    std::map<std::uint64_t, std::uint64_t> newest;  // position by page number

    std::string_view at(std::uint64_t position) const {
        if (position >= bytes.size()) return {};
        return std::string_view(bytes).substr(position, page_bytes);
    }
};

Result<std::string> read_whole(store::File& file) {
    const auto size = CMQ_TRY(file.size());
    return file.read(0, static_cast<std::size_t>(size));
}

enum class Uncommitted { left_out, included };

/// The newest version of a page is the last one with a valid checksum, if there is any. Frames are
/// uncommitted if no valid commit frame follows them: either the commit was unfinished, or its end
/// is damaged.
Result<Pages> pages_of_wal(store::File& wal, Uncommitted uncommitted) {
    Pages pages{CMQ_TRY(read_whole(wal)), {}, {}};
    auto frames = CMQ_TRY(store::frames_of(wal, page_bytes));
    const auto ends = [](const store::WalFrame& frame) { return frame.commits && frame.fits; };
    while (uncommitted == Uncommitted::left_out && !frames.empty() && !ends(frames.back()))
        frames.pop_back();
    for (const auto& frame : frames) {
        pages.positions.push_back(frame.position);
        if (frame.fits) pages.newest[frame.page] = frame.position;
    }
    for (const auto& frame : frames) pages.newest.try_emplace(frame.page, frame.position);
    return pages;
}

Result<Pages> pages_of_body(store::File& body) {
    Pages pages{CMQ_TRY(read_whole(body)), {}, {}};
    for (std::uint64_t position = 0; position < pages.bytes.size(); position += page_bytes) {
        pages.positions.push_back(position);
        pages.newest[position / page_bytes + 1] = position;
    }
    return pages;
}

/// A WAL has a row once for each commit that wrote its page, and damage hits only some of them.
struct FoundRow {
    RowKind kind = RowKind::commit;
    std::optional<std::string> toc;   // the first intact one, or else a corrected one
    bool is_intact = false;           // `toc` needed no correction
    std::vector<std::string> bodies;  // all that differ, the one beside `toc` first; not checked
};
using FoundRows = std::map<std::uint64_t, FoundRow>;  // by number

/// Adds what `pages` hold of the rows up to `last`.
void find_rows(const Pages& pages, RowName last, FoundRows& rows) {
    const auto page_at = [&pages](std::uint64_t number) {
        const auto found = pages.newest.find(number);
        return found == pages.newest.end() ? std::string_view() : pages.at(found->second);
    };
    for (const auto position : pages.positions)
        for (const auto& cell : store::cells_in(pages.at(position))) {
            const auto number = static_cast<std::uint64_t>(cell.rowid);
            if (number > last.row) continue;
            const auto payload = store::payload_of(cell, page_at);
            const auto columns = store::columns_in(payload);
            if (columns.size() != 4) continue;
            auto& [kind, toc, is_intact, bodies] = rows[number];
            auto body = std::ranges::find(bodies, columns[3].bytes);
            if (body == bodies.end()) body = bodies.emplace(body, columns[3].bytes);
            if (is_intact) continue;
            auto valid = corrected(columns[2].bytes, {last.segment, number});
            if (!valid && toc) continue;
            is_intact = valid == columns[2].bytes;
            kind = static_cast<RowKind>(columns[1].number);
            toc = std::move(valid);
            std::iter_swap(bodies.begin(), body);
        }
}

/// Applies the readable rows of a file in order, even if rows between them are missing.
class Adder {
public:
    Adder(std::uint64_t number, FoundRows rows) : number_(number), rows_(std::move(rows)) {}

    FileRemains run() {
        for (const auto& [number, row] : rows_) remains_.bodies[number] = row.bodies.front();
        for (const auto& [number, row] : rows_)
            if (row.toc) take({number_, number}, row);
        return std::move(remains_);
    }

private:
    /// No checksum covers the kind of a row, so the others are tried if its toc is not of that
    /// kind.
    void take(RowName name, const FoundRow& row) {
        remains_.end = {std::max(remains_.end.value, name.row)};
        for (const auto kind : {row.kind, RowKind::commit, RowKind::opening, RowKind::sealing})
            if (take_as(kind, *row.toc, name)) return;
    }

    bool take_as(RowKind kind, std::string_view toc, RowName name) {
        switch (kind) {
            case RowKind::opening:
                return take_if_valid(decode_opening(toc, name));
            case RowKind::commit:
                return take_if_valid(decode_toc(toc, name));
            case RowKind::sealing:
                return take_if_valid(decode_sealing(toc, name), name);
        }
        return false;
    }

    bool take_if_valid(auto decoded, auto... more) {
        if (!decoded) return false;
        take(*std::move(decoded), more...);
        return true;
    }

    void take(Opening opening) {
        remains_.states = std::move(opening.states);
        for (const auto& [group, state] : remains_.states)
            chains_[{group, state.last.index}] = state.last.chain;
    }

    void take(const Toc& toc) {
        for (const auto& [group, base] : toc.bases) take_base(group, base);
        for (const auto& [group, entry] : toc.entries) {
            if (!are_bodies(group)) move_to(group, entry);
            take_entry(group, entry);
        }
        for (const auto& [group, hard] : toc.hard) remains_.states[group].hard = hard;
    }

    /// The index also has the entries of rows whose toc cannot be read.
    void take(Sealing sealing, RowName name) {
        if (!sealing.states.empty()) remains_.states = std::move(sealing.states);
        for (const auto& [group, range] : sealing.ranges)
            if (range.replaced_from != raft::Index{})
                remains_.replaced_from[group] = range.replaced_from;
        const auto bytes = corrected(remains_.bodies[name.row], name);
        const auto index = bytes ? decode_index(*bytes, name) : Result<FileIndex>(FileIndex{});
        if (!index) return;
        for (const auto& [group, entries] : *index)
            for (const auto& entry : entries)
                if (!has(remains_.entries[group], entry.index) &&
                    !has(remains_.damaged[group], entry.index))
                    take_entry(group, entry);
    }

    static bool has(const std::vector<Located>& entries, raft::Index index) {
        return std::ranges::binary_search(entries, index, {}, &Located::index);
    }

    void take_entry(raft::Group group, const Located& entry) {
        chains_[{group, entry.index}] = entry.chain;
        auto& body = remains_.bodies[entry.row];
        const auto payload = intact_payload(group, entry);
        if (payload) {
            if (body.size() < entry.offset) body.resize(entry.offset);
            body.replace(entry.offset, entry.length, *payload);
        }
        auto& all = payload ? remains_.entries[group] : remains_.damaged[group];
        all.insert(std::ranges::lower_bound(all, entry.index, {}, &Located::index), entry);
    }

    /// From any version of the entry's row; one that needs no correction is preferred.
    std::optional<std::string> intact_payload(raft::Group group, const Located& entry) const {
        const auto row = rows_.find(entry.row);
        if (row == rows_.end()) return std::nullopt;
        std::optional<std::string> best;
        for (const std::string_view body : row->second.bodies) {
            if (entry.offset > body.size() || entry.length > body.size() - entry.offset) continue;
            const auto found = body.substr(entry.offset, entry.length);
            if (crc_of(number_, group, entry, found) == entry.crc) return std::string(found);
            auto payload = corrected(number_, group, entry, found);
            if (payload && trusts_correction(group, entry, *payload)) best = std::move(payload);
        }
        return best;
    }

    /// In 256 KiB, one in 2,000 damaged sectors has the checksum of a flipped bit. The chain tells
    /// them apart, unless this file lacks the entry before, or the payload is a remainder, which
    /// begins with a zero byte (engine/core/entry.h). Then only a short one is trusted.
    bool trusts_correction(raft::Group group, const Located& entry,
                           std::string_view payload) const {
        constexpr std::size_t unconfirmed_bytes_max = 4096;  // one in 130,000
        const auto before = chains_.find({group, raft::previous(entry.index)});
        if (before == chains_.end() || payload.starts_with('\0'))
            return payload.size() <= unconfirmed_bytes_max;
        return raft::chain_of(entry.kind, payload, before->second) == entry.chain;
    }

    /// The entry replaces that index and all above.
    void move_to(raft::Group group, const Located& entry) {
        void_from(group, entry.index);
        remains_.states[group].last = {entry.index, entry.term, entry.chain};
    }

    void take_base(raft::Group group, const raft::Base& base) {
        auto& state = remains_.states[group];
        if (base.index > state.last.index) {  // a snapshot
            void_from(group, raft::next(state.base.index));
            state.last = {base.index, base.term, base.chain};
        }
        state.base = base;
        chains_[{group, base.index}] = base.chain;
    }

    void void_from(raft::Group group, raft::Index from) {
        for (auto* all : {&remains_.entries[group], &remains_.damaged[group]})
            while (!all->empty() && all->back().index >= from) all->pop_back();
        const auto [at, is_new] = remains_.replaced_from.try_emplace(group, from);
        if (!is_new) at->second = std::min(at->second, from);
    }

    const std::uint64_t number_;
    const FoundRows rows_;
    std::map<std::pair<raft::Group, raft::Index>, std::uint64_t> chains_;
    FileRemains remains_;
};

}  // namespace

std::string_view FileRemains::payload(const Located& entry) const {
    const std::string_view body = bodies.at(entry.row);
    return body.substr(std::min<std::uint64_t>(entry.offset, body.size()), entry.length);
}

Result<FileRemains> remains_of(store::Files& files, const Directory& directory,
                               std::uint64_t number) {
    const auto body = directory.body(number);
    const bool is_body = CMQ_TRY(files.exists(body));
    const auto path = is_body ? body : directory.wal(number);
    if (!CMQ_TRY(files.exists(path))) return FileRemains{};
    const auto file = CMQ_TRY(files.open(path, store::Open::existing));
    auto pages = is_body ? CMQ_TRY(pages_of_body(*file))
                         : CMQ_TRY(pages_of_wal(*file, Uncommitted::left_out));
    FoundRows rows;
    find_rows(pages, {number, UINT64_MAX}, rows);
    // A commit that looks unfinished was complete if the mark is at or after its row.
    if (const auto mark = CMQ_TRY(Mark::read(files, directory)); mark && !is_body) {
        pages = CMQ_TRY(pages_of_wal(*file, Uncommitted::included));
        find_rows(pages, {number, mark->journal.value}, rows);
    }
    return Adder(number, std::move(rows)).run();
}

Result<Remains> Remains::read(store::Files& files, const Directory& directory) {
    Remains remains(files, directory);
    const auto listing = CMQ_TRY(list(files, directory));
    auto numbers = listing.wals;
    numbers.insert(listing.bodies.begin(), listing.bodies.end());
    for (const auto number : numbers) {
        if (listing.gone.contains(number)) continue;
        const auto file = CMQ_TRY(remains_of(files, directory, number));
        remains.add(number, file);
    }
    return remains;
}

void Remains::add(std::uint64_t number, const FileRemains& file) {
    if (const auto from = file.replaced_from.find(first_group); from != file.replaced_from.end()) {
        places_.erase(places_.lower_bound(from->second), places_.end());
        damaged_.erase(damaged_.lower_bound(from->second), damaged_.end());
    }
    if (const auto own = file.damaged.find(first_group); own != file.damaged.end())
        for (const auto& entry : own->second) damaged_[entry.index] = {number, entry, first_group};
    for (const auto name : {first_group, bodies_of(first_group)}) {
        const auto entries = file.entries.find(name);
        if (entries == file.entries.end()) continue;
        for (const auto& entry : entries->second) {
            places_[entry.index] = {number, entry, name};
            damaged_.erase(entry.index);
        }
    }
    if (!file.states.empty()) states_ = file.states;
    end_ = std::max(end_, file.states.empty() ? Journal{} : file.end);
}

std::optional<raft::Index> Remains::next(raft::Index index) const {
    const auto found = places_.lower_bound(index);
    if (found == places_.end()) return std::nullopt;
    return found->first;
}

Result<const FileRemains*> Remains::file(std::uint64_t number) {
    if (read_number_ != number) read_ = CMQ_TRY(remains_of(*files_, directory_, number));
    read_number_ = number;
    return &read_;
}

Result<raft::Entry> Remains::entry(raft::Index index) {
    const auto& [number, located, name] = places_.at(index);
    const auto* read = CMQ_TRY(file(number));
    return raft::Entry{located.index, located.term, located.kind, located.chain,
                       make_blob(std::string(read->payload(located)))};
}

Result<std::string> Remains::payload_of_damaged(raft::Index index) {
    const auto& [number, located, name] = damaged_.at(index);
    const auto* read = CMQ_TRY(file(number));
    return std::string(read->payload(located));
}

}  // namespace cmq::log
