#include "node/keys/key_table.h"

#include <algorithm>
#include <unordered_set>
#include <utility>

namespace cmq::node {
namespace {

/// Connections and last use belong to a secret, so one that has not changed must stay the same.
std::shared_ptr<const auth::Secret> shared_secret(const auth::Known* before,
                                                  const std::string& secret_key,
                                                  const std::string& token) {
    if (before && before->secret->is(secret_key, token)) return before->secret;
    return std::make_shared<const auth::Secret>(secret_key, token);
}

void put_key(auth::KeyFacts facts, const auth::Credentials& previous, auth::Credentials& table) {
    auto key = previous.share(facts.id);
    if (!key || static_cast<const auth::KeyFacts&>(*key) != facts)
        key = std::make_shared<const auth::Known>(std::move(facts));
    table.put(key);
}

auth::KeyFacts own_facts(const broker::KeyDefinition& key) {
    return {.id = key.id,
            .space = key.space,
            .enabled = key.enabled,
            .allow_sha1 = key.allow_sha1,
            .allow_unsigned_at = key.allow_unsigned_at,
            .rights = key.rights,
            .expires = key.expires,
            .is_temporary = !key.parent.empty(),
            .for_console = key.for_console,
            .parent = key.parent};
}

/// A temporary key has only what its parent still has. `parent` null: it is gone.
void narrow_to(const auth::Known* parent, auth::KeyFacts& key) {
    key.enabled = key.enabled && parent && parent->enabled;
    if (!parent) return;
    key.rights = key.rights.within(parent->rights);
    if (parent->expires && (!key.expires || *parent->expires < *key.expires))
        key.expires = parent->expires;
}

/// Whoever can read the root key can act as operator, so that nobody is locked out.
void add_owner_key(const std::string& secret, const auth::Credentials& previous,
                   auth::Credentials& table) {
    if (secret.empty()) return table.erase(broker::owner_key_id);
    broker::KeyDefinition owner;
    owner.id = broker::owner_key_id;
    owner.space = broker::default_namespace;
    owner.rights.role = broker::Role::cluster_operator;
    auto facts = own_facts(owner);
    facts.secret = shared_secret(previous.find(owner.id), secret, {});
    put_key(std::move(facts), previous, table);
}

/// The state has the last word about every id that it knows, also as that of a deleted key.
void add_file_keys(const KeyTableBuilder::Sources& sources, const auth::Credentials& previous,
                   auth::Credentials& table) {
    const auto& gone = sources.tenants.deleted;
    const std::unordered_set<std::string_view> deleted(gone.begin(), gone.end());
    for (const auto& key : sources.file) {
        if (table.find(key.id) || deleted.contains(key.id)) continue;
        auto facts = auth::facts_of(key);
        facts.secret = shared_secret(previous.find(key.id), key.secret_key, key.token);
        put_key(std::move(facts), previous, table);
    }
}

void unlist_key(auto& lists, const auto& name, const std::string& id) {
    const auto found = lists.find(name);
    if (found == lists.end()) return;
    found->second.erase(id);
    if (found->second.empty()) lists.erase(found);
}

}  // namespace

std::string token_purpose(std::string_view id) { return std::string(id) + " token"; }

KeyTableBuilder::Built KeyTableBuilder::build(const Sources& sources,
                                              const auth::Credentials& previous) {
    Built built{auth::Credentials(sources.tenants.namespaces, previous.keys())};
    const auto affected = take_changes(sources);
    for (const auto& id : affected) built.table.erase(id);
    for (const bool is_temporary : {false, true})  // parents first
        for (const auto& id : affected) {
            const auto& key = keys_.find(id);
            if (!key || key->parent.empty() == is_temporary) continue;
            auto facts = own_facts(*key);
            facts.secret = secret_of(*key, sources, previous);
            if (!facts.secret) {
                built.unreadable.push_back(id);
                continue;
            }
            if (is_temporary) narrow_to(built.table.find(key->parent), facts);
            if (facts.expires && *facts.expires <= sources.now) facts.enabled = false;
            put_key(std::move(facts), previous, built.table);
        }
    if (const auto next = expiries_.upper_bound(sources.now); next != expiries_.end())
        built.next_expiry = next->first;
    add_owner_key(sources.owner_secret, previous, built.table);
    if (sources.is_imported) return built;
    add_file_keys(sources, previous, built.table);
    for (const auto& key : sources.file) provisional_.insert(key.id);
    return built;
}

KeyTableBuilder::Ids KeyTableBuilder::take_changes(const Sources& sources) {
    auto ids = std::exchange(provisional_, {});
    keys_.compare(sources.tenants.keys, [&](const auto& before, const auto& after) {
        if (before && after && *before == *after) return;
        const auto& id = (after ? after : before)->id;
        ids.insert(id);
        if (before) unlist_key(children_, before->parent, id);
        if (before && before->expires) unlist_key(expiries_, *before->expires, id);
        if (after && !after->parent.empty()) children_[after->parent].insert(id);
        if (after && after->expires) expiries_[*after->expires].insert(id);
        if (!after) opened_.erase(id);
    });
    keys_ = sources.tenants.keys;
    const auto last = std::exchange(built_at_, sources.now);  // The clock may have been set back.
    const auto end = expiries_.upper_bound(std::max(last, built_at_));
    for (auto at = expiries_.upper_bound(std::min(last, built_at_)); at != end; ++at)
        ids.insert(at->second.begin(), at->second.end());
    for (const auto& id : ids)  // Insertion invalidates no iterator of a set.
        if (const auto found = children_.find(id); found != children_.end())
            ids.insert(found->second.begin(), found->second.end());
    return ids;
}

/// A node that has lost the root key still has the secrets of its own file, so that its owner is
/// not locked out.
std::shared_ptr<const auth::Secret> KeyTableBuilder::secret_of(const broker::KeyDefinition& key,
                                                               const Sources& sources,
                                                               const auth::Credentials& previous) {
    auto& opened = opened_[key.id];
    if (opened.secret && opened.sealed_secret == key.sealed_secret &&
        opened.sealed_token == key.sealed_token)
        return opened.secret;
    const auto* before = previous.find(key.id);
    const auto secret = sources.root_keys.open(key.sealed_secret, key.id);
    const auto token = key.sealed_token.empty()
                           ? Result<std::string>(std::string())
                           : sources.root_keys.open(key.sealed_token, token_purpose(key.id));
    if (secret && token) {
        opened = {key.sealed_secret, key.sealed_token, shared_secret(before, *secret, *token)};
        return opened.secret;
    }
    provisional_.insert(key.id);
    const auto declared = std::ranges::find(sources.file, key.id, &auth::Credential::id);
    if (declared == sources.file.end()) return nullptr;
    return shared_secret(before, declared->secret_key, declared->token);
}

}  // namespace cmq::node
