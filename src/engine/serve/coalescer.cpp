#include "engine/serve/coalescer.h"

#include <algorithm>

#include "broker/codec.h"
#include "broker/limits.h"

namespace cmq::engine {
namespace {

constexpr auto merged_max = static_cast<std::size_t>(broker::batch.most);
/// With this limit, no merged send exceeds that of a batch.
constexpr auto merged_body_bytes_max = broker::batch_bytes_max / broker::batch.most;

}  // namespace

/// What merging needs to know of a command. It points into the command.
struct Coalescer::Single {
    enum class Kind : std::uint8_t {
        change,   // It may change a queue or a quota, or multiply messages.
        traffic,  // It does none of that, but cannot be merged.
        send,
        receive,
        removal,
    };
    Kind kind = Kind::change;
    broker::Namespace space{};
    std::string_view queue{};
    std::string_view body{};              // of a send
    std::int64_t visibility_timeout = 0;  // of a receive
    std::uint64_t handle = 0;             // of a delete
    bool is_written = false;

    bool has_queue(broker::Namespace in, std::string_view name) const {
        return space == in && queue == name;
    }
};

Coalescer::Single Coalescer::read(std::string_view command) {
    using enum Single::Kind;
    const auto decoded = broker::decode(command);
    if (!decoded) return {};  // Apply reports it.
    const auto& [space, action, caller] = *decoded;
    const bool may_merge = caller.empty() && broker::kind_of(space) == broker::Kind::queue;
    // The oldest format has no properties, streams or rules of SQS.
    const bool is_plain = may_merge && broker::version_of(command) == broker::oldest_format;
    if (const auto* one = std::get_if<broker::Send>(&action)) {
        if (!is_plain || one->bodies.size() != 1 || one->delay != 0 || !one->dedup_id.empty())
            return {traffic};
        return {.kind = send, .space = space, .queue = one->queue, .body = one->bodies[0]};
    }
    if (const auto* one = std::get_if<broker::Receive>(&action)) {
        if (!may_merge || one->count != 1 || one->sqs_rules) return {traffic};
        return {receive, space, one->queue, {}, one->visibility_timeout};
    }
    if (const auto* one = std::get_if<broker::DeleteMessages>(&action)) {
        if (!is_plain || one->handles.size() != 1) return {traffic};
        return {.kind = removal, .space = space, .queue = one->queue, .handle = one->handles[0]};
    }
    return {std::holds_alternative<broker::ChangeVisibility>(action) ? traffic : change};
}

bool Coalescer::may_join(const Run& run, const Single& next, const Allowance& allowance) {
    const auto& first = *run.front();
    if (next.kind != first.kind || !next.has_queue(first.space, first.queue)) return false;
    const auto fits = [&allowance](std::string_view body) {
        return !body.empty() && body.size() <= allowance.body_bytes;
    };
    switch (first.kind) {
        case Single::Kind::send:
            return fits(first.body) && fits(next.body);
        case Single::Kind::receive:
            return allowance.receives && next.visibility_timeout == first.visibility_timeout;
        case Single::Kind::removal:
            return std::ranges::find(run, next.handle, &Single::handle) == run.end();
        case Single::Kind::change:
        case Single::Kind::traffic:
            break;
    }
    return false;
}

broker::Command Coalescer::merged(const Run& run) {
    const auto& first = *run.front();
    if (first.kind == Single::Kind::receive) {
        const auto count = static_cast<std::uint32_t>(run.size());
        return {first.space, broker::Receive{first.queue, count, first.visibility_timeout}};
    }
    if (first.kind == Single::Kind::removal) {
        std::vector<std::uint64_t> handles(run.size());
        std::ranges::transform(run, handles.begin(), &Single::handle);
        return {first.space, broker::DeleteMessages{first.queue, std::move(handles)}};
    }
    std::vector<std::string_view> bodies(run.size());
    std::ranges::transform(run, bodies.begin(), &Single::body);
    return {first.space, broker::Send{first.queue, 0, {}, std::move(bodies)}};
}

/// Dead letters and subscriptions can move any stored message into the queue, so all of them count
/// against its limit.
Coalescer::Allowance Coalescer::allowance_for(const Single& single, std::size_t unapplied) {
    Allowance allowance{single.space, single.queue};
    if (state_.applied() < last_change_) return allowance;
    const auto queue = state_.find(single.space, single.queue);
    const auto attributes = queue ? state_.attributes(*queue) : std::nullopt;
    if (!attributes) return allowance;
    allowance.receives = !attributes->fifo && !attributes->sqs_redrive;
    const auto stored = state_.counts();
    const auto most = stored.ready + stored.in_flight + stored.delayed + unapplied * merged_max;
    const bool has_room = most <= static_cast<std::uint64_t>(attributes->max_messages);
    if (has_room && attributes->delay == 0 && !has_byte_quota(single.space))
        allowance.body_bytes = static_cast<std::size_t>(
            std::min(attributes->max_message_bytes, merged_body_bytes_max));
    return allowance;
}

bool Coalescer::has_byte_quota(broker::Namespace space) {
    const auto present = state_.revisions();
    if (!quotas_as_of_ || quotas_as_of_->tenants != present.tenants ||
        quotas_as_of_->directory != present.directory) {
        quotas_as_of_ = present;
        with_byte_quota_.clear();
        const auto tenants = state_.tenants();
        for (const auto& each : tenants.namespaces)
            if (each.quotas.stored_bytes) with_byte_quota_.insert(each.number);
    }
    return with_byte_quota_.contains(space);
}

std::vector<Coalescer::Placed> Coalescer::write(std::span<const std::string_view> commands,
                                                raft::Index index, std::size_t unapplied,
                                                EntryWriter& entry) {
    using enum Single::Kind;
    // A command that is alone is not worth decoding, and so counts as a change.
    std::vector<Single> singles(commands.size());
    if (commands.size() > 1) std::ranges::transform(commands, singles.begin(), &read);
    if (std::ranges::find(singles, change, &Single::kind) != singles.end()) last_change_ = index;
    std::vector<Placed> placed;
    placed.reserve(singles.size());
    Allowance allowance;
    Run run;
    for (std::size_t at = 0; at < singles.size(); ++at) {
        const auto& first = singles[at];
        if (first.is_written) continue;
        run.assign(1, &first);
        placed.push_back({at, false});
        for (auto later = at + 1; later < singles.size() && run.size() < merged_max; ++later) {
            auto& next = singles[later];
            // Consumers send deletes and receives in turns, and receives keep no order.
            if (next.is_written || (first.kind == removal && next.kind == receive)) continue;
            if (!next.has_queue(first.space, first.queue)) break;
            if (!first.has_queue(allowance.space, allowance.queue))
                allowance = allowance_for(first, unapplied);
            if (!may_join(run, next, allowance)) break;
            next.is_written = true;
            run.push_back(&next);
            placed.push_back({later, true});
        }
        bytes_.clear();
        if (run.size() > 1) broker::encode(merged(run), bytes_);
        entry.add(run.size() > 1 ? bytes_ : commands[at]);
    }
    return placed;
}

std::optional<broker::Outcome> share_of(const broker::Command& command,
                                        const broker::Outcome& outcome, std::size_t at) {
    if (!outcome) return outcome;
    if (const auto* sent = std::get_if<broker::Sent>(&*outcome)) {
        auto own = *sent;
        own.first.value += at;
        own.count = 1;
        return broker::Outcome(own);
    }
    if (const auto* received = std::get_if<broker::Received>(&*outcome)) {
        if (at >= received->deliveries.size()) return std::nullopt;
        return broker::Outcome(broker::Received{{received->deliveries[at]}});
    }
    const auto handle = std::get<broker::DeleteMessages>(command.action).handles[at];
    const auto& failed = std::get<broker::Deleted>(*outcome).failed;
    broker::Deleted own;
    if (std::ranges::find(failed, handle) != failed.end()) own.failed.push_back(handle);
    return broker::Outcome(std::move(own));
}

}  // namespace cmq::engine
