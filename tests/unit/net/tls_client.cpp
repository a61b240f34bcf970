#include "tests/unit/net/tls_client.h"

#include <arpa/inet.h>
#include <doctest/doctest.h>
#include <netinet/in.h>
#include <openssl/kdf.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>

namespace cmq::net {
namespace {

int connect_socket(std::uint16_t port) {
    const int made = ::socket(AF_INET, SOCK_STREAM, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(port);
    REQUIRE(::connect(made, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0);
    return made;
}

void trust(SSL_CTX* context, const std::string& pem) {
    const std::unique_ptr<BIO, FreeWith<BIO_free_all>> text(
        BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
    const std::unique_ptr<X509, FreeWith<X509_free>> authority(
        PEM_read_bio_X509(text.get(), nullptr, nullptr, nullptr));
    REQUIRE(authority);
    REQUIRE(X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority.get()) == 1);
}

std::string wire_form(const std::vector<std::string>& offers) {
    std::string wire;
    for (const auto& offer : offers) wire += static_cast<char>(offer.size()) + offer;
    return wire;
}

unsigned char* bytes_of(std::string& text) { return reinterpret_cast<unsigned char*>(text.data()); }

/// The keys of TLS 1.2 with AES-128-GCM (RFC 5246, 6.3): two of 16 bytes, then two salts of 4.
std::string key_block(const SSL* ssl) {
    std::string master(48, '\0'), randoms(64, '\0'), block(40, '\0');
    SSL_SESSION_get_master_key(SSL_get_session(ssl), bytes_of(master), master.size());
    SSL_get_server_random(ssl, bytes_of(randoms), 32);
    SSL_get_client_random(ssl, bytes_of(randoms) + 32, 32);
    auto seed = "key expansion" + randoms;
    const std::unique_ptr<EVP_PKEY_CTX, FreeWith<EVP_PKEY_CTX_free>> prf(
        EVP_PKEY_CTX_new_id(EVP_PKEY_TLS1_PRF, nullptr));
    EVP_PKEY_derive_init(prf.get());
    EVP_PKEY_CTX_set_tls1_prf_md(prf.get(), EVP_sha256());
    EVP_PKEY_CTX_set1_tls1_prf_secret(prf.get(), bytes_of(master), static_cast<int>(master.size()));
    EVP_PKEY_CTX_add1_tls1_prf_seed(prf.get(), bytes_of(seed), static_cast<int>(seed.size()));
    auto size = block.size();
    REQUIRE(EVP_PKEY_derive(prf.get(), bytes_of(block), &size) == 1);
    return block;
}

/// Returns the client's record with this number (RFC 5288), for a text of up to 231 bytes.
std::string sealed(std::string keys, char number, char kind, std::string text) {
    const auto header = [&](std::size_t size) {
        return std::string{kind, 3, 3, 0, static_cast<char>(size)};
    };
    const auto sequence = std::string(7, '\0') + number;
    auto nonce = keys.substr(32, 4) + sequence, signed_too = sequence + header(text.size());
    std::string tag(16, '\0');
    const std::unique_ptr<EVP_CIPHER_CTX, FreeWith<EVP_CIPHER_CTX_free>> gcm(EVP_CIPHER_CTX_new());
    int count = 0;
    EVP_EncryptInit(gcm.get(), EVP_aes_128_gcm(), bytes_of(keys), bytes_of(nonce));
    EVP_EncryptUpdate(gcm.get(), nullptr, &count, bytes_of(signed_too), 13);
    EVP_EncryptUpdate(gcm.get(), bytes_of(text), &count, bytes_of(text),
                      static_cast<int>(text.size()));
    EVP_EncryptFinal(gcm.get(), bytes_of(tag), &count);
    REQUIRE(EVP_CIPHER_CTX_ctrl(gcm.get(), EVP_CTRL_AEAD_GET_TAG, 16, tag.data()) == 1);
    const auto body = sequence + text + tag;
    return header(body.size()) + body;
}

}  // namespace

TlsClient::TlsClient(std::uint16_t port, const TlsWishes& wishes)
    : context_(SSL_CTX_new(TLS_client_method())), socket_(connect_socket(port)) {
    auto* context = context_.get();
    trust(context, wishes.authority);
    SSL_CTX_set_security_level(context, 0);  // also what a careless client would offer
    SSL_CTX_set_min_proto_version(context, wishes.oldest);
    SSL_CTX_set_max_proto_version(context, wishes.newest);
    if (!wishes.suites_1_2.empty())
        REQUIRE(SSL_CTX_set_cipher_list(context, wishes.suites_1_2.c_str()) == 1);
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_CLIENT);
    SSL_CTX_sess_set_new_cb(context, keep);
    SSL_CTX_set_app_data(context, this);
    ssl_.reset(SSL_new(context));
    auto* names = SSL_get0_param(ssl_.get());
    if (X509_VERIFY_PARAM_set1_ip_asc(names, wishes.host.c_str()) != 1)
        REQUIRE(X509_VERIFY_PARAM_set1_host(names, wishes.host.c_str(), 0) == 1);
    const auto offers = wire_form(wishes.offers);
    SSL_set_alpn_protos(ssl_.get(), reinterpret_cast<const unsigned char*>(offers.data()),
                        static_cast<unsigned>(offers.size()));
    if (wishes.resume) SSL_set_session(ssl_.get(), wishes.resume.get());
    SSL_set_fd(ssl_.get(), socket_);
    connected_ = wishes.shakes_hands && SSL_connect(ssl_.get()) == 1;
}

TlsClient::~TlsClient() { ::close(socket_); }

int TlsClient::keep(SSL* ssl, SSL_SESSION* session) {
    auto* self = static_cast<TlsClient*>(SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl)));
    self->session_ = Session(session, SSL_SESSION_free);
    return 1;  // it is ours now
}

long TlsClient::verdict() const { return SSL_get_verify_result(ssl_.get()); }
std::string TlsClient::version() const { return SSL_get_version(ssl_.get()); }
bool TlsClient::resumed() const { return SSL_session_reused(ssl_.get()) == 1; }

std::string TlsClient::offer_taken() const {
    const unsigned char* taken = nullptr;
    unsigned size = 0;
    SSL_get0_alpn_selected(ssl_.get(), &taken, &size);
    return {reinterpret_cast<const char*>(taken), size};
}

std::string TlsClient::serial() const {
    const auto* certificate = SSL_get0_peer_certificate(ssl_.get());
    const auto* serial = X509_get0_serialNumber(certificate);
    return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(serial)),
            static_cast<std::size_t>(ASN1_STRING_length(serial))};
}

void TlsClient::write(std::string_view bytes) {
    if (!bytes.empty()) SSL_write(ssl_.get(), bytes.data(), static_cast<int>(bytes.size()));
}

RawAnswer TlsClient::read_answer() {
    while (true) {
        auto answer = take_answer(in_);
        if (answer.status != 0) return answer;
        std::array<char, 16 << 10> buffer;
        const int count = SSL_read(ssl_.get(), buffer.data(), static_cast<int>(buffer.size()));
        if (count <= 0) return {};
        in_.append(buffer.data(), static_cast<std::size_t>(count));
    }
}

bool TlsClient::ends_well() {
    char byte = 0;
    const int count = SSL_read(ssl_.get(), &byte, 1);
    return SSL_get_error(ssl_.get(), count) == SSL_ERROR_ZERO_RETURN;
}

void TlsClient::send_close_notify() { SSL_shutdown(ssl_.get()); }

std::string TlsClient::held_back(const std::function<void()>& steps) {
    auto* made = BIO_new(BIO_s_mem());
    SSL_set0_wbio(ssl_.get(), made);
    steps();
    std::string records(BIO_ctrl_pending(made), '\0');
    BIO_read(made, records.data(), static_cast<int>(records.size()));
    SSL_set_wfd(ssl_.get(), socket_);
    return records;
}

void TlsClient::send_raw(std::string_view records) {
    REQUIRE(::send(socket_, records.data(), records.size(), MSG_NOSIGNAL) == std::ssize(records));
}

void TlsClient::update_keys(unsigned times) {
    send_raw(held_back([&] {
        for (; times > 0; --times) {
            REQUIRE(SSL_key_update(ssl_.get(), SSL_KEY_UPDATE_REQUESTED) == 1);
            REQUIRE(SSL_do_handshake(ssl_.get()) == 1);
        }
    }));
}

void TlsClient::begin_renegotiation() {
    constexpr std::size_t record_bytes = 512, with_header_and_tag = 5 + 8 + record_bytes + 16;
    const auto offers = wire_form(std::vector<std::string>(8, std::string(255, 'x')));
    SSL_set_alpn_protos(ssl_.get(), reinterpret_cast<const unsigned char*>(offers.data()),
                        static_cast<unsigned>(offers.size()));
    SSL_set_max_send_fragment(ssl_.get(), record_bytes);
    SSL_set0_rbio(ssl_.get(), BIO_new(BIO_s_mem()));  // so that it does not wait for an answer
    const auto hello = held_back([&] {
        REQUIRE(SSL_renegotiate(ssl_.get()) == 1);
        REQUIRE(SSL_get_error(ssl_.get(), SSL_do_handshake(ssl_.get())) == SSL_ERROR_WANT_READ);
    });
    send_raw(hello.substr(0, with_header_and_tag));
}

void TlsClient::renegotiate_with_finished(std::size_t bytes, std::string_view request) {
    auto* ssl = ssl_.get();
    SSL_set_max_proto_version(ssl, TLS1_2_VERSION);
    REQUIRE(SSL_set_cipher_list(ssl, "ECDHE+AES128+AESGCM") == 1);
    auto* incoming = BIO_new(BIO_s_mem());  // so that it does not wait for an answer
    SSL_set0_rbio(ssl, incoming);
    std::string flight, finished{SSL3_MT_FINISHED, 0, 0, 12};
    std::array<char, 4096> read;
    while (true) {
        flight = held_back([&] { SSL_connect(ssl); });
        if (SSL_get_finished(ssl, read.data(), 12) > 0) break;
        send_raw(flight);
        const auto count = ::recv(socket_, read.data(), read.size(), 0);
        REQUIRE(BIO_write(incoming, read.data(), static_cast<int>(count)) > 0);
    }
    finished.append(read.data(), 12);
    const auto keys = key_block(ssl);
    const auto hello = std::string{SSL3_MT_CLIENT_HELLO, 0, 0, 96} + std::string(96, 'x');
    flight.resize(flight.size() - sealed(keys, 0, SSL3_RT_HANDSHAKE, finished).size());
    char number = 0;
    flight += sealed(keys, number++, SSL3_RT_HANDSHAKE, finished + hello.substr(0, bytes));
    if (bytes < hello.size())
        flight += sealed(keys, number++, SSL3_RT_HANDSHAKE, hello.substr(bytes));
    send_raw(flight + sealed(keys, number, SSL3_RT_APPLICATION_DATA, std::string(request)));
    REQUIRE(::recv(socket_, read.data(), 1, 0) == 1);
    REQUIRE(read[0] == SSL3_RT_CHANGE_CIPHER_SPEC);  // the server has accepted the Finished
}

void TlsClient::send_empty_early_data(unsigned records) {
    SSL_set1_groups_list(ssl_.get(), "X25519");       // so that it is not asked for a second hello
    SSL_set0_rbio(ssl_.get(), BIO_new(BIO_s_mem()));  // so that it does not wait for an answer
    auto flight = held_back([&] { SSL_connect(ssl_.get()); });
    // Another extension without contents gives up its place.
    const auto at = flight.find(std::string{0, TLSEXT_TYPE_extended_master_secret, 0, 0});
    REQUIRE(at != std::string::npos);
    flight[at + 1] = TLSEXT_TYPE_early_data;
    for (; records > 0; --records) flight += std::string{SSL3_RT_APPLICATION_DATA, 3, 3, 0, 0};
    send_raw(flight);
    char first = 0;
    REQUIRE(::recv(socket_, &first, 1, 0) == 1);
    REQUIRE(first == SSL3_RT_HANDSHAKE);  // the server has accepted the hello
}

bool TlsClient::is_cut() {
    const timeval before_idle_time{60, 0};
    ::setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &before_idle_time, sizeof before_idle_time);
    std::array<char, 256> alerts;
    while (true)
        if (const auto count = ::recv(socket_, alerts.data(), alerts.size(), 0); count <= 0)
            return count == 0 || errno == ECONNRESET;
}

}  // namespace cmq::net
