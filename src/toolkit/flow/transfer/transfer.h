// flow/transfer/transfer.h: moves or copies the messages of one queue to another.
//
// Within a broker a move is one command there. To another broker the messages are received, sent
// and deleted, in this order: after a crash some may be in both queues, but none is lost.
#pragma once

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

/// `--rate`.
struct Rate {
    std::optional<Frequency> limit{};
    std::optional<Steady> deadline{};  // of the command; no wait goes beyond it

    bool is_given() const { return limit.has_value(); }
    std::uint32_t at_once(std::uint32_t most) const;
    /// Waits until the rate allows that `gone` messages went since `begun`. That may take an hour,
    /// so it is called only if more are to follow.
    void keep(const Environment& environment, Steady begun, std::uint64_t gone) const;
};

/// Fails if messages of a move have not arrived. `arrived` counts all of the command that have.
Status check_arrival(const client::Moved& moved, std::uint64_t arrived);

/// Ready messages of a queue go on within the broker.
struct Moving {
    client::Client& client;
    Environment environment;
    const Rate& rate;
    std::string queue, to;  // `to` empty: each goes back to where it came from
    std::uint64_t target;   // messages at the start; what comes later stays
    std::string again;      // the command that continues after an error
    client::Client::Oversize oversize = client::Client::Oversize::refuse;
    client::Options options{};  // of `client`, for --retry-for

    Status run(client::Moved& all) const;
};

/// Both ends, with the queues as they are at the start.
struct Ends {
    client::Options here, there;
    client::Client source, target;
    client::QueueDetails from, to;
    std::string context_option;  // leads to the target: " --context prod"
    std::string queue;           // the source, as the user named it
    /// Opens the client that renews leases at the source.
    std::function<Result<client::Client>(client::Options)> connect = client::Client::open;

    Outbox::Pace pace() const {
        return to.attributes.fifo ? Outbox::Pace::single : Outbox::Pace::ahead;
    }
    /// Must not outlive the ends.
    Outbox::Target as_target(std::string attempt, const StopSignal& interrupt) const;
};

struct Transferred {
    std::uint64_t count = 0;  // stored at the target
    Status ended;
};
/// Moves the messages that were ready at the start to another broker.
/// timeout  that ends.here.deadline came from
Transferred transfer_messages(Ends& ends, const Environment& environment, const Rate& rate,
                              std::optional<std::chrono::milliseconds> timeout, std::ostream& err);

/// Where a copy begins: "960.17" is a sequence number, and the number of the run that it continues.
/// It sends the same batches with the same deduplication ids as that run, so that those without an
/// answer are not stored twice. A new run copies everything once more.
///
/// "960.17.961-975" also skips messages that were stored behind the one that failed. Their
/// deduplication ids would not do: the broker forgets them after five minutes.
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

/// Copies the messages that were undeleted at the start, without receiving them.
class Copying {
public:
    struct Copied {
        std::uint64_t count = 0;
        std::optional<Place> rest;  // where to go on; nothing: all were copied
        Status read, sent;
    };

    /// `ends` and `err` outlive this.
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
    std::map<std::string, Unstored> unstored_;  // by OutgoingMessage::origin
    std::vector<Place::Range> stored_late_;     // after the copy had stopped
    Outbox outbox_;
};

}  // namespace cmq::cmd
