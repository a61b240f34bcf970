// client/endpoint.h: where a broker is, and the signed requests that are posted there. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "client/options.h"
#include "net/client_types.h"
#include "wire/signature.h"

namespace cmq::client {

struct Endpoint {
    bool secure = true;
    std::string host;  // name or address; an IPv6 address without its brackets
    std::uint16_t port = 443;
    std::string path = "/v2/index.php";      // where actions are posted
    net::Speaks speaks = net::Speaks::http;  // or CMQ's TCP protocol
    /// Other clusters refuse our signatures; empty: any. Over HTTP it is set only behind a proxy.
    std::string cluster{};

    /// The value of the Host header, which is also in the signed text.
    std::string authority() const;
    std::string url() const;       // without the path
    std::string full_url() const;  // what parse_endpoint() takes
};

/// `https://host:port`, `http://host:port`, with a path if the broker is behind one. The port may
/// be left out (443, 80). For CMQ's TCP protocol `tcp://host:port`, with TLS `tcps://host:port`.
/// errors  invalid: another scheme, no host, a port outside 1 to 65535, user name, query; over TCP
///         no port, or a path.
Result<Endpoint> parse_endpoint(std::string_view url);

/// One or more, separated by commas.
Result<std::vector<Endpoint>> parse_endpoints(std::string_view urls);

/// Returns where to go on over TCP, by the Alt-Svc field of an answer from `http`. Nothing: there
/// is no offer, or no TLS. Only a certificate shows that the broker holds the offered port, and not
/// somebody who would use our signature again: even a loopback address may be a tunnel's.
std::optional<Endpoint> offered_by(const Endpoint& http, std::string_view alt_svc);

/// The parameters that differ from one request to the next.
struct Freshness {
    Stamp now;
    std::uint64_t nonce = 0;
};

/// The body of a POST to `host` and `path`: `parameters`, the common ones, and a signature with
/// SHA-256. Source: CMQ wire contract, sections "Common parameters" and "Legacy signature".
std::string signed_form(std::string_view action, auth::Parameters parameters, const Signer& signer,
                        std::string_view host, std::string_view path, Freshness freshness);

}  // namespace cmq::client
