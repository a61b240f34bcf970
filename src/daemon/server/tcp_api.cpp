#include "server/tcp_api.h"

#include <utility>

#include "protocol/tcp.h"

namespace cmq::server {
namespace {

namespace tcp = protocol::tcp;

const protocol::WireError not_authenticated{tcp::not_authenticated, tcp::not_authenticated,
                                            "tcp connection not authed"};
const protocol::WireError other_cluster{tcp::not_authenticated, tcp::not_authenticated,
                                        "the client is looking for another cluster"};

}  // namespace

class TcpApi::Exchange final : public server::Exchange {
public:
    /// `its_packet` points into `read_from`, the body before the move. A short one changes its
    /// address.
    Exchange(TcpApi& api, net::Request&& its_request, net::Responder&& answer,
             const tcp::Packet& its_packet, const char* read_from)
        : server::Exchange(api.service_, std::move(its_request), api.service_.clock.steady()),
          number_(its_packet.number),
          command_(its_packet.command),
          answer_(std::move(answer)) {
        if (const auto& body = its_packet.body)
            request->packet_body.emplace(request->body.data() + (body->data() - read_from),
                                         body->size());
        request->check_backs = &api.check_backs_;
        is_admitted = session != nullptr;
        if (session) request->client = session->key;
    }

    void answered(broker::Answer&& answer) override {
        if (answer.outcome && !is_receive()) note_producer(*answer.outcome);
        server::Exchange::answered(std::move(answer));
    }

    net::Response response(const broker::Answer& answer) const override {
        auto encoded = tcp::encode(packet(), answer);
        auto response = packed(std::move(encoded.text));
        if (answer.bodies.empty()) return response;
        response.excerpts = std::move(encoded.excerpts);
        // Sent instead if the client has too many unread answers. The messages then go back.
        static const auto too_many = protocol::wire_error({broker::Reason::throttled, {}});
        static const auto message = too_many.message();
        response.instead = tcp::encode_error(packet(), too_many.module, message);
        return response;
    }
    net::Response refusal(const protocol::WireError& error) const override {
        return packed(tcp::encode_error(packet(), error));
    }
    void send(Callback<net::Response()>&& make, Callback<void(bool)>&& written) override {
        answer_.send_made(std::move(make), std::move(written));
    }
    void on_client_gone(Callback<void()>&& gone) override { answer_.on_gone(std::move(gone)); }
    void cut() override { answer_.cut(); }

    /// Answers at once. `who`: the connection is authenticated as this client from now on.
    void reply(std::string text, std::shared_ptr<const Session> who = {}) const {
        auto response = packed(std::move(text));
        response.session = std::move(who);
        answer_.send(std::move(response));
    }

    /// Returns the packet, which points into the request. It has no body once that is released.
    tcp::Packet packet() const {
        return {number_, command_, request ? request->packet_body : std::nullopt};
    }

private:
    /// A producer that sends in a transaction, or ends one, can be asked later.
    void note_producer(const broker::Reply& reply) const {
        const auto asked = call();
        const auto& command = std::get<broker::Command>(asked->what);
        const auto* send = std::get_if<broker::Send>(&command.action);
        const auto* end = std::get_if<broker::EndTransactions>(&command.action);
        const auto* sent = std::get_if<broker::Sent>(&reply);
        const auto* ended = std::get_if<broker::Deleted>(&reply);
        auto& check_backs = *request->check_backs;
        const auto space = session->key->space;
        if (send && sent && broker::kind_of(command.space) == broker::Kind::transaction)
            check_backs.know(space, send->queue, {answer_, session}, *sent);
        if (end && ended && ended->failed.size() < end->committed.size() + end->rolled_back.size())
            check_backs.know(space, end->queue, {answer_, session}, {});
    }

    net::Response packed(std::string&& text) const {
        return {200, {}, std::move(text), false, is_admitted};
    }

    const std::int64_t number_;
    const std::int32_t command_;
    const net::Responder answer_;
};

void TcpApi::on_request(net::Request&& request, net::Responder&& answer) {
    const auto packet = tcp::read(request.body);
    if (!packet) return answer.cut();
    if (request.session && packet->command == tcp::command::action)
        return actions_.on_packet(std::move(request), std::move(answer));
    const auto* bytes = request.body.data();
    auto exchange =
        std::make_shared<Exchange>(*this, std::move(request), std::move(answer), *packet, bytes);
    if (packet->command == tcp::command::heartbeat)
        return exchange->reply(tcp::write({packet->number, packet->command}));
    if (packet->command == tcp::command::authenticate) return authenticate(exchange);
    if (!exchange->session) return service_.refuse(*exchange, not_authenticated);
    exchange->action = tcp::action_name(exchange->packet());
    auto call = tcp::decode(exchange->packet(), exchange->session->key->space);
    if (!call)
        return service_.refuse(*exchange, call.error(), exchange->session->key->space,
                               tcp::target_of(exchange->packet()));
    service_.serve(std::move(exchange), *std::move(call));
}

void TcpApi::authenticate(const std::shared_ptr<Exchange>& exchange) {
    const auto who = tcp::read_introduction(exchange->packet());
    if (!who) return service_.refuse(*exchange, who.error());
    if (tcp::is_for_other_cluster(*who, cluster_)) return service_.refuse(*exchange, other_cluster);
    const auto verify = [&who](const auth::Credentials& keys) {
        return auth::verify(who->secret_id, who->client, who->signature, keys);
    };
    auto caller = verify(*keyring_.table());
    if (caller && caller->key->expires.value_or(Stamp::max()) <= service_.clock.wall())
        caller = tl::unexpected(auth::Denial::disabled);
    if (!caller) {
        exchange->request->deny(caller.error(), who->secret_id, keyring_, verify);
        return service_.refuse(*exchange, protocol::wire_error(caller.error()));
    }
    exchange->is_admitted = true;
    // A client that authenticates again keeps its session: its receives are counted there, and it
    // can still be asked about its transactions.
    const auto& present = exchange->session;
    const bool is_same = present && keyring_.latest(present->key) == caller->key;
    if (present && !is_same) present->has_ended = true;
    // A client opens its connections in a row. They share a label, to save memory.
    thread_local broker::SharedLabel label;
    if (!label || label->program != who->client) label = broker::make_label(who->client);
    exchange->reply(tcp::encode_done(exchange->packet()),
                    is_same ? nullptr : std::make_shared<const Session>(caller->key, label));
}

}  // namespace cmq::server
