#include "node/config/disk_limits.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "api/limits.h"
#include "base/text.h"
#include "engine/storage/stores.h"
#include "engine/storage/track_files.h"
#include "log/pool.h"

namespace cmq::node {
namespace {

namespace fs = std::filesystem;

/// For what a start writes before it can free anything.
constexpr std::uint64_t start_bytes = 1u << 20;

/// The default limits are for 2 GiB and more, which is 64 parts of `disk_bytes_min`. A smaller disk
/// gets a 64th of them for each part that it has.
constexpr std::uint64_t parts_max = 64;
constexpr std::uint64_t reserve_bytes_max = 1u << 30;
constexpr std::uint64_t dev_track_bytes_max = 1u << 30;
constexpr std::uint64_t headroom_bytes_min = 4u << 20;

Result<std::uint64_t> bytes_in(store::Files& files, const fs::path& folder) {
    std::uint64_t sum = 0;
    if (!CMQ_TRY(files.exists(folder))) return sum;
    for (const auto& name : CMQ_TRY(files.list(folder))) {
        const auto file = files.open(folder / name, store::Open::existing);
        if (file) sum += CMQ_TRY((*file)->size());  // else it is a folder, such as log/damaged
    }
    return sum;
}

Status release_spare_files(store::Files& files, const fs::path& data) {
    CMQ_TRY(engine::TrackFiles(files, engine::track_folder(data), {.bytes = 0}).make_room());
    if (!CMQ_TRY(files.exists(data / "log/pool"))) return {};
    const log::Options options{.directory = data / "log"};
    return log::Pool(files, options).release_all();
}

}  // namespace

Status check_disk(store::Files& files, const fs::path& data) {
    if (const auto file = files.open(data / "lock", store::Open::create); !file) {
        const bool is_denied = ::access(data.c_str(), W_OK | X_OK) != 0 && errno == EACCES;
        if (!is_denied) return tl::unexpected(file.error());
        return fail(file.error().code,
                    file.error().message +
                        ": choose another data directory, or run as root: chown -R " +
                        std::to_string(::geteuid()) + ' ' + shell_word(data.string()));
    }
    const bool is_new = !CMQ_TRY(files.exists(data / "log"));
    if (CMQ_TRY(files.free_bytes(data)) < start_bytes) CMQ_TRY(release_spare_files(files, data));
    const auto free_bytes = CMQ_TRY(files.free_bytes(data));
    const auto needed = is_new ? disk_bytes_min : start_bytes;
    if (free_bytes >= needed) return {};
    return fail(Code::disk_full,
                data.string() + ": " + rounded_size(free_bytes) + " are free there, and " +
                    (is_new ? "a new broker" : "starting the broker") + " needs at least " +
                    rounded_size(needed) + "; make room there" +
                    (is_new ? ", or choose another data directory" : ", then start again"));
}

Result<std::uint64_t> usable_bytes(store::Files& files, const fs::path& data) {
    auto sum = CMQ_TRY(files.free_bytes(data));
    for (const auto* folder : {"log", "log/pool", "state", "track"})
        sum += CMQ_TRY(bytes_in(files, data / folder));
    return sum;
}

void fit_into(std::uint64_t usable, std::optional<std::uint64_t> reserve_bytes,
              engine::Options& options) {
    auto& log = options.log;
    auto& group = options.group;
    const auto parts = std::clamp<std::uint64_t>(usable / disk_bytes_min, 1, parts_max);
    for (auto* limit :
         {&log.segment_bytes, &log.grow_bytes, &group.flush_log_bytes, &group.keep_log_bytes})
        *limit = *limit / parts_max * parts;
    const auto reserve = reserve_bytes.value_or(std::min(usable / 8, reserve_bytes_max));
    group.disk_reserve_bytes = std::max(reserve, 2 * log.segment_bytes);
    // Compaction wants room for a segment and a half. Development brokers stay small instead.
    const bool stays_small = log.grow_first && parts == parts_max;
    log.headroom_bytes =
        stays_small ? 2 * log.grow_bytes : std::max(log.segment_bytes / 2 * 3, headroom_bytes_min);
    group.disk_floor_bytes = log.headroom_bytes + log.segment_bytes;
    group.track_bytes = std::min(usable / 16, group.development ? dev_track_bytes_max : usable);
    group.history_bytes = std::min(
        usable / broker::history_disk_divisor,
        group.development ? broker::development_history_bytes_max : broker::history_bytes_max);
    group.track_free_bytes = std::max(2 * group.disk_reserve_bytes, group.disk_floor_bytes);
}

}  // namespace cmq::node
