#include "engine/repair/checkpoint_remains.h"

#include <algorithm>

#include "base/bytes.h"
#include "base/hash.h"
#include "engine/storage/checkpoint_head.h"
#include "store/sqlite_format.h"

namespace cmq::engine {
namespace {

constexpr std::uint64_t page_bytes = 4096;  // SQLite's default

Result<std::string> read_whole(store::Files& files, const std::filesystem::path& path) {
    if (!CMQ_TRY(files.exists(path))) return std::string();
    const auto file = CMQ_TRY(files.open(path, store::Open::existing));
    const auto size = CMQ_TRY(file->size());
    return file->read(0, static_cast<std::size_t>(size));
}

/// Returns a stored value, with one flipped bit corrected if need be. Nothing: more is wrong.
std::optional<std::string> corrected(RowName name, std::string_view stored) {
    if (stored.size() < 4) return std::nullopt;
    const auto crc_in = [](std::string_view bytes) {
        return Decoder(bytes.substr(bytes.size() - 4)).u32();
    };
    const auto value = stored.substr(0, stored.size() - 4);
    const auto difference = crc_in(stored) ^ crc_in(sealed(name, std::string(value)));
    auto original = cmq::corrected(value, difference);
    if (!original) return std::nullopt;
    return sealed(name, *std::move(original));
}

/// Returns `database` with every frame of the WAL applied, whether it was committed or not.
Result<std::string> with_all_frames(store::File& wal, std::string database) {
    for (const auto& frame : CMQ_TRY(store::frames_of(wal, page_bytes))) {
        const auto page = CMQ_TRY(wal.read(frame.position, page_bytes));
        const auto position = (frame.page - 1) * page_bytes;
        if (!frame.fits || frame.page == 0) continue;
        if (database.size() < position + page_bytes) database.resize(position + page_bytes);
        std::ranges::copy(page, database.begin() + static_cast<std::ptrdiff_t>(position));
    }
    return database;
}

class Reader {
public:
    explicit Reader(std::string database) : database_(std::move(database)) {}

    CheckpointRemains run(const std::filesystem::path& file) {
        const auto page_at = [this](std::uint64_t number) { return page(number); };
        const auto free = store::free_pages(page_at);
        for (std::uint64_t number = 1; !page(number).empty(); ++number) {
            if (free.contains(number)) continue;
            for (const auto& cell : store::cells_in(page(number))) {
                const auto payload = store::payload_of(cell, page_at);
                const auto columns = store::columns_in(payload);
                if (columns.size() == 2) take_head(columns[1].bytes, file);
                if (columns.size() == 4) take_row(columns);
            }
        }
        remains_.has_tables = remains_.head && tables_ == remains_.head->sum;
        return std::move(remains_);
    }

private:
    std::string_view page(std::uint64_t number) const {
        const auto position = (number - 1) * page_bytes;
        if (number == 0 || position >= database_.size()) return {};
        return std::string_view(database_).substr(position, page_bytes);
    }

    void take_head(std::string_view stored, const std::filesystem::path& file) {
        const auto written = corrected(head_name, stored);
        if (!written) return;
        if (auto head = decoded_head(*written, file)) remains_.head = *std::move(head);
    }

    void take_row(const std::vector<store::Column>& columns) {
        const RowName name{static_cast<broker::Table>(columns[0].number),
                           {static_cast<std::uint64_t>(columns[1].number),
                            static_cast<std::uint64_t>(columns[2].number)}};
        const auto stored = corrected(name, columns[3].bytes);
        if (!stored) return;
        auto value = stored->substr(0, stored->size() - 4);
        const auto sum_table = sum_over({}).table;
        if (is_summed(name.table)) {
            tables_.add(name, *stored);
        } else {
            remains_.blocks[sum_over(name.key).key].add(name, *stored);
        }
        if (name.table != sum_table)
            return remains_.rows.put(broker::Row{name.table, name.key, std::move(value)});
        if (const auto sum = decoded_sum(value)) remains_.block_sums[name.key] = *sum;
    }

    const std::string database_;
    RowSum tables_;
    CheckpointRemains remains_;
};

}  // namespace

bool CheckpointRemains::knows_block(broker::Key block) const {
    const auto key = sum_over(block).key;
    const auto written = block_sums.find(key);
    const auto found = blocks.find(key);
    if (written == block_sums.end()) return has_tables && found == blocks.end();
    return found != blocks.end() && found->second == written->second;
}

bool CheckpointRemains::whole() const { return has_tables && blocks == block_sums; }

/// First reads the WAL as SQLite does: only committed frames count. If rows are missing then, a
/// part of a flush may have gone into the file before the WAL was damaged: so it tries all frames.
Result<CheckpointRemains> remains_of_checkpoint(store::Files& files,
                                                const std::filesystem::path& file) {
    const auto database = CMQ_TRY(read_whole(files, file));
    const auto wal_path = file.string() + "-wal";
    if (!CMQ_TRY(files.exists(wal_path))) return Reader(database).run(file);
    const auto wal = CMQ_TRY(files.open(wal_path, store::Open::existing));
    const auto scan = CMQ_TRY(store::scan_wal(*wal));
    auto committed =
        Reader(scan.frames == 0 ? database : CMQ_TRY(store::image_of(*wal, scan, database)))
            .run(file);
    if (committed.whole()) return committed;
    auto all = Reader(CMQ_TRY(with_all_frames(*wal, database))).run(file);
    return all.rows.all().size() > committed.rows.all().size() || all.whole()
               ? std::move(all)
               : std::move(committed);
}

}  // namespace cmq::engine
