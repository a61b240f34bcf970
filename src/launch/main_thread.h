// launch/main_thread.h: the main thread of `cmq serve`, which waits for signals while the node
// serves on other threads.
#pragma once

#include <csignal>
#include <functional>

#include "launch/startup.h"

namespace cmq::server {
enum class ResetScope;
}

namespace cmq::cmd {

/// Wakes the main thread to reset a development broker. SIGURG is otherwise ignored, so it is free.
inline constexpr int reset_signal = SIGURG;

/// Makes new files private (umask 077), disables core dumps, which would hold secrets, and blocks
/// the signals that the main thread waits for.
void prepare_process();

/// Sleeps for 50 ms. Returns false if SIGINT or SIGTERM is pending; the signal stays pending.
bool pause_unless_stopped();

/// Reloads settings on SIGHUP and renews certificates until SIGINT or SIGTERM, then stops the node.
/// Calls `reset` when a client asks to reset a development broker.
Status serve_until_stopped(store::Files& files, const ServeOptions& asked, LocalBroker& local,
                           const ServiceManager& service,
                           const std::function<Status(server::ResetScope)>& reset);

}  // namespace cmq::cmd
