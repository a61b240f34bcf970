// flow/receiving.h: takes messages out of a queue until enough have come or time is up.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/client.h"
#include "client/retry.h"
#include "flow/environment.h"
#include "flow/leases.h"

namespace cmq::cmd {

/// How bodies were sent: --base64 carries any bytes.
enum class Coding { none, base64 };
/// The reason that a dead letter shows if its body could not be decoded.
inline constexpr std::string_view not_base64 = "the body is not base64";

/// Takes the place of Client::delete_messages for the last delete of a batch, and may receive the
/// next batch in that request. So the caller must not wait for anything afterwards.
using LastDelete = std::function<Result<std::vector<client::NotDeleted>>(
    std::span<const std::string> handles, const std::optional<client::RunReport>& report,
    const std::function<void()>& on_assumed)>;

/// Where received messages go.
class Sink {
public:
    virtual ~Sink() = default;

    /// How many messages it takes at once; more would wait while their leases run.
    virtual std::uint32_t most() const = 0;
    /// last    may be empty, and need not be used; at most once, and only during this call.
    /// errors  what ends the command: the others are released.
    virtual Status take(const std::vector<client::Message>& messages, const LastDelete& last) = 0;
    /// Called before a request that may wait: nothing may need attention meanwhile.
    virtual void settle() {}
    /// Whether it wants no message at the moment. It is asked again shortly.
    virtual bool backs_off() { return false; }
    /// Returns when a request that gets nothing should end at the latest.
    virtual Steady wakes_at() const { return Steady::max(); }
    /// Called after a request that got nothing.
    virtual void note_idle() {}
    /// Messages taken so far, whatever their outcome.
    virtual std::uint64_t taken() const = 0;
    /// Those of them that stay in flight, perhaps until `finish`.
    virtual std::uint64_t held() const { return 0; }
    /// Called after the last `take`, on the same thread.
    virtual void close() {}
    /// errors  partial, internal: some or all messages failed.
    virtual Status finish() = 0;

    /// The sink calls this often while it waits for its reader. Receiving sets it.
    std::function<void()> while_waiting = [] {};
};

enum class Until {
    counted,
    drained,  // as many have come as were ready at the start
    interrupted,
    empty  // no message is ready, in flight or waiting for a retry
};

/// How many messages are still wanted, and how it has gone so far. Shared by all receivers of one
/// command; any thread may use it.
class Quota {
public:
    using Time = std::chrono::steady_clock::time_point;

    /// `clock` outlives this.
    Quota(const Clock& clock, std::uint64_t wanted, std::uint32_t receivers = 1)
        : clock_(clock), left_(wanted), receivers_(receivers) {}
    std::uint32_t take(std::uint32_t most);  // 0: enough have come, or are under way
    void give_back(std::uint32_t count) { left_ += count; }
    bool is_met() const { return left_ == 0; }
    /// One of the receivers cannot go on: the others end, too.
    void close() { is_closed_ = true; }
    bool is_closed() const { return is_closed_; }
    /// The queue was found empty: the others end after their current request.
    void complete() { is_complete_ = true; }
    bool is_complete() const { return is_complete_; }
    /// Whether it is the caller's turn to ask if the queue is empty. It is nobody's while a
    /// receiver is busy, and idle receivers take turns, however many they are.
    bool claim_check();
    bool leave() { return --receivers_ == 0; }  // true for the last receiver

    /// A receiver deals with messages between these two calls.
    void begin_work() { ++busy_; }
    void end_work();
    bool is_busy() const { return busy_ > 0; }
    Time idle_since() const { return idle_since_; }  // the last end_work(), or the start

    void note_lost(std::uint32_t count) { lost_ += count; }
    std::uint64_t lost() const { return lost_; }  // messages at most, in answers that did not come
    /// A drain waits until `time` for messages that a lost answer may have hidden.
    void await_hidden(Time time) { hidden_until_ = time; }
    bool awaits_hidden() const { return clock_.steady() < hidden_until_.load(); }

private:
    const Clock& clock_;
    std::atomic<std::uint64_t> left_;
    std::atomic<std::uint32_t> receivers_;
    std::atomic<std::uint32_t> busy_ = 0;
    std::atomic<Time> idle_since_ = clock_.steady();
    std::atomic<std::uint64_t> lost_ = 0;
    std::atomic<Time> hidden_until_ = Time::min();
    std::atomic<bool> is_closed_ = false;
    std::atomic<bool> is_complete_ = false;
    std::atomic<Time> next_check_ = Time::min();
};

/// Deletes messages that were dealt with. Reports failures: those messages will be delivered again.
class Deletes {
public:
    enum class Pace { single, ahead };  // ahead: the next are dealt with meanwhile

    /// done  what was done with them: "printed". `client` outlives this.
    Deletes(client::Client& client, const Environment& environment, std::string queue,
            std::string done)
        : client_(client),
          clock_(environment.scheduler),
          queue_(std::move(queue)),
          progress_(environment.progress),
          done_(std::move(done)) {}

    /// 1 to 16 handles.
    void add(std::vector<std::string> handles, Pace pace, const LastDelete& last = {});
    bool is_silent() const { return is_silent_; }  // no answer to the last delete
    /// Repeats deletes that have had no answer for a while. Call it before more is received: their
    /// leases may end, and the messages would come a second time.
    void settle_overdue();
    std::uint64_t finish();  // how many failed

private:
    void send(const std::vector<std::string>& handles, const LastDelete& last);
    void settle_oldest();
    void note_failure(std::uint64_t count, const Error& why);

    client::Client& client_;
    const Clock& clock_;
    const std::string queue_;
    Progress& progress_;
    const std::string done_;
    std::uint64_t failed_ = 0;
    bool is_silent_ = false;
    bool is_cut_off_ = false;  // the pipeline lost its connection
    std::unique_ptr<client::Pipeline> pipeline_;
    struct Asked {
        std::vector<std::string> handles;
        std::chrono::steady_clock::time_point at;
    };
    std::deque<Asked> under_way_;  // in the pipeline
};

class Receiving {
public:
    using Time = Quota::Time;
    struct Options {
        std::string queue;
        Until until = Until::counted;
        std::uint64_t target = 1;                         // a limit if counted or drained
        std::shared_ptr<Quota> quota{};                   // shared by all receivers
        std::function<void()> each_round = [] {};         // before each request
        std::optional<std::chrono::milliseconds> wait{};  // for the next message
        std::optional<std::chrono::milliseconds> timeout{};
        std::optional<Time> deadline{};                   // timeout from the start
        std::optional<std::chrono::seconds> hides_for{};  // in place of its visibility timeout
        /// Sends several requests at a time, which is not for FIFO queues; nothing: one. The value
        /// is how long messages stay hidden from others.
        std::optional<std::chrono::milliseconds> ahead{};
        /// Messages that are received and not deleted come again after this time, and would be
        /// taken for others that are still to drain. So the command fails shortly before.
        std::optional<std::chrono::milliseconds> comes_again{};
        /// Lets a drain receive with its deletes. Messages in a lost answer are ready again after
        /// this time, and the drain waits for them.
        std::optional<std::chrono::milliseconds> lost_for{};
        /// Whether the reader of the output has closed it: then nothing more may be received.
        std::function<bool()> is_reader_gone = [] { return false; };
        /// The broker has answered an earlier request of the command, so its address is right.
        bool was_reached = false;
        bool has_rate = false;         // the queue has one, which a drain waits for
        bool takes_one_batch = false;  // it ends after the first answer with messages
        /// With Until::empty: it does not end before this time has passed or a message has come.
        std::chrono::milliseconds first_wait{0};
        bool shows_progress = true;
        std::optional<std::chrono::milliseconds> retry_for{};  // as in client::Options
        std::shared_ptr<client::RetryNotices> notices{};       // null: they go to the progress
    };

    Receiving(client::Client& client, const Environment& environment, Options options)
        : client_(client),
          clock_(environment.scheduler),
          interrupt_(environment.interrupt),
          progress_(environment.progress),
          options_(std::move(options)) {
        if (!options_.notices)
            options_.notices = std::make_shared<client::RetryNotices>(
                [&to = progress_](const auto& line) { to.say_news(line); });
    }

    /// Ends early without an error when it is interrupted, or the wait is over. Survives an outage
    /// of a broker that was there before, for as long as it would wait for messages. errors
    /// timed_out; io: the reader is gone; unknown_outcome, partial: an answer was lost, and
    /// messages in it are hidden; those of the broker and of the sink.
    Status run(Sink& sink);

private:
    enum class Broker { unknown, there, gone };

    Result<bool> take_some(Sink& sink, std::uint32_t wanted);
    Status run_ahead(Sink& sink, std::uint32_t most);
    std::vector<client::Message> next_of(client::Pipeline& polls, std::uint32_t wanted);
    Status hand_over_all(Sink& sink, std::vector<client::Message>& messages);
    Status hand_over(Sink& sink, std::vector<client::Message>& messages,
                     const LastDelete& last = {});
    void hide(std::vector<client::Message>& messages);
    void give_back(const std::vector<client::Message>& messages);
    bool is_over() const {
        return interrupt_.happened() || options_.quota->is_closed() ||
               options_.quota->is_complete();
    }
    Status check_empty(const Sink& sink);
    bool is_left_empty(const client::QueueDetails& queue, std::uint64_t held);
    bool awaits_permit(const client::QueueDetails& queue) const;
    Status check_lost(const Sink& sink);
    Status check_time(const Sink& sink) const;
    Error out_of_time(const Sink& sink) const;
    Status failed(const Error& error, const Sink& sink);
    bool is_awaited(const Error& error) const;
    bool has_patience(const Error& error) const;
    void note_answer();
    /// Without a limit, the first request must not be held, so that we learn soon whether the
    /// broker answers.
    bool is_trying() const {
        const bool has_limit = options_.wait || options_.deadline;
        return broker_ != Broker::there && (options_.until == Until::interrupted ||
                                            (options_.until == Until::counted && !has_limit));
    }
    std::optional<std::chrono::milliseconds> next_wait(const Sink& sink) const;
    std::chrono::milliseconds left_until(Time end) const;
    std::chrono::milliseconds rest_of_wait() const;
    bool is_wait_over() const;
    void show(const Sink& sink);

    client::Client& client_;
    const Clock& clock_;
    const StopSignal& interrupt_;
    Progress& progress_;
    Options options_;
    const Time begun_ = clock_.steady();
    bool starts_ahead_ = false;  // with several requests, at first and when cut off
    bool asks_again_ = false;    // the last answer was "empty", and may be out of date
    bool is_releasing_ = true;   // false after a release without an answer
    std::unique_ptr<client::Pipeline> hides_;  // sends the changes for `hides_for`
    std::uint32_t plain_batches_left_ = 0;     // until a delete receives again
    Broker broker_ = Broker::unknown;
    Time gone_since_{};
    Time answered_at_ = begun_;
    // With Until::empty.
    bool is_idle_ = false;                                    // the last receive got nothing
    std::optional<std::pair<std::uint64_t, Stamp>> blocked_;  // ready and oldest, at the last check
};

/// Whether it pays to ask `queue` for more messages before earlier ones are deleted.
inline bool may_run_ahead(const client::QueueDetails& queue) {
    const auto& attributes = queue.attributes;
    return !attributes.fifo && attributes.max_in_flight == 0 && attributes.rate == 0;
}

/// Whether the receive of a message that is given back counts towards the queue's --max-receives.
enum class Returned {
    failed,  // yes; it is ready after the queue's retry delay
    unseen   // no; it is ready at once
};
/// Makes received messages visible to others, several at a time. Each is held in `leases`, if there
/// are any, until the broker has answered. False: the broker does not answer any more, and the rest
/// become visible when their leases end.
/// reasons  with Returned::failed: none, or one for each handle.
/// on_outcome  is called for each handle; the outcome is empty if the release failed.
bool give_back(client::Client& client, const std::string& queue,
               std::span<const std::string> handles, Returned returned, Leases* leases = nullptr,
               std::span<const std::string> reasons = {},
               const std::function<void(const client::LeaseOutcome&)>& on_outcome = {});
std::vector<std::string> handles_of(std::span<const client::Message> messages);

}  // namespace cmq::cmd
