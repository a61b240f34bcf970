// client/requests.h: encodes calls for the protocol that an endpoint speaks, and decodes the
// answers: signed forms over HTTP, or packets on a TCP connection, which is authenticated once.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "client/endpoint.h"
#include "net/call/http_client.h"

namespace cmq::client {

/// Connects with the first request. errors  invalid: the CA file.
Result<net::HttpClient> open_http_client(net::Loops& loops, const Endpoint& endpoint,
                                         const Signer& signer, net::HttpClient::Options options);

/// Returns the header that names what a form is signed for: the address, or else the cluster. A
/// broker that sees neither as its own answers with status 421 and its cluster's id.
std::pair<std::string, std::string> signed_for(const Endpoint& endpoint);

/// The form of a call. It is signed for HTTP only.
std::string form_for(const Endpoint& endpoint, std::string_view action, auth::Parameters parameters,
                     const Signer& signer, Freshness freshness);
net::HttpClient::Request request_to(const Endpoint& endpoint, std::string form);

/// errors  unknown_outcome: the answer is for another request, because a proxy mixed them up, and
/// not for the one that was signed with `nonce`.
Status check_echo(std::string_view answer, std::uint64_t nonce, const Endpoint& endpoint);

/// Returns the JSON in an answer. errors  as check_status; over TCP also those of the broker.
Result<std::string> text_in(net::HttpClient::Response answer, const Endpoint& endpoint);

}  // namespace cmq::client
