// auth/verify.h: the known credentials, and whether a request is signed with one of them. Pure.
//
// Tolerant where shipped SDKs need it (CMQ wire contract, section 4): every variant that is tried
// is a full signature of what the client sent, with one exception. The Python, PHP and Node SDKs do
// not sign values that begin with '@'. This is accepted from those SDKs alone, identified by a
// signed parameter, and only if the key allows it: an attacker between client and broker can add
// such values to their requests.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tl/expected.hpp>
#include <utility>
#include <vector>

#include "api/tenants.h"
#include "auth/secret.h"
#include "base/ids.h"
#include "base/shared_map.h"
#include "wire/signature.h"

namespace cmq::auth {

/// A key as a file declares it. It belongs to exactly one namespace.
struct Credential {
    std::string id;
    std::string secret_key;
    broker::Namespace space{1};
    bool enabled = true;
    bool allow_sha1 = true;
    bool allow_unsigned_at = true;  // values that begin with '@', see above
    std::string token{};            // if set, requests must carry it
};

/// A key as a node sees it at one moment.
struct KeyFacts {
    std::string id{};
    broker::Namespace space{};
    bool enabled = true;  // false also if it has expired, or its parent cannot be used
    bool allow_sha1 = true;
    bool allow_unsigned_at = true;
    broker::Rights rights{};  // of a temporary key: only those that its parent still has
    std::optional<Stamp> expires{};
    bool is_temporary = false;
    bool for_console = false;
    std::shared_ptr<const Secret> secret{};
    std::string parent{};  // of a temporary key
    friend bool operator==(const KeyFacts&, const KeyFacts&) = default;

    bool may_act_in(broker::Namespace other) const {
        return other == space || rights.role == broker::Role::cluster_operator;
    }
};

/// A key of a file is an operator in namespace 1, and has all verbs on all names elsewhere.
KeyFacts facts_of(const Credential& credential);

/// A table of keys and namespaces. Once it is shared (cluster/route/keyring.h), any thread only
/// reads it.
class Credentials {
public:
    struct Known : KeyFacts {
        explicit Known(KeyFacts facts) : KeyFacts(std::move(facts)) {}
        mutable std::atomic<bool> is_outdated = false;  // the table in force does not have it
    };
    using Keys = SharedMap<Known>;

    Credentials() = default;
    /// `namespaces` are ordered by number.
    Credentials(std::vector<broker::NamespaceView> namespaces, Keys known)
        : by_id_(std::move(known)), namespaces_(std::move(namespaces)) {}

    /// Both replace a key with the same id.
    void add(const Credential& credential);
    void put(const std::shared_ptr<const Known>& key) { by_id_.put(key); }
    void erase(std::string_view id) { by_id_.erase(id); }

    const Known* find(std::string_view id) const;
    std::shared_ptr<const Known> share(std::string_view id) const;  // may outlive the table
    const Keys& keys() const { return by_id_; }

    const std::vector<broker::NamespaceView>& namespaces() const { return namespaces_; }
    broker::Quotas quotas_of(broker::Namespace space) const;  // unlimited if it is unknown

private:
    Keys by_id_;
    std::vector<broker::NamespaceView> namespaces_;
};

using Known = Credentials::Known;
using Key = std::shared_ptr<const Known>;

/// The signature of a request and what it covers. Views point into the request. SignatureMethod is
/// not part of it: the length of a signature tells its digest, and a client that names the wrong
/// one is accepted.
struct Claim {
    std::string_view method;                        // GET or POST
    std::string_view host;                          // raw Host header
    std::string_view path;                          // raw
    const Parameters* signed_parameters = nullptr;  // a Signature among them is left out
    std::string_view secret_id, signature, token;
    std::int64_t timestamp = 0;     // s
    std::optional<Tc3Claim> tc3{};  // for API 3.0; `signed_parameters` is then ignored
};

struct Caller {
    explicit Caller(Key its_key)
        : id(its_key->id), space(its_key->space), key(std::move(its_key)) {}
    std::string_view id;  // points into `key`
    broker::Namespace space;
    Key key;
};

/// `window`  how far the timestamp may be from `now`; 0: any.
/// An unknown id is refused before anything is hashed. That an id is disabled is reported only if
/// the signature is right.
tl::expected<Caller, Denial> verify(const Claim& claim, const Credentials& credentials, Stamp now,
                                    std::chrono::seconds window);

/// Authenticates a TCP connection. `signature` is that of `name` followed by `secret_id`.
tl::expected<Caller, Denial> verify(std::string_view secret_id, std::string_view name,
                                    std::string_view signature, const Credentials& credentials);

}  // namespace cmq::auth
