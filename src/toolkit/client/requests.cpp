#include "client/requests.h"

#include <algorithm>

#include "base/text.h"
#include "client/answer.h"
#include "client/connection.h"
#include "wire/attachments.h"
#include "wire/error_codes.h"
#include "wire/form.h"
#include "wire/packets.h"

namespace cmq::client {
namespace {

namespace tcp = protocol::tcp;

Status check_reply(const tcp::Reply& reply) {
    if (reply.result == 0) return {};
    const auto known = protocol::known_error(reply.result);
    return tl::unexpected(error_of(known ? known->code : reply.result, reply.error));
}

Status welcome(std::string_view packet) {
    const auto reply = tcp::read_reply(packet);
    if (!reply) return fail(Code::internal, "the broker did not answer to the key");
    return check_reply(*reply);
}

std::optional<std::uint64_t> answers(std::string_view packet) {
    const auto reply = tcp::read_reply(packet);
    if (!reply) return std::nullopt;
    return static_cast<std::uint64_t>(reply->number);
}

std::string greeting(const Endpoint& endpoint, const Signer& signer) {
    const auto name = tcp::client_name(endpoint.cluster);
    const auto signature =
        auth::sign(signer.secret_key, auth::Digest::sha256, name + signer.secret_id);
    return tcp::write(tcp::Introduction{signer.secret_id, signature, name}, 0);
}

constexpr std::string_view request_id = "clientRequestId";

/// 53 bits: a gateway that reads and writes JSON may round larger numbers.
std::string id_of(std::uint64_t nonce) { return std::to_string(nonce >> 11); }

bool has_parameter(const auth::Parameters& parameters, std::string_view name) {
    return std::ranges::any_of(parameters, [name](const auto& one) { return one.first == name; });
}

bool is_peek(std::string_view action) {
    return action == "PeekMessage" || action == "WatchMessages" || action == "FindMessages" ||
           action == "ListTransactions";
}

}  // namespace

Result<net::HttpClient> open_http_client(net::Loops& loops, const Endpoint& endpoint,
                                         const Signer& signer, net::HttpClient::Options options) {
    if (endpoint.speaks == net::Speaks::packets)
        options.packets = {greeting(endpoint, signer), welcome, tcp::begin, answers,
                           tcp::farewell()};
    const auto scheme = endpoint.secure ? net::Scheme::https : net::Scheme::http;
    return net::HttpClient::open(loops, {scheme, endpoint.host, endpoint.port}, std::move(options));
}

std::pair<std::string, std::string> signed_for(const Endpoint& endpoint) {
    return {"X-Cmq-Signed-For",
            endpoint.cluster.empty() ? endpoint.authority() + endpoint.path : endpoint.cluster};
}

std::string form_for(const Endpoint& endpoint, std::string_view action, auth::Parameters parameters,
                     const Signer& signer, Freshness freshness) {
    const auto& [program, name] = signer.label;
    const bool receives =
        action.ends_with("ReceiveMessage") || has_parameter(parameters, "nextNumOfMsg");
    if (receives || is_peek(action)) parameters.emplace_back("attachBodies", "true");
    if (receives) {
        if (signer.worker_id != 0)
            parameters.emplace_back("workerId", std::to_string(signer.worker_id));
        if (!program.empty()) parameters.emplace_back("consumerProgram", program);
        if (!name.empty()) parameters.emplace_back("consumerName", name);
    }
    std::string guarded;
    if (!signer.space.empty() && !has_parameter(parameters, "namespace")) {
        parameters.emplace_back("namespace", signer.space);
        action = guarded.append(protocol::namespace_guard).append(action);
    }
    if (endpoint.speaks == net::Speaks::http) {
        parameters.emplace_back(request_id, id_of(freshness.nonce));
        const auto address = endpoint.authority() + endpoint.path;
        // Every broker accepts any SignedAddress, so the cluster's id is signed with it.
        if (!endpoint.cluster.empty()) parameters.emplace_back("SignedAddress", address);
        return signed_form(action, std::move(parameters), signer, address, endpoint.cluster,
                           freshness);
    }
    parameters.emplace_back("Action", action);
    return protocol::to_form(parameters);
}

net::HttpClient::Request request_to(const Endpoint& endpoint, std::string form) {
    net::HttpClient::Request request;
    if (endpoint.speaks == net::Speaks::packets) {
        request.body = tcp::ask_action(form);
        return request;
    }
    request.method = "POST";
    request.target = endpoint.path;
    request.headers = {{"Content-Type", "application/x-www-form-urlencoded"}, signed_for(endpoint)};
    request.body = std::move(form);
    return request;
}

/// Looks for the member without parsing the answer, which may be large: within texts, quotes are
/// escaped. Only some brokers echo it.
Status check_echo(std::string_view answer, std::uint64_t nonce, const Endpoint& endpoint) {
    if (endpoint.speaks != net::Speaks::http) return {};
    const auto name = ",\"" + std::string(request_id) + "\":";
    const auto found = protocol::json_part(answer).find(name);
    if (found == answer.npos) return {};
    auto value = answer.substr(found + name.size());
    if (value.starts_with('"')) value.remove_prefix(1);
    if (value.substr(0, value.find_first_not_of("0123456789")) == id_of(nonce)) return {};
    return fail(Code::unknown_outcome,
                endpoint.url() +
                    " answered another request; is there a proxy that repeats answers? "
                    "It may have been done");
}

Result<std::string> text_in(net::HttpClient::Response answer, const Endpoint& endpoint) {
    if (endpoint.speaks == net::Speaks::http) {
        CMQ_TRY(check_status(answer.status, answer.body, endpoint));
        return std::move(answer.body);
    }
    const auto reply = tcp::read_reply(answer.body);
    if (!reply) return fail(Code::internal, endpoint.url() + " answered without a number");
    CMQ_TRY(check_reply(*reply));
    return std::string(reply->json);
}

}  // namespace cmq::client
