// server/next_receive.h: a delete that also receives the next messages (`nextNumOfMsg`).
//
//     request --+--> delete ---+--> join the answers --> one response
//               +--> receive --+
//
// The delete and the receive run as two separate requests, so rights, limits, metrics and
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
    /// The receive half of the response to a combined delete-and-receive request. `make` builds it,
    /// and `written` is told whether it was sent. Both are empty if that half has no response.
    struct Received {
        Callback<net::Response()> make{};
        Callback<void(bool)> written{};
    };

    void add(Exchange& deletion, const broker::Answer& deleted);
    void add(Exchange& deletion, Received received);
    /// Returns whether the delete was refused. Call this before submitting the piggybacked receive.
    bool is_refused() const { return missing_ == 1 && deleted_ && !deleted_->outcome; }

private:
    void respond(Exchange& deletion);

    std::optional<broker::Answer> deleted_;
    Received received_;
    std::atomic<int> missing_ = 2;
};

/// Returns the request context for the receive half of `deletion`, a combined delete-and-receive
/// request. `deletion->answers` must be set; it collects the answers to both halves.
std::shared_ptr<Exchange> next_receive(std::shared_ptr<Exchange> deletion);

}  // namespace cmq::server
