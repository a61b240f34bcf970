// node/identity/secrets_file.h: the cluster secrets in files: a CA with its key, and a root key.
//
// A file of secrets is PEM. Each generation is a certificate, a private key, and last a root key;
// during a rotation there are two, the older one first. Such files can be joined with cat.
//
//     cluster.secrets            if set: all of them. It is only read.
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

struct Generation {
    net::Identity authority{};  // empty: the CA is in its own files
    std::string root_key{};

    std::string id() const;  // of the root key
    bool has_authority() const { return !authority.certificate.empty(); }
};
using Generations = std::vector<Generation>;

Result<Generation> make_generation(Stamp now);
std::string secrets_text(const Generations& generations);
/// Returns at least one. errors  invalid: says what is wrong, and quotes nothing.
Result<Generations> parse_secrets(std::string_view text);
/// errors  invalid: names the file; not_found, io.
Result<Generations> read_secrets(store::Files& files, const std::filesystem::path& file);

/// The secret with which join tokens are signed (auth/join_token.h).
std::string token_secret_of(const Generation& generation);
/// `generation` must have its CA.
Result<std::string> make_join_token(const Generation& generation, Stamp expires);
/// The secret of the key `broker::owner_key_id`.
std::string owner_secret_of(const Generation& generation);

struct SecretsInUse {
    bool is_elsewhere = false;           // `cluster.secrets` is set
    std::string active{};                // id of the root key that seals; empty: the first
    std::vector<std::string> retired{};  // ids
    /// Under a root key of this node; empty: it is derived from the first one.
    std::string sealed_fingerprint_key{};
    /// The root key before the active one, under that. It gives no access, but the log and the last
    /// checkpoint may still have what it sealed.
    std::string sealed_previous_key{};
    /// Until then, join tokens that were made before the upgrade to root keys are valid.
    Stamp old_tokens_until{};

    bool has_rotated() const { return !sealed_fingerprint_key.empty(); }
};
std::string in_use_text(const SecretsInUse& in_use);

std::filesystem::path stored_secrets_file(const std::filesystem::path& data);
std::filesystem::path secrets_in_use_file(const std::filesystem::path& data);
/// Returns the defaults if the file is missing. errors  corrupt, io.
Result<SecretsInUse> read_secrets_in_use(store::Files& files, const std::filesystem::path& data);

struct HeldSecrets {
    Generations generations{};  // the oldest first, without the retired ones
    SecretsInUse in_use{};

    const Generation* find(std::string_view id) const;
    const Generation& active() const;
    /// The certificates of all CAs, that of the active generation first.
    std::string trusted() const;
};

/// Reads the secrets of the node in `data`, which need not exist. `file` is `cluster.secrets`; if
/// that is empty, a node that has not run with this release yet has no generation.
/// errors  invalid: `file` is incomplete, or lacks the root key in use; corrupt: the files in
///         `data` are; not_found, io.
Result<HeldSecrets> read_held_secrets(store::Files& files, const std::filesystem::path& data,
                                      const std::filesystem::path& file);

}  // namespace cmq::node
