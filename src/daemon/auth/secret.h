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

/// Strips a byte order mark, and any leading or trailing newlines, from a secret or token.
std::string_view without_framing(std::string_view text);

/// The secret of an access key, and the optional token that requests must also carry. Thread-safe.
/// The object is reused when other settings of the access key change.
/// Both values are trimmed of a byte order mark and surrounding newlines. A client that reads the
/// same key file and does not trim them is accepted, too.
class Secret {
public:
    /// An empty `token` means that requests need no token.
    Secret(std::string secret_key, std::string token);

    /// Returns the HMAC state for one signature scheme. It is built at first use, because it takes
    /// a kilobyte and most access keys are used with only one scheme.
    const HmacKey& sha1() const { return keyed(0, "", Digest::sha1); }
    const HmacKey& sha256() const { return keyed(1, "", Digest::sha256); }
    const HmacKey& tc3() const { return keyed(2, "TC3", Digest::sha256); }
    const HmacKey& aws4() const { return keyed(3, "AWS4", Digest::sha256); }

    /// Returns the form of this secret that satisfies the predicate `signs`, or null. Tries the
    /// secret with surrounding newlines and byte order mark removed, then as it was given.
    template <class Signs>
    const Secret* signer(Signs signs) const {
        if (signs(*this)) return this;
        return verbatim_ && signs(*verbatim_) ? verbatim_.get() : nullptr;
    }
    bool needs_token() const { return !token_.empty(); }
    /// Returns whether `given` matches the token stored with this secret; true if none is stored.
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
