// launch/other_broker.h: keeps a script that starts a development broker from acting on another
// one.
#pragma once

#include "base/result.h"
#include "launch/startup.h"
#include "store/files.h"

namespace cmq::cmd {

/// Fails with `exists` if commands without options would reach a broker that is neither the one
/// that `asked` starts, nor another development broker. It connects to none of them.
Status check_commands_reach_dev(store::Files& files, const ServeOptions& asked);

}  // namespace cmq::cmd
