#include "cluster/route/router.h"

#include <map>
#include <set>
#include <utility>

#include "api/quotas.h"
#include "auth/permission.h"
#include "auth/stored_secrets.h"
#include "broker/codec.h"
#include "cluster/route/call_codec.h"
#include "cluster/route/fan_out.h"
#include "cluster/route/moves.h"
#include "cluster/rpc/notices.h"
#include "engine/serve/held_requests.h"

namespace cmq::cluster {
namespace {

constexpr std::chrono::seconds patience{30};          // beyond what a receive may wait
constexpr std::chrono::seconds crossing_patience{2};  // for an answer already on its way
/// For calls to the previous leader of another shard, as in node/peers/neighbours.cpp for this one.
constexpr std::chrono::milliseconds replaced_leader_patience{300};

std::optional<broker::Reason> reason_of(const broker::Answer& answer) {
    if (answer.outcome) return std::nullopt;
    return answer.outcome.error().reason;
}

/// Whether `answer` is the usual one to a send, receive or delete: it has no secrets, and the rate
/// limit has counted all that it did.
bool is_routine(const broker::Answer& answer) {
    if (!answer.outcome) return false;
    if (const auto* sent = std::get_if<broker::Sent>(&*answer.outcome)) return sent->copies == 0;
    if (const auto* received = std::get_if<broker::Received>(&*answer.outcome))
        return received->deliveries.size() == 1;
    return holds<broker::Deleted>(*answer.outcome);
}

Routing::Twice twice(const Call& call) {
    using enum broker::Repetition;
    if (const auto* request = std::get_if<engine::ClusterRequest>(&call.what)) {
        if (std::holds_alternative<broker::RemoveShard>(*request)) return harmless;
        const auto* plan = std::get_if<broker::PlanShard>(request);
        return plan && !plan->is_dry_run ? harmful : no_effect;
    }
    if (std::holds_alternative<broker::TestSubscription>(call.what)) return no_effect;
    const auto* command = std::get_if<broker::Command>(&call.what);
    return command ? broker::traits_of(command->action).repetition : harmless;
}

/// Whether `answer` comes from an engine that began to lead while it held `request`, which changed
/// nothing there and is for Router::Options::on_cluster.
bool is_provisional(const engine::ClusterRequest& request, const broker::Answer& answer) {
    if (std::holds_alternative<broker::DescribeCluster>(request)) return answer.outcome.has_value();
    if (std::holds_alternative<broker::RemoveShard>(request))
        return reason_of(answer) == broker::Reason::shard_missing;
    return std::holds_alternative<broker::PlanShard>(request) &&
           reason_of(answer) == broker::Reason::no_spares;
}

/// What only a leader proposes: no other node may ask for it.
bool is_internal(const Call& call) {
    const auto* command = std::get_if<broker::Command>(&call.what);
    return command && broker::traits_of(command->action).issuer == broker::Issuer::internal;
}

/// The customer's own namespace. Calls about topics and subscriptions name one that is derived from
/// it.
std::optional<broker::Namespace> customer_of(const Call& call) {
    const auto customer = [](broker::Namespace space) {
        return broker::space_of(space, broker::Kind::queue);
    };
    if (const auto* command = std::get_if<broker::Command>(&call.what))
        return customer(command->space);
    if (const auto* query = std::get_if<broker::Query>(&call.what)) return customer(query->space);
    if (const auto* test = std::get_if<broker::TestSubscription>(&call.what))
        return customer(broker::Namespace{test->space});
    return std::nullopt;
}

broker::Demand demand_in(const Call& call) {
    if (const auto* command = std::get_if<broker::Command>(&call.what))
        return broker::demand_of(*command);
    if (const auto* query = std::get_if<broker::Query>(&call.what))
        return broker::demand_of(*query);
    if (const auto* test = std::get_if<broker::TestSubscription>(&call.what))
        return {broker::Verb::manage, test->topic};
    return {broker::Role::cluster_operator};  // It is about the cluster.
}

/// Operators are exempt, so that a suspension can always be lifted.
std::optional<broker::Refusal> suspension_of(const auth::Known* key, const Keyring& keyring) {
    if (key == nullptr || key->rights.role == broker::Role::cluster_operator ||
        !keyring.quotas_of(key->space).is_suspended())
        return std::nullopt;
    return broker::Refusal{broker::Reason::not_permitted,
                           "an operator has suspended this namespace"};
}

/// Whether a permitted call disables or deletes a key. That can happen only as often as keys are
/// created or enabled, so it needs no rate of its own. Repeats and refused attempts do.
bool revokes_a_key(const Call& call, const Keyring& keyring) {
    const auto* command = std::get_if<broker::Command>(&call.what);
    if (command == nullptr || !call.client) return false;
    const auto* deletion = std::get_if<broker::DeleteKey>(&command->action);
    const auto* set = std::get_if<broker::SetKey>(&command->action);
    if (!deletion && (!set || set->enabled.value_or(true))) return false;
    const auto key = keyring.table()->share(deletion ? deletion->id : set->id);
    const auto caller = keyring.latest(call.client);
    return key && caller && (deletion || key->enabled) && caller->may_act_in(key->space) &&
           (key->parent == caller->id || caller->rights.covers(key->rights));
}

bool takes_several_calls(const ShardRoutes& routes, const Call& call) {
    return needs_fan_out(routes, call) || may_move_between_shards(routes, call);
}

/// Returns the refusal with which a call ends instead of going on to `next`. The search for a
/// leader gets no second round without a majority: a survivor would only hold the call again.
std::optional<broker::Refusal> refusal_at(const Routing::Next& next, const Errand& errand,
                                          const ShardRoutes& routes, const Links& links,
                                          Steady now) {
    const auto* reason = std::get_if<broker::Reason>(&next);
    if (reason && (*reason != broker::Reason::not_leader || !routes.is_scaled()))
        return broker::Refusal{*reason, {}};
    const auto* again = std::get_if<Routing::Again>(&next);
    const bool searches = again && again->tried != NodeId{} && again->pause.count() > 0;
    if (!reason && (!searches || now - errand.asked_at < engine::leader_patience)) return {};
    const auto shard = routes.shard_of(*errand.call());
    const auto reach = routes.reach_of(shard, links.connected());
    if (!reason && reach == ShardReach::majority) return {};
    const std::string state(reach == ShardReach::minority ? broker::majority_lost
                                                          : "has no leader");
    return broker::Refusal{broker::Reason::not_leader,
                           "shard " + std::to_string(shard.value) + ' ' + state};
}

/// Queues that look empty may hold the space that a send lacks.
broker::Answer with_rewind_note(broker::Answer answer, const engine::Engine& engine) {
    if (answer.outcome.error().field.starts_with(broker::files_missing_note)) return answer;
    const auto counts = engine.figures().group.state;
    if (counts.rewindable > counts.added_history)  // Added history counts for no quota, and yields.
        answer.outcome.error().field += broker::rewind_note;
    return answer;
}

/// A call that another node forwarded.
class Forwarded final : public Errand {
public:
    Forwarded(Router& router, const Responder& reply, Steady its_time, Blob bytes,
              AnswerVersion its_version)
        : Errand(its_time),
          router_(router),
          reply_(reply),
          bytes_(std::move(bytes)),
          version_(its_version) {}

    bool is_forwarded() const override { return true; }
    void answered(broker::Answer&& answer) override {
        std::function<void(bool)> sent = [](bool) {};
        if (auto leases = leases_in(answer))
            sent = [&router = router_, leases = *std::move(leases)](bool arrives) {
                if (!arrives) router.give_back(leases);
            };
        reply_.send_made([answer = std::move(answer), as = version_] { return encode(answer, as); },
                         std::move(sent));
    }

private:
    Router& router_;
    const Responder reply_;
    const Blob bytes_;  // the call points into them
    const AnswerVersion version_;
};

/// Returns whether the broker itself repeats a refused call: after a split, or entry by entry for a
/// batch of SQS (amazon/batch.h). If both tries counted, a low rate would never admit the second.
bool comes_again(const Call& call, const broker::Refusal& refusal) {
    using enum broker::Reason;
    const auto reason = refusal.reason;
    if (reason == moved || reason == moving) return true;
    const auto* command = std::get_if<broker::Command>(&call.what);
    const auto* send = command ? std::get_if<broker::Send>(&command->action) : nullptr;
    if (!send || send->counted_bytes == 0 || (send->bodies.size() == 1 && send->follows.empty()))
        return false;
    return reason == body_too_large || reason == queue_full || reason == too_many_held ||
           refusal.field == broker::follows_field;
}

/// Returns the format in which every node can read `call`.
broker::FormatVersion version_of(const Call& call) {
    if (const auto* command = std::get_if<broker::Command>(&call.what))
        return broker::version_of(command->action);
    const auto* query = std::get_if<broker::Query>(&call.what);
    return query ? broker::traits_of(query->question).format : broker::FormatVersion{};
}

}  // namespace

broker::Answer Router::refused(broker::Reason reason) {
    return {tl::unexpected(broker::Refusal{reason, {}}), {}};
}

void Router::ask(const Shared& errand, Lanes::Connection connection) {
    errand->router_ = this;
    const auto call = errand->call();
    if (errand->is_forwarded()) return submit(errand, *call, {});
    const auto wait = call->wait.value_or(std::chrono::seconds{30});
    errand->routing_ = {twice(*call), call->deadline.value_or(errand->asked_at + wait + patience)};
    if (const auto refusal = objection_to(*call))
        return end(errand, {tl::unexpected(*refusal), {}});
    errand->is_permitted_ = true;
    if (call->client) call->client->secret->note_use(clock_.wall());
    if (errand->is_receive()) errand->release_request();
    if (!options_.links) return submit(errand, *call, {});
    if (!connection) return dispatch(errand, *call, {});
    const auto leader = leader_for(*errand);
    if (errand->is_receive() || !std::holds_alternative<broker::Command>(call->what))
        return send_to(errand, *call, leader);  // the same way as the commands around it
    errand->place_ = {connection, ++arrivals_, routes_.lane_of(*call)};
    if (lanes_.follow(errand->place_, leader) != NodeId{}) return send_to(errand, *call, leader);
    if (lanes_.add(errand->place_, errand)) serve_lane(errand->place_.lane());
}

void Router::hint_leader(ShardId shard, NodeId leader) {
    const auto replaced = routes_.hint_leader(shard, leader);
    if (replaced != NodeId{} && options_.links)
        options_.links->hurry(replaced, Stream::calls, clock_.steady() + replaced_leader_patience);
}

void Router::dispatch(const Shared& errand, const Call& call, raft::NodeId tried) {
    if (stops_) return end(errand, refused(broker::Reason::stopping));
    if (errand->is_single_ || !takes_several_calls(routes_, call)) {
        const auto next = routes_.begin(call, errand->routing_, tried, clock_.steady());
        const auto* here = std::get_if<Routing::Here>(&next);
        return here ? submit(errand, call, here->tried) : go_on(errand, next);
    }
    const auto ask_part = [this](Call part, engine::Continuation done) {
        const Shared own =
            std::make_shared<OwnErrand>(clock_.steady(), std::move(part), std::move(done));
        own->is_single_ = true;
        ask(own);
    };
    const auto merged = [this, errand](std::optional<broker::Answer> answer) {
        if (answer) return end(errand, *std::move(answer));
        errand->is_single_ = true;
        dispatch(errand, *errand->call(), {});
    };
    FanOutPorts ports{&routes_, &clock_, ask_part, merged};
    auto kept = std::make_shared<const Call>(call);
    if (may_move_between_shards(routes_, call))
        return move_between_shards(std::move(ports), options_.later, std::move(kept));
    fan_out(std::move(ports), std::move(kept));
}

/// Returns 0 for a call that must go through `dispatch`. In a lane it then goes alone, so that no
/// later command passes it while it is checked.
raft::NodeId Router::leader_for(const Errand& errand) const {
    if (!routes_.is_scaled() && !routes_.has_several_shards()) return engine_.leader();
    const auto call = errand.call();
    if (!errand.is_single_ && takes_several_calls(routes_, *call)) return {};
    return routes_.leader_for(*call, engine_.leader());
}

/// A call for another node does not pass through this node's engine: that could hold it, become the
/// leader, and carry it out before an earlier one has come back. `node` 0: it finds the leader.
void Router::send_to(const Shared& errand, const Call& call, raft::NodeId node) {
    if (node == raft::NodeId{}) return dispatch(errand, call, {});
    if (routes_.is_scaled()) routes_.begin_at(call, errand->routing_, node, clock_.steady());
    if (node == options_.links->self()) return submit(errand, call, {});
    forward(errand, node);
}

void Router::serve_lane(Lanes::Key lane) {
    const Lanes::LeaderFor leader = [this](const Errand& errand) { return leader_for(errand); };
    while (const auto turn = lanes_.next(lane, leader))
        turn->is_refused ? end(turn->errand, refused(broker::Reason::not_leader))
                         : send_to(turn->errand, *turn->errand->call(), turn->node);
    if (lane.name != 0 || !routes_.has_several_shards()) return;
    for (const auto released : lanes_.take_released()) serve_lane(released);
}

void Router::leave_lane(const Errand& errand, bool has_succeeded) {
    const auto place = errand.place_;
    if (place.connection && lanes_.end(place, has_succeeded)) serve_lane(place.lane());
}

broker::FormatVersion Router::format() const {
    if (has_newest_format_) return newest_format_;  // This spares the engine's lock.
    const auto in_force = engine_.format();
    if (in_force == newest_format_) has_newest_format_ = true;
    return in_force;
}

std::optional<broker::Refusal> Router::objection_to(const Call& call) const {
    if (!call.client) return std::nullopt;
    const auto key = keyring_.latest(call.client);
    if (!key || !key->may_act_in(customer_of(call).value_or(key->space)))
        return broker::Refusal{broker::Reason::key_refused, {}};
    if (auto refusal = suspension_of(key.get(), keyring_)) return refusal;
    const auto demand = demand_in(call);
    if (!demand.revoked_key.empty())
        if (keyring_.named(demand.revoked_key)->parent == key->id) return std::nullopt;
    return auth::check_rights(*key, demand);
}

std::optional<broker::Refusal> Router::objection_to(const auth::Key& client,
                                                    const broker::Demand& demand) const {
    const auto key = keyring_.latest(client);
    if (!key) return broker::Refusal{broker::Reason::key_refused, {}};
    if (auto refusal = suspension_of(key.get(), keyring_)) return refusal;
    return auth::check_rights(*key, demand);
}

std::optional<broker::Reason> Errand::objection() const {
    const auto* key = client();
    if (!key || (is_permitted_ && !key->is_outdated)) return std::nullopt;
    const auto refusal = router_->objection_to(*call());
    return refusal ? std::optional(refusal->reason) : std::nullopt;
}

/// Limits are counted at the leader, where all calls meet. It first checks the key again: the node
/// that admitted the call may have missed a change. If this node leads only later, its engine asks
/// the errand then (engine::Permit).
std::optional<broker::Refusal> Router::refuses(Errand& errand, const Call& call) {
    if (!engine_.leads()) return std::nullopt;
    if (const auto reason = errand.objection()) return broker::Refusal{*reason, {}};
    errand.is_permitted_ = true;
    if (revokes_a_key(call, keyring_)) return std::nullopt;
    return rate_limit_.take(call, clock_.steady(), quotas_of(call));
}

/// Only clients are charged, not the calls that a node makes itself. Nor is an operator of another
/// namespace, who may have come because the rate is used up.
broker::Quotas Router::quotas_of(const Call& call) const {
    const auto space = call.client ? customer_of(call) : std::nullopt;
    const auto is_own = [&](const auth::Key& key) { return !key || key->space == space; };
    const bool is_charged = space && (is_own(call.client) || is_own(keyring_.latest(call.client)));
    return is_charged ? keyring_.quotas_of(*space) : broker::Quotas{};
}

void Router::submit(const Shared& errand, const Call& call, raft::NodeId tried) {
    if (stops_) return end(errand, refused(broker::Reason::stopping));
    if (const auto refusal = refuses(*errand, call))
        return end(errand, {tl::unexpected(*refusal), {}});
    engine::Continuation done(errand, [](const auto& target, broker::Answer&& answer) {
        const auto its = std::static_pointer_cast<Errand>(target);
        its->router_->on_answered_here(its, std::move(answer));
    });
    const auto& what = call.what;
    if (const auto* command = std::get_if<broker::Command>(&what)) {
        if (auth::may_have_secrets(command->action))
            return submit_sealed(errand, call, tried, std::move(done));
        return submit(errand, request_of(call), tried, std::move(done));
    }
    if (const auto* request = std::get_if<engine::ClusterRequest>(&what)) {
        const auto is_taken = [this, request, done] {
            return options_.on_cluster && options_.on_cluster(*request, done);
        };
        const bool leads = engine_.leads();
        if (leads && is_taken()) return;
        const auto heard = [leads, request, is_taken, done](const broker::Answer& answer) {
            if (leads || !is_provisional(*request, answer) || !is_taken()) done(answer);
        };
        engine_.submit(*request, heard, tried, errand.get());
    } else if (const auto* query = std::get_if<broker::Query>(&what)) {
        engine::Look look{*query, errand};
        look.query.key = call.key;
        engine_.submit(std::move(look), std::move(done), tried, errand.get());
    } else if (const auto* track = std::get_if<broker::QueryTrack>(&what)) {
        engine_.look_back(*track, std::move(done));  // any replica answers
    } else {
        // The leader knows the subscription, and is the node that pushes all its other messages.
        const auto& test = std::get<broker::TestSubscription>(what);
        const broker::Query where{{test.space}, broker::GetSubscription{test.topic, test.name}};
        const auto found = [this, space = where.space,
                            done = std::move(done)](const broker::Answer& answer) {
            if (!answer.outcome) return done(answer);
            auto view = std::get<broker::SubscriptionView>(*answer.outcome);
            if (options_.root_keys) auth::open_secrets(*options_.root_keys(), space, view);
            options_.test(space, view, done);
        };
        engine_.submit(engine::Look{where, errand}, found, tried, errand.get());
    }
}

namespace {

/// The track needs the client of every command; the audit log and the checks of rights in apply
/// need that of control commands, jobs and transactions.
bool names_caller(const engine::Engine& engine, const Call& call) {
    if (engine.keeps_track()) return true;
    if (!call.client) return false;
    const auto& command = std::get<broker::Command>(call.what);
    const auto& action = command.action;
    if (const auto* send = std::get_if<broker::Send>(&action))
        return broker::kind_of(command.space) == broker::Kind::transaction || !send->ticket.empty();
    return broker::traits_of(action).cost == broker::Cost::control ||
           holds<broker::EndTransactions, broker::DeleteSelected, broker::RecordCall>(action);
}

}  // namespace

/// For a command.
engine::Request Router::request_of(const Call& call) const {
    const auto& command = std::get<broker::Command>(call.what);
    if (!names_caller(engine_, call)) return engine::request_of(command, call.wait);
    const auto caller = std::string(call.remote) + ' ' + std::string(call.key);
    return engine::request_of({command.space, command.action, caller}, call.wait);
}

void Router::submit(const Shared& errand, engine::Request&& request, raft::NodeId tried,
                    engine::Continuation&& done) {
    auto* poll = std::get_if<engine::Poll>(&request);
    if (!poll)
        return void(engine_.submit(std::move(request), std::move(done), tried, errand.get()));
    poll->asked = errand->asked_at;
    poll->relayed = errand->is_forwarded();
    const auto step = errand->under_way_.next_step();
    const auto ticket = engine_.submit(std::move(request), std::move(done), tried, errand.get());
    errand->under_way_.cancel_with(step, [this, ticket] { engine_.cancel(ticket); });
}

/// Secrets travel plain to the node that proposes them, but never enter its log so.
void Router::submit_sealed(const Shared& errand, Call call, raft::NodeId tried,
                           engine::Continuation done) {
    std::deque<std::string> sealed;
    if (options_.root_keys) {
        auto& command = std::get<broker::Command>(call.what);
        if (auto refusal = auth::seal_secrets(*options_.root_keys(), command, sealed))
            return end(errand, {tl::unexpected(*std::move(refusal)), {}});
    }
    submit(errand, request_of(call), tried, std::move(done));
}

void Router::end_opened(const Shared& errand, broker::Answer answer) {
    const auto space = customer_of(*errand->call());
    if (options_.root_keys && space)
        auth::open_secrets(*options_.root_keys(), *space, *answer.outcome);
    end(errand, std::move(answer));
}

void Router::on_answered_here(const Shared& errand, broker::Answer&& answer) {
    // While a receive waited, its key may have been revoked or its namespace suspended.
    if (answer.outcome && errand->is_receive()) {
        auto refusal = suspension_of(errand->client(), keyring_);
        if (const auto objection = errand->objection()) refusal = broker::Refusal{*objection, {}};
        if (refusal) {
            if (const auto leases = errand->leases_in(answer)) give_back(*leases);
            return end(errand, {tl::unexpected(*refusal), {}});
        }
    }
    if (is_routine(answer) && errand->routing_.other_shard() == ShardId{})
        return end(errand, std::move(answer));
    const auto call = errand->call();
    const auto reason = reason_of(answer);
    if (!answer.outcome && comes_again(*call, answer.outcome.error()))
        rate_limit_.refund(*call, quotas_of(*call));
    if (answer.outcome) {
        const auto* sent = std::get_if<broker::Sent>(&*answer.outcome);
        rate_limit_.take_more(*call, *answer.outcome, clock_.steady(),
                              sent && sent->copies > 0 ? quotas_of(*call) : broker::Quotas{});
    }
    if (answer.outcome && auth::may_have_secrets(*answer.outcome))
        return end_opened(errand, answer);
    if (!errand->is_forwarded() && options_.links)
        if (const auto next = routes_.after(*call, errand->routing_, answer,
                                            ShardRoutes::Source::here, clock_.steady()))
            return go_on(errand, *next);
    if (reason == broker::Reason::disk_low || (reason == broker::Reason::queue_full &&
                                               answer.outcome.error().field == broker::quota_field))
        return end(errand, with_rewind_note(answer, engine_));
    end(errand, std::move(answer));
}

void Router::go_on(const Shared& errand, const Routing::Next& next) {
    if (errand->under_way_.is_cancelled() || errand->has_ended_) return;
    const auto place = errand->place_;
    const bool leads_lane = place.connection && lanes_.goes_alone(place);
    if (const auto refusal = refusal_at(next, *errand, routes_, *options_.links, clock_.steady())) {
        // Otherwise those behind it would wait for a leader one after the other, for seconds each.
        if (leads_lane) lanes_.give_up(place, clock_.steady() - engine::leader_patience);
        return end(errand, {tl::unexpected(*refusal), {}});
    }
    if (place.connection && !leads_lane) {
        if (lanes_.put_back(place, errand)) serve_lane(place.lane());
        return;
    }
    if (const auto* here = std::get_if<Routing::Here>(&next))
        return submit(errand, *errand->call(), here->tried);
    const auto* again = std::get_if<Routing::Again>(&next);
    if (!again) return forward(errand, std::get<Routing::There>(next).leader);
    if (again->pause.count() == 0) return dispatch(errand, *errand->call(), again->tried);
    options_.later(again->pause, [this, errand, tried = again->tried] {
        if (!errand->under_way_.is_cancelled() && !errand->has_ended_)
            dispatch(errand, *errand->call(), tried);
    });
}

void Router::forward(const Shared& errand, raft::NodeId leader) {
    if (stops_) return end(errand, refused(broker::Reason::stopping));
    const auto now = clock_.steady();
    const auto call = errand->call();
    if (version_of(*call) > format())  // the leader could not read it
        return end(errand, refused(broker::Reason::format_too_old));
    const auto waited = std::chrono::floor<std::chrono::milliseconds>(now - errand->asked_at);
    auto request = encode(*call, waited);
    const bool polls = errand->is_receive();
    if (polls) {
        const std::lock_guard lock(mutex_);
        polls_.emplace(errand, now);
    }
    const auto step = errand->under_way_.next_step();
    const auto answered = [this, errand](Result<std::string> answer) {
        if (errand->is_receive()) {
            const std::lock_guard lock(mutex_);
            polls_.erase(errand);
        }
        if (answer) return on_answered_there(errand, *std::move(answer));
        go_on(errand, errand->routing_.failed(answer.error().code, clock_.steady()));
    };
    const auto sent = options_.links->call(leader, Stream::calls, std::move(request),
                                           errand->routing_.end(), answered);
    if (!polls) return;
    // Messages that are already on their way still arrive, and are given back.
    errand->under_way_.cancel_with(
        step, [this, sent] { options_.links->abandon(sent, clock_.steady() + crossing_patience); });
}

void Router::on_answered_there(const Shared& errand, std::string&& bytes) {
    auto answer = decode_answer(std::move(bytes));
    if (!answer) return end(errand, refused(broker::Reason::unknown_outcome));
    const auto next = routes_.after(*errand->call(), errand->routing_, *answer,
                                    ShardRoutes::Source::there, clock_.steady());
    next ? go_on(errand, *next) : end(errand, *std::move(answer));
}

void Router::end(const Shared& errand, broker::Answer&& answer) {
    if (errand->has_ended_.exchange(true)) {  // its client was told already that there is nothing
        if (const auto leases = errand->leases_in(answer)) give_back(*leases);
        return;
    }
    leave_lane(*errand, answer.outcome.has_value());
    if (const auto reason = reason_of(answer);
        reason && !errand->is_forwarded() && RefusalLog::keeps(*reason)) {
        const auto call = errand->call();
        const auto& refusal = answer.outcome.error();
        // A send that is out of turn is not lost: its producer sends it again.
        if (refusal.field != broker::follows_field && !comes_again(*call, refusal))
            refusals.add(*call, refusal, quotas_of(*call), clock_.steady());
    }
    const bool may_be_done = !errand->is_forwarded() && errand->routing_.may_be_done();
    if (may_be_done) return errand->answered(told_after_failure(answer));
    errand->answered(std::move(answer));
}

/// Returns the receives that have waited at another node for `age`, which then counts anew.
std::vector<Router::Shared> Router::take_polls(std::chrono::milliseconds age) {
    const std::lock_guard lock(mutex_);
    const auto now = clock_.steady();
    std::vector<Shared> old;
    for (auto& [errand, since] : polls_) {
        if (errand->has_ended_ || now - since < age) continue;
        old.push_back(errand);
        since = now;
    }
    return old;
}

void Router::cut_short(const std::vector<Shared>& polls, broker::Reason reason) {
    for (const auto& errand : polls) {
        drop(errand);
        end(errand, refused(reason));
    }
}

void Router::end_idle_polls(std::chrono::milliseconds age) {
    std::map<std::pair<broker::Namespace, std::string_view>, std::vector<Shared>> by_queue;
    for (const auto& errand : take_polls(age)) {
        const auto& receive = std::get<Errand::Receive>(errand->call_);
        by_queue[{receive.space, receive.queue}].push_back(errand);
    }
    for (auto& [queue, polls] : by_queue) {
        const auto heard = [this, polls = std::move(polls)](const broker::Answer& answer) {
            const auto* view =
                answer.outcome ? std::get_if<broker::QueueView>(&*answer.outcome) : nullptr;
            if (view && view->ready == 0) cut_short(polls, broker::Reason::no_message);
        };
        const broker::Query query{queue.first, broker::GetQueue{queue.second}};
        ask(std::make_shared<OwnErrand>(clock_.steady(), Call{query}, heard));
    }
}

void Router::refuse_polls() { cut_short(take_polls({}), broker::Reason::stopping); }

/// Asks the present leader, which also knows the leases that earlier leaders granted. With several
/// shards the queue may be changing its owner, so the request is routed while this node can wait.
void Router::give_back(const engine::GiveBack& receives) {
    const auto kept = std::make_shared<const engine::GiveBack>(receives);
    const Call undo{broker::Command{kept->space, broker::Unreceive{kept->queue, kept->handles}}};
    const auto unheard = [kept](const broker::Answer&) {};  // If it fails, the leases run out.
    if (routes_.has_several_shards() && !stops_)
        return ask(std::make_shared<OwnErrand>(clock_.steady(), undo, unheard));
    const auto leader = routes_.leader_for(undo, engine_.leader());
    if (!options_.links || leader == raft::NodeId{} || leader == options_.links->self())
        return engine_.give_back(receives);
    options_.links->call(leader, Stream::calls, give_back_call(encode(receives)),
                         clock_.steady() + patience, [](const Result<std::string>&) {});
}

void Router::on_call(std::string request, const Responder& reply) {
    if (const auto back = given_back(request)) {
        auto given = decode_given(*back);
        if (!given) return void(reply.fail(given.error()));
        engine_.give_back(*std::move(given));
        return void(reply.send(std::string()));  // nobody waits for it
    }
    const auto bytes = make_blob(std::move(request));
    auto read = decode_call(*bytes);
    if (!read) return void(reply.fail(read.error()));
    if (is_internal(read->call))
        return void(reply.fail({Code::invalid, "only a leader does that"}));
    const auto errand = std::make_shared<Forwarded>(*this, reply, clock_.steady() - read->waited,
                                                    bytes, read->version);
    if (!read->call.key.empty()) read->call.client = keyring_.named(read->call.key);
    errand->set_call(std::move(read->call));
    if (errand->is_receive())
        reply.on_gone([this, weak = std::weak_ptr<Errand>(errand)] {
            if (const auto present = weak.lock()) drop(present);
        });
    ask(errand);
}

}  // namespace cmq::cluster
