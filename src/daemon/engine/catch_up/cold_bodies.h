// engine/catch_up/cold_bodies.h: answers that wait for bodies from the disk, and log entries that
// cannot be read there. Pure.
//
//     all bodies at hand ───────────────────────────────────────────► answered
//     entries are read ──► it came ─────────────────────────────────► answered
//                     └──► it is damaged ──► another node has it ───► written here, answered
//                                       └──► none has it ───────────► answered without
//
// To look for an entry costs a read here and a question to each node. One that was not found is
// looked for again only now and then: a node that was away may have it.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "engine/core/entry_cache.h"
#include "engine/core/request.h"

namespace cmq::engine {

class ColdBodies {
public:
    /// `cache` outlives it.
    explicit ColdBodies(EntryCache& cache) : cache_(cache) {}

    /// Returns the entries to read from disk. None: it was answered, or waits for entries that are
    /// being read already.
    std::vector<raft::Index> answer(broker::Outcome&& outcome, Continuation&& done, Steady now);
    /// The entry is in the cache now: answers those that waited for it.
    void came(raft::Index entry);
    /// Takes the continuations of all answers that wait, which will not be called otherwise.
    std::vector<Continuation> take_all();

    // About an entry that cannot be read here.
    bool is_sought(raft::Index entry) const;      // other nodes are being asked
    bool was_not_found(raft::Index entry) const;  // by the last search
    bool is_lost(raft::Index entry) const;        // every other node answered, and none had it
    /// Whom to ask next; nobody: all were asked, and the search ends.
    std::optional<raft::NodeId> next_to_ask(raft::Index entry,
                                            const std::vector<raft::NodeId>& others);
    void not_reached(raft::Index entry);  // the node that was asked last, which may have it
    void not_found(raft::Index entry, Steady now);

private:
    struct Answer {
        broker::Answer answer;
        Continuation done;
        std::size_t missing = 0;  // entries that it waits for
    };
    static constexpr Steady never = Steady::max();
    struct Missing {
        std::size_t asked = 0;      // how many other nodes; 0: no search is under way
        bool all_answered = true;   // of those
        Steady look_again = never;  // never: no search has ended
        bool is_lost = false;
    };
    const Missing* find(raft::Index entry) const;
    bool is_given_up(raft::Index entry, Steady now) const;
    void give(raft::Index entry);

    EntryCache& cache_;
    std::map<raft::Index, std::vector<std::shared_ptr<Answer>>> waiting_;  // by entry
    std::map<raft::Index, Missing> missing_;
};

}  // namespace cmq::engine
