// Decodes actions on queues, one function for each.

#include "api/attributes.h"
#include "protocol/attributes.h"
#include "protocol/decoding.h"

namespace cmq::protocol {
namespace {

/// The broker checks the ranges, because one of them depends on the attributes of the queue.
Decoded<broker::AttributeChanges> attributes_of(const Fields& fields) {
    broker::AttributeChanges changes;
    for (const auto& row : broker::queue_numbers)
        changes.*row.change = CMQ_TRY(fields.number(row.name));
    changes.any_range = CMQ_TRY(has_any_range(fields));
    changes.dead_letters = fields.find("deadLetterQueueName");
    if (changes.dead_letters && !broker::is_queue_name(*changes.dead_letters))
        return refuse(broker::Reason::queue_name_format, "deadLetterQueueName");
    // `policy` says which of the two limits counts; SDKs send both.
    constexpr broker::Range policies{0, 1, 0};
    if (const auto policy = CMQ_TRY(within(fields, "policy", policies)))
        (*policy == 0 ? changes.max_age : changes.max_receives) = 0;
    changes = CMQ_TRY(with_texts_and_booleans(broker::queue_table, fields, std::move(changes)));
    CMQ_TRY(truth(fields, "transaction"));  // only checked here: see create_queue
    // SDKs send 0 for what is not set. Our own clients mean no_query_limit by it.
    for (const auto& [name, change] :
         {std::pair{"firstQueryInterval", &broker::AttributeChanges::query_interval},
          std::pair{"maxQueryCount", &broker::AttributeChanges::max_queries}})
        if (const auto number = CMQ_TRY(fields.number(name)); number.value_or(0) != 0)
            changes.*change = number;
    if (changes.any_range) changes.max_queries = CMQ_TRY(fields.number("maxQueryCount"));
    return changes;
}

/// `withCounts` is ours: it adds the counts of each queue or topic, and allows longer pages.
Decoded<Call> list_names(const Fields& fields, broker::Namespace space) {
    const bool with_counts = CMQ_TRY(truth(fields, "withCounts")).value_or(false);
    const auto offset = CMQ_TRY(fields.number("offset")).value_or(0);
    const auto limit = CMQ_TRY(fields.number("limit")).value_or(20);
    if (limit == 0) return refuse(Row::out_of_range, "limit");
    const broker::ListQueues list{
        fields.find("searchWord").value_or(""), static_cast<std::uint64_t>(offset),
        static_cast<std::uint64_t>(limit), fields.find("deadLetterQueueName").value_or("")};
    if (!with_counts || !list.dead_letters_to.empty())
        return call_of(space, broker::Question{list});
    return call_of(space,
                   broker::Question{broker::CountQueues{list.search, list.offset, list.limit}});
}

/// Returns the time from which RestoreMessages and PeekRestore select deletions.
Decoded<Stamp> deleted_since(const Fields& fields) {
    if (!CMQ_TRY(truth(fields, "oldest")).value_or(false))
        return time_of(fields, "deletedSinceTime");
    if (fields.find("deletedSinceTime")) return refuse(Row::out_of_range, "oldest");
    return broker::PeekRewind::oldest;
}

}  // namespace

namespace decoders {

Decoded<Call> create_queue(const Fields& fields, broker::Namespace space) {
    const auto queue = CMQ_TRY(queue_name(fields));
    if (!CMQ_TRY(may_create(fields, queue)))
        return refuse(broker::Reason::queue_name_format, "queueName");
    auto attributes = CMQ_TRY(attributes_of(fields));
    // Any queue but a FIFO queue takes transactions. One that is created for them says so at once.
    if (CMQ_TRY(truth(fields, "transaction")).value_or(false)) {
        if (attributes.fifo.value_or(broker::is_fifo_name(queue)))
            return refuse(broker::Reason::no_transactions, "");
        if (!attributes.query_interval) attributes.query_interval = broker::query_interval.usual;
    }
    return call_of(space, broker::Action{broker::CreateQueue{queue, attributes}});
}

Decoded<Call> set_queue_attributes(const Fields& fields, broker::Namespace space) {
    const auto queue = CMQ_TRY(queue_name(fields));
    auto attributes = CMQ_TRY(attributes_of(fields));
    if (CMQ_TRY(truth(fields, "deadLetterQueueNameCleared")).value_or(false)) {
        if (attributes.dead_letters) return refuse(Row::out_of_range, "deadLetterQueueNameCleared");
        attributes.dead_letters = "";
    }
    const auto check = CMQ_TRY(loss_check_of(fields));
    return call_of(space, broker::Action{broker::SetQueueAttributes{queue, attributes, check}});
}

Decoded<Call> get_queue_attributes(const Fields& fields, broker::Namespace space) {
    const auto place = CMQ_TRY(place_of(fields, space));
    CMQ_TRY(has_any_range(fields));  // only checked here: it is for the answer
    return call_of(place.space, broker::Question{broker::GetQueue{place.queue}});
}

Decoded<Call> list_consumers(const Fields& fields, broker::Namespace space) {
    const auto place = CMQ_TRY(place_of(fields, space));
    return call_of(place.space, broker::Question{broker::ListConsumers{place.queue}});
}

Decoded<Call> list_topic(const Fields& fields, broker::Namespace space) {
    return list_names(fields, broker::space_of(space, broker::Kind::topic));
}

Decoded<Call> list_queue(const Fields& fields, broker::Namespace space) {
    return list_names(fields, space);
}

Decoded<Call> unbind_dead_letter(const Fields& fields, broker::Namespace space) {
    broker::SetQueueAttributes command{CMQ_TRY(queue_name(fields)), {}};
    command.attributes.dead_letters = "";
    command.loss_check = CMQ_TRY(loss_check_of(fields));
    return call_of(space, broker::Action{command});
}

Decoded<Call> delete_queue(const Fields& fields, broker::Namespace space) {
    return call_of(space, broker::Action{broker::DeleteQueue{CMQ_TRY(queue_name(fields))}});
}

Decoded<Call> clear_queue(const Fields& fields, broker::Namespace space) {
    const bool keeps_settings = CMQ_TRY(truth(fields, "resetMessages")).value_or(false);
    const bool resets = CMQ_TRY(truth(fields, "reset")).value_or(false) || keeps_settings;
    Place place{broker::space_of(space, broker::Kind::topic), {}};
    if (resets && fields.find("topicName"))
        place.queue = CMQ_TRY(topic_name(fields));
    else
        place = CMQ_TRY(place_of(fields, space));
    const broker::ClearQueue command{place.queue, resets, keeps_settings};
    return Call{broker::Command{place.space, broker::Action{command}}, {}, resets};
}

Decoded<Call> rewind_queue(const Fields& fields, broker::Namespace space) {
    const auto place = CMQ_TRY(place_of(fields, space));
    const auto to = CMQ_TRY(time_of(fields, "startConsumeTime"));
    return call_of(place.space, broker::Action{broker::RewindQueue{place.queue, to}});
}

Decoded<Call> peek_rewind(const Fields& fields, broker::Namespace space) {
    const auto place = CMQ_TRY(place_of(fields, space));
    broker::PeekRewind question{place.queue, {}};
    const auto message = CMQ_TRY(message_id_in(fields, "startMessageId"));
    if (CMQ_TRY(truth(fields, "oldest")).value_or(false)) {
        question.to = broker::PeekRewind::oldest;
    } else if (message) {
        question.to = *message;
    } else {
        question.to = CMQ_TRY(time_of(fields, "startConsumeTime"));
    }
    return call_of(place.space, broker::Question{question});
}

Decoded<Call> restore_messages(const Fields& fields, broker::Namespace space) {
    const auto place = CMQ_TRY(place_of(fields, space));
    const auto since = CMQ_TRY(deleted_since(fields));
    return call_of(place.space, broker::Action{broker::RestoreMessages{place.queue, since}});
}

Decoded<Call> peek_restore(const Fields& fields, broker::Namespace space) {
    const auto place = CMQ_TRY(place_of(fields, space));
    const auto since = CMQ_TRY(deleted_since(fields));
    broker::PeekRestore question{place.queue, since};
    question.from = static_cast<std::uint64_t>(CMQ_TRY(fields.number("startSequence")).value_or(0));
    return call_of(place.space, broker::Question{question});
}

Decoded<Call> query_queue_route(const Fields& fields, broker::Namespace) {
    CMQ_TRY(queue_name(fields));
    return Call{RouteQuery{}, {}};
}

}  // namespace decoders
}  // namespace cmq::protocol
