// cmd/server/reset.h: resets a development broker to its seed: what --seed and --queue declare.
//
// `cmq reset` or curl posts to /_cmq/reset. The main thread of `cmq serve` then does the work
// with ordinary client requests to its own broker.
// Declared queues and pull subscriptions are emptied rather than deleted, so that long polls
// continue. Everything else is deleted, and the seed is applied again. Any step can be repeated.
// With --only-messages, every queue, topic and subscription is emptied and kept.
#pragma once

#include "base/result.h"
#include "cli/cli.h"
#include "cli/description.h"
#include "launch/announcing.h"
#include "launch/seed.h"
#include "server/resets.h"

namespace cmq::cmd {

/// Resets the development broker `served` to `seed`, the queues and topics declared for start-up.
/// `context` connects to the broker and prints the steps. `at_start` holds the declarations as read
/// at start-up, and is used if their file cannot be read again. Fails with `exists` if this node
/// was started without --seed or --queue and joined an existing cluster. With the scope
/// `messages`, the seed only names the namespaces to empty.
Status reset_broker(Context& context, const Served& served, Seed seed, const Description& at_start,
                    server::ResetScope scope);

}  // namespace cmq::cmd
