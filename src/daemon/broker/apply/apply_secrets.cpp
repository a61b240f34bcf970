// The rotation of the cluster secrets, and the sealed values that it replaces (broker/rotation.h).
#include <algorithm>
#include <utility>
#include <vector>

#include "base/hash.h"
#include "broker/apply/core.h"
#include "broker/sealed.h"

namespace cmq::broker {
namespace {

auto secrets_in(Subscription& subscription) {
    std::vector all{std::pair{SecretKind::subscription_secret, &subscription.secret},
                    std::pair{SecretKind::subscription_secret, &subscription.old_secret.value},
                    std::pair{SecretKind::headers, &subscription.attributes.headers},
                    std::pair{SecretKind::basic_auth, &subscription.attributes.basic_auth},
                    std::pair{SecretKind::links, &subscription.attributes.links}};
    for (auto& former : subscription.former_secrets)
        all.emplace_back(SecretKind::subscription_secret, &former);
    return all;
}

/// Returns the first `reseal_max` secrets whose value `is_wanted`.
std::vector<StoredSecret> find_secrets(Core& core, const auto& is_wanted) {
    std::vector<StoredSecret> found;
    const auto takes = [&](const std::string& value) {
        return found.size() < reseal_max && !value.empty() && is_wanted(value);
    };
    for (const auto* row : core.tenants.keys()) {
        if (!core.shards.keeps_directory()) break;  // They arrive resealed.
        const auto& key = row->key;
        if (takes(key.sealed_secret))
            found.push_back({SecretKind::key_secret, key.id, 0, 0, key.sealed_secret});
        if (takes(key.sealed_token))
            found.push_back({SecretKind::key_token, key.id, 0, 0, key.sealed_token});
    }
    for (const auto& [id, subscription] : core.topics.all())
        for (const auto& [kind, value] : secrets_in(*subscription))
            if (takes(*value))
                found.push_back(
                    {kind, {}, id.value, core.waiting_for(*subscription).space.value, *value});
    return found;
}

void reseal_key(Core& core, const ResealedSecret& wanted) {
    const auto& secret = wanted.secret;
    const auto* row = core.tenants.find_key(secret.key);
    if (!row || !core.shards.keeps_directory()) return;
    auto key = row->key;
    auto& value = secret.kind == SecretKind::key_token ? key.sealed_token : key.sealed_secret;
    if (value.empty() || xxh3(value) != wanted.replaces) return;
    value = secret.value;
    core.tenants.reseal(key.id, key.sealed_secret, key.sealed_token);
}

/// The secret itself stays the same, so whoever pushes need not be told.
void reseal_subscription(Core& core, const ResealedSecret& wanted) {
    auto* subscription = core.topics.subscription(QueueId{wanted.secret.subscription});
    if (!subscription) return;
    for (const auto& [kind, value] : secrets_in(*subscription)) {
        if (kind != wanted.secret.kind || value->empty() || xxh3(*value) != wanted.replaces)
            continue;
        core.store.flush.touch(*subscription);
        *value = wanted.secret.value;
    }
}

/// A start may take the place of any phase: the secrets of an earlier one may be lost.
bool may_follow(const RotationState& present, const RotationState& next) {
    if (next.step != present.step + 1) return false;
    if (next.phase == RotationPhase::started) return true;
    if (next.from != present.from || next.to != present.to) return false;
    return present.phase ==
           (next.phase == RotationPhase::done ? RotationPhase::switched : RotationPhase::started);
}

}  // namespace

RotationState rotation_of(const Core& core) {
    const auto* stored = core.tenants.rotation.find(0);
    return stored ? *stored : RotationState{};
}

bool has_secrets_under(Core& core, std::string_view root_key) {
    const auto is_under = [root_key](std::string_view value) {
        return root_key_of(value) == root_key;
    };
    return !find_secrets(core, is_under).empty();
}

SecretsView secrets_of(Core& core, const std::optional<std::string>& root_key) {
    SecretsView view{rotation_of(core)};
    for (const auto& entry : core.directory.nodes())
        if (!core.shards.is_released(entry.node)) view.members.push_back(entry.node);
    for (const auto& entry : core.directory.nodes())
        if (is_following_node(entry)) view.following.push_back(entry.node);
    if (root_key)
        view.stale = find_secrets(core, [&root_key](std::string_view value) {
            return !is_sealed(value) || root_key_of(value) == *root_key;
        });
    return view;
}

Outcome on(Core& core, const Context&, const AdvanceRotation& command) {
    const auto& next = command.next;
    if (next.phase > RotationPhase::switched || next.from.size() != root_key_id_bytes ||
        next.to.size() != root_key_id_bytes || next.from == next.to)
        return refuse(Reason::out_of_range, "rotation");
    if (!may_follow(rotation_of(core), next))
        return refuse(Reason::rotation, "another command has changed it meanwhile; try again");
    const auto is_ready = [&](const NodeEntry& entry) {
        return core.shards.is_released(entry.node) ||
               std::ranges::find(command.ready, entry.node) != command.ready.end();
    };
    if (next.phase != RotationPhase::started &&
        !std::ranges::all_of(core.directory.nodes(), is_ready))
        return refuse(Reason::rotation, "a node has joined meanwhile; try again");
    if (next.phase == RotationPhase::done && has_secrets_under(core, next.from))
        return refuse(Reason::rotation, "a secret is still under the old root key; try again");
    core.tenants.rotation.edit(0) = next;
    return Done{};
}

Outcome on(Core& core, const Context&, const Reseal& command) {
    const auto is_valid = [](const ResealedSecret& one) { return is_sealed(one.secret.value); };
    if (command.secrets.size() > reseal_max || !std::ranges::all_of(command.secrets, is_valid))
        return refuse(Reason::out_of_range, "secrets");
    for (const auto& wanted : command.secrets) {
        const auto kind = wanted.secret.kind;
        const bool is_of_key = kind == SecretKind::key_secret || kind == SecretKind::key_token;
        is_of_key ? reseal_key(core, wanted) : reseal_subscription(core, wanted);
    }
    return Done{};
}

}  // namespace cmq::broker
