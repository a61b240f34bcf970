#include "engine/serve/consumers.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "api/liveness.h"
#include "base/hash.h"

namespace cmq::engine {
namespace {

constexpr std::size_t known_consumers_max = 20'000;  // of all queues
/// How long a consumer is listed after its last request, if it holds nothing.
constexpr std::chrono::minutes consumer_listed_for{5};

/// The permit lives only as long as the continuation.
std::optional<Receiver> receiver_of(const Waiter& waiter) {
    if (!waiter.done || !waiter.poll.permit) return std::nullopt;
    return waiter.poll.permit->receiver();
}

/// Leaves out the port: a worker may have many connections, or a new one for each request.
broker::ConsumerId consumer_id_of(const Receiver& who) {
    auto digest = xxh3(who.key, xxh3(who.address.substr(0, who.address.rfind(':'))));
    if (who.label) digest = xxh3(who.label->name, xxh3(who.label->program, digest));
    return static_cast<broker::ConsumerId>(digest) | 1U;
}

broker::ConsumerView consumer_view_of(const Receiver& who) {
    return {consumer_id_of(who), who.label ? *who.label : broker::ConsumerLabel{},
            std::string(who.address), std::string(who.key)};
}

}  // namespace

broker::ConsumerId ConsumerTable::note(const Waiter& waiter, Holding holding, Stamp now) {
    const auto who = receiver_of(waiter);
    if (!who) return 0;
    const auto id = consumer_id_of(*who);
    if (const auto found = known_.find({waiter.queue, id}); found != known_.end()) {
        found->second.view.address = who->address;
        found->second.worker = waiter.poll.worker;
    } else {
        make_room(waiter.queue);
        known_[{waiter.queue, id}] = {consumer_view_of(*who), waiter.poll.worker};
    }
    note(waiter.queue, id, holding, now);
    return id;
}

void ConsumerTable::note(broker::QueueId queue, broker::ConsumerId id, Holding holding, Stamp now) {
    const auto found = known_.find({queue, id});
    if (found == known_.end()) return;
    found->second.view.last_seen = now;
    if (holding != Holding::unchanged) found->second.may_hold = holding == Holding::begins;
}

void ConsumerTable::note_lease(const Waiter& waiter, broker::Handle handle) {
    if (waiter.poll.worker == broker::WorkerId{}) return;
    const auto who = receiver_of(waiter);
    const auto found = who ? known_.find({waiter.queue, consumer_id_of(*who)}) : known_.end();
    if (found != known_.end()) found->second.latest_lease = handle;
}

void ConsumerTable::note_check(broker::QueueId queue, std::span<const std::uint64_t> handles,
                               Stamp now) {
    const auto end = known_.upper_bound({queue, UINT32_MAX});
    for (auto at = known_.lower_bound({queue, 0}); at != end; ++at) {
        auto& known = at->second;
        if (known.latest_lease != broker::Handle{} &&
            std::ranges::find(handles, known.latest_lease.value) != handles.end())
            known.view.last_seen = now;
    }
}

void ConsumerTable::make_room(broker::QueueId queue) {
    const auto from = known_.lower_bound({queue, 0}), to = known_.upper_bound({queue, UINT32_MAX});
    if (std::cmp_greater_equal(std::distance(from, to), broker::queue_consumers_max))
        forget_half(from, to);
    if (known_.size() >= known_consumers_max) forget_half(known_.begin(), known_.end());
}

void ConsumerTable::forget_half(ByQueue::iterator from, ByQueue::iterator to) {
    std::vector<ByQueue::iterator> all;
    for (; from != to; ++from) all.push_back(from);
    const auto middle = all.begin() + std::ssize(all) / 2;
    std::ranges::nth_element(all, middle, {}, [](ByQueue::iterator one) {
        return std::pair(one->second.may_hold, one->second.view.last_seen);
    });
    for (auto at = all.begin(); at != middle; ++at) known_.erase(*at);
}

void ConsumerTable::name_holders(broker::Activity& activity) const {
    for (auto& lease : activity.leases) {
        const auto found = known_.find({broker::QueueId{lease.queue}, lease.consumer});
        if (found == known_.end()) continue;
        lease.program = found->second.view.label.program;
        lease.address = found->second.view.address;
    }
}

void ConsumerTable::name_holders(broker::QueueId queue, broker::Peeked& page) const {
    for (auto& item : page.items)
        if (const auto found = known_.find({queue, item.holder_id}); found != known_.end())
            item.holder = std::make_shared<const broker::ConsumerView>(found->second.view);
}

void ConsumerTable::complete(broker::QueueId queue, broker::ConsumerList& list,
                             const Waiting& waiting, Stamp now) const {
    std::map<broker::ConsumerId, broker::ConsumerView> views;
    const auto end = known_.upper_bound({queue, UINT32_MAX});
    for (auto at = known_.lower_bound({queue, 0}); at != end; ++at)
        if (now - at->second.view.last_seen < consumer_listed_for)
            views[at->first.second] = at->second.view;
    for (const auto& holder : std::exchange(list.consumers, {})) {
        if (const auto found = known_.find({queue, holder.id}); found != known_.end()) {
            views.try_emplace(holder.id, found->second.view).first->second.held = holder.held;
        } else {
            list.unattributed += holder.held;
        }
    }
    for (const auto& waiter : waiting.of(queue)) {
        const auto who = receiver_of(waiter);
        if (!who) continue;
        const auto id = consumer_id_of(*who);
        if (!views.contains(id) && views.size() == broker::queue_consumers_max) continue;
        auto& view = views[id];
        if (view.id == 0) view = consumer_view_of(*who);
        ++view.waiting;
        view.last_seen = now;
    }
    for (auto& [id, view] : views) list.consumers.push_back(std::move(view));
    std::ranges::stable_sort(list.consumers, std::greater{}, &broker::ConsumerView::held);
}

void ConsumerTable::mark_gone(broker::QueueId queue, broker::ConsumerList& list,
                              const WorkerTable& workers, Stamp now, Steady steady_now) const {
    for (auto& one : list.consumers) {
        const auto is_gone_at = [&one](Stamp time) {
            return broker::liveness_of(one, time) == broker::Liveness::gone;
        };
        if (!is_gone_at(now)) continue;
        // It has no receive waiting, so it is listed only because it is known.
        const auto worker = known_.at({queue, one.id}).worker;
        one.is_gone = one.held > 0 || is_gone_at(now - broker::worker_back_off_max) ||
                      !workers.may_back_off(queue, worker, steady_now);
    }
}

}  // namespace cmq::engine
