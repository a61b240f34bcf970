#include "client/packet_connection.h"

#include <algorithm>

#include "client/requests.h"
#include "wire/packets.h"

namespace cmq::client {

Status PacketConnection::connect() {
    if (is_open()) return {};
    close();
    loops_.emplace(1);
    http_ = CMQ_TRY(open_http_client(*loops_, endpoint_, options_.signer,
                                     {.ca_file = options_.ca_file,
                                      .answer_bytes = answer_bytes_max,
                                      .connect_time = options_.connect_time,
                                      .unreachable = net::HttpClient::Unreachable::fail_fast}));
    return {};
}

/// Nothing is written afterwards.
void PacketConnection::close() {
    http_.reset();
    loops_.reset();
}

Result<Connection::Answer> PacketConnection::post(net::HttpClient::Request request,
                                                  const Connection::Limit& limit) {
    auto opened = connect();
    // A CA file that could be read before is probably being replaced.
    if (!opened && used_at_ != Time{}) opened.error().code = Code::unreachable;
    CMQ_TRY(opened);
    // A precaution only: `finish` stops waiting earlier.
    request.timeout = options_.connect_time + limit.answer + limit.moment + 2 * late_answer_time;
    {
        const std::lock_guard lock(mutex_);
        present_ = Exchange::begin(*http_, std::move(request));
    }
    auto answer = finish(*present_, limit);
    if (!answer) close();
    used_at_ = Time::clock::now();
    const std::lock_guard lock(mutex_);
    present_.reset();
    return answer;
}

Result<Connection::Answer> PacketConnection::finish(Exchange& exchange,
                                                    const Connection::Limit& limit) {
    const auto is_answered = Exchange::is_answered;
    const auto is_over = [&](const Exchange& it) { return it.is_cancelled || is_answered(it); };
    const auto end = limit.end.value_or(Time::max());
    const auto connected_by = std::min(Time::clock::now() + options_.connect_time, end);
    exchange.wait_until(connected_by, [&](const auto& it) { return it.written || is_over(it); });
    if (exchange.is(is_answered)) return answer_in(exchange);
    if (exchange.is([](const auto& it) { return !it.written; })) return not_connected(exchange);

    const auto hang_up_at = std::min(*exchange.written + limit.answer, end);
    exchange.wait_until(hang_up_at, is_over);
    const bool is_wish = exchange.is([](const auto& it) { return it.is_cancelled; });
    const auto left = is_wish ? late_answer_time : limit.moment;
    if (!exchange.is(is_answered) && left.count() > 0) {
        http_->hang_up();
        exchange.wait_until(std::min(Time::clock::now() + left, end), is_answered);
        // The broker hung up in its turn, and had sent nothing.
        if (!is_wish && exchange.is(is_answered) && !*exchange.answer)
            return fail(Code::empty, "no message");
    }
    if (exchange.is(is_answered)) return answer_in(exchange);
    if (is_wish) return fail(Code::unknown_outcome, "the request was given up");
    return fail(Code::timed_out, endpoint_.url() + " did not answer in time");
}

/// The request may have been written at the last moment. After close() that cannot change.
tl::unexpected<Error> PacketConnection::not_connected(const Exchange& exchange) {
    close();
    if (exchange.written)
        return fail(Code::unknown_outcome,
                    endpoint_.url() + " did not answer in time; it may have been done");
    return fail_in("cannot connect to " + endpoint_.url(),
                   {Code::unreachable,
                    "no answer within " + std::to_string(options_.connect_time.count()) + " ms",
                    Error::Cause::no_listener});
}

Result<Connection::Answer> PacketConnection::answer_in(Exchange& exchange) const {
    auto answer = *std::move(exchange.answer);
    if (!answer && answer.error().code == Code::unknown_outcome)
        return fail(Code::unknown_outcome, answer.error().message + "; it may have been done");
    auto response = CMQ_TRY(std::move(answer));
    std::optional<broker::FormatVersion> format;
    if (const auto reply = protocol::tcp::read_reply(response.body); reply && reply->format != 0)
        format = broker::FormatVersion{reply->format};
    auto text = CMQ_TRY(text_in(std::move(response), endpoint_));
    return Connection::Answer{200, std::move(text), {}, format};
}

bool PacketConnection::is_connecting() {
    const std::lock_guard lock(mutex_);
    return present_ && present_->is([](const auto& it) { return !it.written && !it.is_cancelled; });
}

/// If the request is written at this very moment, it ends as any that is cancelled.
bool PacketConnection::abandon() {
    if (!is_connecting()) return false;
    cancel();
    return true;
}

void PacketConnection::cancel() {
    const std::lock_guard lock(mutex_);
    if (present_) present_->note([](auto& it) { it.is_cancelled = true; });
}

}  // namespace cmq::client
