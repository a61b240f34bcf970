// client/session.h: sends each request to an endpoint of the broker that answers it.
//
//     call --> endpoint.h (signed form) --> connection.h --> broker
//
// With several endpoints, a request that was certainly not executed (no connection, no leader) is
// sent to the next one. So are requests that may be executed twice (reads, receives, sends with a
// deduplication id) when a connection ended before the answer. After a timeout the next call begins
// with another endpoint. While none has a leader, or a limit of requests is reached, all are tried
// again, with pauses, for Options::patience; the same holds for a broker that answered before and
// cannot be reached now, since it may be restarting.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "client/connection.h"
#include "client/endpoint.h"
#include "client/options.h"
#include "client/pipeline.h"

namespace cmq::client {

/// One thread and one request at a time; only `cancel` may be called from another thread.
class Session {
public:
    enum class Repeat {  // after an unknown outcome
        never,
        elsewhere,  // on the next endpoint: the request changes nothing
        once        // executed twice, it has the same effect as once
    };

    /// Does not connect yet.
    /// errors  invalid: an endpoint is not one, the CA file does not exist.
    static Result<std::unique_ptr<Session>> open(Options options);

    /// Sends a request, again until there is a leader or Options::patience is over. Returns the
    /// text of the answer.
    Result<std::string> call(std::string_view action, const auth::Parameters& parameters,
                             Repeat repeat = Repeat::never);
    /// The same for a call that settles a received message: it gets `settle_time` even after the
    /// deadline.
    Result<std::string> settle(std::string_view action, const auth::Parameters& parameters);
    /// The same for a receive, which can be cancelled. The broker may hold it for `wait`; nothing:
    /// for the time that is set for the queue.
    Result<std::string> receive(std::string_view action, const auth::Parameters& parameters,
                                std::optional<std::chrono::milliseconds> wait);
    /// Opens a pipeline to the endpoint that worked last.
    Result<std::unique_ptr<Pipeline>> pipeline(Calls calls) const;

    /// Whether the broker can acknowledge a durable send. errors  unavailable: it cannot.
    Status ready();
    /// The broker's clock, by the last answer that had a date; ours until then. Whole seconds.
    Stamp broker_time() const { return clock_.wall() + ahead_; }
    /// Ends a receive or `ready` with unknown_outcome, and a search for a leader; requests that
    /// change something continue. Any thread; may be called repeatedly.
    void cancel() { waiting_.cancel(); }

private:
    using End = std::optional<std::chrono::steady_clock::time_point>;
    enum class Restart { awaited, told };  // whether to wait for a broker that restarts
    struct Question {
        std::string_view action;
        const auth::Parameters& parameters;
        Repeat repeat = Repeat::never;
        End end{};
        Restart restart = Restart::awaited;
        End polls_until{};      // how long the broker may hold it; nothing: the queue's setting
        bool settles = false;   // a received message: `cancel` does not end the search for a leader
        bool receives = false;  // messages in a lost answer are hidden from the next attempt
    };

    Session(Options options, std::vector<Connection> connections);
    static Result<Connection::Answer> judged(const Question& question,
                                             Result<Connection::Answer> answer,
                                             std::size_t endpoints);
    Result<std::string> answer_to(const Question& question);
    Result<std::string> poll(const Question& question);
    Connection::Limit limit_of_poll(const Question& question) const;
    std::chrono::milliseconds answer_time(const Question& question, std::size_t endpoints) const;
    template <class Post>
    Result<std::string> ask(const Question& question, Post post);
    template <class Post>
    Result<std::string> ask_each(const Question& question, Post post, std::optional<Error>& lost);
    bool may_go_on(const Question& question, const Error& error) const;
    bool may_come_back(const Question& question, const Result<std::string>& answer) const;
    std::chrono::milliseconds connect_time(End end, std::size_t endpoints) const;
    std::chrono::milliseconds connect_time(const Question& question, std::size_t endpoints) const;
    bool corrects_clock(const Connection::Answer& answer, const Endpoint& endpoint);
    void turn_to_next() { current_ = (current_ + 1) % connections_.size(); }

    Options options_;
    std::vector<Connection> connections_;
    std::vector<std::shared_ptr<Pipeline::Findings>> findings_;  // of each connection's endpoint
    std::size_t current_ = 0;                                    // the connection that worked last
    bool has_answered_ = false;
    std::chrono::seconds ahead_{0};  // of the broker's clock, compared with ours
    SystemClock clock_;
    Waiting waiting_;
};

}  // namespace cmq::client
