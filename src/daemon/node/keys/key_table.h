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

/// Returns the label under which the session token of access key `id` is encrypted
/// (RootKeys::seal). The key's secret uses the plain id as its label.
std::string token_purpose(std::string_view id);

/// Builds a node's table of access keys incrementally. Only one thread at a time may use it.
class KeyTableBuilder {
public:
    struct Sources {
        const broker::TenantsView& tenants;
        const std::vector<auth::Credential>& file;
        bool is_imported;  // the key file's keys are already replicated, so the file adds none
        const auth::RootKeys& root_keys;
        Stamp now;
        std::string owner_secret{};  // the secret of the cluster owner's access key; empty: none
    };
    struct Built {
        auth::Credentials table{};
        std::optional<Stamp> next_expiry{};     // when a key next expires, and a rebuild is due
        std::vector<std::string> unreadable{};  // ids of keys whose secret does not decrypt
    };

    /// Builds a new access key table. `previous` must be the last call's result. Unchanged keys are
    /// shared with it, so they stay valid and cost no time. Only new secrets are decrypted.
    Built build(const Sources& sources, const auth::Credentials& previous);

private:
    struct Opened {
        std::string sealed_secret{}, sealed_token{};
        std::shared_ptr<const auth::Secret> secret{};
    };

    using Ids = std::set<std::string>;

    /// Updates the parent and expiry indexes. Returns the ids of the keys that may have changed.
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
    Ids provisional_;  // keys to recheck at each `build`: not yet replicated, or failed to decrypt
};

}  // namespace cmq::node
