// node/keys/key_table.h: builds a node's table of keys from the replicated state and its file of
// keys.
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

/// The `purpose` under which the token of a key is sealed; that of its secret is the id itself.
std::string token_purpose(std::string_view id);

/// One thread at a time.
class KeyTableBuilder {
public:
    struct Sources {
        const broker::TenantsView& tenants;
        const std::vector<auth::Credential>& file;
        bool is_imported;  // the state has taken in `file`, which then adds no keys
        const auth::RootKeys& root_keys;
        Stamp now;
        std::string owner_secret{};  // of broker::owner_key_id; empty: there is no such key
    };
    struct Built {
        auth::Credentials table{};
        std::optional<Stamp> next_expiry{};     // then the table must be built again
        std::vector<std::string> unreadable{};  // ids of keys whose secret does not decrypt
    };

    /// `previous` must be the table of the last call. The new one shares all unchanged keys with
    /// it, so they do not become outdated, and cost no time. Only new secrets are decrypted.
    Built build(const Sources& sources, const auth::Credentials& previous);

private:
    struct Opened {
        std::string sealed_secret{}, sealed_token{};
        std::shared_ptr<const auth::Secret> secret{};
    };

    using Ids = std::set<std::string>;

    /// Updates the indexes. Returns the keys whose facts may differ from those in the last table.
    Ids take_changes(const Sources& sources);
    /// Returns null if the secret cannot be had.
    std::shared_ptr<const auth::Secret> secret_of(const broker::KeyDefinition& key,
                                                  const Sources& sources,
                                                  const auth::Credentials& previous);

    std::unordered_map<std::string, Opened> opened_;  // by id
    SharedMap<broker::KeyDefinition> keys_;           // of the last table
    Stamp built_at_{};
    std::map<std::string, Ids> children_;  // by parent
    std::map<Stamp, Ids> expiries_;
    Ids provisional_;  // from the file, or not decrypted; each build looks at them again
};

}  // namespace cmq::node
