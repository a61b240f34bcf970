#include "base/system_ca.h"

#include <openssl/x509.h>

#include <cstdlib>
#include <system_error>

namespace cmq {

std::filesystem::path system_ca_file() {
    for (const auto* variable : {X509_get_default_cert_file_env(), X509_get_default_cert_dir_env()})
        if (std::getenv(variable)) return {};
    std::error_code ignored;  // a path that cannot be checked counts as missing
    for (const auto* known : {X509_get_default_cert_file(), X509_get_default_cert_dir()})
        if (std::filesystem::exists(known, ignored)) return {};
    for (const auto* file : {"/etc/ssl/certs/ca-certificates.crt",  // Arch
                             "/etc/pki/tls/certs/ca-bundle.crt",    // Fedora, RHEL
                             "/etc/ssl/ca-bundle.pem"})             // SUSE
        if (std::filesystem::exists(file, ignored)) return file;
    return {};
}

}  // namespace cmq
