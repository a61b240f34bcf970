// engine/core/disk_space.h: what a node does when its disk is nearly full, or full (D14).
//
//     below the reserve   sends are refused; deletes, receives and consensus go on
//     the log waits       everything that would be written is refused; what was proposed waits
//
// Meanwhile the state is flushed every second (engine/core/write_behind.h), because only a flush
// lets dead log files go. So space that a purge frees can be used again within a second or two.
#pragma once

#include <cstdint>
#include <string>

#include "log/log.h"

namespace cmq::engine {

class DiskSpace {
public:
    /// `directory`: names the file system in messages to people.
    DiskSpace(std::string directory, std::uint64_t reserve_bytes)
        : directory_(std::move(directory)), reserve_bytes_(reserve_bytes) {}

    void looked(const log::Room& room);
    /// The log has no room for what is to be written next, and tries again.
    void log_waits(const std::string& why);
    /// The log can write again. The next `looked` tells whether there is room for sends, too.
    void log_goes_on();

    bool is_low() const { return !why_.empty(); }
    bool stops_log() const { return stops_log_; }
    const std::string& why() const { return why_; }  // for people; empty: there is room

private:
    std::string directory_;
    std::uint64_t reserve_bytes_;
    std::string why_;
    bool stops_log_ = false;
};

/// For people, who need no more than three digits: "1.5 GiB", "12 MiB", "0 bytes".
std::string rounded_size(std::uint64_t bytes);

}  // namespace cmq::engine
