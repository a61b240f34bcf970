#include "engine/serve/workers.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "broker/shards/shard_view.h"

namespace cmq::engine {
namespace {

constexpr std::chrono::seconds worker_gap_max{2};  // between two requests of one that holds nothing
/// A worker that has neither begun nor ended a job for this long may hang, so nobody waits for it.
constexpr std::chrono::minutes worker_stall_max{5};
constexpr std::size_t failure_streak = 3;
/// How long a failed message waits for a better worker, unless the worker that asks has a streak of
/// failures or the attempt is the last. With the pause between two reviews it is two seconds.
constexpr std::chrono::milliseconds brief_withholding{1'750};
constexpr std::size_t logged_failures_max = 64;
/// It is one more than a message remembers, so a peer that has not had it is never left out.
constexpr std::size_t logged_peers_max = 9;

}  // namespace

broker::Standing WorkerTable::Known::standing() const {
    using broker::Standing;
    if (failed.size() == failure_streak)
        return has_succeeded ? Standing::failing : Standing::broken;
    if (has_succeeded) return Standing::succeeding;
    return failed.empty() ? Standing::untried : Standing::failing;
}

WorkerTable::Known& WorkerTable::note_seen(broker::QueueId queue, broker::WorkerId worker,
                                           Steady now) {
    prune(now);
    auto& workers = queues_[queue].workers;
    if (workers.size() == broker::queue_consumers_max && !workers.contains(worker))
        workers.erase(
            std::ranges::min_element(workers, {}, [](const auto& one) { return one.second.seen; }));
    auto& known = workers[worker];
    known.seen = now;
    return known;
}

void WorkerTable::note_poll(const Waiter& waiter, Steady now) {
    if (waiter.poll.worker != broker::WorkerId{} || queues_.contains(waiter.queue))
        note_seen(waiter.queue, waiter.poll.worker, now);
}

void WorkerTable::note_applied(const broker::Command& command, const broker::Reply& reply,
                               Steady now) {
    using namespace broker;
    const auto& action = command.action;
    if (!holds<Receive, DeleteMessages, ChangeVisibility, Unreceive>(action)) return;
    const auto id = state_.find(command.space, traits_of(action).target);
    if (!id) return;
    if (const auto* receive = std::get_if<Receive>(&action)) {
        note_seen(*id, receive->worker.id, now).progressed = now;
        const auto wall = state_.time().wall(state_.clock());
        for (const auto& one : std::get<broker::Received>(reply).deliveries)
            queues_[*id].leases[one.handle.value] = {receive->worker.id, one.id,
                                                     now + (one.next_visible - wall)};
        return;
    }
    prune(now);
    const auto found = queues_.find(*id);
    if (found == queues_.end()) return;
    auto& queue = found->second;
    if (const auto* deletion = std::get_if<DeleteMessages>(&action)) {
        const bool has_failed = deletion->report && deletion->report->run.status != 0;
        for (const auto handle : deletion->handles)
            end_run(queue, handle, has_failed ? Run::failed : Run::succeeded, now);
    } else if (const auto* undo = std::get_if<Unreceive>(&action)) {
        for (const auto handle : undo->handles) end_run(queue, handle, Run::undone, now);
    } else if (const auto& change = std::get<ChangeVisibility>(action); change.timeout == 0) {
        end_run(queue, change.handle, Run::failed, now);
    } else if (const auto lease = queue.leases.find(change.handle); lease != queue.leases.end()) {
        lease->second.end = now + std::chrono::seconds{change.timeout};
    }
}

void WorkerTable::end_run(OfQueue& queue, std::uint64_t handle, Run run, Steady now) {
    const auto lease = queue.leases.extract(handle);
    const auto found = lease ? queue.workers.find(lease.mapped().worker) : queue.workers.end();
    if (found == queue.workers.end() || run == Run::undone) return;
    auto& known = found->second;
    known.seen = known.progressed = now;
    if (run == Run::succeeded) {
        known.has_succeeded = true;
        known.failed.clear();
        return;
    }
    const auto message = lease.mapped().message;
    if (known.failed.size() < failure_streak) known.failed.insert(message);
    queue.failures.emplace_back(now, message);
    if (queue.failures.size() > logged_failures_max) queue.failures.pop_front();
}

/// A lease must hold by both clocks, as that of the state may stand still or jump.
std::vector<WorkerTable::Active> WorkerTable::active(broker::QueueId queue, Steady now) const {
    const auto found = queues_.find(queue);
    if (found == queues_.end()) return {};
    std::set<broker::WorkerId> holding, parked;
    for (const auto& [handle, lease] : found->second.leases)
        if (now < lease.end && !holding.contains(lease.worker) &&
            state_.shard().is_leased(queue, {handle}))
            holding.insert(lease.worker);
    for (const auto& waiter : waiting_.of(queue)) parked.insert(waiter.poll.worker);
    std::vector<Active> all;
    for (const auto& [id, known] : found->second.workers) {
        const bool is_busy =
            known.progressed != Steady{} &&
            now < known.progressed + (holding.contains(id) ? worker_stall_max : worker_gap_max);
        const bool is_asking = parked.contains(id) || now < known.seen + worker_gap_max;
        if (is_busy || is_asking) all.push_back({{id, known.standing()}, is_busy, is_asking});
    }
    std::ranges::stable_sort(all, {}, [](const Active& one) { return one.worker.standing; });
    return all;
}

void WorkerTable::complete(broker::QueueId queue, broker::Receive& receive, Steady now) const {
    const auto found = queues_.find(queue);
    if (found == queues_.end() || found->second.workers.size() < 2) return;
    const auto all = active(queue, now);
    const auto own =
        std::ranges::find(all, receive.worker.id, [](const Active& one) { return one.worker.id; });
    if (own == all.end()) return;
    receive.worker = own->worker;
    for (auto [peer, is_busy, is_asking] : all) {
        if (receive.peers.size() == logged_peers_max) break;
        if (peer.id == receive.worker.id || peer.id == broker::WorkerId{}) continue;
        // A first job that has not failed yet is a better sign than no job at all.
        if (is_busy && !own->is_busy && peer.standing == broker::Standing::untried)
            peer.standing = broker::Standing::succeeding;
        receive.peers.push_back(peer);
    }
    const bool has_streak =
        found->second.workers.at(receive.worker.id).failed.size() == failure_streak;
    if (has_streak) return;
    auto& just_failed = receive.just_failed.emplace();
    for (const auto& [at, message] : found->second.failures)
        if (now < at + brief_withholding) just_failed.push_back(message);
}

std::vector<broker::Withholding> WorkerTable::withholdings(broker::QueueId queue,
                                                           Steady now) const {
    std::vector<broker::Withholding> found;
    const auto ready = state_.ready(queue);
    if (ready == 0) return found;
    for (const auto& [worker, is_busy, is_asking] : active(queue, now)) {
        if (!is_asking || worker.id == broker::WorkerId{}) continue;
        broker::Receive receive{.queue = {}, .worker = worker};
        complete(queue, receive, now);
        if (receive.just_failed) receive.just_failed->clear();
        if (state_.ready(queue, &receive) == 0)
            found.push_back({worker.id.value, ready, !receive.just_failed});
    }
    return found;
}

std::vector<broker::HealthyWorker> WorkerTable::healthy(broker::QueueId queue, Steady now,
                                                        std::uint64_t in_flight) const {
    const auto known = queues_.find(queue);
    if (known == queues_.end()) return {};
    const auto of_workers = std::ranges::count_if(known->second.leases, [&](const auto& one) {
        return state_.shard().is_leased(queue, {one.first});
    });
    const bool others_hold = std::cmp_less(of_workers, in_flight);
    bool others_poll = std::ranges::any_of(waiting_.of(queue), [](const Waiter& one) {
        return one.poll.worker == broker::WorkerId{};
    });
    std::vector<broker::HealthyWorker> found;
    for (const auto& [worker, is_busy, is_asking] : active(queue, now)) {
        if (worker.id == broker::WorkerId{}) {
            others_poll = true;
        } else if (worker.standing < broker::Standing::failing) {
            found.push_back({worker.id.value, is_busy});
        }
    }
    if (others_hold || others_poll) found.push_back({0, others_hold});
    return found;
}

bool WorkerTable::may_back_off(broker::QueueId queue, broker::WorkerId worker, Steady now) const {
    const auto known = queues_.find(queue);
    if (known == queues_.end()) return false;
    const auto found = known->second.workers.find(worker);
    return found != known->second.workers.end() && found->second.failed.size() == failure_streak &&
           !healthy(queue, now).empty();
}

void WorkerTable::prune(Steady now) {
    if (now < next_pruning_) return;
    next_pruning_ = now + std::chrono::minutes{1};
    for (auto at = queues_.begin(); at != queues_.end();) {
        auto& queue = at->second;
        std::erase_if(queue.leases, [&](const auto& one) {
            return !state_.shard().is_leased(at->first, {one.first});
        });
        std::set<broker::WorkerId> holding;
        for (const auto& [handle, lease] : queue.leases) holding.insert(lease.worker);
        std::erase_if(queue.workers, [&](const auto& one) {
            return one.second.seen + worker_stall_max < now && !holding.contains(one.first);
        });
        const bool has_workers = queue.workers.size() > queue.workers.count({});
        at = has_workers ? std::next(at) : queues_.erase(at);
    }
}

}  // namespace cmq::engine
