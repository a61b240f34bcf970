// tests/support/sanitized.h: whether the tests, and so the program, are built with a sanitizer.
#pragma once

namespace cmq::support {

/// Then the program links more libraries, and its memory is no measure: it keeps what is freed.
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
inline constexpr bool is_sanitized = true;
#elif defined(__clang__)
inline constexpr bool is_sanitized =
    __has_feature(address_sanitizer) || __has_feature(thread_sanitizer);
#else
inline constexpr bool is_sanitized = false;
#endif

}  // namespace cmq::support
