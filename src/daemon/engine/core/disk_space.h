// engine/core/disk_space.h: what a node does when its disk is nearly full, or full (D14).
//
//     at any time         the leader trims automatic history to its budget (broker::TrimHistory)
//     near the reserve    the leader gives up the added history (broker::EndAddedHistory), and
//                         each node its traces
//     below the reserve   sends are refused; deletes, receives and consensus go on
//     below half of it    workers' reports lose their output
//     below the floor     a follower takes no entries that the others can commit without it, and
//                         no log is kept for other nodes
//     the log waits       everything that would be written is refused; what was proposed waits
//
// Meanwhile the state is flushed every second (engine/core/write_behind.h), because only a flush
// lets dead log files go. So space that a purge frees can be used again within a second or two.
#pragma once

#include <cstdint>
#include <string>

#include "log/log.h"

namespace cmq::engine {

/// Below the reserve, half of it, and the floor. Nodes send these numbers to each other.
enum class DiskLevel : std::uint8_t { ample, low, scarce, full };

class DiskSpace {
public:
    /// `directory`: names the file system in messages to people.
    DiskSpace(std::string directory, std::uint64_t reserve_bytes, std::uint64_t floor_bytes)
        : directory_(std::move(directory)),
          reserve_bytes_(reserve_bytes),
          floor_bytes_(floor_bytes) {}

    void looked(const log::Room& room);
    /// The log has no room for what is to be written next, and tries again.
    void log_waits(const std::string& why);
    /// The log can write again. The next `looked` tells whether there is room for sends, too.
    void log_goes_on();

    /// Missing files count as DiskLevel::low: nothing more may be stored here.
    void set_missing_files(std::string missing) { missing_files_ = std::move(missing); }
    const std::string& missing_files() const { return missing_files_; }

    /// Returns whether less than twice the reserve is free.
    bool nears_reserve() const { return is_low() || room_.free_bytes / 2 < reserve_bytes_; }
    bool is_low() const { return !why_.empty(); }
    bool is_full() const { return usable_bytes() < floor_bytes_; }
    DiskLevel level() const;
    /// Returns the free space, with what the pool can release.
    std::uint64_t usable_bytes() const { return room_.free_bytes + room_.spare_bytes; }
    bool stops_log() const { return stops_log_; }
    const std::string& why() const { return why_; }  // for people; empty: there is room

private:
    std::string directory_;
    std::uint64_t reserve_bytes_, floor_bytes_;
    log::Room room_{UINT64_MAX};
    std::string why_, missing_files_;
    bool stops_log_ = false;
};

}  // namespace cmq::engine
