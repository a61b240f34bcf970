// protocol/decoding.h: what the decoders of several actions share.
//
// The numbers after "errors" are module numbers of the CMQ API (error_codes.h).
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "api/limits.h"
#include "base/result.h"
#include "protocol/action_table.h"

namespace cmq::protocol {

Call call_of(broker::Namespace space, broker::Action action);
Call call_of(broker::Namespace space, broker::Question question);

/// errors  10390, 10020.
Decoded<std::string_view> queue_name(const Fields& fields);

/// errors  10390; 10590: not a topic name, 10620: not a subscription name.
Decoded<std::string_view> topic_name(const Fields& fields);
Decoded<std::string_view> subscription_name(const Fields& fields);

/// Whether a queue or topic may get this name: the contract allows only plain ones. `anyName`,
/// which is ours, allows all. errors  10360.
Decoded<bool> may_create(const Fields& fields, std::string_view name);

/// Whether the request has `anyRange`, which is ours: it replaces the limits of the contract by
/// those of the broker (api/limits.h). errors  10360.
Decoded<bool> has_any_range(const Fields& fields);

/// Reads `refuseLoss` and `dryRun`, which are ours. errors  10360.
Decoded<broker::LossCheck> loss_check_of(const Fields& fields);

/// Where messages wait: in queue "orders", or for subscription "news.audit".
/// errors  10390, 10020.
struct Place {
    broker::Namespace space;
    std::string_view queue;
};
Decoded<Place> place_of(const Fields& fields, broker::Namespace space);
Decoded<Place> place_named(std::string_view name, broker::Namespace space);

/// Refuses bodies that no queue or topic accepts before they reach the log; the broker checks them
/// again against the limits of the queue.
Decoded<void> check_bodies(const std::vector<std::string_view>& bodies,
                           broker::Range counts = broker::batch);
/// Whether a request may have only `msgBody`, or also a list: `msgBody.N`.
enum class Bodies { one, several };
Decoded<std::vector<std::string_view>> bodies_of(const Fields& fields, Bodies how_many,
                                                 broker::Range counts = broker::batch);
/// errors  10350: too long.
Decoded<std::string_view> dedup_id_of(const Fields& fields);

/// Reads `follows`, `followsGroup` and `linkId`, which are ours, into a send or publish.
/// errors  10350: too long.
template <class Sending>
Decoded<void> read_chain(const Fields& fields, Sending& send) {
    if (const auto id = fields.find(broker::follows_field); id && !id->empty()) {
        if (std::ssize(*id) > broker::dedup_id_bytes_max)
            return refuse(Row::out_of_range, broker::follows_field);
        send.follows.push_back(*id);
        if (fields.names("followsGroup"))  // An empty value stands for no group.
            send.follows_group = fields.find("followsGroup").value_or("");
        if (send.follows_group.value_or("").size() > broker::group_bytes_max)
            return refuse(Row::out_of_range, "followsGroup");
    }
    send.link_id = fields.find("linkId").value_or("");
    if (std::ssize(send.link_id) > broker::dedup_id_bytes_max)
        return refuse(Row::out_of_range, "linkId");
    return {};
}

/// The group and the attributes of a message. errors  10360, 10390, and those of Fields::list.
Decoded<broker::Properties> properties_of(const Fields& fields);

/// A message id, decimal or as SQS shows it; nothing when it is not given. errors  10350, 10360.
Decoded<std::optional<broker::MessageId>> message_id_in(const Fields& fields,
                                                        std::string_view name);

/// A Unix time in seconds, or from 10^12 on in milliseconds. errors  10350, 10360, 10390.
Decoded<Stamp> time_of(const Fields& fields, std::string_view name);

/// `name` as a number within `range`; nothing when it is not given. errors  10350, 10360.
Decoded<std::optional<std::int64_t>> within(const Fields& fields, std::string_view name,
                                            broker::Range range);

}  // namespace cmq::protocol
