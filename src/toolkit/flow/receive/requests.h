// flow/receive/requests.h: performs the broker requests of one of the consumer's threads.
//
// The first request is an ordinary synchronous call, which finds an endpoint that works. Later
// requests may be pipelined. A pipelined request that fails is retried as a synchronous call.
#pragma once

#include <atomic>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/result.h"
#include "client/client.h"
#include "flow/receive/events.h"
#include "flow/receive/own_timeouts.h"

namespace cmq::cmd::receiving {

/// Returns the options for the client that renews leases. That client gives up soon on a silent
/// broker, because the next renewal may get through.
client::Options renewing(client::Options broker);

/// Performs the broker requests of one consumer thread, pipelined where possible. Not thread-safe.
class Requests {
public:
    /// A function that makes a request about a received message, with retries. `what` describes the
    /// request for errors: "delete a message".
    using Repeat =
        std::function<Status(Key, const std::string& what, const std::function<Status()>&)>;
    struct Options {
        std::string queue;
        Lane lane = Lane::slot;
        Repeat repeat{};  // retries deletes and failed jobs' releases; may be empty
        /// If set, keeps renewals from overwriting a visibility timeout that a Lambda handler set.
        OwnTimeouts* own_timeouts = nullptr;
        /// If set, it is told of each failed attempt, and requests have no time limit of their own.
        std::function<void(const Error&)> on_retry{};
    };

    /// `client` and `is_abandoned` must outlive this object. Once `is_abandoned` is true, no answer
    /// is awaited.
    Requests(client::Client& client, const std::atomic<bool>& is_abandoned, Options options)
        : client_(client), is_abandoned_(is_abandoned), options_(std::move(options)) {}

    /// Performs the first of `tasks` and returns its answer; it may pipeline later tasks. The
    /// caller then removes the first task, and may append more.
    Answered::Answer perform(std::deque<Task>& tasks);

private:
    void ask_ahead(const std::deque<Task>& tasks);
    std::optional<client::Call> call_of(const Work& work) const;
    template <class Value>
    Result<Value> piped(Result<Value> (*decode)(std::string_view));
    Status settle(Key key, const char* what, const std::function<Status()>& request);

    Answered::Answer perform(Receive& task);
    Answered::Answer perform(Extend& task);
    Answered::Answer perform(Delete& task);
    Answered::Answer perform(Release& task);
    Answered::Answer perform(Look& task);
    Answered::Answer perform(ListWorkers& task);
    Answered::Answer perform(ListReady& task);
    Answered::Answer perform(CheckCancelled& task);

    client::Client& client_;
    const std::atomic<bool>& is_abandoned_;
    Options options_;
    std::unique_ptr<client::Pipeline> pipeline_;
    std::size_t asked_ = 0;    // how many queued requests were already sent on `pipeline_`
    bool is_cut_off_ = false;  // The pipeline has failed, and gets no more requests.
    bool has_answered_ = false;
    /// The error of an unanswered request; the requests queued behind that one fail untried.
    std::optional<Error> silence_;
    std::size_t hopeless_ = 0;
};

/// Returns the result that reports `error` for the task `work`, whose request could not be made.
Answered::Answer failure_of(Work work, const Error& error);

}  // namespace cmq::cmd::receiving
