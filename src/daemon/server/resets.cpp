#include "server/resets.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "amazon/browsers.h"
#include "base/clock.h"
#include "wire/form.h"

namespace cmq::server {
namespace {

net::Response reset_response(int status, const std::string& error, std::string fields = {}) {
    nlohmann::json page{{"reset", status == 200}};
    if (status != 200) page["error"] = error;
    net::Response response{
        status, "application/json",
        page.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + '\n'};
    response.fields = std::move(fields);
    response.known = status == 200;
    return response;
}

/// Returns whether the body is a form that an operator has signed, as `cmq reset` does.
bool is_signed_by_operator(const net::Request& request, const auth::Credentials& keys, Stamp now,
                           std::chrono::seconds window) {
    const auto form = protocol::parse_form(request.body);
    if (!form) return false;
    const protocol::Fields fields(*form);
    auth::Claim claim{request.method,
                      request.header("Host"),
                      request.path,
                      &*form,
                      fields.find("SecretId").value_or(""),
                      fields.find("Signature").value_or(""),
                      {}};
    claim.timestamp = fields.number("Timestamp").value_or(std::nullopt).value_or(0);
    const auto caller = auth::verify(claim, keys, now, window);
    return caller && caller->key->rights.role == broker::Role::cluster_operator;
}

}  // namespace

bool Resets::add(const net::Request& request, net::Responder answer, const amazon::Options& options,
                 const auth::Credentials& keys, Stamp now) {
    const auto user = [&] {
        const bool has_key = is_signed_by_operator(request, keys, now, options.timestamp_window);
        return has_key ? ClientUser::own : answer.user();
    };
    const amazon::Request seen{request.method,  request.path,   request.query, request.body,
                               request.headers, request.secure, user};
    if (amazon::is_from_other_user(seen, options)) {
        const std::string cause = answer.user() == ClientUser::unknown
                                      ? "this system cannot tell which user sent the request;"
                                      : "only the user who runs this broker may send this request; "
                                        "run the client as that user, or";
        answer.send(reset_response(
            403, cause + " run cmq reset with the broker's key; a broker of "
                         "cmq serve --dev admits all users with --listen localhost"));
        return false;
    }
    if (!amazon::check_unsigned(seen, options)) {
        answer.send(reset_response(403,
                                   "a web page may have sent this request; allow its origin and "
                                   "host: cmq serve --dev --cors ORIGIN --name HOST"));
        return false;
    }
    auto fields = amazon::cors_fields(seen, options);
    if (request.method != "POST") {
        answer.send(reset_response(405, "a reset needs POST", fields + "\r\nAllow: POST"));
        return false;
    }
    if (!request.query.empty()) {
        const std::string hint = "a reset takes no parameters; to keep queues and topics, post to ";
        answer.send(reset_response(400, hint + messages_path, fields));
        return false;
    }
    const auto scope = request.path == path ? ResetScope::everything : ResetScope::messages;
    waiting_.push({std::move(answer), std::move(fields), scope});
    return true;
}

void Resets::serve(const std::function<Status(ResetScope)>& reset) {
    std::vector<Waiting> requests;
    if (!waiting_.take(requests, Steady{})) return;
    for (const auto scope : {ResetScope::messages, ResetScope::everything}) {
        if (std::ranges::find(requests, scope, &Waiting::scope) == requests.end()) continue;
        const auto done = reset(scope);
        const int status = done ? 200 : done.error().code == Code::exists ? 409 : 500;
        for (const auto& [answer, fields, asked] : requests)
            if (asked == scope)
                answer.send(reset_response(status, done ? "" : done.error().message, fields));
    }
}

}  // namespace cmq::server
