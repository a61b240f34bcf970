// protocol/v3.h: API 3.0 of the products "cmq" and "tdmq", which has the same actions under other
// names and with other envelopes. Used by http_actions.cpp only.
//
// A request is translated into the parameters that http_actions.cpp decodes, so there is one set of
// rules. Source: CMQ wire contract, sections 5 and 13.
#pragma once

#include "protocol/action_table.h"
#include "protocol/http_actions.h"

namespace cmq::protocol::v3 {

/// A request is for API 3.0 if it has the header X-TC-Action, or a parameter Version that is one of
/// its own.
bool is_for(const HttpRequest& request);
bool is_version(std::string_view text);

/// `form`: the request's `signed_form`, if the caller has decoded it.
tl::expected<Parsed, Refused> parse(const HttpRequest& request,
                                    std::optional<auth::Parameters> form = {});

std::string encode(const Requested& asked, const broker::Answer& answer,
                   const EncodeOptions& options);
std::string encode_error(const WireError& error, std::string_view request_id);

namespace decoders {
using protocol::decoders::Decoder;
Decoder dead_letter_sources, describe_queue, describe_queues, describe_topics,
    describe_subscriptions;
// For "cmq", which searches by whole names; "tdmq" by parts of them.
Decoder find_queues, find_topics, find_subscriptions;
}  // namespace decoders
namespace encoders {
using protocol::encoders::Encoder;
Encoder queue_names, queue_id, topic_id, subscription_id, message_id, queues, topics, subscriptions,
    queue, topic, queue_list, topic_list, tdmq_subscriptions;
}  // namespace encoders

}  // namespace cmq::protocol::v3
