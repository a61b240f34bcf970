#include "client/endpoint.h"

#include <algorithm>

#include "base/text.h"
#include "base/userinfo.h"
#include "wire/form.h"
#include "wire/packets.h"

namespace cmq::client {
namespace {

tl::unexpected<Error> wrong(const std::string& why) {
    return fail(Code::invalid,
                "endpoint " + why + "; it looks like https://host:port, or tcp://host:port");
}

std::uint16_t usual_port(bool secure) { return secure ? 443 : 80; }

// The broker accepts 63 bits, as SDKs generate them.
constexpr std::uint64_t nonce_mask = (1ull << 63) - 1;

}  // namespace

std::string Endpoint::authority() const {
    auto text = host.find(':') == host.npos ? host : '[' + host + ']';
    const bool is_implied = speaks == net::Speaks::http && port == usual_port(secure);
    if (!is_implied) text += ':' + std::to_string(port);
    return text;
}

std::string Endpoint::url() const {
    return (speaks == net::Speaks::http ? "http" : "tcp") + std::string(secure ? "s" : "") + "://" +
           authority();
}

std::string Endpoint::full_url() const {
    return speaks == net::Speaks::http ? url() + path : url();
}

Result<Endpoint> parse_endpoint(std::string_view url) {
    constexpr std::string_view tcp = "tcp";
    if (url.starts_with("tcp://") || url.starts_with("tcps://")) {
        const auto rest = std::string(url.substr(tcp.size()));
        auto endpoint = CMQ_TRY(parse_endpoint("http" + rest));
        const auto host = rest.substr(rest.find("://") + 3);
        if (host.find(':', host.find(']') + 1) == host.npos || host.find('/') != host.npos)
            return fail(Code::invalid, "endpoint \"" + std::string(url) +
                                           "\": a host and a port are needed, and nothing else");
        endpoint.speaks = net::Speaks::packets;
        return endpoint;
    }
    if (!url.starts_with("http://") && !url.starts_with("https://"))
        return wrong('"' + without_userinfo(url) +
                     "\": the scheme must be http, https, tcp or tcps");
    auto parsed = parse_url(url);
    if (!parsed) return wrong(parsed.error().message);
    if (parsed->target.find('?') != std::string::npos)
        return wrong('"' + std::string(url) + "\": a path without a query is needed");
    Endpoint endpoint;
    endpoint.secure = parsed->secure;
    endpoint.host = std::move(parsed->host);
    endpoint.port = parsed->port;
    if (parsed->target != "/") endpoint.path = std::move(parsed->target);
    return endpoint;
}

Result<std::vector<Endpoint>> parse_endpoints(std::string_view urls) {
    std::vector<Endpoint> endpoints;
    for (const auto url : split(urls, ',')) {
        auto endpoint = parse_endpoint(trimmed(url));
        if (!endpoint && has_userinfo(urls))  // The comma may be part of a password.
            return wrong('"' + without_userinfo(urls) + "\": " + std::string(no_userinfo));
        endpoints.push_back(CMQ_TRY(std::move(endpoint)));
    }
    return endpoints;
}

std::optional<Endpoint> offered_by(const Endpoint& http, std::string_view alt_svc) {
    auto offer = protocol::tcp::read_offer(alt_svc);
    if (!offer || !http.secure) return std::nullopt;
    auto tcp = http;
    tcp.speaks = net::Speaks::packets;
    tcp.port = offer->port;
    tcp.cluster = std::move(offer->cluster);
    return tcp;
}

std::string signed_form(std::string_view action, auth::Parameters parameters, const Signer& signer,
                        std::string_view host, std::string_view path, Freshness freshness) {
    const auto seconds = std::chrono::floor<std::chrono::seconds>(freshness.now);
    parameters.emplace_back("Action", action);
    parameters.emplace_back("Nonce", std::to_string(freshness.nonce & nonce_mask));
    parameters.emplace_back("RequestClient", "cmq");
    parameters.emplace_back("SecretId", signer.secret_id);
    parameters.emplace_back("SignatureMethod", "HmacSHA256");
    parameters.emplace_back("Timestamp", std::to_string(seconds.time_since_epoch().count()));
    auto signature = auth::HmacKey(signer.secret_key, auth::Digest::sha256)
                         .sign({"POST", host, path}, auth::QueryToSign(parameters));
    parameters.emplace_back("Signature", std::move(signature));
    return protocol::to_form(parameters);
}

}  // namespace cmq::client
