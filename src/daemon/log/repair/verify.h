// log/repair/verify.h: checks all files of a log. Offline: no process has the log open.
//
// Reads every byte that matters and changes nothing. Not even SQLite's recovery runs: segments are
// assembled in memory from the frames of their WAL.
#pragma once

#include <filesystem>
#include <iterator>
#include <map>
#include <string>
#include <vector>

#include "log/format.h"
#include "log/log.h"

namespace cmq::log {

enum class Severity {
    damage,  // the log does not open, or an entry cannot be read
    note,    // left over from a crash; goes away when the log is opened
};

/// How repair handles a finding (log/repair/repair.h), in this order.
enum class Remedy {
    none,
    forget,         // a missing file is recorded as dropped
    begin_segment,  // the log continues with a new segment behind its damaged end
    keep_readable,  // the readable entries of a segment or body file become a body file
    make_anew,      // the database file of a segment, which never changes, is remade
    set_mark,       // the mark is moved to the end of the log
};

struct Finding {
    std::filesystem::path file;
    std::uint64_t position = 0;  // byte; 0 also for the file as a whole
    std::string what;
    Severity severity = Severity::damage;
    Remedy remedy = Remedy::none;
    std::uint64_t number = 0;  // of the segment
};

/// A set of entry indexes, stored as runs: it has few gaps.
class IndexSet {
public:
    void add(raft::Index index) {
        const auto after = last_of_.upper_bound(index);
        const bool runs_on = after != last_of_.end() && after->first == raft::next(index);
        const auto last = runs_on ? after->second : index;
        if (after != last_of_.begin()) {
            const auto before = std::prev(after);
            if (before->second >= index) return;
            if (raft::next(before->second) == index) {
                before->second = last;
                if (runs_on) last_of_.erase(after);
                return;
            }
        }
        if (runs_on) last_of_.erase(after);
        last_of_.emplace(index, last);
    }

    bool contains(raft::Index index) const {
        const auto after = last_of_.upper_bound(index);
        return after != last_of_.begin() && std::prev(after)->second >= index;
    }

private:
    std::map<raft::Index, raft::Index> last_of_;  // first index of each run, to its last
};

struct Report {
    std::vector<Finding> findings;
    std::uint64_t segments = 0, body_files = 0;
    std::uint64_t entries = 0, bytes = 0;      // read and valid, including replaced entries
    std::map<raft::Group, IndexSet> readable;  // valid entries, including fetched bodies
    States states;                             // of the groups after the last row
    Journal end;                               // the last row of the log

    bool sound() const;  // no damage was found
};

/// errors  io: a file cannot be read; not_found: there is no such directory.
Result<Report> verify(store::Files& files, const std::filesystem::path& directory);

}  // namespace cmq::log
