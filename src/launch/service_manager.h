// launch/service_manager.h: reports the state of the broker to systemd, or to any service manager
// that sets NOTIFY_SOCKET, as sd_notify(3) describes. Without that variable nothing is reported.
#pragma once

#include <signal.h>

#include <chrono>
#include <functional>
#include <string>
#include <string_view>

namespace cmq::cmd {

class ServiceManager {
public:
    ServiceManager();

    /// Keeps the service manager from giving up on the start in the next half minute.
    void still_starting() const;
    void ready() const;
    void reloading() const;  // until `ready` is called again
    void stopping() const;

    /// As sigtimedwait: a signal, or -1 after `limit`. The watchdog is fed meanwhile, each time
    /// that `responds` says that the broker answers within the time given to it.
    int wait(const sigset_t& signals, std::chrono::microseconds limit,
             const std::function<bool(std::chrono::microseconds)>& responds) const;

private:
    void tell(std::string_view message) const;

    std::string socket_;                     // empty: nobody listens
    std::chrono::microseconds watchdog_{0};  // we are killed after such a silence; 0: never
};

}  // namespace cmq::cmd
