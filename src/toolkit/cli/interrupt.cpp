#include "cli/interrupt.h"

#include <poll.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <array>

#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <system_error>

#include "base/result.h"
#include "cli/errors.h"

namespace cmq::cmd {
namespace {

constexpr std::chrono::milliseconds repeat_after{50};
constexpr std::chrono::milliseconds one_wish{250};
std::atomic<int> current_noted{-1};  // noted_ of the Interrupt that exists

sigset_t watched_signals() {
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGTERM);
    struct sigaction hang_up {};
    ::sigaction(SIGHUP, nullptr, &hang_up);
    if (hang_up.sa_handler != SIG_IGN) sigaddset(&set, SIGHUP);  // with nohup it is ignored
    return set;
}

void raise_flag(int event) {
    const std::uint64_t one = 1;
    CMQ_CHECK(::write(event, &one, sizeof one) == sizeof one);
}

bool is_readable_within(int descriptor, std::chrono::milliseconds time) {
    pollfd watched{descriptor, POLLIN, 0};
    return ::poll(&watched, 1, static_cast<int>(time.count())) > 0;
}

}  // namespace

Interrupt::Interrupt(std::function<void()> on_signal, int output, std::function<void()> on_second)
    : on_signal_(std::move(on_signal)), on_second_(std::move(on_second)), output_(output) {
    const auto set = watched_signals();
    CMQ_CHECK(pthread_sigmask(SIG_BLOCK, &set, &blocked_before_) == 0);
    signals_ = signalfd(-1, &set, SFD_CLOEXEC);
    noted_ = eventfd(0, EFD_CLOEXEC);
    ended_ = eventfd(0, EFD_CLOEXEC);
    // The limit on open files ends the command as the limit on threads does below: main reports it.
    if (signals_ < 0 || noted_ < 0 || ended_ < 0)
        throw std::system_error(errno, std::generic_category(), "cannot watch for signals");
    current_noted = noted_;
    watcher_ = std::thread([this] { watch(); });
}

Interrupt::~Interrupt() {
    current_noted = -1;
    raise_flag(ended_);
    watcher_.join();
    for (const int descriptor : {signals_, noted_, ended_}) ::close(descriptor);
    pthread_sigmask(SIG_SETMASK, &blocked_before_, nullptr);
}

void Interrupt::watch() {
    // POLLERR is reported without being requested; other events of the output do not matter.
    std::array<pollfd, 3> watched{pollfd{ended_, POLLIN, 0}, pollfd{signals_, POLLIN, 0},
                                  pollfd{output_, 0, 0}};
    auto& output = watched[2];
    bool is_reader_gone = false;
    while (true) {
        const bool repeats = happened_ || is_reader_gone;
        ::poll(watched.data(), watched.size(),
               repeats ? static_cast<int>(repeat_after.count()) : -1);
        if (watched[0].revents != 0) return;
        if (watched[1].revents != 0) take_signal();
        if (output.revents != 0) {
            is_reader_gone = (output.revents & POLLERR) != 0;
            output.fd = -1;  // its state does not change any more, so poll would return at once
            if (is_reader_gone) raise_flag(noted_);
        }
        if (happened_ || is_reader_gone) on_signal_();
    }
}

/// Returns whether the signal is a second wish to stop. The first signal stays pending until it is
/// noted, so that `wait_for` sees one or the other.
bool Interrupt::read_signal() {
    const std::lock_guard lock(reading_);
    const auto now = std::chrono::steady_clock::now();
    const bool is_first = !happened_;
    if (is_first) {
        at_ = now;
        happened_ = true;
        raise_flag(noted_);
    }
    signalfd_siginfo signal;
    CMQ_CHECK(::read(signals_, &signal, sizeof signal) == sizeof signal);
    if (is_first) number_ = signal.ssi_signo;
    if (signal.ssi_signo == SIGINT && signal.ssi_code == SI_KERNEL) has_ctrl_c_ = true;
    return signal.ssi_signo != number_ || now >= at_.load() + one_wish;
}

void Interrupt::take_signal() {
    if (!read_signal()) return;
    if (on_second_) {
        on_second_();
        is_readable_within(ended_, std::chrono::seconds{3});
    }
    std::quick_exit(exit_code::interrupted);  // restores the terminal, too
}

bool Interrupt::is_urgent() const {
    constexpr std::chrono::seconds moment{1};
    return happened_ && std::chrono::steady_clock::now() >= at_.load() + moment;
}

bool Interrupt::is_ctrl_c() const {
    if (!wait_for({})) return false;
    const std::lock_guard lock(reading_);
    // A second signal may still be unread, and then its sender is unknown.
    sigset_t pending;
    return has_ctrl_c_ || (::sigpending(&pending) == 0 && sigismember(&pending, SIGINT) == 1);
}

int Interrupt::noted() { return current_noted; }

bool Interrupt::is_noted() { return is_readable_within(current_noted, {}); }

bool Interrupt::wait_for(std::chrono::milliseconds duration) const {
    constexpr std::chrono::milliseconds until_noted{10'000};
    is_readable_within(noted_, is_readable_within(signals_, {}) ? until_noted : duration);
    return happened_;
}

}  // namespace cmq::cmd
