// net/serve/listener.h: a listening socket, and what its connections share. Inside of net.
//
// A Share and its connections are used by one loop only; a Listener by all of them. Handlers that
// are queued in a loop must hold nothing that belongs to a loop destroyed earlier: see Loops.
#pragma once

#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <condition_variable>
#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "net/budget.h"
#include "net/client_types.h"
#include "net/loops.h"
#include "net/serve/places.h"
#include "net/serve/server.h"
#include "net/tls/tls.h"

namespace cmq::net {

/// A tcp::socket whose type names its executor: it is half as large, and so is each operation that
/// waits on it.
using Accepted =
    boost::asio::ip::tcp::socket::rebind_executor<boost::asio::io_context::executor_type>::other;

/// Accepts connections on the first loop and distributes them over all loops. When the process runs
/// out of file descriptors, it pauses, and logs that once.
class Acceptor : public std::enable_shared_from_this<Acceptor> {
public:
    /// Gets each new socket, which belongs to loop number `loop`. Runs on the first loop. `remote`
    /// is address:port. That of net::Server calls Share::admit (`take` in server.cpp).
    using Take = std::function<void(std::size_t loop, Accepted, std::string remote)>;

    explicit Acceptor(Loops& loops);
    ~Acceptor();  // the port is free when it returns

    /// `address` as listen_addresses returns it. Returns the port; 0 picks any free one.
    /// errors  busy: it is taken; invalid: the machine has no such address; io.
    Result<std::uint16_t> listen(const std::string& address, std::uint16_t port);
    /// Listens on a Unix socket instead (net/local_socket.h), for this user only. Its clients count
    /// as 127.0.0.1:0.
    Status listen_at_socket(const std::string& name);
    void accept(Take take);  // from now on
    void stop();             // any thread; afterwards `take` runs once more at most
    /// Stops listening, but first takes the connections that the system has accepted already:
    /// their clients may have sent a request. Any thread; returns when that is done.
    void finish();

private:
    using Failure = boost::system::error_code;

    void next();
    void on_accepted(Failure failure, std::size_t loop, Accepted socket);
    void pass_on(std::size_t loop, Accepted socket);
    void rest(const Failure& why);

    Loops::Parts& loops_;
    boost::asio::ip::tcp::acceptor acceptor_;
    boost::asio::steady_timer rest_;
    Take take_;
    std::size_t turn_ = 0;
    bool complained_ = false;
    bool is_local_ = false;  // It listens on a Unix socket.
};

class Connection;
class Share;

/// What all connections of one listener share.
struct Listener {
    /// A place for one more connection from `address`, on loop number `loop`; 0: there is none, or
    /// the listener is closed.
    Places::Number enter(const std::string& address, std::size_t loop);
    // The same as Places::keep, offer and give_back.
    void keep(Places::Number place);
    void offer(Places::Number place);
    void leave(Places::Number place);
    void close();  // refuses new connections
    bool wait_empty(std::chrono::milliseconds patience);
    std::size_t open();
    /// Counts a denied request of `remote`. Returns whether its address is over the limit.
    bool count_denial(const std::string& remote);
    /// Logs that a client speaks `protocol`, which this listener does not.
    void note_other(const std::string& remote, std::string_view protocol) const;

    /// Set by Server::open. In a broker, it is the handler in Node::Parts::open_listeners.
    Server::Handler handle;
    std::vector<std::weak_ptr<Share>> shares;  // by loop
    std::shared_ptr<Tls> tls;                  // null: nothing is encrypted
    Speaks speaks = Speaks::http;
    std::string farewell;  // as in Server::Options
    std::string alt_svc;   // may be read once `advertises` is true
    std::atomic<bool> advertises = false;
    std::uint16_t port = 0;
    Limits limits;
    std::shared_ptr<Memory> memory;
    std::atomic<std::uint64_t> accepted = 0, requests = 0, refused = 0, bytes_in = 0, bytes_out = 0;
    std::atomic<std::uint64_t> delayed = 0;  // answers to denied requests
    std::atomic<bool> stopping = false;
    SystemClock clock;

private:
    std::mutex mutex_;
    std::condition_variable empty_;
    Places places_;
    std::unordered_map<std::string, std::size_t> denials_;  // by address, since `denials_since_`
    Steady denials_since_{};
};

/// A client that has been let in.
struct Guest {
    std::string remote;  // address:port
    Places::Number place = 0;
    bool is_local = false;  // It came through the Unix socket, which stands in for TLS.
    int descriptor = -1;    // of its socket, once that is admitted
};

/// An answer on its way to the loop of its connection; see Responder::send_made and post.
struct Completion {
    std::shared_ptr<Connection> connection;
    std::shared_ptr<Pending> pending;
    Callback<Response()> make;
    Callback<void(bool)> written;
    Callback<void()> task{};  // if set, it runs in place of an answer

    void run();  // on that loop
};

/// The connections of one listener on one loop. They exist until they are closed or the loop ends.
class Share : public std::enable_shared_from_this<Share> {
public:
    Share(boost::asio::io_context& loop, std::shared_ptr<Listener> its_listener)
        : io(loop), listener(std::move(its_listener)), timer_(loop) {}

    void admit(Accepted socket, Guest guest);
    void make_room(Places::Number place);  // unless it has a request by now
    void remove(Places::Number place);
    void stop();
    void end_sessions(const SessionFilter& picks);
    /// Any thread. Completions that arrive together, as those of a commit do, share one task.
    void post(Completion&& completion);
    /// The present time, in the format of the Date header.
    const std::string& date();

    boost::asio::io_context& io;
    const std::shared_ptr<Listener> listener;

private:
    void sweep();
    void run_completions();

    std::mutex mutex_;  // guards posted_
    std::vector<Completion> posted_, running_;
    std::unordered_map<Places::Number, std::shared_ptr<Connection>> connections_;
    std::size_t most_ = 0;  // connections at once, since the last crowd left
    boost::asio::steady_timer timer_;
    bool sweeping_ = false, stopped_ = false;
    std::chrono::sys_seconds date_of_;
    std::string date_;
};

/// The address in "address:port"; of IPv6 its first 64 bits, which are those of one client.
std::string address_of(const std::string& remote);

}  // namespace cmq::net
