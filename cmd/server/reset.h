// cmd/server/reset.h: resets a development broker to its seed: what --seed and --queue declare.
//
//     cmq reset, curl --> POST /_cmq/reset --> the main thread of `cmq serve` --> its own API
//
// Declared queues and subscriptions are emptied in place if consumers can receive from them, so
// that long polls continue. Everything else is deleted, and the seed is applied again. Any step can
// be repeated.
#pragma once

#include "base/result.h"
#include "cli/cli.h"
#include "cli/description.h"
#include "launch/announcing.h"
#include "launch/seed.h"

namespace cmq::cmd {

/// Resets the development broker `served` to `seed`, the queues and topics declared for start-up.
/// context   connects to the broker, and prints the steps.
/// at_start  the declarations as read at start-up; used if their file cannot be read again.
/// Fails with `exists` on a node that joined a cluster without declarations of its own.
Status reset_broker(Context& context, const Served& served, Seed seed, const Description& at_start);

}  // namespace cmq::cmd
