// client/server_trust.h: decides during a TLS handshake whether a server's certificate is accepted.
//
// cpp-httplib can do that, too, but its releases differ in what they accept and how they report
// errors. Version 0.11 also overreads a buffer when it matches an IPv6 host to an IPv4 address.
#pragma once

#include <openssl/types.h>

#include <filesystem>
#include <string>

namespace cmq::client {

class ServerTrust {
public:
    /// ca_file      the trusted CAs in PEM, read at the first handshake; empty: the system's CAs.
    /// fingerprint  SHA-256 of the only trusted CA, as 64 hex digits in lower case. If it is given,
    ///              `ca_file` and `host` are ignored.
    ServerTrust(std::string host, std::filesystem::path ca_file, std::string fingerprint);
    ServerTrust(const ServerTrust&) = delete;
    ServerTrust& operator=(const ServerTrust&) = delete;

    /// Makes the handshakes of `context` fail for untrusted servers. This object must outlive
    /// `context`.
    void guard(SSL_CTX* context);
    /// Makes the next handshake read the CA file again, which a CA rotation may have replaced.
    void reload();

    /// Returns why the last server was refused; empty if it was not.
    const std::string& refusal() const { return refusal_; }
    /// Returns whether we last refused a server for its certificate, not for a bad local CA file.
    bool has_refused_certificate() const {
        return !refusal_.empty() && (is_loaded_ || !fingerprint_.empty());
    }
    void forget_refusal() { refusal_.clear(); }
    /// Returns the name of the CA file, for error messages.
    std::string ca_name() const;

private:
    static int verify(X509_STORE_CTX* handshake, void* self);
    std::string check_pinned(X509_STORE_CTX* handshake) const;
    std::string check_named(X509_STORE_CTX* handshake);
    bool load(X509_STORE* store) const;

    std::string host_;
    std::filesystem::path ca_file_;
    std::string fingerprint_;
    SSL_CTX* context_ = nullptr;
    bool is_loaded_ = false;
    std::string refusal_;
};

}  // namespace cmq::client
