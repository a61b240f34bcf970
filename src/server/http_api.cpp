#include "server/http_api.h"

#include <utility>

#include "broker/limits.h"
#include "net/frames.h"

namespace cmq::server {
namespace {

// The largest answer must fit into a frame, because a node of the previous release gets it as text.
// In JSON a control character takes six bytes, and a body that is not UTF-8 is there a second time
// as Base64. 1 MiB is for the other fields of 100 messages.
static_assert(broker::answer_bytes_max * (6 * 3 + 4) / 3 + (1 << 20) <=
              net::FrameLimits{}.frame_bytes);

/// Without the port.
std::string_view host_of(std::string_view header) {
    const auto colon = header.rfind(':');
    return colon == header.npos || header.ends_with(']') ? header : header.substr(0, colon);
}

}  // namespace

/// A request in the format of the HTTP API. The classes below differ in where it came from, and so
/// in how it is authenticated and answered.
class HttpApi::FormExchange : public server::Exchange {
public:
    FormExchange(HttpApi& api, net::Request its_request, Steady its_time)
        : server::Exchange(api.service_, std::move(its_request), its_time), api_(api) {}

    /// Checks the signature first: a request without a valid one learns nothing else.
    protocol::Decoded<protocol::Call> admit(std::chrono::seconds timestamp_window) {
        auto parsed = protocol::parse(http_request());
        if (!parsed) {
            asked_.client_request_id = std::move(parsed.error().client_request_id);
            asked_.api = parsed.error().api;
            return tl::unexpected(std::move(parsed.error().error));
        }
        auto call = decode(*parsed, timestamp_window);
        is_admitted = call.has_value();
        asked_ = *std::move(parsed);
        return call;
    }

    void release_request() override {
        asked_.parameters.reset();
        server::Exchange::release_request();
    }

    net::Response response(const broker::Answer& answer) const override {
        const auto id = std::to_string(request_id);
        protocol::EncodeOptions options{id, {}};
        if (protocol::asks_for_route(asked_))
            options.tcp_addresses = api_.options_.tcp_addresses(host_of(request->header("Host")));
        return {200, "application/json", protocol::encode(asked_, answer, options), false, true};
    }
    net::Response refusal(const protocol::WireError& error) const override {
        return {200, "application/json",
                protocol::encode_error({error, asked_.client_request_id, asked_.api},
                                       std::to_string(request_id)),
                false, is_admitted};
    }

    std::string text(const cluster::Past& past, broker::FormatVersion in_force) const override {
        return cluster::encode(*request, past, in_force);
    }
    void answered_in_text(cluster::Relayed relayed) override {
        relayed.response.known = is_admitted;
        send([response = std::move(relayed.response)] { return response; },
             [&router = service.router, given = std::move(relayed.given)](bool done) {
                 if (done || given.empty()) return;
                 if (const auto leases = cluster::decode_given(given)) router.give_back(*leases);
             });
    }

protected:
    virtual protocol::HttpRequest http_request() const {
        return {request->method, request->path,     request->query, request->header("Host"),
                request->body,   &request->headers, true,           &api_.credentials_};
    }

private:
    tl::expected<auth::Caller, auth::Denial> authenticated(const auth::Claim& claim,
                                                           std::chrono::seconds window) {
        if (session) return session->caller;
        const auto now = service.clock.wall();
        request->clock_off = std::chrono::seconds{claim.timestamp - milliseconds_of(now) / 1'000};
        return auth::verify(claim, api_.credentials_, now, window);
    }
    protocol::Decoded<protocol::Call> decode(protocol::Parsed& parsed,
                                             std::chrono::seconds timestamp_window) {
        const auto caller = authenticated(parsed.claim, timestamp_window);
        if (!caller) {
            request->denial = caller.error();
            return tl::unexpected(protocol::wire_error(caller.error()));
        }
        request->key = caller->id;
        action = protocol::action_name(parsed);
        return protocol::decode(parsed, caller->space);
    }

    HttpApi& api_;
    protocol::Requested asked_;
};

class HttpApi::Client final : public FormExchange {
public:
    Client(HttpApi& api, net::Request its_request, net::Responder answer)
        : FormExchange(api, std::move(its_request), api.service_.clock.steady()),
          answer_(std::move(answer)) {}

    void send(std::function<net::Response()> make, std::function<void(bool)> written) override {
        answer_.send_made(std::move(make), std::move(written));
    }
    void on_client_gone(std::function<void()> gone) override { answer_.on_gone(std::move(gone)); }
    void cut() override { answer_.cut(); }

private:
    const net::Responder answer_;
};

/// A TCP client: the same form and JSON, in packets.
class HttpApi::TcpClient final : public FormExchange {
public:
    TcpClient(HttpApi& api, net::Request its_request, net::Responder answer)
        : FormExchange(api, std::move(its_request), api.service_.clock.steady()),
          packet_(protocol::tcp::read(request->body).value_or(protocol::tcp::Packet{})),
          answer_(std::move(answer)) {}

    void send(std::function<net::Response()> make, std::function<void(bool)> written) override {
        answer_.send_made(
            [self = self(), this, make = std::move(make)] {
                auto response = make();
                response.body = protocol::tcp::encode_answer(packet_, response.body);
                return response;
            },
            std::move(written));
    }
    void on_client_gone(std::function<void()> gone) override { answer_.on_gone(std::move(gone)); }
    void cut() override { answer_.cut(); }
    void release_request() override {
        packet_.body.reset();
        FormExchange::release_request();
    }
    /// None: a leader of the previous release would look for a signature.
    std::string text(const cluster::Past&, broker::FormatVersion) const override { return {}; }

private:
    protocol::HttpRequest http_request() const override {
        return {"POST", {}, {}, {}, packet_.body.value_or(""), nullptr, false};
    }

    protocol::tcp::Packet packet_;  // points into the request
    const net::Responder answer_;
};

/// A node of the previous release that relays a request of its client.
class HttpApi::OldNode final : public FormExchange {
public:
    OldNode(HttpApi& api, cluster::RelayedRequest relayed, const cluster::Responder& reply)
        : FormExchange(api, std::move(relayed.request),
                       api.service_.clock.steady() - relayed.past.waited),
          reply_(reply),
          may_be_done_(relayed.past.may_be_done) {}

    void answered(const broker::Answer& answer) override {
        using enum broker::Reason;
        const auto is = [&](broker::Reason reason) {
            return !answer.outcome && answer.outcome.error().reason == reason;
        };
        if (is(not_leader) || is(stopping))
            return void(reply_.send(cluster::encode(cluster::Relayed{true, {}, {}})));
        if (is(unknown_outcome))
            return void(reply_.fail({Code::unknown_outcome, "the leader changed"}));
        if (const auto leases = leases_in(answer)) given_ = cluster::encode(*leases);
        FormExchange::answered(may_be_done_ ? cluster::told_after_failure(answer) : answer);
    }
    void send(std::function<net::Response()> make, std::function<void(bool)> written) override {
        reply_.send_made(
            [self = self(), this, make = std::move(make)] {
                return cluster::encode(cluster::Relayed{false, make(), given_});
            },
            [written = std::move(written)](bool sent) {
                if (written) written(sent);
            });
    }
    void on_client_gone(std::function<void()> gone) override { reply_.on_gone(std::move(gone)); }
    void cut() override { reply_.fail({Code::unknown_outcome, "the answer was lost"}); }
    bool is_from_previous_release() const override { return true; }

private:
    const cluster::Responder reply_;
    const bool may_be_done_;
    std::string given_;  // with the answer, see cluster::Relayed
};

void HttpApi::on_request(net::Request request, net::Responder answer) {
    begin(std::make_shared<Client>(*this, std::move(request), std::move(answer)),
          options_.timestamp_window);
}

/// Does not check the timestamp, because the relaying node did. So a leader whose clock is wrong
/// refuses only the clients that are connected to it.
void HttpApi::on_relayed(cluster::RelayedRequest relayed, const cluster::Responder& reply) {
    begin(std::make_shared<OldNode>(*this, std::move(relayed), reply), std::chrono::seconds{0});
}

void HttpApi::on_packet(net::Request request, net::Responder answer) {
    begin(std::make_shared<TcpClient>(*this, std::move(request), std::move(answer)),
          options_.timestamp_window);
}

void HttpApi::begin(const std::shared_ptr<FormExchange>& exchange,
                    std::chrono::seconds timestamp_window) {
    auto call = exchange->admit(timestamp_window);
    call ? service_.serve(exchange, *std::move(call)) : service_.refuse(*exchange, call.error());
}

}  // namespace cmq::server
