#include "cli/progress.h"

#include <cmath>

#include "base/text.h"
#include "config/values.h"

namespace cmq::cmd {
namespace {

constexpr std::chrono::milliseconds between{200};
constexpr auto clean_line = "\r\033[K";

std::string rate_of(std::uint64_t done, std::chrono::duration<double> time) {
    return std::to_string(std::llround(static_cast<double>(done) / time.count())) + "/s";
}

std::string left_of(double share, std::chrono::duration<double> time) {
    const std::chrono::duration<double> left = time * ((1 - share) / share);
    return config::format_duration(std::chrono::ceil<std::chrono::seconds>(left)) + " left";
}

}  // namespace

bool Progress::is_due() const {
    const std::lock_guard lock(mutex_);
    return where_ == Where::terminal && Clock::now() >= next_;
}

void Progress::show(std::uint64_t done, std::optional<double> share, const std::string& more) {
    const std::lock_guard lock(mutex_);
    const auto now = Clock::now();
    if (where_ != Where::terminal || now < next_) return;
    next_ = now + between;
    const std::chrono::duration<double> time = now - begun_;
    shown_ = std::to_string(done) + ' ' + what_ + ", " + rate_of(done, time);
    // An estimate from less than a hundredth would be far off.
    if (share && *share >= 0.01 && *share <= 1) shown_ += ", " + left_of(*share, time);
    if (!more.empty()) shown_ += ", " + more;
    err_ << clean_line << shown_ << std::flush;
}

void Progress::wipe() {
    if (!shown_.empty()) err_ << clean_line << std::flush;
    shown_.clear();
}

void Progress::print_above(const std::function<void()>& write) {
    const std::lock_guard lock(mutex_);
    const auto line = shown_;
    wipe();
    write();
    shown_ = line;
    err_ << shown_ << std::flush;
}

void Progress::say(const std::string& line) {
    const std::lock_guard lock(mutex_);
    wipe();
    err_ << "cmq: " + printable(line, Layout::kept) + '\n' << std::flush;  // in one write
}

void Progress::say_news(const std::string& line) {
    {
        const std::lock_guard lock(mutex_);
        if (line == news_) return;
        news_ = line;
    }
    say(line);
}

void Progress::clear() {
    const std::lock_guard lock(mutex_);
    wipe();
}

}  // namespace cmq::cmd
