// server/next_receive.h: a delete that also receives the next messages (`nextNumOfMsg`).
//
//     request --+--> the delete ---+--> AnswerPair --> one response
//               +--> NextReceive --+
//
// The delete and the receive are separate requests (Exchange), so rights, limits, metrics and
// injected faults apply to both. They are submitted together, and so share a log commit. The
// receive never waits for a message, because that would delay the answer to the delete.
#pragma once

#include <atomic>
#include <memory>
#include <optional>

#include "server/service.h"

namespace cmq::server {

/// Joins the answers to a delete and its piggybacked receive into one response. Thread-safe.
class AnswerPair {
public:
    /// The piggybacked receive's response, as callbacks that build it and report whether it was
    /// written to the client. Both are empty if the receive has no response.
    struct Received {
        Callback<net::Response()> make{};
        Callback<void(bool)> written{};
    };

    void add(Exchange& deletion, const broker::Answer& deleted);
    void add(Exchange& deletion, Received received);
    /// Returns whether the delete has already been refused. Call it only before the receive begins.
    bool is_refused() const { return missing_ == 1 && deleted_ && !deleted_->outcome; }

private:
    void respond(Exchange& deletion);

    std::optional<broker::Answer> deleted_;
    Received received_;
    std::atomic<int> missing_ = 2;
};

/// Returns the request context for the receive that is piggybacked on the delete request
/// `deletion`, which must have an AnswerPair.
std::shared_ptr<Exchange> next_receive(std::shared_ptr<Exchange> deletion);

}  // namespace cmq::server
