// node/secrets/secrets.h: the cluster secrets of a running node (node/identity/secrets_file.h), and
// its part in their rotation (broker/rotation.h).
//
// A node only moves from an older generation of secrets to a newer one. So the earlier rotations
// that it sees again while replaying the log change nothing.
#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "auth/root_keys.h"
#include "base/clock.h"
#include "base/result.h"
#include "broker/rotation.h"
#include "cluster/join/identity.h"
#include "node/config/options.h"
#include "node/identity/node_certificate.h"
#include "node/identity/secrets_file.h"
#include "store/files.h"

namespace cmq::node {

/// The cluster secrets (CA and root keys) of a running node. Any thread may read them. Only one
/// thread at a time may call `reread`, `accept`, `follow` and `note_active_key`.
class Secrets {
public:
    Secrets(store::Files& files, const Options& options, const Clock& clock)
        : files_(files), options_(options), clock_(clock) {}

    /// Loads the cluster secrets; fails if a file is unreadable or invalid. If there is no root
    /// encryption key yet, a node that is creating a cluster generates the key. Any other node
    /// derives the key from the CA's private key, which every member has.
    Status open(const cluster::Identity& identity);

    /// Returns the root keys (at least one), including the last retired key, for decrypting data.
    std::shared_ptr<const auth::RootKeys> root_keys() const;
    std::shared_ptr<const HeldSecrets> held() const;
    Issuing issuing() const;
    /// Returns the CA that issues certificates. Fails if its files are missing or unreadable.
    Result<net::Identity> authority() const { return node::authority(files_, issuing()); }
    /// Returns when the CA's certificate expires; nothing if this node has no CA.
    std::optional<Stamp> authority_expires() const;
    /// Renews the server certificate with the same key and names, if the cluster's CA issued it and
    /// it is due for renewal. Fails if its files cannot be read or written. Thread-safe.
    Status renew_listener() const;

    /// Returns the versions of the cluster secrets that authenticate join tokens and the admin key,
    /// newest first. During a rotation it returns only the new version, or none if that is missing.
    Generations in_force() const;
    /// Returns the secrets that a valid join token may be signed with; the first signs new tokens.
    std::vector<std::string> token_secrets() const;
    HeldSecrets for_new_member() const;  // returns the secrets to send to a joining node
    /// Returns the built-in admin key's secret; empty if this node lacks a rotation's new secrets.
    std::string owner_secret() const;

    Result<bool> reread();  // reloads the file `cluster.secrets`; true if the secrets changed
    /// Stores a rotation's new secrets, replacing any unused ones. Returns whether it stored them.
    Result<bool> accept(const Generation& next);
    /// Activates or retires secrets as `rotation` advances. Returns whether the secrets changed.
    Result<bool> follow(const broker::RotationState& rotation);
    /// Saves the id of the active encryption key, so that a missing key is detected at start-up.
    Status note_active_key();

private:
    Generation first_generation(const cluster::Identity& identity) const;
    Result<net::Identity> listener_authority(const HeldSecrets& secrets) const;
    Status store(HeldSecrets next);
    Status update_certificates(HeldSecrets& next) const;
    Status reissue_listener(const HeldSecrets& next) const;
    Status update_authority_files(const HeldSecrets& next) const;
    void publish(HeldSecrets next);

    store::Files& files_;
    const Options& options_;
    const Clock& clock_;
    net::PeerName name_;

    mutable std::mutex mutex_;
    std::shared_ptr<const HeldSecrets> held_;
    std::shared_ptr<const auth::RootKeys> root_keys_;
    std::optional<Stamp> authority_expires_;
    std::string next_;  // id of the new root key, while a rotation is under way
};

}  // namespace cmq::node
