// The tasks of SQS that move dead letters back.
//
// The node that is asked runs the task, in the conversation that began it, and notes the progress
// in a label of the queue, where every node finds it. Each step moves its messages in one command,
// so a task that ends with its node has lost or repeated none; it is shown as failed, and the next
// one moves the rest.
#include <algorithm>
#include <array>
#include <memory>

#include "amazon/action.h"
#include "api/attributes.h"
#include "base/text.h"

namespace cmq::amazon {
namespace {

using namespace std::chrono_literals;

constexpr auto task_label = broker::move_task_label;         // then its id, which rises with time
constexpr auto cancel_label = broker::cancelled_move_label;  // its value is an id
constexpr std::int64_t tasks_kept = 10, rate_max = 500;
constexpr std::chrono::milliseconds silence_max = 60s;  // then a task has ended with its node
constexpr int failures_max = 20;                        // in a row, a second apart

std::string handle_of(std::string_view queue, std::string_view id) {
    return base64url_encode(std::string(queue).append(" ").append(id));
}

/// The tasks of a queue as clients see them, the latest first.
std::vector<Json> tasks_of(const Talk& talk, const broker::QueueView& queue) {
    std::vector<Json> tasks;
    const auto noted = labels_of(queue.attributes, task_label);
    for (const auto& [id, text] : noted.items()) {
        auto task = Json::parse(text.get<std::string>());
        const auto silence = talk.now - stamp_of(task["Noted"].get<std::int64_t>());
        task.erase("Noted");
        task["SourceArn"] = talk.arn_of("sqs", queue.name);
        if (task["Status"] == "RUNNING" && silence > silence_max) {
            task["Status"] = "FAILED";
            task["FailureReason"] = "The node that ran the task has stopped. Start another task.";
        }
        if (task["Status"] == "RUNNING" &&
            labels_of(queue.attributes, cancel_label).value("", "") == id)
            task["Status"] = "CANCELLING";
        if (task["Status"] == "RUNNING") task["TaskHandle"] = handle_of(queue.name, id);
        tasks.insert(tasks.begin(), std::move(task));
    }
    return tasks;
}

/// Notes its progress, moves some messages, and so on in turns.
class MoveTask : public std::enable_shared_from_this<MoveTask> {
public:
    MoveTask(Talk& talk, const broker::QueueView& source, std::string_view to,
             std::optional<std::int64_t> rate)
        : talk_(talk),
          move_{talk.keep(source.name), to},
          rate_(rate),
          total_(source.ready),
          in_flight_(source.in_flight) {
        shown_ = {{"Status", "RUNNING"},
                  {"StartedTimestamp", milliseconds_of(talk.now)},
                  {"ApproximateNumberOfMessagesToMove", total_}};
        if (!to.empty()) shown_["DestinationArn"] = talk.arn_of("sqs", to);
        move_.is_redrive = true;
        if (rate) shown_["MaxNumberOfMessagesPerSecond"] = *rate;
        const auto earlier = labels_of(source.attributes, task_label);
        auto number = static_cast<std::uint64_t>(milliseconds_of(talk.now));
        auto surplus = std::ssize(earlier) - (tasks_kept - 1);
        for (const auto& [id, text] : earlier.items()) {
            number = std::max(number, parse_digits(id).value_or(0) + 1);
            if (surplus-- > 0) forgotten_.push_back(talk.keep(std::string(task_label) + id));
        }
        id_ = std::to_string(number);
        label_ = std::string(task_label) + id_;
    }

    /// The client is answered once the task can be listed.
    Step start() {
        return ask<broker::AttributesSet>(note(), [self = shared_from_this()](const auto&) -> Next {
            auto step = self->total_ > 0 ? self->move_some() : self->end("COMPLETED");
            step.result.emplace(Json{{"TaskHandle", handle_of(self->move_.queue, self->id_)}});
            return step;
        });
    }

private:
    broker::Command note() {
        shown_["ApproximateNumberOfMessagesMoved"] = moved_;
        shown_["Noted"] = milliseconds_of(talk_.now);
        text_ = to_text(shown_);
        broker::SetQueueAttributes set{move_.queue, {}};
        for (const auto label : forgotten_) set.attributes.labels.emplace_back(label, std::nullopt);
        set.attributes.labels.emplace_back(label_, text_);
        return {talk_.space, std::move(set)};
    }

    Step report(std::chrono::seconds pause) {
        auto step = attempt(note(), [self = shared_from_this()](const broker::Outcome& outcome) {
            return self->on_noted(outcome);
        });
        step.pause = pause;
        return step;
    }

    Step on_noted(const broker::Outcome& outcome) {
        if (!outcome) return may_try_again(outcome.error()) ? report(1s) : Step{};
        if (shown_["Status"] != "RUNNING") return {};
        const auto& attributes = std::get<broker::AttributesSet>(*outcome).attributes;
        return labels_of(attributes, cancel_label).value("", "") == id_ ? end("CANCELLED")
                                                                        : move_some();
    }

    /// No more than there were at the start: those that fail again must not go round for ever.
    Step move_some() {
        const auto most = static_cast<std::uint64_t>(rate_.value_or(broker::redrive.most));
        move_.count = static_cast<std::uint32_t>(std::min(most, total_ - moved_));
        return attempt(broker::Command{talk_.space, move_},
                       [self = shared_from_this()](const broker::Outcome& outcome) {
                           return self->on_moved(outcome);
                       });
    }

    Step on_moved(const broker::Outcome& outcome) {
        if (is_refused(outcome, broker::Reason::unknown_outcome) && may_try_again(outcome.error()))
            return count_again();
        if (!outcome) return may_try_again(outcome.error()) ? report(1s) : give_up(outcome.error());
        const auto& moved = std::get<broker::Moved>(*outcome);
        failures_ = 0;
        moved_ += moved.count;
        has_strays_ |= moved.left_alone > 0;
        skipped_ += moved.skipped_transactions;
        move_.from = moved.next.value_or(0);
        if (!moved.full.empty()) return end("FAILED", "The queue " + moved.full + " is full.");
        if (moved.next && moved_ < total_) return report(rate_ ? 1s : 0s);
        if (has_strays_) return end("FAILED", "CouldNotDetermineMessageSource");
        if (skipped_ > 0)
            return end("FAILED",
                       "The task skipped " + counted(skipped_, "uncommitted transaction") + '.');
        if (moved_ < total_ && broker::is_fifo_name(move_.queue))
            return end("FAILED",
                       "Some messages are in flight, or wait for one of their group that is.");
        return end("COMPLETED");
    }

    /// Nobody knows whether the last step was carried out, but the queue tells how many are left.
    Step count_again() {
        auto step = attempt(broker::Query{talk_.space, broker::GetQueue{move_.queue}},
                            [self = shared_from_this()](const broker::Outcome& outcome) {
                                return self->on_counted(outcome);
                            });
        step.pause = 1s;
        return step;
    }

    Step on_counted(const broker::Outcome& outcome) {
        if (!outcome)
            return may_try_again(outcome.error()) ? count_again() : give_up(outcome.error());
        const auto& queue = std::get<broker::QueueView>(*outcome);
        const auto before = total_ + in_flight_ - moved_;
        const auto gone = before - std::min(before, queue.ready + queue.in_flight);
        moved_ += std::min<std::uint64_t>(gone, move_.count);
        return moved_ < total_ ? report(0s) : end("COMPLETED");
    }

    Step give_up(const broker::Refusal& refusal) {
        return end("FAILED", refuse(refusal).value().message);
    }

    bool may_try_again(const broker::Refusal& refusal) {
        return refuse(refusal).value().may_pass() && ++failures_ <= failures_max;
    }

    Step end(const char* status, const std::string& reason = {}) {
        shown_["Status"] = status;
        if (!reason.empty()) shown_["FailureReason"] = reason;
        return report(0s);
    }

    Talk& talk_;
    broker::MoveMessages move_;
    const std::optional<std::int64_t> rate_;  // messages a second
    const std::uint64_t total_, in_flight_;   // at the start
    std::uint64_t moved_ = 0, skipped_ = 0;
    bool has_strays_ = false;  // messages that did not come from a queue that still exists
    int failures_ = 0;
    Json shown_;
    std::string id_, label_, text_;
    std::vector<std::string_view> forgotten_;  // labels of the oldest tasks
};

Checked<std::string_view> queue_named_by(const Talk& talk, const std::string& parameter) {
    const auto name = name_in(CMQ_TRY(talk.input().required(parameter)), "sqs");
    if (name && broker::is_queue_name(*name)) return *name;
    return refuse(errors::invalid, parameter + " must be the ARN of a queue.");
}

Step ask_for_resource(const Talk& talk, std::string_view queue,
                      std::function<Next(const broker::QueueView&)> then) {
    return ask<broker::QueueView>(
        broker::Query{talk.space, broker::GetQueue{queue}},
        {&errors::no_resource, "The queue " + quoted_text(queue) + " does not exist."},
        std::move(then));
}

Next start_message_move_task(Talk& talk) {
    const auto from = CMQ_TRY(queue_named_by(talk, "SourceArn"));
    const bool goes_back = CMQ_TRY(talk.input().text("DestinationArn")).value_or("").empty();
    const auto to =
        goes_back ? std::string_view() : CMQ_TRY(queue_named_by(talk, "DestinationArn"));
    const auto rate = CMQ_TRY(talk.input().number("MaxNumberOfMessagesPerSecond", 1, rate_max));
    CMQ_TRY(talk.permits(broker::MoveMessages{from, to}));
    auto step =
        ask_for_resource(talk, from, [&talk, to, rate](const broker::QueueView& source) -> Next {
            if (source.sources.empty())
                return refuse(errors::invalid,
                              "Source queue must be configured as a Dead Letter Queue.");
            if (!to.empty() && (to == source.name ||
                                broker::is_fifo_name(to) != broker::is_fifo_name(source.name)))
                return refuse(errors::invalid,
                              "DestinationArn must be another queue of the same type.");
            for (const auto& task : tasks_of(talk, source))
                if (task.at("Status") == "RUNNING" || task.at("Status") == "CANCELLING")
                    return refuse(errors::invalid,
                                  "There is already a task running. Only one active task is "
                                  "allowed for a source queue arn at a given time.");
            return std::make_shared<MoveTask>(talk, source, to, rate)->start();
        });
    if (goes_back) return step;
    return ask_for_resource(talk, to, [step](const auto&) { return step; });
}

Next list_message_move_tasks(Talk& talk) {
    const auto queue = CMQ_TRY(queue_named_by(talk, "SourceArn"));
    const auto most = CMQ_TRY(talk.input().number("MaxResults", 1, tasks_kept)).value_or(1);
    return ask_for_resource(talk, queue, [&talk, most](const broker::QueueView& source) -> Next {
        auto tasks = tasks_of(talk, source);
        tasks.resize(std::min(tasks.size(), static_cast<std::size_t>(most)));
        return finish({{"Results", tasks}});
    });
}

Next cancel_message_move_task(Talk& talk) {
    const auto handle = CMQ_TRY(talk.input().required("TaskHandle"));
    const auto text = talk.keep(base64url_decode(handle).value_or(""));
    const auto queue = text.substr(0, text.find(' '));
    if (queue == text || !broker::is_queue_name(queue))
        return refuse(errors::no_resource, "There is no such task.");
    broker::SetQueueAttributes set{queue, {}};
    set.attributes.labels.emplace_back(cancel_label, text.substr(queue.size() + 1));
    CMQ_TRY(talk.permits(set));
    return ask_for_resource(
        talk, queue, [&talk, handle, set](const broker::QueueView& source) -> Next {
            for (const auto& task : tasks_of(talk, source)) {
                if (task.value("TaskHandle", "") != handle) continue;
                return finish_with(broker::Command{talk.space, set},
                                   {{"ApproximateNumberOfMessagesMoved",
                                     task.at("ApproximateNumberOfMessagesMoved")}});
            }
            return refuse(errors::no_resource, "No such task is running.");
        });
}

}  // namespace

std::span<const Action> move_actions() {
    static constexpr std::array all{
        Action{"StartMessageMoveTask", start_message_move_task, "MoveMessages"},
        Action{"ListMessageMoveTasks", list_message_move_tasks, "GetQueueAttributes"},
        Action{"CancelMessageMoveTask", cancel_message_move_task, "SetQueueAttributes"},
    };
    return all;
}

}  // namespace cmq::amazon
