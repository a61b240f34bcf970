// Reloads and renews the certificates of a running node.

#include "base/log.h"
#include "base/text.h"
#include "node/identity/setup.h"
#include "node/node_parts.h"
#include "node/secrets/listener_certificate.h"

namespace cmq::node {

CertificateEnds Node::Parts::certificate_ends() const {
    CertificateEnds ends;
    if (tls) ends.emplace_back("listener", tls->expires());
    if (neighbours) ends.emplace_back("node", neighbours->links().certificate_expires());
    if (const auto end = secrets.authority_expires(); end && !ends.empty())
        ends.emplace_back("ca", *end);
    return ends;
}

/// For future connections to other nodes.
Status Node::Parts::renew_node_certificate() {
    if (!neighbours) return {};
    const auto fresh = CMQ_TRY(peer_credentials(*files, secrets.issuing(), clock.wall()));
    return neighbours->links().renew(fresh);
}

/// After the cluster secrets have changed.
Status Node::Parts::use_secrets() {
    keys->refresh();
    CMQ_TRY(renew_node_certificate());
    return tls ? tls->reload() : Status{};
}

/// Reloads both certificates: if one is bad, the other is still replaced.
Status Node::Parts::reload() {
    rotation->reread();
    const auto listener = tls ? tls->reload() : Status{};
    const auto node = renew_node_certificate();
    for (const auto& [name, ends] : certificate_ends())
        if (name == "listener" ? listener.has_value() : name == "node" && node.has_value())
            log::info("certificate_reloaded",
                      {{"certificate", name}, {"expires", to_rfc3339(ends)}});
    CMQ_TRY(node);
    return listener;
}

/// A certificate that is not valid yet was issued while the clock was wrong.
Status Node::Parts::renew() {
    const auto now = clock.wall();
    const auto is_due = [now](const auto& one) {
        return one && (now < one->begins() || one->expires() <= now + renew_before);
    };
    const auto renew_listener = [&]() -> Status {
        CMQ_TRY(keep_listener_certificate(*files, options, *secrets.held(), now));
        CMQ_TRY(secrets.renew_listener());
        return tls->reload();  // also if somebody else has put a new one there
    };
    const auto node =
        neighbours && is_due(neighbours->links().tls()) ? renew_node_certificate() : Status{};
    const auto listener = is_due(tls) ? renew_listener() : Status{};
    for (const auto& [name, end] : certificate_ends())
        if (end - now <= renew_before)
            log::warn("certificate_ends",
                      {{"certificate", name},
                       {"seconds", std::chrono::floor<std::chrono::seconds>(end - now).count()}});
    return node ? listener : node;
}

Status Node::reload() {
    auto certificates = parts_->reload();
    if (const auto& read_keys = parts_->options.read_keys) {
        auto file = read_keys();
        if (file) parts_->keys->redeclare(std::move(*file));
        if (!file && certificates) return tl::unexpected(file.error());
        if (!file) certificates.error().message += "; " + file.error().message;
    }
    return certificates;
}

Status Node::renew() { return parts_->renew(); }

}  // namespace cmq::node
