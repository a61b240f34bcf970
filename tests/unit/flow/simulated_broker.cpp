#include "tests/unit/flow/simulated_broker.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <memory>
#include <nlohmann/json.hpp>
#include <numeric>
#include <optional>
#include <utility>

#include "client/session.h"
#include "protocol/http_actions.h"

namespace cmq::flow_test {
namespace {

using namespace std::chrono_literals;
using Json = nlohmann::json;

/// The values of `name`, and of name.0, name.1 ...
std::vector<std::string> values_of(const auth::Parameters& parameters, const std::string& name) {
    std::vector<std::string> values;
    for (const auto& [key, value] : parameters)
        if (key == name || key.starts_with(name + '.')) values.push_back(value);
    return values;
}

std::string value_of(const auth::Parameters& parameters, const std::string& name) {
    const auto values = values_of(parameters, name);
    return values.empty() ? std::string() : values.front();
}

template <class Number>
Number number_of(const auth::Parameters& parameters, const std::string& name) {
    return static_cast<Number>(std::stoull('0' + value_of(parameters, name)));
}

std::int64_t seconds_of(Stamp time) { return milliseconds_of(time) / 1'000; }

std::string done(Json fields = Json::object()) {
    fields["code"] = 0;
    fields["message"] = "";
    return fields.dump();
}

Json with_outcome(Json fields, const broker::LeaseOutcome& lease) {
    fields.update({{"outcome", lease.outcome},
                   {"retryDelaySeconds", lease.delay},
                   {"deadLetterQueueName", lease.dead_letters},
                   {"leaseEndedBy", lease.ended_by}});
    return fields;
}

constexpr std::string_view no_message = R"j({"code":7000,"message":"(10200)"})j",
                           bad_handle = R"j({"code":4430,"message":"(10260)"})j",
                           queue_full = R"j({"code":4410,"message":"(10240)"})j",
                           throttled = R"j({"code":4420,"message":"(10250)"})j",
                           dedup_id_used = R"j({"code":4460,"message":"(11050)"})j",
                           out_of_turn = R"j({"code":4000,"message":"(10350)parameter follows "})j",
                           too_large = R"j({"code":4400,"message":"(10230)"})j";

tl::unexpected<Error> no_connection() { return fail(Code::unreachable, "connection refused"); }
tl::unexpected<Error> no_answer() { return fail(Code::unknown_outcome, "connection closed"); }

}  // namespace

Bodies numbered_bodies(std::uint32_t count, std::uint32_t groups) {
    Bodies bodies;
    for (std::uint32_t at = 0; at < count; ++at)
        bodies.push_back(static_cast<char>('a' + at % groups) + std::to_string(at));
    return bodies;
}

std::map<std::string, Bodies> by_group(const Bodies& bodies) {
    std::map<std::string, Bodies> groups;
    std::set<std::string> seen;
    for (const auto& body : bodies)
        if (seen.insert(body).second) groups[group_of(body)].push_back(body);
    return groups;
}

Bodies sorted(Bodies bodies) {
    std::sort(bodies.begin(), bodies.end());
    return bodies;
}

/// Calls arrive in their order, while the caller does something else.
class SimulatedBroker::Stream final : public client::Pipeline {
public:
    Stream(SimulatedBroker& to, Steady deadline) : broker_(to), deadline_(deadline) {}

    void ask(const client::Call& call) override {
        const auto answer = answers_.emplace_back(std::make_shared<Answer>());
        rounds_.push_back(broker_.round_trips + 1);
        arrives_ = std::max(arrives_, broker_.time_.steady() + broker_.latency());
        broker_.time_.at(arrives_, [&to = broker_, call, answer] {
            if (to.is_down() && to.is_silent)
                return to.time_.after(20s, [answer] { answer->emplace(no_answer()); });
            if (to.is_down()) return void(answer->emplace(no_connection()));
            const auto failovers = to.failovers_;
            const auto text = to.serve(call.action, call.parameters);
            to.time_.after(to.latency(), [&to, answer, failovers, text] {
                answer->emplace(to.failovers_ == failovers ? Result<std::string>(text)
                                                           : Result<std::string>(no_answer()));
            });
        });
    }

    Result<std::string> next(const std::function<bool()>& gives_up) override {
        const auto answer = answers_.front();
        answers_.pop_front();
        broker_.round_trips = std::max(broker_.round_trips, rounds_.front());
        rounds_.pop_front();
        broker_.time_.await([&] { return answer->has_value() || (gives_up && gives_up()); },
                            deadline_);
        return answer->value_or(no_answer());
    }

private:
    using Answer = std::optional<Result<std::string>>;

    SimulatedBroker& broker_;
    const Steady deadline_;
    std::deque<std::shared_ptr<Answer>> answers_;
    std::deque<std::size_t> rounds_;  // of each answer
    Steady arrives_{};                // the latest call
};

/// Repeats requests by the rules in client/session.h.
class SimulatedBroker::Link final : public client::Session {
public:
    Link(SimulatedBroker& to, client::Options options)
        : broker_(to), time_(to.time_), options_(std::move(options)) {}

    Result<std::string> call(std::string_view action, const auth::Parameters& parameters,
                             Repeat repeat) override {
        const auto end = time_.steady() + options_.patience;
        for (bool is_lost = false;; time_.pass(100ms)) {
            auto answer = exchange([&] { return broker_.serve(action, parameters); });
            if (action == "BatchDeleteMessage" && std::exchange(broker_.loses_next_delete, false))
                answer = no_answer();
            if (answer == throttled) continue;
            if (answer) return answer;
            is_lost = is_lost || answer.error().code == Code::unknown_outcome;
            const bool is_over = is_abandoned_ || (!on_retry && time_.steady() >= end);
            if ((is_lost && repeat == Repeat::never) || is_over)
                return is_lost ? no_answer() : no_connection();
            if (on_retry) on_retry(answer.error());
        }
    }

    Result<std::string> put(const client::Call& sent) override {
        if (sent.lost)
            std::ranges::copy(values_of(sent.parameters, "msgBody"),
                              std::back_inserter(broker_.sent_as_lost));
        return Session::put(sent);
    }

    Result<std::string> settle(std::string_view action,
                               const auth::Parameters& parameters) override {
        return call(action, parameters, Repeat::never);
    }

    Result<std::string> receive(std::string_view action, const auth::Parameters& parameters,
                                std::optional<std::chrono::milliseconds> wait) override {
        const auto end = time_.steady() + wait.value_or(0ms);
        const auto is_cut = [this, cancels = cancels_, failovers = broker_.failovers_] {
            return cancels_ != cancels || broker_.failovers_ != failovers;
        };
        const auto poll = [&]() -> Result<std::string> {
            while (true) {
                auto answer = broker_.serve(action, parameters);
                if (answer != no_message || time_.steady() >= end) return answer;
                const auto changes = broker_.changes_;
                const auto due = broker_.state_.state->next_due().value_or(time_.wall() + 1h);
                time_.await([&] { return broker_.changes_ != changes || is_cut(); },
                            std::min<Steady>(end, time_.steady() + (due - time_.wall())));
                if (is_cut()) return no_answer();
            }
        };
        return exchange(poll, is_cut);
    }

    Result<std::unique_ptr<client::Pipeline>> pipeline(client::Calls calls) const override {
        const auto deadline = calls == client::Calls::usual ? options_.deadline : std::nullopt;
        return std::unique_ptr<client::Pipeline>(
            std::make_unique<Stream>(broker_, deadline.value_or(Steady::max())));
    }
    void set_deadline(Steady) override {}
    Status ready() override { return broker_.is_down() ? Status(no_connection()) : Status(); }
    Result<broker::FormatVersion> format() override { return broker::latest_format; }
    Stamp broker_time() const override { return time_.wall(); }
    void cancel() override { ++cancels_; }
    void abandon() override { is_abandoned_ = true; }

private:
    Result<std::string> exchange(const std::function<Result<std::string>()>& serve,
                                 const std::function<bool()>& is_cut = {}) {
        if (is_abandoned_) return no_connection();
        ++broker_.round_trips;
        time_.pass(broker_.latency());
        if (broker_.is_down() && broker_.is_silent) {
            const bool hangs_up = time_.await([&] { return is_abandoned_ || (is_cut && is_cut()); },
                                              time_.steady() + options_.answer_time);
            if (hangs_up) time_.pass(1s);
            return no_answer();
        }
        if (broker_.is_down()) return no_connection();
        const auto failovers = broker_.failovers_;
        auto answer = serve();
        time_.pass(broker_.latency());
        if (broker_.failovers_ != failovers) return no_answer();
        return answer;
    }

    SimulatedBroker& broker_;
    VirtualTime& time_;
    const client::Options options_;
    std::uint64_t cancels_ = 0;
    bool is_abandoned_ = false;
};

SimulatedBroker::SimulatedBroker(VirtualTime& time, const broker::AttributeChanges& attributes)
    : time_(time) {
    CMQ_CHECK(state_.apply(broker::RaiseFormat{broker::latest_format, {}}).has_value());
    CMQ_CHECK(state_.apply(broker::CreateQueue{"dead", {}}).has_value());
    CMQ_CHECK(state_.create(attributes).has_value());
}

client::Client SimulatedBroker::connect(client::Options options) {
    return client::Client(std::make_unique<Link>(*this, std::move(options)));
}

void SimulatedBroker::put(const Bodies& bodies, std::chrono::seconds delay,
                          std::uint32_t priority) {
    const bool is_fifo = view().attributes.fifo;
    for (const auto& body : bodies)
        serve("SendMessage", {{"msgBody", body},
                              {"msgGroup", is_fifo ? group_of(body) : ""},
                              {"msgPriority", std::to_string(priority)},
                              {"delaySeconds", std::to_string(delay.count())}});
}

void SimulatedBroker::fail_over(Duration outage) {
    ++failovers_;
    down_until_ = std::max(down_until_, time_.steady() + outage);
}

void SimulatedBroker::fail_over_after(std::string action, Duration outage) {
    planned_[std::move(action)] = outage;
}

broker::test::Broker& SimulatedBroker::state() {
    catch_up();
    return state_;
}

broker::QueueView SimulatedBroker::view() {
    catch_up();
    return state_.view();
}

Bodies SimulatedBroker::dead_letters() {
    catch_up();
    Bodies found;
    for (std::optional<std::uint64_t> from = 0; from;) {
        const broker::Peek question{"dead", std::nullopt, *from, 100, false};
        const auto page = std::get<broker::Peeked>(
            *state_.state->ask(broker::Query{state_.space, question}, state_.now));
        for (const auto& one : page.items)
            found.push_back(contents_.at(one.id.value).first + ": " + one.origin->reason);
        from = page.next;
    }
    return found;
}

void SimulatedBroker::set(const broker::AttributeChanges& attributes) {
    CMQ_CHECK(state_.set(attributes).has_value());
}

void SimulatedBroker::extend(const std::string& handle, int seconds) {
    serve("ChangeMessageVisibility",
          {{"receiptHandle", handle}, {"visibilityTimeout", std::to_string(seconds)}});
}

void SimulatedBroker::release(const std::string& handle, int delay_seconds) {
    serve("ChangeMessageVisibility", {{"receiptHandle", handle},
                                      {"visibilityTimeout", "0"},
                                      {"delaySeconds", std::to_string(delay_seconds)}});
}

void SimulatedBroker::rewind() {
    catch_up();
    ++changes_;
    CMQ_CHECK(state_.apply(broker::RestoreMessages{"q", broker::PeekRewind::oldest}).has_value());
}

bool SimulatedBroker::cancel_running(const std::string& body) {
    catch_up();
    ++changes_;
    const auto has_body = [&body](const auto& one) { return one.second.first == body; };
    const auto id = std::ranges::find_if(contents_, has_body)->first;
    if (!state_.apply(broker::CancelMessage{"q", {id}, {}, true})) return false;
    for (auto& [handle, lease] : leases_) lease.is_settled |= lease.body == body;
    return true;
}

bool SimulatedBroker::is_leased(const std::string& handle) const {
    return time_.wall() < leases_.at(std::stoull(handle)).end;
}

std::vector<std::pair<std::string, Stamp>> SimulatedBroker::lapses() const {
    std::vector<std::pair<std::string, Stamp>> all;
    for (const auto& [handle, lease] : leases_)
        if (!lease.is_settled && lease.end <= time_.wall()) all.emplace_back(lease.body, lease.end);
    return all;
}

Duration SimulatedBroker::latency() { return time_.up_to(time_.one_in(20) ? 50ms : 3ms); }

void SimulatedBroker::catch_up() {
    state_.now = time_.wall();
    state_.settle();
}

std::string SimulatedBroker::serve(std::string_view action, const auth::Parameters& parameters) {
    catch_up();
    if (const auto plan = planned_.find(action); plan != planned_.end())
        fail_over(planned_.extract(plan).mapped());
    auto answer = carry_out(action, parameters);
    auto& line = history_.emplace_back(std::to_string(time_.elapsed() / 1ms) + " ms ");
    line += action;
    for (const auto& [name, value] : parameters)
        line.append(" ").append(name).append("=").append(value);
    line.append(": ").append(answer, 0, 300).append("\n");
    if (history_.size() > 40) history_.pop_front();
    return answer;
}

std::string SimulatedBroker::history() const {
    return std::accumulate(history_.begin(), history_.end(), std::string());
}

std::string SimulatedBroker::carry_out(std::string_view action,
                                       const auth::Parameters& parameters) {
    if (action == "BatchReceiveMessage") return receive(parameters);
    if (action == "ListTickets" || !value_of(parameters, "ticket").empty())
        return serve_ticket(action, parameters);
    if (action == "GetQueueAttributes") return describe();
    if (action == "CheckCancelled") return check_cancelled(parameters);
    if (action == "PeekMessage") return peek(parameters);
    if (action == "FindMessages") return peek({{"numOfMsg", "100"}});  // consumers pick theirs
    if (action == "ListConsumers") {
        auto healthy = Json::array();
        if (has_healthy_peer) healthy.push_back({{"workerId", "2"}, {"busy", true}});
        return done({{"consumerList", Json::array()},
                     {"unattributedMsgNum", 0},
                     {"healthyWorkerList", healthy}});
    }
    ++changes_;
    if (action == "BatchDeleteMessage") return remove(parameters);
    if (action == "ChangeMessageVisibility") return change_visibility(parameters);
    CMQ_CHECK(action.ends_with("SendMessage"));
    auto outcomes = Json::array();
    for (const auto& entry : values_of(parameters, "entry"))
        outcomes.push_back(Json::parse(send(protocol::parse_form(entry).value())));
    return outcomes.empty() ? send(parameters) : done({{"entryList", outcomes}});
}

std::string SimulatedBroker::send(const auth::Parameters& parameters) {
    if (throttles_send()) return std::string(throttled);
    const auto bodies = values_of(parameters, "msgBody");
    const auto dedup_id = value_of(parameters, "dedupId"), group = value_of(parameters, "msgGroup");
    broker::Send command{"q",
                         number_of<std::int64_t>(parameters, "delaySeconds"),
                         dedup_id,
                         {bodies.begin(), bodies.end()}};
    command.properties.group = group;
    command.properties.priority = number_of<std::uint8_t>(parameters, "msgPriority");
    const auto follows = values_of(parameters, "follows");
    command.follows = {follows.begin(), follows.end()};
    const auto other_group = values_of(parameters, "followsGroup");
    if (!other_group.empty()) command.follows_group = other_group.front();
    const auto link_id = value_of(parameters, "linkId");
    command.link_id = link_id;
    const auto outcome = state_.apply(command);
    if (!outcome) {
        if (outcome.error().field == broker::follows_field) return std::string(out_of_turn);
        if (outcome.error().reason == broker::Reason::queue_full) return std::string(queue_full);
        if (outcome.error().reason == broker::Reason::dedup_id_used)
            return std::string(dedup_id_used);
        CMQ_CHECK(outcome.error().reason == broker::Reason::body_too_large);
        return std::string(too_large);
    }
    const auto& sent = std::get<broker::Sent>(*outcome);
    auto ids = Json::array();
    for (std::size_t at = 0; at < bodies.size(); ++at) {
        ids.push_back({{"msgId", std::to_string(sent.first.value + at)}});
        contents_[sent.first.value + at] = {bodies[at], group};
        if (!sent.duplicate) stored.push_back(bodies[at]);
    }
    return done({{"msgList", ids}});
}

std::string SimulatedBroker::receive(const auth::Parameters& parameters) {
    auto messages = Json::array();
    for (const auto& one : state_.take(number_of<std::uint32_t>(parameters, "numOfMsg"))) {
        const auto& [body, group] = contents_.at(one.id.value);
        leases_[one.handle.value] = {body, one.next_visible};
        auto& message = messages.emplace_back();
        message["msgId"] = std::to_string(one.id.value);
        message["msgBody"] = body;
        message["msgGroup"] = group;
        message["enqueueTime"] = seconds_of(one.enqueued);
        message["dequeueCount"] = one.receives;
        message["receiptHandle"] = std::to_string(one.handle.value);
        message["nextVisibleTime"] = seconds_of(one.next_visible);
        message["firstDequeueTime"] = seconds_of(one.first_received);
        message["redelivered"] = one.attempt.is_redelivery;
        message["lastAttempt"] = one.attempt.is_last;
        message["followsTimeout"] = one.attempt.follows_timeout;
        message["rewoundDequeueCount"] = one.attempt.rewound_receives;
        message["sequence"] = one.sequence.value();
    }
    return messages.empty() ? std::string(no_message) : done({{"msgInfoList", messages}});
}

std::string SimulatedBroker::remove(const auth::Parameters& parameters) {
    auto errors = Json::array();
    for (const auto& handle : values_of(parameters, "receiptHandle")) {
        const std::uint64_t number = std::stoull(handle);
        const auto reply = std::get<broker::Deleted>(*state_.remove({number}));
        if (reply.failed.empty()) {
            leases_.at(number).is_settled = true;
            on_delete(deleted.emplace_back(leases_.at(number).body));
        } else {
            errors.emplace_back(with_outcome(Json::parse(bad_handle),
                                             reply.outcomes.at(0)))["receiptHandle"] = handle;
        }
    }
    Json answer{{"code", errors.empty() ? 0 : 6010}, {"message", ""}};
    if (!errors.empty()) answer["errorList"] = errors;
    if (const auto count = value_of(parameters, "nextNumOfMsg"); !count.empty()) {
        answer["next"] = Json::parse(receive({{"numOfMsg", count}}));
        received_with_deletes += answer["next"].value("msgInfoList", Json::array()).size();
        if (!answer["next"].contains("msgInfoList")) ++empty_receives_with_deletes;
    }
    return answer.dump();
}

std::string SimulatedBroker::change_visibility(const auth::Parameters& parameters) {
    const auto handle = number_of<std::uint64_t>(parameters, "receiptHandle");
    const auto timeout = number_of<std::int64_t>(parameters, "visibilityTimeout");
    const auto reason = value_of(parameters, "reason");
    broker::ChangeVisibility change{"q", handle, timeout};
    if (!value_of(parameters, "delaySeconds").empty())
        change.delay = number_of<std::int64_t>(parameters, "delaySeconds");
    change.reason = reason;
    change.dead_letter = value_of(parameters, "deadLetter") == "true";
    const auto outcome = value_of(parameters, "uncounted") == "true"
                             ? state_.apply(broker::Unreceive{"q", {handle}})
                             : state_.apply(change);
    if (!outcome) return std::string(bad_handle);
    leases_.at(handle).is_settled = timeout == 0;
    const auto end = leases_.at(handle).end = state_.now + std::chrono::seconds{timeout};
    return done(with_outcome({{"nextVisibleTime", seconds_of(end)}},
                             std::get<broker::VisibilityChanged>(*outcome).lease));
}

std::string SimulatedBroker::peek(const auth::Parameters& parameters) {
    const auto phase = value_of(parameters, "phase") == "ready"
                           ? std::optional(broker::Phase::ready)
                           : std::nullopt;
    const broker::Peek question{"q", phase, number_of<std::uint64_t>(parameters, "startSequence"),
                                number_of<std::uint32_t>(parameters, "numOfMsg"), false};
    const auto page = std::get<broker::Peeked>(
        *state_.state->ask(broker::Query{state_.space, question}, state_.now));
    auto messages = Json::array();
    for (const auto& one : page.items) {
        auto& message = messages.emplace_back();
        message["msgId"] = std::to_string(one.id.value);
        message["msgBody"] = contents_.at(one.id.value).first;
        message["msgGroup"] = contents_.at(one.id.value).second;
        message["enqueueTime"] = seconds_of(one.enqueued);
        message["dequeueCount"] = one.receives;
        message["sequence"] = one.sequence.value;
        message["blocked"] = one.is_blocked;
        message["phase"] = one.phase == broker::Phase::in_flight ? "inflight" : "ready";
    }
    Json fields{{"msgInfoList", messages}};
    if (page.next) fields["nextSequence"] = *page.next;
    return done(std::move(fields));
}

/// Inputs and outputs of jobs come back empty.
std::string SimulatedBroker::serve_ticket(std::string_view action, auth::Parameters parameters) {
    parameters.emplace_back("Action", action);
    const auto form = protocol::to_form(parameters);
    auto asked = protocol::parse({"POST", "/v2/index.php", {}, {}, form, nullptr, false}).value();
    auto call = protocol::decode(asked, state_.space).value();
    auto* command = std::get_if<broker::Command>(&call.what);
    broker::Answer answer{command
                              ? state_.apply(command->action)
                              : state_.state->ask(std::get<broker::Query>(call.what), state_.now),
                          {}};
    answer.bodies.resize(2 * broker::result_page_max, {std::make_shared<const std::string>(), {}});
    return protocol::encode(asked, answer, {});
}

std::string SimulatedBroker::check_cancelled(const auth::Parameters& parameters) {
    broker::CheckCancelled question{"q"};
    for (const auto& handle : values_of(parameters, "receiptHandle"))
        question.handles.push_back(std::stoull(handle));
    for (const auto& id : values_of(parameters, "msgId")) question.ids.push_back(std::stoull(id));
    const auto answer = state_.state->ask(broker::Query{state_.space, question}, state_.now);
    return done({{"cancelledHandleList", std::get<broker::CancelledHandles>(*answer).handles}});
}

std::string SimulatedBroker::describe() {
    const auto queue = state_.view();
    const auto& attributes = queue.attributes;
    return done({{"queueId", "queue-1"},
                 {"queueName", queue.name},
                 {"visibilityTimeout", attributes.visibility_timeout},
                 {"pollingWaitSeconds", attributes.polling_wait},
                 {"msgRetentionSeconds", attributes.retention},
                 {"rewindSeconds", attributes.rewind},
                 {"maxMsgSize", attributes.max_message_bytes},
                 {"maxMsgHeapNum", attributes.max_messages},
                 {"fifo", attributes.fifo},
                 {"priorities", attributes.priorities},
                 {"results", attributes.results},
                 {"sentMsgNum", queue.sent.value()},
                 {"createTime", seconds_of(queue.created)},
                 {"lastModifyTime", seconds_of(queue.modified)},
                 {"minMsgTime", seconds_of(queue.oldest)},
                 {"activeMsgNum", queue.ready},
                 {"inactiveMsgNum", queue.in_flight},
                 {"delayMsgNum", queue.delayed},
                 {"retryMsgNum", queue.retrying.value_or(0)},
                 {"allGroupsBlocked", queue.is_blocked.value_or(false)},
                 {"retryDelaySeconds", attributes.retry_delay},
                 {"maxRetryDelaySeconds", attributes.max_retry_delay},
                 {"maxReceiveCount", attributes.max_receives},
                 {"deadLetterPolicy", {{"deadLetterQueueName", attributes.dead_letters}}},
                 {"rewindMsgNum", queue.rewindable}});
}

}  // namespace cmq::flow_test
