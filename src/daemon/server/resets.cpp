#include "server/resets.h"

#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "amazon/browsers.h"
#include "base/clock.h"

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

}  // namespace

bool Resets::add(const net::Request& request, net::Responder answer,
                 const amazon::Options& options) {
    const amazon::Request seen{request.method, request.path,    request.query,
                               request.body,   request.headers, request.secure};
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
    waiting_.push({std::move(answer), std::move(fields)});
    return true;
}

void Resets::serve(const std::function<Status()>& reset) {
    std::vector<Waiting> requests;
    if (!waiting_.take(requests, Steady{})) return;
    const auto done = reset();
    const int status = done ? 200 : done.error().code == Code::exists ? 409 : 500;
    for (const auto& [answer, fields] : requests)
        answer.send(reset_response(status, done ? "" : done.error().message, fields));
}

}  // namespace cmq::server
