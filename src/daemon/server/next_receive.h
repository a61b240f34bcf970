// server/next_receive.h: a delete that also receives the next messages (`nextNumOfMsg`).
//
//     request --+--> the delete ---+--> AnswerPair --> one response
//               +--> NextReceive --+
//
// Each half is an exchange of its own, so rights, limits, metrics and faults apply to both. They
// are submitted in one turn, and so share a commit. The receive never waits for a message, because
// the answer to the delete would wait with it.
#pragma once

#include <atomic>
#include <memory>
#include <optional>

#include "server/service.h"

namespace cmq::server {

/// Collects the answers to both halves, on any threads, and responds when it has the second.
class AnswerPair {
public:
    /// What Exchange::send got for the receive; empty: there is no response.
    struct Received {
        Callback<net::Response()> make{};
        Callback<void(bool)> written{};
    };

    void add(Exchange& deletion, const broker::Answer& deleted);
    void add(Exchange& deletion, Received received);
    /// Whether the delete has been refused already. Only before the receive begins.
    bool is_refused() const { return missing_ == 1 && deleted_ && !deleted_->outcome; }

private:
    void respond(Exchange& deletion);

    std::optional<broker::Answer> deleted_;
    Received received_;
    std::atomic<int> missing_ = 2;
};

/// Returns the exchange for the receive. The request of `deletion` must have an AnswerPair.
std::shared_ptr<Exchange> next_receive(std::shared_ptr<Exchange> deletion);

}  // namespace cmq::server
