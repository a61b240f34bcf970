#include "cli/screen.h"

#include <poll.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdlib>
#include <string_view>

#include "base/result.h"
#include "cli/interrupt.h"

namespace cmq::cmd {
namespace {

// ECMA-48 and xterm: the other screen, without a cursor and wrapped lines; and the way back.
constexpr std::string_view enter = "\033[?1049h\033[?25l\033[?7l";
constexpr std::string_view leave = "\033[?7h\033[?25h\033[?1049l";
constexpr std::string_view home = "\033[H", clear_line = "\033[K";
constexpr char ctrl_z = 'Z' - '@';

std::atomic<bool> is_open = false;
std::optional<termios> usual_modes;  // of the standard input; nothing: it is no terminal

void write_out(std::string_view text) {
    while (!text.empty()) {
        const auto count = ::write(STDOUT_FILENO, text.data(), text.size());
        if (count <= 0) return;  // the terminal is gone
        text.remove_prefix(static_cast<std::size_t>(count));
    }
}

void open_screen() {
    if (usual_modes) {
        auto modes = *usual_modes;
        modes.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO);
        modes.c_cc[VSUSP] = _POSIX_VDISABLE;  // the screen must be left first
        ::tcsetattr(STDIN_FILENO, TCSANOW, &modes);
    }
    is_open = true;
    write_out(enter);
}

void close_screen() {
    if (!is_open.exchange(false)) return;
    write_out(leave);
    if (usual_modes) ::tcsetattr(STDIN_FILENO, TCSANOW, &*usual_modes);
}

/// As the shell expects it after Ctrl-Z: the whole job stops, until `fg`.
void suspend() {
    close_screen();
    ::kill(0, SIGTSTP);
    open_screen();
}

}  // namespace

Screen::Screen(std::ostream& out) : out_(out) {
    termios modes{};
    has_keys_ = ::tcgetattr(STDIN_FILENO, &modes) == 0;
    usual_modes = has_keys_ ? std::optional(modes) : std::nullopt;
    static const int registered = std::at_quick_exit(close_screen);
    CMQ_CHECK(registered == 0);
    open_screen();
}

Screen::~Screen() { close_screen(); }

Screen::Size Screen::size() {
    winsize window{};
    const bool is_known = ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &window) == 0;
    if (!is_known || window.ws_row == 0 || window.ws_col == 0) return {};
    return {window.ws_row, window.ws_col};
}

/// Writes all lines at once, so that nothing flickers. Each is cleared before it is written: after
/// a full line the cursor stands on its last letter.
void Screen::show(const std::vector<std::string>& lines) {
    shown_ = size();
    out_ << home;
    for (std::size_t row = 0; row < shown_.rows; ++row)
        out_ << (row == 0 ? "" : "\n") << clear_line << (row < lines.size() ? lines[row] : "");
    out_ << std::flush;
}

std::optional<char> Screen::wait_until(std::chrono::steady_clock::time_point time) {
    using std::chrono::milliseconds, std::chrono::steady_clock;
    constexpr milliseconds glance{100};  // between two looks at the size
    while (size() == shown_) {
        const auto left = std::chrono::ceil<milliseconds>(time - steady_clock::now());
        if (left.count() <= 0) return {};
        std::array<pollfd, 2> watched{pollfd{has_keys_ ? STDIN_FILENO : -1, POLLIN, 0},
                                      pollfd{Interrupt::noted(), POLLIN, 0}};
        ::poll(watched.data(), watched.size(), static_cast<int>(std::min(left, glance).count()));
        if (watched[1].revents != 0) return {};
        if (watched[0].revents == 0) continue;
        char key = 0;
        has_keys_ = ::read(STDIN_FILENO, &key, 1) == 1;
        if (!has_keys_) continue;
        if (key != ctrl_z) return key;
        suspend();
        return {};
    }
    return {};
}

}  // namespace cmq::cmd
