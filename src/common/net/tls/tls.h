// net/tls/tls.h: TLS 1.2 and 1.3, AEAD suites only: for clients (Tls) and between nodes (PeerTls).
#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/result.h"
#include "net/tls/certificates.h"

namespace cmq::net {

class PeerTls;

/// A node that joins trusts only the cluster's CA, and says so by offering this protocol (ALPN).
inline constexpr std::string_view join_offer = "\010cmq-join";

/// The server's certificate chain and key. They may be replaced while connections use the old ones.
/// Any thread.
class Tls {
public:
    /// PEM files. errors  invalid: not a chain, not a key, they do not match, or the certificate is
    /// not valid now (names the file).
    /// A client that makes `join_offer` is shown the certificate of `node` instead, if there is
    /// one.
    static Result<std::shared_ptr<Tls>> load(const std::filesystem::path& chain,
                                             const std::filesystem::path& key,
                                             std::shared_ptr<PeerTls> node = {});
    /// Reads the files again. If they are bad, the old ones stay in use.
    Status reload();
    Stamp begins() const;   // of the leaf
    Stamp expires() const;  // of the leaf, or of an issuer in its chain if that is earlier
    std::vector<std::string> names() const;  // in the leaf

    struct Parts;
    std::shared_ptr<Parts> current() const;
    ~Tls();

private:
    struct Shared;
    explicit Tls(std::unique_ptr<Shared> shared);
    std::unique_ptr<Shared> shared_;
};

/// PEM texts.
struct PeerCredentials {
    std::string authority;    // the trusted CA; two while one replaces the other
    std::string certificate;  // our own chain
    std::string key;          // of our certificate
};

/// TLS between nodes: both ends present a certificate of the cluster's CA. System CAs are not
/// trusted, host names are ignored, and no session is resumed: each connection proves anew which
/// node is at the other end (PeerName). The credentials may be replaced; old connections keep
/// theirs. Any thread.
class PeerTls {
public:
    /// errors  invalid: not PEM, not a node's certificate, not of that authority, not its key.
    static Result<std::shared_ptr<PeerTls>> make(const PeerCredentials& credentials);
    /// If the new credentials are bad, the old ones stay in use.
    Status replace(const PeerCredentials& credentials);

    PeerName name() const;    // our own
    std::string key() const;  // the digest of our key, as in Peer
    Stamp begins() const;     // of our certificate
    Stamp expires() const;    // of our certificate; an expired one is no error here

    struct Parts;
    std::shared_ptr<Parts> current() const;
    ~PeerTls();

private:
    struct Shared;
    explicit PeerTls(std::unique_ptr<Shared> shared);
    std::unique_ptr<Shared> shared_;
};

}  // namespace cmq::net
