#include "net/tls/certificates.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "base/clock.h"
#include "base/result.h"
#include "base/text.h"
#include "net/tls/openssl.h"

namespace cmq::net {
namespace {

constexpr std::string_view scheme = "cmq://";
constexpr std::string_view folder = "/node/";
constexpr std::size_t cluster_digits = 32;

bool is_cluster(std::string_view text) {
    return text.size() == cluster_digits && std::ranges::all_of(text, [](char c) {
               return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
           });
}

using CertificateRequest = std::unique_ptr<X509_REQ, Free<X509_REQ_free>>;
using SubjectName = std::unique_ptr<X509_NAME, Free<X509_NAME_free>>;
using MemoryBio = std::unique_ptr<BIO, Free<BIO_free_all>>;
using Extension = std::unique_ptr<X509_EXTENSION, Free<X509_EXTENSION_free>>;
using AlternativeNames = std::unique_ptr<GENERAL_NAMES, Free<GENERAL_NAMES_free>>;

constexpr auto clock_slack = std::chrono::days{7};  // for clocks that differ

/// OpenSSL's default prompts on the terminal.
int no_passphrase(char*, int, int, void*) { return -1; }

/// The private part may be damaged while the public one is not.
bool is_pair(EVP_PKEY* key) {
    const std::unique_ptr<EVP_PKEY_CTX, Free<EVP_PKEY_CTX_free>> context(
        EVP_PKEY_CTX_new(key, nullptr));
    return context && EVP_PKEY_pairwise_check(context.get()) == 1;
}

Stamp stamp_of(const ASN1_TIME* moment) {
    std::tm time{};
    if (ASN1_TIME_to_tm(moment, &time) != 1) return {};
    return Stamp{std::chrono::seconds{timegm(&time)}};
}

/// Reads `text`, which must outlive it.
MemoryBio memory_of(const std::string& text) {
    return MemoryBio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

MemoryBio memory() { return MemoryBio(BIO_new(BIO_s_mem())); }

std::string text_of(const MemoryBio& memory) {
    char* data = nullptr;
    const auto size = BIO_get_mem_data(memory.get(), &data);
    return {data, static_cast<std::size_t>(size)};
}

std::string_view text_of(const ASN1_STRING* text) {
    return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
            static_cast<std::size_t>(ASN1_STRING_length(text))};
}

/// Empty if `bytes` are not an address.
std::string address_of(std::string_view bytes) {
    std::array<char, INET6_ADDRSTRLEN> text{};
    if (bytes.size() == sizeof(in_addr) || bytes.size() == sizeof(in6_addr))
        ::inet_ntop(bytes.size() == sizeof(in_addr) ? AF_INET : AF_INET6, bytes.data(), text.data(),
                    text.size());
    return text.data();
}

AlternativeNames alternative_names_in(const X509* certificate) {
    return AlternativeNames(static_cast<GENERAL_NAMES*>(
        X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
}

/// ECDSA P-256.
Result<Key> draw_key() {
    Key key(EVP_EC_gen("P-256"));
    if (!key) return openssl_refuses("to generate an ECDSA P-256 key");
    return key;
}

/// The only kind of key that is made and signed here.
bool is_p256(const EVP_PKEY* key) {
    char curve[32] = {};
    std::size_t size = 0;
    return EVP_PKEY_is_a(key, "EC") == 1 &&
           EVP_PKEY_get_group_name(key, curve, sizeof curve, &size) == 1 &&
           std::string_view(curve, size) == "prime256v1";
}

/// Not encrypted.
Result<std::string> pem_of(const Key& key) {
    const auto text = memory();
    if (PEM_write_bio_PKCS8PrivateKey(text.get(), key.get(), nullptr, nullptr, 0, nullptr,
                                      nullptr) != 1)
        return openssl_refuses("to export a private key");
    return text_of(text);
}

/// SHA-256 of the public key, in DER.
Result<std::string> digest_of(const EVP_PKEY* key) {
    std::array<unsigned char, EVP_MAX_MD_SIZE> digest;
    unsigned size = 0;
    unsigned char* der = nullptr;
    const auto bytes = i2d_PUBKEY(key, &der);
    const bool digested = bytes > 0 && EVP_Digest(der, static_cast<std::size_t>(bytes),
                                                  digest.data(), &size, EVP_sha256(), nullptr) == 1;
    OPENSSL_free(der);
    if (!digested) return openssl_refuses("to hash a public key");
    return std::string(reinterpret_cast<const char*>(digest.data()), size);
}

std::string pem_of(const X509* certificate) {
    const auto text = memory();
    CMQ_CHECK(PEM_write_bio_X509(text.get(), certificate) == 1);
    return text_of(text);
}
std::string pem_of(const Certificate& certificate) { return pem_of(certificate.get()); }

/// Whether the system's bundle has `authority`, and no entry of the kind that can distrust a CA.
bool is_in_system_bundle(const X509* authority) {
    const auto* chosen = ::secure_getenv(X509_get_default_cert_file_env());
    const auto* file = chosen ? chosen : X509_get_default_cert_file();
    std::error_code ignored;
    if (!std::filesystem::is_regular_file(file, ignored)) return false;  // A pipe is read once.
    std::ostringstream content;
    content << std::ifstream(file).rdbuf();
    const auto text = content.view();
    return content.good() && text.find(pem_of(authority)) != text.npos &&
           text.find(PEM_STRING_X509_TRUSTED) == text.npos;
}

/// A CA, ready to sign.
struct Issuer {
    Certificate certificate;
    Key key;
};
/// errors  invalid: not a certificate and its key.
Result<Issuer> read_issuer(const Identity& authority) {
    auto certificates = read_certificates(authority.certificate);
    auto key = read_key(authority.key);
    if (!certificates || !key ||
        X509_check_private_key(certificates->front().get(), key->get()) != 1) {
        ERR_clear_error();
        return fail(Code::invalid, "the CA is not a PEM certificate and its key");
    }
    return Issuer{std::move(certificates->front()), *std::move(key)};
}

/// Returns a certificate without extensions and signature that is valid from `clock_slack` before
/// `now` until `life` after it.
Result<Certificate> blank(const EVP_PKEY* key, const X509_NAME* subject, const X509_NAME* issuer,
                          Stamp now, std::chrono::seconds life) {
    Certificate certificate(X509_new());
    auto* made = certificate.get();
    const auto serial = random_number() >> 1;
    const auto time = [](Stamp stamp) { return milliseconds_of(stamp) / 1'000; };
    const bool is_made =
        made && key && X509_set_version(made, 2) == 1 &&
        ASN1_INTEGER_set_uint64(X509_get_serialNumber(made), serial | 1) == 1 &&
        ASN1_TIME_set(X509_getm_notBefore(made), time(now - clock_slack)) &&
        ASN1_TIME_set(X509_getm_notAfter(made), time(now + life)) &&
        X509_set_pubkey(made, const_cast<EVP_PKEY*>(key)) == 1 &&  // only takes a reference
        X509_set_subject_name(made, subject) == 1 && X509_set_issuer_name(made, issuer) == 1;
    if (!is_made) return openssl_refuses("to make a certificate");
    return certificate;
}

/// Programs read the alternative names. This name is for people; X.520 limits it to 64 bytes.
Result<SubjectName> subject_named(const std::string& name) {
    SubjectName subject(X509_NAME_new());
    const auto size = static_cast<int>(std::min<std::size_t>(name.size(), 64));
    const auto* bytes = reinterpret_cast<const unsigned char*>(name.data());
    if (X509_NAME_add_entry_by_txt(subject.get(), "CN", MBSTRING_UTF8, bytes, size, -1, 0) != 1)
        return openssl_refuses("the name " + name);
    return subject;
}

Status sign_certificate(const Certificate& certificate, const Key& key) {
    if (X509_sign(certificate.get(), key.get(), EVP_sha256()) > 0) return {};
    return openssl_refuses("to sign with the CA's key and SHA-256");
}

Result<Identity> with_key(std::string chain, const Key& key) {
    auto text = CMQ_TRY(pem_of(key));
    return Identity{std::move(chain), std::move(text)};
}

/// OpenSSL 4 deprecates get0, and get1 came with 3.3.
bool is_empty_store(X509_STORE* store) {
#if OPENSSL_VERSION_MAJOR >= 4
    auto* objects = X509_STORE_get1_objects(store);
    const bool is_empty = sk_X509_OBJECT_num(objects) == 0;
    sk_X509_OBJECT_pop_free(objects, X509_OBJECT_free);
    return is_empty;
#else
    return sk_X509_OBJECT_num(X509_STORE_get0_objects(store)) <= 0;
#endif
}

/// errors  invalid: OpenSSL rejects `value` (its own notation) for an extension of this `kind`.
Status extend(const Certificate& certificate, X509* issuer, int kind, const std::string& value) {
    X509V3_CTX context;
    X509V3_set_ctx_nodb(&context);
    X509V3_set_ctx(&context, issuer, certificate.get(), nullptr, nullptr, 0);
    const Extension extension(X509V3_EXT_conf_nid(nullptr, &context, kind, value.c_str()));
    if (!extension || X509_add_ext(certificate.get(), extension.get(), -1) != 1)
        return fail(Code::invalid,
                    "certificate: cannot be issued for " + value + " (" + tls_failure() + ')');
    return {};
}

/// A certificate that cannot sign others, for both ends of a connection; not yet signed.
Result<Certificate> blank_leaf(const Issuer& issuer, const EVP_PKEY* key, const X509_NAME* subject,
                               Stamp now) {
    // The validity includes its last second (RFC 5280, 4.1.2.5).
    constexpr auto life = certificate_life - clock_slack - std::chrono::seconds{1};
    auto* above = issuer.certificate.get();
    auto certificate = CMQ_TRY(blank(key, subject, X509_get_subject_name(above), now, life));
    CMQ_TRY(extend(certificate, above, NID_basic_constraints, "critical,CA:FALSE"));
    CMQ_TRY(extend(certificate, above, NID_key_usage, "critical,digitalSignature"));
    CMQ_TRY(extend(certificate, above, NID_ext_key_usage, "serverAuth,clientAuth"));
    CMQ_TRY(extend(certificate, above, NID_authority_key_identifier, "keyid"));
    return certificate;
}

/// `names` are in OpenSSL's notation.
Result<Certificate> sign_leaf(const Issuer& issuer, const EVP_PKEY* key, const std::string& name,
                              const std::string& names, Stamp now) {
    const auto subject = CMQ_TRY(subject_named(name));
    auto certificate = CMQ_TRY(blank_leaf(issuer, key, subject.get(), now));
    CMQ_TRY(extend(certificate, issuer.certificate.get(), NID_subject_alt_name, names));
    CMQ_TRY(sign_certificate(certificate, issuer.key));
    return certificate;
}

constexpr auto authority_life = std::chrono::days{3650};

bool is_address(const std::string& name) {
    std::array<unsigned char, 16> raw;
    return inet_pton(AF_INET, name.c_str(), raw.data()) == 1 ||
           inet_pton(AF_INET6, name.c_str(), raw.data()) == 1;
}

/// OpenSSL parses our list: a comma in a name would make two names of it.
bool is_name(const std::string& name) { return name.size() <= 253 && has_only(name, "-._*"); }

std::string alternative_names(const std::vector<std::string>& names) {
    std::string list;
    for (const auto& name : names) {
        if (!list.empty()) list += ',';
        list += (is_address(name) ? "IP:" : "DNS:") + name;
    }
    return list;
}

/// For people. Programs read the URI.
std::string title_of(const PeerName& name) { return "cmq node " + std::to_string(name.node); }

/// Returns the chain. A name that cannot be parsed must not be signed.
Result<std::string> sign_node(const Identity& authority, const EVP_PKEY* key, const PeerName& name,
                              Stamp now) {
    CMQ_TRY(PeerName::parse(name.uri()));
    const auto issuer = CMQ_TRY(read_issuer(authority));
    const auto leaf = CMQ_TRY(sign_leaf(issuer, key, title_of(name), "URI:" + name.uri(), now));
    return pem_of(leaf) + authority.certificate;
}

/// The public key of a request, if it is signed with the private key. All else in it is ignored.
Result<Key> requested_key(const std::string& request) {
    const auto text = memory_of(request);
    const CertificateRequest parsed(PEM_read_bio_X509_REQ(text.get(), nullptr, nullptr, nullptr));
    Key key(parsed ? X509_REQ_get_pubkey(parsed.get()) : nullptr);
    const bool proven = key && X509_REQ_verify(parsed.get(), key.get()) == 1;
    ERR_clear_error();  // our own message is enough
    if (!proven) return fail(Code::invalid, "not a PEM certificate request");
    if (!is_p256(key.get()))
        return fail(Code::invalid, "a certificate request with a key other than ECDSA P-256");
    return key;
}

}  // namespace

std::string PeerName::uri() const {
    return std::string(scheme) + cluster + std::string(folder) + std::to_string(node);
}

Result<PeerName> PeerName::parse(std::string_view uri) {
    const auto wrong = [uri] {
        return fail(Code::invalid, "not the name of a node: " + std::string(uri));
    };
    constexpr auto node_begin = scheme.size() + cluster_digits + folder.size();
    if (uri.size() <= node_begin) return wrong();
    const auto node = parse_digits(uri.substr(node_begin));
    PeerName name{std::string(uri.substr(scheme.size(), cluster_digits)), node.value_or(0)};
    if (name.node == 0 || !is_cluster(name.cluster) || name.uri() != uri) return wrong();
    return name;
}

Result<Key> read_key(const std::string& pem) {
    const auto text = memory_of(pem);
    Key key(PEM_read_bio_PrivateKey(text.get(), nullptr, no_passphrase, nullptr));
    const bool is_whole = key && is_pair(key.get());
    ERR_clear_error();  // our own message is enough
    if (!is_whole) return fail(Code::invalid, "not a PEM key without a passphrase");
    return key;
}

Result<std::vector<Certificate>> read_certificates(const std::string& pem) {
    const auto text = memory_of(pem);
    std::vector<Certificate> all;
    while (auto* one = PEM_read_bio_X509(text.get(), nullptr, no_passphrase, nullptr))
        all.emplace_back(one);
    const auto end = ERR_peek_last_error();
    ERR_clear_error();
    if (all.empty() || ERR_GET_REASON(end) != PEM_R_NO_START_LINE)
        return fail(Code::invalid, "not PEM certificates");
    return all;
}

Result<Peer> peer_of(const X509* certificate) {
    const auto names = alternative_names_in(certificate);
    std::string found;
    for (int at = 0; at < sk_GENERAL_NAME_num(names.get()); ++at) {
        const auto* name = sk_GENERAL_NAME_value(names.get(), at);
        if (name->type != GEN_URI) continue;
        const auto text = text_of(name->d.uniformResourceIdentifier);
        if (!text.starts_with(scheme)) continue;
        if (!found.empty()) return fail(Code::invalid, "a certificate that names two nodes");
        found = text;
    }
    if (found.empty()) return fail(Code::invalid, "a certificate that names no node");
    auto key = CMQ_TRY(digest_of(X509_get0_pubkey(certificate)));
    return Peer{CMQ_TRY(PeerName::parse(found)), std::move(key)};
}

Stamp end_of(const X509* certificate) { return stamp_of(X509_get0_notAfter(certificate)); }
Stamp start_of(const X509* certificate) { return stamp_of(X509_get0_notBefore(certificate)); }

Stamp end_of_chain(X509* certificate, std::vector<X509*> others) {
    auto end = end_of(certificate);
    const auto is_issuer = [&](X509* one) {
        return X509_check_issued(one, certificate) == X509_V_OK;
    };
    while (!is_issuer(certificate)) {
        const auto issuer = std::ranges::find_if(others, is_issuer);
        if (issuer == others.end()) break;
        certificate = *issuer;
        others.erase(issuer);
        end = std::min(end, end_of(certificate));
    }
    return end;
}

Status check_time(const X509* certificate) {
    const auto* from = X509_get0_notBefore(certificate);
    const auto* until = X509_get0_notAfter(certificate);
    const Stamp now{std::chrono::seconds{std::time(nullptr)}};
    if (now < stamp_of(from))
        return fail(Code::invalid, "is not valid before " + to_rfc3339(stamp_of(from)) +
                                       "; is the clock of this machine right?");
    if (stamp_of(until) <= now)
        return fail(Code::invalid,
                    "expired on " + to_rfc3339(stamp_of(until)) + "; put a new certificate there");
    return {};
}

Result<Identity> make_authority(const std::string& name, Stamp now) {
    const auto key = CMQ_TRY(draw_key());
    const auto subject = CMQ_TRY(subject_named(name));
    const auto certificate =
        CMQ_TRY(blank(key.get(), subject.get(), subject.get(), now, authority_life));
    auto* self = certificate.get();
    CMQ_TRY(extend(certificate, self, NID_basic_constraints, "critical,CA:TRUE,pathlen:0"));
    CMQ_TRY(extend(certificate, self, NID_key_usage, "critical,keyCertSign,cRLSign"));
    CMQ_TRY(extend(certificate, self, NID_subject_key_identifier, "hash"));
    CMQ_TRY(sign_certificate(certificate, key));
    return with_key(pem_of(certificate), key);
}

Result<std::string> extend_authority(const Identity& authority, Stamp now) {
    const auto issuer = CMQ_TRY(read_issuer(authority));
    auto* old = issuer.certificate.get();
    const bool is_self_signed = X509_verify(old, issuer.key.get()) == 1;
    ERR_clear_error();
    if (!is_self_signed)
        return fail(Code::invalid, "the CA is not self-signed; ask its issuer to renew it");
    const auto* name = X509_get_subject_name(old);
    const auto copy = CMQ_TRY(blank(issuer.key.get(), name, name, now, certificate_life));
    // This extension may name the old serial number.
    const int left_out = X509_get_ext_by_NID(old, NID_authority_key_identifier, -1);
    for (int at = 0; at < X509_get_ext_count(old); ++at)
        if (at != left_out && X509_add_ext(copy.get(), X509_get_ext(old, at), -1) != 1)
            return openssl_refuses("an extension of the CA's certificate");
    CMQ_TRY(sign_certificate(copy, issuer.key));
    return pem_of(copy);
}

bool has_issued(const std::string& authority, const Identity& issued) {
    const auto issuers = read_certificates(authority);
    const auto found = read_issuer(issued);  // works for any certificate and its key
    if (!issuers || !found) return false;
    auto* issuer = issuers->front().get();
    auto* leaf = found->certificate.get();
    const bool has = X509_check_issued(issuer, leaf) == X509_V_OK &&
                     X509_verify(leaf, X509_get0_pubkey(issuer)) == 1;
    ERR_clear_error();
    return has;
}

bool is_of_another(const std::string& authority, const std::string& chain) {
    const auto issuers = read_certificates(authority);
    const auto certificates = read_certificates(chain);
    if (!issuers || !certificates || chain.find(authority) != chain.npos) return false;
    return X509_check_issued(issuers->front().get(), certificates->front().get()) != X509_V_OK;
}

bool is_for(const std::string& chain, const std::vector<std::string>& names) {
    const auto certificates = read_certificates(chain);
    if (!certificates) return false;
    auto* leaf = certificates->front().get();
    return std::ranges::all_of(names, [leaf](std::string name) {
        if (is_address(name)) return X509_check_ip_asc(leaf, name.c_str(), 0) == 1;
        if (name.starts_with("*.")) name.front() = 'a';  // any host that the wildcard covers
        return X509_check_host(leaf, name.c_str(), name.size(), 0, nullptr) == 1;
    });
}

std::vector<std::string> names_in(const std::string& chain) {
    const auto certificates = read_certificates(chain);
    if (!certificates) return {};
    return names_of_leaf(certificates->front().get());
}

std::vector<std::string> names_of_leaf(X509* leaf) {
    const auto names = alternative_names_in(leaf);
    ERR_clear_error();
    std::vector<std::string> found;
    for (int at = 0; at < sk_GENERAL_NAME_num(names.get()); ++at) {
        const auto* name = sk_GENERAL_NAME_value(names.get(), at);
        if (name->type == GEN_DNS) found.emplace_back(text_of(name->d.dNSName));
        if (name->type == GEN_IPADD) found.push_back(address_of(text_of(name->d.iPAddress)));
    }
    std::erase_if(found, [](const auto& name) { return !is_address(name) && !is_name(name); });
    return found;
}

Status check_authority(const Identity& authority) {
    const auto issuer = CMQ_TRY(read_issuer(authority));
    const auto chain = CMQ_TRY(read_certificates(authority.certificate));
    const bool is_whole =  // self-signed, or with its issuer
        chain.size() > 1 || X509_verify(issuer.certificate.get(), issuer.key.get()) == 1;
    ERR_clear_error();
    if (is_whole) return {};
    return fail(Code::invalid, "the CA's certificate is not what was signed");
}

Status check_names(const std::vector<std::string>& names) {
    for (const auto& name : names)
        if (!is_address(name) && !is_name(name))
            return fail(Code::invalid, "certificate: not a DNS name or IP address: " + name);
    return {};
}

Result<Identity> issue_certificate(const Identity& authority, const std::vector<std::string>& names,
                                   Stamp now) {
    if (names.empty()) return fail(Code::invalid, "certificate: no name to issue it for");
    CMQ_TRY(check_names(names));
    const auto issuer = CMQ_TRY(read_issuer(authority));
    const auto key = CMQ_TRY(draw_key());
    const auto leaf =
        CMQ_TRY(sign_leaf(issuer, key.get(), names.front(), alternative_names(names), now));
    return with_key(pem_of(leaf) + authority.certificate, key);
}

Result<std::string> reissue_certificate(const Identity& authority, const std::string& chain,
                                        Stamp now) {
    const auto present = CMQ_TRY(read_certificates(chain));
    const auto* old = present.front().get();
    // A user may have signed it, with kinds of names that cmq does not issue.
    auto* names = X509_get_ext(old, X509_get_ext_by_NID(old, NID_subject_alt_name, -1));
    if (!names) return fail(Code::invalid, "certificate: no name to issue it for");
    const auto issuer = CMQ_TRY(read_issuer(authority));
    const auto leaf =
        CMQ_TRY(blank_leaf(issuer, X509_get0_pubkey(old), X509_get_subject_name(old), now));
    if (X509_add_ext(leaf.get(), names, -1) != 1) return openssl_refuses("to copy the names");
    CMQ_TRY(sign_certificate(leaf, issuer.key));
    return pem_of(leaf) + authority.certificate;
}

Result<Identity> issue_node_certificate(const Identity& authority, const PeerName& name,
                                        Stamp now) {
    const auto key = CMQ_TRY(draw_key());
    auto chain = CMQ_TRY(sign_node(authority, key.get(), name, now));
    return with_key(std::move(chain), key);
}

Result<std::string> make_key() { return pem_of(CMQ_TRY(draw_key())); }

Result<std::string> make_request(const std::string& key) {
    const auto own = CMQ_TRY(read_key(key));
    const CertificateRequest request(X509_REQ_new());
    if (!request || X509_REQ_set_pubkey(request.get(), own.get()) != 1 ||
        X509_REQ_sign(request.get(), own.get(), EVP_sha256()) <= 0)
        return fail(Code::invalid, "not a key that can sign (" + tls_failure() + ')');
    const auto text = memory();
    CMQ_CHECK(PEM_write_bio_X509_REQ(text.get(), request.get()) == 1);
    return text_of(text);
}

Result<std::string> key_digest(const std::string& request) {
    const auto key = CMQ_TRY(requested_key(request));
    return digest_of(key.get());
}

Result<std::string> sign_request(const Identity& authority, const std::string& request,
                                 const PeerName& name, Stamp now) {
    const auto key = CMQ_TRY(requested_key(request));
    return sign_node(authority, key.get(), name, now);
}

Result<Validity> validity(const std::string& chain) {
    const auto parsed = CMQ_TRY(read_certificates(chain));
    return Validity{start_of(parsed.front().get()), end_of(parsed.front().get())};
}

Result<Stamp> chain_expires(const std::string& chain) {
    const auto parsed = CMQ_TRY(read_certificates(chain));
    std::vector<X509*> all(parsed.size());
    std::ranges::transform(parsed, all.begin(), [](const auto& one) { return one.get(); });
    return end_of_chain(all.front(), all);
}

Result<std::string> fingerprint(const std::string& certificate) {
    const auto parsed = CMQ_TRY(read_certificates(certificate));
    std::array<unsigned char, EVP_MAX_MD_SIZE> digest;
    unsigned size = 0;
    if (X509_digest(parsed.front().get(), EVP_sha256(), digest.data(), &size) != 1)
        return openssl_refuses("SHA-256");
    return hex_encode({reinterpret_cast<const char*>(digest.data()), size});
}

bool leads_to_indexed_ca(X509_STORE_CTX* handshake) {
    // OpenSSL's configuration may have added CAs or distrusted them.
    if (!is_empty_store(X509_STORE_CTX_get0_store(handshake))) return false;
    const std::unique_ptr<X509_STORE, Free<X509_STORE_free>> store(X509_STORE_new());
    const std::unique_ptr<X509_STORE_CTX, Free<X509_STORE_CTX_free>> check(X509_STORE_CTX_new());
    auto* index = store ? X509_STORE_add_lookup(store.get(), X509_LOOKUP_hash_dir()) : nullptr;
    const bool is_valid =
        index && check && X509_LOOKUP_add_dir(index, nullptr, X509_FILETYPE_DEFAULT) == 1 &&
        X509_STORE_CTX_init(check.get(), store.get(), X509_STORE_CTX_get0_cert(handshake),
                            X509_STORE_CTX_get0_untrusted(handshake)) == 1 &&
        X509_VERIFY_PARAM_set1(X509_STORE_CTX_get0_param(check.get()),
                               X509_STORE_CTX_get0_param(handshake)) == 1 &&
        X509_verify_cert(check.get()) == 1;
    ERR_clear_error();
    if (!is_valid) return false;
    const auto* chain = X509_STORE_CTX_get0_chain(check.get());
    return is_in_system_bundle(sk_X509_value(chain, sk_X509_num(chain) - 1));
}

}  // namespace cmq::net
