#include "auth/secret.h"

#include <utility>

#include "base/result.h"
#include "base/text_input.h"

namespace cmq::auth {

/// A value that has nothing else must not become empty, which anybody could guess.
std::string_view without_framing(std::string_view text) {
    const auto value = bare_value(text);
    return value.empty() ? text : value;
}

Secret::Secret(std::string secret_key, std::string token)
    : secret_key_(without_framing(secret_key)), token_(without_framing(token)) {
    if (secret_key_ == secret_key && token_ == token) return;
    verbatim_.reset(new Secret);
    verbatim_->secret_key_ = std::move(secret_key);
    verbatim_->token_ = std::move(token);
}

const HmacKey& Secret::keyed(std::size_t form, std::string_view prefix, Digest digest) const {
    auto& key = keyed_[form];
    std::call_once(made_[form], [&] {
        key = std::make_unique<const HmacKey>(std::string(prefix) + secret_key_, digest);
    });
    CMQ_CHECK(key != nullptr);
    return *key;
}

bool Secret::accepts_token(std::string_view given) const {
    return token_.empty() ||
           signer([given](const Secret& one) { return equal_in_constant_time(one.token_, given); });
}

bool Secret::is(std::string_view secret_key, std::string_view token) const {
    const auto& given = verbatim_ ? *verbatim_ : *this;
    return given.secret_key_ == secret_key && given.token_ == token;
}

/// Writes once a second at most, so that the threads that share a key do not fight over it.
void Secret::note_use(Stamp now) const {
    const auto second = milliseconds_of(now) / 1'000;
    if (used_second_.load(std::memory_order_relaxed) != second)
        used_second_.store(second, std::memory_order_relaxed);
}

std::optional<Stamp> Secret::last_used() const {
    const auto second = used_second_.load(std::memory_order_relaxed);
    if (second == 0) return std::nullopt;
    return stamp_of(second * 1'000);
}

}  // namespace cmq::auth
