// cmd/resources/apply.h: a file that says which queues, topics, subscriptions and schedules a
// broker should have.
//
//     queues:
//       failed: {}
//       orders: {max_receives: 5, dead_letter: failed, messages: [hello]}
//     topics:
//       news:
//         subscriptions:
//           sport: {tag: [sport], to: "queue:orders"}
//     schedules:
//       tick: {every: 5m, to: orders, body: look}
//
// The keys are the options of `cmq queue create`, `topic create`, `subscribe` and `schedule add`,
// with _ in place of -. What exists is changed where it differs; what the file does not name stays.
#pragma once

#include "cli/cli.h"
#include "cli/description.h"
#include "cmd/plan/step.h"

namespace cmq::cmd {

/// Applies the file, and prints each step to context.out. errors  invalid, with file, line and
/// column: mistakes in the file alone are found before anything is changed; those of the commands.
/// Returns a sentence for each entry that was skipped.
Result<Words> apply_file(Context& context, const Description& wanted, Occasion occasion);

}  // namespace cmq::cmd
