// cli/screen.h: draws on the whole terminal, and reads the keys that are typed meanwhile.
//
// The destructor brings back what was there before. So does std::quick_exit, with which a second
// signal ends the process (cli/interrupt.h).
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

namespace cmq::cmd {

/// One at a time, while there is an Interrupt.
class Screen {
public:
    struct Size {
        std::size_t rows = 24, columns = 80;
        friend bool operator==(const Size&, const Size&) = default;
    };

    /// The standard output must be a terminal; `out` writes there.
    explicit Screen(std::ostream& out);
    Screen(const Screen&) = delete;
    Screen& operator=(const Screen&) = delete;
    ~Screen();

    static Size size();  // 24 by 80 where the terminal does not know it
    /// Lines of at most size().columns columns.
    void show(const std::vector<std::string>& lines);
    /// Returns the key that was typed. Nothing: it is time, a signal came, or the size changed.
    std::optional<char> wait_until(std::chrono::steady_clock::time_point time);

private:
    std::ostream& out_;
    bool has_keys_;  // the standard input is a terminal, too
    Size shown_;
};

}  // namespace cmq::cmd
