#include "node/secrets/rotation.h"

#include <algorithm>
#include <future>
#include <set>

#include "auth/stored_secrets.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/text.h"
#include "broker/shards/owners.h"
#include "cluster/rpc/notices.h"
#include "engine/members/posts.h"

namespace cmq::node {
namespace {

using broker::RotationPhase;

constexpr std::chrono::seconds rotation_tick{1};
constexpr unsigned reread_ticks = 10;
/// A command that was sealed just before a change may be applied after it, so a leader looks again
/// soon, and now and then from there on.
constexpr unsigned first_sweep_ticks = 3, sweep_ticks = 60;
constexpr std::chrono::milliseconds rotation_glance{50}, shard_glance{200};
constexpr std::chrono::seconds member_patience{2};   // for one answer
constexpr std::chrono::seconds secrets_patience{3};  // for a member to get the new secrets
constexpr std::chrono::seconds step_patience{10};    // for the members to follow a step

tl::unexpected<Error> node_stops() { return fail(Code::busy, "this node stops"); }

/// Calls `begin` with a function that takes the value. Returns nothing if the node stops first.
template <class Value>
std::optional<Value> wait_for_value(const std::stop_token& stop, const auto& begin) {
    const auto promise = std::make_shared<std::promise<Value>>();
    auto future = promise->get_future();
    begin([promise](Value value) { promise->set_value(std::move(value)); });
    while (future.wait_for(rotation_glance) != std::future_status::ready)
        if (stop.stop_requested()) return std::nullopt;
    return future.get();
}

/// Returns "node 2, node 3" for the members that are not ready.
std::string unready_nodes(const auto& members, const auto& is_ready) {
    std::string names;
    for (const auto& [node, member] : members)
        if (!is_ready(member))
            names += (names.empty() ? "node " : ", node ") +
                     std::to_string(broker::number_of(node)) + (member ? "" : " (no answer)");
    return names;
}

/// Returns why a rotation that is in version `version` of the directory cannot end in this shard
/// yet; empty: it can.
std::string_view obstacle_in_shard(const broker::ShardReport& report, LogIndex version) {
    using enum broker::SplitStage;
    if (report.split && (report.split->stage == frozen || report.split->stage == finished))
        return "is being split";
    if (report.adopted < version || report.has_stale_secrets)
        return "still has secrets under the old root key";
    return {};
}

broker::Answer rotation_answer(Result<broker::Rotated> result) {
    using broker::Reason;
    if (result) return {broker::Reply{*std::move(result)}, {}};
    const auto& error = result.error();
    const auto refusal = error.code == Code::busy ? broker::Refusal{Reason::stopping, {}}
                         : error.code == Code::unavailable
                             ? broker::Refusal{Reason::not_leader, {}}
                             : broker::Refusal{Reason::rotation, error.message};
    return {tl::unexpected(refusal), {}};
}

}  // namespace

bool Rotation::Member::has(const std::string& id) const {
    return std::ranges::find(ids, id) != ids.end();
}

void Rotation::start() {
    // A rotation may be under way, and decides which tokens are valid.
    if (ports_.secrets.held()->generations.size() > 1) reread();
    thread_ = std::jthread([this](const std::stop_token& stop) { work(stop); });
}

void Rotation::stop() {
    thread_ = {};
    std::unique_lock lock(mutex_);
    has_stopped_ = true;
    const auto unanswered = std::exchange(asked_, {});
    lock.unlock();
    for (const auto& one : unanswered) one.second(rotation_answer(node_stops()));
}

void Rotation::ask(broker::RotateSecrets wish, engine::Continuation done) {
    std::unique_lock lock(mutex_);
    if (has_stopped_) {
        lock.unlock();
        return done(rotation_answer(node_stops()));
    }
    asked_.emplace_back(wish, std::move(done));
    is_woken_ = true;
    wakes_.notify_one();
}

void Rotation::reread() {
    const std::lock_guard lock(mutex_);
    is_woken_ = true;
    wakes_.notify_one();
}

/// A question means that a rotation is under way, so it also wakes the thread.
bool Rotation::hear(std::string_view request, const cluster::Responder& reply) {
    if (!request.starts_with(cluster::secrets_mark)) return false;
    const auto held = ports_.secrets.held();
    const auto* wanted = held->find(request.substr(cluster::secrets_mark.size()));
    const auto member = own();
    std::string bytes;
    Encoder out(bytes);
    out.u8(member.is_elsewhere ? 1 : 0).varint(member.step).varint(member.applied);
    out.varint(member.ids.size());
    for (const auto& id : member.ids) out.text(id);
    out.text(wanted && wanted->has_authority() ? secrets_text({*wanted}) : std::string());
    (void)reply.send(std::move(bytes));  // lost: it asks again
    reread();
    return true;
}

void Rotation::work(const std::stop_token& stop) {
    name_thread("secrets");
    stop_ = stop;
    for (unsigned ticks = 0; !stop.stop_requested();) {
        std::unique_lock lock(mutex_);
        const bool is_woken = wakes_.wait_for(lock, stop, rotation_tick, [this] {
            return std::exchange(is_woken_, false) || !asked_.empty();
        });
        if (stop.stop_requested()) return;
        if (asked_.empty()) {
            lock.unlock();
            tend(is_woken ? 0 : ++ticks);
            continue;
        }
        const auto asked = std::move(asked_.front());
        asked_.pop_front();
        lock.unlock();
        asked.second(rotation_answer(asked.first.finishes ? finish_rotation() : start_rotation()));
    }
}

/// `ticks` is 0 if the thread was woken. An idle node does not ask its engine.
void Rotation::tend(unsigned ticks) {
    auto done = ports_.secrets.note_active_key();
    const auto then = [&done](const Status& next) {
        if (done) done = next;
    };
    if (ticks % reread_ticks == 0) {
        const auto changed = ports_.secrets.reread();
        is_changed_ |= changed.value_or(false);
        if (!changed) then(tl::unexpected(changed.error()));
    }
    if (ticks == 0 || is_changed_ || present_step() != followed_) then(follow());
    if (!ports_.engine.leads()) {
        sweep_at_ = sweeps_ = 0;
    } else if (ticks > sweep_at_) {
        then(reseal());
        sweep_at_ = ticks + (sweeps_++ == 0 ? first_sweep_ticks : sweep_ticks);
    }
    if (!done) complain(done.error());
}

std::uint64_t Rotation::present_step() const {
    if (const auto copy = ports_.directory()) return copy->head.rotation.step;
    return ports_.engine.figures().group.state.rotation_step;
}

/// Without a leader, and during a stop, there is nothing for an operator to do.
void Rotation::complain(const Error& error) {
    if (error.code == Code::unavailable || error.code == Code::busy) return;
    if (std::exchange(failure_, error.message) != error.message)
        log::error("secrets_failed", {{"detail", failure_}});
}

bool Rotation::pause(std::chrono::milliseconds time) {
    std::unique_lock lock(mutex_);
    (void)wakes_.wait_for(lock, stop_, time, [] { return false; });
    return !stop_.stop_requested();
}

Result<broker::SecretsView> Rotation::look(std::optional<std::string> stale_under) {
    using Seen = std::optional<broker::SecretsView>;
    auto seen = wait_for_value<Seen>(stop_, [&](auto done) {
        ports_.engine.look_at_secrets(std::move(stale_under), std::move(done));
    });
    if (!seen) return node_stops();
    if (!*seen) return fail(Code::unavailable, "this node is installing a snapshot");
    auto view = **std::move(seen);
    if (const auto copy = ports_.directory()) {
        view.rotation = copy->head.rotation;
        view.members.clear();
        for (const auto& row : copy->head.nodes)
            if (engine::post_of(copy->head.layout, row.node).duty != broker::Duty::released)
                view.members.push_back(row.node);
        for (const auto& row : copy->head.nodes)
            if (broker::is_following_node(row)) view.following.push_back(row.node);
    }
    return view;
}

/// Brings this node in line with its state. Only then does it tell others of the step.
Status Rotation::follow() {
    view_ = CMQ_TRY(look());
    const auto& rotation = view_.rotation;
    const auto lacks_next = [&] {
        return rotation.phase != RotationPhase::done && !ports_.secrets.held()->find(rotation.to);
    };
    const auto fetched = lacks_next() ? fetch() : Status{};
    const auto before = ports_.secrets.held();
    const auto changed = ports_.secrets.follow(rotation);
    is_changed_ |= changed.value_or(ports_.secrets.held() != before);
    if (is_changed_) CMQ_TRY(ports_.on_change());
    is_changed_ = false;
    if (!changed) return tl::unexpected(changed.error());
    const auto step = lacks_next() ? 0 : rotation.step;
    if (followed_.exchange(step) != step) sweep_at_ = sweeps_ = 0;
    if (!fetched) complain(fetched.error());  // another start can put that right
    return {};
}

/// It is no error if nobody has the new secrets: this may be an old rotation in the log.
Status Rotation::fetch() {
    const auto& id = view_.rotation.to;
    if (ports_.secrets.held()->in_use.is_elsewhere) {
        is_changed_ |= CMQ_TRY(ports_.secrets.reread());
        if (ports_.secrets.held()->find(id)) return {};
        return fail(Code::invalid, "cluster.secrets lacks the new root key, " + hex_encode(id));
    }
    auto found = std::exchange(offered_, {});
    if (found && found->id() != id) offered_ = std::exchange(found, {});
    if (!found)
        for (const auto& [node, member] : ask_members(id))
            if (const auto sent = parse_secrets(member ? member->secrets : std::string()))
                found = sent->front();
    if (found && found->id() == id) is_changed_ |= CMQ_TRY(ports_.secrets.accept(*found));
    return {};
}

/// Seals what is plain, and what is under the old root key once this node uses the new one.
Status Rotation::reseal() {
    auto shard = broker::first_shard;
    if (const auto copy = ports_.directory()) {
        if (!ports_.engine.leads()) return {};
        shard = engine::post_of(copy->head.layout, ports_.self).shard;
    }
    const bool has_switched = ports_.secrets.held()->active().id() == view_.rotation.to;
    const auto old = has_switched ? view_.rotation.from : std::string();
    std::string last;  // the first value of the previous command
    auto progress = ports_.clock.steady();
    while (true) {
        const auto stale = CMQ_TRY(look(old)).stale;
        if (stale.empty()) return {};
        const auto& first = stale.front();
        auto mark = first.key + std::to_string(first.subscription) + first.value;
        if (mark == last) {  // this node has not applied it yet
            if (!pause(rotation_glance)) return node_stops();
            if (ports_.clock.steady() < progress + step_patience) continue;
            return fail(Code::unavailable, "this node does not keep up");
        }
        broker::Reseal command;
        for (const auto& secret : stale) {
            auto value = auth::resealed(*ports_.secrets.root_keys(), secret);
            if (!value)
                return fail(Code::corrupt,
                            (secret.key.empty() ? "a subscription" : "key " + secret.key) + ": " +
                                value.error().message + "; set it again, or delete it");
            command.secrets.push_back({secret, xxh3(secret.value)});
            command.secrets.back().secret.value = *std::move(value);
        }
        CMQ_TRY(propose(std::move(command), shard));
        last = std::move(mark);
        progress = ports_.clock.steady();
    }
}

std::optional<broker::Answer> Rotation::ask_leader(cluster::Call call) {
    return wait_for_value<broker::Answer>(stop_, [&](auto done) {
        ports_.router.ask(std::make_shared<cluster::OwnErrand>(ports_.clock.steady(),
                                                               std::move(call), std::move(done)));
    });
}

Status Rotation::propose(broker::Action action, ShardId shard) {
    cluster::Call call{broker::Command{{}, std::move(action)}};
    if (shard != broker::first_shard) call.shard = shard;
    const auto answer = ask_leader(std::move(call));
    if (!answer) return node_stops();
    if (answer->outcome) return {};
    const auto& refusal = answer->outcome.error();
    if (refusal.reason == broker::Reason::rotation) return fail(Code::exists, refusal.field);
    return fail(Code::unavailable, "no leader has confirmed it");
}

Rotation::Member Rotation::own() const {
    const auto held = ports_.secrets.held();
    Member member{held->in_use.is_elsewhere, followed_, present_step()};
    for (const auto& generation : held->generations) member.ids.push_back(generation.id());
    return member;
}

Rotation::Members Rotation::ask_members(const std::string& wanted) {
    using Heard = Result<std::string>;
    const auto self = ports_.self;
    Members members{{self, own()}};
    std::map<NodeId, std::future<Heard>> answers;
    for (const auto node : view_.members) {
        members.try_emplace(node);
        if (node == self || !ports_.links) continue;
        const auto promise = std::make_shared<std::promise<Heard>>();
        answers[node] = promise->get_future();
        (void)ports_.links->call(node, cluster::Stream::calls,
                                 std::string(cluster::secrets_mark) + wanted,
                                 ports_.clock.steady() + member_patience,
                                 [promise](Heard heard) { promise->set_value(std::move(heard)); });
    }
    for (auto& [node, answer] : answers) {
        while (answer.wait_for(rotation_glance) != std::future_status::ready)
            if (stop_.stop_requested()) return members;
        const auto bytes = answer.get().value_or("");
        Decoder in(bytes);
        Member member;
        member.is_elsewhere = in.u8() != 0;
        member.step = in.varint();
        member.applied = in.varint();
        for (auto left = in.varint(); left > 0 && in.ok(); --left)
            member.ids.emplace_back(in.text());
        member.secrets = in.text();
        if (in.done()) members[node] = std::move(member);
    }
    for (const auto node : view_.following)
        if (!members[node]) members.erase(node);
    return members;
}

/// Returns what the members say once all are ready, or when the time is up.
Rotation::Members Rotation::await(const std::function<bool(const std::optional<Member>&)>& is_ready,
                                  std::chrono::seconds patience) {
    const auto end = ports_.clock.steady() + patience;
    while (true) {
        tend(0);
        auto members = ask_members();
        if (unready_nodes(members, is_ready).empty() || ports_.clock.steady() >= end ||
            !pause(rotation_glance))
            return members;
    }
}

/// This node may lag, and must not decide from an old state. A command that changes nothing shows
/// that there is a leader, which by then has applied every step.
Result<Rotation::Members> Rotation::catch_up() {
    is_changed_ |= CMQ_TRY(ports_.secrets.reread());
    CMQ_TRY(propose(broker::Reseal{}));
    const auto end = ports_.clock.steady() + step_patience;
    while (true) {
        CMQ_TRY(follow());
        auto members = ask_members();
        const auto is_ahead = [this](const auto& entry) {
            return entry.second && entry.second->applied > view_.rotation.step;
        };
        if (std::ranges::none_of(members, is_ahead)) return members;
        if (!pause(rotation_glance)) return node_stops();
        if (ports_.clock.steady() >= end)
            return fail(Code::unavailable, "this node does not keep up");
    }
}

/// Returns when this node has followed the step.
Status Rotation::advance(broker::RotationState next, const Members& ready) {
    next.step = view_.rotation.step + 1;
    broker::AdvanceRotation command{next};
    for (const auto& entry : ready) command.ready.push_back(entry.first);
    for (const auto node : view_.members)
        if (std::ranges::count(view_.following, node) > 0) command.ready.push_back(node);
    // After a change of leader it is repeated, and then refused although it took effect.
    auto proposed = propose(std::move(command));
    const auto end = ports_.clock.steady() + (proposed ? step_patience : member_patience);
    while (true) {
        CMQ_TRY(follow());
        const auto& present = view_.rotation;
        if (present.step >= next.step && present.to == next.to) return {};
        if (!pause(rotation_glance)) return node_stops();
        if (present.step >= next.step || ports_.clock.steady() >= end) break;
    }
    if (!proposed) return proposed;
    return fail(Code::unavailable, "this node does not keep up");
}

/// Returns the id of the new root key. A member with `cluster.secrets` takes no secrets from other
/// nodes, so then they must be those that the operator has supplied.
Result<std::string> Rotation::choose_next(const Members& members) {
    const auto active = ports_.secrets.held()->active().id();
    bool is_supplied = false;
    for (const auto& [node, member] : members) {
        if (!member || !member->is_elsewhere) continue;
        if (!member->ids.empty() && member->ids.back() != active) return member->ids.back();
        is_supplied = true;
    }
    if (is_supplied)
        return fail(
            Code::invalid,
            "cluster.secrets has no new secrets; make them with cmq init --secrets NEW, and "
            "append NEW to that file on every node");
    if (const auto present = ports_.secrets.authority(); !present)
        return fail(Code::invalid, "this node lacks its CA: " + present.error().message);
    offered_ = CMQ_TRY(make_generation(ports_.clock.wall()));
    return offered_->id();
}

Result<broker::Rotated> Rotation::start_rotation() {
    const auto members = CMQ_TRY(catch_up());
    const auto has_next = [this](const auto& entry) {
        return entry.second && entry.second->has(view_.rotation.to);
    };
    if (view_.rotation.phase == RotationPhase::done || std::ranges::none_of(members, has_next)) {
        const auto next = CMQ_TRY(choose_next(members));
        const auto present = ports_.secrets.held()->active().id();
        CMQ_TRY(advance({0, RotationPhase::started, present, next}, {}));
    }
    return report();
}

Result<broker::Rotated> Rotation::finish_rotation() {
    (void)CMQ_TRY(catch_up());
    if (view_.rotation.step == 0)
        return fail(Code::invalid, "none has been started; first run: cmq cluster rotate start");
    const auto id = view_.rotation.to;
    while (view_.rotation.phase != RotationPhase::done && view_.rotation.to == id) {
        auto next = view_.rotation;
        const bool is_started = next.phase == RotationPhase::started;
        const auto is_ready = [step = next.step](const std::optional<Member>& member) {
            return member && member->step >= step;
        };
        auto members = await(is_ready, is_started ? secrets_patience : step_patience);
        for (const auto node : view_.following) members.erase(node);
        if (stop_.stop_requested()) return node_stops();
        if (const auto nodes = unready_nodes(members, is_ready); !nodes.empty())
            return fail(Code::exists,
                        (is_started ? "these nodes lack the new secrets: "
                                    : "these nodes do not use the new secrets yet: ") +
                            nodes +
                            ". Start them, look for secrets_failed in their logs, or "
                            "remove them; then repeat the command");
        if (view_.rotation != next) continue;  // another node was asked, too
        if (!is_started) CMQ_TRY(ports_.directory() ? await_shards() : reseal());
        next.phase = is_started ? RotationPhase::switched : RotationPhase::done;
        CMQ_TRY(advance(next, members));
    }
    return report();
}

/// Waits until no shard has a secret under the old root key. A shard that has none passes none on
/// to a later child; an earlier one may not be in the directory yet, so its parent names it.
Status Rotation::await_shards() {
    const auto copy = ports_.directory();
    const auto end = ports_.clock.steady() + step_patience;
    std::set<ShardId> left{broker::first_shard};
    for (const auto& [id, entry] : copy->head.layout.shards)
        if (entry.stage == broker::ShardStage::live) left.insert(id);
    while (!left.empty()) {
        if (auto swept = reseal(); !swept && swept.error().code != Code::unavailable) return swept;
        const auto shard = *left.begin();
        cluster::Call describe{engine::ClusterRequest{broker::DescribeShard{}}};
        describe.shard = shard;
        const auto answer = ask_leader(std::move(describe));
        if (!answer) return node_stops();
        const auto* state =
            answer->outcome ? std::get_if<broker::ShardState>(&*answer->outcome) : nullptr;
        const auto obstacle =
            state ? obstacle_in_shard(state->report, copy->head.version) : "has no leader";
        if (state && obstacle.empty()) {
            const auto& split = state->report.split;
            if (split && split->stage == broker::SplitStage::trimmed &&
                !broker::is_removed(copy->head.layout, split->child))
                left.insert(split->child);
            left.erase(shard);
            continue;
        }
        if (ports_.clock.steady() >= end)
            return fail(Code::exists, "shard " + std::to_string(shard.value) + ' ' +
                                          std::string(obstacle) + "; repeat the command later");
        if (!pause(shard_glance)) return node_stops();
    }
    return {};
}

/// Waits for the members that answer to follow the present step.
Result<broker::Rotated> Rotation::report() {
    const auto rotation = view_.rotation;
    const auto has_followed = [&rotation](const std::optional<Member>& member) {
        return member && member->step >= rotation.step;
    };
    const auto members =
        await([&](const std::optional<Member>& member) { return !member || has_followed(member); },
              secrets_patience);
    const auto held = ports_.secrets.held();
    if (!held->find(rotation.to))
        return fail(Code::exists, "this node lacks the new secrets; ask another node");
    broker::Rotated rotated{rotation.phase, rotation.to, held->trusted()};
    if (!held->active().has_authority())
        rotated.authorities = CMQ_TRY(ports_.secrets.authority()).certificate;
    for (const auto& [node, member] : members)
        (has_followed(member) ? rotated.nodes : rotated.lacking).push_back(node);
    return rotated;
}

}  // namespace cmq::node
