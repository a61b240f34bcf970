#include "store/sqlite_format.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <map>

namespace cmq::store {
namespace {

constexpr std::uint32_t magic = 0x377f0682;  // lowest bit set: checksums use big-endian words
constexpr std::uint64_t frames_a_read = 128;
constexpr int damaged_bits_max = 4;

std::uint32_t native(std::string_view bytes, std::size_t at) {
    std::uint32_t value = 0;
    std::memcpy(&value, bytes.data() + at, sizeof value);
    return value;
}

template <std::endian order>
std::uint32_t word(std::string_view bytes, std::size_t at) {
    const auto value = native(bytes, at);
    return order == std::endian::native ? value : __builtin_bswap32(value);
}

std::uint32_t big_endian(std::string_view bytes, std::size_t at) {
    return word<std::endian::big>(bytes, at);
}

struct Sum {
    std::uint32_t first = 0, second = 0;
    friend bool operator==(Sum, Sum) = default;
};

template <std::endian order>
Sum sum_of(std::string_view bytes, Sum sum) {
    for (std::size_t at = 0; at + 8 <= bytes.size(); at += 8) {
        sum.first += word<order>(bytes, at) + sum.second;
        sum.second += word<order>(bytes, at + 4) + sum.first;
    }
    return sum;
}

Sum sum_of(std::string_view bytes, Sum sum, std::endian order) {
    return order == std::endian::big ? sum_of<std::endian::big>(bytes, sum)
                                     : sum_of<std::endian::little>(bytes, sum);
}

struct Header {
    std::uint64_t page_bytes = 0;
    std::string salts;
    Sum sum;
    std::endian order = std::endian::little;
};

std::optional<Header> read_header(std::string_view bytes) {
    if (bytes.size() < wal_header_bytes) return std::nullopt;
    const auto found = big_endian(bytes, 0);
    if ((found & ~1u) != magic) return std::nullopt;
    Header header;
    header.page_bytes = big_endian(bytes, 8);
    if (header.page_bytes < 512 || header.page_bytes > 65536 ||
        (header.page_bytes & (header.page_bytes - 1)) != 0)
        return std::nullopt;
    header.order = (found & 1u) != 0 ? std::endian::big : std::endian::little;
    header.salts = bytes.substr(16, 8);
    header.sum = sum_of(bytes.substr(0, 24), {}, header.order);
    if (header.sum != Sum{big_endian(bytes, 24), big_endian(bytes, 28)}) return std::nullopt;
    return header;
}

/// Salts are random: those of another WAL differ in about 32 bits, damaged ones in a few.
bool resemble(std::string_view salts, std::string_view others) {
    int different = 0;
    for (std::size_t at = 0; at < salts.size(); ++at)
        different += std::popcount(static_cast<unsigned char>(salts[at] ^ others[at]));
    return different <= damaged_bits_max;
}

/// The correct checksum of `frame`, if that of the previous frame is `before`.
Sum sum_of_frame(std::string_view frame, Sum before, std::endian order) {
    const auto sum = sum_of(frame.substr(0, 8), before, order);
    return sum_of(frame.substr(wal_frame_header_bytes), sum, order);
}

/// The checksum that `frame` contains.
Sum sum_in(std::string_view frame) { return {big_endian(frame, 16), big_endian(frame, 20)}; }

/// Takes the frames in order and fills in a WalScan.
class Walk {
public:
    Walk(const Header& header, WalScan& scan) : header_(header), scan_(scan), sum_(header.sum) {
        scan_.end = scan_.tail_end = wal_header_bytes;
    }

    void take(std::string_view frame) {
        const bool ours = resemble(frame.substr(8, 8), header_.salts);
        const bool commits = big_endian(frame, 4) != 0;
        const bool exact = frame.substr(8, 8) == header_.salts;
        if (!bad_ && !(exact && fits(frame))) bad_ = position_;
        const auto end = position_ + frame.size();
        if (bad_) {
            take_behind(ours, commits, end);
        } else {
            ++seen_;
            scan_.tail_end = end;
            if (commits) take_commit(end);
        }
        position_ = end;
    }

private:
    bool fits(std::string_view frame) {
        sum_ = sum_of_frame(frame, sum_, header_.order);
        return sum_ == sum_in(frame);
    }

    void take_commit(std::uint64_t end) {
        scan_.frames = seen_;
        scan_.end = end;
        ++scan_.transactions;
        scan_.transaction_ends.push_back(end);
    }

    void take_behind(bool ours, bool commits, std::uint64_t end) {
        if (!ours) return;
        scan_.tail_end = end;
        if (transaction_over_ && !scan_.rot) scan_.rot = bad_;
        if (commits) transaction_over_ = true;
    }

    const Header& header_;
    WalScan& scan_;
    Sum sum_;
    std::uint64_t seen_ = 0;
    std::uint64_t position_ = wal_header_bytes;
    std::optional<std::uint64_t> bad_;
    bool transaction_over_ = false;  // the transaction of the bad frame has ended
};

bool all_zero(std::string_view bytes) {
    return std::all_of(bytes.begin(), bytes.end(), [](char byte) { return byte == 0; });
}

/// Passes each complete frame to `take`, at most `frames`.
template <class Take>
Status each_frame(File& wal, std::uint64_t page_bytes, std::uint64_t frames, Take take) {
    const auto frame_bytes = wal_frame_header_bytes + page_bytes;
    for (std::uint64_t done = 0; done < frames;) {
        const auto want = std::min(frames - done, frames_a_read);
        const auto bytes = CMQ_TRY(wal.read(wal_header_bytes + done * frame_bytes,
                                            static_cast<std::size_t>(want * frame_bytes)));
        const std::string_view all = bytes;
        for (std::size_t at = 0; at + frame_bytes <= all.size(); at += frame_bytes)
            take(all.substr(at, frame_bytes));
        if (all.size() < want * frame_bytes) return {};
        done += want;
    }
    return {};
}

/// Without a header, the salts are those of the first frame whose checksum continues the frame
/// before it: frames of an older WAL come later.
Result<Header> header_by_frames(File& wal, std::uint64_t page_bytes, std::uint64_t frames) {
    Header header{page_bytes, std::string(8, '\0'), {}, std::endian::little};
    std::optional<Sum> before;
    CMQ_TRY(each_frame(wal, page_bytes, frames, [&](std::string_view frame) {
        const bool follows = before && sum_of_frame(frame, *before, header.order) == sum_in(frame);
        if (follows && all_zero(header.salts)) header.salts = frame.substr(8, 8);
        before = sum_in(frame);
    }));
    return header;
}

}  // namespace

Result<WalScan> scan_wal(File& wal) {
    WalScan scan;
    const auto head = CMQ_TRY(wal.read(0, wal_header_bytes));
    if (all_zero(head)) return scan;
    const auto header = read_header(head);
    if (!header) {
        const auto behind = CMQ_TRY(wal.read(wal_header_bytes, wal_frame_header_bytes));
        if (!all_zero(behind)) scan.header = WalScan::Header::damaged;
        return scan;
    }
    scan.header = WalScan::Header::valid;
    scan.page_bytes = header->page_bytes;
    const auto size = CMQ_TRY(wal.size());
    const auto frames = (size - wal_header_bytes) / (wal_frame_header_bytes + scan.page_bytes);
    Walk walk(*header, scan);
    CMQ_TRY(each_frame(wal, scan.page_bytes, frames,
                       [&walk](std::string_view frame) { walk.take(frame); }));
    return scan;
}

Result<std::string> image_of(File& wal, const WalScan& scan, std::string database) {
    std::uint64_t pages = 0;
    CMQ_TRY(each_frame(wal, scan.page_bytes, scan.frames, [&](std::string_view frame) {
        const std::uint64_t page = big_endian(frame, 0);
        if (page == 0) return;
        if (big_endian(frame, 4) != 0) pages = big_endian(frame, 4);
        const auto content = frame.substr(wal_frame_header_bytes);
        if (database.size() < page * scan.page_bytes) database.resize(page * scan.page_bytes);
        std::copy(content.begin(), content.end(),
                  database.begin() + static_cast<std::ptrdiff_t>((page - 1) * scan.page_bytes));
    }));
    if (pages != 0) database.resize(pages * scan.page_bytes);
    if (database.size() >= 20) database[18] = database[19] = 1;
    return database;
}

Result<std::vector<WalFrame>> frames_of(File& wal, std::uint64_t page_bytes) {
    const auto frame_bytes = wal_frame_header_bytes + page_bytes;
    const auto size = CMQ_TRY(wal.size());
    auto header = read_header(CMQ_TRY(wal.read(0, wal_header_bytes)));
    if (!header) header = CMQ_TRY(header_by_frames(wal, page_bytes, size / frame_bytes));
    auto before = header->sum;
    std::uint64_t position = wal_header_bytes;
    std::vector<WalFrame> frames;
    CMQ_TRY(each_frame(wal, page_bytes, size / frame_bytes, [&](std::string_view frame) {
        const auto salts = frame.substr(8, 8);
        if (!all_zero(salts) && resemble(salts, header->salts)) {
            const bool fits = sum_of_frame(frame, before, header->order) == sum_in(frame);
            const bool commits = big_endian(frame, 4) != 0;
            frames.push_back(
                {big_endian(frame, 0), position + wal_frame_header_bytes, fits, commits});
        }
        before = sum_in(frame);
        position += frame_bytes;
    }));
    return frames;
}

namespace {

constexpr std::uint64_t payload_bytes_max = 64u << 20;  // more than any of our rows has
constexpr std::uint64_t file_header_bytes = 100;        // on the first page
constexpr std::string_view file_magic{"SQLite format 3\0", 16};

enum class Kind : unsigned char { index_node = 2, index_leaf = 10, table_leaf = 13 };

std::uint64_t number_at(std::string_view bytes, std::uint64_t at, unsigned count) {
    if (at > bytes.size() || count > bytes.size() - at) return 0;
    std::uint64_t value = 0;
    for (const char byte : bytes.substr(at, count))
        value = value << 8 | static_cast<unsigned char>(byte);
    return value;
}

/// SQLite's varint: the highest 7 bits first, all 8 of a ninth byte.
std::uint64_t varint_in(std::string_view& bytes) {
    std::uint64_t value = 0;
    for (int count = 1; !bytes.empty(); ++count) {
        const auto byte = static_cast<unsigned char>(bytes.front());
        bytes.remove_prefix(1);
        if (count == 9) return value << 8 | byte;
        value = value << 7 | (byte & 0x7f);
        if (byte < 0x80) break;
    }
    return value;
}

/// How many bytes of a payload are in the page itself.
std::uint64_t local_bytes(std::uint64_t payload, std::uint64_t page_bytes, Kind kind) {
    const auto most =
        kind == Kind::table_leaf ? page_bytes - 35 : (page_bytes - 12) * 64 / 255 - 23;
    if (payload <= most) return payload;
    const auto least = (page_bytes - 12) * 32 / 255 - 23;
    const auto local = least + (payload - least) % (page_bytes - 4);
    return local <= most ? local : least;
}

std::optional<Cell> cell_in(std::string_view page, std::uint64_t at, Kind kind) {
    if (kind == Kind::index_node) at += 4;  // the page below comes first
    if (at >= page.size()) return std::nullopt;
    auto bytes = page.substr(at);
    Cell cell;
    cell.bytes = varint_in(bytes);
    if (kind == Kind::table_leaf) cell.rowid = static_cast<std::int64_t>(varint_in(bytes));
    const auto local = local_bytes(cell.bytes, page.size(), kind);
    const bool goes_on = local < cell.bytes;
    if (cell.bytes > payload_bytes_max || bytes.size() < local + (goes_on ? 4 : 0))
        return std::nullopt;
    cell.begin = bytes.substr(0, local);
    if (goes_on) cell.next_page = number_at(bytes, local, 4);
    return cell;
}

std::uint64_t bytes_of(std::uint64_t type) {
    constexpr std::uint64_t of_numbers[] = {0, 1, 2, 3, 4, 6, 8, 8, 0, 0, 0, 0};
    return type < 12 ? of_numbers[type] : (type - 12) / 2;
}

Column column_of(std::uint64_t type, std::string_view bytes) {
    if (type >= 12) return {0, bytes};
    if (type == 9) return {1, {}};
    if (bytes.empty()) return {};
    const auto unused = 64 - 8 * bytes.size();  // shifting by this left and right extends the sign
    const auto value = number_at(bytes, 0, static_cast<unsigned>(bytes.size())) << unused;
    return {static_cast<std::int64_t>(value) >> unused, {}};
}

Record record_of(const Cell& cell, const PageAt& page_at) {
    Record record{{}, {cell.begin}};
    auto& payload = record.payload;
    payload.reserve(cell.bytes);
    payload = cell.begin;
    for (auto number = cell.next_page; payload.size() < cell.bytes && number != 0;) {
        const auto page = page_at(number);
        if (page.size() < 4) break;
        payload += record.pieces.emplace_back(page.substr(4, cell.bytes - payload.size()));
        number = number_at(page, 0, 4);
    }
    payload.resize(cell.bytes);
    return record;
}

}  // namespace

std::vector<Cell> cells_in(std::string_view page) {
    const std::uint64_t header = page.starts_with(file_magic) ? file_header_bytes : 0;
    const auto kind = static_cast<Kind>(number_at(page, header, 1));
    if (kind != Kind::index_node && kind != Kind::index_leaf && kind != Kind::table_leaf) return {};
    const auto first = header + (kind == Kind::index_node ? 12 : 8);
    const auto count = std::min<std::uint64_t>(number_at(page, header + 3, 2), page.size() / 4);
    std::vector<Cell> cells;
    for (std::uint64_t number = 0; number < count; ++number)
        if (const auto cell = cell_in(page, number_at(page, first + 2 * number, 2), kind))
            cells.push_back(*cell);
    return cells;
}

std::string payload_of(const Cell& cell, const PageAt& page_at) {
    return record_of(cell, page_at).payload;
}

Record record_in(std::string_view frames, std::uint64_t page_bytes, std::int64_t rowid) {
    const auto frame_bytes = wal_frame_header_bytes + page_bytes;
    std::map<std::uint64_t, std::string_view> pages;
    for (; frames.size() >= frame_bytes; frames.remove_prefix(frame_bytes))
        pages[big_endian(frames, 0)] = frames.substr(wal_frame_header_bytes, page_bytes);
    pages.erase(1);  // It has the rows of the schema.
    const auto page_at = [&pages](std::uint64_t number) {
        const auto found = pages.find(number);
        return found == pages.end() ? std::string_view() : found->second;
    };
    for (const auto& [number, page] : pages)
        for (const auto& cell : cells_in(page))
            if (cell.rowid == rowid) return record_of(cell, page_at);
    return {};
}

std::vector<Column> columns_in(std::string_view payload) {
    auto types = payload;
    const auto header = varint_in(types);
    const auto read = payload.size() - types.size();
    if (header < read || header > payload.size()) return {};
    types = types.substr(0, header - read);
    auto values = payload.substr(header);
    std::vector<Column> columns;
    while (!types.empty()) {
        const auto type = varint_in(types);
        const auto bytes = bytes_of(type);
        if (bytes > values.size()) break;
        columns.push_back(column_of(type, values.substr(0, bytes)));
        values.remove_prefix(bytes);
    }
    return columns;
}

std::set<std::uint64_t> free_pages(const PageAt& page_at) {
    std::set<std::uint64_t> free;
    auto trunk = number_at(page_at(1), 32, 4);
    while (trunk != 0 && free.insert(trunk).second) {
        const auto page = page_at(trunk);
        const auto leaves = std::min<std::uint64_t>(number_at(page, 4, 4), page.size() / 4);
        for (std::uint64_t leaf = 0; leaf < leaves; ++leaf)
            free.insert(number_at(page, 8 + 4 * leaf, 4));
        trunk = number_at(page, 0, 4);
    }
    return free;
}

}  // namespace cmq::store
