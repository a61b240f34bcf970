#include "tests/simulation/key_holder.h"

#include <algorithm>

#include "tests/simulation/cluster.h"

namespace cmq::simulation {
namespace {

bool has_enabled_key(const Machine& machine, const std::string& id) {
    const auto& key = machine.tenants().keys.find(id);
    return key && key->enabled;
}

/// Looks at the keys that a node knows by now, as its router does.
class KeyPermit final : public engine::Permit {
public:
    KeyPermit(const Machine& machine, std::string id) : machine_(machine), id_(std::move(id)) {}
    std::optional<broker::Reason> objection() const override {
        if (has_enabled_key(machine_, id_)) return std::nullopt;
        return broker::Reason::key_refused;
    }

private:
    const Machine& machine_;
    std::string id_;
};

bool has_reason(const broker::Answer& answer, broker::Reason reason) {
    return !answer.outcome && answer.outcome.error().reason == reason;
}

}  // namespace

void KeyHolder::act() {
    constexpr std::size_t valid_max = 4;
    if (draw(4) != 0) return;
    const auto chosen = draw(64);
    const auto node = chosen < 12 ? cluster_.leader_number() : 1 + draw(cluster_.count());
    if (node == 0 || !cluster_.is_up(node)) return;
    if (cluster_.machine(node).tenants().as_of == LogIndex{}) return;  // it has no keys yet
    if (chosen >= 8) return use(node);
    if (chosen == 7) return declare(node);
    if (chosen == 6 && !keys_.empty())
        return look_up(node, std::next(keys_.begin(), std::ptrdiff_t(draw(keys_.size())))->first);
    if (const auto unsure = keys_at(Stage::being_revoked); !unsure.empty())
        return revoke(node, unsure.front());
    const auto valid = keys_at(Stage::valid);
    valid.size() < valid_max ? create(node) : revoke(node, valid[draw(valid.size())]);
}

std::vector<std::string> KeyHolder::keys_at(Stage stage) const {
    std::vector<std::string> ids;
    for (const auto& [id, its_stage] : keys_)
        if (its_stage == stage) ids.push_back(id);
    return ids;
}

void KeyHolder::order(std::size_t node, const broker::Action& action, engine::Continuation done,
                      const std::string& key) {
    const auto caller = "10.0.0.1 " + key;
    cluster_.ask(node, engine::request_of({broker::default_namespace, action, caller}, {}),
                 std::move(done));
}

/// Some are temporary keys, which only have to be the same on all replicas.
void KeyHolder::create(std::size_t node) {
    const auto id = "key" + std::to_string(++made_);
    broker::CreateKey command{{}, {.id = id, .sealed_secret = "s", .rights = broker::all_verbs()}};
    if (const auto valid = keys_at(Stage::valid); !valid.empty() && draw(4) == 0) {
        command.lifetime = 10;
        return order(
            node, command, [](const broker::Answer&) {}, valid.front());
    }
    order(node, command, [this, id](const broker::Answer& answer) {
        if (answer.outcome) keys_[id] = Stage::valid;
    });
}

void KeyHolder::revoke(std::size_t node, const std::string& id) {
    keys_[id] = Stage::being_revoked;
    const auto action = draw(2) == 0 ? broker::Action(broker::DeleteKey{id})
                                     : broker::Action(broker::SetKey{.id = id, .enabled = false});
    order(node, action, [this, id](const broker::Answer& answer) {
        if (answer.outcome || has_reason(answer, broker::Reason::key_missing))
            keys_[id] = Stage::revoked;
    });
}

/// The file has a key of its own, and tries to bring back a revoked one.
void KeyHolder::declare(std::size_t node) {
    broker::DeclareKeys command{cluster_.machine(node).self()};
    std::vector<std::string> ids{"filed" + std::to_string(draw(3))};
    if (const auto revoked = keys_at(Stage::revoked); !revoked.empty())
        ids.push_back(revoked[draw(revoked.size())]);
    for (const auto& id : ids)
        command.keys.push_back({id, broker::default_namespace, "s", {}, std::to_string(draw(2))});
    order(node, command, [](const broker::Answer&) {});
}

void KeyHolder::look_up(std::size_t node, const std::string& id) {
    broker::Query query{broker::default_namespace, broker::ListKeys{.id = id}};
    query.key = broker::owner_key_id;
    const bool was_revoked = keys_.at(id) == Stage::revoked;
    cluster_.ask(node, engine::Look{query, {}}, [this, id, was_revoked](const auto& answer) {
        if (!answer.outcome && !has_reason(answer, broker::Reason::key_missing)) return;
        const bool is_enabled =
            answer.outcome && std::get<broker::KeyList>(*answer.outcome).keys.at(0).key.enabled;
        if (is_enabled && was_revoked) problem_ = id + " is enabled after its revocation";
        if (!is_enabled && keys_.at(id) == Stage::valid) problem_ = id + " was lost";
    });
}

/// Prefers a revoked key that the node still admits. The queue does not exist, and only the state
/// can say so: that answer shows that the request was served.
void KeyHolder::use(std::size_t node) {
    const auto& machine = cluster_.machine(node);
    std::string id;
    bool was_revoked = false;
    for (const auto& key : machine.tenants().keys.items()) {
        const auto known = keys_.find(key->id);
        if (!key->enabled || known == keys_.end() || was_revoked) continue;
        id = key->id;
        was_revoked = known->second == Stage::revoked;
    }
    if (id.empty() || (!was_revoked && draw(4) != 0)) return;
    const auto permit = std::make_shared<const KeyPermit>(machine, id);
    const auto done = [this, id, was_revoked, permit](const broker::Answer& answer) {
        if (was_revoked && has_reason(answer, broker::Reason::key_refused)) ++counts_.stopped;
        if (!has_reason(answer, broker::Reason::queue_missing)) return;
        ++counts_.served;
        if (was_revoked) problem_ = id + " was accepted after its revocation was answered";
    };
    const engine::Look look{{broker::default_namespace, broker::GetQueue{"vault"}}, {}};
    auto request = draw(2) == 0 ? engine::Request(look) : request_of(broker::ClearQueue{"vault"});
    cluster_.ask(node, std::move(request), done, {}, permit.get());
}

}  // namespace cmq::simulation
