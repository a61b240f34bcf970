#include "net/tls/tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <mutex>

#include "base/result.h"
#include "base/system_ca.h"
#include "net/tls/openssl.h"

namespace cmq::net {
namespace {

/// Forward secrecy and AEAD only.
constexpr auto suites_1_2 =
    "ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-RSA-AES128-GCM-SHA256:ECDHE-ECDSA-AES256-GCM-SHA384:"
    "ECDHE-RSA-AES256-GCM-SHA384:ECDHE-ECDSA-CHACHA20-POLY1305:ECDHE-RSA-CHACHA20-POLY1305";

tl::unexpected<Error> wrong(const std::filesystem::path& file, std::string_view what) {
    return fail(Code::invalid,
                file.string() + ": " + std::string(what) + " (" + tls_failure() + ')');
}

/// For both ends of every connection.
Status set_up_any(SSL_CTX* context) {
    if (!context || SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION) != 1 ||
        SSL_CTX_set_cipher_list(context, suites_1_2) != 1)
        return openssl_refuses("to set up TLS");
    // One missing group fails the whole list, and the provider for FIPS may lack X25519.
    if (SSL_CTX_set1_groups_list(context, key_exchanges) != 1 &&
        SSL_CTX_set1_groups_list(context, "P-256:P-384:P-521") != 1)
        return openssl_refuses("the key exchange P-256");
    ERR_clear_error();
    SSL_CTX_set_options(
        context, SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION | SSL_OP_CIPHER_SERVER_PREFERENCE);
    SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_read_ahead(context, 1);  // one system call a record instead of two
    // A key with a passphrase is refused. The default would prompt for it on the terminal.
    SSL_CTX_set_default_passwd_cb(context, [](char*, int, int, void*) { return -1; });
    return {};
}

int choose_http_1_1(SSL*, const unsigned char** chosen, unsigned char* size,
                    const unsigned char* offered, unsigned offered_size, void*) {
    static constexpr unsigned char ours[] = "\x08http/1.1";
    unsigned char* match = nullptr;
    const int found =
        SSL_select_next_proto(&match, size, ours, sizeof ours - 1, offered, offered_size);
    if (found != OPENSSL_NPN_NEGOTIATED) return SSL_TLSEXT_ERR_NOACK;
    *chosen = match;
    return SSL_TLSEXT_ERR_OK;
}

std::size_t extension_bytes(SSL* session, unsigned type) {
    std::size_t bytes = 0;
    return SSL_client_hello_get0_ext(session, type, nullptr, &bytes) == 1 ? bytes : 0;
}

/// A session keeps the lists of its ClientHello until it ends. An ordinary hello has about 2 KiB
/// with a post-quantum key share; the limit is for both, if the client is asked for a second one.
/// Three lists have limits of their own: cipher suites take five times their size in memory, the
/// names of authorities and of OCSP responders forty times.
bool is_small_hello(SSL* session) {
    constexpr std::size_t bytes_max = 16 << 10, suites_max = 512, names_bytes_max = 512;
    const auto suites = SSL_client_hello_get0_ciphers(session, nullptr) / 2;
    const auto names_bytes = extension_bytes(session, TLSEXT_TYPE_certificate_authorities) +
                             extension_bytes(session, TLSEXT_TYPE_status_request);
    return BIO_number_read(SSL_get_rbio(session)) <= bytes_max && suites <= suites_max &&
           names_bytes <= names_bytes_max;
}

bool offers_to_join(SSL* session) {
    const unsigned char* offered = nullptr;
    std::size_t size = 0;
    return SSL_client_hello_get0_ext(session, TLSEXT_TYPE_application_layer_protocol_negotiation,
                                     &offered, &size) == 1 &&
           std::string_view(reinterpret_cast<const char*>(offered), size).ends_with(join_offer);
}

/// OpenSSL completes the chain with the CA from the node's store.
bool show_node_certificate(SSL* session, const PeerTls& node) {
    const auto parts = node.current();
    auto* context = parts->context.get();
    SSL_certs_clear(session);
    return SSL_use_certificate(session, SSL_CTX_get0_certificate(context)) == 1 &&
           SSL_use_PrivateKey(session, SSL_CTX_get0_privatekey(context)) == 1 &&
           SSL_set1_chain_cert_store(session, SSL_CTX_get_cert_store(context)) == 1;
}

/// `node` is a PeerTls, or null.
int on_client_hello(SSL* session, int* alert, void* node) {
    const bool joins = node != nullptr && offers_to_join(session);
    if (is_small_hello(session) &&
        (!joins || show_node_certificate(session, *static_cast<const PeerTls*>(node))))
        return SSL_CLIENT_HELLO_SUCCESS;
    *alert = SSL_AD_HANDSHAKE_FAILURE;
    return SSL_CLIENT_HELLO_ERROR;
}

/// Whether a client that has sent its Finished goes on with a handshake. `first` is the first byte
/// of a record's header or of a message: a hello may begin in the very record of that Finished.
bool renegotiates(const SSL* session, int kind, unsigned char first) {
    const bool shakes_hands = (kind == SSL3_RT_HEADER && first == SSL3_RT_HANDSHAKE) ||
                              (kind == SSL3_RT_HANDSHAKE && first == SSL3_MT_CLIENT_HELLO);
    return shakes_hands && SSL_get_peer_finished(session, &first, 0) > 0;
}

/// Makes this read fail, and all later ones. The flag alone is not enough: OpenSSL does not look at
/// it while it skips early data.
void stop_reading(SSL* session) {
    SSL_set_shutdown(session, SSL_RECEIVED_SHUTDOWN);
    SSL_set0_rbio(session, BIO_new(BIO_s_null()));
}

/// Watches the records of one call of SSL_read, which goes on for as long as they bring no data:
/// a flood of key updates would keep the loop from all its other connections. An attempt to
/// renegotiate is met at its first record, too: OpenSSL would make room for the whole hello, refuse
/// it with a mere warning, and keep the memory.
void watch_records(int is_ours, int, int kind, const void* bytes, std::size_t size, SSL* session,
                   void* count) {
    constexpr unsigned records_max = 64;  // that many key updates cost about one handshake
    if (is_ours != 0 || size == 0) return;
    const bool floods = kind == SSL3_RT_HEADER && ++*static_cast<unsigned*>(count) > records_max;
    if (floods || renegotiates(session, kind, *static_cast<const unsigned char*>(bytes)))
        stop_reading(session);
}

void set_up_server(SSL_CTX* context, PeerTls* node) {
    SSL_CTX_set_client_hello_cb(context, on_client_hello, node);
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);  // idle connections need less memory
    // No resumption: the key of a ticket would outlive its sessions, and a client that waits for
    // its first response wakes up once more for each ticket.
    SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_alpn_select_cb(context, choose_http_1_1, nullptr);
}

using Protocols = std::vector<std::string>;
using Verification = std::unique_ptr<X509_STORE_CTX, Free<X509_STORE_CTX_free>>;

tl::unexpected<Error> wrong(const std::string& what) {
    return fail(Code::invalid, what + " (" + tls_failure() + ')');
}

int choose_protocol(SSL* session, const unsigned char** chosen, unsigned char* size,
                    const unsigned char* offered, unsigned offered_size, void*) {
    const auto& ours = *static_cast<const Protocols*>(SSL_get_app_data(session));
    for (const auto* at = offered; at < offered + offered_size; at += 1 + *at) {
        const std::string_view one(reinterpret_cast<const char*>(at + 1), *at);
        if (std::ranges::find(ours, one) == ours.end()) continue;
        *chosen = at + 1;
        *size = *at;
        return SSL_TLSEXT_ERR_OK;
    }
    return SSL_TLSEXT_ERR_ALERT_FATAL;
}

/// Members hold the CA's key and could extend it, so its end protects nothing among them. It would
/// only prevent the rotation that replaces the CA. A node's own certificate must still be valid.
int accept_expired_authority(int is_valid, X509_STORE_CTX* check) {
    if (is_valid == 1 || X509_STORE_CTX_get_error(check) != X509_V_ERR_CERT_HAS_EXPIRED ||
        X509_STORE_CTX_get_error_depth(check) <
            std::max(1, X509_STORE_CTX_get_num_untrusted(check)))
        return is_valid;
    X509_STORE_CTX_set_error(check, X509_V_OK);
    return 1;
}

void set_up_peer(SSL_CTX* context) {
    SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
                       accept_expired_authority);
    SSL_CTX_set_alpn_select_cb(context, choose_protocol, nullptr);
}

Status trust(SSL_CTX* context, const std::string& authority) {
    for (const auto& one : CMQ_TRY(read_certificates(authority)))
        if (X509_STORE_add_cert(SSL_CTX_get_cert_store(context), one.get()) != 1)
            return wrong("the CA cannot be used");
    return {};
}

/// Peers would refuse a certificate that our CA did not sign. Checked here, the cause is clear.
Status check_own(SSL_CTX* context, X509* own) {
    const Verification verification(X509_STORE_CTX_new());
    if (!verification ||
        X509_STORE_CTX_init(verification.get(), SSL_CTX_get_cert_store(context), own, nullptr) != 1)
        return openssl_refuses("to verify the node's certificate");
    X509_STORE_CTX_set_flags(verification.get(), X509_V_FLAG_NO_CHECK_TIME);
    if (X509_verify_cert(verification.get()) == 1) return {};
    const auto verdict = X509_STORE_CTX_get_error(verification.get());
    ERR_clear_error();
    return fail(Code::invalid, std::string("the node's certificate is not of this cluster's CA: ") +
                                   X509_verify_cert_error_string(verdict));
}

Status show(SSL_CTX* context, const PeerCredentials& credentials) {
    const auto chain = CMQ_TRY(read_certificates(credentials.certificate));
    const auto key = CMQ_TRY(read_key(credentials.key));
    if (SSL_CTX_use_certificate(context, chain.front().get()) != 1)
        return wrong("the node's certificate cannot be used");
    if (SSL_CTX_use_PrivateKey(context, key.get()) != 1)
        return wrong("not the key of the node's certificate");
    return check_own(context, chain.front().get());
}

Result<std::shared_ptr<PeerTls::Parts>> prepare(const PeerCredentials& credentials) {
    auto fresh = std::make_shared<PeerTls::Parts>();
    auto* context = fresh->context.get();
    CMQ_TRY(set_up_any(context));
    set_up_peer(context);
    CMQ_TRY(trust(context, credentials.authority));
    CMQ_TRY(show(context, credentials));
    const auto* own = SSL_CTX_get0_certificate(context);
    fresh->self = CMQ_TRY(peer_of(own));
    fresh->begins = start_of(own);
    fresh->expires = end_of(own);
    return fresh;
}

std::string wire_form(const Protocols& protocols) {
    std::string wire;
    for (const auto& one : protocols) wire += static_cast<char>(one.size()) + one;
    return wire;
}

Session session_of(SSL_CTX* context, const Protocols& protocols) {
    Session session(SSL_new(context));
    CMQ_CHECK(session != nullptr);
    SSL_set_app_data(session.get(), const_cast<Protocols*>(&protocols));
    return session;
}

/// Names a node in the greeting of TLS, as a host (SNI).
std::string host_of(const PeerName& name) {
    return "node-" + std::to_string(name.node) + '.' + name.cluster;
}

}  // namespace

int read_from_client(SSL* session, std::span<char> room) {
    unsigned records = 0;
    SSL_set_msg_callback(session, watch_records);
    SSL_set_msg_callback_arg(session, &records);
    const int count = SSL_read(session, room.data(), static_cast<int>(room.size()));
    SSL_set_msg_callback(session, nullptr);
    return count;
}

struct Tls::Shared {
    std::filesystem::path chain, key;
    std::shared_ptr<PeerTls> node;
    mutable std::mutex mutex;
    std::shared_ptr<Parts> parts;

    Result<std::shared_ptr<Parts>> read() const {
        auto fresh = std::make_shared<Parts>();
        auto* context = fresh->context.get();
        CMQ_TRY(set_up_any(context));
        set_up_server(context, node.get());
        if (SSL_CTX_use_certificate_chain_file(context, chain.c_str()) != 1)
            return wrong(chain, "not a PEM certificate chain");
        if (SSL_CTX_use_PrivateKey_file(context, key.c_str(), SSL_FILETYPE_PEM) != 1)
            return wrong(key, "not the PEM key of " + chain.string());
        if (SSL_CTX_check_private_key(context) != 1)
            return wrong(key, "not the key of " + chain.string());
        auto* leaf = SSL_CTX_get0_certificate(context);
        if (const auto in_time = check_time(leaf); !in_time)
            return fail(Code::invalid, chain.string() + ' ' + in_time.error().message);
        STACK_OF(X509)* rest = nullptr;
        SSL_CTX_get0_chain_certs(context, &rest);
        std::vector<X509*> issuers;
        for (int at = sk_X509_num(rest); at > 0; --at)
            issuers.push_back(sk_X509_value(rest, at - 1));
        fresh->begins = start_of(leaf);
        fresh->expires = end_of_chain(leaf, std::move(issuers));
        return fresh;
    }
};

Tls::Tls(std::unique_ptr<Shared> shared) : shared_(std::move(shared)) {}
Tls::~Tls() = default;

Result<std::shared_ptr<Tls>> Tls::load(const std::filesystem::path& chain,
                                       const std::filesystem::path& key,
                                       std::shared_ptr<PeerTls> node) {
    auto shared = std::make_unique<Shared>();
    shared->chain = chain;
    shared->key = key;
    shared->node = std::move(node);
    shared->parts = CMQ_TRY(shared->read());
    return std::shared_ptr<Tls>(new Tls(std::move(shared)));
}

Status Tls::reload() {
    auto fresh = CMQ_TRY(shared_->read());
    const std::lock_guard lock(shared_->mutex);
    shared_->parts = std::move(fresh);
    return {};
}

Stamp Tls::begins() const { return current()->begins; }
Stamp Tls::expires() const { return current()->expires; }
std::vector<std::string> Tls::names() const {
    return names_of_leaf(SSL_CTX_get0_certificate(current()->context.get()));
}

std::shared_ptr<Tls::Parts> Tls::current() const {
    const std::lock_guard lock(shared_->mutex);
    return shared_->parts;
}

Session PeerTls::Parts::connecting(const PeerName& to, const Protocols& protocols) const {
    auto session = session_of(context.get(), protocols);
    const auto wire = wire_form(protocols);
    CMQ_CHECK(SSL_set_alpn_protos(session.get(),
                                  reinterpret_cast<const unsigned char*>(wire.data()),
                                  static_cast<unsigned>(wire.size())) == 0);
    if (to != PeerName{})
        CMQ_CHECK(SSL_set_tlsext_host_name(session.get(), host_of(to).c_str()) == 1);
    SSL_set_connect_state(session.get());
    return session;
}

Session PeerTls::Parts::accepting(const Protocols& protocols) const {
    auto session = session_of(context.get(), protocols);
    SSL_set_accept_state(session.get());
    return session;
}

Result<Peer> peer_of(const SSL* session) {
    const auto* certificate = SSL_get0_peer_certificate(session);
    if (!certificate || SSL_get_verify_result(session) != X509_V_OK)
        return fail(Code::unauthenticated, "no certificate of this cluster's CA");
    return peer_of(certificate);
}

std::string protocol_of(const SSL* session) {
    const unsigned char* chosen = nullptr;
    unsigned size = 0;
    SSL_get0_alpn_selected(session, &chosen, &size);
    return {reinterpret_cast<const char*>(chosen), size};
}

bool is_looked_for(const SSL* session) {
    const auto* wanted = SSL_get_servername(session, TLSEXT_NAMETYPE_host_name);
    if (!wanted) return true;
    const auto own = peer_of(SSL_get_certificate(session));
    return own && host_of(own->name) == wanted;
}

struct PeerTls::Shared {
    mutable std::mutex mutex;
    std::shared_ptr<Parts> parts;
};

PeerTls::PeerTls(std::unique_ptr<Shared> shared) : shared_(std::move(shared)) {}
PeerTls::~PeerTls() = default;

Result<std::shared_ptr<PeerTls>> PeerTls::make(const PeerCredentials& credentials) {
    auto shared = std::make_unique<Shared>();
    shared->parts = CMQ_TRY(prepare(credentials));
    return std::shared_ptr<PeerTls>(new PeerTls(std::move(shared)));
}

Status PeerTls::replace(const PeerCredentials& credentials) {
    auto fresh = CMQ_TRY(prepare(credentials));
    const std::lock_guard lock(shared_->mutex);
    shared_->parts = std::move(fresh);
    return {};
}

PeerName PeerTls::name() const { return current()->self.name; }
std::string PeerTls::key() const { return current()->self.key; }
Stamp PeerTls::begins() const { return current()->begins; }
Stamp PeerTls::expires() const { return current()->expires; }

std::shared_ptr<PeerTls::Parts> PeerTls::current() const {
    const std::lock_guard lock(shared_->mutex);
    return shared_->parts;
}

}  // namespace cmq::net
