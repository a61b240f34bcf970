#include "client/calls.h"

#include <algorithm>

#include "api/limits.h"
#include "wire/form_content.h"

namespace cmq::client {
namespace {

/// `action` sends one message; several go out by its batch action.
Result<Call> putting(std::string_view action, auth::Parameters parameters,
                     std::span<const std::string> bodies, const SendOptions& options) {
    if (std::ranges::any_of(bodies, &std::string::empty))
        return fail(Code::invalid, "a message body cannot be empty");
    parameters.reserve(parameters.size() + bodies.size() + 4);  // A few options follow the bodies.
    protocol::add_content(
        parameters,
        bodies.size() == 1 ? protocol::BodyNames::single : protocol::BodyNames::numbered,
        std::vector<std::string_view>(bodies.begin(), bodies.end()),
        std::vector<protocol::AttributeView>(options.attributes.begin(), options.attributes.end()));
    add_list(parameters, "msgTag", options.tags);
    if (!options.routing_key.empty()) parameters.emplace_back("routingKey", options.routing_key);
    const auto& dedup_id = options.dedup_id;
    if (!dedup_id.empty()) parameters.emplace_back("dedupId", dedup_id);
    if (!options.group.empty()) parameters.emplace_back("msgGroup", options.group);
    if (options.priority != 0)
        parameters.emplace_back("msgPriority", std::to_string(options.priority));
    return Call{(bodies.size() == 1 ? "" : "Batch") + std::string(action), std::move(parameters),
                !dedup_id.empty()};
}

}  // namespace

auth::Parameters of_queue(std::string_view queue) { return {{"queueName", std::string(queue)}}; }
auth::Parameters of_batch(std::string_view queue, std::size_t count) {
    auto parameters = of_queue(queue);
    if (count > broker::batch.most) add_choice(parameters, "anyRange", true);
    return parameters;
}
auth::Parameters page_from(std::size_t offset, std::int64_t limit) {
    return {{"offset", std::to_string(offset)}, {"limit", std::to_string(limit)}};
}

auth::Parameters of_topic(std::string_view topic) { return {{"topicName", std::string(topic)}}; }

void add_list(auth::Parameters& parameters, const std::string& name,
              std::span<const std::string> texts) {
    parameters.reserve(parameters.size() + texts.size());
    const auto prefix = name + '.';
    for (std::size_t at = 0; at < texts.size(); ++at)
        parameters.emplace_back(prefix + std::to_string(at), texts[at]);
}

Result<Call> sending(std::string_view queue, std::span<const std::string> bodies,
                     const SendOptions& options) {
    auto parameters = of_batch(queue, bodies.size());
    if (options.at) {
        constexpr std::int64_t earliest = 1'000'000'000'000;  // the API takes less for seconds
        parameters.emplace_back("deliverTime",
                                std::to_string(std::max(milliseconds_of(*options.at), earliest)));
    } else if (options.delay.count() != 0) {
        parameters.emplace_back("delaySeconds", std::to_string(options.delay.count()));
        if (!broker::cmq_delay.holds(options.delay.count()) && bodies.size() <= broker::batch.most)
            add_choice(parameters, "anyRange", true);
    }
    if (options.in_transaction) parameters.emplace_back("transaction", "1");
    if (!options.ticket.empty()) parameters.emplace_back("ticket", options.ticket);
    add_given(parameters, "maxAttempts", options.attempts);
    add_given(parameters, "maxRedeliveries", options.redeliveries);
    add_given(parameters, "haltAfter", options.halt);
    if (options.first_job > 0)
        parameters.emplace_back("firstJob", std::to_string(options.first_job));
    for (std::size_t at = 0; at < options.lines.size(); ++at)
        parameters.emplace_back("jobLine." + std::to_string(at), std::to_string(options.lines[at]));
    return putting("SendMessage", std::move(parameters), bodies, options);
}

Result<Call> publishing(std::string_view topic, std::span<const std::string> bodies,
                        const SendOptions& options) {
    if (options.delay.count() != 0 || options.at)
        return fail(Code::invalid, "a message published to a topic cannot be delayed");
    return putting("PublishMessage", of_topic(topic), bodies, options);
}

Call receiving(std::string_view queue, std::uint32_t count) {
    auto parameters = of_batch(queue, count);
    parameters.emplace_back("numOfMsg", std::to_string(count));
    parameters.emplace_back("pollingWaitSeconds", "0");
    return {"BatchReceiveMessage", std::move(parameters), true};
}

Call hiding(std::string_view queue, std::string_view handle, std::chrono::seconds hide_for) {
    auto parameters = of_queue(queue);
    parameters.emplace_back("receiptHandle", handle);
    parameters.emplace_back("visibilityTimeout", std::to_string(hide_for.count()));
    return {"ChangeMessageVisibility", std::move(parameters)};
}

Call deleting(std::string_view queue, std::span<const std::string> handles) {
    auto parameters = of_batch(queue, handles.size());
    add_list(parameters, "receiptHandle", handles);
    return {"BatchDeleteMessage", std::move(parameters)};
}

}  // namespace cmq::client
