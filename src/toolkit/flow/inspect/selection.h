// flow/inspect/selection.h: selects individual messages of a queue by `--id` and `--match`.
//
// The broker looks up ids; conditions are tested here, on pages of peeked messages. Either way
// only one batch of selected messages is in memory at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <iosfwd>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cli/arguments.h"
#include "client/client.h"
#include "flow/environment.h"
#include "flow/inspect/observing.h"

namespace cmq::cmd {

/// The message ids given with `--id`. A decimal id selects every copy that a topic made of a
/// published message, while an SQS message id selects only one copy.
class WantedIds {
public:
    /// Parses the values of `--id`. Fails with `invalid` if one is not a message id.
    static Result<WantedIds> parse(const std::vector<std::string>& texts);

    /// Returns whether `message` has a wanted id (or no ids were given), and marks the id as found.
    bool take(const client::KnownMessage& message);
    /// Returns the ids that have not been found, as they were written.
    std::vector<std::string> missing() const;
    /// Calls `found` for each undeleted message that `--id` names, from sequence `start` on, until
    /// `found` returns false. Passes on errors from the broker or `found`.
    Status look_up(client::Client& client, const std::string& queue, std::uint64_t start,
                   const TakePeeked& found, const std::function<bool()>& is_interrupted = {}) const;

private:
    /// The ids not yet found, as the user typed them; a found id's string is cleared. The key is
    /// the decimal message id, plus a copy number if an SQS id names one copy of a topic message.
    std::map<std::pair<std::string, std::optional<std::uint64_t>>, std::string> texts_;
};

struct Selection {
    std::vector<std::string> ids{}, conditions{};
    bool only_delayed = false;  // selects only delayed messages, unless ids are given

    void describe(Arguments& arguments);
    bool is_given() const { return !ids.empty() || !conditions.empty() || only_delayed; }
    /// Fails with `invalid` for a malformed id or condition.
    Status check() const;
};

/// Messages that were selected, in queue order.
struct SelectedBatch {
    std::vector<client::Selected> messages{};
    std::vector<std::string> origins{};  // each message's source queue; empty: not a dead letter
};

struct SelectionResult {
    std::uint64_t count = 0;                 // how many messages were selected
    std::vector<std::string> missing{};      // ids that selected no message
    std::uint64_t skipped_transactions = 0;  // see SelectionPass::skips_uncommitted
};

/// Scans a queue once for the messages that --id and --match select; by default, all ready ones.
struct SelectionPass {
    client::Client& client;
    Environment environment;
    const Selection& selection;
    std::string queue{};
    std::string attempt{};  // the verb in errors: "could not <attempt> <queue>"
    std::string origin{};   // selects only dead letters from this queue; empty: any message
    std::size_t batch_size = broker::selected_max;
    bool skips_uncommitted = false;  // leaves out dead letters that were never committed
    /// The explanation shown to the user if an operation succeeds for only some selected messages.
    std::string why_unhandled = "the rest stayed, or left the queue meanwhile";

    /// Calls `take` for each batch of selected messages. If a signal ends the scan early, the
    /// result lists no --id value as missing. Passes on errors from `take` or the broker.
    Result<SelectionResult> run(const std::function<Status(const SelectedBatch&)>& take) const;

    /// Fails unless the operation succeeded for every message named by --id; `handled` counts the
    /// successes. The code is `partial` if some succeeded, `not_found` if an id matched no message,
    /// or else `exists` (messages were found but not handled). Lists multiple unknown ids on `err`.
    Status verdict(const SelectionResult& result, std::uint64_t handled, std::ostream& err) const;

    /// Adds the queue name, the failed operation and advice to `error`.
    tl::unexpected<Error> failed(Error error) const;
};

}  // namespace cmq::cmd
