// load/parties.h: the senders and receivers of a load run, and how they reach the broker. Each
// party runs on one event loop.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "base/callback.h"
#include "load/course.h"
#include "load/wire.h"
#include "net/call/http_client.h"

namespace cmq::load {

/// One endpoint of the broker, and requests that are signed for it.
struct LoadTarget {
    client::Endpoint endpoint;
    LoadRequests requests;
};

/// One connection at a time, to one of the broker's endpoints.
///
///     open --gone, silent, or no leader--> turning --no request outstanding--> the next endpoint
///
/// Requests never go to two endpoints at once, so a party's messages keep their order. What was
/// certainly not executed is sent again to the next endpoint until the patience ends; every other
/// outcome is reported to the caller.
class LoadLine {
public:
    using Response = Result<net::HttpClient::Response>;
    using Answered = Callback<void(Response&)>;

    /// `targets` outlives the line; it begins with number `first` modulo their count. `loops` has
    /// one loop. errors  invalid: the CA file.
    static Result<LoadLine> open(net::Loops& loops, const std::vector<LoadTarget>& targets,
                                 std::size_t first, const client::Signer& signer,
                                 net::HttpClient::Options options);

    /// Any thread. Opens the connection, and is a party of `course` until that has worked or
    /// failed.
    void connect(LoadCourse& course);

    void post(std::function<void()> task);  // any thread; runs on the loop
    net::Loops& loops() const { return *loops_; }

    /// Makes the request for one endpoint; called again for a repetition at another one.
    using Make = Callback<net::HttpClient::Request(const LoadRequests&)>;
    /// held  how long the broker may hold the request; the timeout is longer by the patience.
    void send(Make make, std::chrono::milliseconds held, Answered answered);

private:
    struct Question {
        Make make;
        Answered answered;
        std::chrono::milliseconds held;                 // by the broker, on purpose
        std::chrono::steady_clock::time_point give_up;  // no repetition after that
    };
    using Questions = std::list<Question>;

    LoadLine(net::Loops& loops, const std::vector<LoadTarget>& targets)
        : loops_(&loops), targets_(&targets) {}

    bool has_others() const { return clients_.size() > 1; }
    std::size_t next() const { return (current_ + 1) % clients_.size(); }
    std::chrono::milliseconds patience() const;
    void write(Questions::iterator question);
    void on_answered(Questions::iterator question, Response& response);
    void turn();

    net::Loops* loops_;
    const std::vector<LoadTarget>* targets_;
    std::vector<net::HttpClient> clients_;  // by target
    std::size_t current_ = 0;
    std::size_t under_way_ = 0;  // requests at the current endpoint
    bool turning_ = false;
    Questions questions_;                    // all that are unanswered
    std::vector<Questions::iterator> next_;  // for the next endpoint
};

struct LoadShape {
    unsigned window = 1;
    unsigned batch = 1;
    std::size_t body_bytes = 0;
    unsigned senders = 1;
    std::optional<std::uint64_t> rate;  // as in LoadOptions
};

/// One producer.
class LoadSender {
public:
    struct Counts {
        std::uint64_t sent = 0, refused = 0, unknown = 0;
        std::string failure;  // the latest
        Latency took;
    };

    LoadSender(std::uint16_t number, LoadShape shape, LoadCourse& course, LoadLine line);

    void connect() { line_.connect(course_); }
    void start();
    const Counts& counts() const { return counts_; }  // once it has left the course

private:
    struct Sent {
        std::uint64_t first = 0, count = 0;  // sequences
        check::Moment at{};
    };
    void fill();
    check::Moment next_due() const;
    void send(std::uint64_t count, check::Moment due);
    const std::vector<std::string>& bodies_of(const Sent& sent);
    void answered(const Sent& sent, Result<net::HttpClient::Response>& response);
    LoadOutcome judge(Result<net::HttpClient::Response>& response);
    void settle(const Sent& sent, LoadOutcome outcome);

    template <class Event>
    void record_each(const Sent& sent, Event event);

    const std::uint16_t number_;
    const LoadShape shape_;
    LoadCourse& course_;
    LoadLine line_;
    std::uint64_t next_ = 0;
    unsigned outstanding_ = 0;
    bool over_ = false;
    std::vector<std::string> bodies_;            // of the latest request, kept for a repetition
    std::optional<std::uint64_t> bodies_first_;  // its first sequence
    Counts counts_;
    net::Alarm alarm_;  // for the next request that is due
};

/// One consumer. Over HTTP long polls and deletes have a line each, so that a parked poll never
/// holds up a delete. While the queue has a backlog, a delete over HTTP also receives the next
/// messages, and takes the place of a poll.
class LoadReceiver {
public:
    struct Counts {
        std::uint64_t received = 0, deleted = 0;
        std::uint64_t failed = 0;  // requests that were refused, or not answered
        std::string failure;       // the latest
        Latency receive, remove, delivery;
    };

    /// Without `deletes` they share the line of the polls, and go out in one write with them.
    LoadReceiver(std::uint64_t number, LoadShape shape, LoadCourse& course, LoadLine polls,
                 std::optional<LoadLine> deletes);

    void connect();
    void start();
    const Counts& counts() const { return counts_; }  // once it has left the course

private:
    struct Leased {
        std::vector<std::string> handles;
        std::vector<check::Name> names;  // of the same length; empty where nothing is recorded
        check::Moment asked{};
        bool has_backlog = true;  // the batch is full, and was sent before it was asked for
        bool receives = false;    // its delete asks for the next messages
        unsigned attempts = 0;    // of its delete
    };
    using Response = Result<net::HttpClient::Response>;

    void fill();
    void poll();
    void polled(check::Moment asked, Response& response);
    void judge(check::Moment asked, LoadAnswer& answer);
    void unknown_receive(check::Moment asked);
    void take(check::Moment asked, LoadAnswer& answer);
    void take_one(check::Span span, LoadAnswer::Item& item, Leased& leased);
    void take_next(const Leased& leased, LoadAnswer answer);
    void remove(Leased leased);
    void removed(const Leased& leased, Response& response);
    void settle(const Leased& leased, const LoadAnswer& answer);
    void unknown(const Leased& leased, std::string_view why);
    void failed(std::string_view what, std::string_view why);

    const LoadShape shape_;
    LoadCourse& course_;
    LoadLine polls_;
    std::optional<LoadLine> deletes_;
    std::uint64_t answers_;  // number of the latest answer, unique among all receivers
    unsigned polling_ = 0, deleting_ = 0;   // a delete that receives counts in both
    bool combines_ = deletes_.has_value();  // until a broker has ignored that
    bool over_ = false;
    Counts counts_;
};

}  // namespace cmq::load
