#include "server/http_api.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <forward_list>
#include <utility>

#include "amazon/envelope.h"
#include "amazon/link_token.h"
#include "broker/catalog/confirmation.h"
#include "wire/form.h"

namespace cmq::server {
namespace {

/// Names what a command has signed its request for: a host and a path, or a cluster's id.
constexpr std::string_view signed_for_header = "X-Cmq-Signed-For";

/// Returns whether a proxy has changed the signed address, or leads to another cluster.
bool is_misdirected(const net::Request& request, std::string_view cluster) {
    const auto signed_for = request.header(signed_for_header);
    if (signed_for.empty() || signed_for == cluster) return false;
    const auto host = request.header("Host");
    return !signed_for.starts_with(host) || signed_for.substr(host.size()) != request.path;
}

/// Without the port.
std::string_view host_of(std::string_view header) {
    const auto colon = header.rfind(':');
    return colon == header.npos || header.ends_with(']') ? header : header.substr(0, colon);
}

/// Tells the client which features it can use.
void state_format(net::Response& response, broker::FormatVersion in_force) {
    static const auto fields = [] {
        std::array<std::string, broker::latest_format.value + 1> all;
        for (std::size_t version = 0; version < all.size(); ++version)
            all[version] = "\r\nX-Cmq-Format: " + std::to_string(version);
        return all;
    }();
    response.static_fields = fields.at(in_force.value);
}

}  // namespace

/// A request in the format of the HTTP API. The classes below differ in where it came from, and so
/// in how it is authenticated and answered.
class HttpApi::FormExchange : public server::Exchange {
public:
    FormExchange(HttpApi& api, net::Request&& its_request, Steady its_time)
        : server::Exchange(api.service_, std::move(its_request), its_time), api_(api) {}

    /// Checks the signature first: a request without a valid one learns nothing else.
    protocol::Decoded<protocol::Call> admit() {
        const auto keys = session ? nullptr : api_.keyring_.table();
        auto parsed = protocol::parse(http_request(keys.get()));
        if (!parsed) {
            asked_.client_request_id = std::move(parsed.error().client_request_id);
            asked_.api = parsed.error().api;
            return tl::unexpected(std::move(parsed.error().error));
        }
        auto call = decode(*parsed, keys.get());
        is_admitted = call.has_value();
        attaches_bodies = call && call->attaches_bodies;
        asked_ = *std::move(parsed);
        return call;
    }

    /// Answers a request that `admit` has refused.
    void reject(const protocol::WireError& error) {
        if (!request->client) return service.refuse(*this, error);
        const auto* field = action.ends_with("PublishMessage") ? "topicName" : "queueName";
        const auto name =
            asked_.parameters ? protocol::Fields(*asked_.parameters).find(field) : std::nullopt;
        service.refuse(*this, error, request->space, name.value_or(""));
    }

    bool is_from_toolkit() const override {
        const auto is_ours = [](std::string_view program) {
            return broker::program_in_agent(program) == "cmq" || program == "cmq-console";
        };
        if (session) return session->label && is_ours(session->label->program);
        return asked_.parameters &&
               is_ours(protocol::Fields(*asked_.parameters).find("RequestClient").value_or(""));
    }

    void release_request() override {
        asked_.parameters.reset();
        texts_.clear();
        server::Exchange::release_request();
    }

    net::Response response(const broker::Answer& answer) const override {
        std::array<char, 20> id{};
        protocol::EncodeOptions options;
        options.request_id = {id.data(), std::to_chars(id.begin(), id.end(), request_id).ptr};
        if (protocol::asks_for_route(asked_))
            options.tcp_addresses = api_.options_.tcp_addresses(host_of(request->header("Host")));
        if (protocol::asks_for_node(asked_)) {
            // A TCP connection keeps the key as it was when it authenticated.
            const auto key = api_.keyring_.latest(request->client);
            if (!key) return refusal(protocol::wire_error({broker::Reason::key_refused, {}}));
            options.node = api_.options_.describe_node(key);
        }
        options.attaches_bodies = attaches_bodies;
        if (request) options.entries = request->entries;
        using namespace std::string_view_literals;
        const auto type = attaches_bodies ? "application/octet-stream"sv : "application/json"sv;
        return {200, type, protocol::encode(asked_, answer, options), false, true};
    }
    net::Response refusal(const protocol::WireError& error) const override {
        return {200, "application/json",
                protocol::encode_error({error, asked_.client_request_id, asked_.api},
                                       std::to_string(request_id)),
                false, is_admitted};
    }

protected:
    virtual protocol::HttpRequest http_request(const auth::Credentials* keys) const {
        return {request->method, request->path,     request->query, request->header("Host"),
                request->body,   &request->headers, true,           keys};
    }

private:
    /// `keys` null: the connection is authenticated.
    tl::expected<auth::Caller, auth::Denial> authenticated(const auth::Claim& claim,
                                                           const auth::Credentials* keys) {
        if (!keys) return auth::Caller(session->key);
        const auto now = service.clock.wall();
        request->clock_off = std::chrono::seconds{claim.timestamp - milliseconds_of(now) / 1'000};
        return auth::verify(claim, *keys, now, api_.options_.timestamp_window);
    }
    protocol::Decoded<protocol::Call> decode(protocol::Parsed& parsed,
                                             const auth::Credentials* keys) {
        // With SignedAddress, the claim has no path. A command signs the cluster's id in its place.
        const auto& cluster = api_.options_.cluster;
        if (keys && parsed.claim.path.empty() && request->header(signed_for_header) == cluster)
            parsed.claim.path = cluster;
        const auto caller = authenticated(parsed.claim, keys);
        if (!caller) {
            request->deny(caller.error(), parsed.claim.secret_id, api_.keyring_,
                          [&](const auto& former) { return authenticated(parsed.claim, &former); });
            return tl::unexpected(protocol::wire_error(caller.error()));
        }
        request->client = caller->key;
        action = protocol::action_name(parsed);
        auto& space = request->space = caller->space;
        if (const auto named = protocol::named_namespace(parsed)) space = CMQ_TRY(resolve(*named));
        auto call = protocol::decode(parsed, space, request->header("User-Agent"));
        skips_faults = call && parsed.fields->find("skipFaults") == "true";
        if (call && action == "SnsPublishMessage") CMQ_TRY(add_envelopes(*call, *parsed.fields));
        auto* command = call ? std::get_if<broker::Command>(&call->what) : nullptr;
        if (!command) return call;
        if (auto* one = std::get_if<broker::Subscribe>(&command->action))
            confirm_webhook(*one, one->to, parsed);
        if (auto* one = std::get_if<broker::SetSubscription>(&command->action); one && one->to)
            confirm_webhook(*one, *one->to, parsed);
        return call;
    }
    /// Gives the message of an SnsPublishMessage its envelope, or each of its entries.
    protocol::Decoded<void> add_envelopes(protocol::Call& call, const protocol::Fields& fields) {
        if (auto* command = std::get_if<broker::Command>(&call.what))
            return add_envelope(*command, fields);
        if (service.router.format() < broker::format_22)
            return tl::unexpected(protocol::wire_error({broker::Reason::format_too_old, {}}));
        for (auto& [form, command] : *std::get<protocol::BatchEntries>(call.what)) {
            const protocol::Fields own(form);
            if (!command || own.find("envelope") == "false") continue;
            if (const auto added = add_envelope(*command, own); !added)
                command = tl::unexpected(added.error());
        }
        return {};
    }
    protocol::Decoded<void> add_envelope(broker::Command& command, const protocol::Fields& fields) {
        auto& publish = std::get<broker::Publish>(command.action);
        const auto refusal = amazon::add_envelope(publish,
                                                  {amazon::uuid_of(random_bytes(16)),
                                                   topic_arn(publish.topic, fields),
                                                   origin(),
                                                   {},
                                                   service.clock.wall()},
                                                  texts_);
        if (refusal) return tl::unexpected(protocol::wire_error(*refusal));
        if (fields.find("compareContent") == "true" && publish.dedup_by == broker::DedupBy::id)
            publish.dedup_by = broker::DedupBy::id_and_content;
        return {};
    }
    /// On a development broker, makes a webhook that asks for envelopes a confirmed subscription of
    /// SNS. Other brokers refuse that content.
    void confirm_webhook(auto& command, const broker::Endpoint& to,
                         const protocol::Parsed& parsed) {
        if (!api_.options_.development || to.protocol != broker::Protocol::http ||
            command.content != broker::Content::envelope)
            return;
        const auto& key = *request->client;
        const amazon::LinkToken token{std::string(command.name), amazon::uuid_of(random_bytes(16)),
                                      key.id};
        const amazon::Links links{topic_arn(command.topic, *parsed.fields),
                                  token.signed_for(command.topic, key), origin()};
        command.attributes.links = texts_.emplace_front(links.text());
        command.attributes.confirmation = broker::confirmation::confirmed;
    }
    std::string topic_arn(std::string_view topic, const protocol::Fields& fields) const {
        const std::string region(fields.find("awsRegion").value_or("us-east-1"));
        return amazon::Scope{region, api_.options_.account_id}.arn_of("sns", topic);
    }
    /// Returns the broker's address as the client knows it.
    std::string origin() const {
        const auto host = request->header("Host").substr(0, 300);  // empty over TCP
        return std::string(request->secure ? "https://" : "http://")
            .append(host.empty() ? "localhost" : host);
    }
    /// Only an operator learns whether another namespace exists.
    protocol::Decoded<broker::Namespace> resolve(std::string_view named) const {
        using broker::Reason;
        const auto refused = [](Reason reason, const char* detail = "") {
            return tl::unexpected(protocol::wire_error(broker::Refusal{reason, detail}));
        };
        const auto key = api_.keyring_.latest(request->client);
        if (!key) return refused(Reason::key_refused);
        const auto table = api_.keyring_.table();
        if (table->namespaces().empty()) return refused(Reason::not_leader);  // The node starts.
        const auto* found = broker::namespace_among(table->namespaces(), named);
        if (!key->may_act_in(found ? found->number : broker::Namespace{})) {
            const auto* detail = "another namespace needs an operator";
            service.note_forbidden(request->remote, key->id, action, detail);
            return refused(Reason::not_permitted, detail);
        }
        if (!found) return refused(Reason::namespace_missing, "namespace");
        return found->number;
    }

    HttpApi& api_;
    protocol::Requested asked_;
    std::forward_list<std::string> texts_;  // that the call points into, beside the request
};

class HttpApi::Client final : public FormExchange {
public:
    Client(HttpApi& api, net::Request&& its_request, net::Responder&& answer)
        : FormExchange(api, std::move(its_request), api.service_.clock.steady()),
          answer_(std::move(answer)) {}

    void send(Callback<net::Response()>&& make, Callback<void(bool)>&& written) override {
        answer_.send_made(std::move(make), std::move(written));
    }
    void on_client_gone(Callback<void()>&& gone) override { answer_.on_gone(std::move(gone)); }
    void cut() override { answer_.cut(); }

    net::Response response(const broker::Answer& answer) const override {
        auto made = FormExchange::response(answer);
        state_format(made, service.router.format());
        return made;
    }
    net::Response refusal(const protocol::WireError& error) const override {
        auto made = FormExchange::refusal(error);
        state_format(made, service.router.format());
        return made;
    }

private:
    const net::Responder answer_;
};

/// A TCP client: the same form and JSON, in packets.
class HttpApi::TcpClient final : public FormExchange {
public:
    TcpClient(HttpApi& api, net::Request&& its_request, net::Responder&& answer)
        : FormExchange(api, std::move(its_request), api.service_.clock.steady()),
          packet_(protocol::tcp::read(request->body).value_or(protocol::tcp::Packet{})),
          answer_(std::move(answer)) {}

    void send(Callback<net::Response()>&& make, Callback<void(bool)>&& written) override {
        answer_.send_made(
            [self = self(), this, make = std::move(make)] {
                auto response = make();
                response.body =
                    protocol::tcp::encode_answer(packet_, response.body, service.router.format());
                return response;
            },
            std::move(written));
    }
    void on_client_gone(Callback<void()>&& gone) override { answer_.on_gone(std::move(gone)); }
    void cut() override { answer_.cut(); }
    void release_request() override {
        packet_.body.reset();
        FormExchange::release_request();
    }

private:
    protocol::HttpRequest http_request(const auth::Credentials*) const override {
        return {"POST", {}, {}, {}, packet_.body.value_or(""), nullptr, false};
    }

    protocol::tcp::Packet packet_;  // points into the request
    const net::Responder answer_;
};

void HttpApi::on_request(net::Request&& request, net::Responder&& answer) {
    if (is_misdirected(request, options_.cluster)) {
        net::Response response{421, "application/json",
                               R"({"error":"the request is signed for another address"})"};
        response.fields = "\r\nX-Cmq-Cluster: " + options_.cluster;
        return answer.send(std::move(response));
    }
    begin(std::make_shared<Client>(*this, std::move(request), std::move(answer)));
}

void HttpApi::on_packet(net::Request&& request, net::Responder&& answer) {
    begin(std::make_shared<TcpClient>(*this, std::move(request), std::move(answer)));
}

void HttpApi::begin(const std::shared_ptr<FormExchange>& exchange) {
    auto call = exchange->admit();
    call ? service_.serve(exchange, *std::move(call)) : exchange->reject(call.error());
}

}  // namespace cmq::server
