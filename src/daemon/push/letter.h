// push/letter.h: the HTTP request that carries a message to its endpoint. Pure.
//
// Source: the CMQ API, section "HTTP push"; functions: cmq-topics(7).
#pragma once

#include <chrono>
#include <span>
#include <string>

#include "base/result.h"
#include "broker/reply.h"
#include "net/call/http_client.h"

namespace cmq::push {

inline constexpr std::chrono::seconds answer_time{15};

struct Letter {
    broker::Namespace space;
    broker::QueueId subscription;
    net::Endpoint endpoint;
    net::HttpClient::Request request;
    std::size_t secret_headers = 0;  // so many of the last headers have values that are not shown
    bool has_secret_body = false;
};

/// A message and its body.
struct Parcel {
    broker::Delivery message;
    broker::Body body;
};

/// How many of the first parcels have equal properties and the same encoding, so that they fit into
/// one request to another cluster.
std::size_t fit_together(std::span<const Parcel> parcels);

/// A web server or function gets one message, a queue of another cluster up to 16 that fit
/// together. errors  invalid: the address of the target.
Result<Letter> letter_for(const broker::PushTarget& target, std::span<const Parcel> parcels,
                          Stamp now);

/// A test message. A queue of another cluster accepts it without storing it.
Result<Letter> test_letter(const broker::PushTarget& target, Stamp now);
/// The request as text, without secret values. For another cluster only its head, because the body
/// is signed.
broker::Tested shown(const Letter& letter);
/// The start of a response's body. It is withheld if the target has headers or credentials, as
/// servers repeat these in many encodings.
std::string shown_answer(const broker::PushTarget& target, std::string_view body);

struct Verdict {
    std::string failure;    // at most failure_bytes_max; empty: the endpoint accepted the message
    bool is_final = false;  // it would refuse the message again
    bool is_too_much = false;  // refused as a batch; single messages may succeed
};
Verdict verdict_on(const broker::PushTarget& target,
                   const Result<net::HttpClient::Response>& response);

/// errors  corrupt: one is still sealed, as this node lacks its root key.
Status check_secrets_are_open(const broker::PushTarget& target);

/// errors  invalid: OpenSSL refuses a secret that signs the target's requests at `now`.
Status check_can_sign(const broker::PushTarget& target, Stamp now);

}  // namespace cmq::push
