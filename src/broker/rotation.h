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

#include "base/ids.h"
#include "broker/node_id.h"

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
