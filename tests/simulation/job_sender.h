// tests/simulation/job_sender.h: sends jobs under a ticket, runs them and collects their results,
// one call after the other. Each job must have exactly one result, which is its worker's.
// With a named ticket it repeats unanswered sends, retries and cancels, and only a success is
// final.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <utility>

#include "tests/simulation/shop.h"

namespace cmq::simulation {

class JobSender {
public:
    JobSender(std::uint64_t seed, Counter& counter, bool is_named)
        : counter_(counter), chance_(seed), is_named_(is_named) {}

    void act() {
        if (waiting_ || draining_since_) return;
        if (stage_ == Stage::no_queue) return create();
        const auto chosen = chance_() % 6;
        if (chosen == 0) return collect();
        if (is_named_ && chance_() % 10 == 0) return retry_or_cancel();
        chosen == 1 ? send() : work();
    }

    /// Purges the queue once no unanswered send can still arrive, and collects the rest.
    bool drain() {
        if (!draining_since_) draining_since_ = counter_.now();
        if (stage_ == Stage::no_queue || stage_ == Stage::drained) return !waiting_;
        if (waiting_ || counter_.now() - *draining_since_ < std::chrono::seconds{30}) return false;
        if (stage_ == Stage::purged) {
            collect();
        } else if (stage_ == Stage::checked) {
            delete_ticket();
        } else {
            call(Operation::purge, request_of(broker::ClearQueue{queue}),
                 [this](const broker::Answer& answer) {
                     if (answer.outcome) stage_ = Stage::purged;
                 });
        }
        return false;
    }

    const std::optional<std::string>& problem() const { return problem_; }

private:
    enum class Stage : std::uint8_t { no_queue, open, purged, checked, drained };
    static constexpr auto queue = "jobs", ticket = "0123456789abcdef0123456789abcdef";
    static constexpr auto name = "friday";
    static constexpr std::uint32_t attempts = 2;

    static bool says(const broker::Answer& answer, broker::Reason reason) {
        return !answer.outcome && answer.outcome.error().reason == reason;
    }
    void expect(bool good, const std::string& what) {
        if (!good && !problem_) problem_ = "results: " + what;
    }
    void call(Operation operation, engine::Request request, const engine::Continuation& answered) {
        waiting_ = true;
        const auto done = [this, answered](const broker::Answer& answer) {
            waiting_ = false;
            answered(answer);
        };
        counter_.call(operation, std::move(request), done, [this] { waiting_ = false; });
    }

    void create() {
        const broker::CreateQueue command{queue,
                                          {.visibility_timeout = 3,
                                           .retention = broker::forever,
                                           .any_range = true,
                                           .results = true}};
        call(Operation::create_queue, request_of(command), [this](const broker::Answer& answer) {
            if (answer.outcome || says(answer, broker::Reason::queue_exists)) stage_ = Stage::open;
        });
    }

    void send() {
        broker::Send command{queue, 0, {}, {"one", "two"}};
        command.ticket = ticket;
        command.attempts = attempts;
        if (is_named_) {
            command.ticket = name;
            command.first_job = sent_ + 1;
        }
        call(Operation::send_batch, request_of(command), [this](const broker::Answer& answer) {
            if (!answer.outcome) return;
            sent_ += 2;
            if (is_named_) return;
            const auto first = std::get<broker::Sent>(*answer.outcome).first.value;
            awaited_.insert({first, first + 1});
        });
    }

    void work() {
        call(Operation::receive, request_of(broker::Receive{queue}, std::chrono::seconds{0}),
             [this](const broker::Answer& answer) {
                 if (answer.outcome)
                     run(std::get<broker::Received>(*answer.outcome).deliveries.at(0));
             });
    }

    void run(const broker::Delivery& job) {
        const auto id = job.id.value;
        expect(!seen_.contains(id) && job.receives <= attempts, "a job came after its end");
        const auto output = std::to_string(id) + '/' + std::to_string(job.receives);
        if (chance_() % 3 == 0) {
            broker::ChangeVisibility release{queue, job.handle.value};
            release.report = broker::Report{{1}, {output}, "errors"};
            return call(Operation::remove, request_of(release), [](const broker::Answer&) {});
        }
        const broker::DeleteMessages deletion{
            queue, {job.handle.value}, false, broker::Report{{0}, {output}, "errors"}};
        call(Operation::remove, request_of(deletion), [this, id](const broker::Answer& answer) {
            if (is_named_) return;  // If a full disk has cut its output, a retry runs it again.
            if (answer.outcome && std::get<broker::Deleted>(*answer.outcome).failed.empty())
                succeeded_.insert(id);
        });
    }

    void retry_or_cancel() {
        using enum broker::TicketOperation;
        const broker::ChangeTicket command{queue, name, chance_() % 4 == 0 ? cancel : retry};
        call(Operation::move_back, request_of(command), [](const broker::Answer&) {});
    }

    void delete_ticket() {
        const broker::ChangeTicket command{queue, name, broker::TicketOperation::remove, read_};
        call(Operation::purge, request_of(command), [this](const broker::Answer& answer) {
            if (answer.outcome || read_ == 0 || says(answer, broker::Reason::ticket_missing))
                stage_ = Stage::drained;
        });
    }

    /// After the purge, it reads the whole ticket page by page.
    void reread() {
        const broker::Query query{broker::Namespace{1}, broker::ReadTicket{queue, name, read_}};
        call(Operation::describe_queue, engine::Look{query, {}},
             [this](const broker::Answer& answer) {
                 if (!answer.outcome && !says(answer, broker::Reason::ticket_missing)) return;
                 const auto page =
                     answer.outcome ? std::get<broker::Peeked>(*answer.outcome) : broker::Peeked{};
                 for (std::size_t at = 0; at < page.items.size(); at += 2) {
                     const auto& item = page.items.at(at + 1);
                     const auto& input = answer.bodies.at(at);
                     expect(input.is_damaged() ||
                                input.text == (item.sequence.value % 2 == 0 ? "one" : "two"),
                            "a job has another input");
                     check_result(item, answer.bodies.at(at + 1));
                     if (item.result->outcome != broker::JobOutcome::succeeded ||
                         item.result->run.value_or(broker::JobRun{}).is_cut)
                         seen_.erase(item.id.value);
                 }
                 if (stage_ != Stage::purged) return;
                 read_ += page.items.size() / 2;
                 if (!page.items.empty()) return;
                 expect(read_ == sent_ || read_ == sent_ + 2,
                        "a job is missing, or is stored twice");
                 stage_ = Stage::checked;
             });
    }

    void collect() {
        if (is_named_) return reread();
        const broker::Query query{broker::Namespace{1}, broker::GetResults{queue, ticket}};
        call(Operation::describe_queue, engine::Look{query, {}},
             [this](const broker::Answer& answer) {
                 if (!answer.outcome && !says(answer, broker::Reason::ticket_missing)) return;
                 const auto page =
                     answer.outcome ? std::get<broker::Peeked>(*answer.outcome) : broker::Peeked{};
                 for (std::size_t at = 0; at < page.items.size(); ++at)
                     check_result(page.items[at], answer.bodies.at(at));
                 if (!page.items.empty())
                     return call(
                         Operation::remove,
                         request_of(broker::DeleteResults{queue, ticket, page.next.value_or(0)}),
                         [](const broker::Answer&) {});
                 if (stage_ != Stage::purged) return;
                 expect(awaited_.empty(), "a job has no result");
                 stage_ = Stage::drained;
             });
    }

    void check_result(const broker::Peeked::Item& item, const broker::Body& output) {
        using broker::JobOutcome;
        const auto id = item.id.value;
        const auto& result = *item.result;
        const std::pair now_seen{item.sequence, result.outcome};
        expect(seen_.try_emplace(id, now_seen).first->second == now_seen, "a job has two results");
        awaited_.erase(id);
        expect(awaited_.empty() || *awaited_.begin() > id, "a result has overtaken another");
        expect(result.outcome != JobOutcome::gone || stage_ == Stage::purged, "a job is gone");
        expect(result.outcome == JobOutcome::succeeded ? result.run.has_value()
                                                       : !succeeded_.contains(id),
               "a delete is not in its result");
        if (!result.run || output.is_damaged()) return;
        if (result.run->is_cut)  // by a leader whose disk was full
            expect(output.text.empty(), "an output that was cut has text");
        else
            expect(output.text == std::to_string(id) + '/' + std::to_string(result.attempts) &&
                       output.properties == "errors",
                   "the output is not that of the last run");
    }

    Counter& counter_;
    std::mt19937_64 chance_;
    bool is_named_;
    std::uint64_t sent_ = 0, read_ = 0;  // jobs
    Stage stage_ = Stage::no_queue;
    bool waiting_ = false;
    std::set<std::uint64_t> awaited_, succeeded_;  // ids whose send, or delete, was acknowledged
    std::map<std::uint64_t, std::pair<broker::Sequence, broker::JobOutcome>> seen_;
    std::optional<Moment> draining_since_;
    std::optional<std::string> problem_;
};

}  // namespace cmq::simulation
