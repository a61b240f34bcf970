// raft/entries.h: the part of the replicated log that is in memory.
//
//     base ......... floor | floor+1 ......... last
//     terms only, compact  | whole entries
//
// Entries below `base` are unknown here: the state's checkpoint covers them, and the log on disk
// may still have them. Terms are kept as a list of where each begins, so that an entry's term is
// known without the entry.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "raft/types.h"

namespace cmq::raft {

/// Bytes that an entry counts for in all limits.
std::size_t weight_of(const Entry& entry);

class Entries {
public:
    explicit Entries(const Base& base);

    Index base() const { return base_; }
    Index floor() const { return floor_; }
    Index last() const { return Index{floor_.value + entries_.size()}; }
    Term last_term() const { return terms_.empty() ? base_term_ : terms_.back().term; }
    std::uint64_t chain() const { return entries_.empty() ? floor_chain_ : entries_.back().chain; }

    std::optional<Term> term_at(Index index) const;            // of base .. last
    std::optional<std::uint64_t> chain_at(Index index) const;  // of floor .. last
    const Entry* find(Index index) const;                      // of floor+1 .. last

    /// The last index up to `index` whose term is at most `term`. If it lies below `base`, where
    /// terms are unknown: the highest index that it can be.
    Index last_at_most(Index index, Term term) const;

    void append(Entry entry);  // after `last`, with a term that is not lower
    void cut(Index from);      // removes `from`, which must be above floor, and all after it
    void forget(Index upto);   // keeps only the terms of these entries
    /// Moves the base. The entries above it stay if the log has an entry of the base's term at its
    /// index; otherwise all are removed.
    void begin_at(const Base& base);

private:
    struct TermStart {
        Index first;
        Term term;
    };

    Index base_;
    Term base_term_;
    Index floor_;
    std::uint64_t floor_chain_ = 0;
    std::deque<Entry> entries_;     // floor+1 .. last
    std::vector<TermStart> terms_;  // above base, rising
};

}  // namespace cmq::raft
