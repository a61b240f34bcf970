// server/check_backs.h: asks producers what became of their transactions.
//
// A message that nobody decides on in time becomes ready in a separate queue
// (broker::Kind::transaction). A node with a connected producer receives it there, as any consumer
// would, and asks that producer: first the one that sent it, then each in turn. It then has
// every other node ask one of its producers, too, as the sender may be connected there. The answer
// is an ordinary request; without one, the message is ready again after the queue's interval.
#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "cluster/route/router.h"
#include "net/serve/server.h"
#include "server/service.h"

namespace cmq::server {

/// Any thread. Must outlive the servers that call it, and every receive that it gave to the router.
class CheckBacks {
public:
    using Later = std::function<void(std::chrono::milliseconds pause, std::function<void()> task)>;
    /// `links`: to the other nodes; null: there are none.
    CheckBacks(const Clock& clock, cluster::Router& router, cluster::Links* links, Later later)
        : clock_(clock), router_(router), links_(links), later_(std::move(later)) {}

    struct Producer {
        net::Responder line;                   // to its connection
        std::weak_ptr<const Session> session;  // expired: the connection has ended

        bool is_gone() const {
            const auto present = session.lock();
            return !present || present->has_ended;
        }
        bool is(const Producer& other) const {
            return !session.owner_before(other.session) && !other.session.owner_before(session);
        }
    };
    /// From now on `producer` can be asked about the queue. It is the first to be asked about the
    /// messages in `sent`.
    void know(broker::Namespace space, std::string_view queue, const Producer& producer,
              const broker::Sent& sent);
    /// Takes a request of another node, and returns true, if it is a question for producers.
    bool hear(std::string_view request);

private:
    class Watch;  // a receive that waits for a message nobody decided on
    using Queue = std::pair<broker::Namespace, std::string>;
    struct Watched {
        std::vector<Producer> producers;
        bool is_news = true;        // a producer was added since the last receive began
        bool is_congested = false;  // since then, a question could not be written to any producer
    };
    /// Between nodes: cluster::check_back_mark | namespace | queue | id | round (base/bytes.h).
    struct Question {
        Queue queue;
        broker::MessageId id;
        std::uint64_t round = 0;               // from 1
        std::optional<std::uint64_t> lease{};  // its handle, at the node that received the message
    };

    /// The connected producers that may still send to a queue; null: nobody watches it. `mutex_`
    /// must be held.
    std::vector<Producer>* present(const Queue& queue);
    /// In the order in which they are asked.
    std::deque<Producer> producers_for(const Question& question);
    void watch(const Queue& queue);
    void on_due(const Queue& queue, const broker::Answer& answer);
    /// Until the next receive. Nothing: the queue does not exist, so it has no transactions.
    std::optional<std::chrono::milliseconds> pause_after(const Queue& queue,
                                                         const broker::Answer& answer);
    void ask(const Question& question, std::deque<Producer> producers);
    void tell_others(const Question& question);
    void give_back(const Question& question);

    const Clock& clock_;
    cluster::Router& router_;
    cluster::Links* const links_;
    const Later later_;

    std::mutex mutex_;
    std::map<Queue, Watched> watched_;
    std::map<broker::MessageId, std::weak_ptr<const Session>> senders_;  // of the latest
};

}  // namespace cmq::server
