#include "base/userinfo.h"

#include <algorithm>

#include "base/text.h"

namespace cmq {
namespace {

std::size_t authority_start(std::string_view url) {
    const auto scheme_end = url.substr(0, url.find('@')).find("://");
    return scheme_end == url.npos ? 0 : scheme_end + 3;
}

}  // namespace

bool has_userinfo(std::string_view url) {
    const auto rest = url.substr(authority_start(url));
    const auto at = rest.find('@');
    if (at == rest.npos) return false;
    const auto authority = rest.substr(0, rest.find_first_of("/?"));
    if (at < authority.size()) return true;
    // The '@' is part of the path or the query, unless the text before it is no host and port.
    const auto colon = authority.find(':', authority.starts_with('[') ? authority.find(']') : 0);
    return colon != authority.npos && !parse_digits(authority.substr(colon + 1));
}

std::string without_userinfo(std::string_view url) {
    const auto at = url.rfind('@');
    if (at == url.npos) return std::string(url);
    return std::string(url.substr(0, authority_start(url))).append("***").append(url.substr(at));
}

}  // namespace cmq
