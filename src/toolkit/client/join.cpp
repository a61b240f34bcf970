#include "client/join.h"

#include <nlohmann/json.hpp>

#include "client/connection.h"
#include "client/retry.h"

namespace cmq::client {
namespace {

using Time = std::chrono::steady_clock::time_point;

constexpr std::chrono::milliseconds pause{200};

Code code_of(int status) {
    switch (status) {
        case 400:
            return Code::invalid;
        case 401:
            return Code::unauthenticated;
        case 403:
            return Code::forbidden;
        case 404:
            return Code::not_found;
        case 409:
            return Code::exists;
        case 429:
            return Code::throttled;
        case 503:
            return Code::unavailable;
        case 504:
            return Code::unknown_outcome;
        default:
            return Code::internal;
    }
}

Error refusal(const Connection::Answer& answer, const std::string& url) {
    const auto json = nlohmann::json::parse(answer.body, nullptr, false);
    const auto message = json.is_object() ? json.find("message") : json.end();
    if (message == json.end() || !message->is_string())
        return {Code::internal, url + " answered with HTTP status " +
                                    std::to_string(answer.status) + "; is it a cmq broker?"};
    return {code_of(answer.status), message->get<std::string>()};
}

/// Whether to try another node, or again later. A timeout or throttling ends the join.
bool is_transient(const Error& error) {
    return may_pass(error) && error.code != Code::timed_out && error.code != Code::throttled;
}

/// One join request, repeated until its outcome is known.
class Asking {
public:
    explicit Asking(const JoinCall& call) : call_(call) {}

    Status open();
    Result<std::string> until_answered();

private:
    Result<std::string> ask_each();
    bool is_worth_asking_again(const Error& error) const;
    Error last_word(Error last) const;

    const JoinCall& call_;
    std::vector<Connection> connections_;
    bool may_be_done_ = false;  // an answer was lost
};

Status Asking::open() {
    auto endpoints = CMQ_TRY(parse_endpoints(call_.addresses));
    for (auto& endpoint : endpoints) {
        if (!endpoint.secure)
            return fail(Code::invalid, endpoint.url() + ": a node joins over https:// only");
        auto connection = CMQ_TRY(
            Connection::open(std::move(endpoint), {.ca_fingerprint = call_.ca_fingerprint}));
        connections_.push_back(std::move(connection));
    }
    return {};
}

/// Tries one node after the other until one answers.
Result<std::string> Asking::ask_each() {
    Result<std::string> last = fail(Code::invalid, "no node address was given");
    for (auto& connection : connections_) {
        auto answer = connection.post_json(call_.path, call_.body, {call_.answer_time});
        if (answer && answer->status == 200) return std::move(answer->body);
        last = tl::unexpected(answer ? refusal(*answer, connection.endpoint().url())
                                     : std::move(answer).error());
        const auto code = last.error().code;
        may_be_done_ |= code == Code::unknown_outcome || code == Code::timed_out;
        if (!is_transient(last.error())) break;
    }
    return last;
}

/// If no attempt can have been executed, an unreachable cluster is reported at once.
bool Asking::is_worth_asking_again(const Error& error) const {
    return may_be_done_ ? is_transient(error) : error.code == Code::unavailable;
}

/// After a lost answer the outcome stays unknown until a node answers.
Error Asking::last_word(Error last) const {
    const bool is_answer = !is_transient(last) && last.code != Code::timed_out;
    if (last.code == Code::unreachable && !may_be_done_)
        last.message += "; to join, use the node's HTTPS port, the same one that clients use";
    if (!may_be_done_ || is_answer) return last;
    return {Code::unknown_outcome,
            last.message +
                "; the cluster may have added the node: check with cmq cluster status, remove the "
                "node with cmq cluster remove, and join with a new token"};
}

Result<std::string> Asking::until_answered() {
    Waiting waiting;
    const auto end = Time::clock::now() + call_.patience;
    while (true) {
        auto answer = ask_each();
        if (answer) return answer;
        if (is_worth_asking_again(answer.error()) && Time::clock::now() + pause <= end &&
            waiting.pause(pause))
            continue;
        return tl::unexpected(last_word(std::move(answer).error()));
    }
}

}  // namespace

Result<std::string> join(const JoinCall& call) {
    Asking asking(call);
    CMQ_TRY(asking.open());
    return asking.until_answered();
}

}  // namespace cmq::client
