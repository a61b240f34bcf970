// A state machine and the model side by side, fed with random commands.
#pragma once

#include <doctest/doctest.h>

#include <array>
#include <deque>
#include <set>
#include <sstream>

#include "broker/repair/audit.h"
#include "broker/shards/owners.h"
#include "broker/shards/shard_view.h"
#include "broker_in_memory.h"
#include "model.h"

namespace cmq::broker::test {

class Random {
public:
    explicit Random(std::uint64_t seed) : state_(seed) {}
    std::uint64_t below(std::uint64_t limit) {
        state_ += 0x9E3779B97F4A7C15U;
        auto value = state_;
        value = (value ^ (value >> 30)) * 0xBF58476D1CE4E5B9U;
        value = (value ^ (value >> 27)) * 0x94D049BB133111EBU;
        return (value ^ (value >> 31)) % limit;
    }
    template <class T>
    T pick(std::initializer_list<T> values) {
        return *(values.begin() + below(values.size()));
    }

private:
    std::uint64_t state_;
};

/// The Command::caller of an operator.
inline const std::string& owner_caller() {
    static const auto caller = "127.0.0.1:1 " + std::string(owner_key_id);
    return caller;
}

/// Returns the usage of the first namespace.
inline Usage usage_in(State& state, Stamp now) {
    Query query{Namespace{1}, ListNamespaces{"1"}};
    query.key = owner_key_id;
    const auto answer = state.ask(query, now);
    REQUIRE(answer);
    return std::get<NamespaceList>(*answer).namespaces.at(0).usage;
}

/// `ranked`: the queues have priorities, fairness or both. It needs a seed that 3 does not divide.
enum class Order : std::uint8_t { plain, ranked };

/// `with_sqs`: most consumers are those of SQS, and so are the redrive policies. It needs the same.
enum class Clients : std::uint8_t { cmq, with_sqs };

/// What a run with history has besides.
enum class Extra : std::uint8_t { none, jobs, quota, trims };

class Comparison {
public:
    Comparison(std::uint64_t seed, Planted planted, Order order = Order::plain,
               Clients clients = Clients::cmq, FormatVersion format = latest_format)
        : random_(seed),
          model_(options_of(seed)),
          order_(order),
          has_sqs_(clients == Clients::with_sqs) {
        options_ = options_of(seed);
        options_.planted = planted;
        state_ = std::make_unique<State>(7, rows_, options_);
        run(FoundCluster{secret});
        if (seed % 3 != 0) run(RaiseFormat{format, {}});
        for (const auto* name : names) run(CreateQueue{name, ordered(name, {})});
        if (seed % 3 != 0) {
            has_more_ = true;
            run(CreateQueue{in_groups, {.fifo = true}});
            run(CreateQueue{retried, ordered(retried, {.visibility_timeout = 5,
                                                       .retry_delay = 2,
                                                       .max_retry_delay = 20,
                                                       .max_receives = 3,
                                                       .dead_letters = names[2]})});
            if (has_sqs_)
                for (const auto* name : {in_groups, retried})
                    run(SetQueueAttributes{
                        name, {.max_receives = 2, .dead_letters = names[2], .sqs_redrive = true}});
            run(AddSchedule{"now-and-then", names[0], "body", 60});
        }
        // Half of the runs work around the end of a chunk of 65,536.
        if (seed % 2 == 0) skip_to(65'536 - 300);
    }

    /// What differed, after at most `steps` commands; empty: nothing.
    std::string differs(int steps) {
        for (int i = 0; i < steps && difference_.empty(); ++i) {
            step();
            look_at_flush();
        }
        if (has_more_) compare_usage();
        return difference_;
    }

    /// The same with bodies of many sizes, under a quota that some sends must exceed.
    std::string differs_under_quota(int steps) {
        has_quota_ = true;
        run(SetNamespace{"1", {}, {.stored_bytes = 1'500}});
        differs(steps);
        if (over_quota_ < 10) note("hardly a send was refused", Tick{});
        return difference_;
    }

    /// The same while queues are paused, and their limits change.
    std::string differs_when_steered(int steps) {
        is_steered_ = true;
        return differs(steps);
    }

    /// The same with named tickets, whose jobs are retried, redriven, halted, cancelled and
    /// deleted. An older format is raised on the way. Erases from `unseen` the texts that answers
    /// had.
    std::string differs_with_named_tickets(int steps, std::set<std::string>& unseen) {
        has_results_ = is_named_ = true;
        unseen_ = &unseen;
        differs(steps / 4);
        if (state_->format() < latest_format) {
            run(SetQueueAttributes{retried, {.results = true}});
            for (int left = 8; left > 0; --left) {
                send(retried);
                work(retried);
            }
            run(RaiseFormat{latest_format, {}});
            run(ChangeTicket{retried, "friday", TicketOperation::retry});
        }
        differs(steps - steps / 4);
        compare_usage();
        if (collected_ < 100) note("hardly a job was retried", Tick{});
        return difference_;
    }
    /// The same with jobs, whose results are collected now and then.
    std::string differs_with_results(int steps) {
        has_results_ = true;
        differs(steps);
        if (collected_ < 100) note("hardly a result was collected", Tick{});
        return difference_;
    }

    /// The same with rewinds by the time of deletion, and with a subscription. An older format is
    /// raised on the way, and the queues end in another shard. Erases from `unseen` what happened.
    std::string differs_with_history(int steps, Extra extra, std::set<std::string>& unseen) {
        has_history_ = true;
        has_results_ = extra == Extra::jobs;
        has_quota_ = extra == Extra::quota;
        has_trims_ = extra == Extra::trims;
        unseen_ = &unseen;
        if (has_quota_) run(SetNamespace{"1", {}, {.stored_bytes = 4'000}});
        for (const auto* name : all_names) run(SetQueueAttributes{name, {.rewind = 20}});
        run(CreateTopic{"news", {}, FilterType::tags});
        run(Subscribe{.topic = "news", .name = "pulled", .attributes = {.max_messages = 60}});
        differs(steps / 4);
        if (state_->format() < latest_format) run(RaiseFormat{latest_format, {}});
        change_backlog({.rewind = 20});
        differs(steps / 4);
        if (!has_quota_) restore_in_steps(all_names.at(random_.below(all_names.size())));
        differs(steps / 4);
        if (!is_split_) split();
        return differs(steps / 4);
    }

    /// Two rewinds, the second less far, over blocks that nothing touched in between.
    std::string differs_after_two_rewinds() {
        const std::vector<std::string_view> bodies(16, "body");
        const auto begin = now_;
        run(SetQueueAttributes{names[0], AttributeChanges{.rewind = 1000}});
        for (int i = 0; i < 40; ++i) {
            now_ = begin + std::chrono::seconds(i);
            run(Send{names[0], 0, {}, bodies});
        }
        for (int i = 0; i < 39; ++i) consume_batch(names[0]);
        // The last ones are in flight at the first rewind: the second has something to undo.
        const auto last = handles_in(run(Receive{names[0], 16}));
        run(RewindQueue{names[0], begin});
        run(DeleteMessages{names[0], last});
        run(RewindQueue{names[0], begin + 30s});
        while (difference_.empty() && consume_batch(names[0])) continue;
        return difference_;
    }

private:
    static constexpr std::array names{"first", "second", "third"};
    static constexpr std::uint64_t schedule_id_ = names.size() + 3;  // numbered as queues are
    static constexpr auto in_groups = "in-groups", retried = "retried";
    static constexpr std::array all_names{names[0], names[1], names[2], in_groups, retried};
    static constexpr auto ticket = "0123456789abcdef0123456789abcdef";

    static Options options_of(std::uint64_t seed) {
        Options options;
        options.clean_blocks_max = seed % 3 == 0 ? 0 : 4;
        if (seed % 4 == 1) options.held_per_queue_max = 40;
        return options;
    }

    AttributeChanges ordered(std::string_view name, AttributeChanges attributes) const {
        if (order_ == Order::plain || name == in_groups) return attributes;
        if (name != names[1]) attributes.priorities = true;
        if (name == names[1] || name == retried) attributes.fair = true;
        return attributes;
    }

    void skip_to(std::uint64_t sequence) {
        const std::vector<std::string_view> bodies(16, "body");
        for (std::uint64_t at = 0; at + 16 <= sequence; at += 16) {
            run(Send{names[0], 0, {}, bodies});
            if (at % 256 == 0) run(ClearQueue{names[0]});
            if (at % 256 == 0) settle();
        }
        run(ClearQueue{names[0]});
        settle();
    }

    void settle() {
        while (state_->next_due() && *state_->next_due() <= now_) run(Tick{});
    }

    /// Usage follows expiry only once ticks have swept. Setting attributes makes that due at once.
    void compare_usage() {
        std::vector<std::string> all;
        for (const auto& [name, queue] : model_.queues()) all.push_back(name);
        for (const auto& name : all) run(SetQueueAttributes{name, {}});
        std::erase(all, model_backlog);
        settle();
        const auto usage = usage_in(*state_, now_);
        compare("stored bytes", std::to_string(usage.stored_bytes),
                std::to_string(model_.stored_bytes()), Tick{});
        compare("queues", std::to_string(usage.queues), std::to_string(all.size()), Tick{});
    }

    void step() {
        const auto number = random_.below(names.size() + (has_more_ ? 2 : 0));
        const auto name = number < names.size()    ? names[number]
                          : number == names.size() ? in_groups
                                                   : retried;
        if (is_steered_ && random_.below(10) == 0)
            return void(run(SetQueueAttributes{name, some_steering()}));
        if (has_history_ && random_.below(3) == 0)
            return on_history(random_.below(5) == 0 ? model_backlog : name);
        if (is_named_ && random_.below(24) == 0) return on_dead_letters();
        if (is_named_ && state_->format() >= format_20 && random_.below(12) == 0)
            return on_running_jobs(name);
        if (has_results_ && random_.below(4) == 0) return on_jobs(name);
        const auto chance = random_.below(24);
        if (chance >= 16 && chance <= 17 && has_more_) edit(name);
        if (chance == 0) return pass_time();
        if (chance == 1) return settle();
        if (chance == 2) return random_.below(2) == 0 ? rewind_twice(name) : consume(name);
        if (chance >= 21 && has_sqs_) return retry(name);
        if (chance == 17 && has_more_) return void(run(on_single_messages(name)));
        if (chance < 18) {
            run(some_action(name, chance));
        } else {
            send(name);
        }
    }
    Action some_action(const char* name, std::uint64_t chance) {
        switch (chance) {
            case 3:
                if (random_.below(3) == 0 && has_more_ && !is_split_) return run_schedule();
                if (random_.below(3) == 0 && has_more_) return cancel(name);
                if (random_.below(2) == 0 && has_more_) return redrive_all();
                return CreateQueue{name, ordered(name, {})};
            case 4:
                if (random_.below(6) == 0) return ClearQueue{name};
                if (random_.below(6) == 0 && name != retried && name != names[2] &&
                    !(has_sqs_ && name == in_groups))
                    return DeleteQueue{name};
                return Tick{};
            case 5:
                return SetQueueAttributes{name, some_attributes()};
            case 6:
                return RewindQueue{name, some_past()};
            case 7:
                return ChangeVisibility{name, some_handle(), some_timeout(),
                                        has_more_ && random_.below(3) == 0
                                            ? std::optional(some_timeout())
                                            : std::nullopt};
            case 8:
                return Unreceive{name, {some_handle()}};
            case 9:
            case 10:
            case 11:
                return some_receive(name, static_cast<std::uint32_t>(1 + random_.below(16)));
            default:
                return DeleteMessages{name, some_handles(), is_sqs()};
        }
    }

    std::uint64_t count_of(const char* name, std::uint64_t ModelQueue::*counter) {
        const auto found = model_.queues().find(name);
        return found == model_.queues().end() ? 0 : found->second.*counter;
    }

    bool has_outcomes() const { return state_->format() >= outcome_format; }

    Receive some_receive(const char* name, std::uint32_t count) {
        using enum Standing;
        Receive receive{name, count, 0, is_sqs()};
        if (!has_results_ || !has_outcomes() || receive.sqs_rules || random_.below(4) == 0)
            return receive;
        const auto own = 1 + random_.below(3);
        for (std::uint64_t id = 1; id <= 3; ++id) {
            const Worker worker{{id}, random_.pick({succeeding, untried, failing, broken})};
            if (id == own) receive.worker = worker;
            if (id != own && random_.below(3) != 0) receive.peers.push_back(worker);
        }
        if (state_->format() < format_19 || random_.below(3) == 0) return receive;
        auto& just_failed = receive.just_failed.emplace();
        for (std::uint64_t id = 1 + random_.below(2); id < 400; id += 2)
            just_failed.push_back({id});
        return receive;
    }

    std::optional<std::uint64_t> some_halt_limit() {
        if (!has_outcomes() || random_.below(2) == 0) return std::nullopt;
        return random_.pick({0U, 0U, 1U, 3U});
    }

    /// Lets jobs fail, and then edits, leases or redrives dead letters before the next retry.
    void on_dead_letters() {
        send(retried);
        work(retried);
        const auto& letters = model_.queues().at(names[2]).messages;
        if (!letters.empty() && random_.below(3) == 0)
            run(EditMessage{names[2],
                            {{letters.back().sequence}, letters.back().id},
                            {"mended"},
                            letters.back().body});
        const auto kind = random_.below(4);
        if (kind == 0) run(redrive_all());
        if (kind == 1)
            while (!run(Receive{names[2], 16}).empty()) continue;
        change_ticket(retried);
    }

    /// Lets workers hang, fail jobs for good or run batches, and senders time out.
    void on_running_jobs(const char* name) {
        send(name);
        const auto deliveries = run(some_receive(name, 4));
        const auto kind = random_.below(5);
        if (kind == 0 && !deliveries.empty()) run(DeleteMessages{name, handles_in(deliveries)});
        for (const auto& one : deliveries) {
            if (kind == 1 || kind == 2)
                run(ChangeVisibility{name, one.handle.value, 0, {}, "exit status 3", kind == 2});
            if (kind == 3 && random_.below(2) == 0) run(CancelMessage{name, one.id, {}, true});
        }
        if (kind == 4) time_out(name);
        if (!model_.queues().contains(name)) return;
        run(CancelMessage{name, some_message(model_.queues().at(name)), {}, true});
        compare_running(model_.queues().at(name));
    }

    /// The sender leaves without a word. The next one comes before or after the jobs have ended.
    void time_out(const char* name) {
        using enum TicketOperation;
        const auto jobs = count_of(name, &ModelQueue::jobs_sent);
        if (jobs == 0) return;
        if (random_.below(4) != 0) run(ChangeTicket{name, "friday", end_input, jobs});
        if (random_.below(2) == 0)
            while (consume_batch(name)) continue;
        run(ChangeTicket{name, "friday", rerun});
        unseen_->erase(count_of(name, &ModelQueue::jobs_sent) == 0 ? "afresh" : "resumed");
    }

    /// Compares what workers hear of cancels, and senders of the job that has run longest.
    void compare_running(ModelQueue queue) {
        CheckCancelled check{queue.name};
        CancelledHandles expected;
        for (const auto& [id, handle, is_cancelled] : queue.receipts) {
            check.ids.push_back(id.value);
            check.handles.push_back(handle);
            if (is_cancelled && !queue.leased(handle))
                expected.handles.push_back(std::to_string(handle));
        }
        if (!expected.handles.empty()) unseen_->erase("stopped");
        if (std::get<CancelledHandles>(ask(queue.name, check, now_).value()).handles !=
            expected.handles)
            note("other runs are cancelled", Tick{});

        const ModelMessage* longest = nullptr;
        for (const auto& message : queue.messages)
            if (message.phase == ModelMessage::Phase::leased &&
                (!longest || message.lease < longest->lease))
                longest = &message;
        const auto page =
            std::get<Peeked>(ask(queue.name, PeekLongestRunning{queue.name}, now_).value());
        std::optional<std::chrono::seconds> time;
        if (longest && longest->last_received)
            time = std::chrono::floor<std::chrono::seconds>(now_ - *longest->last_received);
        if (page.items.size() != (longest ? 1 : 0) ||
            (longest && (page.items[0].id != longest->id || page.items[0].in_flight_for != time)))
            note("another message has run longest, or for another time", Tick{});
    }

    /// Makes some of the calls of a sender that ends, and of the next one with --rerun.
    void end_batch(const char* name) {
        using enum TicketOperation;
        const auto jobs = count_of(name, &ModelQueue::jobs_sent);
        const bool has_read = state_->format() >= format_19;
        const auto mark = has_read ? random_.pick({mark_printed, mark_read}) : mark_printed;
        const auto again = has_read ? random_.pick({restart, restart_if_read}) : restart;
        for (const auto operation : {end_input, mark, end_input, again})
            if (random_.below(3) != 0 && (has_outcomes() || operation == end_input))
                run(ChangeTicket{name, "friday", operation,
                                 jobs == 0 || random_.below(8) == 0 ? jobs + 1 : jobs});
    }

    void change_ticket(const char* name) {
        using enum TicketOperation;
        const auto before = count_of(name, &ModelQueue::next);
        ChangeTicket command{
            name, "friday",
            random_.pick({retry, retry, retry, retry, retry, cancel, cancel, remove})};
        if (command.operation == retry) command.halt_after = some_halt_limit();
        if (command.halt_after && random_.below(3) == 0) command.operation = set_halt;
        run(command);
        if (random_.below(3) == 0) end_batch(name);
        collected_ += count_of(name, &ModelQueue::next) - before;
    }

    /// Most sends continue the ticket; the others repeat its start, or leave a gap.
    void name_ticket(Send& command, std::uint64_t jobs) {
        command.ticket = "friday";
        command.halt_after = some_halt_limit();
        command.redeliveries = random_.pick({0U, 0U, 2U});
        command.first_job = jobs + (random_.below(16) == 0 ? 2 : 1);
        if (jobs >= command.bodies.size() && random_.below(8) == 0) command.first_job = 1;
    }

    void on_jobs(const char* name) {
        const auto kind = random_.below(8);
        if (kind == 0)
            return void(run(SetQueueAttributes{name, {.results = random_.below(8) != 0}}));
        if (kind <= 2 && is_named_) return change_ticket(name);
        if (kind == 1) {
            const auto page = state_->ask(Query{Namespace{1}, GetResults{name, ticket}}, now_);
            const auto taken = page ? std::get<Peeked>(*page) : Peeked{};
            collected_ += taken.items.size();
            return void(run(DeleteResults{name, ticket, taken.next.value_or(0), index_ % 2 == 0}));
        }
        work(name);
    }

    void work(const char* name) {
        for (const auto handle : handles_in(run(some_receive(name, 4)))) {
            const auto output = std::string_view(secret).substr(random_.below(33));
            ChangeVisibility release{name, handle};
            release.report = Report{{3}, {output}, "errors"};
            release.dead_letter = name == retried && random_.below(2) == 0;
            const auto kind = random_.below(10);
            if (kind == 0)
                run(Unreceive{name, {handle}});
            else if (kind <= 5)
                run(release);
            else
                run(DeleteMessages{name, {handle}, false, Report{{kind == 6 ? 1 : 0}, {output}}});
        }
    }

    bool is_sqs() { return has_sqs_ && random_.below(4) != 0; }

    /// Receives a few times and gives back some of the messages, so that they gather handles.
    void retry(const char* name) {
        for (auto left = 1 + random_.below(4); left > 0; --left)
            for (const auto handle : handles_in(run(Receive{name, 3, 0, is_sqs()})))
                if (random_.below(3) != 0) run(ChangeVisibility{name, handle, 0, 0});
    }

    MoveMessages redrive_all() {
        // A redrive does not expire messages of its target, and turns depend on which groups exist.
        if (order_ == Order::ranked) run(Unreceive{retried, {}});
        return {names[2], {}, 0, 100};
    }

    /// Deletes, releases or redrives messages in any phase, or gives one back with a reason.
    Action on_single_messages(std::string_view name) {
        const auto kind = random_.below(4);
        if (kind == 0) {
            ChangeVisibility change{name, some_handle()};
            change.reason = random_.pick({"", "exit status 3", "HTTP 422"});
            change.dead_letter = random_.below(2) == 0;
            return change;
        }
        if (kind == 1) name = redrive_all().queue;
        std::vector<Selected> some{{Sequence{random_.below(100)}, MessageId{1}}};  // a wrong id
        const auto queue = model_.queues().find(std::string(name));
        const bool has_any = queue != model_.queues().end() && !queue->second.messages.empty();
        for (auto left = has_any ? random_.below(8) : 0; left > 0; --left) {
            const auto& all = queue->second.messages;
            const auto& message = all[random_.below(all.size())];
            some.push_back({Sequence{message.sequence}, message.id});
        }
        if (kind == 1) return RedriveSelected{name, some};
        if (kind == 2 && some.size() % 2 == 0 && state_->format() >= format_22 && !is_named_ &&
            !has_history_ && name != std::string_view(model_backlog))
            return CancelMessage{name, some.back().id, {}, false, some.back().sequence.value};
        if (kind == 2) return DeleteSelected{name, some, random_.below(3) == 0};
        if (some.size() >= 7)
            return ReleaseSelected{
                name, some, {}, some.size() == 7, std::vector<std::uint64_t>(some.size(), 1)};
        if (some.size() % 3 == 2) return ReleaseSelected{name, some, {}, true};
        return ReleaseSelected{
            name, some, random_.below(2) == 0 ? std::optional(some_timeout()) : std::nullopt};
    }

    /// Edits a message in any phase, sometimes on a condition that does not hold.
    void edit(const char* name) {
        if (has_quota_) compare_usage();
        const auto queue = model_.queues().find(name);
        if (queue == model_.queues().end() || queue->second.messages.empty()) return;
        const auto& all = queue->second.messages;
        const auto& message = all[random_.below(all.size())];
        run(EditMessage{name,
                        {{message.sequence}, message.id},
                        {std::string_view(secret).substr(random_.below(32))},
                        random_.below(8) == 0 ? BodyAt{} : message.body});
    }

    CancelMessage cancel(const char* name) {
        const auto& queue = model_.queues().find(name);
        CancelMessage command{name, MessageId{1}};
        if (queue != model_.queues().end()) command.id = some_message(queue->second);
        if (random_.below(2) == 0) command.delay = some_timeout();
        return command;
    }

    /// By the leader, or by one that led until now and does not know what was sent already.
    RunSchedule run_schedule() {
        RunSchedule command{schedule_id_, run_due_, now_ + 1s};
        if (random_.below(4) == 0) return {schedule_id_, now_ - 1s, now_, {"body"}};
        if (random_.below(4) != 0) command.bodies = {"body"};
        run_due_ = command.next;
        return command;
    }

    /// False: there was nothing to consume.
    bool consume_batch(const char* name) {
        const auto handles = handles_in(run(Receive{name, 16}));
        if (!handles.empty()) run(DeleteMessages{name, handles});
        return !handles.empty();
    }
    void consume(const char* name) {
        for (auto batches = random_.below(20); batches > 0; --batches) consume_batch(name);
    }
    static std::vector<std::uint64_t> handles_in(const std::vector<Delivery>& deliveries) {
        std::vector<std::uint64_t> handles;
        for (const auto& one : deliveries) handles.push_back(one.handle.value);
        return handles;
    }

    /// Far back, and then less far, before all that came back was touched.
    void rewind_twice(const char* name) {
        const auto back = random_.below(100);
        run(RewindQueue{name, now_ - std::chrono::seconds(back)});
        run(DeleteMessages{name, some_handles()});  // among them some that were in flight
        run(RewindQueue{name, now_ - std::chrono::seconds(random_.below(back + 1))});
    }

    void see(const char* event) { unseen_->erase(event); }

    /// A command on the topic leaves what is due in the backlog to a tick, unlike the model.
    void touch_backlog() { run(Unreceive{model_backlog, {}}); }

    void change_backlog(const SubscriptionChanges& changes) {
        touch_backlog();
        run(SetSubscription{.topic = "news", .name = "pulled", .attributes = changes});
        touch_backlog();
    }

    void switch_history(const char* name) {
        run(SetQueueAttributes{name, {.rewind_auto = random_.below(4) != 0}});
        settle();
    }

    /// Plans a trim for a random part of what there is. Whatever it cuts, quotas must stay exact.
    void trim_history() {
        compare_usage();
        const auto budget = random_.below(state_->counts().added_history_cost + 1);
        const auto trim = state_->plan_trim(budget, now_);
        if (!trim.cuts.empty()) see("trimmed");
        run(trim);
        compare_usage();
        if (state_->counts().added_history != count_added()) note("a trim differs", trim);
    }

    /// A rewind to a message must own up to any later message that it cannot restore.
    void check_rewind_gap(const ModelQueue& queue, const Outcome& answer, const Action& action) {
        if (!has_trims_ || !answer) return;
        const auto& found = std::get<RewindPeeked>(*answer);
        if (!found.complete_since || queue.lost_born <= found.to) return;
        if (*found.complete_since <= found.to) note("a gap of sends is not reported", action);
    }

    void on_history(const char* name) {
        if (has_trims_ && name != model_backlog && state_->format() >= format_22 &&
            random_.below(6) == 0)
            return random_.below(2) == 0 ? switch_history(name) : trim_history();
        const auto kind = random_.below(24);
        if (kind < 4) return pass_time();
        if (kind < 12) return consume_some(name);
        if (kind < 17 && name == model_backlog) return on_backlog();
        if (state_->format() < format_20) return;
        if (kind == 17) return end_added_history();
        restore(name, random_.below(6) == 0 ? PeekRewind::oldest : some_past());
        if (is_restoring(name)) settle();
    }

    /// Leaves some messages in flight or to a retry, so that deletions are out of order.
    void consume_some(const char* name) {
        for (auto batches = 1 + random_.below(4); batches > 0; --batches) {
            auto handles = handles_in(run(Receive{name, 12}));
            std::erase_if(handles, [this](auto) { return random_.below(6) == 0; });
            if (!handles.empty()) run(DeleteMessages{name, handles});
            now_ += std::chrono::milliseconds(random_.pick({0, 0, 1, 400, 1'000}));
        }
    }

    void on_backlog() {
        const auto kind = random_.below(16);
        if (kind == 0) return void(run(ClearQueue{model_backlog}));
        if (kind == 1) return void(run(RewindQueue{model_backlog, some_past()}));
        if (kind == 2) return change_backlog({.retention = random_.pick({120, 660})});
        if (kind <= 4 && state_->format() >= format_20)
            return change_backlog({.rewind = random_.pick({0, 5, 20, 20, 120})});
        touch_backlog();
        for (auto left = 1 + random_.below(4); left > 0; --left)
            run(Publish{"news", {}, {}, std::vector<std::string_view>(1 + random_.below(16), "x")});
    }

    /// Which queues still have deleted messages is the same as in the model only after a sweep.
    /// Without one, deletions wait until it makes no difference for the second in which they count.
    void end_added_history() {
        const bool sweeps = random_.below(2) == 0;
        sweeps ? compare_usage() : settle();
        const auto added = count_added();
        if (sweeps && state_->counts().added_history != added)
            note("the count of added history differs", Tick{});
        if (added > 0) see("ended");
        run(EndAddedHistory{});
        if (!sweeps) now_ += 10s;
        compare_usage();
        if (state_->counts().added_history != count_added()) note("added history is left", Tick{});
    }

    std::size_t count_added() const {
        std::size_t count = 0;
        for (const auto& [name, queue] : model_.queues())
            for (const auto& message : queue.messages) count += queue.is_added(message) ? 1 : 0;
        return count;
    }

    void restore(const char* name, Stamp since) {
        if (model_.queues().contains(name)) {
            auto queue = model_.queues().at(name);
            (void)queue.pass(now_);
            const auto restored = queue.deleted_since(since).value_or(std::vector<std::uint64_t>{});
            for (const auto& message : queue.messages) {
                if (message.phase != ModelMessage::Phase::done || restored.empty()) continue;
                if (!std::ranges::binary_search(restored, message.sequence)) {
                    if (message.sequence > restored.front()) see("skipped");
                } else if (queue.is_added(message)) {
                    see(name == model_backlog ? "of a subscription" : "old");
                    if (is_split_) see("after a split");
                }
            }
        }
        run(RestoreMessages{name, since});
    }

    bool is_restoring(std::string_view name) {
        const auto view = ask(name, GetQueue{name}, now_);
        return view && std::get<QueueView>(*view).is_restoring;
    }

    /// Sends a block's worth of messages, and removes all but two: the model is slow with many.
    void send_sparse_block(const char* name) {
        const auto& messages = model_.queues().at(name).messages;
        for (const auto* group : {"a", "b", "c", "d"})
            run(Send{name, 0, {}, std::vector<std::string_view>(16, "x"), {}, {.group = group}});
        std::vector<Selected> most;
        for (auto at = messages.end() - 64; at != messages.end(); ++at)
            most.push_back({Sequence{at->sequence}, at->id});
        for (int left = 2; left > 0; --left)
            most.erase(most.begin() + static_cast<std::ptrdiff_t>(random_.below(most.size())));
        run(DeleteSelected{name, most});
    }

    /// Restores a history of so many blocks that it takes several ticks. The model restores it at
    /// once, and nothing that happens between the ticks may make a difference.
    void restore_in_steps(const char* name) {
        run(CreateQueue{name, ordered(name, {.fifo = name == in_groups})});
        run(ClearQueue{name});
        settle();
        run(SetQueueAttributes{name,
                               {.visibility_timeout = 100, .retention = 3'600, .rewind = 20}});
        for (int left = 110; left > 0; --left) send_sparse_block(name);
        now_ += random_.pick({0s, 18s, 60s});
        const auto begin = now_;
        for (int left = 8; left > 0; --left) consume_some(name);
        settle();
        restore(name, random_.pick({begin, begin + (now_ - begin) / 3, PeekRewind::oldest}));
        for (int left = 100; left > 0 && is_restoring(name); --left) {
            see("in steps");
            between_steps(name);
            run(Tick{});
        }
        if (is_restoring(name)) note("a restore does not end", Tick{});
        settle();
        consume(name);
        run(ClearQueue{name});
        settle();
    }

    void between_steps(const char* name) {
        const auto kind = random_.below(8);
        if (kind <= 1) run(DeleteMessages{name, some_handles()});
        if (kind == 2) send(name);
        if (kind == 3) now_ += random_.pick({1s, 30s});
        if (kind == 4) run(SetQueueAttributes{name, {.rewind = random_.pick({0, 1, 400})}});
        if (kind == 5) {
            run(EndAddedHistory{});
            now_ += 10s;
        }
        if (kind == 6 && !is_split_) split();
        if (kind == 7) complete_flush();
        // The restore may use up the next tick, but the model's tick ends the leases of all queues.
        for (const auto* other : all_names)
            if (other != name) run(Unreceive{other, {}});
    }

    /// Goes on as a new shard, which starts from a checkpoint and takes all but the schedule.
    void split() {
        constexpr ShardId child{8};  // Ids must rise.
        run(SetNode{node_id(1, 1), "one:1", "http://one:2", "a"});
        run(SetScale{3});
        ChangeLayout plan{state_->shard().version()};
        plan.shards[child] = {ShardStage::planned, {}, first_shard};
        run(std::move(plan));
        BeginSplit begin{child, {}, {owned_name(space_for(model_backlog), model_backlog)}};
        for (const auto* name : all_names) begin.names.push_back(owned_name(Namespace{1}, name));
        std::ranges::sort(begin.names);
        run(std::move(begin));
        if (cut_) complete_flush();
        complete_flush();
        state_ = std::make_unique<State>(7, rows_, options_);
        REQUIRE(state_->load());
        run(BecomeShard{child});
        run(TrimShard{child});
        is_split_ = true;
    }

    /// The dry run must count what the model would restore, and own up to every gap.
    void compare_restore(const ModelQueue& queue, const Action& action) {
        const auto since = random_.below(4) == 0 ? PeekRewind::oldest : some_past();
        const auto answer = ask(queue.name, PeekRestore{queue.name, since}, queue.clock);
        const auto found = queue.deleted_since(since);
        const auto to = since == PeekRewind::oldest
                            ? queue.clock - std::chrono::seconds(queue.attributes.rewind)
                            : since;
        compare("peek restore", describe(answer),
                describe(found ? Outcome{RewindPeeked{to, found->size()}}
                               : Outcome{tl::unexpected(found.error())}),
                action);
        const auto complete =
            answer ? std::get<RewindPeeked>(*answer).complete_since : std::nullopt;
        if (!complete) return;
        if (queue.lost_until > to && *complete <= to) note("a gap is not reported", action);
        if (*complete > std::max({to, queue.lost_until, queue.uncertain_until, queue.cleared}))
            note("a gap is reported that cannot exist", action);
        see(*complete > to ? "incomplete" : "complete");
    }

    void pass_time() {
        const auto most = random_.pick<std::uint64_t>({10, 900, 5'000, 40'000});
        auto step = std::chrono::milliseconds(random_.below(most));
        // Whole seconds meet boundaries, which are whole seconds away from each other.
        if (random_.below(4) != 0) step = step / 1000 * 1000;
        now_ += step;
    }
    void send(const char* name) {
        if (random_.below(6) == 0) return send_again(name);
        std::vector<std::string_view> bodies(1 + random_.below(16), "body");
        if (has_quota_)
            for (auto& body : bodies) body = std::string_view(secret).substr(random_.below(32));
        const auto wait = random_.below(4) == 0 ? static_cast<std::int64_t>(random_.below(90)) : 0;
        Send command{name, name == in_groups ? 0 : wait, {}, bodies};
        if (has_more_ && random_.below(4) != 0)
            command.properties.group = random_.pick({"a", "b", "c", "d", "e"});
        if (order_ == Order::ranked)
            command.properties.priority = random_.pick<std::uint8_t>({0, 0, 1, 5, 9});
        if (has_results_ && random_.below(4) != 0) {
            command.ticket = ticket;
            command.attempts = random_.pick({1U, 2U, 3U});
            if (is_named_) name_ticket(command, count_of(name, &ModelQueue::jobs_sent));
        }
        run(command);
    }
    void send_again(const char* name) {
        const auto id = std::to_string(random_.below(5));
        const std::vector<std::string_view> bodies(1 + random_.below(2), "body");
        run(Send{name, random_.pick<std::int64_t>({0, 0, 0, 20}), id, bodies});
    }
    AttributeChanges some_attributes() {
        AttributeChanges changes;
        if (random_.below(2) == 0) changes.retention = 60 + random_.pick({0, 10, 60, 600});
        if (random_.below(2) == 0) changes.rewind = random_.pick({0, 20, 60, 120, 400});
        if (random_.below(3) == 0) changes.visibility_timeout = random_.pick({1, 5, 30, 100});
        changes.any_range = has_more_ && changes.retention == 660 && index_ % 2 == 0;
        if (changes.any_range) changes.retention = forever;
        if (is_named_) changes.retention.reset();  // The model's tickets do not expire.
        return changes;
    }
    AttributeChanges some_steering() {
        const auto kind = random_.below(3);
        if (kind == 0) return {.max_in_flight = random_.pick({0, 0, 1, 7, 30})};
        if (kind == 1 && state_->format() >= successor_format && random_.below(3) == 0)
            return {.rate = 5'400, .burst = random_.pick({0, 1, 20})};
        if (kind == 1) return {.rate = random_.pick({0, 0, 700, 5'400, 72'000})};
        return {.pause = random_.pick<std::int64_t>({0, 0, 0, 1, 10, forever})};
    }
    Stamp some_past() {
        const auto most = random_.pick<std::uint64_t>({100, 5'000, 60'000, 200'000});
        const auto back = std::chrono::milliseconds(random_.below(most));
        return random_.below(2) == 0 ? now_ - back / 1000 * 1000 : now_ + 20ms - back;
    }
    std::int64_t some_timeout() { return random_.pick<std::int64_t>({0, 1, 10, 60}); }
    std::uint64_t some_handle() {
        if (handles_.empty() || random_.below(20) == 0) return random_.below(1000);
        return handles_[random_.below(handles_.size())];
    }
    std::vector<std::uint64_t> some_handles() {
        std::vector<std::uint64_t> handles(1 + random_.below(16));
        for (auto& handle : handles) handle = some_handle();
        return handles;
    }

    static Namespace space_for(std::string_view name) {
        return space_of(Namespace{1}, name == model_backlog ? Kind::subscription : Kind::queue);
    }
    Outcome ask(std::string_view name, const Question& question, Stamp now) {
        return state_->ask(Query{space_for(name), question}, now);
    }

    /// What it delivered, if anything.
    std::vector<Delivery> run(const Action& action) {
        if (has_quota_ && !bodies_of(action).empty()) compare_usage();
        const bool is_operators = std::holds_alternative<SetNamespace>(action);
        const auto caller = is_operators ? std::string_view(owner_caller()) : std::string_view();
        std::string bytes;
        const bool is_for_topic = std::holds_alternative<Publish>(action) ||
                                  std::holds_alternative<SetSubscription>(action);
        encode(Command{is_for_topic ? Namespace{1} : space_for(queue_of(action)), action, caller},
               bytes);
        ++index_;
        const auto outcome = apply(*state_, bytes, now_, index_);
        if (cut_) since_cut_.push_back({bytes, now_, index_});
        const auto expected = model_.apply(action, now_, LogIndex{index_}, outcome);
        note_handles(outcome);
        over_quota_ += refused(outcome) == Reason::queue_full ? 1 : 0;
        compare("reply", describe(outcome), describe(expected), action);
        compare_queue(queue_of(action), action);
        if (const auto* receive = std::get_if<Receive>(&action)) check_ready(*receive, outcome);
        const auto* received = outcome ? std::get_if<Received>(&*outcome) : nullptr;
        return received == nullptr ? std::vector<Delivery>{} : received->deliveries;
    }

    /// A poll is parked, or asks, by what `ready` says.
    void check_ready(const Receive& receive, const Outcome& outcome) {
        const auto queue = model_.queues().find(std::string(receive.queue));
        if (outcome || queue == model_.queues().end()) return;
        const bool is_empty = outcome.error().reason == Reason::no_message;
        if (is_empty && unseen_ && state_->ready(queue->second.id) > 0) unseen_->erase("withheld");
        const auto ready = state_->ready(queue->second.id, is_empty ? &receive : nullptr);
        if (is_empty != (ready == 0)) note("ready says something else than a receive", receive);
    }

    static Outcome apply(State& state, std::string_view bytes, Stamp now, std::uint64_t index) {
        const auto command = decode(bytes);
        REQUIRE(command);
        std::uint32_t slot = 0;
        return state.apply(*command, now, LogIndex{index}, slot);
    }

    void note_handles(const Outcome& outcome) {
        const auto* received = outcome ? std::get_if<Received>(&*outcome) : nullptr;
        if (received == nullptr) return;
        for (const auto& one : received->deliveries) handles_.push_back(one.handle.value);
        while (handles_.size() > recent_handles_max) handles_.pop_front();
    }

    void compare_ledger(const ModelQueue& queue, const Action& action) {
        if (queue.ledger.balance() != queue.present()) note("the model miscounts", action);
        if (state_->format() < ledger_format) return;
        auto all = state_->shard().ledgers(SIZE_MAX);
        for (auto& each : all) each.ledger.runs.clear();  // The model has no times of drops.
        const auto its = std::ranges::find(all, queue.name, &QueueLedger::queue);
        if (its == all.end() || its->ledger != queue.ledger || its->present != queue.present())
            note("the ledger differs", action);
    }

    void compare_queue(std::string_view name, const Action& action) {
        const auto found = model_.queues().find(std::string(name));
        // A create of what exists does not touch it, so that nothing that is due happens there.
        if (found == model_.queues().end() || std::holds_alternative<CreateQueue>(action)) return;
        if (std::holds_alternative<SetSubscription>(action)) return;  // See change_backlog.
        if (has_history_ && is_restoring(name)) return;
        auto queue = found->second;
        (void)queue.pass(now_);
        compare("ready", std::to_string(state_->ready(queue.id)), std::to_string(queue.ready()),
                action);
        compare_ledger(found->second, action);
        const auto results =
            is_named_ ? Question{ReadTicket{name, "friday"}} : Question{GetResults{name, ticket}};
        if (has_results_ && name != model_backlog)
            compare("results", describe(state_->ask(Query{Namespace{1}, results}, now_)),
                    describe(found->second.results()), action);
        for (const auto& job : queue.jobs)
            if (!state_->live(job.body.index)) note("a result is not live", action);
        // What comes back to this one may wait or go elsewhere, when its time has come.
        const bool may_leave = name == retried || has_results_ ||
                               std::ranges::any_of(queue.messages, &ModelMessage::is_superseded);
        const auto ahead = may_leave ? 0 : random_.below(20'000);
        const auto later = now_ + std::chrono::milliseconds(ahead);
        (void)queue.pass(later);
        compare("view", describe(ask(name, GetQueue{name}, later)), describe(queue.view(later)),
                action);
        if (random_.below(10) == 0) compare("peek", peek_all(name, later), peeked(queue), action);
        if (random_.below(10) == 0) {
            const auto some = some_message(queue);
            const PeekRewind look{name, some};
            const auto answer = ask(name, look, later);
            compare("peek rewind", describe(answer), describe(queue.peek_rewind(some, later)),
                    action);
            check_rewind_gap(queue, answer, action);
        }
        if (random_.below(10) == 0) {
            const auto id = some_message(queue);
            auto wanted = queue;
            std::erase_if(wanted.messages, [id](const ModelMessage& message) {
                return message.id != id || message.phase == ModelMessage::Phase::done;
            });
            compare("find", describe(ask(name, FindMessages{name, {id}}, later)), peeked(wanted),
                    action);
        }
        if (has_history_ && queue.has_format_20 && random_.below(4) == 0)
            compare_restore(queue, action);
        for (const auto& message : queue.messages) {
            if (!state_->live(message.body.index))
                note("a body that is wanted is not live", action);
            if (message.body.index < state_->first_live()) note("first_live too high", action);
        }
    }

    /// Mostly one that is there.
    MessageId some_message(const ModelQueue& queue) {
        if (queue.messages.empty() || random_.below(4) == 0)
            return MessageId{(7ULL << 53) | random_.below(2 * index_)};
        return queue.messages[random_.below(queue.messages.size())].id;
    }

    std::string peek_all(std::string_view name, Stamp now) {
        Peeked all;
        std::optional<std::uint64_t> from = 0;
        while (from) {
            const auto count = static_cast<std::uint32_t>(1 + random_.below(100));
            const auto page = ask(name, Peek{name, {}, *from, count}, now);
            const auto& peeked = std::get<Peeked>(*page);
            all.items.insert(all.items.end(), peeked.items.begin(), peeked.items.end());
            from = peeked.next;
        }
        return describe(all);
    }
    static std::string peeked(const ModelQueue& queue) {
        Peeked all;
        for (const auto& message : queue.messages) {
            Peeked::Item item{Sequence{message.sequence},
                              message.id,
                              message.body,
                              Phase::ready,
                              message.born,
                              {},
                              message.receives};
            if (message.phase == ModelMessage::Phase::leased) item.phase = Phase::in_flight;
            if (message.phase == ModelMessage::Phase::delayed) item.phase = Phase::delayed;
            if (item.phase != Phase::ready) item.until = message.until;
            if (message.phase == ModelMessage::Phase::done) {
                item.phase = Phase::deleted;
                item.until = std::max(message.born, message.deleted) +
                             std::chrono::seconds(queue.attributes.rewind);
            }
            if (!message.origin.empty())
                item.origin = std::make_shared<const Origin>(
                    Origin{message.origin, {}, message.tried, message.origin_reason});
            all.items.push_back(item);
        }
        return describe(all);
    }

    void compare(const char* what, const std::string& is, const std::string& should,
                 const Action& action) {
        if (unseen_)
            std::erase_if(*unseen_, [&is](const auto& text) { return is.find(text) != is.npos; });
        if (is == should) return;
        const auto same = std::ranges::mismatch(is, should).in1 - is.begin();
        const auto from = static_cast<std::size_t>(std::max<std::ptrdiff_t>(same - 100, 0));
        note(std::string(what) + "\n  is     " + is.substr(from, 300) + "\n  should " +
                 should.substr(from, 300),
             action);
    }
    void note(const std::string& what, const Action& action) {
        if (!difference_.empty()) return;
        std::ostringstream line;
        line << "at entry " << index_ << ", action " << action.index() << " on " << queue_of(action)
             << ": " << what;
        difference_ = line.str();
    }

    // A flush begins at some point, is taken in slices while commands go on, and ends. Then a new
    // state over its rows must be the state at the cut, and catch up by the commands since.
    void look_at_flush() {
        if (!cut_) {
            if (random_.below(40) == 0) begin_flush();
            return;
        }
        if (random_.below(4) == 0 && !state_->take_rows(1 + random_.below(60), taken_)) end_flush();
    }
    void complete_flush() {
        if (!cut_) begin_flush();
        while (state_->take_rows(60, taken_)) continue;
        end_flush();
    }
    void begin_flush() {
        cut_ = state_->hash();
        state_->begin_flush();
    }
    void end_flush() {
        rows_.write(taken_);
        taken_.clear();
        state_->end_flush();
        restart();
        cut_.reset();
        since_cut_.clear();
    }

    void restart() {
        auto options = options_;
        options.clean_blocks_max = random_.below(3);
        auto fresh = std::make_unique<State>(7, rows_, options);
        const auto loaded = fresh->load();
        if (!loaded) return note("load: " + loaded.error().message, Tick{});
        compare("hash at the cut", std::to_string(fresh->hash()), std::to_string(*cut_), Tick{});
        const auto audited = audit(7, rows_, options, [](LogIndex) { return true; });
        if (!audited) note("audit: " + audited.error().message, Tick{});
        for (const auto& entry : since_cut_) {
            (void)apply(*fresh, entry.bytes, entry.now, entry.index);
        }
        compare("hash after catching up", std::to_string(fresh->hash()),
                std::to_string(state_->hash()), Tick{});
        compare("counts", counts(*fresh), counts(*state_), Tick{});
        if (fresh->next_due() != state_->next_due()) note("next_due differs", Tick{});
        if (random_.below(2) == 0) state_ = std::move(fresh);
    }

    static std::string counts(const State& state) {
        const auto all = state.counts();
        std::string line;
        for (const auto count : {all.queues, all.ready, all.in_flight, all.delayed, all.rewindable,
                                 all.added_history, all.held_in_memory})
            line += ' ' + std::to_string(count);
        return line;
    }

    struct Entry {
        std::string bytes;
        Stamp now;
        std::uint64_t index;
    };

    Random random_;
    Options options_;
    Model model_;
    Order order_;
    bool has_sqs_;
    MapRows rows_;
    std::unique_ptr<State> state_;
    Stamp now_ = stamp_of(1'700'000'000'000);
    std::uint64_t index_ = 0;
    std::deque<std::uint64_t> handles_;
    std::optional<std::uint64_t> cut_;
    std::vector<Entry> since_cut_;
    std::vector<Row> taken_;
    std::string difference_;
    bool is_steered_ = false;
    bool has_more_ = false;  // than version 2 knows
    bool has_quota_ = false;
    bool has_results_ = false, is_named_ = false;
    bool has_history_ = false, has_trims_ = false, is_split_ = false;
    std::size_t collected_ = 0;
    std::set<std::string>* unseen_ = nullptr;
    int over_quota_ = 0;  // refused sends
    Stamp run_due_{};     // of the schedule
};

}  // namespace cmq::broker::test
