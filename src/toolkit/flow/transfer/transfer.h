// flow/transfer/transfer.h: moves or copies the messages of one queue to another.
//
// Within a broker a move is a single broker command. To another broker the messages are received,
// sent and deleted, in this order: after a crash some may be in both queues, but none is lost.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "cli/arguments.h"
#include "client/client.h"
#include "flow/environment.h"
#include "flow/send/outgoing.h"

namespace cmq::cmd {

struct Rate {
    std::optional<Frequency> limit{};
    std::optional<Steady> deadline{};  // the command's deadline; no wait goes beyond it

    bool is_given() const { return limit.has_value(); }
    /// Returns the batch size that suits the rate, from 1 to `most`.
    std::uint32_t at_once(std::uint32_t most) const;
    /// Sleeps as the rate limit requires; `gone` is the number of messages moved since `begun`. At
    /// a rate such as one per hour the sleep is long, so call it only if more messages follow.
    void keep(const Environment& environment, Steady begun, std::uint64_t gone) const;
};

/// Fails if some `moved` messages may still be on the way to another shard. `arrived` counts the
/// messages delivered so far; if there are any, the error is Code::partial.
Status check_arrival(const client::Moved& moved, std::uint64_t arrived);

/// Moves the ready messages of a queue to another queue of the same broker.
struct Moving {
    client::Client& client;
    Environment environment;
    const Rate& rate;
    std::string queue, to;  // If `to` is empty, each dead letter returns to its source queue.
    std::uint64_t target;   // how many messages to move; later arrivals stay
    std::string again;      // the command line that the user can run to resume after an error
    client::Client::Oversize oversize = client::Client::Oversize::refuse;
    client::Options options{};  // the options of `client`, needed for --retry-for
    bool is_counted = false;    // The user has limited `target` with --count.

    Status run(client::Moved& all) const;
};

/// The source and target of a transfer: their clients, and their queues as they were at the start.
struct Ends {
    client::Options here, there;
    client::Client source, target;
    client::QueueDetails from, to;
    std::string context_option;  // the option that selects the target broker: " --context prod"
    std::string queue;           // the source queue, as the user named it
    /// Opens the client that renews leases at the source.
    std::function<Result<client::Client>(client::Options)> connect = client::Client::open;
    std::uint64_t most = UINT64_MAX;  // the --count of a drain

    /// Returns how many messages a drain moves.
    std::uint64_t to_move() const { return std::min(from.ready, most); }
    Outbox::Pace pace() const {
        return to.attributes.fifo ? Outbox::Pace::single : Outbox::Pace::ahead;
    }
    /// Returns the queue to send to; it must not outlive `*this`. Errors say "could not <attempt>".
    Outbox::Target as_target(std::string attempt, const StopSignal& interrupt) const;
};

struct Transferred {
    std::uint64_t count = 0;  // messages stored at the target
    Status ended;
    std::uint64_t skipped_transactions = 0;  // uncommitted ones, which stay at the source
};
/// Moves the messages that are ready now from the source broker to the target broker. `timeout` is
/// the value of --timeout; the caller must already have set that deadline in `ends`.
Transferred transfer_messages(Ends& ends, const Environment& environment, const Rate& rate,
                              std::optional<std::chrono::milliseconds> timeout, std::ostream& err);

/// The position at which an interrupted copy of a queue resumes. Its text form is "SEQUENCE.RUN",
/// such as "960.17". With the same run id, the copy sends the same batches and deduplication ids,
/// so unanswered batches are not stored twice. A new run id copies everything once more.
///
/// A suffix, as in "960.17.961-975", lists later sequence numbers that are already stored and must
/// be skipped. Deduplication would not suffice: the broker forgets the ids after five minutes.
struct Place {
    struct Range {
        std::uint64_t first = 0, last = 0;
    };
    std::uint64_t sequence = 0;
    std::uint64_t run = random_number();
    std::vector<Range> stored{};

    static Result<Place> parse(const std::string& text);
    std::string text() const;
    bool skips(std::uint64_t number) const;
};

/// Copies the messages that a queue has at the start to another queue, without receiving them.
class Copying {
public:
    struct Copied {
        std::uint64_t count = 0;
        std::optional<Place> rest;  // where to resume; nothing: all messages were copied
        Status read, sent;
        std::uint64_t skipped_transactions = 0;  // uncommitted ones
    };

    /// `ends` and `err` must outlive this object.
    Copying(Ends& ends, const Environment& environment, std::ostream& err);
    Copying(const Copying&) = delete;
    Copying& operator=(const Copying&) = delete;

    Copied run(Place place);

private:
    Result<bool> copy(Place& place);
    OutgoingMessage copy_of(const client::PeekedMessage& message, Stamp now, std::uint64_t run);
    void note_stored(const OutgoingMessage& message);

    Ends& ends_;
    Environment environment_;
    struct Unstored {
        std::uint64_t id = 0, sequence = 0;
    };
    std::map<std::string, Unstored> unstored_;  // unconfirmed sends, by OutgoingMessage::origin
    /// Messages that were stored although an earlier one failed; a resumed copy skips them.
    std::vector<Place::Range> stored_late_;
    std::uint64_t skipped_transactions_ = 0;
    Outbox outbox_;
};

}  // namespace cmq::cmd
