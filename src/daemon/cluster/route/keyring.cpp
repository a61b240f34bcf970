#include "cluster/route/keyring.h"

#include <string>
#include <utility>

namespace cmq::cluster {

std::shared_ptr<const auth::Credentials> Keyring::table() const {
    const std::lock_guard lock(mutex_);
    return table_;
}

std::shared_ptr<const auth::Credentials> Keyring::former() const {
    const std::lock_guard lock(mutex_);
    return former_;
}

void Keyring::remember(const auth::Known& removed) {
    constexpr std::size_t former_keys_max = 1'000;
    const auto key = std::make_shared<auth::Known>(static_cast<const auth::KeyFacts&>(removed));
    key->enabled = false;
    key->is_outdated = true;
    const std::lock_guard lock(mutex_);
    auto former = *former_;
    if (!former.find(key->id)) former_ids_.push_back(key->id);
    former.put(key);
    if (former_ids_.size() > former_keys_max) {
        former.erase(former_ids_.front());
        former_ids_.pop_front();
    }
    former_ = std::make_shared<const auth::Credentials>(std::move(former));
}

broker::Quotas Keyring::quotas_of(broker::Namespace space) const {
    const std::lock_guard lock(mutex_);
    return table_->quotas_of(space);
}

/// In this order: whoever sees that a key is outdated must find the new table.
void Keyring::replace(auth::Credentials table) {
    const auto next = std::make_shared<const auth::Credentials>(std::move(table));
    auto previous = next;
    {
        const std::lock_guard lock(mutex_);
        table_.swap(previous);
    }
    previous->keys().compare(next->keys(), [this](const auth::Key& before, const auth::Key& after) {
        if (before) before->is_outdated = true;
        if (before && !after) remember(*before);
    });
}

auth::Key Keyring::latest(const auth::Key& key) const {
    if (!key->is_outdated) return key->enabled ? key : nullptr;
    auto present = table()->share(key->id);
    if (!present || !present->enabled) return nullptr;
    const bool is_placeholder = !key->secret;
    const bool is_same = present->space == key->space && present->secret == key->secret;
    return is_placeholder || is_same ? present : nullptr;
}

auth::Key Keyring::named(std::string_view id) const {
    if (auto known = table()->share(id)) return known;
    auto placeholder =
        std::make_shared<auth::Credentials::Known>(auth::KeyFacts{.id = std::string(id)});
    placeholder->is_outdated = true;
    return placeholder;
}

}  // namespace cmq::cluster
