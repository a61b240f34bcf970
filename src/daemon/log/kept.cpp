#include "log/kept.h"

#include <algorithm>
#include <utility>

#include "base/bytes.h"
#include "base/hash.h"
#include "log/rows.h"
#include "store/sqlite_format.h"

namespace cmq::log {
namespace {

constexpr std::uint8_t kept_version = 1;
constexpr std::size_t kept_crc_bytes = 4;
constexpr std::size_t row_columns = 4;  // the last one is the body

struct KeptFile {
    std::string wal_header;
    WalLayout layout;
    Ranges ranges;
};

std::optional<KeptFile> decode_kept(std::string_view bytes, std::uint64_t number) {
    if (bytes.size() <= kept_crc_bytes) return std::nullopt;
    const auto content = bytes.substr(0, bytes.size() - kept_crc_bytes);
    if (Decoder(bytes.substr(content.size())).u32() != crc32c(content)) return std::nullopt;
    Decoder in(content);
    if (in.u8() != kept_version) return std::nullopt;
    KeptFile kept;
    kept.wal_header = in.text();
    kept.layout.last_row = {in.varint()};
    std::uint64_t end = 0;
    for (auto left = in.varint(); left > 0 && in.ok(); --left) {
        end += in.varint();
        kept.layout.transaction_ends.push_back(end);
    }
    auto sealing = decode_sealing(in.text(), {number, kept.layout.last_row.value});
    if (!sealing || !in.done() || kept.layout.transaction_ends.empty()) return std::nullopt;
    kept.ranges = std::move(sealing->ranges);
    return kept;
}

}  // namespace

Result<KeptSegment> KeptSegment::of_sealed(store::Files& files, const Directory& directory,
                                           std::uint64_t number, WalLayout layout, Ranges ranges) {
    KeptSegment kept;
    kept.number_ = number;
    kept.name_ = directory.wal(number).string();
    kept.wal_ = CMQ_TRY(files.open(directory.wal(number), store::Open::existing));
    kept.wal_header_ = CMQ_TRY(kept.wal_->read(0, store::wal_header_bytes));
    kept.file_bytes_ = CMQ_TRY(kept.wal_->size());
    kept.layout_ = std::move(layout);
    kept.ranges_ = std::move(ranges);
    return kept;
}

Result<std::optional<KeptSegment>> KeptSegment::open(store::Files& files,
                                                     const Directory& directory,
                                                     std::uint64_t number) {
    for (const auto& path : {directory.kept(number), directory.wal(number)})
        if (!CMQ_TRY(files.exists(path))) return std::nullopt;
    const auto file = CMQ_TRY(files.open(directory.kept(number), store::Open::existing));
    const auto size = CMQ_TRY(file->size());
    auto saved = decode_kept(CMQ_TRY(file->read(0, static_cast<std::size_t>(size))), number);
    if (!saved) return std::nullopt;
    auto kept = CMQ_TRY(
        of_sealed(files, directory, number, std::move(saved->layout), std::move(saved->ranges)));
    if (kept.wal_header_ != saved->wal_header) return std::nullopt;
    if (kept.file_bytes_ < kept.layout_.transaction_ends.back()) return std::nullopt;
    return std::optional<KeptSegment>(std::move(kept));
}

/// Rows are counted from the end, so if these two are in place, all between them are.
Result<bool> KeptSegment::is_readable() {
    const auto last = layout_.last_row.value;
    for (const auto row : {last + 1 - layout_.transaction_ends.size(), last}) {
        const auto loaded = load(row);
        if (!loaded && loaded.error().code == Code::corrupt) return false;
        if (!loaded) return tl::unexpected(loaded.error());
    }
    return true;
}

Status KeptSegment::save(store::Files& files, const Directory& directory) const {
    std::string bytes;
    Encoder out(bytes);
    out.u8(kept_version).text(wal_header_).varint(layout_.last_row.value);
    out.varint(layout_.transaction_ends.size());
    std::uint64_t before = 0;
    for (const auto end : layout_.transaction_ends) out.varint(end - std::exchange(before, end));
    out.text(encode(Sealing{{}, ranges_}, {number_, layout_.last_row.value}));
    out.u32(crc32c(bytes));
    const auto file = CMQ_TRY(files.open(directory.kept(number_), store::Open::create));
    return file->write(0, bytes);
}

Result<raft::Entry> KeptSegment::entry(raft::Group group, const Located& located) {
    auto payload = CMQ_TRY(read_payload(located));
    auto entry = entry_of(number_, group, located, std::move(payload));
    if (!entry) return tl::unexpected(in_file(name_, entry.error()));
    return entry;
}

Result<std::string> KeptSegment::read_payload(const Located& located) {
    const auto known = rows_.find(located.row);
    if (known == rows_.end() || loaded_row_ == located.row) {
        auto body = CMQ_TRY(body_of(located.row));
        body.remove_prefix(std::min<std::size_t>(located.offset, body.size()));
        return std::string(body.substr(0, located.length));
    }
    const auto& [transaction, pieces] = known->second;
    std::string payload;
    payload.reserve(located.length);
    std::uint64_t offset = 0;  // of the piece in the body
    for (const auto [position, bytes] : pieces) {
        const auto from = std::max(offset, located.offset);
        const auto to = std::min(offset + bytes, located.offset + located.length);
        if (from < to)
            payload += CMQ_TRY(wal_->read(transaction + position + from - offset, to - from));
        offset += bytes;
    }
    return payload;
}

Result<FileIndex> KeptSegment::index() {
    const auto row = layout_.last_row.value;
    auto index = decode_index(CMQ_TRY(body_of(row)), {number_, row});
    if (!index) return tl::unexpected(in_file(name_, index.error()));
    return index;
}

void KeptSegment::drop_cache() {
    loaded_row_.reset();
    std::string().swap(loaded_body_);
}

Result<std::string_view> KeptSegment::body_of(std::uint64_t row) {
    if (loaded_row_ != row) CMQ_TRY(load(row));
    return std::string_view(loaded_body_);
}

Status KeptSegment::load(std::uint64_t row) {
    const auto missing = [&] {
        return fail(Code::corrupt, name_ + ": row " + std::to_string(row) + " is missing");
    };
    const auto& ends = layout_.transaction_ends;
    const auto later_rows = layout_.last_row.value - row;
    if (row > layout_.last_row.value || later_rows >= ends.size()) return missing();
    const auto at = ends.size() - 1 - later_rows;
    const auto begin = at == 0 ? store::wal_header_bytes : ends[at - 1];
    const auto frames = CMQ_TRY(wal_->read(begin, static_cast<std::size_t>(ends[at] - begin)));
    auto [record, pieces] = store::record_in(frames, page_bytes, static_cast<std::int64_t>(row));
    const auto columns = store::columns_in(record);
    if (columns.size() != row_columns) return missing();
    // The body ends the record.
    auto head_bytes = record.size() - columns.back().bytes.size();
    record.erase(0, head_bytes);
    auto& known = rows_[row] = {begin, {}};
    known.pieces.reserve(pieces.size());
    for (auto piece : pieces) {
        const auto skipped = std::min(head_bytes, piece.size());
        head_bytes -= skipped;
        piece.remove_prefix(skipped);
        known.pieces.push_back({static_cast<std::uint32_t>(piece.data() - frames.data()),
                                static_cast<std::uint32_t>(piece.size())});
    }
    loaded_body_ = std::move(record);
    loaded_row_ = row;
    return {};
}

}  // namespace cmq::log
