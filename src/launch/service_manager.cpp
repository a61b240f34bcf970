#include "launch/service_manager.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <cstring>

#include "base/log.h"
#include "base/text.h"
#include "config/files.h"

namespace cmq::cmd {
namespace {

using std::chrono::microseconds;
using std::chrono::steady_clock;

constexpr std::chrono::milliseconds least_silence{100};  // feeding it more often would keep us busy

/// Whether WATCHDOG_PID names this process. A parent may have passed on variables meant for itself.
bool is_for_us(const std::string& process) {
    return process.empty() || process == std::to_string(::getpid());
}

timespec to_timespec(microseconds time) {
    const auto whole = std::chrono::floor<std::chrono::seconds>(time);
    return {whole.count(), std::chrono::nanoseconds(time - whole).count()};
}

}  // namespace

ServiceManager::ServiceManager() : socket_(config::environment_value("NOTIFY_SOCKET")) {
    const auto silence = parse_digits(config::environment_value("WATCHDOG_USEC"));
    constexpr auto most = static_cast<std::uint64_t>(microseconds(std::chrono::hours{24}).count());
    if (silence && 0 < *silence && *silence <= most && !socket_.empty() &&
        is_for_us(config::environment_value("WATCHDOG_PID")))
        watchdog_ = std::max<microseconds>(microseconds(*silence), least_silence);
}

void ServiceManager::still_starting() const { tell("EXTEND_TIMEOUT_USEC=30000000"); }
void ServiceManager::ready() const { tell("READY=1"); }
void ServiceManager::stopping() const { tell("STOPPING=1"); }
void ServiceManager::reloading() const {
    const auto now = steady_clock::now().time_since_epoch();
    tell("RELOADING=1\nMONOTONIC_USEC=" +
         std::to_string(std::chrono::floor<microseconds>(now).count()));
}

int ServiceManager::wait(const sigset_t& signals, microseconds limit,
                         const std::function<bool(microseconds)>& responds) const {
    const auto end = steady_clock::now() + limit;
    while (true) {
        auto pause =
            std::max(microseconds{0}, std::chrono::ceil<microseconds>(end - steady_clock::now()));
        if (watchdog_.count() > 0) pause = std::min(pause, watchdog_ / 2);
        const auto time = to_timespec(pause);
        const int number = ::sigtimedwait(&signals, nullptr, &time);
        if (number > 0 || errno != EAGAIN || watchdog_.count() == 0) return number;
        if (responds(watchdog_ / 4))
            tell("WATCHDOG=1");
        else
            log::error("not_responding",
                       {{"detail", "event loops or groups hang; the watchdog is not fed"}});
        errno = EAGAIN;
        if (steady_clock::now() >= end) return number;
    }
}

/// Failures are ignored: if the service manager no longer listens, nothing is lost.
void ServiceManager::tell(std::string_view message) const {
    sockaddr_un address{};
    if (socket_.empty() || socket_.size() >= sizeof address.sun_path) return;
    address.sun_family = AF_UNIX;
    std::memcpy(address.sun_path, socket_.data(), socket_.size());
    if (socket_[0] == '@') address.sun_path[0] = '\0';  // the name of an abstract socket
    const int to = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (to < 0) return;
    const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + socket_.size());
    (void)::sendto(to, message.data(), message.size(), MSG_NOSIGNAL,
                   reinterpret_cast<const sockaddr*>(&address), size);
    ::close(to);
}

}  // namespace cmq::cmd
