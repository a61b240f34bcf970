// auth/secret.h: the secret of an access key, and the HMAC keys that verify request signatures.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "wire/signature.h"

namespace cmq::auth {

/// Returns a secret or token without a byte order mark and line ends around it.
std::string_view without_framing(std::string_view text);

/// The secret and the token of an access key, shared by all versions of the key. Thread-safe.
///
/// A byte order mark or line end around either is stripped. A client that reads the same key file
/// and does not strip these bytes is accepted, too.
class Secret {
public:
    /// An empty `token` means that requests need no token.
    Secret(std::string secret_key, std::string token);

    /// Returns the HMAC key for one signature scheme. Each key is built at its first use, because
    /// it takes a kilobyte and an access key rarely needs more than one.
    const HmacKey& sha1() const { return keyed(0, "", Digest::sha1); }
    const HmacKey& sha256() const { return keyed(1, "", Digest::sha256); }
    const HmacKey& tc3() const { return keyed(2, "TC3", Digest::sha256); }
    const HmacKey& aws4() const { return keyed(3, "AWS4", Digest::sha256); }

    /// Tries `signs` on this secret, then on its untrimmed form. Returns the first match, or null.
    template <class Signs>
    const Secret* signer(Signs signs) const {
        if (signs(*this)) return this;
        return verbatim_ && signs(*verbatim_) ? verbatim_.get() : nullptr;
    }
    bool needs_token() const { return !token_.empty(); }
    /// Returns whether a request that carries this token may use the key.
    bool accepts_token(std::string_view given) const;
    /// Returns whether this object was constructed from exactly these arguments.
    bool is(std::string_view secret_key, std::string_view token) const;

    void note_use(Stamp now) const;
    std::optional<Stamp> last_used() const;  // to the second; only uses since this node started

private:
    Secret() = default;
    const HmacKey& keyed(std::size_t form, std::string_view prefix, Digest digest) const;

    std::string secret_key_, token_;
    std::unique_ptr<Secret> verbatim_;  // the untrimmed secret; null if trimming changed nothing
    mutable std::array<std::once_flag, 4> made_;
    mutable std::array<std::unique_ptr<const HmacKey>, 4> keyed_;
    mutable std::atomic<std::int64_t> used_second_ = 0;
};

}  // namespace cmq::auth
