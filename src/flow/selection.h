// flow/selection.h: `--id` and `--match` of the commands that handle single messages.
//
// The broker looks up ids; conditions are tested here, on pages of peeked messages. Either way
// only one batch of selected messages is in memory at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <iosfwd>
#include <span>
#include <string>
#include <vector>

#include "cli/arguments.h"
#include "client/client.h"
#include "flow/environment.h"

namespace cmq::cmd {

struct Selection {
    std::vector<std::string> ids{}, conditions{};

    void describe(Arguments& arguments);
    bool is_given() const { return !ids.empty() || !conditions.empty(); }
    /// Warns on `err` of doubtful conditions. errors  invalid: an id or a condition is malformed.
    Status check(std::ostream& err) const;
};

/// Messages that were selected, in queue order.
struct SelectedBatch {
    std::vector<client::Selected> messages{};
    std::vector<std::string> origins{};  // of each message; empty: it is no dead letter
};

struct SelectionResult {
    std::uint64_t count = 0;             // of selected messages
    std::vector<std::string> missing{};  // ids that selected no message
};

/// One pass through a queue. A selection without ids and conditions selects what is ready.
struct SelectionPass {
    client::Client& client;
    Environment environment;
    const Selection& selection;
    std::string queue{};
    std::string attempt{};  // in errors: could not "delete messages of"
    std::string origin{};   // selects only dead letters from there; empty: any message
    std::size_t batch_size = broker::selected_max;

    /// Calls `take` for each batch. Ends early after an interrupt, and then reports no missing ids.
    /// errors  of the broker, explained; those of `take`.
    Result<SelectionResult> run(const std::function<Status(const SelectedBatch&)>& take) const;

    /// Fails unless every message that was named by its id is among the `handled` ones. Lists the
    /// missing ids on `err` if several were named.
    /// errors  not_found, exists: nothing was handled; partial.
    Status verdict(const SelectionResult& result, std::uint64_t handled, std::ostream& err) const;

    /// Returns an explained error, which also says if the broker is too old for this.
    tl::unexpected<Error> failed(Error error) const;
};

}  // namespace cmq::cmd
