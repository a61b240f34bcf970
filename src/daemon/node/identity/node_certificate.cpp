#include "node/identity/node_certificate.h"

#include "base/log.h"
#include "node/identity/setup.h"

namespace cmq::node {
namespace {

namespace fs = std::filesystem;

fs::path folder_of(const Issuing& issuing) { return issuing.data / "identity"; }
fs::path certificate_file(const Issuing& issuing) { return folder_of(issuing) / "node.pem"; }
fs::path key_file(const Issuing& issuing) { return folder_of(issuing) / "node_key.pem"; }

Result<net::Identity> identity_in(store::Files& files, const fs::path& certificate,
                                  const fs::path& key) {
    net::Identity found;
    found.certificate = CMQ_TRY(read_whole(files, certificate));
    found.key = CMQ_TRY(read_whole(files, key));
    return found;
}

/// Whether the CA was rotated; or the cluster got another name from a repair, which has no CA if
/// that is in `cluster.secrets`.
bool is_outdated(const Issuing& issuing, const net::Identity& own) {
    if (issuing.issuer.certificate.empty()) return false;
    const auto tls = net::PeerTls::make({issuing.issuer.certificate, own.certificate, own.key});
    return !tls || (*tls)->name() != issuing.name;
}

Result<std::string> issue(const net::Identity& issuer, const Issuing& issuing,
                          const std::string& key, Stamp now) {
    const auto request = CMQ_TRY(net::make_request(key));
    return net::sign_request(issuer, request, issuing.name, now);
}

Result<std::string> founders_key(store::Files& files, const Issuing& issuing) {
    if (CMQ_TRY(files.exists(key_file(issuing)))) return read_whole(files, key_file(issuing));
    auto key = CMQ_TRY(net::make_key());
    CMQ_TRY(files.make_directory(folder_of(issuing)));
    CMQ_TRY(write_whole(files, key_file(issuing), key));
    CMQ_TRY(files.sync_directory(folder_of(issuing)));
    return key;
}

Result<std::string> issue_again(store::Files& files, const Issuing& issuing,
                                const net::Identity& issuer, const std::string& key, Stamp now) {
    auto fresh = CMQ_TRY(issue(issuer, issuing, key, now));
    CMQ_TRY(write_whole(files, certificate_file(issuing), fresh));
    CMQ_TRY(files.sync_directory(folder_of(issuing)));
    log::info("certificate_renewed", {{"certificate", "node"}});
    return fresh;
}

}  // namespace

Result<net::Identity> authority(store::Files& files, const Issuing& issuing) {
    if (!issuing.issuer.certificate.empty()) return issuing.issuer;
    if (CMQ_TRY(files.exists(certificate_file(issuing))))
        return identity_in(files, folder_of(issuing) / "ca.pem", folder_of(issuing) / "ca_key.pem");
    if (issuing.ca_file.empty() || issuing.ca_key_file.empty())
        return fail(Code::invalid,
                    "cluster.peer_port needs tls.ca and cluster.ca_key; cmq init makes both");
    return identity_in(files, issuing.ca_file, issuing.ca_key_file);
}

Result<net::PeerCredentials> peer_credentials(store::Files& files, const Issuing& issuing,
                                              Stamp now) {
    const auto issuer = CMQ_TRY(authority(files, issuing));
    const auto& trusted = issuing.issuer.certificate.empty() ? issuer.certificate : issuing.trusted;
    const auto file = certificate_file(issuing);
    if (!CMQ_TRY(files.exists(file))) {
        auto key = CMQ_TRY(founders_key(files, issuing));
        auto chain = CMQ_TRY(issue(issuer, issuing, key, now));
        return net::PeerCredentials{trusted, std::move(chain), std::move(key)};
    }
    auto own = CMQ_TRY(identity_in(files, file, key_file(issuing)));
    const auto validity = CMQ_TRY(net::validity(own.certificate));
    const bool is_usable = validity.includes(now) && !is_outdated(issuing, own);
    if (!is_usable || needs_renewal(validity, now)) {
        auto fresh = issue_again(files, issuing, issuer, own.key, now);
        if (!fresh && is_usable)
            log::warn("renewal_failed",
                      {{"certificate", "node"}, {"detail", fresh.error().message}});
        else
            own.certificate = CMQ_TRY(std::move(fresh));
    }
    return net::PeerCredentials{trusted, std::move(own.certificate), std::move(own.key)};
}

}  // namespace cmq::node
