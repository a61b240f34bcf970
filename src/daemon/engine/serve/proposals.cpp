#include "engine/serve/proposals.h"

#include <algorithm>
#include <utility>

namespace cmq::engine {
namespace {

constexpr std::size_t length_bytes = 4;  // of a command in its entry, at most

/// What each queue that gets a published message adds to the weight of the command, in bytes.
constexpr std::size_t copy_weight = 8;

/// A message with a delay, a group or a priority is delivered apart from those sent with it, and
/// its whole entry is read then. This much fits in one page of the log.
constexpr std::size_t reordered_entry_bytes_max = 8'000;

/// How long an answer waits for a copy that is missing, or for room on the disk.
constexpr std::chrono::seconds patience{1};

}  // namespace

void Proposals::add(EncodedCommand&& command, Origin&& origin, std::uint64_t fan_out, Steady now) {
    if (origin.done || origin.waiter) commits_.came(now);
    const auto weight = command.size() + length_bytes + copy_weight * fan_out;
    pending_bytes_ += weight;
    bytes_in_flight_ += origin.bytes;
    pending_.push_back({std::move(command), std::move(origin), weight});
}

void Proposals::add_first(std::string command) {
    const auto weight = command.size() + length_bytes;
    pending_bytes_ += weight;
    pending_.push_front({std::move(command), {}, weight});
}

void Proposals::abandon(Ticket receive) {
    const auto forget = [receive](Origin& origin) {
        if (origin.waiter && origin.waiter->ticket == receive) origin.waiter->done = {};
    };
    for (auto& batch : batches_) std::ranges::for_each(batch.origins, forget);
    for (auto& each : pending_) forget(each.origin);
}

Blob Proposals::next_entry(raft::Index index, raft::Term term, EntryWriter writer,
                           std::size_t most) {
    // The memory of a long command becomes the entry. Others join it while they fit in there.
    const auto& first = pending_.front();
    const bool is_in_place = first.command.headroom > 0;
    const auto room = is_in_place ? first.command.buffer.capacity() - first.command.headroom : most;
    std::size_t count = 0, weight = 0, bytes = 0;
    for (const auto& next : pending_) {
        if (next.command.is_reordered) most = std::min(most, reordered_entry_bytes_max);
        const bool stands_apart = next.origin.is_alone || first.origin.is_alone ||
                                  next.command.headroom > 0 ||
                                  bytes + next.command.size() + length_bytes > room;
        if (count > 0 && (stands_apart || weight + next.weight > most)) break;
        ++count;
        weight += next.weight;
        bytes += next.command.size() + length_bytes;
    }
    // An entry that grew would be copied again and again, and keep up to twice its size in caches.
    if (!is_in_place) writer.reserve(bytes);
    Batch batch{index, term, {}};
    batch.origins.reserve(count);
    for (; count > 0; --count, pending_.pop_front()) {
        auto command = std::move(pending_.front().command);
        command.headroom > 0 ? writer.begin_with(std::move(command.buffer), command.headroom)
                             : writer.add(command);
        batch.origins.push_back(std::move(pending_.front().origin));
    }
    pending_bytes_ -= weight;
    batches_.push_back(std::move(batch));
    last_proposed_ = index;
    return make_blob(std::move(writer).take());
}

std::vector<Origin> Proposals::take_origins(const raft::Entry& entry, std::size_t commands) {
    const bool ours = !batches_.empty() && batches_.front().index == entry.index &&
                      batches_.front().term == entry.term;
    if (!ours) return std::vector<Origin>(commands);
    auto origins = std::move(batches_.front().origins);
    batches_.pop_front();
    for (const auto& origin : origins) bytes_in_flight_ -= origin.bytes;
    return origins;
}

std::optional<Proposals::Applied> Proposals::next_secured(raft::Index secured, Steady now) {
    while (!applied_.empty() && applied_.front().index <= secured) {
        std::optional<Applied> next(std::move(applied_.front()));
        applied_.pop_front();
        if (next->deferral == Deferral::none) {
            commits_.answered(now);
            return next;
        }
        deferred_.push_back({*std::move(next), last_proposed_, now + deferral_max});
    }
    if (deferred_.empty()) return {};
    const bool has_commit = deferred_.front().applied.deferral == Deferral::one_commit &&
                            deferred_.front().behind < secured;
    if (!has_commit && now < deferred_.front().until) return {};
    if (has_commit) commits_.answered(now);
    auto next = std::move(deferred_.front().applied);
    deferred_.pop_front();
    return next;
}

std::optional<Steady> Proposals::defers_until() const {
    if (deferred_.empty()) return {};
    return deferred_.front().until;
}

std::vector<Proposals::Applied> Proposals::take_deferred() {
    std::vector<Applied> all;
    for (auto& each : std::exchange(deferred_, {})) all.push_back(std::move(each.applied));
    return all;
}

std::vector<Continuation> Proposals::take_hopeless(bool lacks_copies, bool log_waits, Steady now) {
    const bool is_held_up = lacks_copies || log_waits;
    held_up_since_ = is_held_up ? std::min(held_up_since_, now) : Steady::max();
    if (now < held_up_since_ || now - held_up_since_ < patience) return {};
    std::vector<Continuation> hopeless;
    for (auto& applied : std::exchange(applied_, {})) hopeless.push_back(std::move(applied.done));
    if (!log_waits) return hopeless;
    const auto take = [&hopeless](Origin& origin) {
        const bool is_clients = origin.bytes > 0;  // our own would only be repeated
        if (is_clients && origin.done) hopeless.push_back(std::exchange(origin.done, {}));
        if (origin.waiter && origin.waiter->done)
            hopeless.push_back(std::exchange(origin.waiter->done, {}));
    };
    for (auto& batch : batches_) std::ranges::for_each(batch.origins, take);
    for (auto& each : pending_) take(each.origin);
    return hopeless;
}

Proposals::Left Proposals::take_all() {
    Left left;
    for (auto& batch : std::exchange(batches_, {}))
        std::ranges::move(batch.origins, std::back_inserter(left.in_log));
    left.applied = std::exchange(applied_, {});
    left.pending = std::exchange(pending_, {});
    pending_bytes_ = bytes_in_flight_ = 0;
    commits_ = {};
    return left;
}

}  // namespace cmq::engine
