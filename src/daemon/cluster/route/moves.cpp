#include "cluster/route/moves.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "api/attributes.h"

namespace cmq::cluster {
namespace {

/// After this long, messages that are still on their way are reported as pending.
constexpr std::chrono::seconds arrival_timeout{5};
constexpr std::chrono::milliseconds arrival_pause_max{200};

/// A target is a queue, or a subscription to which dead letters return.
Call capacity_call(broker::Namespace space, std::string_view target) {
    const auto kind =
        broker::is_queue_name(target) ? broker::Kind::queue : broker::Kind::subscription;
    broker::Query query{broker::space_of(space, kind), broker::GetQueue{target}};
    query.is_follow_up = true;
    return {std::move(query)};
}

broker::TargetCapacity capacity_of(const broker::QueueView& view) {
    const auto present = static_cast<std::int64_t>(view.ready + view.in_flight + view.delayed);
    return {true, std::max<std::int64_t>(view.attributes.max_messages - present, 0),
            broker::sqs_message_bytes_max(view.attributes)};
}

/// One command of a client. Only one call is under way at a time.
class ShardMove : public std::enable_shared_from_this<ShardMove> {
public:
    ShardMove(FanOutPorts ports, RunLater later, std::shared_ptr<const Call> call)
        : ports_(std::move(ports)), later_(std::move(later)), call_(std::move(call)) {
        const auto* drain = std::get_if<broker::MoveMessages>(&command().action);
        if (drain && !drain->to.empty()) unknown_.emplace_back(drain->to);
    }

    /// Asks the next unknown target, or else the source.
    void advance() {
        if (!unknown_.empty())
            return ask(capacity_call(command().space, unknown_.back()), &ShardMove::on_capacity);
        auto call = *call_;
        auto& action = std::get<broker::Command>(call.what).action;
        if (auto* all = std::get_if<broker::MoveMessages>(&action)) all->targets = targets_;
        if (auto* some = std::get_if<broker::RedriveSelected>(&action)) some->targets = targets_;
        ask(std::move(call), &ShardMove::on_moved);
    }

private:
    const broker::Command& command() const { return std::get<broker::Command>(call_->what); }

    void ask(Call call, void (ShardMove::*then)(const broker::Answer&)) {
        ports_.ask(std::move(call), [self = shared_from_this(), then](
                                        const broker::Answer& answer) { (*self.*then)(answer); });
    }

    void on_capacity(const broker::Answer& answer) {
        auto& capacity = targets_[unknown_.back()];
        unknown_.pop_back();
        if (answer.outcome) {
            capacity = capacity_of(std::get<broker::QueueView>(*answer.outcome));
            return advance();
        }
        auto refusal = answer.outcome.error();
        if (refusal.reason == broker::Reason::queue_missing ||
            refusal.reason == broker::Reason::subscription_missing)
            return advance();
        if (refusal.reason == broker::Reason::unknown_outcome)  // Nothing has moved yet.
            refusal.reason = broker::Reason::not_leader;
        ports_.done(broker::Answer{tl::unexpected(std::move(refusal)), {}});
    }

    void on_moved(const broker::Answer& answer) {
        if (!answer.outcome) return ports_.done(answer);
        if (const auto* origins = std::get_if<broker::QueueList>(&*answer.outcome)) {
            for (const auto& origin : origins->queues) unknown_.push_back(origin.second);
            return advance();
        }
        moved_ = std::get<broker::Moved>(*answer.outcome);
        if (targets_.empty() || moved_.count == 0) return ports_.done(answer);
        moved_.pending = moved_.count;
        deadline_ = ports_.clock->steady() + arrival_timeout;
        conclude_later();
    }

    void conclude_later() {
        pause_ = std::min(pause_ * 2, arrival_pause_max);
        later_(pause_, [self = shared_from_this()] {
            const auto& asked = self->command();
            const broker::MoveMessages conclusion{.queue = broker::traits_of(asked.action).target,
                                                  .targets = self->targets_,
                                                  .concludes = true};
            self->ask({broker::Command{asked.space, conclusion}}, &ShardMove::on_concluded);
        });
    }

    /// A failure here does not undo the move, so the client is still told what has moved.
    void on_concluded(const broker::Answer& answer) {
        if (answer.outcome) {
            const auto& rest = std::get<broker::Moved>(*answer.outcome);
            moved_.count -= std::min(moved_.count, rest.count);
            moved_.uncommitted -= std::min(moved_.uncommitted, rest.uncommitted);
            moved_.pending = std::min(moved_.count, rest.left_alone);
            if (!rest.full.empty()) moved_.full = rest.full;
            if (rest.left_alone > 0 && ports_.clock->steady() < deadline_) return conclude_later();
        }
        ports_.done(broker::Answer{broker::Reply{moved_}, {}});
    }

    const FanOutPorts ports_;
    const RunLater later_;
    const std::shared_ptr<const Call> call_;
    std::vector<std::string> unknown_{};
    std::map<std::string, broker::TargetCapacity> targets_{};
    broker::Moved moved_{};
    std::chrono::milliseconds pause_{1};
    Steady deadline_{};
};

}  // namespace

bool may_move_between_shards(const ShardRoutes& routes, const Call& call) {
    const auto* command = std::get_if<broker::Command>(&call.what);
    if (!command || !routes.has_several_shards()) return false;
    const auto* move = std::get_if<broker::MoveMessages>(&command->action);
    if (move && !move->to.empty())
        return broker::is_queue_name(move->to) && needs_fan_out(routes, call);
    return (move || std::holds_alternative<broker::RedriveSelected>(command->action)) &&
           routes.shards_of(broker::space_of(command->space, broker::Kind::queue)).size() > 1;
}

void move_between_shards(FanOutPorts ports, RunLater later, std::shared_ptr<const Call> call) {
    std::make_shared<ShardMove>(std::move(ports), std::move(later), std::move(call))->advance();
}

}  // namespace cmq::cluster
