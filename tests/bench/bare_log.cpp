// How fast a broker could be on this disk: messages are appended to three files, each by a thread
// of its own, and answered when so many of the files are synced. No network, no queues.
//
//     bare_log DIRECTORY OUTSTANDING COPIES SECONDS BYTES [RATE]
//
// OUTSTANDING messages wait for their answer at any time; with a RATE, that many come each second.
// The files are written before the run, as a log with a pool of segments has them: a sync then
// changes no file sizes. Prints the keys of `cmq bench -o json` that the table of
// `make bench-peers` needs.

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <condition_variable>
#include <cstdio>
#include <cstdlib>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace {

using Steady = std::chrono::steady_clock;

constexpr std::size_t files = 3;
constexpr std::size_t file_bytes = 64 << 20;

[[noreturn]] void die(const std::string& what) {
    std::perror(what.c_str());
    std::exit(1);
}

class Log {
public:
    Log(std::size_t outstanding, std::size_t copies, std::size_t body_bytes, double rate)
        : outstanding_(outstanding),
          copies_(copies),
          body_bytes_(body_bytes),
          rate_(rate),
          begun_(outstanding) {}

    void run(const std::string& directory, std::chrono::duration<double> time) {
        std::array<int, files> opened;
        for (std::size_t at = 0; at < files; ++at)
            opened[at] = prewritten(directory + "/" + std::to_string(at));
        begin_ = Steady::now();
        std::fill(begun_.begin(), begun_.end(), begin_);
        end_ = begin_ + std::chrono::duration_cast<Steady::duration>(time);
        std::vector<std::thread> writers;
        for (std::size_t at = 0; at < files; ++at)
            writers.emplace_back([this, at, file = opened[at]] { append(at, file); });
        for (auto& writer : writers) writer.join();
        std::sort(ms_.begin(), ms_.end());
        const auto percentile = [&](std::size_t percent) {
            return ms_[(ms_.size() - 1) * percent / 100];
        };
        std::printf(R"({"sent":%zu,"sends_per_second":%.1f,"send":{"p50_ms":%f,"p99_ms":%f}})"
                    "\n",
                    answered_, static_cast<double>(answered_) / time.count(), percentile(50),
                    percentile(99));
    }

private:
    static int prewritten(const std::string& path) {
        const int file = open(path.c_str(), O_RDWR | O_CREAT | O_TRUNC, 0600);
        const std::string zeros(1 << 20, '\0');
        for (std::size_t at = 0; at < file_bytes; at += zeros.size())
            if (write(file, zeros.data(), zeros.size()) != static_cast<ssize_t>(zeros.size()))
                die(path);
        if (fsync(file) != 0) die(path);
        return file;
    }

    Steady::time_point due(std::size_t message) const {
        const std::chrono::duration<double> after(static_cast<double>(message) / rate_);
        return begin_ + std::chrono::duration_cast<Steady::duration>(after);
    }

    std::size_t arrived() const {
        if (rate_ == 0) return answered_ + outstanding_;
        const std::chrono::duration<double> passed = Steady::now() - begin_;
        return static_cast<std::size_t>(passed.count() * rate_) + 1;
    }

    /// What waits is written at once, from the beginning again where the file ends.
    void append(std::size_t self, int file) {
        const std::string bodies(outstanding_ * body_bytes_, 'x');
        std::size_t offset = 0;
        std::unique_lock lock(mutex_);
        while (!over_) {
            const auto waiting = arrived() - synced_[self];
            if (waiting == 0) {
                if (rate_ == 0)
                    more_.wait(lock);
                else
                    more_.wait_until(lock, due(synced_[self]));
                continue;
            }
            const auto messages = std::min(waiting, outstanding_);  // more where it lags
            const auto bytes = messages * body_bytes_;
            lock.unlock();
            if (offset + bytes > file_bytes) offset = 0;
            const auto written = pwrite(file, bodies.data(), bytes, static_cast<off_t>(offset));
            if (written != static_cast<ssize_t>(bytes) || fdatasync(file) != 0) die("append");
            offset += bytes;
            lock.lock();
            synced_[self] += messages;
            answer();
        }
    }

    void answer() {
        auto synced = synced_;
        std::sort(synced.begin(), synced.end(), std::greater<>());
        const auto upto = synced[copies_ - 1];
        if (upto <= answered_ || over_) return;
        const auto now = Steady::now();
        for (; answered_ < upto; ++answered_) {
            auto& begun = begun_[answered_ % outstanding_];
            if (rate_ > 0) begun = due(answered_);
            ms_.push_back(std::chrono::duration<float, std::milli>(now - begun).count());
            begun = now;
        }
        over_ = now >= end_;
        more_.notify_all();
    }

    const std::size_t outstanding_, copies_, body_bytes_;
    const double rate_;  // messages a second; 0: each answer brings the next one
    Steady::time_point begin_, end_;
    std::mutex mutex_;
    std::condition_variable more_;
    std::array<std::size_t, files> synced_{};  // messages
    std::size_t answered_ = 0;
    std::vector<Steady::time_point> begun_;  // of those that are outstanding
    std::vector<float> ms_;
    bool over_ = false;
};

}  // namespace

int main(int count, char** words) {
    if (count != 6 && count != 7) {
        std::fprintf(stderr, "bare_log DIRECTORY OUTSTANDING COPIES SECONDS BYTES [RATE]\n");
        return 2;
    }
    const auto whole = [&](int at) { return std::stoul(words[at]); };
    Log log(whole(2), whole(3), whole(5), count == 7 ? std::stod(words[6]) : 0);
    log.run(words[1], std::chrono::duration<double>(std::stod(words[4])));
    return 0;
}
