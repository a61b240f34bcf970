// log/fold.h: computes the state of the group from the rows of a log. Pure.
//
// Rows are applied in journal order. Entry (group, index) replaces that index and all above it. A
// base that matches an entry moves the beginning of the log there. A base after the last entry, or
// with another term than the entry there, is a snapshot: all entries above the old base are void.
#pragma once

#include <optional>

#include "log/format.h"

namespace cmq::log {

/// Begins with the states at the end of the previous segment.
class Fold {
public:
    explicit Fold(States states = {}) : states_(std::move(states)) {}

    /// errors  invalid: an entry leaves a gap or lies at or below the base, or a base goes back.
    Status take(const Toc& toc);
    /// Returns the same errors for a commit that is not written yet; changes nothing.
    Status check(const Commit& commit) const;

    /// The first index that `base` would make void; nothing if there is none.
    std::optional<raft::Index> voided_by(const raft::Base& base) const;

    /// The chain value of the entry before `index`, if this segment or its opening has it.
    std::optional<std::uint64_t> chain_before(raft::Group group, raft::Index index) const;

    const States& states() const { return states_; }
    /// The entries of this segment that are not replaced.
    const FileIndex& entries() const { return entries_; }
    /// Returns null if it is not in this segment. A snapshot leaves a gap in front of its base.
    const Located* find(raft::Group group, raft::Index index) const;
    std::size_t entry_count() const { return entry_count_; }
    /// From this index on, the entries of a group in older segments are void.
    const std::map<raft::Group, raft::Index>& replaced_from() const { return replaced_from_; }

    Sealing seal() const;

private:
    Status take_entry(raft::Group group, const Located& entry);
    void take_body(raft::Group bodies, const Located& body);
    Status take_base(raft::Group group, const raft::Base& base);
    void cut(raft::Group group, raft::Index from);
    void restart(raft::Group group, const raft::Base& base);

    States states_;
    FileIndex entries_;
    std::map<raft::Group, raft::Index> replaced_from_;
    std::size_t entry_count_ = 0;  // taken in this segment
};

}  // namespace cmq::log
