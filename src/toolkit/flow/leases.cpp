#include "flow/leases.h"

#include <algorithm>

#include "api/limits.h"
#include "base/signals.h"

namespace cmq::cmd {
namespace {

using std::chrono::seconds;

/// When a lease of this length is renewed: after a third.
std::chrono::milliseconds renewed_after(seconds length) {
    return std::chrono::milliseconds{length} / 3;
}

/// The length of a message's first lease. Times have whole seconds.
seconds length_of(const client::Message& message) {
    const auto length = message.next_visible - message.first_received;
    return std::max(seconds{1}, std::chrono::floor<seconds>(length));
}

}  // namespace

client::Options renewing(client::Options broker) {
    broker.deadline.reset();
    broker.retry_for.reset();
    broker.notices.reset();
    broker.answer_time = broker.patience = seconds{2};
    broker.on_clock_off = {};  // the command's own client says it
    return broker;
}

Leases::Leases(client::Client client, Scheduler& scheduler, std::string queue, seconds usual,
               OwnTimeout own)
    : client_(std::move(client)),
      scheduler_(scheduler),
      queue_(std::move(queue)),
      usual_(usual),
      own_(own) {
    const SignalsBlocked blocked;
    thread_ = scheduler_.start([this] { renew(); });
}

Leases::~Leases() {
    {
        const std::lock_guard lock(mutex_);
        is_over_ = true;
    }
    scheduler_.notify(changed_);
    thread_.reset();
}

/// Only a first receive tells how long its lease is. Others are renewed at once, to the usual
/// length.
void Leases::hold(const client::Message& message, Steady received) {
    const std::lock_guard lock(mutex_);
    if (message.receives == 1) {
        const auto length = length_of(message);
        held_[message.handle] = {length, received, received + renewed_after(length),
                                 scheduler_.wall()};
    } else {
        held_[message.handle] = {usual_, received, received, scheduler_.wall()};
    }
    auto& lease = held_[message.handle];
    if (own_ == OwnTimeout::kept) {
        lease.id = message.id;
        lease.copy = message.copy;
        lease.receives = message.receives;
        lease.age_at_end = message.next_visible - message.enqueued;
        // A renewal at once would race with a function that begins by setting its timeout.
        lease.due = std::max<Steady>(lease.due, received + renewed_after(seconds{1}));
    }
    if (lease.due < wakes_at_) scheduler_.notify(changed_);
}

/// If the broker does not show the message, the lease counts as ours. Times have whole seconds.
std::optional<seconds> Leases::own_timeout(client::Client& client, const std::string& handle) {
    std::unique_lock lock(mutex_);
    if (own_ == OwnTimeout::replaced || !held_.contains(handle)) return {};
    const auto before = held_.at(handle);
    lock.unlock();
    const auto page = client.find_messages(queue_, {&before.id, 1}, 0);
    lock.lock();
    if (!page || !held_.contains(handle)) return {};
    auto& lease = held_.at(handle);
    for (const auto& one : page->messages) {
        if (one.copy != lease.copy || one.receives != lease.receives || one.phase != "inflight")
            continue;
        if (!one.visible || lease.age_at_end != before.age_at_end) break;
        const auto age = *one.visible - one.enqueued;
        if (!lease.age_at_end) lease.age_at_end = age;
        if (std::chrono::abs(age - *lease.age_at_end) > seconds{1})
            return std::clamp(std::chrono::ceil<seconds>(*one.visible - client.broker_time()),
                              seconds{1}, seconds{broker::visibility_timeout.most});
    }
    return {};
}

void Leases::let_go(const std::string& handle) {
    const std::lock_guard lock(mutex_);
    held_.erase(handle);
}

std::size_t Leases::count() {
    const std::lock_guard lock(mutex_);
    return held_.size();
}

Leases::State Leases::state_of(const std::string& handle) {
    const std::lock_guard lock(mutex_);
    const auto found = held_.find(handle);
    if (found == held_.end()) return State::lapsed;
    const auto& lease = found->second;
    if (lease.is_settled) return State::ended_early;
    return is_in_time(lease) ? State::held : State::lapsed;
}

bool Leases::is_in_time(const Lease& lease) const {
    return scheduler_.steady() - lease.renewed < lease.length &&
           scheduler_.wall() - lease.renewed_on_wall < lease.length;
}

void Leases::renew() {
    std::unique_lock lock(mutex_);
    while (!is_over_) {
        const auto next =
            std::ranges::min_element(held_, {}, [](const auto& one) { return one.second.due; });
        wakes_at_ = next == held_.end() ? Steady::max() : next->second.due;
        if (wakes_at_ > scheduler_.steady()) {
            scheduler_.wait(changed_, lock, wakes_at_);
        } else {
            renew_one(lock, std::string(next->first));
        }
    }
}

void Leases::renew_one(std::unique_lock<std::mutex>& lock, const std::string& handle) {
    const auto length = std::max(held_.at(handle).length, usual_);
    lock.unlock();
    const auto left = own_timeout(client_, handle).value_or(seconds{0});
    lock.lock();
    if (!held_.contains(handle)) return;
    // The program's own timeout is replaced only when it would end during the run.
    if (auto& kept = held_.at(handle); left > seconds{2}) {
        kept.renewed = scheduler_.steady();
        kept.renewed_on_wall = scheduler_.wall();
        kept.due = kept.renewed + renewed_after(std::min(left, kept.length));
        return;
    }
    held_.at(handle).age_at_end.reset();
    lock.unlock();
    const auto asked = scheduler_.steady();
    const auto renewed = client_.change_visibility(queue_, handle, length);
    // This records the new age. Under a frozen clock, the time in the answer does not tell it.
    if (renewed) (void)own_timeout(client_, handle);
    lock.lock();
    const auto found = held_.find(handle);
    if (found == held_.end()) return;
    auto& lease = found->second;
    lease.due = asked + renewed_after(lease.length) / 4;
    if (renewed) {
        lease.length = length;
        lease.renewed = asked;
        lease.renewed_on_wall = scheduler_.wall();
        lease.due = asked + renewed_after(length);
    }
    if (renewed || renewed.error().code != Code::not_found) return;
    lease.is_settled = is_in_time(lease);
    lease.due = Steady::max();
}

}  // namespace cmq::cmd
