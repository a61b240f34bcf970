#include "flow/receive/requests.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "cli/errors.h"
#include "client/answer.h"
#include "client/retry.h"
#include "flow/inspect/observing.h"

namespace cmq::cmd::receiving {

client::Options renewing(client::Options broker) {
    broker.deadline.reset();
    broker.retry_for.reset();
    broker.notices.reset();
    broker.answer_time = broker.patience = std::chrono::seconds{2};
    broker.on_clock_off = {};  // The command's own client says it.
    return broker;
}

Answered::Answer failure_of(Work work, const Error& error) {
    const auto failed = tl::unexpected(error);
    if (auto* task = std::get_if<Receive>(&work)) return Received{*task, failed};
    if (auto* task = std::get_if<Extend>(&work)) return Extended{std::move(*task), failed};
    if (auto* task = std::get_if<Delete>(&work)) return Deleted{std::move(*task), failed};
    if (auto* task = std::get_if<Release>(&work)) return Released{std::move(*task), failed};
    if (auto* task = std::get_if<CheckCancelled>(&work))
        return CancelsChecked{std::move(*task), failed};
    return Looked{std::get<Look>(work), failed};
}

Answered::Answer Requests::perform(std::deque<Task>& tasks) {
    if (hopeless_ == 0) silence_.reset();
    ask_ahead(tasks);
    client_.retry_until_abandoned(options_.on_retry);
    auto answer = std::visit(
        [this](auto& task) -> Answered::Answer {
            if constexpr (requires { this->perform(task); }) return this->perform(task);
            return {};
        },
        tasks.front().work);
    client_.retry_until_abandoned({});
    if (hopeless_ > 0) {
        --hopeless_;
    } else if (silence_) {
        hopeless_ = tasks.size() - 1;
    }
    return answer;
}

void Requests::ask_ahead(const std::deque<Task>& tasks) {
    constexpr std::size_t asked_max = 128;
    if (is_cut_off_ && asked_ == 0) {
        pipeline_.reset();
        is_cut_off_ = has_answered_ = false;
    }
    if (options_.lane == Lane::slot || is_cut_off_ || !has_answered_ || is_abandoned_) return;
    if (asked_ == 0 && tasks.size() == 1) return;
    if (!pipeline_) {
        auto made = client_.pipeline(options_.lane == Lane::receives ? client::Calls::usual
                                                                     : client::Calls::settling);
        if (!made) return;  // The client makes the requests instead.
        pipeline_ = *std::move(made);
    }
    for (; asked_ < std::min(tasks.size(), asked_max); ++asked_) {
        const auto call = call_of(tasks[asked_].work);
        if (!call) break;
        pipeline_->ask(*call);
    }
}

/// Returns nothing for a task that cannot be pipelined.
std::optional<client::Call> Requests::call_of(const Work& work) const {
    const auto& queue = options_.queue;
    if (const auto* task = std::get_if<Receive>(&work))
        return client::receiving(queue, task->count);
    if (const auto* task = std::get_if<Delete>(&work))
        return client::deleting(queue, task->handles);
    if (const auto* task = std::get_if<Extend>(&work); task && !options_.own_timeouts)
        return client::hiding(queue, task->handle, task->length);
    const auto* task = std::get_if<Release>(&work);
    if (task == nullptr) return {};
    auto call = client::hiding(queue, task->handle, std::chrono::seconds{0});
    if (task->failure) {
        if (!task->failure->reason.empty())
            call.parameters.emplace_back("reason", task->failure->reason);
    } else {
        call.parameters.emplace_back("uncounted", "true");
    }
    return call;
}

/// Returns the next answer of the pipeline.
template <class Value>
Result<Value> Requests::piped(Result<Value> (*decode)(std::string_view)) {
    --asked_;
    const auto answer = is_abandoned_ ? fail(Code::unknown_outcome, "the broker does not answer")
                                      : pipeline_->next([this] { return is_abandoned_.load(); });
    auto value = answer ? decode(*answer) : Result<Value>(tl::unexpected(answer.error()));
    if (!value && client::may_pass(value.error())) is_cut_off_ = true;
    return value;
}

/// Makes a request about a held message through the client. `what` is null if once is enough.
Status Requests::settle(Key key, const char* what, const std::function<Status()>& request) {
    if (silence_) return tl::unexpected(*silence_);
    const auto attempt = [&] {
        auto outcome = request();
        if (!outcome && is_silence(outcome.error().code) && options_.on_retry)
            options_.on_retry(outcome.error());
        return outcome;
    };
    auto done =
        what != nullptr && options_.repeat ? options_.repeat(key, what, attempt) : attempt();
    has_answered_ = done || !is_silence(done.error().code);
    if (!has_answered_) silence_ = done.error();
    return done;
}

Answered::Answer Requests::perform(Receive& task) {
    if (asked_ > 0) return Received{task, piped(client::decode_messages)};
    // The pipeline has just failed, and the slot's next receive finds out why.
    if (silence_ && options_.lane == Lane::receives)
        return Received{task, fail(Code::unreachable, "")};
    Received answer{task};
    answer.messages = client_.receive(
        options_.queue, {task.count, task.wait, [&] { answer.has_lost_answer = true; }});
    has_answered_ = answer.messages || answer.messages.error().code == Code::empty;
    if (!has_answered_ && options_.lane == Lane::receives) silence_ = answer.messages.error();
    return answer;
}

Answered::Answer Requests::perform(Extend& task) {
    Extended answer{task};
    if (asked_ > 0) {
        answer.until = piped(client::decode_next_visible);
        if (answer.until || client::next_after(answer.until.error()) == client::Next::skip)
            return answer;
    }
    auto* own = options_.own_timeouts;
    if (own && !silence_) answer.own_timeout = own->before_renewal(client_, task.handle);
    if (answer.own_timeout) return answer;
    const auto done = settle(task.key, nullptr, [&]() -> Status {
        answer.until = CMQ_TRY(client_.change_visibility(options_.queue, task.handle, task.length));
        return {};
    });
    if (!done) answer.until = tl::unexpected(done.error());
    if (done && own) own->after_renewal(client_, task.handle);
    return answer;
}

Answered::Answer Requests::perform(Delete& task) {
    Deleted answer;
    const bool is_repeat = asked_ > 0;
    if (is_repeat) answer.refused = piped(client::decode_deleted);
    if (!is_repeat || !answer.refused) {
        client::NextMessages next{task.next, [&](auto came) { answer.next = std::move(came); }};
        const auto done = settle(task.keys.front(), "delete a message", [&]() -> Status {
            answer.refused = CMQ_TRY(client_.delete_messages(options_.queue, task.handles,
                                                             std::exchange(next, {}), task.report,
                                                             [&] { answer.is_assumed = true; }));
            return {};
        });
        if (!done && !(is_repeat && hopeless_ > 0)) answer.refused = tl::unexpected(done.error());
        // A handle that is not valid now was deleted the first time, unless the broker knows
        // better.
        const auto may_be_deleted = [](const auto& one) {
            return one.error.code == Code::not_found && one.lease.ended_by.empty();
        };
        if (done && is_repeat && std::erase_if(*answer.refused, may_be_deleted) > 0)
            answer.is_assumed = true;
    }
    answer.task = std::move(task);
    return answer;
}

Answered::Answer Requests::perform(Release& task) {
    Released answer{task};
    if (asked_ > 0) {
        answer.outcome = piped(client::decode_released);
        if (answer.outcome || !client::may_pass(answer.outcome.error())) return answer;
    }
    const auto& queue = options_.queue;
    const auto done =
        settle(task.key, task.failure ? "release a message" : nullptr, [&]() -> Status {
            answer.outcome = CMQ_TRY(
                task.failure ? client_.release(queue, task.handle, task.delay, *task.failure)
                             : client_.unreceive(queue, task.handle));
            return {};
        });
    if (!done) answer.outcome = tl::unexpected(done.error());
    return answer;
}

Answered::Answer Requests::perform(Look& task) {
    if (task.purpose == Look::For::emptiness)
        return Looked{task, queue_status(client_, options_.queue, task.held)};
    std::optional<client::SkippingFaults> skipping;
    if (task.purpose == Look::For::attributes) skipping.emplace(client_);
    auto queue = client_.queue(options_.queue);
    if (!queue) return failure_of(task, queue.error());
    return Looked{task, QueueStatus{*std::move(queue)}};
}

Answered::Answer Requests::perform(ListWorkers& /*task*/) {
    const client::SkippingFaults skipping(client_);
    return WorkersListed{client_.admin().consumers(options_.queue)};
}

Answered::Answer Requests::perform(ListReady& task) {
    const client::SkippingFaults skipping(client_);
    return ReadyListed{client_.peek(options_.queue, {peeked_at_once, "ready", task.from, false})};
}

Answered::Answer Requests::perform(CheckCancelled& task) {
    if (silence_) return failure_of(task, *silence_);
    const client::SkippingFaults skipping(client_);
    return CancelsChecked{task, client_.cancelled_handles(options_.queue, task.receipts)};
}

}  // namespace cmq::cmd::receiving
