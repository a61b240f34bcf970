#include "wire/error_codes.h"

#include <array>

#include "api/quotas.h"
#include "base/text.h"

namespace cmq::protocol {
namespace {

WireError with(int code, int module, std::string_view text, std::string_view parameter) {
    WireError error{code, module, std::string(text)};
    if (const auto at = error.text.find("%s"); at != std::string::npos)
        error.text.replace(at, 2, echo(parameter));
    return error;
}

/// Every reason except those whose number depends on the parameter. Rows from 11000 on, and those
/// marked "ours", are not part of the CMQ contract.
struct ReasonRow {
    broker::Reason reason;
    int code, module;
    std::string_view text;
};
using enum broker::Reason;
constexpr std::array reason_rows{
    ReasonRow{queue_name_format, 4000, 10020, "queue name format error"},
    ReasonRow{queue_missing, 4440, 10100, "queue is not existed, or deleted"},
    ReasonRow{queue_exists, 4460, 10210, "queue is already existed"},
    ReasonRow{too_many_queues, 4450, 10220, "number of queues has reached the limit"},
    ReasonRow{rewind_beyond_retention, 4000, 10700,
              "rewindSeconds cannot be greater than msgRetentionSeconds"},
    ReasonRow{body_empty, 4000, 10120, "message body can't be empty"},
    ReasonRow{body_too_large, 4400, 10230, "exceed maximum message size"},
    ReasonRow{batch_too_large, 4470, 10300, "total message size exceed 1MB"},
    ReasonRow{delay_out_of_range, 4000, 10692, "delay seconds is out of range"},
    ReasonRow{queue_full, 4410, 10240, "reach maximum retention number of message"},
    ReasonRow{too_many_held, 6070, 10690,
              "too many unacked(inactive) messages or delayed messages"},
    ReasonRow{too_many_streams, 4450, 11045, "too many other clusters push to this queue"},  // ours
    ReasonRow{dead_letters, 4000, 10110, "request parameters error"},
    ReasonRow{not_delayed, 4000, 11070,
              "no such message waits in this queue: it was received, cancelled or moved, is not "
              "committed yet, or was never there"},                                          // ours
    ReasonRow{too_many_groups, 4450, 11046, "too many groups have messages in this queue"},  // ours
    ReasonRow{schedule_missing, 4440, 11080, "schedule is not known"},                       // ours
    ReasonRow{schedule_exists, 4460, 11081, "schedule exists already"},                      // ours
    ReasonRow{too_many_schedules, 4450, 11082, "number of schedules has reached the limit"},
    ReasonRow{no_message, 7000, 10200, "no message"},
    ReasonRow{handle_invalid, 4430, 10260, "receipt handle is invalid"},
    ReasonRow{cannot_rewind, 6050, 10670, "your queue cannot be rewinded"},
    ReasonRow{rewind_time, 4000, 10680,
              "invalid rewind time, you can get the vaild range of that via "
              "GetQueueAttributes"},
    ReasonRow{too_many_rewinds, 6050, 10671,
              "too many rewinds to rising times are remembered, rewind to an earlier time "
              "or wait"},  // ours
    ReasonRow{message_missing, 4000, 10681,
              "message is not kept any more, or was never in this queue"},  // ours
    ReasonRow{dedup_id_used, 4460, 11050,
              "dedupId was used in the last 5 minutes for a message with another body or delay; "
              "give each message an id of its own"},
    ReasonRow{not_pushed, 4000, 11060,
              "messages of this subscription are not pushed: they go to a queue, or wait to be "
              "received"},
    ReasonRow{topic_name_format, 4000, 10590, "topic name format error"},
    ReasonRow{topic_missing, 4440, 10600, "topic is not existed, or deleted"},
    ReasonRow{topic_exists, 4460, 10550, "topic is already existed"},
    ReasonRow{too_many_topics, 4450, 10610, "number of topics has reached the limit"},
    ReasonRow{topic_in_use, 4000, 10540,
              "there exists subscriptions under this topic, please unsubscribe all of them before "
              "DeleteTopic"},
    ReasonRow{subscription_name_format, 4000, 10620, "subscription name format error"},
    ReasonRow{subscription_missing, 4000, 10560, "subscription is not existed"},
    ReasonRow{subscription_exists, 4490, 10470, "subscribtion is already existed"},
    ReasonRow{too_many_subscriptions, 4500, 10480, "number of subscription has reached the limit"},
    ReasonRow{nobody_subscribes, 6030, 10650,
              "topic has no subscription, please create a subscription before publishing message"},
    ReasonRow{nothing_matches, 6030, 10730,
              "no bindingKey or filterTag matches the routingKey or msgTag"},
    ReasonRow{too_many_words, 4000, 10691, "too many delimeters"},
    ReasonRow{no_routing_key, 4000, 10700, "parameters lack of routingKey"},
    ReasonRow{no_binding, 4000, 10710, "parameters lack of bindingKey"},
    ReasonRow{throttled, 4420, 10250, "qps throttling"},
    ReasonRow{disk_low, 6000, 10091, "disk space is low, sends are refused"},
    ReasonRow{not_leader, 6000, 10092, "no leader, try again"},
    ReasonRow{stopping, 6000, 10092, "no leader, try again"},
    ReasonRow{too_frequent, 4480, 10460, "exceed interface frequency limit, please slow down"},
    ReasonRow{key_refused, 4100, 10270, "secret id is not existed"},
    ReasonRow{no_transactions, 4490, 10790, "transaction message is not supported"},
    ReasonRow{unknown_outcome, 6000, 10093, "outcome unknown, the message may have been stored"},
    ReasonRow{copies_missing, 6000, 10094, "a copy is missing and all are asked for, refused"},
    ReasonRow{watch_gap, 6000, 11100, "messages may have been missed"},
    ReasonRow{no_cluster, 4000, 11000, "this broker does not take requests about a cluster"},
    ReasonRow{node_missing, 4440, 11010, "node is not known to this cluster"},
    ReasonRow{token_used, 4460, 11020, "join token was used already; a new one: cmq cluster token"},
    ReasonRow{token_expired, 4100, 11021, "join token has expired; a new one: cmq cluster token"},
    ReasonRow{too_many_nodes, 4450, 11030, "number of nodes has reached the limit"},
    ReasonRow{node_too_old, 4460, 11031,
              "the cluster uses a newer format than the cmq of that node knows"},
    ReasonRow{format_too_old, 4460, 11032, "available once all nodes run the new release"},
    ReasonRow{change_under_way, 4460, 11040, "another change of the nodes is under way, try again"},
    ReasonRow{last_voter, 4460, 11041, "the last voter cannot be taken out"},
    ReasonRow{one_zone, 4460, 11042, "all copies that are left would lie in one zone"},
    ReasonRow{not_caught_up, 4460, 11043,
              "the node is not in sync, was drained, or its disk is almost full"},
    ReasonRow{no_successor, 4460, 11044,
              "the node leads, and no other may take over: they were drained or are not in sync; "
              "restart one first"},
    ReasonRow{not_permitted, 4000, 10461, "no cam authentication"},
    ReasonRow{namespace_missing, 4440, 11110, "namespace does not exist"},
    ReasonRow{namespace_exists, 4460, 11111, "a namespace with this name exists already"},
    ReasonRow{namespace_in_use, 4460, 11112, "namespace cannot be deleted"},
    ReasonRow{too_many_namespaces, 4450, 11113, "number of namespaces has reached the limit"},
    ReasonRow{key_missing, 4440, 11120, "key does not exist"},
    ReasonRow{key_exists, 4460, 11121, "a key with this id or name exists already"},
    ReasonRow{too_many_keys, 4450, 11122, "number of keys has reached the limit"},
    ReasonRow{last_operator, 4460, 11123, "no operator key would be left; confirm with force=true"},
    ReasonRow{rotation, 4460, 11140, "the cluster secrets cannot be rotated now"},
    ReasonRow{moved, 6000, 10092, "no leader, try again"},
    ReasonRow{moving, 6000, 10092, "no leader, try again"},
    ReasonRow{no_spares, 4460, 11150, "there are not enough spare nodes"},
    ReasonRow{shard_missing, 4440, 11151, "shard does not exist"},
    ReasonRow{cannot_split, 4460, 11152, "the shard cannot be split now"},
    ReasonRow{shard_unavailable, 6000, 11153, "a shard is unavailable, try again"},
    ReasonRow{cannot_remove, 4460, 11154, "the shard cannot be removed"},
    ReasonRow{removal_waits, 4460, 11155, "the shard cannot be removed yet"},
    ReasonRow{ticket_missing, 4440, 11160,
              "ticket does not exist: its results were collected, or have expired or been deleted"},
    ReasonRow{too_many_tickets, 4450, 11161, "too many tickets have uncollected results"},
};

constexpr const ReasonRow* row_of(broker::Reason reason) {
    for (const auto& row : reason_rows)
        if (row.reason == reason) return &row;
    return nullptr;
}

constexpr bool has_all_reasons() {
    for (int number = 0; number <= static_cast<int>(broker::last_reason); ++number) {
        const auto reason = static_cast<broker::Reason>(number);
        const bool by_field =
            reason == out_of_range || reason == batch_size || reason == too_many_filters;
        if (!by_field && !row_of(reason)) return false;
    }
    return true;
}
static_assert(has_all_reasons());

/// Returns which quota refuses with `reason`.
std::string_view quota_behind(broker::Reason reason) {
    return reason == queue_full               ? "stored bytes"
           : reason == too_many_queues        ? "queues"
           : reason == too_many_topics        ? "topics"
           : reason == too_many_subscriptions ? "subscriptions"
           : reason == too_many_schedules     ? "schedules"
           : reason == too_many_held          ? "delayed messages"
           : reason == throttled              ? "messages per second"
                                              : "control requests per second";
}

/// The field may be followed by the cause.
WireError range_error(const std::string& field) {
    const auto cause = field.find(": ");
    auto error = wire_error(Row::out_of_range, field.substr(0, cause));
    if (cause != std::string::npos) error.text += field.substr(cause);
    if (field == "msgAttributeName")
        error.text += ": up to 10 different names of up to 256 letters, digits, - _ and .";
    if (field == "priorities" || field == "fair")
        error.text += ": it is chosen when a queue is created, and not for a FIFO queue";
    if (field == "scheduleName") error.text += ": a letter, then up to 63 letters, digits, - or _";
    if (field == "msgAttributeValue")
        error.text +=
            ": no control characters but tabs and line breaks; for a topic none, and "
            "4096 bytes of attributes in all";
    return error;
}

}  // namespace

std::string echo(std::string_view parameter) {
    constexpr std::size_t echoed_bytes_max = 256;
    if (parameter.size() <= echoed_bytes_max) return std::string(parameter);
    auto end = echoed_bytes_max;
    const auto continues = [&] {
        return (static_cast<unsigned char>(parameter[end]) & 0xc0) == 0x80;
    };
    while (end > echoed_bytes_max - 3 && continues()) --end;  // do not cut a character in half
    return std::string(parameter.substr(0, end)) + "...";
}

WireError wire_error(Row row, std::string_view parameter) {
    const auto error = [parameter](int module, std::string_view text) {
        return with(4000, module, text, parameter);
    };
    switch (row) {
        case Row::parameter_format:
            return error(10310, "error: parameter %s key format error");
        case Row::not_repeatable:
            return error(10330, "parameter %s is NOT a repeatable parameter");
        case Row::out_of_range:
            return error(10350, "parameter %s value or length is out of range");
        case Row::wrong_type:
            return error(10360, "parameter %s error type");
        case Row::batch_size:
            return error(10370, "%s parameter batch size is out of range");
        case Row::not_consequent:
            return error(10380, "%s parameter is not consequent");
        case Row::missing:
            return error(10390, "lacked of required parameter %s");
        case Row::method:
            return error(10410, "unexpected http %s only GET or POST is supported");
        case Row::cannot_parse:
            return error(10420, "cannot parse %s, or request size is more than 1MB");
        case Row::unknown_action:
            return error(10430, "action name %s is not existed");
        case Row::empty_action:
            return error(10280, "action is not existed");
        case Row::no_tcp:
            return {6000, 10050, "server internal error: this broker has no TCP listener"};
        case Row::endpoint_format:
            return error(10500, "endpoint format error");
        case Row::endpoint_blanks:
            return {4510, 10570, "url connot contain any blank characters"};
        case Row::unknown_protocol:
            return error(10510, "undefined protocol");
        case Row::unknown_retry:
            return error(10520, "undefined notify retry stragety");
        case Row::unknown_content:
            return error(10530, "undefined notify content format");
        case Row::illegal_endpoint:
            return error(10630, "illegal endpoint");
        case Row::development:
            return error(11090, "only a broker in development does this: cmq serve --dev");
    }
    return error(10000, "invalid request parameters");
}

WireError wire_error(auth::Denial denial) {
    switch (denial) {
        case auth::Denial::failed:
            return {4100, 10030, "authentication failed"};
        case auth::Denial::stale:
            return {4100, 10030, "authentication failed", "AuthFailure.SignatureExpire"};
        case auth::Denial::unknown_id:
            return {4100, 10270, "secret id is not existed"};
        case auth::Denial::malformed_id:
            return {4000, 10450, "secret id dosen't begin with AKID"};
        case auth::Denial::disabled:
            return {4100, 10080, "secret id status error"};
    }
    return {4100, 10030, "authentication failed"};
}

WireError wire_error(const broker::Refusal& refusal) {
    if (refusal.reason == too_many_filters) {
        if (refusal.field == "msgTag") return {4000, 10720, "too many msgTag"};
        if (refusal.field == "bindingKey") return {4000, 10680, "too many bindingKey"};
        return {4000, 10490, "number of filterTag exceed limit"};
    }
    if (refusal.reason == out_of_range) return range_error(refusal.field);
    if (refusal.reason == batch_size)
        return wire_error(refusal.field == "numOfMsg" ? Row::out_of_range : Row::batch_size,
                          refusal.field);
    if (refusal.reason == not_caught_up && !refusal.field.empty())
        return with(4460, 11047,
                    "without that node there would be no majority, because these are down or not "
                    "in sync: %s; start them and wait until they are in sync, or remove them first",
                    refusal.field);
    const auto& row = *row_of(refusal.reason);
    auto text = std::string(row.text);
    if (refusal.reason == not_delayed && refusal.field == "delaySeconds")
        text = "message can be received already; only a delayed one gets another time";
    if (refusal.reason == disk_low && !refusal.field.empty())
        text += ": " + refusal.field + "; make room there";
    const bool is_other =
        refusal.field == "targetQueueName" || refusal.field == "deadLetterQueueName";
    if (is_other && (refusal.reason == queue_missing || refusal.reason == queue_name_format))
        text += ": " + refusal.field;
    if (refusal.reason == delay_out_of_range && refusal.field == "deliverTime")
        text += ": the time of delivery is more than 365 days away";
    if (refusal.reason == delay_out_of_range && refusal.field == "fifo")
        text += ": a queue in strict order takes no delayed messages";
    if (refusal.reason == delay_out_of_range && refusal.field == "retention")
        text +=
            ": messages would expire before they are delivered; shorten the delay, or raise the "
            "queue's retention (msgRetentionSeconds; cmq queue set --retention)";
    if (refusal.reason == delay_out_of_range && parse_digits(refusal.field))
        text = "msgRetentionSeconds is too short: " + refusal.field +
               (refusal.field == "1" ? " delayed message" : " delayed messages") +
               " would expire before delivery; cancel or reschedule them first";
    if (refusal.reason == body_too_large && refusal.field.starts_with("message "))
        text += ": " + refusal.field + " (cmq queue drain --allow-oversize skips this limit)";
    if (refusal.field == broker::quota_field ||
        (refusal.reason == queue_full && refusal.field.starts_with(broker::quota_field)))
        text.append(": the namespace has reached its quota of ")
            .append(quota_behind(refusal.reason))
            .append(refusal.field, broker::quota_field.size());
    const bool explains = refusal.reason == not_leader || refusal.reason == rotation ||
                          refusal.reason == watch_gap || refusal.reason == namespace_in_use ||
                          refusal.reason == too_many_keys || refusal.reason == not_permitted ||
                          refusal.reason == no_spares || refusal.reason == cannot_split ||
                          refusal.reason == shard_unavailable || refusal.reason == cannot_remove ||
                          refusal.reason == removal_waits;
    if (explains && !refusal.field.empty()) text += ": " + refusal.field;
    if (refusal.reason == dead_letters) text += ": " + refusal.field;
    return {row.code, row.module, std::move(text)};
}

std::optional<WireError> known_error(std::int64_t number) {
    if (number == 6000) return WireError{6000, 10050, "server internal error"};
    for (const auto& row : reason_rows)
        if (row.code == number || row.module == number)
            return WireError{row.code, row.module, std::string(row.text)};
    return std::nullopt;
}

tl::unexpected<WireError> refuse(Row row, std::string_view parameter) {
    return tl::unexpected(wire_error(row, parameter));
}

tl::unexpected<WireError> refuse(broker::Reason reason, std::string_view parameter) {
    return tl::unexpected(wire_error(broker::Refusal{reason, std::string(parameter)}));
}

}  // namespace cmq::protocol
