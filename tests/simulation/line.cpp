#include "tests/simulation/line.h"

#include <algorithm>

namespace cmq::simulation {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t groups = 8;
constexpr std::chrono::seconds hide{20}, retry_max{4};
/// Time in the cluster may be as much behind (shop.cpp).
constexpr std::chrono::seconds stamps_lag{14}, delay_min{15}, delay_max{27};
/// Younger messages are there, whatever the clocks said.
constexpr std::chrono::hours kept{90};

std::string text_of(Name name) {
    return std::to_string(name.producer) + '-' + std::to_string(name.sequence);
}

}  // namespace

Line::Line(Kind kind, std::uint64_t seed, Counter& counter)
    : kind_(std::move(kind)), chance_(seed), counter_(counter), groups_(groups) {}

void Line::wrong(const char* what, Name name) {
    if (!problem_) problem_ = kind_.queue + ": " + what + ": message " + text_of(name);
}

void Line::act() {
    if (!open_) return open();
    const auto chosen = draw(100);
    if (chosen < 33) return send();
    if (chosen < 53) return receive(kind_.queue);
    if (chosen < 75) return remove();
    if (chosen < 80) return remove_by_id();
    if (chosen < 84) return cancel();
    if (chosen < 90 && !kind_.keeps_order()) return postpone();
    if (chosen < 94 || kind_.keeps_order()) return release();
    draw(2) == 0 ? receive(kind_.dead_letters) : move_back();
}

void Line::open() {
    const auto opened = [this] { open_ = true; };
    if (kind_.keeps_order()) return create(kind_.queue, opened);
    create(kind_.dead_letters, [this, opened] { create(kind_.queue, opened); });
}

void Line::create(const std::string& queue, std::function<void()> next) {
    broker::CreateQueue create{queue, {}};
    auto& attributes = create.attributes;
    attributes.visibility_timeout = hide.count();
    if (kind_.keeps_order()) {
        attributes.fifo = true;
    } else if (queue == kind_.queue) {
        attributes.dead_letters = kind_.dead_letters;
        attributes.max_receives = 2;
        attributes.max_age = 300;
        if (kind_.has_sqs) attributes.sqs_redrive = true;
    }
    attributes.retry_delay = 1;
    attributes.max_retry_delay = retry_max.count();
    attributes.trace = true;
    counter_.call(
        Operation::create_queue, request_of(create),
        [next = std::move(next)](const broker::Answer& answer) {
            if (answer.outcome || answer.outcome.error().reason == broker::Reason::queue_exists)
                next();
        },
        [] {});
}

/// One after the other in each group: what is sent has its place behind what was acknowledged.
void Line::send() {
    const auto number = draw(groups_.size());
    auto& group = groups_[number];
    if (std::exchange(group.busy, true)) return;
    const Name name{static_cast<std::uint32_t>(number), group.messages.size()};
    const auto delay = kind_.keeps_order() || draw(3) > 0 ? 0s : draw_delay();
    group.messages.push_back({counter_.now(), counter_.now() + delay - stamps_lag});
    const auto body = text_of(name), of = std::to_string(number);
    broker::Send send{kind_.queue, delay.count(), {}, {body}};
    if (kind_.keeps_order()) send.properties.group = of;
    counter_.call(
        Operation::send, request_of(send),
        [this, name](const broker::Answer& answer) {
            groups_[name.producer].busy = false;
            if (is_unknown(answer)) return;
            find(name).acknowledged = answer.outcome.has_value();
            find(name).refused = !answer.outcome;
            if (!answer.outcome) return;
            find(name).id = std::get<broker::Sent>(*answer.outcome).first;
            unread_.push_back(name);
        },
        [this, name] { groups_[name.producer].busy = false; });
}

void Line::receive(const std::string& queue) {
    ++asking_;
    const auto count = static_cast<std::uint32_t>(1 + draw(8));
    const broker::Receive command{queue, count, 0, kind_.has_sqs};
    const auto* caller = kind_.has_sqs ? "SQS" : "a consumer";  // for Tracks::verdict
    counter_.call(
        Operation::receive,
        engine::request_of({broker::Namespace{1}, command, caller}, std::chrono::seconds{draw(2)}),
        [this, queue, asked = counter_.now()](const broker::Answer& answer) {
            --asking_;
            take(answer, queue, asked);
        },
        [this] { --asking_; });
}

void Line::take(const broker::Answer& answer, const std::string& queue, Moment asked) {
    if (!answer.outcome) return;
    last_came_ = counter_.now();
    const auto& deliveries = std::get<broker::Received>(*answer.outcome).deliveries;
    std::vector<Name> together;
    for (std::size_t at = 0; at < deliveries.size(); ++at) {
        const std::string text(answer.bodies[at].text);
        const auto dash = text.find('-');
        const Name name{static_cast<std::uint32_t>(std::strtoul(text.c_str(), nullptr, 10)),
                        dash == text.npos ? 0 : std::stoull(text.substr(dash + 1))};
        const bool is_ours = text_of(name) == text && name.producer < groups_.size() &&
                             name.sequence < groups_[name.producer].messages.size();
        if (!is_ours) return wrong("invented", name);
        judge(name, together, asked);
        together.push_back(name);
        leases_.push_back({name, queue, deliveries[at].handle.value});
    }
}

bool Line::is_settled(const Message& message) const {
    return !message.acknowledged || message.deletes > 0 || counter_.now() - message.sent > kept;
}

void Line::judge(Name name, const std::vector<Name>& together, Moment asked) {
    if (find(name).refused) wrong("refused, yet there", name);
    if (find(name).deleted && asked > find(name).seen_until) wrong("deleted, yet there", name);
    if (counter_.now() < find(name).not_before) wrong("comes before its time", name);
    if (!kind_.keeps_order()) return;
    auto& [messages, settled, busy] = groups_[name.producer];
    while (settled < name.sequence && messages[settled].deleted) ++settled;
    for (auto before = settled; before < name.sequence; ++before)
        if (!is_settled(messages[before]) &&
            !std::ranges::count(together, Name{name.producer, before}))
            return wrong("comes before another of its group is over", name);
}

std::optional<Line::Lease> Line::draw_lease() {
    if (leases_.empty()) return {};
    std::swap(leases_[draw(leases_.size())], leases_.back());
    auto lease = std::move(leases_.back());
    leases_.pop_back();
    return lease;
}

void Line::remove() {
    const auto lease = draw_lease();
    if (!lease) return;
    ++find(lease->name).deletes;
    counter_.call(
        Operation::remove, request_of(broker::DeleteMessages{lease->queue, {lease->handle}}),
        [this, name = lease->name](const broker::Answer& answer) {
            if (is_unknown(answer)) return;
            ended(name,
                  answer.outcome && std::get<broker::Deleted>(*answer.outcome).failed.empty());
        },
        [] {});
}

/// One of the latest of a group, whatever has become of it: looks it up, then deletes it.
void Line::remove_by_id() {
    constexpr std::size_t latest = 4;
    const auto number = draw(groups_.size());
    const auto sent = groups_[number].messages.size();
    if (sent == 0) return;
    const Name name{static_cast<std::uint32_t>(number), sent - 1 - draw(std::min(sent, latest))};
    if (!find(name).acknowledged) return;
    const auto queue = std::make_shared<std::string>(
        kind_.keeps_order() || draw(4) > 0 ? kind_.queue : kind_.dead_letters);
    const broker::Query query{broker::Namespace{1}, broker::FindMessages{*queue, {find(name).id}}};
    counter_.call(
        Operation::remove_by_id, engine::Look{query, queue},
        [this, name, queue, was_deleted = find(name).deleted](const broker::Answer& answer) {
            if (!answer.outcome) return;
            for (const auto& item : std::get<broker::Peeked>(*answer.outcome).items) {
                if (item.id != find(name).id) wrong("another was found by its id", name);
                if (was_deleted) wrong("deleted, yet there", name);
                remove_found(name, *queue, {item.sequence, item.id});
            }
        },
        [] {});
}

void Line::remove_found(Name name, const std::string& queue, broker::Selected found) {
    ++find(name).deletes;
    counter_.call(
        Operation::remove_by_id, request_of(broker::DeleteSelected{queue, {found}}),
        [this, name](const broker::Answer& answer) {
            if (is_unknown(answer)) return;
            const bool done = answer.outcome && std::get<broker::Moved>(*answer.outcome).count > 0;
            ended(name, done);
            if (done) find(name).seen_until = counter_.now();
        },
        [] {});
}

void Line::ended(Name name, bool done) {
    auto& message = find(name);
    if (done && message.deleted) wrong("deleted twice", name);
    message.deleted |= done;
    if (!done) --message.deletes;
}

std::chrono::seconds Line::draw_delay() {
    return delay_min +
           std::chrono::seconds{draw(static_cast<std::uint64_t>((delay_max - delay_min).count()))};
}

std::optional<Name> Line::draw_unread() {
    if (unread_.empty()) return {};
    std::swap(unread_[draw(unread_.size())], unread_.back());
    const auto name = unread_.back();
    unread_.pop_back();
    return name;
}

/// One of the latest that is not due yet.
std::optional<Name> Line::draw_delayed() {
    constexpr std::size_t looks = 64;
    for (std::size_t at = unread_.size(); at > 0 && unread_.size() - at < looks; --at) {
        const auto name = unread_[at - 1];
        if (find(name).not_before <= counter_.now()) continue;
        unread_.erase(unread_.begin() + static_cast<std::ptrdiff_t>(at - 1));
        return name;
    }
    return {};
}

void Line::cancel() {
    const auto name = draw_unread();
    if (!name) return;
    ++find(*name).deletes;
    counter_.call(
        Operation::cancel, request_of(broker::CancelMessage{kind_.queue, find(*name).id, {}}),
        [this, name = *name](const broker::Answer& answer) {
            if (!is_unknown(answer)) ended(name, answer.outcome.has_value());
        },
        [] {});
}

/// Until it is known to have another time it may come at any.
void Line::postpone() {
    const auto name = draw_delayed();
    if (!name) return;
    const auto delay = draw_delay();
    const auto not_before = counter_.now() + delay - stamps_lag;
    find(*name).not_before = {};
    counter_.call(
        Operation::postpone,
        request_of(broker::CancelMessage{kind_.queue, find(*name).id, delay.count()}),
        [this, name = *name, not_before](const broker::Answer& answer) {
            if (!answer.outcome) return;
            find(name).not_before = not_before;
            unread_.push_back(name);
        },
        [] {});
}

void Line::release() {
    const auto lease = draw_lease();
    if (!lease) return;
    broker::ChangeVisibility change{lease->queue, lease->handle, 0};
    if (draw(2) == 0) change.delay = static_cast<std::int64_t>(draw(3));
    if (draw(3) == 0) {
        change.reason = "exit status 3";
        change.dead_letter = !kind_.keeps_order() && lease->queue == kind_.queue && draw(2) == 0;
    }
    counter_.call(
        Operation::release, request_of(change), [](const broker::Answer&) {}, [] {});
}

void Line::move_back() {
    counter_.call(
        Operation::move_back, request_of(broker::MoveMessages{kind_.dead_letters, {}, 0, 16}),
        [](const broker::Answer&) {}, [] {});
}

bool Line::drain() {
    if (!open_) return true;
    if (!std::exchange(draining_, true)) last_came_ = counter_.now();
    if (!leases_.empty()) {
        remove();
    } else if (asking_ == 0) {
        if (counter_.now() - last_came_ > 2 * (hide + retry_max + delay_max)) return true;
        receive(kind_.queue);
        if (!kind_.keeps_order()) receive(kind_.dead_letters);
    }
    return false;
}

std::vector<broker::MessageId> Line::ended() const {
    std::vector<broker::MessageId> ids;
    for (const auto& group : groups_)
        for (const auto& message : group.messages)
            if (message.deleted && message.id != broker::MessageId{}) ids.push_back(message.id);
    return ids;
}

std::optional<std::string> Line::verdict(bool drained) const {
    if (problem_ || !drained) return problem_;
    for (std::uint32_t number = 0; number < groups_.size(); ++number) {
        const auto& messages = groups_[number].messages;
        for (std::size_t at = 0; at < messages.size(); ++at)
            if (!is_settled(messages[at]))
                return kind_.queue + ": lost: message " + text_of({number, at});
    }
    return {};
}

}  // namespace cmq::simulation
