#include "client/server_trust.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>

#include <array>
#include <ctime>
#include <memory>
#include <utility>

#include "base/system_ca.h"
#include "base/text.h"
#include "net/tls/certificates.h"
#include "net/tls/tls.h"

namespace cmq::client {
namespace {

constexpr auto not_trusted = "its certificate is not trusted: ";

std::string fingerprint_of(const X509* certificate) {
    std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
    unsigned size = 0;
    if (X509_digest(certificate, EVP_sha256(), digest.data(), &size) != 1) return {};
    return hex_encode({reinterpret_cast<const char*>(digest.data()), size});
}

X509* find_certificate(STACK_OF(X509) * shown, const std::string& fingerprint) {
    for (int at = 0; at < sk_X509_num(shown); ++at)
        if (auto* one = sk_X509_value(shown, at); fingerprint_of(one) == fingerprint) return one;
    return nullptr;
}

/// Returns why a chain was refused, with the date if that is the reason.
std::string verdict_of(X509_STORE_CTX* check) {
    const int error = X509_STORE_CTX_get_error(check);
    const auto* certificate = X509_STORE_CTX_get_current_cert(check);
    const bool is_over = error == X509_V_ERR_CERT_HAS_EXPIRED;
    if (!certificate || (!is_over && error != X509_V_ERR_CERT_NOT_YET_VALID))
        return X509_verify_cert_error_string(error);
    std::tm time{};
    ASN1_TIME_to_tm(is_over ? X509_get0_notAfter(certificate) : X509_get0_notBefore(certificate),
                    &time);
    const Stamp moment{std::chrono::seconds{::timegm(&time)}};
    if (is_over && X509_STORE_CTX_get_error_depth(check) > 0)
        return "its CA expired on " + to_http_date(moment) +
               "; if the clock of this machine is right and the CA is the broker's own, run there: "
               "cmq certificate reissue DIRECTORY --extend-ca";
    return (is_over ? "it expired on " : "it is not valid before ") + to_http_date(moment) +
           "; is the clock of this machine right?";
}

/// Returns why the chain of the handshake does not lead to `authority`; empty if it does.
std::string check_chain(X509_STORE_CTX* handshake, X509* authority) {
    const std::unique_ptr<X509_STORE, decltype(&X509_STORE_free)> trusted(X509_STORE_new(),
                                                                          &X509_STORE_free);
    const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> check(
        X509_STORE_CTX_new(), &X509_STORE_CTX_free);
    if (!trusted || !check || X509_STORE_add_cert(trusted.get(), authority) != 1 ||
        X509_STORE_CTX_init(check.get(), trusted.get(), X509_STORE_CTX_get0_cert(handshake),
                            X509_STORE_CTX_get0_untrusted(handshake)) != 1 ||
        X509_STORE_CTX_set_default(check.get(), "ssl_server") != 1)
        return "out of memory";
    if (X509_check_ca(authority) == 0) return "the certificate that the token names is not a CA";
    if (X509_verify_cert(check.get()) == 1) return {};
    return verdict_of(check.get());
}

/// The common name counts even beside alternative names. A wildcard also covers what OpenSSL's own
/// matching leaves out and private networks use: *.local, and a first label with an underscore.
bool names_host(X509* certificate, const std::string& host) {
    const auto has_name = [certificate](const std::string& name, unsigned flags) {
        return X509_check_host(certificate, name.data(), name.size(),
                               flags | X509_CHECK_FLAG_ALWAYS_CHECK_SUBJECT, nullptr) == 1;
    };
    constexpr int not_an_address = -2;
    const int has_address = X509_check_ip_asc(certificate, host.c_str(), 0);
    if (has_address == 1 || has_name(host, 0)) return true;
    const auto dot = host.find('.');
    return has_address == not_an_address && dot != std::string::npos &&
           has_name('*' + host.substr(dot), X509_CHECK_FLAG_NO_WILDCARDS);
}

}  // namespace

ServerTrust::ServerTrust(std::string host, std::filesystem::path ca_file, std::string fingerprint)
    : host_(std::move(host)), ca_file_(std::move(ca_file)), fingerprint_(std::move(fingerprint)) {}

void ServerTrust::guard(SSL_CTX* context) {
    context_ = context;
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
    SSL_CTX_set_cert_verify_callback(context, verify, this);
    if (fingerprint_.empty()) return;
    const auto offered = std::string("\010http/1.1").append(net::join_offer);
    CMQ_CHECK(SSL_CTX_set_alpn_protos(context,
                                      reinterpret_cast<const unsigned char*>(offered.data()),
                                      static_cast<unsigned>(offered.size())) == 0);
}

/// A pipe can be read only once, and the system's bundle is too large to read without a cause.
void ServerTrust::reload() {
    std::error_code ignored;  // What was loaded stays in use.
    const bool is_due =
        ca_file_.empty() ? !refusal_.empty() : std::filesystem::is_regular_file(ca_file_, ignored);
    auto* empty = is_loaded_ && is_due ? X509_STORE_new() : nullptr;
    if (!empty) return;
    SSL_CTX_set_cert_store(context_, empty);
    is_loaded_ = false;
}

std::string ServerTrust::ca_name() const {
    return ca_file_.empty() ? "the system's" : ca_file_.string();
}

int ServerTrust::verify(X509_STORE_CTX* handshake, void* self) {
    auto& trust = *static_cast<ServerTrust*>(self);
    trust.refusal_ =
        trust.fingerprint_.empty() ? trust.check_named(handshake) : trust.check_pinned(handshake);
    if (trust.refusal_.empty()) return 1;
    X509_STORE_CTX_set_error(handshake, X509_V_ERR_CERT_UNTRUSTED);
    return 0;
}

std::string ServerTrust::check_pinned(X509_STORE_CTX* handshake) const {
    auto* authority = find_certificate(X509_STORE_CTX_get0_untrusted(handshake), fingerprint_);
    const auto reason = authority ? check_chain(handshake, authority)
                                  : "it shows no certificate of the CA that the token names";
    return reason.empty() ? reason : not_trusted + reason;
}

std::string ServerTrust::check_named(X509_STORE_CTX* handshake) {
    if (!is_loaded_ && ca_file_.empty() && net::leads_to_indexed_ca(handshake) &&
        names_host(X509_STORE_CTX_get0_cert(handshake), host_))
        return {};
    is_loaded_ = is_loaded_ || load(X509_STORE_CTX_get0_store(handshake));
    if (!is_loaded_) return "the CA file " + ca_name() + " cannot be read as PEM";
    if (X509_verify_cert(handshake) != 1)
        return not_trusted + verdict_of(handshake) + " (CA file: " + ca_name() + ')';
    if (!names_host(X509_STORE_CTX_get0_cert(handshake), host_))
        return "its certificate is for another name; on the broker: cmq certificate reissue "
               "--name " +
               shell_word(host_);
    return {};
}

/// The system's bundle takes milliseconds to load, so it is left out when a file is given.
bool ServerTrust::load(X509_STORE* store) const {
    const auto file = ca_file_.empty() ? system_ca_file() : ca_file_;
    const bool is_loaded = (file.empty() ? X509_STORE_set_default_paths(store)
                                         : X509_STORE_load_file(store, file.c_str())) == 1;
    ERR_clear_error();  // a leftover would be taken for an error of the handshake
    return is_loaded;
}

}  // namespace cmq::client
