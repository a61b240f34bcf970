// How fast a replicated queue could take messages on this machine: a log with no protocol, index or
// checksum, whose clients and followers are on loopback sockets.
//
//     clients ══► leader ──► its file
//                   ╠══► follower ──► its file
//                   ╚══► follower ──► its file
//
//     bare_log DIRECTORY SENDERS WINDOW BATCH COPIES SECONDS BYTES [RATE]
//
// Each sender has a connection with WINDOW requests of BATCH messages outstanding. A request is
// answered, with one byte, when COPIES of the three files have it on disk. Each replica writes all
// that is waiting at once. With a RATE, that many messages are due each second, and latency counts
// from when they were due. Prints the keys of `cmq bench -o json` that the tables need.

#include <fcntl.h>
#include <sys/timerfd.h>

#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "tests/bench/load_client.h"

namespace {

using namespace cmq::bench;

constexpr std::size_t replicas = 3;
constexpr std::size_t block_bytes = 4096, read_bytes = 4 << 20, file_bytes = 64 << 20;

struct Options {
    std::size_t senders, window, batch, copies;
    Seconds time;
    std::size_t body_bytes;
    double rate;  // messages a second; 0: each answer brings the next request

    std::size_t request_bytes() const { return batch * body_bytes; }
};

void send_all(int socket, std::string_view bytes) {
    while (!bytes.empty()) {
        const auto sent = send(socket, bytes.data(), bytes.size(), MSG_NOSIGNAL);
        if (sent < 0) die_of_errno("send");
        bytes.remove_prefix(static_cast<std::size_t>(sent));
    }
}

/// Returns the number of bytes; 0 at the end of the stream.
std::size_t receive(int socket, void* into, std::size_t bytes_max, int flags = 0) {
    const auto got = recv(socket, into, bytes_max, flags);
    if (got < 0) die_of_errno("recv");
    return static_cast<std::size_t>(got);
}

/// Both ends of a TCP connection. They stay open until the program ends.
struct Connection {
    int near, far;
};

Connection make_connection() {
    const int listener = socket(AF_INET, SOCK_STREAM, 0);
    auto address = loopback(0);
    socklen_t length = sizeof address;
    auto* generic = reinterpret_cast<sockaddr*>(&address);
    if (listener < 0 || bind(listener, generic, length) != 0 || listen(listener, 1) != 0 ||
        getsockname(listener, generic, &length) != 0)
        die_of_errno("listen");
    const int near = connect_to(ntohs(address.sin_port));
    const int far = accept(listener, nullptr, nullptr);
    if (far < 0) die_of_errno("accept");
    disable_nagle(far);
    close(listener);
    return {near, far};
}

/// Bytes that are written together, aligned for direct I/O.
class Group {
public:
    std::string_view bytes() const {
        return {reinterpret_cast<const char*>(blocks_.data()), size_};
    }
    /// Returns room for `more` bytes at the end; `resize` adds them to the group.
    char* reserve(std::size_t more) {
        blocks_.resize(std::max(blocks_.size(), (size_ + more) / block_bytes + 1));
        return reinterpret_cast<char*>(blocks_.data()) + size_;
    }
    void resize(std::size_t size) { size_ = size; }
    void append(std::string_view more) {
        more.copy(reserve(more.size()), more.size());
        size_ += more.size();
    }

private:
    struct alignas(block_bytes) Block {
        std::array<char, block_bytes> bytes;
    };
    std::vector<Block> blocks_;
    std::size_t size_ = 0;
};

/// One replica's file. It is written in advance, like a recycled segment, so that a sync changes no
/// metadata; and it is reused from its beginning when it is full.
class LogFile {
public:
    explicit LogFile(const std::string& path) {
        constexpr int flags = O_WRONLY | O_CREAT | O_DSYNC;
        file_ = open(path.c_str(), flags | O_DIRECT, 0600);
        if (file_ < 0 && errno == EINVAL) file_ = open(path.c_str(), flags, 0600);
        if (file_ < 0) die_of_errno(path);
        // A disk stalls for a while after a large write, so the file of an earlier run is reused.
        if (lseek(file_, 0, SEEK_END) == static_cast<off_t>(file_bytes)) return;
        Group filler;
        filler.append(std::string(read_bytes, 'x'));
        while (offset_ < file_bytes) write(filler);
        if (fsync(file_) != 0) die_of_errno(path);
    }

    /// Writes `group`, and then sends the number of bytes that are on disk to `leader`.
    void commit(const Group& group, int leader) {
        write(group);
        synced_ += group.bytes().size();
        send_all(leader, {reinterpret_cast<const char*>(&synced_), sizeof synced_});
    }

private:
    void write(const Group& group) {
        const auto bytes = (group.bytes().size() + block_bytes - 1) / block_bytes * block_bytes;
        if (offset_ + bytes > file_bytes) offset_ = 0;
        const auto written =
            pwrite(file_, group.bytes().data(), bytes, static_cast<off_t>(offset_));
        if (written != static_cast<ssize_t>(bytes)) die_of_errno("write");
        offset_ += bytes;
    }

    int file_ = -1;
    std::size_t offset_ = 0;
    std::uint64_t synced_ = 0;
};

void follow(LogFile file, int leader) {
    Group group;
    char* const room = group.reserve(read_bytes);
    while (const auto got = receive(leader, room, read_bytes)) {
        group.resize(got);
        file.commit(group, leader);
    }
}

/// Writes the leader's own file on another thread, so that the leader serves clients meanwhile.
class Writer {
public:
    Writer(LogFile file, int leader)
        : file_(file),
          leader_(leader),
          thread_([this](const std::stop_token& stop) { run(stop); }) {}

    void append(std::string_view bytes) {
        {
            const std::lock_guard lock(mutex_);
            waiting_.append(bytes);
        }
        more_.notify_one();
    }

private:
    void run(const std::stop_token& stop) {
        for (Group group;; group.resize(0)) {
            {
                std::unique_lock lock(mutex_);
                if (!more_.wait(lock, stop, [&] { return !waiting_.bytes().empty(); })) return;
                std::swap(group, waiting_);
            }
            file_.commit(group, leader_);
        }
    }

    LogFile file_;
    int leader_;
    std::mutex mutex_;
    std::condition_variable_any more_;
    Group waiting_;
    std::jthread thread_;
};

class Leader {
public:
    /// Replica 0 is the leader's own file, whose socket carries only acknowledgements.
    Leader(const Options& options, const std::string& directory, const std::vector<int>& clients)
        : options_(options), answers_(options.window, '+') {
        std::array<int, 2> own{};
        if (socketpair(AF_UNIX, SOCK_STREAM, 0, own.data()) != 0) die_of_errno("socketpair");
        replicas_[0] = own[0];
        writer_.emplace(LogFile(directory + "/0"), own[1]);
        for (std::size_t at = 1; at < replicas; ++at) {
            const auto [near, far] = make_connection();
            replicas_[at] = near;
            followers_.emplace_back(follow, LogFile(directory + '/' + std::to_string(at)), far);
        }
        for (std::size_t at = 0; at < replicas; ++at) poller_.add(replicas_[at], at);
        for (const int socket : clients) {
            poller_.add(socket, replicas + clients_.size());
            clients_.push_back({socket, {}, 0});
        }
        turn_.reserve(2 * read_bytes);
    }

    /// Runs until a client hangs up.
    void run() {
        while (!over_) {
            for (const auto& event : poller_.wait()) {
                const std::size_t number = event.data.u64;
                number < replicas ? read_progress(number) : read_requests(number - replicas);
            }
            replicate();
            answer();
        }
        for (std::size_t at = 1; at < replicas; ++at) shutdown(replicas_[at], SHUT_WR);
    }

private:
    struct Client {
        int socket;
        std::string partial;    // the beginning of a request
        std::size_t committed;  // requests whose answers are due
    };
    struct Unanswered {
        std::size_t client, requests;
        std::uint64_t end;  // in the log
    };

    void read_progress(std::size_t replica) {
        auto& synced = synced_[replica];
        if (receive(replicas_[replica], &synced, sizeof synced, MSG_WAITALL) != sizeof synced)
            die("a replica is gone");
    }

    void read_requests(std::size_t number) {
        auto& client = clients_[number];
        const auto before = turn_.bytes().size();
        turn_.append(client.partial);
        const auto got = receive(client.socket, turn_.reserve(read_bytes), read_bytes);
        over_ = over_ || got == 0;
        turn_.resize(turn_.bytes().size() + got);
        const auto requests = (client.partial.size() + got) / options_.request_bytes();
        const auto end = before + requests * options_.request_bytes();
        client.partial = turn_.bytes().substr(end);
        turn_.resize(end);
        if (requests > 0) unanswered_.push_back({number, requests, appended_ + end});
    }

    void replicate() {
        if (turn_.bytes().empty()) return;
        writer_->append(turn_.bytes());
        for (std::size_t at = 1; at < replicas; ++at) send_all(replicas_[at], turn_.bytes());
        appended_ += turn_.bytes().size();
        turn_.resize(0);
    }

    void answer() {
        auto synced = synced_;
        std::sort(synced.begin(), synced.end(), std::greater<>());
        const auto committed = synced[options_.copies - 1];
        for (; !unanswered_.empty() && unanswered_.front().end <= committed;
             unanswered_.pop_front())
            clients_[unanswered_.front().client].committed += unanswered_.front().requests;
        for (auto& client : clients_)
            send_all(client.socket, {answers_.data(), std::exchange(client.committed, 0)});
    }

    const Options options_;
    const std::string answers_;
    Poller poller_;
    std::vector<Client> clients_;
    std::array<int, replicas> replicas_{};          // sockets
    std::array<std::uint64_t, replicas> synced_{};  // bytes
    std::uint64_t appended_ = 0;
    Group turn_;  // whole requests that have arrived since the last wait
    std::deque<Unanswered> unanswered_;
    bool over_ = false;
    std::optional<Writer> writer_;
    std::vector<std::jthread> followers_;
};

class Senders {
public:
    Senders(const Options& options, const std::vector<int>& sockets)
        : options_(options),
          requests_(options.window * options.request_bytes(), 'x'),
          answers_(options.window, '\0') {
        for (const int socket : sockets) {
            poller_.add(socket, senders_.size());
            senders_.push_back({socket, senders_.size(), {}});
        }
        poller_.add(timer_, senders_.size(), EPOLLIN | EPOLLET);
    }

    Report run() && {
        begin_ = Steady::now();
        end_ = begin_ + std::chrono::duration_cast<Steady::duration>(options_.time);
        for (;;) {
            for (auto& sender : senders_) fill(sender);
            const bool is_timer_set = options_.rate > 0 && set_timer();
            if (outstanding_ == 0 && !is_timer_set) return std::move(report_);
            for (const auto& event : poller_.wait())
                if (event.data.u64 < senders_.size()) read_answers(senders_[event.data.u64]);
        }
    }

private:
    struct Sender {
        int socket;
        std::size_t next;                      // request, counted over all senders in turn
        std::deque<Steady::time_point> begun;  // of those that are outstanding
    };

    Steady::time_point due(const Sender& sender) const {
        const Seconds after(static_cast<double>(sender.next * options_.batch) / options_.rate);
        return begin_ + std::chrono::duration_cast<Steady::duration>(after);
    }

    void fill(Sender& sender) {
        std::size_t requests = 0;
        for (; sender.begun.size() < options_.window; ++requests) {
            const auto now = Steady::now();
            const auto begun = options_.rate > 0 ? due(sender) : now;
            if (begun > now || begun >= end_) break;
            sender.begun.push_back(begun);
            sender.next += senders_.size();
        }
        outstanding_ += requests;
        send_all(sender.socket, {requests_.data(), requests * options_.request_bytes()});
    }

    /// Returns false if no sender with room in its window has a request left.
    bool set_timer() const {
        auto first = end_;
        for (const auto& sender : senders_)
            if (sender.begun.size() < options_.window) first = std::min(first, due(sender));
        if (first == end_) return false;
        const auto ns = std::chrono::nanoseconds(first.time_since_epoch()).count();
        const itimerspec when{{}, {ns / 1'000'000'000, ns % 1'000'000'000}};
        if (timerfd_settime(timer_, TFD_TIMER_ABSTIME, &when, nullptr) != 0) die_of_errno("timer");
        return true;
    }

    void read_answers(Sender& sender) {
        const auto count = receive(sender.socket, answers_.data(), answers_.size());
        const auto now = Steady::now();
        for (std::size_t at = 0; at < count; ++at, sender.begun.pop_front())
            report_.send.add(now - sender.begun.front());
        outstanding_ -= count;
        report_.sent += count * options_.batch;
        report_.send_time = now - begin_;
    }

    const Options options_;
    const std::string requests_;
    std::string answers_;
    const int timer_ = timerfd_create(CLOCK_MONOTONIC, 0);
    Poller poller_;
    std::vector<Sender> senders_;
    Steady::time_point begin_, end_;
    std::size_t outstanding_ = 0;
    Report report_;
};

}  // namespace

int main(int count, char** words) {
    if (count != 8 && count != 9)
        die("usage: bare_log DIRECTORY SENDERS WINDOW BATCH COPIES SECONDS BYTES [RATE]");
    const Options options{count_argument("SENDERS", words[2], 1, 256),
                          count_argument("WINDOW", words[3], 1, 1024),
                          count_argument("BATCH", words[4], 1, 16),
                          count_argument("COPIES", words[5], 1, replicas),
                          Seconds(number_argument("SECONDS", words[6], 0, 3600)),
                          count_argument("BYTES", words[7], 1, 100'000),
                          count == 9 ? number_argument("RATE", words[8], 1, 10'000'000) : 0};
    std::vector<int> near, far;
    for (std::size_t at = 0; at < options.senders; ++at) {
        const auto connection = make_connection();
        near.push_back(connection.near);
        far.push_back(connection.far);
    }
    Leader leader(options, words[1], far);
    const std::jthread leading([&] { leader.run(); });
    Senders(options, near).run().print();
    shutdown(near.front(), SHUT_WR);
    return 0;
}
