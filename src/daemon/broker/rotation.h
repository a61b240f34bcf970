// broker/rotation.h: the replicated state and the commands of a rotation of the cluster secrets.
//
//     done -> started       nodes trust both the old and the new secrets
//     started -> switched   nodes use the new secrets, and re-encrypt the stored credentials
//     switched -> done      nodes no longer trust the old secrets
//
// The cluster secrets never enter the log, which refers to them by the id of their root key
// (broker/sealed.h). node/secrets/rotation.h drives the steps.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "api/node_id.h"
#include "api/traits.h"
#include "base/ids.h"

namespace cmq::broker {

/// The phase of a rotation of the cluster secrets. Values are part of the stored format.
enum class RotationPhase : std::uint8_t { done = 0, started = 1, switched = 2 };

struct RotationState {
    std::uint64_t step = 0;  // incremented by each phase change; 0: there has been no rotation
    RotationPhase phase = RotationPhase::done;
    std::string from{}, to{};  // ids of the old and the new root key
    friend bool operator==(const RotationState&, const RotationState&) = default;
};

/// What a stored secret is used for. Values are part of the stored format.
enum class SecretKind : std::uint8_t {
    key_secret = 1,
    key_token = 2,
    subscription_secret = 3,
    headers = 4,
    basic_auth = 5,
    links = 6,
};

/// A secret of an access key or of a subscription, as the replicated state stores it.
struct StoredSecret {
    SecretKind kind = SecretKind::key_secret;
    std::string key{};  // the id of the access key that owns the secret, if any
    /// The subscription that owns the secret, if any, identified by the id of its backlog queue.
    std::uint64_t subscription = 0;
    std::uint64_t space = 0;  // the namespace of `subscription`
    std::string value{};      // the secret; encrypted, unless stored before format version 14
};

/// The progress of the rotation of secrets, according to this node's replica of the state.
struct SecretsView {
    RotationState rotation{};
    std::vector<NodeId> members{};
    /// The next secrets to re-encrypt: those in plain text, or encrypted with the queried old key.
    std::vector<StoredSecret> stale{};
    std::vector<NodeId> following{};  // continuous-backup nodes; key rotation does not await them
};
/// The maximum number of secrets per re-encryption command. That many fit in half a log entry.
inline constexpr std::size_t reseal_max = 50;

// Only nodes propose the commands that rotate or re-encrypt secrets; no client API offers them.

/// Moves the rotation of the cluster secrets to `next`, which must directly follow the current
/// state. Before nodes use the new secrets or drop the old ones, `ready` must list every node. To
/// drop the old ones, no stored secret may still be encrypted under the old root key.
struct AdvanceRotation {
    RotationState next{};
    std::vector<NodeId> ready{};

    Traits traits() const {
        return Traits(tenant_format, Repetition::no_effect, Issuer::client, Cost::free,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};
/// A re-encrypted secret, and a hash of the ciphertext that it replaces.
struct ResealedSecret {
    StoredSecret secret{};
    std::uint64_t replaces = 0;  // xxh3 of the old ciphertext; on a mismatch, nothing is replaced
};
/// Replaces stored secrets by their ciphertexts under the current root key.
struct Reseal {
    std::vector<ResealedSecret> secrets{};

    Traits traits() const {
        return Traits(tenant_format, Repetition::no_effect, Issuer::client, Cost::free,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};

/// A request to start or finish rotating the cluster secrets. The receiving node answers it.
struct RotateSecrets {
    bool finishes = false;
};
struct Rotated {
    RotationPhase phase = RotationPhase::done;
    std::string root_key{};                  // the id of the new root key
    std::string authorities{};               // PEM: the CAs that clients must trust now
    std::vector<NodeId> nodes{}, lacking{};  // the members that have, and lack, the new secrets
};

}  // namespace cmq::broker
