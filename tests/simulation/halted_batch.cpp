#include "tests/simulation/halted_batch.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "api/outcomes.h"

namespace cmq::simulation {
namespace {

constexpr auto batch_ticket = "nightly";
constexpr std::int64_t batch_lease = 43'200;  // s; only a blackout outlasts it

engine::Request batch_question(const broker::Question& question) {
    return engine::Look{{broker::Namespace{1}, question}, {}};
}

auto moves_exactly(std::uint64_t count) {
    return [count](const broker::Reply& reply) {
        return std::get<broker::Moved>(reply).count == count;
    };
}

bool lists_busy_peer(const broker::Reply& reply) {
    return std::ranges::any_of(std::get<broker::ConsumerList>(reply).healthy_workers,
                               [](const auto& worker) { return worker.id == 2 && worker.is_busy; });
}

}  // namespace

void HaltedBatch::act() {
    if (is_waiting_ || draining_since_ || problem_) return;
    if (is_in_doubt_ || steps_.empty()) {
        steps_.clear();
        planned_at_ = counter_.now();
        if (std::exchange(is_in_doubt_, false)) plan_queues();
        plan_withholding();
        plan_halt();
        plan_repair();
        plan_end();
        plan_transaction();
    }
    is_waiting_ = true;
    counter_.call(
        Operation::receive, steps_.front().request(),
        [this](const broker::Answer& answer) { on_answer(answer); },
        [this] {
            is_waiting_ = false;
            is_in_doubt_ = true;
        });
}

void HaltedBatch::on_answer(const broker::Answer& answer) {
    using enum broker::Reason;
    is_waiting_ = false;
    const auto& step = steps_.front();
    if (counter_.now() - planned_at_ > std::chrono::seconds{batch_lease / 2}) {
        is_in_doubt_ = true;
    } else if (!answer.outcome) {
        const auto reason = answer.outcome.error().reason;
        if (reason == not_leader || reason == disk_low) return;
        is_in_doubt_ = reason != no_message || !step.may_find_nothing;
    } else if (step.is_right && !step.is_right(*answer.outcome)) {
        problem_ = jobs_ + ": a wrong answer to " + step.what;
    }
    if (is_in_doubt_) return;
    steps_.pop_front();
    if (steps_.empty()) ++completed_;
    if (chance_() % 3 != 0) act();
}

bool HaltedBatch::drain() {
    if (!draining_since_) draining_since_ = counter_.now();
    if (queues_.empty()) return true;
    if (is_waiting_ || counter_.now() - *draining_since_ < std::chrono::seconds{30}) return false;
    is_waiting_ = true;
    const auto answered = [this](const broker::Answer& answer) {
        is_waiting_ = false;
        if (!answer.outcome && answer.outcome.error().reason != broker::Reason::queue_missing)
            return;
        queues_.pop_front();
        drain();
    };
    counter_.call(Operation::purge, request_of(broker::DeleteQueue{queues_.front()}), answered,
                  [this] { is_waiting_ = false; });
    return false;
}

void HaltedBatch::command(const char* what, const broker::Action& action, Check is_right) {
    steps_.push_back({what, [action] { return request_of(action); }, std::move(is_right)});
}

void HaltedBatch::receive(std::uint64_t worker, std::uint64_t job, bool is_redriven) {
    command("a receive", broker::Receive{.queue = jobs_, .worker = {{worker}}},
            [this, job, is_redriven](const broker::Reply& reply) {
                const auto& delivery = std::get<broker::Received>(reply).deliveries.at(0);
                (job == 0 ? long_handle_ : handle_) = delivery.handle.value;
                const auto wanted = delivery.report.value_or(broker::ReportWanted{});
                return wanted.job == job && wanted.is_redriven == is_redriven;
            });
}

void HaltedBatch::expect_no_job(const char* what) {
    command(what, broker::Receive{jobs_}, [](const broker::Reply&) { return false; });
    steps_.back().may_find_nothing = true;
}

void HaltedBatch::change_lease(std::int64_t timeout, const char* outcome) {
    steps_.push_back({"a change of a lease",
                      [this, timeout] {
                          return request_of(broker::ChangeVisibility{jobs_, handle_, timeout});
                      },
                      [this, outcome](const broker::Reply& reply) {
                          released_at_ = counter_.now();
                          return std::get<broker::VisibilityChanged>(reply).lease.outcome ==
                                 outcome;
                      }});
}

void HaltedBatch::delete_message(const std::uint64_t& handle) {
    steps_.push_back({"a delete",
                      [this, &handle] {
                          return request_of(broker::DeleteMessages{jobs_, {handle}});
                      },
                      [](const broker::Reply& reply) {
                          return std::get<broker::Deleted>(reply).failed.empty();
                      }});
}

void HaltedBatch::read_ticket(const char* what, bool (*is_right)(const broker::TicketCounts&)) {
    steps_.push_back({what, [this] { return batch_question(broker::ListTickets{jobs_}); },
                      [is_right](const broker::Reply& reply) {
                          const auto& tickets = std::get<broker::TicketList>(reply).tickets;
                          return tickets.size() == 1 && is_right(tickets.front());
                      }});
}

void HaltedBatch::plan_queues() {
    jobs_ = "batch-" + std::to_string(queues_.size());
    payments_ = jobs_ + "-payments";
    dead_ = jobs_ + "-dead";
    queues_.insert(queues_.end(), {jobs_, payments_, dead_});
    broker::AttributeChanges attributes{.visibility_timeout = batch_lease};
    attributes.polling_wait = 0;
    command("a create", broker::CreateQueue{dead_, attributes});
    attributes.max_receives = 2;
    attributes.dead_letters = dead_;
    broker::CreateQueue payments{payments_, attributes};
    payments.attributes.max_queries = 1;
    command("a create", payments);
    attributes.fifo = attributes.results = true;
    command("a create", broker::CreateQueue{jobs_, attributes});
}

/// A new leader may not know the second worker. So the first may get the job again, unless the
/// leader names the second as busy both just before and just after.
void HaltedBatch::plan_withholding() {
    broker::Send send{jobs_, 0, {}, {"copy", "remove"}};
    send.ticket = batch_ticket;
    send.attempts = 1;
    send.first_job = 1;
    send.halt_after = 1;
    command("a send", send);
    receive(1, 1);
    broker::Send other{jobs_, 0, {}, {"long"}};
    other.properties.group = "other";
    command("a send", other);
    receive(2, 0);
    change_lease(0, broker::outcomes::retry);
    const auto list = [this] { return batch_question(broker::ListConsumers{jobs_}); };
    steps_.push_back({"a list of workers", list, [this](const broker::Reply& reply) {
                          was_peer_busy_ = lists_busy_peer(reply);
                          was_withheld_ = true;
                          return true;
                      }});
    command("a receive", broker::Receive{.queue = jobs_, .worker = {{1}}},
            [this](const broker::Reply&) {
                was_withheld_ = false;
                return true;
            });
    steps_.back().may_find_nothing = true;
    steps_.push_back(
        {"the worker that has failed the job", list, [this](const broker::Reply& reply) {
             is_in_doubt_ = !was_withheld_;
             return was_withheld_ || !was_peer_busy_ || !lists_busy_peer(reply) ||
                    counter_.now() - released_at_ > std::chrono::milliseconds{200};
         }});
}

void HaltedBatch::plan_halt() {
    receive(2, 1);
    change_lease(batch_lease, broker::outcomes::extended);
    change_lease(0, broker::outcomes::dead_lettered);
    expect_no_job("a receive after the halt");
    delete_message(handle_);
    steps_.back().is_right = [](const broker::Reply& reply) {
        const auto& told = std::get<broker::Deleted>(reply).outcomes;
        return told.size() == 1 && (told[0].outcome == broker::outcomes::dead_lettered ||
                                    told[0].outcome == broker::outcomes::not_held);
    };
    delete_message(long_handle_);
    read_ticket("a look at the halted ticket", [](const broker::TicketCounts& ticket) {
        return ticket.is_halted && ticket.failed == 1 && ticket.cancelled == 1;
    });
}

void HaltedBatch::plan_repair() {
    const bool edits = chance_() % 2 == 0, redrives = chance_() % 2 == 0;
    if (edits) {
        steps_.push_back({"a peek",
                          [this] {
                              return batch_question(broker::Peek{dead_, {}, 0, 2, false});
                          },
                          [this](const broker::Reply& reply) {
                              const auto& items = std::get<broker::Peeked>(reply).items;
                              if (!items.empty()) letter_ = items.front();
                              return items.size() == 1;
                          }});
        steps_.push_back({"an edit", [this] {
                              return request_of(broker::EditMessage{
                                  dead_, {letter_.sequence, letter_.id}, {"mended"}, letter_.body});
                          }});
    }
    if (redrives) command("a redrive", broker::MoveMessages{dead_, {}, 0, 10}, moves_exactly(1));
    const bool remains = edits && !redrives;
    command("a retry", broker::ChangeTicket{jobs_, batch_ticket, broker::TicketOperation::retry},
            [=, this](const broker::Reply& reply) {
                const auto& moved = std::get<broker::Moved>(reply);
                is_in_doubt_ = moved.next.has_value();  // No tick has completed the halt yet.
                if (is_in_doubt_) return true;
                return moved.count == (redrives ? 1 : 2) &&
                       moved.removed_dead_letters == (edits || redrives ? 0 : 1) &&
                       moved.remaining.size() == (remains ? 1 : 0);
            });
    if (remains) command("a purge", broker::ClearQueue{dead_});
    command("a redrive after the retry", broker::MoveMessages{dead_, {}, 0, 10}, moves_exactly(0));
    for (const std::uint64_t job : {1U, 2U}) {
        receive(2, job, redrives && job == 1);
        delete_message(handle_);
    }
    expect_no_job("a receive after all jobs have succeeded");
}

void HaltedBatch::plan_end() {
    using enum broker::TicketOperation;
    const auto change = [this](broker::TicketOperation operation, std::uint64_t count) {
        command("a change of the ended ticket",
                broker::ChangeTicket{jobs_, batch_ticket, operation, 2}, moves_exactly(count));
    };
    change(end_input, 0);
    change(restart, 0);
    change(mark_printed, 1);
    change(end_input, 0);
    read_ticket("a look at the ended ticket", [](const broker::TicketCounts& ticket) {
        return ticket.is_printed && ticket.succeeded == 2 && ticket.failed == 0;
    });
    change(restart, 1);
}

void HaltedBatch::plan_transaction() {
    broker::Send send{payments_, 0, {}, {"pay"}};
    send.skips_delay = true;
    const auto undecided = [](const broker::Action& action) {
        return engine::request_of(
            {broker::space_of(broker::Namespace{1}, broker::Kind::transaction), action},
            std::chrono::seconds{0});
    };
    steps_.push_back({"a transaction", [=] { return undecided(send); }});
    steps_.push_back({"a check-back", [=, this] { return undecided(broker::Receive{payments_}); },
                      [this](const broker::Reply& reply) {
                          handle_ = std::get<broker::Received>(reply).deliveries.at(0).handle.value;
                          return true;
                      }});
    steps_.push_back({"a check-back", [=, this] {
                          return undecided(broker::ChangeVisibility{payments_, handle_});
                      }});
    command("the redrive of a transaction", broker::MoveMessages{dead_, {}, 0, 10},
            [](const broker::Reply& reply) {
                const auto& moved = std::get<broker::Moved>(reply);  // Format 19 delivers it.
                return moved.uncommitted + moved.skipped_transactions == 1;
            });
    command("a purge", broker::ClearQueue{dead_});
    command("a purge", broker::ClearQueue{payments_});
}

}  // namespace cmq::simulation
