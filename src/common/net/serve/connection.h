// net/serve/connection.h: one client connection: reads and parses requests, passes them to the
// handler, and writes the responses (net/serve/unanswered.h). Inside of net.
//
//     reading ──(last request or fault answered)──► closed
//        ▲            └──(more bytes followed it)──► lingering ──► closed
//        └── keep-alive
//
// Everything here runs on the connection's loop. It keeps reading while requests are processed, so
// that a client that disconnects is noticed at once.
#pragma once

#include <boost/system/error_code.hpp>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "net/request_parser.h"
#include "net/serve/listener.h"
#include "net/serve/unanswered.h"

namespace cmq::net {

class Connection : public std::enable_shared_from_this<Connection> {
public:
    Connection(const std::shared_ptr<Share>& share, Guest guest);
    virtual ~Connection();

    void read();  // begins to read, unless the connection is full

    boost::asio::io_context& io() { return io_; }
    std::shared_ptr<Share> share() const { return share_.lock(); }  // null: its loop ends
    bool hands_over() const { return processing_; }  // a request, at this moment; on the loop

    ClientUser user();  // See Responder::user.

    void complete(Pending& pending, Response&& response, Pending::Written&& written);
    /// Sends a packet that answers no request. Not for HTTP, where responses are matched by their
    /// order.
    void tell(std::string packet, std::function<void(bool)> written);
    void check_deadline(Steady now);
    void make_room();  // closes it for a new one, unless it is in use or authenticated
    /// The listener stops. With `only`, the connection ends only if that picks its session.
    void end_when_idle(const SessionFilter& only = {});
    void close();

protected:
    using Failure = boost::system::error_code;

    void on_read(Failure failure, std::string_view bytes);
    void on_written(Failure failure);

    // What differs between plain and TLS connections (client_sockets.cpp).
    virtual void begin_read() = 0;                         // ends in on_read
    virtual void begin_write(std::string_view bytes) = 0;  // ends in on_written
    virtual void shut_down_send() = 0;                     // the client will read end of file
    virtual void shut_down() = 0;
    virtual bool secure() const = 0;
    /// Returns how many bytes the socket took without waiting. A failure shows in the next write.
    virtual std::size_t write_at_once(const std::vector<std::string_view>&) { return 0; }

    /// Responds to a request that cannot be read. The connection takes no more requests.
    void refuse(int status, std::string what);
    void note_other(std::string_view protocol) { listener_->note_other(guest_.remote, protocol); }

private:
    void use(std::string_view bytes);
    void process(std::string_view& in);
    void hand_over(Request request);
    void invite_body();
    void take_no_more();
    void become_known();
    bool hold_request();
    bool take_over(Request& request);
    bool hold_answers(std::size_t more);
    void take_turn();
    void flush();
    void write(const Excerpts& excerpts = {});
    void end();
    void abandon();
    bool idle() const { return pending_.empty() && !writing_; }
    /// Takes no more requests until responses are read. The next response may have any size.
    bool full() const {
        const auto& limits = listener_->limits;
        const bool is_trusted = known_ && !listener_->memory->replies->is_short();
        return is_delayed_ || pending_.is_paused() || pending_.size() >= limits.pipelined ||
               (!speaks_http() && pending_.asked_bytes() > limits.pipelined_bytes) ||
               unread_bytes() > (is_trusted ? limits.unread_bytes : limits.stranger_unread_bytes);
    }
    std::size_t unread_bytes() const { return out_.size() + pending_.ready_bytes(); }
    bool speaks_http() const { return listener_->speaks == Speaks::http; }
    Steady now() const { return listener_->clock.steady(); }

    const std::shared_ptr<Listener> listener_;
    const std::weak_ptr<Share> share_;
    boost::asio::io_context& io_;
    const Guest guest_;
    std::unique_ptr<RequestParser> parser_;  // null between requests
    std::string in_;                         // read, and not used yet
    std::string out_;                        // being written
    Portion request_memory_, answer_memory_;
    Holders::Number turn_ = 0;  // while it holds memory and is not authenticated
    Unanswered pending_;
    std::shared_ptr<const ClientSession> session_;
    std::vector<Pending::Written> to_tell_;  // called when out_ is written
    Steady request_since_, write_since_;
    Steady progress_at_;              // when bytes last moved, in either direction
    std::uint32_t acknowledged_ = 0;  // bytes, by the client's TCP; wraps around
    bool is_draining_ = false;        // the kernel may hold bytes that the client has not got yet
    bool reading_ = false, writing_ = false, processing_ = false, flushing_ = false,
         closed_ = false;
    bool known_ = false;    // is authenticated
    bool is_new_ = true;    // no request has come yet
    bool last_ = false;     // takes no more requests
    bool ended_ = false;    // the last response is written, or being written
    bool surplus_ = false;  // bytes were received that will not be used, or may still come
    // These share a byte, as an idle connection must be small.
    bool lingering_ : 1 = false;   // all is answered; the rest is read and dropped
    bool is_delayed_ : 1 = false;  // by Limits::denials_per_second, until the next check_deadline
    bool has_asked_user_ : 1 = false;
    ClientUser user_ : 2 = ClientUser::other;  // valid if `has_asked_user_`
};

/// Adds `connection` to `holders`. When its turn comes it is closed, unless `turn`, which is one of
/// its members, is 0 again.
void join(Holders& holders, Holders::Number& turn, std::weak_ptr<Connection> connection,
          std::weak_ptr<Share> share);

std::shared_ptr<Connection> make_plain_connection(const std::shared_ptr<Share>& share,
                                                  Accepted socket, Guest guest);
/// `tls` has the certificate for this connection.
std::shared_ptr<Connection> make_tls_connection(const std::shared_ptr<Share>& share,
                                                Accepted socket, Guest guest,
                                                const std::shared_ptr<Tls::Parts>& tls);

}  // namespace cmq::net
