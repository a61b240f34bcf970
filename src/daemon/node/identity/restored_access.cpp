#include "node/identity/restored_access.h"

#include <set>

#include "auth/root_keys.h"
#include "net/tls/certificates.h"
#include "node/identity/joined.h"
#include "node/identity/secrets_file.h"
#include "node/identity/setup.h"

namespace cmq::node {

constexpr auto saved_names_file = "identity/certificate_names";

Status save_names_and_settings(store::Files& files, const std::filesystem::path& data,
                               const broker::ClusterView& cluster) {
    const auto before = CMQ_TRY(read_words(files, data / saved_names_file));
    std::set<std::string> names;
    const broker::NodeHealth* source = nullptr;  // the leader decides by its own settings
    for (const auto& node : cluster.nodes) {
        if (broker::is_backup_node(node)) continue;
        const bool has_names = node.health && !node.health->certificate_names.empty();
        const auto& its = has_names ? node.health->certificate_names : before;
        names.insert(its.begin(), its.end());
        if (node.health && !node.health->settings.empty() && (!source || node.id == cluster.leader))
            source = &*node.health;
    }
    std::string text;
    for (const auto& name : names) text += name + '\n';
    if (!text.empty() && CMQ_TRY(read_if_there(files, data / saved_names_file)) != text)
        CMQ_TRY(write_whole(files, data / saved_names_file, text));
    if (!source || CMQ_TRY(read_joined_settings(files, data)) == source->settings) return {};
    return write_joined_settings(files, data, source->settings);
}

Result<std::vector<std::string>> saved_names(store::Files& files,
                                             const std::filesystem::path& data) {
    const auto own = CMQ_TRY(read_if_there(files, data / "identity" / "certificate.pem"));
    if (own) return net::names_in(*own);
    return read_words(files, data / saved_names_file);
}

Result<std::optional<std::string>> owner_secret_if_needed(store::Files& files,
                                                          const std::filesystem::path& data,
                                                          const broker::TenantsView& tenants,
                                                          Stamp now) {
    if (tenants.imported.empty()) return std::nullopt;  // The state has no keys yet.
    const auto held = CMQ_TRY(read_held_secrets(files, data, {}));
    if (held.generations.empty()) return std::nullopt;
    std::vector<std::string> root_keys;
    for (const auto& generation : held.generations) root_keys.push_back(generation.root_key);
    const auto id = CMQ_TRY(read_words(files, data / "identity" / "secret_id"));
    const auto secret = CMQ_TRY(read_if_there(files, data / "identity" / "secret_key"));
    if (const auto key = tenants.keys.find(id.empty() ? "" : id.front())) {
        const auto opened = auth::RootKeys(root_keys).open(key->sealed_secret, key->id);
        // Only a key of the default namespace is declared as an operator.
        const bool is_narrowed = key->space == broker::default_namespace &&
                                 key->rights.role != broker::Role::cluster_operator;
        if (opened && *opened + '\n' == secret && key->enabled && key->sealed_token.empty() &&
            key->expires.value_or(Stamp::max()) > now && !is_narrowed)
            return std::nullopt;
    }
    return owner_secret_of(held.generations.back());
}

}  // namespace cmq::node
