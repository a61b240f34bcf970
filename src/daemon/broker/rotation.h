// broker/rotation.h: the rotation of the cluster secrets, as far as the state knows it.
//
//     done ──start──► started ──finish──► switched ──finish──► done
//                     both are trusted    the new ones are used,
//                                         secrets are sealed again
//
// The secrets themselves never enter the log; it names them by the id of their root key
// (broker/sealed.h). node/rotation.h drives the steps.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "api/node_id.h"
#include "api/traits.h"
#include "base/ids.h"

namespace cmq::broker {

/// Values are part of the format.
enum class RotationPhase : std::uint8_t { done = 0, started = 1, switched = 2 };

struct RotationState {
    std::uint64_t step = 0;  // counts the changes; 0: there has been no rotation
    RotationPhase phase = RotationPhase::done;
    std::string from{}, to{};  // ids of the old and the new root key
    friend bool operator==(const RotationState&, const RotationState&) = default;
};

/// Values are part of the format.
enum class SecretKind : std::uint8_t {
    key_secret = 1,
    key_token = 2,
    subscription_secret = 3,
    headers = 4,
    basic_auth = 5,
    links = 6,
};

/// One secret in the state.
struct StoredSecret {
    SecretKind kind = SecretKind::key_secret;
    std::string key{};               // the id of its key
    std::uint64_t subscription = 0;  // or that of its subscription's queue
    std::uint64_t space = 0;         // of that subscription
    std::string value{};             // sealed, or from before `tenant_format`
};

/// What a node's own state says about secrets.
struct SecretsView {
    RotationState rotation{};
    std::vector<NodeId> members{};
    /// Secrets that are plain, or sealed under the root key that was asked for; at most reseal_max.
    std::vector<StoredSecret> stale{};
    std::vector<NodeId> following{};  // members for which no rotation waits: is_following_node
};
inline constexpr std::size_t reseal_max = 50;  // with the longest headers, about half an entry

// Nodes propose these two commands; no API has them.

/// Puts `next` in force, unless another step came first. To switch and to be done, all members must
/// be in `ready`; to be done, no secret may be left under the old root key.
struct AdvanceRotation {
    RotationState next{};
    std::vector<NodeId> ready{};

    Traits traits() const {
        return Traits(tenant_format, Repetition::no_effect, Issuer::client, Cost::free,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};
struct ResealedSecret {
    StoredSecret secret{};
    std::uint64_t replaces = 0;  // xxh3 of the old value; if that has changed, this one is skipped
};
struct Reseal {
    std::vector<ResealedSecret> secrets{};

    Traits traits() const {
        return Traits(tenant_format, Repetition::no_effect, Issuer::client, Cost::free,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};

/// Starts or finishes a rotation. The node that the client asks answers it.
struct RotateSecrets {
    bool finishes = false;
};
struct Rotated {
    RotationPhase phase = RotationPhase::done;
    std::string root_key{};                  // id of the new one
    std::string authorities{};               // PEM: the CAs that clients must trust now
    std::vector<NodeId> nodes{}, lacking{};  // members with and without the new secrets
};

}  // namespace cmq::broker
