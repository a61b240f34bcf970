#include "server/next_receive.h"

#include <string>
#include <string_view>
#include <utility>

#include "protocol/action_table.h"
#include "wire/attachments.h"

namespace cmq::server {
namespace {

const protocol::Requested& batch_receive() {
    static const protocol::Requested asked{
        nullptr, protocol::find_action("BatchReceiveMessage"), {}, protocol::Api::legacy};
    return asked;
}

net::Request request_from(const std::string& remote) {
    net::Request request;
    request.remote = remote;
    return request;
}

/// Adds the member "next" to a JSON object that has others. The attachments of `next` follow it.
void add_next(std::string& object, std::string_view next) {
    constexpr std::string_view name = ",\"next\":";
    CMQ_CHECK(object.ends_with('}'));
    object.pop_back();
    object.reserve(object.size() + name.size() + next.size() + 1);
    const auto json = protocol::json_part(next);
    object.append(name).append(json).append("}").append(next.substr(json.size()));
}

class NextReceive final : public Exchange {
public:
    explicit NextReceive(std::shared_ptr<Exchange> deletion)
        : Exchange(deletion->service, request_from(deletion->request->remote), deletion->asked_at),
          deletion_(std::move(deletion)) {
        request->client = deletion_->request->client;
        action = protocol::action_name(batch_receive());
        is_admitted = true;
        attaches_bodies = deletion_->attaches_bodies;
    }

    net::Response response(const broker::Answer& answer) const override {
        const auto id = std::to_string(request_id);
        protocol::EncodeOptions options{id, {}};
        options.attaches_bodies = attaches_bodies;
        return {200, {}, protocol::encode(batch_receive(), answer, options)};
    }
    net::Response refusal(const protocol::WireError& error) const override {
        return {200, {}, protocol::encode_error({error, {}}, std::to_string(request_id))};
    }
    void send(Callback<net::Response()>&& make, Callback<void(bool)>&& written) override {
        const auto deletion = std::exchange(deletion_, nullptr);  // `make` owns this exchange
        deletion->request->answers->add(*deletion, {std::move(make), std::move(written)});
    }
    /// The receive does not wait, and its messages go back if the response cannot be written.
    void on_client_gone(Callback<void()>&&) override {}
    void cut() override {
        deletion_->loses_answer = true;
        send({}, {});
    }

private:
    std::shared_ptr<Exchange> deletion_;  // until this half is answered
};

}  // namespace

void AnswerPair::add(Exchange& deletion, const broker::Answer& deleted) {
    deleted_.emplace(deleted);
    if (--missing_ == 0) respond(deletion);
}

void AnswerPair::add(Exchange& deletion, Received received) {
    received_ = std::move(received);
    if (--missing_ == 0) respond(deletion);
}

/// Clients repeat a request that was refused, and look for no messages in its response. So what was
/// received beside a refused delete goes back.
void AnswerPair::respond(Exchange& deletion) {
    CMQ_CHECK(deleted_.has_value());
    auto received = std::exchange(received_, {});
    if (deletion.loses_answer) return deletion.cut();
    if (!deleted_->outcome && received.written) std::exchange(received.written, {})(false);
    deletion.send(
        [self = deletion.self(), deleted = *std::move(deleted_), next = std::move(received.make)] {
            self->finish(deleted.outcome.has_value());
            auto response = self->response(deleted);
            if (!next) return response;
            const auto messages = next();  // in any case: this counts the receive
            if (deleted.outcome) add_next(response.body, messages.body);
            return response;
        },
        std::move(received.written));
}

std::shared_ptr<Exchange> next_receive(std::shared_ptr<Exchange> deletion) {
    return std::make_shared<NextReceive>(std::move(deletion));
}

}  // namespace cmq::server
