// node/identity/secrets_file.h: the cluster secrets in files: a CA with its key, and a root key.
//
// A file of secrets is PEM. Each generation is a certificate, a private key, and last a root key;
// during a rotation there are two, the older one first. Such files can be joined with cat.
//
//     cluster.secrets            if this setting names a file: all secrets. It is never written.
//     identity/secrets.pem       otherwise: the root key, while the CA is in its own files
//                                (node/identity/node_certificate.h); during a rotation, both
//                                generations
//     identity/secrets_in_use    which generation is in use, and which are retired; no secret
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

    std::string id() const;  // returns the id of the root key
    bool has_authority() const { return !authority.certificate.empty(); }
};
using Generations = std::vector<Generation>;

Result<Generation> make_generation(Stamp now);
std::string secrets_text(const Generations& generations);
/// Parses a PEM file of secrets into one or more generations. errors  invalid, quoting no secret.
Result<Generations> parse_secrets(std::string_view text);
/// Reads and parses a PEM file of secrets. errors  invalid, with the file name; not_found, io.
Result<Generations> read_secrets(store::Files& files, const std::filesystem::path& file);

/// Returns the secret with which join tokens are signed (auth/join_token.h).
std::string token_secret_of(const Generation& generation);
/// Returns a token that lets a node join until `expires`. `generation` must include its CA.
Result<std::string> make_join_token(const Generation& generation, Stamp expires);
/// Returns the secret of the cluster owner's access key, which is derived from the root key.
std::string owner_secret_of(const Generation& generation);

/// Records which generation of the cluster secrets is active, and which are retired.
struct SecretsInUse {
    bool is_elsewhere = false;  // the secrets are in the file that `cluster.secrets` names
    std::string active{};       // the id of the root key that encrypts; empty: the first key
    std::vector<std::string> retired{};  // the ids of the root keys that are no longer trusted
    /// The encrypted key for hashing stored secrets; if empty, the first root key yields it.
    std::string sealed_fingerprint_key{};
    /// The previous root key, encrypted under the active one. It gives no access, but the log and
    /// the last checkpoint may still hold secrets that it encrypted.
    std::string sealed_previous_key{};
    /// Join tokens issued by a release without root keys stay valid until this time.
    Stamp old_tokens_until{};

    bool has_rotated() const { return !sealed_fingerprint_key.empty(); }
};
std::string in_use_text(const SecretsInUse& in_use);

std::filesystem::path stored_secrets_file(const std::filesystem::path& data);
std::filesystem::path secrets_in_use_file(const std::filesystem::path& data);
/// Reads which secrets are in use; a missing file gives the defaults. errors  corrupt, io.
Result<SecretsInUse> read_secrets_in_use(store::Files& files, const std::filesystem::path& data);

struct HeldSecrets {
    Generations generations{};  // oldest first; excludes retired generations
    SecretsInUse in_use{};

    const Generation* find(std::string_view id) const;
    const Generation& active() const;
    /// Returns the certificates of all trusted CAs, the active generation's first.
    std::string trusted() const;
};

/// Reads the secrets of the node in `data`, which need not exist. `file` is the setting
/// `cluster.secrets`; without it, the result is empty until the node has run with this release.
/// errors  invalid: `file` is incomplete, or lacks the root key in use; corrupt: a file in `data`
/// is damaged; not_found, io.
///         `data` are; not_found, io.
Result<HeldSecrets> read_held_secrets(store::Files& files, const std::filesystem::path& data,
                                      const std::filesystem::path& file);

}  // namespace cmq::node
