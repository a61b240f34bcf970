#include "cluster/join/join.h"

#include <algorithm>

#include "net/tls/tls.h"

namespace cmq::cluster {
namespace {

/// The error names the cluster's CA, because net::fingerprint cannot know whose certificate it is.
Result<std::string> fingerprint_of(const net::Identity& authority) {
    auto found = net::fingerprint(authority.certificate);
    if (!found)
        return fail(Code::internal, "the cluster's CA cannot be read: " + found.error().message);
    return found;
}

Result<auth::JoinToken> checked_token(const ClusterSecrets& household, std::string_view text,
                                      Stamp now) {
    const auto& secrets = household.token_secrets;
    if (secrets.empty()) return auth::check_token(household.secret, text, now);
    for (const auto& secret : secrets)
        if (auth::check_token(secret, text, Stamp::min()))
            return auth::check_token(secret, text, now);
    return auth::check_token(secrets.front(), text, now);  // says what is wrong
}

}  // namespace

Result<Admitted> admit(const ClusterSecrets& household, const JoinRequest& request, Stamp now) {
    auto token = CMQ_TRY(checked_token(household, request.token, now));
    const auto ours = CMQ_TRY(fingerprint_of(household.authority));
    if (token.fingerprint != ours &&
        std::ranges::count(household.other_authorities, token.fingerprint) == 0)
        return fail(Code::unauthenticated,
                    "the join token is for another CA than the cluster has now; ask for a new one "
                    "with: cmq cluster token");
    // Signed once before the token is used up: a request that cannot be signed must not cost the
    // token.
    CMQ_TRY(net::sign_request(household.authority, request.csr, {household.cluster, 1}, now));
    auto key = CMQ_TRY(net::key_digest(request.csr));
    // The directory may be lost, and with it the record of which tokens were used.
    if (!request.restores.empty() && !key.starts_with(token.id))
        return fail(Code::unauthenticated, "this join token cannot restore a shard");
    if (!request.restores.empty() && request.restores != household.cluster)
        return fail(
            Code::invalid,
            "the backup is of another cluster, or from before this one was restored as a whole");
    return Admitted{std::move(token), std::move(key)};
}

Error refusal(broker::Reason reason) {
    using broker::Reason;
    switch (reason) {
        case Reason::token_used:
            return {Code::exists,
                    "the join token was used already; when that node never came up, take it out "
                    "(cmq cluster status, cmq cluster remove), and ask for a new token with: cmq "
                    "cluster token"};
        case Reason::token_expired:
            return {Code::unauthenticated,
                    "the join token has expired; ask for a new one with: cmq cluster token"};
        case Reason::node_missing:
            return {Code::not_found,
                    "the cluster has no such node to be replaced; it lists them with: cmq cluster "
                    "status"};
        case Reason::out_of_range:
            return {Code::invalid,
                    "the cluster does not take the node's addresses or its zone: "
                    "too long, or with blanks"};
        case Reason::too_many_nodes:
            return {Code::throttled,
                    "the cluster has as many nodes as it may, or as many tokens "
                    "were used that have not expired"};
        case Reason::unknown_outcome:
        case Reason::change_under_way:  // the directory has it, the group does not yet
        case Reason::copies_missing:
        case Reason::stopping:
            return {Code::unknown_outcome, "the cluster may have taken the node in"};
        default:  // reasons that any request can meet: the node was not admitted, and can try again
            return {Code::unavailable, "the cluster did not take the node in, try again"};
    }
}

Result<JoinAnswer> welcome(const ClusterSecrets& household, const JoinRequest& request,
                           broker::NodeId node, std::vector<broker::NodeEntry> nodes, Stamp now) {
    JoinAnswer answer;
    answer.node = node;
    answer.cluster = household.cluster;
    answer.certificate = CMQ_TRY(
        net::sign_request(household.authority, request.csr, {household.cluster, node.value}, now));
    answer.authority = household.authority;
    answer.keys = household.keys;
    answer.nodes = std::move(nodes);
    answer.secret = household.secret;
    answer.root_keys = household.root_keys;
    answer.root_keys_in_use = household.root_keys_in_use;
    answer.settings = household.settings;
    return answer;
}

Status check(const JoinAnswer& answer, const std::string& key, const std::string& fingerprint) {
    const auto authority = CMQ_TRY(fingerprint_of(answer.authority));
    if (authority != fingerprint)
        return fail(Code::unauthenticated,
                    "the answer names another CA than the token; somebody may be in between");
    const auto odd = [](const Error& error) {
        return fail(Code::internal, "the parts of the answer do not fit: " + error.message);
    };
    const auto tls = net::PeerTls::make({answer.authority.certificate, answer.certificate, key});
    if (!tls) return odd(tls.error());
    const net::PeerName wanted{answer.cluster, answer.node.value};
    if ((*tls)->name() != wanted)
        return odd({Code::internal,
                    "the certificate is " + (*tls)->name().uri() + ", not " + wanted.uri()});
    const auto issued = net::issue_node_certificate(answer.authority, wanted, (*tls)->expires());
    if (!issued) return odd(issued.error());
    return {};
}

}  // namespace cmq::cluster
