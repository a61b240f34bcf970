// node/keys/key_table.h: builds a node's table of access keys from the replicated state and the
// node's key file.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "api/tenants.h"
#include "auth/root_keys.h"
#include "auth/verify.h"

namespace cmq::node {

/// Returns the `purpose` for RootKeys::seal of a key's token. The key's secret uses the plain id.
std::string token_purpose(std::string_view id);

/// Builds a node's table of access keys incrementally. Only one thread at a time may use it.
class KeyTableBuilder {
public:
    struct Sources {
        const broker::TenantsView& tenants;
        const std::vector<auth::Credential>& file;
        bool is_imported;  // the replicated state has imported `file`, so the file adds no keys
        const auth::RootKeys& root_keys;
        Stamp now;
        std::string owner_secret{};  // the secret of key broker::owner_key_id; empty: no such key
    };
    struct Built {
        auth::Credentials table{};
        std::optional<Stamp> next_expiry{};     // when a key next expires, and a rebuild is due
        std::vector<std::string> unreadable{};  // ids of keys whose secret does not decrypt
    };

    /// Builds the next table. `previous` must be the result of the last call. Unchanged keys are
    /// shared with it, so they stay current and cost no time. Only new secrets are decrypted.
    Built build(const Sources& sources, const auth::Credentials& previous);

private:
    struct Opened {
        std::string sealed_secret{}, sealed_token{};
        std::shared_ptr<const auth::Secret> secret{};
    };

    using Ids = std::set<std::string>;

    /// Updates the indexes. Returns the ids of the keys that may differ from the last table built.
    Ids take_changes(const Sources& sources);
    /// Returns the decrypted secret of `key`, or null if the secret is unavailable.
    std::shared_ptr<const auth::Secret> secret_of(const broker::KeyDefinition& key,
                                                  const Sources& sources,
                                                  const auth::Credentials& previous);

    std::unordered_map<std::string, Opened> opened_;  // decrypted secrets, by key id
    SharedMap<broker::KeyDefinition> keys_;           // the keys in the last table built
    Stamp built_at_{};
    std::map<std::string, Ids> children_;  // the ids of temporary keys, by their parent key's id
    std::map<Stamp, Ids> expiries_;
    Ids provisional_;  // keys that are only in the file or not decrypted; every build rechecks them
};

}  // namespace cmq::node
