// flow/inspect/selection.h: `--id` and `--match` of the commands that handle single messages.
//
// The broker looks up ids; conditions are tested here, on pages of peeked messages. Either way
// only one batch of selected messages is in memory at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <iosfwd>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "cli/arguments.h"
#include "client/client.h"
#include "flow/environment.h"
#include "flow/inspect/observing.h"

namespace cmq::cmd {

/// The message ids given with `--id`. A decimal id selects all copies of a published message, while
/// an SQS message id selects only one copy.
class WantedIds {
public:
    /// Parses the values of `--id`. errors  invalid: a text is not a message id.
    static Result<WantedIds> parse(const std::vector<std::string>& texts);

    /// Returns whether `message` is wanted, and marks its id as found. With no ids, any message is.
    bool take(const client::KnownMessage& message);
    /// Returns the ids that have not been found, as they were written.
    std::vector<std::string> missing() const;
    /// Calls `found` for the undeleted messages with these ids, from sequence `start` on, until it
    /// returns false. errors  the broker's, with advice added; those of `found`.
    Status look_up(client::Client& client, const std::string& queue, std::uint64_t start,
                   const TakePeeked& found, const std::function<bool()>& is_interrupted = {}) const;

private:
    /// The ids as typed, keyed by decimal id and copy number. A text is cleared once its message is
    /// found.
    std::map<std::pair<std::string, std::optional<std::uint64_t>>, std::string> texts_;
};

/// The options by which a user selects messages: `--id` and `--match`.
struct Selection {
    std::vector<std::string> ids{}, conditions{};
    bool only_delayed = false;  // selects only delayed messages, unless ids are given

    void describe(Arguments& arguments);
    bool is_given() const { return !ids.empty() || !conditions.empty() || only_delayed; }
    /// Warns on `err` of doubtful conditions. errors  invalid: an id or a condition is malformed.
    Status check(std::ostream& err) const;
};

/// Messages that were selected, in queue order.
struct SelectedBatch {
    std::vector<client::Selected> messages{};
    std::vector<std::string> origins{};  // each message's source queue; empty: not a dead letter
    std::uint64_t uncommitted = 0;       // how many are dead letters of uncommitted transactions
};

struct SelectionResult {
    std::uint64_t count = 0;             // of selected messages
    std::vector<std::string> missing{};  // ids that selected no message
};

/// Scans a queue once for selected messages. Without ids and conditions, it selects all ready ones.
struct SelectionPass {
    client::Client& client;
    Environment environment;
    const Selection& selection;
    std::string queue{};
    std::string attempt{};  // the operation as errors name it, such as "delete messages of"
    std::string origin{};   // selects only dead letters from this queue; empty: any message
    std::size_t batch_size = broker::selected_max;
    std::string why_unhandled = "the rest stayed, or left the queue meanwhile";  // error text

    /// Calls `take` for each batch. Ends early after an interrupt, and then reports no missing ids.
    /// errors  the broker's, with advice added; those of `take`.
    Result<SelectionResult> run(const std::function<Status(const SelectedBatch&)>& take) const;

    /// Fails unless every message that was named by its id is among the `handled` ones. Lists the
    /// missing ids on `err` if several were named.
    /// errors  not_found, exists: nothing was handled; partial.
    Status verdict(const SelectionResult& result, std::uint64_t handled, std::ostream& err) const;

    /// Adds the queue, the attempt and advice to `error`, such as to upgrade an old broker.
    tl::unexpected<Error> failed(Error error) const;
};

}  // namespace cmq::cmd
