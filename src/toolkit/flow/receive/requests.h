// flow/receive/requests.h: carries out the tasks of one lane that are requests to the broker.
//
// A lane that pipelines makes its first request through its client, which finds an endpoint that
// works. The requests after that go out together. One that fails is repeated through the client.
#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/result.h"
#include "client/client.h"
#include "flow/environment.h"
#include "flow/receive/events.h"
#include "flow/receive/own_timeouts.h"

namespace cmq::cmd::receiving {

/// Returns the options of a client that renews leases. It gives up on a silent broker soon, because
/// the next renewal may reach it.
client::Options renewing(client::Options broker);

/// Used by one thread.
class Requests {
public:
    /// Makes a request about a held message, and may repeat it. `what` names it: "delete a
    /// message".
    using Repeat =
        std::function<Status(Key, const std::string& what, const std::function<Status()>&)>;
    struct Options {
        std::string queue;
        Lane lane = Lane::slot;
        Repeat repeat{};                      // for deletes and counted releases; empty: only once
        OwnTimeouts* own_timeouts = nullptr;  // null: a renewal replaces what a job has set
    };

    /// `client` and `stop` outlive this.
    Requests(client::Client& client, const StopSignal& stop, Options options)
        : client_(client), stop_(stop), options_(std::move(options)) {}

    /// Carries out the first of `tasks`, and may begin those behind it. The caller then removes the
    /// first, and may add more.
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

    client::Client& client_;
    const StopSignal& stop_;
    Options options_;
    std::unique_ptr<client::Pipeline> pipeline_;
    std::size_t asked_ = 0;    // the first tasks, which are in the pipeline
    bool is_cut_off_ = false;  // The pipeline has failed, and gets no more requests.
    bool has_answered_ = false;
    /// After a request without an answer, those that were waiting behind it fail without a try.
    std::optional<Error> silence_;
    std::size_t hopeless_ = 0;
};

/// Returns the answer to a request that could not be made.
Answered::Answer failure_of(Work work, const Error& error);

}  // namespace cmq::cmd::receiving
