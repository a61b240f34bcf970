// cmd/server/reset.h: resets a development broker to the state that its seed describes.
//
//     cmq reset, curl --> POST /_cmq/reset --> the main thread of `cmq serve` --> its own API
//
// Queues and subscriptions that the seed names and consumers can receive from are emptied in place,
// so that long polls continue. Everything else is deleted, and the seed is applied. Any step can be
// repeated.
#pragma once

#include "base/result.h"
#include "cli/cli.h"
#include "cli/description.h"
#include "launch/announcing.h"
#include "launch/seed.h"

namespace cmq::cmd {

/// Resets the development broker `served` to the state that its seed describes.
/// context   connects to the broker, and prints the steps of applying the seed.
/// at_start  the seed file's contents at start-up; used if the file cannot be read again.
/// errors    exists: this node has joined a cluster, and does not know its seed.
Status reset_broker(Context& context, const Served& served, Seed seed, const Description& at_start);

}  // namespace cmq::cmd
