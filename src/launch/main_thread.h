// launch/main_thread.h: the main thread of `cmq serve`, which waits for signals while the node
// serves on other threads.
#pragma once

#include <csignal>
#include <functional>

#include "launch/startup.h"

namespace cmq::cmd {

/// Wakes the main thread for a reset. SIGURG is ignored by default, so using it changes nothing.
inline constexpr int reset_signal = SIGURG;

/// Keeps files private, disables core dumps, which would hold secrets, and blocks the signals that
/// the main thread waits for.
void prepare_process();

/// Sleeps for 50 ms. Returns false if SIGINT or SIGTERM is pending; the signal stays pending.
bool pause_unless_stopped();

/// Reloads, renews and resets the open node until a signal to stop comes, and then stops the node.
/// Calls `reset` when clients ask for a reset.
Status serve_until_stopped(store::Files& files, const ServeOptions& asked, LocalBroker& local,
                           const ServiceManager& service, const std::function<Status()>& reset);

}  // namespace cmq::cmd
