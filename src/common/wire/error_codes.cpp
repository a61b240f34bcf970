#include "wire/error_codes.h"

#include "api/cluster.h"
#include "api/limits.h"
#include "api/quotas.h"
#include "base/text.h"

namespace cmq::protocol {
namespace {

using enum broker::Reason;

WireError with(api::ErrorId id, std::string_view parameter = {}) {
    const auto& row = api::error_row(id);
    WireError error{row.code, row.number, std::string(row.text)};
    if (const auto at = error.text.find("%s"); at != std::string::npos)
        error.text.replace(at, 2, echo(parameter));
    return error;
}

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

WireError wire_error(Row row, std::string_view parameter) { return with(row, parameter); }

WireError wire_error(auth::Denial denial) {
    if (denial == auth::Denial::unknown_id) return with(key_refused);
    if (denial == auth::Denial::malformed_id) return with(Row::malformed_id);
    if (denial == auth::Denial::disabled) return with(Row::key_disabled);
    auto error = with(Row::bad_signature);
    if (denial == auth::Denial::stale) error.name = "AuthFailure.SignatureExpire";
    return error;
}

WireError wire_error(const broker::Refusal& refusal) {
    if (refusal.reason == too_many_filters) {
        if (refusal.field == "msgTag") return with(Row::too_many_tags);
        if (refusal.field == "bindingKey") return with(Row::too_many_bindings);
        return with(Row::too_many_filter_tags);
    }
    if (refusal.reason == out_of_range) return range_error(refusal.field);
    if (refusal.reason == batch_size)
        return wire_error(refusal.field == "numOfMsg" ? Row::out_of_range : Row::batch_size,
                          refusal.field);
    if (refusal.reason == not_caught_up && !refusal.field.empty())
        return with(Row::no_majority, refusal.field);
    const auto& row = api::error_row(refusal.reason);
    auto text = std::string(row.text);
    if (refusal.reason == not_delayed && refusal.field == "delaySeconds")
        text = "message can be received already; only a delayed one gets another time";
    if (refusal.reason == disk_low && refusal.field.starts_with(broker::files_missing_note))
        text = refusal.field;
    else if (refusal.reason == disk_low && !refusal.field.empty())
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
    if (refusal.reason == queue_full && refusal.field.starts_with(broker::backlog_field))
        text += ": " + refusal.field +
                " is full; let its subscriber catch up, or move its messages: cmq queue drain " +
                refusal.field.substr(broker::backlog_field.size()) + " QUEUE";
    const bool explains = refusal.reason == not_leader || refusal.reason == rotation ||
                          refusal.reason == watch_gap || refusal.reason == namespace_in_use ||
                          refusal.reason == too_many_keys || refusal.reason == not_permitted ||
                          refusal.reason == no_spares || refusal.reason == cannot_split ||
                          refusal.reason == shard_unavailable || refusal.reason == cannot_remove ||
                          refusal.reason == removal_waits || refusal.reason == ticket_conflict ||
                          refusal.reason == cannot_edit;
    if (explains && !refusal.field.empty()) text += ": " + refusal.field;
    if (refusal.reason == would_drop) text = "the change would drop " + refusal.field;
    if (refusal.reason == dead_letters) text += ": " + refusal.field;
    return {row.code, row.number, std::move(text)};
}

std::optional<WireError> known_error(std::int64_t number) {
    if (number == 6000) return with(Row::internal);
    for (const auto& row : api::error_table())
        if (row.id.is_reason && (row.code == number || row.number == number)) return with(row.id);
    return std::nullopt;
}

tl::unexpected<WireError> refuse(Row row, std::string_view parameter) {
    return tl::unexpected(wire_error(row, parameter));
}

tl::unexpected<WireError> refuse(broker::Reason reason, std::string_view parameter) {
    return tl::unexpected(wire_error(broker::Refusal{reason, std::string(parameter)}));
}

}  // namespace cmq::protocol
