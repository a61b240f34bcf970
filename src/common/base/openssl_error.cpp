#include "base/openssl_error.h"

#include <openssl/err.h>

#include <array>

namespace cmq {

std::string tls_failure() {
    const auto code = ERR_get_error();
    ERR_clear_error();
    const auto* reason = ERR_reason_error_string(code);
    if (reason) return reason;
    std::array<char, 256> text{};
    ERR_error_string_n(code, text.data(), text.size());
    return text.data();
}

tl::unexpected<Error> openssl_refuses(const std::string& what) {
    return fail(Code::invalid, "OpenSSL refuses " + what + " (" + tls_failure() + ')');
}

}  // namespace cmq
