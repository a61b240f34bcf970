// Commands on topics and subscriptions, and what is due for subscriptions.
#include <algorithm>
#include <chrono>
#include <utility>

#include "api/activity.h"
#include "api/limits.h"
#include "api/webhook.h"
#include "base/text.h"
#include "broker/apply/apply_outboxes.h"
#include "broker/apply/caller_rights.h"
#include "broker/apply/core.h"
#include "broker/apply/loss_check.h"
#include "broker/apply/steering.h"
#include "broker/catalog/confirmation.h"
#include "broker/catalog/link_rules.h"
#include "broker/sealed.h"

namespace cmq::broker {
namespace {

using std::chrono::seconds;
using Texts = std::vector<std::string_view>;

constexpr seconds renewal_pause{10};  // between two renewals that are stored
/// s; more than it takes to push a whole batch, even if every push times out.
constexpr std::int64_t push_timeout = 600;

std::vector<std::string> copies_of(const Texts& texts) { return {texts.begin(), texts.end()}; }

std::string name_of(const Queue& topic, std::string_view subscription) {
    return topic.name + '.' + std::string(subscription);
}

/// Nothing: the filter is valid for this type of topic. One that chooses by tags ignores bindings.
std::optional<Refusal> check(const Filter& filter, FilterType type) {
    if (!filter.policy.empty())
        if (const auto policy =
                Policy::parse(filter.policy, filter.policy_of_body, syntax_of(filter));
            !policy)
            return Refusal{Reason::out_of_range, "filterPolicy: " + policy.error().message};
    if (filter.tags.size() > filters_max) return Refusal{Reason::too_many_filters, "filterTag"};
    if (!std::ranges::all_of(filter.tags, is_tag))
        return Refusal{Reason::out_of_range, "filterTag"};
    if (type == FilterType::tags) return std::nullopt;
    if (filter.bindings.size() > filters_max)
        return Refusal{Reason::too_many_filters, "bindingKey"};
    for (const auto& binding : filter.bindings) {
        if (binding.empty() || binding.size() > routing_key_bytes_max)
            return Refusal{Reason::out_of_range, "bindingKey"};
        if (std::ranges::count(binding, '.') > routing_key_dots_max)
            return Refusal{Reason::too_many_words, "bindingKey"};
    }
    if (filter.bindings.empty()) return Refusal{Reason::no_binding, "bindingKey"};
    return std::nullopt;
}

Filter changed_filter(const Core& core, Filter filter, const SetSubscription& command,
                      FilterType type) {
    if (command.tags) filter.tags = copies_of(*command.tags);
    if (command.bindings && type != FilterType::tags)
        filter.bindings = copies_of(*command.bindings);
    filter.policy = std::string(command.policy.value_or(filter.policy));
    filter.policy_of_body = command.policy_of_body.value_or(filter.policy_of_body);
    if (command.policy)
        filter.policy_has_paths = !filter.policy.empty() && core.format >= amazon_format;
    return filter;
}

tl::expected<Queue*, Refusal> look_up_topic(Core& core, const Context& context,
                                            std::string_view name) {
    auto found = core.look_up(space_of(context.space, Kind::topic), name);
    if (found && !core.topics.find((*found)->id()))
        return refuse(Reason::topic_missing, "topicName");
    return found;
}

/// The node that sealed a secret has checked what can be told from it alone.
bool is_opaque(const Core& core, std::string_view secret) {
    return core.format >= tenant_format && is_sealed(secret);
}

/// Returns `attributes` with plain values in place of sealed ones, which check alike.
SubscriptionAttributes with_stand_ins(const Core& core, SubscriptionAttributes attributes) {
    if (is_opaque(core, attributes.headers))
        attributes.headers = has_fact(attributes.headers, SecretFact::has_authorization)
                                 ? "Authorization: *"
                                 : "X-Sealed: *";
    if (is_opaque(core, attributes.basic_auth)) attributes.basic_auth = "*:*";
    return attributes;
}

/// Nothing: messages can go there.
std::optional<Refusal> check(Core& core, Namespace space, const Endpoint& to) {
    const auto protocol = static_cast<unsigned>(to.protocol);
    if (protocol < 1 || protocol > static_cast<unsigned>(Protocol::stream))
        return Refusal{Reason::out_of_range, "protocol"};
    if (to.address.size() > endpoint_bytes_max) return Refusal{Reason::out_of_range, "endpoint"};
    if (to.secret.size() > secret_bytes_max && !is_opaque(core, to.secret))
        return Refusal{Reason::out_of_range, "secret"};
    const bool is_web = to.protocol != Protocol::pull && to.protocol != Protocol::queue;
    if (is_web && !parse_url(to.address)) return Refusal{Reason::out_of_range, "endpoint"};
    if (to.protocol != Protocol::queue || may_exist(core, space_of(space, Kind::queue), to.address))
        return std::nullopt;
    return Refusal{Reason::queue_missing, "endpoint"};
}

/// `confirmation` is not empty for a webhook of SNS.
bool suits(const Core& core, std::optional<Content> content, Protocol protocol,
           std::string_view confirmation) {
    const bool is_web_of_sns =
        protocol == Protocol::http && !confirmation.empty() && core.format >= format_19;
    return (content != Content::envelope || protocol == Protocol::queue || is_web_of_sns) &&
           (content != Content::scf || protocol == Protocol::function);
}

void set(Core& core, Subscription& subscription, const Endpoint& to) {
    if (subscription.content == Content::scf && to.protocol != Protocol::function)
        subscription.content = Content::json;
    core.topics.set_endpoint(subscription, to);
}

/// Returns false for a command that only renews the subscription.
bool changes_anything(const SetSubscription& command) {
    return command.tags || command.bindings || command.to || command.retry || command.content ||
           command.secret || command.policy || command.policy_of_body || command.keep_old_secret ||
           names_any(subscription_table, command.attributes);
}

/// A new retry strategy replaces the delays that SNS has set. A webhook that gives up the content
/// `envelope` is no longer one of SNS.
SubscriptionChanges changes_of(const Core& core, const SetSubscription& command, Content present) {
    auto changes = command.attributes;
    if (command.retry && !changes.retry_delays) changes.retry_delays = "";
    if (present == Content::envelope && command.content == Content::json &&
        core.format >= format_19)
        changes.confirmation = changes.links = "";
    return changes;
}

/// What goes to another cluster must go in order, so one at a time.
tl::expected<SubscriptionAttributes, Refusal> changed(const Core& core,
                                                      SubscriptionAttributes attributes,
                                                      SubscriptionChanges changes,
                                                      Protocol protocol, std::int64_t lifetime) {
    if (core.format < format_20 &&
        (changes.max_messages == no_backlog_limit || changes.max_bytes == no_backlog_limit))
        return refuse(Reason::format_too_old);
    if (!is_webhook(protocol)) attributes = without_webhook_settings(std::move(attributes));
    // A sealed value may be longer than its limit.
    for (const auto& row : subscription_texts)
        if (auto& wanted = changes.*row.change;
            row.secrecy == Secrecy::secret && wanted && is_opaque(core, *wanted))
            attributes.*row.value = *std::exchange(wanted, std::nullopt);
    auto result = broker::changed(std::move(attributes), changes);
    if (!result) return result;
    if (protocol != Protocol::http) {
        result->confirmation.clear();
        result->links.clear();
        result->retry_delays.clear();
    }
    if (protocol != Protocol::queue) result->redrive_queue.clear();
    if (protocol != Protocol::pull || lifetime != 0) {
        if (changes.rewind.value_or(0) > 0 || changes.rewind_auto.value_or(false))
            return refuse(Reason::out_of_range,
                          "rewindSeconds: only for a lasting subscription that consumers read");
        result->rewind = 0;
        result->rewind_auto = false;
    }
    if (protocol == Protocol::stream && result->parallel != 1)
        return refuse(Reason::out_of_range, "parallel");
    if (const auto problem = find_webhook_problem(with_stand_ins(core, *result), protocol))
        return refuse(Reason::out_of_range,
                      std::string(problem->attribute) + ": " + problem->cause);
    return result;
}

/// Nothing: the settings for failed messages suit a subscription of `protocol` in `space`.
/// The dead-letter queue `excused` need not exist.
std::optional<Refusal> check(Core& core, Namespace space, const SubscriptionAttributes& attributes,
                             Protocol protocol, std::string_view excused = {}) {
    if (attributes.final_4xx && (protocol == Protocol::pull || protocol == Protocol::queue))
        return Refusal{Reason::dead_letters,
                       "final4xx is for a subscription that pushes to an endpoint"};
    const auto& to = attributes.dead_letters;
    if (to.empty()) return std::nullopt;
    if (protocol == Protocol::queue)
        return Refusal{Reason::dead_letters,
                       "deadLetterQueueName is not for a subscription that delivers to a queue: "
                       "set it on that queue"};
    if (to == excused || may_exist(core, space_of(space, Kind::queue), to)) return std::nullopt;
    return dead_letter_queue_missing(to);
}

/// Gives `waiting` the rewind period of its subscription.
void set_rewind_period(Core& core, Queue& waiting, std::int64_t period) {
    if (!waiting.dates_deletions() || period == waiting.attributes.rewind) return;
    leave_rewind_period(core.store, waiting, period, core.clock);
    if (period > waiting.attributes.rewind) {
        if (!waiting.complete_since) waiting.complete_since = Stamp{};
        waiting.complete_since = history_after_raise(core.store, waiting, core.clock);
    }
    waiting.attributes.rewind = period;
    sweep(core.store, waiting, core.clock, core.due_at_once());  // or the floor cannot be lowered
    lower_rewind_floor(core.store, waiting, core.clock);
    waiting.due.rewind = period > 0 ? core.clock : never;
}

/// Calls `adapt`, and lets the state know if the retention or the rule for dead letters changes.
void adapt_in(Core& core, Queue& waiting, const Subscription& subscription,
              const SubscriptionChanges& changes) {
    steer(core, waiting, changes);
    set_rewind_period(core, waiting, subscription.attributes.rewind);
    auto its = waiting.attributes;
    its.retention = changes.retention.value_or(its.retention);
    its.dead_letters = subscription.attributes.dead_letters;
    its.max_receives = subscription.attributes.max_receives;
    if (its != waiting.attributes) core.set_attributes(waiting, its);
    adapt(waiting, subscription);
    note_expiry_rule(core, waiting);
    if (changes.retention) waiting.due.retention = core.clock;
    // The message that holds up the others may have failed before there was a dead-letter queue.
    auto* first = waiting.in_order ? waiting.held.first() : nullptr;
    if (first && first->receives > 0 && !first->reason && !subscription.failure.empty())
        note_failure(core, waiting, *first, subscription.failure);
}

/// Checks a new secret. Earlier formats accepted any.
std::optional<Refusal> check_secret(const Core& core, Protocol protocol, std::string_view secret) {
    if (core.format < jobs_format || protocol != Protocol::http) return std::nullopt;
    if (is_opaque(core, secret))
        secret = has_fact(secret, SecretFact::bad_webhook_key) ? "whsec_*" : "*";
    const auto key = webhook_key(secret);
    if (key) return std::nullopt;
    return Refusal{Reason::out_of_range, "secret: " + key.error().message};
}

/// Returns whether `command` would send headers or a password that it does not name to another
/// scheme, host or port.
bool exposes_credentials(const Subscription& subscription, const SetSubscription& command,
                         Protocol protocol) {
    const auto& present = subscription.attributes;
    const bool keeps_some = (!present.headers.empty() && !command.attributes.headers) ||
                            (!present.basic_auth.empty() && !command.attributes.basic_auth);
    if (!keeps_some || !command.to || !is_webhook(protocol)) return false;
    const auto from = parse_url(subscription.address), to = parse_url(command.to->address);
    return !from || !to || from->secure != to->secure || from->port != to->port ||
           !equal_ignoring_case(from->host, to->host);
}

/// Returns the old secret that `subscription` has after `command`, which leads to `protocol`.
tl::expected<OldSecret, Refusal> old_secret_after(const Core& core, const SetSubscription& command,
                                                  const Subscription& subscription,
                                                  Protocol protocol) {
    const auto wall = core.store.time.wall(core.clock);
    const bool signs = protocol == Protocol::http && subscription.protocol == protocol &&
                       subscription.attributes.confirmation.empty();
    auto old =
        signs && subscription.old_secret.expires > wall ? subscription.old_secret : OldSecret{};
    if (!command.keep_old_secret) return old;
    const auto grace = *command.keep_old_secret;
    if (!signs || !rotation_grace.holds(grace))
        return refuse(Reason::out_of_range,
                      "keepOldSecretSeconds: up to 365 days, and only for a webhook");
    if (command.secret) old.value = subscription.secret;
    old.expires = wall + std::chrono::seconds(grace);
    return old.value.empty() || grace == 0 ? OldSecret{} : old;
}

/// Keeps the secret that `command` replaces, so that no file brings it back.
void note_former_secret(Subscription& subscription, const SetSubscription& command) {
    constexpr std::size_t secrets_max = 16;
    auto& former = subscription.former_secrets;
    if (former.empty() && !subscription.old_secret.value.empty())  // rotated in version 16
        former.push_back(subscription.old_secret.value);
    if (command.secret && !subscription.secret.empty() && subscription.protocol != Protocol::stream)
        former.push_back(subscription.secret);
    if (former.size() > secrets_max) former.erase(former.begin());
}

/// After a change of the endpoint, tries waiting messages again at once: a bounded number of them,
/// as the rest have a time for their next attempt.
void begin_anew(Core& core, Queue& waiting, Subscription& subscription, Stamp now) {
    auto left = due_at_once_max;
    const auto& all = waiting.held.by_sequence();
    for (auto at = all.lower_bound(waiting.floors.retention); at != all.end(); ++at) {
        if (left-- == 0) break;
        if (at->second.phase == HeldPhase::delayed)
            give_back(core.store, waiting, *waiting.held.find(at->first));
    }
    const bool moves = subscription.protocol == Protocol::queue && waiting.tally.undeleted > 0;
    core.topics.move_at(subscription, moves ? now : never);
}

Queue& create(Core& core, Namespace space, std::string_view name, const Attributes& attributes,
              Stamp now) {
    auto& queue = core.create(space, name);
    core.set_attributes(queue, attributes);
    queue.created = now;
    queue.modified = now;
    return queue;
}

/// When the subscription ends if nobody renews or confirms it.
Stamp end_of(const Core& core, const Subscription& subscription) {
    if (confirmation::is_missing(subscription.attributes.confirmation))
        return core.store.time.aged(subscription.renewed, seconds(confirmation_lifetime));
    if (subscription.lifetime == 0) return never;
    return core.store.time.aged(subscription.renewed, seconds(subscription.lifetime));
}

/// Makes the next tick move what waits for a queue.
void move_now(Core& core, Subscription& subscription) {
    if (core.waiting_for(subscription).tally.undeleted == 0) return;
    core.topics.move_at(subscription, core.clock);
    core.attend_later(subscription);
}

/// Carries out `command`, which has passed all checks, except for its filter. `to`, `attributes`
/// and `old_secret` follow from it.
void store_settings(Core& core, Subscription& subscription, const SetSubscription& command,
                    const std::optional<Endpoint>& to, const SubscriptionAttributes& attributes,
                    const OldSecret& old_secret) {
    auto& waiting = core.waiting_for(subscription);
    const auto protocol = to ? to->protocol : subscription.protocol;
    if (core.format >= successor_format) note_former_secret(subscription, command);
    // The key of another cluster is never shown, but the secret of a webhook is.
    const bool ends_stream =
        subscription.protocol == Protocol::stream && protocol != Protocol::stream;
    if (ends_stream && core.format >= jobs_format) subscription.secret.clear();
    // A stream would send a webhook's secret to the other cluster, as the id of a key.
    const bool begins_stream =
        subscription.protocol != Protocol::stream && protocol == Protocol::stream;
    if (begins_stream && core.format >= format_20) subscription.secret.clear();
    const bool has_new_target =
        to && (to->protocol != subscription.protocol || to->address != subscription.address);
    if (to) set(core, subscription, *to);
    subscription.secret = command.secret.value_or(subscription.secret);
    subscription.old_secret = old_secret;
    subscription.attributes = attributes;
    subscription.retry = command.retry.value_or(subscription.retry);
    subscription.content = command.content.value_or(subscription.content);
    core.store.flush.touch(waiting);
    const auto& named = command.attributes;
    if (to || command.secret || named.headers || named.basic_auth || named.content_type)
        begin_anew(core, waiting, subscription, core.clock);
    adapt_in(core, waiting, subscription, named);  // This still reads the last failure.
    if (has_new_target && core.format >= format_21) core.topics.note(subscription, "", core.clock);
    if (protocol == Protocol::queue && (named.rate || named.burst || named.pause))
        move_now(core, subscription);
    core.wake(waiting);
    follow_links(core, waiting);
    waiting.modified = core.clock;
    if (confirmation::is_missing(attributes.confirmation)) subscription.renewed = core.clock;
}

/// Whether a redrive policy ends the wait for a missing queue. Since version 17, only Amazon's
/// rules drop a waiting message that the redrive queue cannot take.
bool gives_up_on_missing(Core& core, const Queue& waiting, const Subscription& subscription) {
    if (!waiting.keeps_expired) return false;
    const auto& its = subscription.attributes;
    if (core.format < successor_format || its.sns_rules) return true;
    const auto* to = way_to(core, waiting, space_of(waiting.space, Kind::queue), its.redrive_queue);
    return to != nullptr && takes(*to, {Group::none});
}

/// Moves waiting messages to the queue that the subscription names. Those in flight stay with their
/// consumers.
std::int64_t move_on(Core& core, Queue& waiting, Subscription& subscription, Stamp now,
                     std::int64_t budget) {
    auto* target =
        way_to(core, waiting, space_of(waiting.space, Kind::queue), subscription.address);
    if (target) core.fire_due(*target, now);
    const bool is_remote = target && is_outbox(*target);  // ConfirmOutbox then notes and counts.
    if (!is_remote)
        core.topics.note(subscription,
                         !target                          ? "the queue does not exist"
                         : !takes(*target, {Group::none}) ? "the queue is full"
                                                          : "",
                         now);
    for (; budget > 0 && (target ? takes(*target, {Group::none})
                                 : gives_up_on_missing(core, waiting, subscription));
         --budget) {
        if (!may_forward(waiting, target, now)) break;
        auto* message = lease_next(core.store, waiting, now);
        if (!message) break;
        if (core.format >= ledger_format) --message->receives;  // No consumer gets it.
        if (target)
            deliver_waiting(core, waiting, *message, *target);
        else
            give_up_waiting(core, waiting, *message, Ending::missing_target,
                            "there is no queue " + subscription.address);
    }
    const bool goes_on = budget == 0 && (target || waiting.keeps_expired);
    auto next = goes_on ? now : next_forward(waiting, now);
    // A message may be in flight or delayed since before the subscription had this target.
    if (const auto waking = waiting.held.first_waking(); waking && core.format >= format_20)
        next = std::min(next, std::max(waking->first, now));
    core.topics.move_at(subscription, waiting.tally.undeleted == 0 ? never : next);
    return budget;
}

/// The message that was not taken waits for its next attempt, becomes a dead letter, or is dropped.
/// While the dead-letter queue is full, attempts go on.
void fail_push(Core& core, Subscription& subscription, Held& held, const Settle& settle,
               Stamp now) {
    auto& waiting = core.waiting_for(subscription);
    const bool is_final = settle.retry_after < 0;
    const auto& target = waiting.attributes.dead_letters;
    const bool is_target_deleted = subscription.attributes.sns_rules && !target.empty() &&
                                   !may_exist(core, space_of(waiting.space, Kind::queue), target);
    const bool is_dropped =
        is_target_deleted ? is_final || is_spent(waiting, held) : is_final && target.empty();
    core.track(waiting, held.stored.id, is_dropped ? Happening::given_up : Happening::not_taken,
               subscription.address, ": ", settle.failure);
    count_failed_attempt(core, waiting, now);
    if (is_dropped) {
        waiting.flow.note("attempt", settle.reason.empty() ? settle.failure : settle.reason);
        finish(core.store, waiting, held, Ending::final_answer, Fate::deleted);
        return count_dropped(core, subscription, 1);
    }
    note_failure(core, waiting, held, settle.reason.empty() ? settle.failure : settle.reason);
    if (is_final || is_spent(waiting, held)) {
        if (dead_letter(core, waiting, held, now)) return;
        core.store.flush.touch(waiting);
        waiting.due.age = std::min(waiting.due.age, now + move_pause);
    }
    retry_at(core.store, waiting, held,
             is_final ? now + move_pause : now + std::chrono::milliseconds(settle.retry_after));
}

}  // namespace

void adapt(Queue& waiting, const Subscription& subscription) {
    const bool is_pushed = subscription.is_pushed();
    waiting.in_order = is_pushed && subscription.attributes.parallel == 1;
    const auto limit = subscription.attributes.max_messages;
    waiting.attributes.max_messages = limit == no_backlog_limit ? backlog_messages_capacity : limit;
    waiting.attributes.dead_letters = subscription.attributes.dead_letters;
    waiting.attributes.max_receives = subscription.attributes.max_receives;
    waiting.attributes.rate = subscription.attributes.rate;
    waiting.attributes.burst = subscription.attributes.burst;
    waiting.attributes.rewind = subscription.attributes.rewind;
    waiting.attributes.rewind_auto = subscription.attributes.rewind_auto;
    waiting.attributes.visibility_timeout = is_pushed ? push_timeout : visibility_timeout.usual;
}

void count_delivered(Core& core, const Queue& waiting) {
    if (core.format < jobs_format || kind_of(waiting.space) != Kind::subscription) return;
    if (auto* subscription = core.topics.subscription(waiting.id()))
        core.topics.count_delivered(*subscription);
}

void count_dropped(Core& core, Subscription& subscription, std::uint64_t messages) {
    if (core.format < ledger_format) core.topics.count_dropped(subscription, messages);
}

Queue& Core::waiting_for(const Subscription& subscription) {
    return queues.at(subscription.id().value);
}

void Core::renew(Queue& waiting, Stamp now) {
    auto* subscription = topics.subscription(waiting.id());
    if (!subscription || now < subscription->renewed + renewal_pause) return;
    topics.renew(*subscription, now);
    attend_later(*subscription);
}

void Core::attend_later(const Subscription& subscription) {
    auto& waiting = waiting_for(subscription);
    waiting.due.attend = std::min(subscription.move_at, end_of(*this, subscription));
    reschedule(waiting);
}

Outcome on(Core& core, const Context& context, const CreateTopic& command) {
    const auto space = space_of(context.space, Kind::topic);
    if (auto refusal = core.check_new(space, command.topic))
        return tl::unexpected(std::move(*refusal));
    if (command.filter != FilterType::tags && command.filter != FilterType::routing_key)
        return refuse(Reason::out_of_range, "filterType");
    auto usual = usual_attributes();
    usual.retention = topic_retention;
    const auto attributes = changed(usual, command.attributes);
    if (!attributes) return tl::unexpected(attributes.error());
    const auto& queue = create(core, space, command.topic, *attributes, context.now);
    core.topics.create(queue.id(), command.filter);
    return QueueCreated{queue.id()};
}

Outcome on(Core& core, const Context& context, const Subscribe& command) {
    const auto found = look_up_topic(core, context, command.topic);
    if (!found) return tl::unexpected(found.error());
    const auto& queue = **found;
    auto& topic = *core.topics.find(queue.id());
    if (!is_plain_name(command.name) || (core.format >= sqs_format && command.name == "fifo"))
        return refuse(Reason::subscription_name_format, "subscriptionName");
    const auto type = topic.routes.type();
    const Filter filter{
        copies_of(command.tags),
        type == FilterType::tags ? std::vector<std::string>() : copies_of(command.bindings),
        std::string(command.policy), command.policy_of_body,
        !command.policy.empty() && core.format >= amazon_format};
    if (auto refusal = check(filter, type)) return tl::unexpected(std::move(*refusal));
    if (command.lifetime != 0 && !subscription_lifetime.holds(command.lifetime))
        return refuse(Reason::out_of_range, "lifetimeSeconds");
    const auto name = name_of(queue, command.name);
    const auto space = space_of(context.space, Kind::subscription);
    if (auto refusal = core.check_new(space, name)) return tl::unexpected(std::move(*refusal));
    if (topic.subscriptions.size() >= subscriptions_max)
        return refuse(Reason::too_many_subscriptions);
    if (auto refusal = check(core, context.space, command.to);
        refusal && !(command.may_lack_queue && refusal->reason == Reason::queue_missing))
        return tl::unexpected(std::move(*refusal));
    if (!suits(core, command.content, command.to.protocol,
               command.attributes.confirmation.value_or("")))
        return refuse(Reason::out_of_range, "notifyContentFormat");
    if (auto refusal = check_secret(core, command.to.protocol, command.to.secret))
        return tl::unexpected(std::move(*refusal));
    const auto attributes =
        changed(core, {}, command.attributes, command.to.protocol, command.lifetime);
    if (!attributes) return tl::unexpected(attributes.error());
    if (auto refusal = check(core, context.space, *attributes, command.to.protocol))
        return tl::unexpected(std::move(*refusal));
    auto its = queue.attributes;
    its.labels.reset();
    its.sqs_sizes = false;
    auto& waiting = create(core, space, name, its, context.now);
    auto& subscription = core.topics.subscribe(topic, waiting.id(), filter);
    restart_flow(core, waiting);
    set(core, subscription, command.to);
    subscription.secret = command.to.secret;
    subscription.attributes = *attributes;
    subscription.lifetime = command.lifetime;
    subscription.renewed = context.now;
    subscription.retry = command.retry;
    subscription.content = command.content;
    adapt_in(core, waiting, subscription, command.attributes);
    core.attend_later(subscription);
    return QueueCreated{waiting.id()};
}

Outcome on(Core& core, const Context& context, const SetSubscription& command) {
    const auto topic = look_up_topic(core, context, command.topic);
    if (!topic) return tl::unexpected(topic.error());
    const auto found =
        core.look_up(space_of(context.space, Kind::subscription), name_of(**topic, command.name));
    if (!found) return tl::unexpected(found.error());
    auto& subscription = *core.topics.subscription((*found)->id());
    const bool is_dry = broker::is_dry(command.loss_check);
    if (auto refusal = check_change(rights_of(core, context), command, subscription);
        refusal && !is_dry)
        return tl::unexpected(std::move(*refusal));
    const auto type = core.topics.find((*topic)->id())->routes.type();
    auto filter = changed_filter(core, subscription.filter, command, type);
    if (auto refusal = check(filter, type)) return tl::unexpected(std::move(*refusal));
    auto to = command.to;
    if (to && to->protocol == Protocol{}) to->protocol = subscription.protocol;
    if (auto refusal = to ? check(core, context.space, *to) : std::nullopt;
        refusal && !(is_dry && refusal->reason == Reason::queue_missing))
        return tl::unexpected(std::move(*refusal));
    const auto protocol = to ? to->protocol : subscription.protocol;
    if (core.format >= format_20 && exposes_credentials(subscription, command, protocol))
        return refuse(Reason::other_server);
    if (!suits(core, command.content, protocol,
               command.attributes.confirmation.value_or(subscription.attributes.confirmation)))
        return refuse(Reason::out_of_range, "notifyContentFormat");
    if (command.secret && *command.secret != subscription.secret)
        if (auto refusal = check_secret(core, protocol, *command.secret))
            return tl::unexpected(std::move(*refusal));
    const auto attributes =
        changed(core, subscription.attributes, changes_of(core, command, subscription.content),
                protocol, subscription.lifetime);
    if (!attributes) return tl::unexpected(attributes.error());
    // Under the rules of SNS, the present dead-letter queue may have been deleted.
    const auto excused = is_dry                  ? attributes->dead_letters
                         : attributes->sns_rules ? subscription.attributes.dead_letters
                                                 : std::string();
    if (auto refusal = check(core, context.space, *attributes, protocol, excused))
        return tl::unexpected(std::move(*refusal));
    const auto old_secret = CMQ_TRY(old_secret_after(core, command, subscription, protocol));
    if (command.loss_check != LossCheck::none)
        CMQ_TRY(check_loss(core, subscription, command, *attributes, to));
    if (is_dry) return Done{};
    if (changes_anything(command)) {
        core.topics.change(subscription, std::move(filter));
        store_settings(core, subscription, command, to, *attributes, old_secret);
    }
    core.topics.renew(subscription, context.now);
    core.attend_later(subscription);
    return Done{};
}

/// Deletes the queue in which its messages wait; the subscription ends with it.
Outcome on(Core& core, const Context& context, const Unsubscribe& command) {
    const auto topic = look_up_topic(core, context, command.topic);
    if (!topic) return tl::unexpected(topic.error());
    const auto name = name_of(**topic, command.name);
    if (const auto* waiting = core.find(space_of(context.space, Kind::subscription), name))
        if (const auto* subscription = core.topics.subscription(waiting->id()))
            if (auto refusal =
                    check_may_alter(rights_of(core, context), command.topic, *subscription))
                return tl::unexpected(std::move(*refusal));
    const Context of_waiting{space_of(context.space, Kind::subscription), context.now,
                             context.index, context.slot};
    return on(core, of_waiting, DeleteQueue{name});
}

Outcome on(Core& core, const Context& context, const Settle& settle) {
    const auto reached = core.reach(context, settle.queue);
    if (!reached) return tl::unexpected(reached.error());
    auto& waiting = **reached;
    auto* subscription = core.topics.subscription(waiting.id());
    if (!subscription) return refuse(Reason::subscription_missing, "subscriptionName");
    const auto& address = subscription->address;
    for (const auto handle : settle.delivered)
        if (auto* held = find_leased(waiting, handle, context.now)) {
            core.track(waiting, held->stored.id, Happening::taken, "by ", address);
            waiting.departures.add(held->stored.born, waiting.next, context.now);
            finish(core.store, waiting, *held, Ending::deleted, Fate::deleted);
            count_delivered(core, waiting);
        }
    // The failure of a former endpoint must not delay or drop what now goes to a queue or consumer.
    const bool is_former = core.format >= format_20 && !subscription->is_pushed();
    if (auto* held = find_leased(waiting, settle.failed, context.now))
        is_former ? take_back(core.store, waiting, *held)
                  : fail_push(core, *subscription, *held, settle, context.now);
    for (const auto handle : settle.untried)
        if (auto* held = find_leased(waiting, handle, context.now))
            take_back(core.store, waiting, *held);
    for (auto left = due_at_once_max; settle.anew && left > 0; --left)
        if (auto* held = waiting.held.first_leased()) take_back(core.store, waiting, *held);
    if (!is_former && (settle.failed != 0 || !settle.delivered.empty()))
        core.topics.note(*subscription, settle.failure, context.now);
    core.wake(waiting);
    core.reschedule(waiting);
    if (subscription->protocol == Protocol::queue) move_now(core, *subscription);
    return Done{};
}

void Core::feed(const Queue& queue) {
    for (auto* subscription : topics.delivering_to(queue.name))
        if (space_of(waiting_for(*subscription).space, Kind::queue) == queue.space)
            move_now(*this, *subscription);
}

std::int64_t Core::attend(Queue& waiting, Stamp now, std::int64_t budget) {
    auto& subscription = *topics.subscription(waiting.id());
    if (end_of(*this, subscription) <= now) {
        // The subscription's ledger ends with it, so its topic tells of the drop. Nobody misses the
        // messages of a watcher, which discards them at a normal exit, too.
        const auto name = subscription_in(waiting.name);
        const bool is_watcher = format >= format_19 && name && is_watcher_name(name->name);
        if (auto* topic = find(subscription.topic()); topic && topic->ledger && !is_watcher) {
            store.flush.touch(*topic);
            topic->ledger->add_to_run(Ending::subscription_expired, waiting.tally.undeleted, now);
        }
        raise_floor(store, waiting, waiting.next, now, Ending::subscription_expired);
        end_refused(*this, waiting, Ending::subscription_expired);
        end(waiting, now);
        return budget - 1;
    }
    if (subscription.protocol == Protocol::queue && subscription.move_at <= now)
        budget = move_on(*this, waiting, subscription, now, budget);
    attend_later(subscription);
    return budget;
}

}  // namespace cmq::broker
