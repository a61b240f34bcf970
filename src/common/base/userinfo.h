// base/userinfo.h: the "user:password@" of a URL, which must never reach an error or a log.
#pragma once

#include <string>
#include <string_view>

namespace cmq {

inline constexpr std::string_view no_userinfo =
    "a user name or password in the URL is not supported";

/// Returns whether `url` seems to have a user name or a password. The password may contain '/'.
bool has_userinfo(std::string_view url);

/// Returns `url` with "***" in place of all that may be a user name or a password.
std::string without_userinfo(std::string_view url);

}  // namespace cmq
