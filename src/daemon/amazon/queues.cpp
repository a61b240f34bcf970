// The actions of SQS on queues: create, find, list, attributes, tags, purge, delete.
#include <algorithm>
#include <array>
#include <set>

#include "amazon/content.h"
#include "amazon/kept.h"
#include "api/attributes.h"
#include "base/text.h"

namespace cmq::amazon {
namespace {

using broker::AttributeChanges;
using broker::Attributes;
using broker::QueueView;

/// An attribute that is one of ours under another name.
struct NumberAttribute {
    std::string_view name;
    std::int64_t least, most;
    std::optional<std::int64_t> AttributeChanges::*change;
    std::int64_t Attributes::*value;
};
constexpr std::array number_attributes{
    NumberAttribute{"DelaySeconds", 0, delay_seconds_max, &AttributeChanges::delay,
                    &Attributes::delay},
    NumberAttribute{"MaximumMessageSize", broker::max_message_bytes.least,
                    broker::max_message_bytes.most, &AttributeChanges::max_message_bytes,
                    &Attributes::max_message_bytes},
    NumberAttribute{"MessageRetentionPeriod", 60, 1'209'600, &AttributeChanges::retention,
                    &Attributes::retention},
    NumberAttribute{"ReceiveMessageWaitTimeSeconds", 0, wait_seconds_max,
                    &AttributeChanges::polling_wait, &Attributes::polling_wait},
    NumberAttribute{"VisibilityTimeout", 0, broker::visibility_timeout.most,
                    &AttributeChanges::visibility_timeout, &Attributes::visibility_timeout},
};
/// Attributes that a client may ask for even if the queue does not have them.
constexpr std::array<std::string_view, 9> optional_attributes{"FifoQueue",
                                                              "ContentBasedDeduplication",
                                                              "DeduplicationScope",
                                                              "FifoThroughputLimit",
                                                              "Policy",
                                                              "RedrivePolicy",
                                                              "RedriveAllowPolicy",
                                                              "KmsMasterKeyId",
                                                              "KmsDataKeyReusePeriodSeconds"};
constexpr std::int64_t page_max = 1'000;
constexpr std::size_t allowed_sources_max = 10;

Checked<std::int64_t> number_in(std::string_view name, std::string_view value, std::int64_t least,
                                std::int64_t most) {
    const FlatJson one(Json{{name, value}});
    const auto number = Input(one).number(name, least, most);
    if (!number) return refuse(errors::attribute_value, number.error().message);
    return **number;
}

/// Returns whether it is the second.
Checked<bool> choice_in(std::string_view name, std::string_view value, const std::string& first,
                        const std::string& second) {
    if (value == first || value == second) return value == second;
    return refuse(errors::attribute_value,
                  std::string(name) + " must be " + first + " or " + second + '.');
}

tl::unexpected<Failure> unknown_attribute(std::string_view name) {
    if (name == "DeduplicationScope" || name == "FifoThroughputLimit")
        return refuse(errors::attribute_name, "You can specify the " + std::string(name) +
                                                  " only when FifoQueue is set to true.");
    return refuse(errors::attribute_name, "Unknown Attribute " + protocol::echo(name) + '.');
}

/// Returns the ARN of the dead-letter queue; empty: there is none.
Checked<std::string> set_redrive_policy(Talk& talk, std::string_view queue, std::string_view value,
                                        AttributeChanges& changes) {
    changes.dead_letters = "";
    if (value.empty()) return std::string();
    const auto policy = object_in("RedrivePolicy", value);
    if (!policy) return refuse(errors::invalid, policy.error().message);
    if (policy->empty()) return std::string();
    const FlatJson members(*policy);
    const auto arn = CMQ_TRY(Input(members).text("deadLetterTargetArn"));
    const auto target = name_in(arn.value_or(""), "sqs");
    changes.max_receives = CMQ_TRY(Input(members).number(
        "maxReceiveCount", broker::max_receives.least, broker::max_receives.most));
    if (!target || !broker::is_queue_name(*target) || !changes.max_receives)
        return refuse(
            errors::invalid,
            "RedrivePolicy needs maxReceiveCount, and the ARN of a queue as deadLetterTargetArn.");
    if (broker::is_fifo_name(*target) != broker::is_fifo_name(queue))
        return refuse(errors::invalid,
                      "Dead-letter queue must be same type of queue as the source. Both are FIFO "
                      "queues, or neither.");
    changes.dead_letters = talk.keep(std::string(*target));
    return std::string(*arn);
}

/// Returns whether the RedriveAllowPolicy `value` lets `source` send its dead letters.
Checked<bool> allows(std::string_view value, std::string_view source) {
    if (value.empty()) return true;
    const FlatJson policy(CMQ_TRY(object_in("RedriveAllowPolicy", value)));
    const auto permission = CMQ_TRY(Input(policy).text("redrivePermission"));
    const auto arns = CMQ_TRY(Input(policy).texts("sourceQueueArns"));
    if (arns.empty() && (permission == "allowAll" || permission == "denyAll"))
        return permission == "allowAll";
    if (permission != "byQueue" || arns.empty() || arns.size() > allowed_sources_max)
        return refuse(errors::invalid,
                      "RedriveAllowPolicy needs the redrivePermission allowAll, denyAll, or "
                      "byQueue with 1 to 10 sourceQueueArns.");
    return std::ranges::any_of(arns, [source](auto arn) { return name_in(arn, "sqs") == source; });
}

/// Checks an attribute that is kept as a label.
Checked<void> check_kept(const Talk& talk, std::string_view queue, std::string_view name,
                         std::string_view value) {
    if (name == "Policy") {
        if (!value.empty()) CMQ_TRY(object_in(name, value));
    } else if (name == "RedriveAllowPolicy") {
        CMQ_TRY(allows(value, queue));
    } else if (name == "KmsMasterKeyId") {
        CMQ_TRY(check_encryption(talk, name, value));
    } else if (name == "SqsManagedSseEnabled") {
        CMQ_TRY(choice_in(name, value, "true", "false"));
        CMQ_TRY(check_encryption(talk, name, value));
    } else if (name == "KmsDataKeyReusePeriodSeconds") {
        CMQ_TRY(number_in(name, value, 60, 86'400));
    } else if (name == "FifoThroughputLimit" && broker::is_fifo_name(queue)) {
        CMQ_TRY(choice_in(name, value, "perQueue", "perMessageGroupId"));
    } else {
        return unknown_attribute(name);
    }
    return {};
}

/// A queue has one kind of encryption, so asking for one turns the other off.
Checked<void> choose_encryption(Talk& talk, AttributeChanges& changes) {
    std::optional<std::string_view> key, managed;
    for (const auto& [name, value] : CMQ_TRY(talk.input().map_of_texts("Attributes"))) {
        if (name == "KmsMasterKeyId") key = value;
        if (name == "SqsManagedSseEnabled") managed = value;
    }
    const bool has_key = key && !key->empty();
    if (has_key && managed == "true")
        return refuse(errors::attribute_name,
                      "You can use one type of server-side encryption (SSE) at one time. You can "
                      "either enable KMS SSE or SQS SSE.");
    if (has_key && !managed) keep_attribute(talk, changes, "SqsManagedSseEnabled", "false");
    if (managed == "true" && !key) keep_attribute(talk, changes, "KmsMasterKeyId", "");
    return {};
}

Checked<void> add_change(Talk& talk, std::string_view queue, std::string_view name,
                         std::string_view value, AttributeChanges& changes) {
    const bool is_fifo = broker::is_fifo_name(queue);
    const auto number = std::ranges::find(number_attributes, name, &NumberAttribute::name);
    if (number != number_attributes.end()) {
        changes.*number->change = CMQ_TRY(number_in(name, value, number->least, number->most));
    } else if (name == "RedrivePolicy") {
        const auto arn = CMQ_TRY(set_redrive_policy(talk, queue, value, changes));
        keep_target_arn(talk, changes, arn);
    } else if (name == "FifoQueue") {
        changes.fifo = CMQ_TRY(truth_in(name, value));
        if (!is_fifo && changes.fifo == false) return unknown_attribute(name);
    } else if (name == "ContentBasedDeduplication" && is_fifo) {
        changes.dedup_by_content = CMQ_TRY(truth_in(name, value));
    } else if (name == "DeduplicationScope" && is_fifo) {
        changes.dedup_by_group = CMQ_TRY(choice_in(name, value, "queue", "messageGroup"));
    } else {
        CMQ_TRY(check_kept(talk, queue, name, value));
        keep_attribute(talk, changes, name, value);
    }
    return {};
}

Checked<AttributeChanges> changes_in(Talk& talk, std::string_view queue) {
    AttributeChanges changes{.sqs_ranges = true};
    CMQ_TRY(choose_encryption(talk, changes));
    for (const auto& [name, value] : CMQ_TRY(talk.input().map_of_texts("Attributes"))) {
        const auto added = add_change(talk, queue, name, value, changes);
        if (added) continue;
        auto failure = added.error();
        if (failure.is(errors::invalid)) return refuse_parameter(name, value, failure.message);
        if (failure.is(errors::attribute_value))
            failure.message.insert(0,
                                   "Invalid value for the parameter " + std::string(name) + ". ");
        return tl::unexpected(std::move(failure));
    }
    return changes;
}

/// The attributes that can be set. A number beyond the range of SQS is shown as its maximum.
Json settings_of(const Talk& talk, std::string_view queue, const Attributes& attributes) {
    auto all = labels_of(attributes, attribute_label);
    all.emplace("SqsManagedSseEnabled", "false");
    if (all.contains("KmsMasterKeyId"))
        all.emplace("KmsDataKeyReusePeriodSeconds", usual_key_reuse_seconds);
    for (const auto& number : number_attributes)
        all[std::string(number.name)] =
            std::to_string(std::min(attributes.*number.value, number.most));
    all["MaximumMessageSize"] = std::to_string(broker::sqs_message_bytes_max(attributes));
    if (attributes.max_receives > 0)
        all["RedrivePolicy"] =
            to_text({{"deadLetterTargetArn", talk.arn_of("sqs", attributes.dead_letters)},
                     {"maxReceiveCount", attributes.max_receives}});
    if (!broker::is_fifo_name(queue)) return all;
    all["FifoQueue"] = "true";
    all["ContentBasedDeduplication"] = attributes.dedup_by_content ? "true" : "false";
    all["DeduplicationScope"] = attributes.dedup_by_group ? "messageGroup" : "queue";
    all.emplace("FifoThroughputLimit", "perQueue");
    return all;
}

Step ask_for_queue(const Talk& talk, std::string_view queue,
                   std::function<Next(const QueueView&)> then) {
    return ask<QueueView>(broker::Query{talk.space, broker::GetQueue{queue}}, std::move(then));
}

/// Takes `step` if the dead-letter queue in `changes` allows it, or there is none.
Next if_allowed(const Talk& talk, std::string_view queue, const AttributeChanges& changes,
                Step step) {
    const auto target = changes.dead_letters.value_or("");
    if (target.empty()) return step;
    std::string_view policy;
    for (const auto& [name, value] : CMQ_TRY(talk.input().map_of_texts("Attributes")))
        if (name == "RedrivePolicy") policy = value;
    return ask<QueueView>(
        broker::Query{talk.space, broker::GetQueue{target}},
        refuse_parameter(
            "RedrivePolicy", policy,
            "Dead letter target does not exist. Create " + quoted_text(target) + " first.")
            .value(),
        [=](const QueueView& view) -> Next {
            const auto kept = labels_of(view.attributes, attribute_label);
            if (CMQ_TRY(allows(kept.value("RedriveAllowPolicy", ""), queue))) return step;
            return refuse_parameter(
                "RedrivePolicy", policy,
                "The RedriveAllowPolicy of " + quoted_text(target) + " does not allow this queue.");
        });
}

/// To create a queue that exists is no error, unless an attribute that is given differs. SQS cannot
/// name the retention `forever`, so any retention counts as equal to that.
Step compare_queue(const Talk& talk, std::string_view queue, const AttributeChanges& given) {
    return ask<QueueView>(
        broker::Query{talk.space, broker::GetQueue{queue}},
        {&errors::name_taken, "There is a queue whose name differs only in case."},
        [&talk, queue, given](const QueueView& view) -> Next {
            const auto& present = view.attributes;
            auto compared = given;
            if (present.retention == broker::forever) compared.retention.reset();
            const auto wanted = broker::changed(present, compared);
            if (!wanted)
                return refuse(errors::name_taken,
                              "A queue already exists with the same name and a different value for "
                              "attributes. Use SetQueueAttributes to change them.");
            const auto difference = first_difference(settings_of(talk, queue, present),
                                                     settings_of(talk, queue, *wanted));
            if (!difference) return finish({{"QueueUrl", talk.url_of(queue)}});
            return refuse(
                errors::name_taken,
                "A queue already exists with the same name and a different value for attribute " +
                    *difference + ". Use SetQueueAttributes to change it.");
        });
}

Next create_queue(Talk& talk) {
    const auto queue = CMQ_TRY(talk.input().text("QueueName")).value_or("");
    if (!broker::is_queue_name(queue))
        return refuse(errors::invalid,
                      "Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 "
                      "in length. A QueueName may also end in .fifo.");
    auto given = CMQ_TRY(changes_in(talk, queue));
    if (std::exchange(given.fifo, {}).value_or(false) != broker::is_fifo_name(queue))
        return refuse(
            errors::invalid,
            "A FIFO queue needs both the attribute FifoQueue and a name that ends in .fifo.");
    broker::CreateQueue create{queue, given};
    create.attributes.max_message_bytes =
        given.max_message_bytes.value_or(broker::max_message_bytes.most);
    // In development, this lets people look at what a faulty consumer has deleted.
    if (talk.options->keeps_history && talk.options->keeps_history())
        create.attributes.rewind_auto = true;
    for (const auto* name : {"tags", "Tags"}) {
        const auto tags = CMQ_TRY(talk.input().map_of_texts(name));
        CMQ_TRY(add_tags(talk, create.attributes, tags, {}));
        if (!tags.empty()) break;
    }
    CMQ_TRY(talk.permits(create));
    const auto created = [&talk, queue, given](const broker::Outcome& outcome) -> Next {
        if (is_refused(outcome, broker::Reason::queue_exists))
            return compare_queue(talk, queue, given);
        if (!outcome) return refuse(outcome.error());
        return finish({{"QueueUrl", talk.url_of(queue)}});
    };
    auto creating =
        if_allowed(talk, queue, given, attempt(broker::Command{talk.space, create}, created));
    if (!talk.is_strict_about(leniency("early_create")) || !talk.is_recent("DeleteQueue", queue))
        return creating;
    // Another API may have created it again.
    return ask<QueueView>(broker::Query{talk.space, broker::GetQueue{queue}},
                          {&errors::deleted_recently,
                           "You must wait 60 seconds after deleting a queue before you can create "
                           "another with the same name. To skip the wait: cmq clock advance 60s"},
                          [creating](const QueueView&) { return creating; });
}

Next get_queue_url(Talk& talk) {
    const auto queue = CMQ_TRY(talk.input().required("QueueName"));
    if (!broker::is_queue_name(queue)) return refuse({broker::Reason::queue_missing, {}});
    return finish_with(broker::Query{talk.space, broker::GetQueue{queue}},
                       {{"QueueUrl", talk.url_of(queue)}});
}

/// Returns a page of the URLs of `names`. SQS gives a token for the next only if MaxResults is
/// given.
Next list_urls(const Talk& talk, std::vector<std::string> names, const char* list) {
    const auto size = CMQ_TRY(talk.input().number("MaxResults", 1, page_max));
    const auto token = CMQ_TRY(talk.input().text("NextToken")).value_or("");
    const auto next =
        CMQ_TRY(cut_page(names, token, static_cast<std::size_t>(size.value_or(page_max))));
    Json result{{list, Json::array()}};
    for (const auto& name : names) result[list].push_back(talk.url_of(name));
    if (size && !next.empty()) result["NextToken"] = next;
    return finish(std::move(result));
}

Next list_queues(Talk& talk) {
    const auto prefix = CMQ_TRY(talk.input().text("QueueNamePrefix")).value_or("");
    const auto size = CMQ_TRY(talk.input().number("MaxResults", 1, page_max)).value_or(page_max);
    const auto token = CMQ_TRY(talk.input().text("NextToken")).value_or("");
    const auto first = talk.keep(CMQ_TRY(first_name_of(token)));
    const broker::ListNames page{prefix, first, static_cast<std::uint64_t>(size) + 1};
    return ask_for_names(talk.space, page, [&talk](std::vector<std::string> names) {
        auto step = list_urls(talk, std::move(names), "QueueUrls");
        if (step && step->result->at("QueueUrls").empty()) step->result->erase("QueueUrls");
        return step;
    });
}

Next list_dead_letter_source_queues(Talk& talk) {
    const auto queue = CMQ_TRY(talk.queue());
    return ask_for_queue(talk, queue, [&talk](const QueueView& view) {
        std::vector<std::string> names;
        for (const auto& [id, name] : view.sources)
            if (!broker::subscription_in(name)) names.push_back(name);
        std::ranges::sort(names);
        return list_urls(talk, std::move(names), "queueUrls");
    });
}

Next get_queue_attributes(Talk& talk) {
    const auto queue = CMQ_TRY(talk.queue());
    const auto names = CMQ_TRY(talk.input().texts("AttributeNames"));
    return ask_for_queue(talk, queue, [&talk, names](const QueueView& view) -> Next {
        auto all = settings_of(talk, view.name, view.attributes);
        show_target_arn(view.attributes, all);
        all["QueueArn"] = talk.arn_of("sqs", view.name);
        all["ApproximateNumberOfMessages"] = std::to_string(view.ready);
        all["ApproximateNumberOfMessagesNotVisible"] = std::to_string(view.in_flight);
        all["ApproximateNumberOfMessagesDelayed"] = std::to_string(view.delayed);
        all["CreatedTimestamp"] = std::to_string(milliseconds_of(view.created) / 1'000);
        all["LastModifiedTimestamp"] = std::to_string(milliseconds_of(view.modified) / 1'000);
        auto result = Json::object();
        for (const auto name : std::set(names.begin(), names.end()))
            if (name == "All") {
                result["Attributes"] = all;
            } else if (const auto value = all.find(name); value != all.end() && !value->is_null()) {
                result["Attributes"][std::string(name)] = *value;
            } else if (std::ranges::count(optional_attributes, name) == 0) {
                return unknown_attribute(name);
            }
        return finish(std::move(result));
    });
}

Next set_queue_attributes(Talk& talk) {
    const auto queue = CMQ_TRY(talk.queue());
    if (!talk.input().find("Attributes"))
        return refuse(errors::missing, "The request must contain the parameter Attributes.");
    auto changes = CMQ_TRY(changes_in(talk, queue));
    const auto fifo = std::exchange(changes.fifo, {});
    if (fifo.has_value() && !broker::is_fifo_name(queue)) return unknown_attribute("FifoQueue");
    if (fifo == false)
        return refuse(errors::attribute_value,
                      "Invalid value for the parameter FifoQueue. Reason: Modifying queue type is "
                      "not supported.");
    CMQ_TRY(talk.permits(broker::SetQueueAttributes{queue, changes}));
    return ask_for_queue(
        talk, queue, [&talk, queue, changes](const QueueView& view) mutable -> Next {
            // A named rewind period must not exceed the retention. An automatic one follows it.
            const auto& present = view.attributes;
            if (changes.retention && !present.rewind_auto && present.rewind > *changes.retention)
                changes.rewind = changes.retention;
            return if_allowed(talk, queue, changes,
                              finish_with(broker::Command{
                                  talk.space, broker::SetQueueAttributes{queue, changes}}));
        });
}

/// Returns the command that leaves a queue or subscription without a dead-letter queue.
broker::Action without_dead_letters(std::string_view source) {
    const auto subscription = broker::subscription_in(source);
    if (!subscription) return broker::SetQueueAttributes{source, {.dead_letters = ""}};
    broker::SetSubscription set{subscription->topic, subscription->name};
    set.attributes.dead_letters = "";
    return set;
}

/// Returns the question that shows by which rules `source` has its dead-letter queue.
broker::Query query_for_source(const Talk& talk, std::string_view source) {
    if (const auto subscription = broker::subscription_in(source))
        return {talk.space, broker::GetSubscription{subscription->topic, subscription->name}};
    return {talk.space, broker::GetQueue{source}};
}

/// Takes the dead-letter queue from the sources whose link cannot outlive it, and goes on with
/// `last`. `answers` has the view of each source.
Next unlink_sources(Talk& talk, const Answers& answers, const Step& last) {
    std::vector<Call> calls;
    for (const auto& answer : answers) {
        if (is_refused(answer.outcome, broker::Reason::queue_missing) ||
            is_refused(answer.outcome, broker::Reason::topic_missing) ||
            is_refused(answer.outcome, broker::Reason::subscription_missing))
            continue;
        if (!answer.outcome) return refuse(answer.outcome.error());
        const auto* subscription = std::get_if<broker::SubscriptionView>(&*answer.outcome);
        if (subscription && subscription->attributes.sns_rules) continue;
        const auto& source =
            subscription ? subscription->queue : std::get<QueueView>(*answer.outcome);
        if (source.attributes.sqs_redrive) continue;
        const auto unlink = without_dead_letters(talk.keep(source.name));
        CMQ_TRY(talk.permits(unlink));
        calls.emplace_back(broker::Command{talk.space, unlink});
    }
    return after_removing(std::move(calls), last);
}

/// Makes the last call of an action, and remembers `event` if it succeeds.
Step finish_remembering(const Talk& talk, std::string_view event, const broker::Action& command) {
    return attempt(broker::Command{talk.space, command},
                   [&talk, event](const broker::Outcome& outcome) -> Next {
                       if (!outcome) return refuse(outcome.error());
                       const auto queue = CMQ_TRY(talk.queue());
                       talk.remember(event, queue);
                       return finish();
                   });
}

/// Ours refuses while others send their dead letters there by the rules of another API. Those lose
/// their dead-letter queue.
Next delete_queue(Talk& talk) {
    const auto queue = CMQ_TRY(talk.queue());
    CMQ_TRY(talk.permits(broker::DeleteQueue{queue}));
    return ask_for_queue(talk, queue, [&talk, queue](const QueueView& view) -> Next {
        auto last = finish_remembering(talk, "DeleteQueue", broker::DeleteQueue{queue});
        if (view.sources.empty()) return last;
        Step step;
        for (const auto& [id, source] : view.sources)
            step.calls.emplace_back(query_for_source(talk, talk.keep(source)));
        step.then = [&talk, last](const Answers& answers) {
            return unlink_sources(talk, answers, last);
        };
        return step;
    });
}

Next purge_queue(Talk& talk) {
    const auto queue = CMQ_TRY(talk.queue());
    if (!talk.is_strict_about(leniency("early_purge")) || !talk.is_recent("PurgeQueue", queue))
        return finish_remembering(talk, "PurgeQueue", broker::ClearQueue{queue});
    CMQ_TRY(talk.permits(broker::ClearQueue{queue}));
    return ask_for_queue(talk, queue, [](const QueueView& view) -> Next {
        return refuse(errors::purged_recently,
                      "Only one PurgeQueue operation on " + view.name +
                          " is allowed every 60 seconds. To skip the wait: cmq clock advance 60s");
    });
}

Next tag_queue(Talk& talk) {
    const auto queue = CMQ_TRY(talk.queue());
    const auto tags = CMQ_TRY(talk.input().map_of_texts("Tags"));
    if (tags.empty())
        return refuse(errors::missing, "The request must contain the parameter Tags.");
    CMQ_TRY(talk.permits(broker::SetQueueAttributes{queue, {}}));
    return ask_for_queue(talk, queue, [&talk, queue, tags](const QueueView& view) -> Next {
        broker::SetQueueAttributes set{queue, {}};
        CMQ_TRY(add_tags(talk, set.attributes, tags, labels_of(view.attributes, tag_label)));
        return finish_with(broker::Command{talk.space, set});
    });
}

Next untag_queue(Talk& talk) {
    const auto queue = CMQ_TRY(talk.queue());
    const auto changes = CMQ_TRY(without_tags(talk));
    return finish_with(broker::Command{talk.space, broker::SetQueueAttributes{queue, changes}});
}

Next list_queue_tags(Talk& talk) {
    const auto queue = CMQ_TRY(talk.queue());
    return ask_for_queue(talk, queue, [](const QueueView& view) -> Next {
        const auto tags = labels_of(view.attributes, tag_label);
        return finish(tags.empty() ? tags : Json{{"Tags", tags}});
    });
}

}  // namespace

std::span<const Action> queue_actions() {
    static constexpr std::array all{
        Action{"CreateQueue", create_queue, "CreateQueue"},
        Action{"GetQueueUrl", get_queue_url, "GetQueueAttributes"},
        Action{"ListQueues", list_queues, "ListQueue"},
        Action{"ListDeadLetterSourceQueues", list_dead_letter_source_queues, "ListQueue"},
        Action{"GetQueueAttributes", get_queue_attributes, "GetQueueAttributes"},
        Action{"SetQueueAttributes", set_queue_attributes, "SetQueueAttributes"},
        Action{"DeleteQueue", delete_queue, "DeleteQueue"},
        Action{"PurgeQueue", purge_queue, "ClearQueue"},
        Action{"TagQueue", tag_queue, "SetQueueAttributes"},
        Action{"UntagQueue", untag_queue, "SetQueueAttributes"},
        Action{"ListQueueTags", list_queue_tags, "GetQueueAttributes"},
        Action{"AddPermission", add_permission, "SetQueueAttributes"},
        Action{"RemovePermission", remove_permission, "SetQueueAttributes"},
    };
    return all;
}

}  // namespace cmq::amazon
