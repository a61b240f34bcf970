// net/tls/openssl.h: what the sources of this module that use OpenSSL share. Inside of net.
#pragma once

#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/openssl_error.h"
#include "base/result.h"
#include "net/tls/certificates.h"
#include "net/tls/tls.h"

namespace cmq::net {

template <auto free>
struct Free {
    template <class T>
    void operator()(T* handle) const {
        free(handle);
    }
};
using Key = std::unique_ptr<EVP_PKEY, Free<EVP_PKEY_free>>;
using Certificate = std::unique_ptr<X509, Free<X509_free>>;
using Session = std::unique_ptr<SSL, Free<SSL_free>>;

/// errors  invalid: not one. A key with a passphrase is refused; nobody is prompted for it.
Result<Key> read_key(const std::string& pem);
Result<std::vector<Certificate>> read_certificates(const std::string& pem);  // one or more

/// The one node that `certificate` names, and its key. errors  invalid: none, or more than one.
Result<Peer> peer_of(const X509* certificate);
Stamp start_of(const X509* certificate);
Stamp end_of(const X509* certificate);
/// Returns the earliest end of `certificate` and its issuers among `others`.
Stamp end_of_chain(X509* certificate, std::vector<X509*> others);
/// errors  invalid: not valid yet, or no more; the message begins with a verb.
Status check_time(const X509* certificate);

/// Like SSL_read, but fails if the client tries to renegotiate, or sends dozens of records at
/// once that bring no data.
int read_from_client(SSL* session, std::span<char> room);

/// As names_in.
std::vector<std::string> names_of_leaf(X509* leaf);

struct Tls::Parts {
    std::unique_ptr<SSL_CTX, Free<SSL_CTX_free>> context{SSL_CTX_new(TLS_server_method())};
    Stamp begins{}, expires{};
};

struct PeerTls::Parts {
    /// `protocols` are offered or accepted (ALPN) and must outlive the session. The handshake fails
    /// if the two ends have none in common.
    Session connecting(const PeerName& to, const std::vector<std::string>& protocols) const;
    Session accepting(const std::vector<std::string>& protocols) const;

    std::unique_ptr<SSL_CTX, Free<SSL_CTX_free>> context{SSL_CTX_new(TLS_method())};
    Peer self;
    Stamp begins{}, expires{};
};

/// The node at the other end, and the agreed protocol. Known after the handshake.
Result<Peer> peer_of(const SSL* session);
std::string protocol_of(const SSL* session);
/// Whether the peer, which connected, meant this node; true if it is of a release that does not
/// say.
bool is_looked_for(const SSL* session);

}  // namespace cmq::net
