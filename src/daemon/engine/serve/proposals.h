// engine/serve/proposals.h: commands from their arrival to their answer. Pure.
//
//     added ──► in the log ──► applied ──► on disk as often as was promised (D9): answered
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "engine/core/entry.h"
#include "engine/serve/fifo.h"
#include "engine/serve/group_commit.h"
#include "engine/serve/waiting.h"
#include "raft/types.h"

namespace cmq::engine {

/// Whose command it is: nobody's, a client's, or a receive's.
struct Origin {
    Continuation done;
    std::optional<Waiter> waiter;
    std::uint64_t bytes = 0;         // counted as in flight for a client's proposal; 0: it is none
    const Permit* permit = nullptr;  // of a client's proposal
    bool is_alone = false;           // it shares its entry with no other command
};

/// How long an answer is held back once it is secured (engine/serve/backpressure.h).
enum class Deferral : std::uint8_t { none, one_commit, longest };

class Proposals {
public:
    struct Pending {
        EncodedCommand command;
        Origin origin;
        std::size_t weight = 0;  // its bytes, and more where applying it takes longer
    };
    struct Applied {
        raft::Index index;
        broker::Outcome outcome;
        Continuation done;
        Deferral deferral = Deferral::none;
    };

    /// `fan_out`: how many messages the command puts into queues of subscriptions.
    void add(EncodedCommand&& command, Origin&& origin, std::uint64_t fan_out, Steady now);
    void add_first(std::string command);
    /// A receive that is not applied yet loses its Waiter::done: nobody waits for the answer.
    void abandon(Ticket receive);
    bool has_pending() const { return !pending_.empty(); }
    std::size_t next_weight() const { return pending_.front().weight; }
    std::uint64_t pending_bytes() const { return pending_bytes_; }
    std::uint64_t bytes_in_flight() const { return bytes_in_flight_; }  // of clients
    std::size_t in_log() const { return batches_.size(); }  // entries that are not applied

    /// When the next commit may begin, if it had better wait (engine/serve/group_commit.h).
    std::optional<Steady> gathers_until(Steady now) const {
        return is_idle() ? commits_.waits_until(now) : commits_.stays_behind_until(now);
    }
    void hurry() { commits_.hurry(); }
    void begin_commit(Steady now) { commits_.begun(now, is_idle()); }
    /// Returns an entry with the next commands: up to `most` bytes, but at least one command.
    Blob next_entry(raft::Index index, raft::Term term, EntryWriter writer, std::size_t most);

    /// The origin of each of its commands; none if another leader wrote the entry.
    std::vector<Origin> take_origins(const raft::Entry& entry, std::size_t commands);
    void answer_once_secured(Applied&& applied) { applied_.push_back(std::move(applied)); }
    std::optional<Applied> next_secured(raft::Index secured, Steady now);
    /// Returns when `next_secured` gives a deferred answer even without another commit.
    std::optional<Steady> defers_until() const;
    /// Takes the deferred answers that are secured.
    std::vector<Applied> take_deferred();
    static constexpr std::chrono::milliseconds deferral_max{25};
    /// Takes the answers of clients that have waited too long for a missing copy (Copies::all), or
    /// for room on the disk. Their commands are still carried out.
    std::vector<Continuation> take_hopeless(bool lacks_copies, bool log_waits, Steady now);

    /// What was under way when leadership was lost. The outcome of `in_log` and `applied` stays
    /// unknown here; `pending` was not proposed.
    struct Left {
        std::vector<Origin> in_log;
        Fifo<Applied> applied;
        Fifo<Pending> pending;
    };
    Left take_all();

private:
    struct Batch {
        raft::Index index;
        raft::Term term;
        std::vector<Origin> origins;
    };

    /// A secured answer that waits. One commit has passed when an entry after `behind` is secured.
    struct Deferred {
        Applied applied;
        raft::Index behind;
        Steady until;
    };

    bool is_idle() const { return batches_.empty() && applied_.empty(); }

    GroupCommit commits_;
    Fifo<Pending> pending_;
    std::uint64_t pending_bytes_ = 0;
    std::uint64_t bytes_in_flight_ = 0;
    std::deque<Batch> batches_;
    Fifo<Applied> applied_;
    std::deque<Deferred> deferred_;
    raft::Index last_proposed_{};
    Steady held_up_since_ = Steady::max();
};

}  // namespace cmq::engine
