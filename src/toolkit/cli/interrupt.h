// cli/interrupt.h: SIGINT and SIGTERM as values, for commands that finish cleanly.
#pragma once

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <functional>
#include <mutex>
#include <thread>

namespace cmq::cmd {

/// Whether the user has asked a command to stop. Any thread.
class StopSignal {
public:
    virtual ~StopSignal() = default;
    virtual bool happened() const = 0;
    /// Whether a signal came at least a second ago: work under way has had time to finish.
    virtual bool is_urgent() const = 0;
    /// Waits, and returns true if a signal came. Ends early when the reader has closed the output.
    /// Unlike `happened`, it misses no signal that was sent before the call.
    virtual bool wait_for(std::chrono::milliseconds duration) const = 0;
    /// Returns whether Ctrl-C was pressed on the terminal, which also signals our programs. It
    /// misses no Ctrl-C that came before the call.
    virtual bool is_ctrl_c() const { return false; }
};

/// After the first signal `on_signal` is called repeatedly until this object is destroyed, since
/// the operation that it cancels may only be starting. A second signal ends the process with status
/// 130, unless the same comes within a moment: `timeout` sends it to the process and to its group.
/// One at a time; must be constructed before other threads start.
class Interrupt final : public StopSignal {
public:
    /// `on_signal` runs on another thread.
    /// output  a descriptor; `on_signal` is also called when its reader has closed it, but then
    ///         `happened` stays false. -1: none.
    /// on_second  runs at the second signal. The process then ends when this object is destroyed,
    ///            or after three seconds.
    explicit Interrupt(std::function<void()> on_signal, int output = -1,
                       std::function<void()> on_second = {});
    Interrupt(const Interrupt&) = delete;
    Interrupt& operator=(const Interrupt&) = delete;
    ~Interrupt() override;

    bool happened() const override { return happened_; }
    int number() const { return static_cast<int>(number_); }  // of the first signal; 0: none
    bool is_urgent() const override;
    /// A descriptor that is readable after a signal, or once the reader of the output has gone. -1:
    /// there is no Interrupt at the moment.
    static int noted();
    static bool is_noted();
    bool wait_for(std::chrono::milliseconds duration) const override;
    bool is_ctrl_c() const override;

private:
    void watch();
    void take_signal();
    bool read_signal();

    std::function<void()> on_signal_, on_second_;
    sigset_t blocked_before_{};
    int output_ = -1;
    int signals_ = -1;  // signalfd
    int noted_ = -1;    // eventfd, readable after a signal, or when the reader has gone
    int ended_ = -1;    // eventfd, readable when the watcher must end
    std::atomic<std::chrono::steady_clock::time_point> at_{};  // first signal; set before happened_
    std::atomic<bool> happened_ = false;
    std::atomic<std::uint32_t> number_ = 0;
    mutable std::mutex reading_;  // is held while a signal is read; guards has_ctrl_c_
    bool has_ctrl_c_ = false;
    std::thread watcher_;
};

}  // namespace cmq::cmd
