// The actions of SQS on messages: send, receive, delete, change visibility, and their batches.
#include <algorithm>
#include <array>

#include "amazon/batch.h"
#include "amazon/content.h"
#include "amazon/envelope.h"
#include "api/attributes.h"
#include "base/hash.h"
#include "base/text.h"
#include "broker/codec.h"
#include "wire/form.h"

namespace cmq::amazon {
namespace {

constexpr std::size_t message_bytes_max = 1'048'576;  // and of a batch
constexpr std::int64_t receive_count_max = 10;
constexpr std::string_view message_unavailable =
    "Message does not exist or is not available for visibility timeout change";
constexpr std::string_view handle_expired = "The receipt handle has expired";

Checked<std::uint64_t> handle_in(Input input, std::string_view queue) {
    const auto receipt = CMQ_TRY(input.required("ReceiptHandle"));
    const auto handle = parse_digits(receipt.substr(0, receipt.find('-')));
    if (handle && receipt == receipt_of(queue, *handle)) return *handle;
    return refuse(errors::handle, "The input receipt handle " + quoted_text(receipt) +
                                      " is not a valid receipt handle. Is it of another queue?");
}

Checked<Texts> no_result(const broker::Outcome& outcome) {
    if (!outcome) return refuse(outcome.error());
    return Texts();
}

Checked<Work> sending(Talk& talk, std::string_view queue, Input input) {
    const bool is_fifo = broker::is_fifo_name(queue);
    auto content = CMQ_TRY(content_in(talk, input, "MessageBody", is_fifo));
    const auto delay = CMQ_TRY(input.number("DelaySeconds", 0, delay_seconds_max));
    if (is_fifo && delay > 0)
        return refuse_parameter(
            "DelaySeconds", std::to_string(*delay),
            "The request include parameter that is not valid for this queue type. In a FIFO queue "
            "DelaySeconds is an attribute of the queue, not of a message.");
    Texts sums;
    sums.reserve(4);  // The ids join them.
    if (!content.attributes.empty())
        sums.emplace_back("MD5OfMessageAttributes", md5_of(content.attributes));
    sums.emplace_back("MD5OfMessageBody", hex_md5(content.body));
    const auto system = CMQ_TRY(attributes_in(input, "MessageSystemAttributes"));
    for (const auto& [name, type, value] : system) {
        if (name != "AWSTraceHeader" || type != "String" || value.size() > trace_bytes_max)
            return refuse(
                errors::invalid,
                "The only system attribute is AWSTraceHeader, a String of up to 1024 bytes.");
        auto& notes = content.properties.attributes;  // it replaces the request's header
        std::erase_if(notes, [](const auto& one) { return one.first == trace_note; });
        notes.emplace_back(trace_note, talk.keep(value));
        sums.emplace_back("MD5OfMessageSystemAttributes", md5_of(system));
    }
    broker::Send send{queue, delay.value_or(0), content.dedup_id, {content.body}};
    const auto order = is_fifo ? content.properties.group : "";
    send.properties = std::move(content.properties);
    send.dedup_by = content.dedup_by;
    send.counted_bytes = static_cast<std::uint32_t>(content.bytes);
    send.skips_delay = !is_fifo && delay == 0;
    auto result = [all = std::move(sums),
                   is_fifo](const broker::Outcome& outcome) mutable -> Checked<Texts> {
        if (!outcome) return refuse(outcome.error());
        const auto& sent = std::get<broker::Sent>(*outcome);
        all.emplace_back("MessageId", message_id_of(sent.first, sent.salt));
        if (is_fifo) all.emplace_back("SequenceNumber", sequence_number_of(sent.first));
        return std::move(all);
    };
    return Work{std::move(send), std::move(result), order, content.bytes};
}

/// Libraries recognise this error by its text. Amazon has another code for an entry of a batch.
tl::unexpected<Failure> refuse_receipt(const Talk& talk, const std::string& receipt,
                                       std::string_view reason) {
    if (talk.input().find("Entries")) return refuse(errors::handle, std::string(reason));
    return refuse(errors::invalid, "Value " + receipt +
                                       " for parameter ReceiptHandle is invalid. Reason: " +
                                       std::string(reason) + '.');
}

/// A handle that no longer holds is an error only in a FIFO queue under --strict-aws. Even there,
/// a delete can be repeated.
Checked<Work> deleting(Talk& talk, std::string_view queue, Input input) {
    const auto handle = CMQ_TRY(handle_in(input, queue));
    if (!talk.is_strict_about(leniency("late_fifo_handle")) || !broker::is_fifo_name(queue))
        return Work{broker::DeleteMessages{queue, {handle}, true}, no_result};
    const auto result = [&talk, receipt = receipt_of(queue, handle)](
                            const broker::Outcome& outcome) -> Checked<Texts> {
        if (!outcome) return refuse(outcome.error());
        if (std::get<broker::Deleted>(*outcome).failed.empty())
            talk.remember("DeleteMessage", receipt);
        else if (!talk.is_recent("DeleteMessage", receipt))
            return refuse_receipt(talk, receipt, handle_expired);
        return Texts();
    };
    return Work{broker::DeleteMessages{queue, {handle}}, result};
}

/// Amazon counts the 12 hours from the receive. It may or may not count a fraction of a second.
Checked<void> check_total_visibility(const Talk& talk, const std::string& receipt,
                                     std::int64_t timeout) {
    const auto held = talk.age_of("ReceiveMessage", receipt).value_or(Stamp::duration{});
    if (std::chrono::floor<std::chrono::seconds>(held).count() + timeout <=
        broker::visibility_timeout.most)
        return {};
    return refuse_parameter(
        "VisibilityTimeout", std::to_string(timeout),
        "Total VisibilityTimeout for the message is beyond the limit [43200 seconds]");
}

Checked<Work> changing_visibility(Talk& talk, std::string_view queue, Input input) {
    const auto handle = CMQ_TRY(handle_in(input, queue));
    const auto timeout =
        CMQ_TRY(input.number("VisibilityTimeout", 0, broker::visibility_timeout.most));
    if (!timeout)
        return refuse(errors::missing, "The request must contain the parameter VisibilityTimeout.");
    if (timeout > 0 && talk.is_strict_about(leniency("long_visibility")))
        CMQ_TRY(check_total_visibility(talk, receipt_of(queue, handle), *timeout));
    broker::ChangeVisibility change{queue, handle, *timeout};
    if (timeout == 0) change.delay = 0;  // not the queue's retry delay
    change.needs_lease =
        talk.is_strict_about(leniency("late_fifo_handle")) && broker::is_fifo_name(queue);
    const auto result = [&talk, change](const broker::Outcome& outcome) -> Checked<Texts> {
        if (!is_refused(outcome, broker::Reason::handle_invalid)) return no_result(outcome);
        const auto receipt = receipt_of(change.queue, change.handle);
        const bool has_expired = change.needs_lease && !talk.is_recent("DeleteMessage", receipt);
        return refuse_receipt(talk, receipt, has_expired ? handle_expired : message_unavailable);
    };
    return Work{change, result};
}

using WorkOf = Checked<Work> (*)(Talk&, std::string_view queue, Input);

template <WorkOf work_of>
Next for_one(Talk& talk) {
    const auto queue = CMQ_TRY(talk.queue());
    auto work = work_of(talk, queue, talk.input());
    if (!work) return tl::unexpected(std::move(work).error());
    if (work->bytes > message_bytes_max)
        return refuse({broker::Reason::body_too_large, std::to_string(message_bytes_max)});
    return finish_with(talk, *std::move(work));
}

template <WorkOf work_of>
Next for_batch(Talk& talk) {
    const auto queue = CMQ_TRY(talk.queue());
    return finish_batch(talk, "Entries", message_bytes_max,
                        [&](Input entry) { return work_of(talk, queue, entry); });
}

void write_messages(Output& out, const Talk& talk, std::string_view queue, const Wanted& wanted,
                    const broker::Answer& answer) {
    const auto& deliveries = std::get<broker::Received>(*answer.outcome).deliveries;
    const auto write = [&](std::size_t at) {
        const auto& body = answer.bodies[at];
        const auto properties =
            broker::decode_properties(body.properties).value_or(broker::Properties{});
        out.message(message_of(talk.scope, queue, deliveries[at], body.text, properties, wanted));
    };
    out.list("Messages", deliveries.size(), std::cref(write));
}

Next receive_message(Talk& talk) {
    const auto input = talk.input();
    broker::Receive receive{CMQ_TRY(talk.queue())};
    receive.sqs_rules = true;
    receive.count = static_cast<std::uint32_t>(
        CMQ_TRY(input.number("MaxNumberOfMessages", 1, receive_count_max)).value_or(1));
    if (const auto timeout =
            CMQ_TRY(input.number("VisibilityTimeout", 0, broker::visibility_timeout.most)))
        receive.visibility_timeout = *timeout == 0 ? broker::unhidden : *timeout;
    if (broker::is_fifo_name(receive.queue))
        if (const auto id = CMQ_TRY(token_in(input, "ReceiveRequestAttemptId")))
            receive.attempt = xxh3(*id) | 1;
    Wanted wanted;
    wanted.own = CMQ_TRY(input.texts("MessageAttributeNames"));
    for (const auto* list : {"AttributeNames", "MessageSystemAttributeNames"})
        for (const auto name : CMQ_TRY(input.texts(list))) wanted.system.push_back(name);
    if (wanted.own.size() + wanted.system.size() > protocol::parameters_max)
        return refuse(errors::invalid, "A receive may name 1000 attributes.");
    Step step;
    if (const auto wait = CMQ_TRY(input.number("WaitTimeSeconds", 0, wait_seconds_max)))
        step.wait.emplace(*wait);
    step.calls.emplace_back(broker::Command{talk.space, receive});
    step.then = [&talk, queue = receive.queue,
                 names = std::move(wanted)](const Answers& answers) -> Next {
        const auto& outcome = answers[0].outcome;
        if (is_refused(outcome, broker::Reason::no_message)) return finish(Json::object());
        if (!outcome) return refuse(outcome.error());
        if (talk.strict)
            for (const auto& delivery : std::get<broker::Received>(*outcome).deliveries)
                talk.remember("ReceiveMessage", receipt_of(queue, delivery.handle.value));
        return finish_writing(
            [&](Output& out) { write_messages(out, talk, queue, names, answers[0]); });
    };
    return step;
}

}  // namespace

std::span<const Action> message_actions() {
    static constexpr std::array all{
        Action{"SendMessage", for_one<sending>, "SendMessage"},
        Action{"SendMessageBatch", for_batch<sending>, "BatchSendMessage"},
        Action{"ReceiveMessage", receive_message, "ReceiveMessage"},
        Action{"DeleteMessage", for_one<deleting>, "DeleteMessage"},
        Action{"DeleteMessageBatch", for_batch<deleting>, "BatchDeleteMessage"},
        Action{"ChangeMessageVisibility", for_one<changing_visibility>, "ChangeMessageVisibility"},
        Action{"ChangeMessageVisibilityBatch", for_batch<changing_visibility>,
               "ChangeMessageVisibility"},
    };
    return all;
}

}  // namespace cmq::amazon
