// log/repair/remains.h: the readable entries of a damaged log.
//
// Recovery stops at the first damage. Here each page is read by itself (store/sqlite_format.h), and
// each row and entry is checked by its own checksum: an entry is lost if it is damaged in
// every version of its page, or if what leads to it is: the header of its page or row, or the link
// to an overflow page. A single flipped bit in an entry is corrected where that is safe.
// Offline; changes nothing.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "log/directory.h"
#include "log/format.h"

namespace cmq::log {

/// What can be read of one segment or body file.
struct FileRemains {
    FileIndex entries;                                 // readable ones
    FileIndex damaged;                                 // entries with a damaged payload
    std::map<raft::Group, raft::Index> replaced_from;  // see Range
    States states;                                     // after the last readable row
    Journal end;                                       // number of that row
    std::map<std::uint64_t, std::string> bodies;       // by row number

    std::string_view payload(const Located& entry) const;
};
/// Reads the body file, or the segment if there is none. errors  io.
Result<FileRemains> remains_of(store::Files& files, const Directory& directory,
                               std::uint64_t number);

/// The readable entries in all files, and where the log as a whole ends.
class Remains {
public:
    static Result<Remains> read(store::Files& files, const Directory& directory);

    bool is_damaged(raft::Index index) const { return damaged_.contains(index); }
    bool holds(raft::Index index) const { return places_.contains(index); }
    /// The first readable entry at or after `index`.
    std::optional<raft::Index> next(raft::Index index) const;
    /// `index` must be readable. errors  io.
    Result<raft::Entry> entry(raft::Index index);
    /// The payload of a damaged entry; some of its bytes are wrong. errors  io.
    Result<std::string> payload_of_damaged(raft::Index index);

    const States& states() const { return states_; }
    Journal end() const { return end_; }

private:
    struct Place {
        std::uint64_t number = 0;  // of the file
        Located located;
        raft::Group name;  // the group, or bodies_of(group) for a fetched body
    };
    Remains(store::Files& files, Directory directory)
        : files_(&files), directory_(std::move(directory)) {}
    void add(std::uint64_t number, const FileRemains& file);
    Result<const FileRemains*> file(std::uint64_t number);

    store::Files* files_;
    Directory directory_;
    std::map<raft::Index, Place> places_;
    std::map<raft::Index, Place> damaged_;
    States states_;
    Journal end_;
    std::uint64_t read_number_ = 0;  // of the file that was read last
    FileRemains read_;
};

}  // namespace cmq::log
