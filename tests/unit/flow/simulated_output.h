// The standard output of a command in virtual time.
#pragma once

#include <cerrno>
#include <map>
#include <streambuf>
#include <string>
#include <utility>

#include "flow/output_monitor.h"
#include "tests/unit/flow/simulated_broker.h"

namespace cmq::flow_test {

/// A file, or a pipe that is never full. Each message is one line.
class SimulatedOutput final : public cmd::OutputMonitor, public std::streambuf {
public:
    SimulatedOutput(VirtualTime& time, const VirtualSignal& stop) : time_(time), stop_(stop) {}

    /// Makes it a pipe. Its reader looks for a line every `pause`, and goes after `most` lines.
    void pipe_to_reader(Duration pause, std::size_t most = SIZE_MAX) {
        is_pipe_ = true;
        time_.after(pause, [this, pause, most] {
            read_line();
            is_gone_ = lines.size() == most;
            if (!is_gone_) pipe_to_reader(pause, most);
        });
    }

    bool is_pipe() const override { return is_pipe_; }
    bool is_reader_gone() const override { return is_gone_; }
    bool is_interrupted() const override { return is_gone_ || stop_.is_raised(); }
    bool reader_goes_within(std::chrono::microseconds time) override {
        return time_.await([this] { return is_gone_; }, time_.steady() + time);
    }
    std::uint64_t printed_bytes() const override { return written_ + buffer_.size(); }
    std::uint64_t written_bytes() const override { return written_; }
    std::uint64_t unread_bytes() const override { return unread_.size(); }
    void while_write_waits(std::function<bool()>) override {}  // no write waits
    void say_if_unheard(const std::string&) override {}

    Bodies lines;                             // that the file or the reader has taken
    std::map<std::string, Stamp> first_read;  // of each line

private:
    int overflow(int letter) override {
        buffer_ += traits_type::to_char_type(letter);
        return letter;
    }
    int sync() override {
        const auto bytes = std::exchange(buffer_, {});
        if (is_gone_ && !bytes.empty()) {
            errno = EPIPE;
            return -1;
        }
        written_ += bytes.size();
        unread_ += bytes;
        while (!is_pipe_ && !unread_.empty()) read_line();
        return 0;
    }
    void read_line() {
        if (unread_.empty()) return;
        lines.push_back(unread_.substr(0, unread_.find('\n')));
        first_read.try_emplace(lines.back(), time_.wall());
        unread_.erase(0, lines.back().size() + 1);
    }

    VirtualTime& time_;
    const VirtualSignal& stop_;
    std::string buffer_, unread_;
    std::uint64_t written_ = 0;
    bool is_pipe_ = false, is_gone_ = false;
};

}  // namespace cmq::flow_test
