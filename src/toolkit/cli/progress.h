// cli/progress.h: the progress of long work: one line on standard error that is updated in place
// and removed at the end.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <ostream>
#include <string>

namespace cmq::cmd {

inline double share_of(std::uint64_t done, std::uint64_t all) {
    return static_cast<double>(done) / static_cast<double>(std::max<std::uint64_t>(all, 1));
}

/// Any thread.
class Progress {
public:
    enum class Where { terminal, nowhere };

    /// what  the unit: "sent". `err` outlives this.
    Progress(std::ostream& err, Where where, std::string what)
        : err_(err), where_(where), what_(std::move(what)) {}
    Progress(const Progress&) = delete;
    Progress& operator=(const Progress&) = delete;
    ~Progress() { clear(); }

    bool is_on() const { return where_ == Where::terminal; }
    /// True after half a second, then a few times a second. Callers check it before they compute a
    /// costly share.
    bool is_due() const;
    /// Does nothing while it is not due.
    /// share  the finished part, 0 to 1; nothing: unknown.
    void show(std::uint64_t done, std::optional<double> share, const std::string& more = {});

    /// Prints a line that stays.
    void say(const std::string& line);
    /// The same, but a line that several threads report is printed once.
    void say_news(const std::string& line);
    /// Runs `write` while nobody else prints through this object. On a terminal it must write whole
    /// lines.
    void print_above(const std::function<void()>& write);
    void clear();

private:
    using Clock = std::chrono::steady_clock;
    void wipe();

    mutable std::mutex mutex_;
    std::ostream& err_;
    Where where_;
    std::string what_;
    Clock::time_point begun_ = Clock::now();
    Clock::time_point next_ = begun_ + std::chrono::milliseconds{500};
    std::string shown_;  // the line on the terminal; empty: none
    std::string news_;
};

}  // namespace cmq::cmd
