#include "engine/core/disk_space.h"

#include <array>
#include <cstdio>
#include <utility>

#include "base/log.h"
#include "base/text.h"

namespace cmq::engine {

void DiskSpace::looked(const log::Room& room) {
    const bool was_full = is_full();
    room_ = room;
    if (is_full() && !was_full)
        log::error("disk_full",
                   {{"detail", "this node may fall behind until there is room in " + directory_}});
    if (stops_log_) return;  // though room is reported: a quota, or no inodes
    const bool was_low = is_low();
    why_.clear();
    if (room.scarce || room.free_bytes < reserve_bytes_ || is_full())
        why_ = rounded_size(room.free_bytes) + " are free in " + directory_ + ", and " +
               rounded_size(reserve_bytes_) + " are kept in reserve";
    if (is_low() && !was_low)
        log::warn("disk_low", {{"detail", why_ + "; sends are refused until there is room"}});
    if (was_low && !is_low()) log::info("disk_has_room", {{"detail", "sends are accepted again"}});
}

DiskLevel DiskSpace::level() const {
    if (is_full()) return DiskLevel::full;
    if (room_.free_bytes < reserve_bytes_ / 2) return DiskLevel::scarce;
    return is_low() || !missing_files_.empty() ? DiskLevel::low : DiskLevel::ample;
}

void DiskSpace::log_waits(const std::string& why) {
    why_ = why;
    if (std::exchange(stops_log_, true)) return;
    log::error("log_waits_for_room", {{"detail", why_ + "; requests are refused meanwhile"}});
}

void DiskSpace::log_goes_on() {
    if (std::exchange(stops_log_, false)) log::info("log_has_room");
}

}  // namespace cmq::engine
