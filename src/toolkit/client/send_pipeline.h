// client/send_pipeline.h: a pipeline of sends or publishes, of which several may share a request as
// the entries of a batch. Each keeps its own options, and has its own outcome.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>

#include "client/pipeline.h"

namespace cmq::client {

class SendPipeline {
public:
    explicit SendPipeline(std::unique_ptr<Pipeline> pipeline) : pipeline_(std::move(pipeline)) {}

    /// Sends `call` as a request of its own, behind all earlier calls.
    void ask(const Call& call);
    /// Lets `call`, unless it is large, share a request with the calls around it.
    /// The request goes out when it is full, or when `next` needs its answer.
    void gather(const Call& call, std::size_t messages);
    void send_gathered();
    /// Returns how many of the latest calls have not gone out yet.
    std::size_t gathered() const { return batch_.parameters.size(); }
    /// Returns the outcome of the oldest call; see Pipeline::next.
    Result<Stored> next(const std::function<bool()>& gives_up);

private:
    std::unique_ptr<Pipeline> pipeline_;
    Call batch_;
    std::size_t messages_ = 0, bytes_ = 0;  // in `batch_`
    std::deque<std::size_t> entries_;       // of each unanswered request; 0: it is a plain call
    std::deque<Result<Stored>> outcomes_;   // the rest of the latest answer
};

}  // namespace cmq::client
