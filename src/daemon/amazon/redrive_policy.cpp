#include "amazon/redrive_policy.h"

#include "api/attributes.h"
#include "broker/catalog/retry.h"

namespace cmq::amazon {
namespace {

/// Returns the name of the queue in a policy; empty: the policy is malformed.
std::string redrive_target_in(std::string_view text) {
    const auto policy =
        text.size() <= broker::sns_setting_bytes_max ? Json::parse(text, nullptr, false) : Json();
    const auto arn = policy.find("deadLetterTargetArn");
    if (arn == policy.end() || !arn->is_string()) return {};
    const auto name = name_in(arn->get_ref<const std::string&>(), "sqs").value_or("");
    return broker::is_queue_name(name) ? std::string(name) : std::string();
}

const std::string& redrive_target_of(const broker::SubscriptionView& view) {
    return view.protocol == broker::Protocol::queue ? view.attributes.redrive_queue
                                                    : view.attributes.dead_letters;
}

}  // namespace

Checked<void> set_redrive_policy(Talk& talk, std::string_view topic, std::string_view text,
                                 broker::SubscriptionChanges& changes) {
    const auto queue = talk.keep(redrive_target_in(text));
    if (queue.empty() && !text.empty())
        return refuse(errors::invalid,
                      "RedrivePolicy must be a JSON object of up to 2048 bytes, with the ARN of a "
                      "queue as deadLetterTargetArn.");
    if (broker::is_fifo_name(queue) && !broker::is_fifo_name(topic))
        return refuse(errors::invalid,
                      "RedrivePolicy: a FIFO queue can take dead letters only of a FIFO topic.");
    changes.redrive_policy = text;
    changes.redrive_queue = queue;
    return {};
}

Checked<void> check_redrive_order(std::string_view queue,
                                  const broker::SubscriptionChanges& changes) {
    const auto target = changes.redrive_queue.value_or("");
    if (target.empty() || broker::is_fifo_name(target) || !broker::is_fifo_name(queue)) return {};
    return refuse(errors::invalid,
                  "Invalid parameter: RedrivePolicy: must use a FIFO queue as DLQ for a FIFO "
                  "Subscription to a FIFO Topic. Name a queue that ends in .fifo.");
}

broker::SubscriptionChanges with_dead_letters(broker::SubscriptionChanges changes,
                                              const broker::SubscriptionAttributes& present) {
    if (!changes.redrive_queue) return changes;
    changes.dead_letters = changes.redrive_queue;
    if (!changes.redrive_queue->empty() && present.max_receives == 0)
        changes.max_receives = broker::listed_attempts(present.retry_delays);
    changes.redrive_queue = "";
    return changes;
}

std::string redrive_policy_of(const Talk& talk, const broker::SubscriptionView& view) {
    const auto& queue = redrive_target_of(view);
    if (queue.empty()) return {};
    const auto& written = view.attributes.redrive_policy;
    if (redrive_target_in(written) == queue) return written;
    return to_text(Json{{"deadLetterTargetArn", talk.arn_of("sqs", queue)}});
}

bool has_redrive_policy(const broker::SubscriptionView& view,
                        const broker::SubscriptionChanges& changes) {
    return !changes.redrive_queue || *changes.redrive_queue == redrive_target_of(view);
}

}  // namespace cmq::amazon
