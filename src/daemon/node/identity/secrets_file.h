// node/identity/secrets_file.h: stores the cluster secrets: a CA, and a root encryption key.
//
// A file of secrets is PEM: a certificate, its private key, and last a root key. During a rotation
// it has two such sets ("generations"), the older one first. Such files can be joined with cat.
//
// If the setting `cluster.secrets` names a file, all secrets are read from it; it is never written.
// Otherwise identity/secrets.pem holds the root key, and the CA has files of its own. During a
// rotation, secrets.pem holds both generations in full.
//
// identity/secrets_in_use records which generation is active and which are retired, but no secret.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "net/tls/certificates.h"
#include "store/files.h"

namespace cmq::node {

/// One generation of the cluster secrets: a CA and a root key. A rotation makes the next one.
struct Generation {
    net::Identity authority{};  // the CA; empty if the CA is stored in separate files
    std::string root_key{};

    std::string id() const;  // returns the id of `root_key`, the cluster's master encryption key
    bool has_authority() const { return !authority.certificate.empty(); }
};
using Generations = std::vector<Generation>;

Result<Generation> make_generation(Stamp now);
std::string secrets_text(const Generations& generations);
/// Parses the CAs and root encryption keys in PEM text. An error message never quotes a secret.
Result<Generations> parse_secrets(std::string_view text);
/// Reads a PEM file of secrets. Fails with `not_found`, `io`, or `invalid` (naming the file).
Result<Generations> read_secrets(store::Files& files, const std::filesystem::path& file);

/// Returns the secret with which join tokens are signed (auth/join_token.h).
std::string token_secret_of(const Generation& generation);
/// Returns a token that lets a node join until `expires`. `generation.authority` must be set.
Result<std::string> make_join_token(const Generation& generation, Stamp expires);
/// Returns the secret of the cluster owner's access key, which is derived from the root key.
std::string owner_secret_of(const Generation& generation);

/// Records which generation of the cluster secrets is active, and which are retired.
struct SecretsInUse {
    bool is_elsewhere = false;  // the secrets are in the file that `cluster.secrets` names
    std::string active{};       // the id of the root key that encrypts; empty: the first key
    std::vector<std::string> retired{};  // the ids of the root keys that are no longer trusted
    /// The HMAC key for hashing stored secrets, encrypted. Before the first key rotation this field
    /// is empty, and the HMAC key is derived from the cluster's root encryption key instead.
    std::string sealed_fingerprint_key{};
    /// The previous root encryption key, encrypted under the active one. It authenticates nobody,
    /// and is kept only to decrypt old secrets in the log and the last checkpoint.
    std::string sealed_previous_key{};

    bool has_rotated() const { return !sealed_fingerprint_key.empty(); }
};
std::string in_use_text(const SecretsInUse& in_use);

std::filesystem::path stored_secrets_file(const std::filesystem::path& data);
std::filesystem::path secrets_in_use_file(const std::filesystem::path& data);
/// Reads which secrets are in use; a missing file gives the defaults, and a corrupt one an error.
Result<SecretsInUse> read_secrets_in_use(store::Files& files, const std::filesystem::path& data);

struct HeldSecrets {
    Generations generations{};  // the versions of the cluster secrets still trusted, oldest first
    SecretsInUse in_use{};

    const Generation* find(std::string_view id) const;
    const Generation& active() const;
    /// Returns the certificates of all trusted CAs, beginning with that of the CA now in use.
    std::string trusted() const;
};

/// Reads a node's cluster secrets from `file`, or from the data directory `data` if `file` is
/// empty. The result is empty if `data` is missing, or no secrets have been stored in it yet.
/// Fails if a file is unreadable, damaged or incomplete, or lacks the root encryption key in use.
Result<HeldSecrets> read_held_secrets(store::Files& files, const std::filesystem::path& data,
                                      const std::filesystem::path& file);

}  // namespace cmq::node
