#include "cmd/plan/planning.h"

#include <algorithm>
#include <map>
#include <set>
#include <span>
#include <unordered_set>

#include "api/webhook.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/text.h"
#include "broker/catalog/confirmation.h"
#include "broker/catalog/policy.h"
#include "cli/attributes.h"
#include "cli/consent.h"
#include "cli/errors.h"
#include "cli/text.h"
#include "cli/webhook.h"
#include "client/answer.h"
#include "client/attributes.h"
#include "config/lookalikes.h"
#include "config/yaml.h"
#include "flow/inspect/observing.h"
#include "net/addresses.h"
#include "schedule/cron.h"
#include "schedule/next_run.h"
#include "wire/error_codes.h"

namespace cmq::cmd {
namespace {

/// Returns `given` for something that has the attributes `present`. It names `sqs_sizes` only if
/// that is or was on.
broker::AttributeChanges with_sizes_for(const broker::Attributes& present,
                                        broker::AttributeChanges given) {
    if (!given.max_message_bytes || given.sqs_sizes.value_or(false)) return given;
    given.sqs_sizes = present.sqs_sizes ? std::optional(false) : std::nullopt;
    return given;
}

/// Returns `schedule` with the settings that the file gives. errors  invalid.
Result<client::Schedule> changed_schedule(client::Schedule schedule, const ScheduleWish& wish) {
    if (wish.every && wish.cron) return fail(Code::invalid, "give either every or cron, not both");
    if (wish.every) {
        schedule.cron.clear();
        schedule.time_zone.clear();
    }
    schedule.queue = wish.to.value_or(schedule.queue);
    schedule.body = wish.body.value_or(schedule.body);
    schedule.every = wish.cron ? std::chrono::seconds{0} : wish.every.value_or(schedule.every);
    schedule.cron = wish.cron.value_or(schedule.cron);
    schedule.time_zone = wish.time_zone.value_or(schedule.time_zone);
    if (schedule.queue.empty()) return fail(Code::invalid, "to is missing: the queue to send to");
    if (schedule.name.empty() && schedule.body.empty())
        return fail(Code::invalid, "body is missing: the message to send");
    schedule.name = wish.name;
    if (schedule.cron.empty() && schedule.every.count() == 0)
        return fail(Code::invalid, "give every or cron");
    if (schedule.cron.empty() && !schedule.time_zone.empty())
        return fail(Code::invalid, "time_zone is for cron");
    return schedule;
}

/// Refuses a schedule that the broker would refuse, or whose queue would refuse its message.
Status check_schedule(const client::Schedule& schedule, const broker::Attributes& queue) {
    const auto most = std::min(broker::schedule_body_bytes_max,
                               static_cast<std::size_t>(queue.max_message_bytes));
    if (schedule.body.size() > most)
        return fail(Code::invalid, "body has " + counted(schedule.body.size(), "byte") +
                                       ", but the limit is " + std::to_string(most));
    if (!is_utf8(schedule.body))
        return fail(Code::invalid, "the message of a schedule must be UTF-8 text");
    if (std::max(schedule.cron.size(), schedule.time_zone.size()) > broker::cron_bytes_max)
        return fail(Code::invalid,
                    "cron and time_zone may have " + counted(broker::cron_bytes_max, "byte"));
    CMQ_TRY(schedule::next_run({schedule.every, schedule.cron, schedule.time_zone}, {}));
    return {};
}

/// Refuses what the broker would refuse and `checked` lets through. `after` is the result.
Status check_subscription(const client::SubscriptionDetails& after,
                          const client::SubscribeOptions& given) {
    if (after.policy.size() > broker::policy_bytes_max)
        return fail(Code::invalid,
                    "filter_policy may have " + counted(broker::policy_bytes_max, "byte"));
    if (!after.policy.empty())
        if (const auto policy = broker::Policy::parse(after.policy, after.scope == "body"); !policy)
            return fail(Code::invalid, "filter_policy: " + policy.error().message);
    if (given.content == "envelope" && !after.to.starts_with("queue:") &&
        !after.to.starts_with("http"))
        return fail(Code::invalid,
                    "content envelope is for a subscription to queue:NAME, or for a webhook");
    if (given.content == "scf" && !after.to.starts_with("function:"))
        return fail(Code::invalid, "content scf is for a subscription to function:URL");
    if (has_control_characters(given.secret))
        return fail(Code::invalid, "the secret in secret_file has control characters");
    const auto& attributes = after.attributes;
    if (const auto known =
            broker::changed(broker::SubscriptionAttributes{}, {.accepted = attributes.accepted});
        !known)
        return fail(Code::invalid, in_words_of_options(known.error().field, key_of));
    if (attributes.burst > 0 && attributes.rate == 0)
        return fail(Code::invalid, "burst needs rate");
    if (attributes.dead_letters.empty() != (attributes.max_receives == 0))
        return fail(Code::invalid, "dead_letter and max_receives must be given together");
    if (!attributes.dead_letters.empty() && after.to.starts_with("queue:"))
        return fail(Code::invalid, "dead_letter is not for a subscription to queue:NAME");
    if ((attributes.rewind > 0 || attributes.rewind_auto) && !after.to.empty())
        return fail(Code::invalid, "rewind is for a subscription that is read with cmq receive");
    if (attributes.final_4xx && (after.to.empty() || after.to.starts_with("queue:")))
        return fail(Code::invalid, "final_4xx is for a subscription that pushes to an endpoint");
    constexpr std::string_view to_cluster = "cmq+";
    if (!after.to.starts_with(to_cluster)) return {};
    if (after.attributes.parallel != 1)
        return fail(Code::invalid, "parallel must be 1: another cluster gets messages in order");
    if (broker::is_queue_name(
            CMQ_TRY(parse_url(after.to.substr(to_cluster.size()))).target.substr(1)))
        return {};
    return fail(Code::invalid, "to must end in the name of a queue: cmq+https://HOST/QUEUE");
}

/// Only the broker knows whether it pushes to private addresses. It checks that before it looks
/// for the topic, so subscribing to a topic that does not exist tells, and changes nothing.
Status check_endpoint(client::Client& client, const std::string& to) {
    if (to.empty() || to.starts_with("queue:")) return {};
    const auto url = parse_url(std::string_view(to).substr(std::min(to.find("http"), to.size())));
    if (!url || !net::is_private_host(url->host)) return {};
    client::SubscribeOptions options;
    options.to = url->secure ? "https" : "http";
    options.to += to.substr(to.find("://"));
    auto tried = client.topics().subscribe("none-" + hex_encode(random_bytes(16)), "all", options);
    return !tried && api::is(tried.error(), api::Row::illegal_endpoint) ? tried : Status();
}

/// Returns what it takes to make the subscription. The result points into it.
broker::Needs needs_to_make(const client::SubscriptionDetails& subscription) {
    constexpr std::string_view to_queue = "queue:";
    const std::string_view to = subscription.to;
    broker::Endpoint endpoint{to.empty() ? broker::Protocol::pull : broker::Protocol::http, {}, {}};
    if (to.starts_with(to_queue))
        endpoint = {broker::Protocol::queue, to.substr(to_queue.size()), {}};
    broker::SubscriptionChanges targets;
    targets.dead_letters = subscription.attributes.dead_letters;
    targets.redrive_queue = subscription.attributes.redrive_queue;
    return broker::needs_of(endpoint, targets);
}

bool changes_link(const client::SubscribeOptions& given) {
    broker::SetSubscription command{};
    command.attributes = given.attributes;
    return command.changes_link() || given.removes_target || !given.tags.empty() ||
           !given.bindings.empty() ||
           !(given.to + given.secret + given.policy + given.scope).empty();
}

/// Returns "http", "function", "cmq+http", "queue", or "" for a subscription without a target.
std::string_view kind_of_target(std::string_view to) {
    const auto scheme = to.substr(0, to.find(':'));
    return scheme.ends_with("https") ? scheme.substr(0, scheme.size() - 1) : scheme;
}

constexpr auto needs_to_unschedule =
    broker::Needs(broker::Verb::send).or_else(broker::Verb::manage);

/// The names of queues, of topics, or of the subscriptions of one topic. The broker does not tell
/// names apart that differ only in the case of letters.
class NameSet {
public:
    template <class Named>
    NameSet(const std::vector<Named>& at_broker, std::size_t most) : most_(most) {
        for (const auto& one : at_broker) all_.emplace(upper(one.name), one.name);
    }

    /// Adds a name of the file. errors  exists: it is taken; throttled: there would be too many.
    Status add(const std::string& name, const std::string& kind) {
        if (!in_file_.insert(upper(name)).second)
            return fail(Code::exists,
                        in_quotes(name) + " is in the file already, in different letter case");
        const auto [known, is_new] = all_.emplace(upper(name), name);
        if (known->second != name)
            return fail(Code::exists, in_quotes(name) + " differs only in case from the " + kind +
                                          ' ' + in_quotes(known->second) + ", which exists");
        if (is_new && all_.size() > most_)
            return fail(Code::throttled, "with " + in_quotes(name) + " there would be more than " +
                                             counted(most_, kind));
        return {};
    }

private:
    std::size_t most_;
    std::map<std::string, std::string> all_;  // by name in capitals
    std::set<std::string> in_file_;           // in capitals
};

/// Fails if the broker has refused a change for a `loss` that has arisen since the dry run.
Status check_unrefused(const std::string& name, const std::string& loss) {
    if (loss.empty()) return {};
    return fail(Code::exists, "could not change " + in_quotes(name) + ": " + loss);
}

/// Returns which of `keys` a seed must skip. `is_safe` says whether the entry drops nothing without
/// the given keys; it returns nothing if the entry is not valid without them.
Result<Words> keys_to_skip(const Words& keys, const auto& is_safe) {
    Words skipped;
    for (const auto& key : keys) {
        auto others = keys;
        std::erase(others, key);
        if (!CMQ_TRY(is_safe(others)).value_or(true)) skipped.push_back(key);
    }
    // Some settings are valid, or drop messages, only together.
    return CMQ_TRY(is_safe(skipped)).value_or(false) ? skipped : keys;
}

/// Puts each queue before its dead-letter queue, which cannot be deleted while it is in use.
void sort_sources_first(std::vector<client::QueueDetails>& queues) {
    std::map<std::string, std::string> targets;
    for (const auto& queue : queues)
        if (!queue.attributes.dead_letters.empty())
            targets[queue.name] = queue.attributes.dead_letters;
    std::map<std::string, std::size_t> lengths;  // of the chain that begins at each
    for (const auto& queue : queues) {
        auto& length = lengths[queue.name];
        // The queues were read one by one, so a change meanwhile can look like a cycle.
        for (auto at = targets.find(queue.name); at != targets.end() && length < queues.size();
             at = targets.find(at->second))
            ++length;
    }
    std::ranges::stable_sort(queues, std::greater<>(),
                             [&lengths](const auto& queue) { return lengths.at(queue.name); });
}

/// Asks the broker what it has, and says what is to be done. Finds all mistakes that can be known
/// before something changes.
class Planning {
public:
    Planning(const PlanContext& context, client::Client& client, const Resources& wanted)
        : context_(context),
          client_(client),
          wanted_(wanted),
          others_(context.options.others),
          resets_(context.options.omitted == Omitted::reset),
          err_(context.err) {}

    /// A queue is made before, and deleted after, whatever sends messages to it.
    Result<Steps> steps() {
        CMQ_TRY(check_names());
        for (const auto& queue : wanted_.queues)
            CMQ_TRY(add_sparing(queue, queue_steps_[queue.name]));
        CMQ_TRY(order_queues());
        for (const auto& topic : wanted_.topics) CMQ_TRY(add(topic));
        for (const auto& subscription : wanted_.subscriptions)
            CMQ_TRY(add_sparing(subscription, then_));
        CMQ_TRY(add_schedules());
        if (others_ == Others::go) CMQ_TRY(remove_topics());
        if (others_ == Others::go) CMQ_TRY(remove_queues());
        Steps all;
        for (auto* some : {&first_, &then_, &last_})
            std::ranges::move(*some, std::back_inserter(all));
        return all;
    }

private:
    using Action = Step::Action;

    /// Refuses to change what was fixed when the queue or topic was made.
    Status check_fixed(config::Place place, const std::string& what, std::optional<bool> wanted,
                       bool present) const {
        if (wanted.value_or(present && !resets_) == present) return {};
        const auto* advice = wanted ? "choose another name" : "add it to the file";
        return wanted_.wrong(
            place, Error{Code::exists, what + " is " + (present ? "true" : "false") +
                                           " on the broker, and cannot be changed; " + advice});
    }

    void require(Step& step, const broker::Needs& needs, std::string_view name) const {
        if (step.refusal.empty()) step.refusal = context_.refusal(needs, name);
    }

    void require_to_alter(Step& step, const std::string& topic,
                          const client::SubscriptionDetails& present) const {
        auto needs = needs_to_make(present);
        needs.is_lasting = false;
        if (!context_.caller.rights.allows(broker::Verb::manage, topic))
            require(step, needs, topic);
    }

    /// Adds the place in the file to an error.
    Status at(config::Place place, const Status& status) const {
        if (status) return {};
        return wanted_.wrong(place, status.error());
    }

    /// Also notes how many messages each queue has had.
    Status check_names() {
        const auto queues =
            CMQ_TRY(or_empty(client_.all_queues("", client::Client::Counts::wanted)));
        for (const auto& queue : queues)
            if (queue.counts) sent_[queue.name] = queue.counts->sent;
        NameSet queue_names(queues, broker::queues_max);
        for (const auto& wish : wanted_.queues)
            CMQ_TRY(at(wish.place, queue_names.add(wish.name, "queue")));
        if (wanted_.topics.empty()) return {};
        const auto topics = CMQ_TRY(or_empty(client_.topics().all("")));
        NameSet topic_names(topics, broker::topics_max);
        for (const auto& wish : wanted_.topics)
            CMQ_TRY(at(wish.place, topic_names.add(wish.name, "topic")));
        std::map<std::string, NameSet> of_topic;
        for (const auto& wish : wanted_.subscriptions) {
            if (wish.name == "fifo")
                return wanted_.wrong(wish.place, "a subscription cannot be called fifo");
            if (!of_topic.contains(wish.topic)) {
                auto its = CMQ_TRY(if_there(client_.topics().subscriptions(wish.topic)));
                if (!its) its.emplace();
                of_topic.emplace(wish.topic, NameSet(*its, broker::subscriptions_max));
            }
            CMQ_TRY(at(wish.place, of_topic.at(wish.topic).add(wish.name, "subscription")));
        }
        return {};
    }

    /// Refuses to change the order of delivery. A name can make a new queue a FIFO queue.
    Status check_order(const QueueWish& queue, const broker::Attributes& before,
                       bool is_new) const {
        const auto of_queue = " of \"" + queue.name + '"';
        if (broker::is_fifo_name(queue.name) ? queue.fifo.has_value() : !is_new)
            CMQ_TRY(check_fixed(queue.place, "fifo" + of_queue, queue.fifo, before.fifo));
        if (is_new) return check_fifo_name(queue);
        CMQ_TRY(
            check_fixed(queue.place, "priorities" + of_queue, queue.priorities, before.priorities));
        return check_fixed(queue.place, "fair" + of_queue, queue.fair, before.fair);
    }

    /// SQS clients recognize a FIFO queue only by its name.
    Status check_fifo_name(const QueueWish& queue) const {
        if (!queue.has_amazon_rules || queue.fifo != true || broker::is_fifo_name(queue.name))
            return {};
        const auto what = "FIFO queue " + in_quotes(queue.name) +
                          " looks like a standard queue to SQS clients; name it " +
                          in_quotes(queue.name + ".fifo");
        if (context_.options.refuses_hidden_fifo) return wanted_.wrong(queue.place, what);
        config::warn_at(wanted_.file, queue.place, what, err_);
        return {};
    }

    Status add(const QueueWish& queue) {
        const auto present = CMQ_TRY(if_there(client_.queue(queue.name)));
        const bool is_new = !present;
        const auto usual = new_queue(queue, {}).retention;
        auto given = queue.given.changes(is_new || resets_ ? std::optional(usual) : std::nullopt);
        if (!given) return wanted_.wrong(queue.place, given.error());
        auto before = is_new ? new_queue(queue, given->retention) : present->attributes;
        if (queue.has_zero_timeout) given->visibility_timeout = 0;
        if (present && present->has_zero_timeout) before.visibility_timeout = 0;
        before.fifo |= broker::is_fifo_name(queue.name);
        CMQ_TRY(check_order(queue, before, is_new));
        const auto policy = present ? present->transactions : std::nullopt;
        if (resets_ && !is_new) *given = queue_defaults(queue, *given, before, policy).changes;
        *given = with_sizes_for(before, fitted(*given, before));
        if (!is_new) *given = CMQ_TRY(for_format(*given));
        const auto shown = settings_of(before, policy);
        before.fifo = queue.fifo.value_or(before.fifo);
        if (queue.priorities.value_or(false)) given->priorities = before.priorities = true;
        if (queue.fair.value_or(false)) given->fair = before.fair = true;
        const auto after = broker::changed(before, *given);
        if (!after) {
            const auto refused = protocol::wire_error(after.error());
            const auto error = client::error_of(refused.code, refused.message());
            return wanted_.wrong(queue.place, in_words_of_options(error.message, key_of));
        }
        given->fifo = before.fifo;
        queues_[queue.name] = *after;
        const bool sends = CMQ_TRY(lacks_messages(queue, present));
        CMQ_TRY(at(queue.place, check_transactions(*after, *given)));

        auto& steps = queue_steps_[queue.name];
        auto all = differences(shown, settings_of(*after, changed(policy, *given)));
        const auto action = action_for(is_new, all);
        if (sends || (action != Action::keep && (given->delay || given->retention)))
            CMQ_TRY(check_delay(queue, *after));
        if (is_new) given->retention = after->retention;
        if (is_new && !after->rewind_auto) given->rewind = after->rewind;
        auto& step = steps.emplace_back(Step{action, "queue", queue.name, std::move(all)});
        if (is_new) plan_creation(step, queue, with_queue_defaults(*given));
        if (is_new) CMQ_TRY(check_new_rewind(step, queue.place, *given));
        if (action == Action::change) CMQ_TRY(plan_change(step, queue, *given));
        require(step, broker::needs_of(*given), queue.name);
        if (!is_new) step.omitted = queue_defaults(queue, *given, *after, policy).keys;
        return sends ? add_messages(queue, *after, steps) : Status();
    }

    /// Gives `step` the request that creates the queue.
    static void plan_creation(Step& step, const QueueWish& queue,
                              const broker::AttributeChanges& given) {
        step.adds.queues = 1;
        step.call = client::creating_queue(queue.name, given);
        step.run = [&queue, given](client::Client& client) -> Status {
            const auto id = client.create_queue(queue.name, given);
            if (id) return {};
            return explained(client, "create", queue.name, queue.given, id.error());
        };
    }

    /// Gives `step` the request that changes the queue, and its loss.
    Status plan_change(Step& step, const QueueWish& queue,
                       const broker::AttributeChanges& given) const {
        CMQ_TRY(note_loss(step, queue.place,
                          try_change(client_, queue.name, given, dry_run_for(queue, step))));
        step.run = [&queue, &err = err_, given,
                    check = check_for(queue, step)](client::Client& client) -> Status {
            const auto loss = run_change(client, err, check, queue.name, given);
            if (loss) return check_unrefused(queue.name, *loss);
            return explained(client, "change", queue.name, queue.given, loss.error());
        };
        return {};
    }

    /// Stores the outcome of a dry run in `step`. A seed also skips a setting that the format in
    /// force lacks, or that would cut off delayed messages.
    Status note_loss(Step& step, config::Place place, const Result<std::string>& loss) const {
        if (loss) {
            step.loss = *loss;
            return {};
        }
        auto error = loss.error();
        error.message = in_words_of_options(std::move(error.message), key_of);
        if (is_seed() && (error.code == Code::exists ||
                          api::is(loss.error(), broker::Reason::delay_out_of_range))) {
            step.loss = error.message;
            return {};
        }
        if (error.code != Code::forbidden && error.code != Code::throttled)
            return wanted_.wrong(place, error);
        // An earlier step may raise the quota, and the change itself is checked anyway.
        err_ << "cmq: warning: cannot tell in advance whether the change of "
             << in_quotes(step.name) << " drops messages: " << printable(error.message) << '\n';
        return {};
    }

    /// Returns `changes` as the broker will take them, so that a plan shows the real outcome.
    template <class Changes>
    Result<Changes> for_format(Changes changes) const {
        const auto format = CMQ_TRY(client_.format());
        broker::drop_optional_rewind_auto(changes, format);
        return changes;
    }

    /// Refuses `rewind: auto` for a new object below format 22. For a change, the dry run does.
    Status check_new_rewind(Step& step, config::Place place, const auto& given) const {
        if (!client::needs_auto_rewind(given)) return {};
        const auto known = context_.home.require_format(broker::format_22, "rewind: auto");
        if (known) return {};
        return note_loss(step, place, tl::unexpected(known.error()));
    }

    /// Returns whether lost history needs consent. It always does if --defaults shortens a period
    /// that the entry does not name.
    bool guards_history(const auto& wish, const Step& step) const {
        const auto names = [&wish](std::string_view key) {
            return std::ranges::count(wish.written, key, &Pairs::value_type::first) > 0;
        };
        const auto is_implied = [&](const Difference& one) {
            return (one.key == "rewind" || one.key == "retention") && !names(one.key) &&
                   !names("retention");
        };
        return context_.options.guards_history || std::ranges::any_of(step.differences, is_implied);
    }

    broker::LossCheck dry_run_for(const auto& wish, const Step& step) const {
        return guards_history(wish, step) ? broker::LossCheck::dry_run_with_history
                                          : broker::LossCheck::dry_run;
    }

    /// A step with a loss runs only if the user has accepted that loss, which a seed never does.
    std::optional<broker::LossCheck> check_for(const auto& wish, const Step& step) const {
        const bool is_told = !step.loss.empty() && !is_seed();
        if (is_told || context_.options.occasion == Occasion::reset) return std::nullopt;
        if (context_.options.may_drop) return broker::LossCheck::none;
        return guards_history(wish, step) ? broker::LossCheck::refuse_with_history
                                          : broker::LossCheck::refuse;
    }

    /// Without a `check`, the user knows of the loss already.
    static Result<std::string> run_change(client::Client& client, std::ostream& err,
                                          std::optional<broker::LossCheck> check,
                                          const auto&... change) {
        if (check && !counts_history(*check))
            return try_change_of_period(client, err, *check, change...);
        return try_change(client, change..., check.value_or(broker::LossCheck::none));
    }

    bool is_seed() const { return context_.options.occasion == Occasion::seed; }

    /// Adds the entry to `steps`. Of a seed, omits the settings that would drop something.
    template <class Wish>
    Status add_sparing(const Wish& wish, Steps& steps) {
        const auto first = steps.size();
        CMQ_TRY(add(wish));
        if (!is_seed() || steps[first].loss.empty()) return {};
        const auto whole = steps[first];
        std::shared_ptr<const Wish> rest;
        const auto plan_without = [&](const Words& keys) -> Status {
            steps.resize(first);
            rest = std::make_shared<const Wish>(CMQ_TRY(wish.without(keys)));
            return add(*rest);
        };
        const auto is_safe = [&](const Words& keys) -> Result<std::optional<bool>> {
            const auto planned = plan_without(keys);
            if (planned) return std::optional(steps[first].loss.empty());
            if (planned.error().code == Code::invalid) return std::optional<bool>();
            return tl::unexpected(planned.error());
        };
        // The format in force may lack `none` or `auto` even where that makes no difference.
        std::set<std::string> suspects;
        for (const auto& [key, value] : wish.written)
            if (value == "none" || value == "auto" ||
                std::ranges::count(whole.differences, key, &Difference::key) > 0)
                suspects.insert(key);
        const auto keys = CMQ_TRY(keys_to_skip(Words(suspects.begin(), suspects.end()), is_safe));
        CMQ_TRY(plan_without(keys));
        for (auto& step : std::span(steps).subspan(first))  // They point into `rest`.
            if (step.run) step.run = [rest, run = step.run](auto& client) { return run(client); };
        if (!keys.empty())
            steps.push_back(skipped_step("setting " + joined(keys, ", ") + " of " + whole.kind,
                                         whole.name, whole.loss));
        return {};
    }

    Status check_delay(const QueueWish& queue, const broker::Attributes& attributes) const {
        if (attributes.delay < attributes.retention) return {};
        const auto text = [](std::int64_t seconds) {
            return config::format_duration(std::chrono::seconds{seconds});
        };
        return wanted_.wrong(queue.place, "delay " + text(attributes.delay) +
                                              " is not shorter than retention " +
                                              text(attributes.retention) +
                                              ", so messages would expire before they are due");
    }

    /// Whether the messages of the file must be sent: the queue never had one, or only some of
    /// them, from an earlier run that failed. The broker must still know the deduplication ids of
    /// those.
    Result<bool> lacks_messages(const QueueWish& queue,
                                const std::optional<client::QueueDetails>& present) const {
        constexpr std::chrono::seconds inexact{5}, reserve{60};
        constexpr auto remembered = std::chrono::seconds{broker::dedup_seconds} - reserve;
        if (queue.messages.empty() || !present) return !queue.messages.empty();
        const auto sent = sent_.find(queue.name);
        if (sent == sent_.end()) return false;
        const auto age = client_.broker_time() - present->created;
        const bool is_known = age > -inexact && age < remembered;
        if (sent->second == 0) return true;
        if (sent->second >= queue.messages.size() || !is_known) return false;
        return has_only(queue);
    }

    /// Whether all messages that the queue still has, deleted ones too, are from the file.
    Result<bool> has_only(const QueueWish& queue) const {
        const std::unordered_set<std::string_view> ours(queue.messages.begin(),
                                                        queue.messages.end());
        bool is_any = false, is_ours = true;
        std::uint64_t next = 0;
        const auto look = [&](const client::PeekedMessage& message) -> Result<bool> {
            is_any = true;
            return is_ours = ours.contains(message.body);
        };
        CMQ_TRY(look_through(client_, queue.name, "", next, look));
        return is_any && is_ours;
    }

    /// Each message has the same deduplication id whenever the same file is applied.
    static Status send_messages(client::Client& client, const QueueWish& queue) {
        const auto details =
            CMQ_TRY(explain(client, "send to", queue.name, client.queue(queue.name)));
        std::map<std::uint64_t, int> alike;  // counts equal bodies; positions may change
        for (const auto& body : queue.messages) {
            const auto digest = xxh3(body, 0);
            client::SendOptions options;
            options.dedup_id =
                details.id + '-' + std::to_string(++alike[digest]) + '-' + std::to_string(digest);
            CMQ_TRY(explain(client, "send to", queue.name,
                            client.send(queue.name, {&body, 1}, options)));
        }
        return {};
    }

    Status add_messages(const QueueWish& queue, const broker::Attributes& attributes,
                        Steps& steps) const {
        if (std::ssize(queue.messages) > attributes.max_messages)
            return wanted_.wrong(queue.place, counted(queue.messages.size(), "message") +
                                                  " do not fit: max_messages is " +
                                                  std::to_string(attributes.max_messages));
        for (const auto& body : queue.messages)
            if (body.empty() || std::ssize(body) > attributes.max_message_bytes)
                return wanted_.wrong(queue.place, "a message has " + counted(body.size(), "byte") +
                                                      ", and may have 1 to " +
                                                      std::to_string(attributes.max_message_bytes));
        steps.push_back(
            {Action::send,
             counted(queue.messages.size(), "message") + " to",
             queue.name,
             {},
             [&queue](client::Client& client) { return send_messages(client, queue); }});
        for (const auto& body : queue.messages) steps.back().adds.stored_bytes += body.size();
        if (attributes.delay > 0) steps.back().adds.delayed = queue.messages.size();
        require(steps.back(), broker::Verb::send, queue.name);
        return {};
    }

    /// Returns the attributes that a queue to which something is sent will have.
    Result<broker::Attributes> target(config::Place place, const std::string& queue) {
        if (const auto named = queues_.find(queue); named != queues_.end()) return named->second;
        if (others_ == Others::go)
            return wanted_.wrong(place, "it sends messages to queue \"" + queue +
                                            "\", which the file does not name");
        const auto found = client_.queue(queue);
        if (!found && found.error().code == Code::invalid)
            return wanted_.wrong(place, in_quotes(queue) + ": " + found.error().message);
        if (const auto present = CMQ_TRY(if_there(found))) return present->attributes;
        return wanted_.wrong(place, "there is no queue \"" + queue + "\" to send messages to");
    }

    /// Whether the redrive policy of `source` has outlived the queue `to`, as SQS allows, and the
    /// file does not bring that back.
    Result<bool> links_to_deleted(const std::string& source, const std::string& to) {
        if (!broker::is_queue_name(to)) return false;
        if (queues_.contains(to) || CMQ_TRY(if_there(client_.queue(to)))) return false;
        const auto present = CMQ_TRY(if_there(client_.queue(source)));
        return present && present->attributes.dead_letters == to;
    }

    /// Returns how many dead-letter queues will follow `queue`, one after the other.
    Result<std::size_t> chain_length(const QueueWish& queue) {
        std::set<std::string> seen{queue.name};
        auto name = queue.name;
        for (auto source = queues_.at(queue.name); !source.dead_letters.empty();) {
            const auto to = source.dead_letters;
            if (source.sqs_redrive && CMQ_TRY(links_to_deleted(name, to))) break;
            if (!seen.insert(to).second)
                return wanted_.wrong(queue.place, "the dead letters of queue " + in_quotes(to) +
                                                      " lead back to it, and there are no cycles");
            source = CMQ_TRY(target(queue.place, to));
            name = to;
        }
        return seen.size() - 1;
    }

    /// Sets up each queue after its dead-letter queue, so that no step makes a cycle.
    Status order_queues() {
        std::multimap<std::size_t, std::string> by_length;
        for (const auto& queue : wanted_.queues)
            by_length.emplace(CMQ_TRY(chain_length(queue)), queue.name);
        for (const auto& [length, name] : by_length)
            std::ranges::copy(queue_steps_.at(name), std::back_inserter(first_));
        return {};
    }

    Status add(const TopicWish& topic) {
        const auto present = CMQ_TRY(if_there(client_.topics().find(topic.name)));
        const bool is_new = !present;
        const auto before = present.value_or(new_topic());
        if (!is_new)
            CMQ_TRY(check_fixed(topic.place, "by_routing_key of \"" + topic.name + '"',
                                topic.by_routing_key, before.by_routing_key));
        auto given = topic.given.changes();
        if (resets_ && !is_new) given = topic_defaults(given, before.attributes).changes;
        given = with_sizes_for(before.attributes, given);
        auto after = before;
        after.by_routing_key = topic.by_routing_key.value_or(before.by_routing_key);
        (void)change(broker::topic_table, after.attributes, given);  // as parsed, all are in range
        topics_[topic.name] = after.by_routing_key;

        auto all = differences(settings_of(before), settings_of(after));
        const auto action = action_for(is_new, all);
        const auto run = [&topic, is_new, given,
                          by_key = after.by_routing_key](client::Client& client) {
            return explain(
                client, is_new ? "create" : "change", topic.name,
                is_new ? client.topics().create(topic.name, by_key, with_topic_defaults(given))
                       : client.topics().set(topic.name, given));
        };
        then_.push_back({action, "topic", topic.name, std::move(all), run});
        then_.back().adds.topics = is_new ? 1 : 0;
        if (is_new)
            then_.back().call = client::creating_topic(topic.name, after.by_routing_key,
                                                       with_topic_defaults(given));
        require(then_.back(), broker::Verb::manage, topic.name);
        if (!is_new) then_.back().omitted = topic_defaults(given, after.attributes).keys;
        if (action == Action::keep) then_.back().run = {};
        return {};
    }

    /// Whether a command has replaced the secret that the file gives.
    bool is_outdated(const client::SubscriptionDetails& before, const std::string& secret) const {
        return !secret.empty() && secret != before.secret &&
               context_.options.occasion != Occasion::reset &&
               std::ranges::count(before.old_secret_digests, client::digest_for(before, secret)) >
                   0;
    }

    /// Plans an entry without its outdated secret, and without the URL that goes with that secret.
    /// If the subscription now has another kind of target, none of the entry's settings may fit.
    Status add_outdated(const SubscriptionWish& wish, const client::SubscriptionDetails& before,
                        client::SubscribeOptions options, bool clears_tags) {
        const bool fits =
            options.to.empty() || kind_of_target(options.to) == kind_of_target(before.to);
        if (fits) {
            if (options.to != before.to) {  // One endpoint must not get the credentials of another.
                options.attributes.headers.reset();
                options.attributes.basic_auth.reset();
            }
            options.to = before.to;
            options.removes_target = false;
            options.secret.clear();
            options.keep_old_secret.reset();
            CMQ_TRY(add(wish, before, options, clears_tags));
        } else {
            const auto& dead_letters = before.attributes.dead_letters;
            if (!dead_letters.empty() && CMQ_TRY(if_there(client_.queue(dead_letters))))
                CMQ_TRY(target(wish.place, dead_letters));  // --prune must not delete it
            then_.push_back({Action::keep, "subscription", wish.full_name()});
        }
        then_.push_back(
            skipped_step("secret", wish.full_name(),
                         std::string("it was rotated, so the subscription keeps ") +
                             (fits ? "its URL and secret" : "all its settings") +
                             "; put the new one in secret_file, or go back: cmq subscription set " +
                             wish.full_name() + " --to URL --secret-file " +
                             printable(shell_word(wish.given.secret_file->string()))));
        return {};
    }

    /// Makes a new secret a rotation if the file asks for that.
    Status plan_secret(const SubscriptionWish& wish, const client::SubscriptionDetails& before,
                       client::SubscribeOptions& options) {
        warn_of_secret(options.secret, wish.given, err_);
        const auto& to = options.to.empty() ? before.to : options.to;
        if (wish.keep_old_secret && (options.secret.empty() || !to.starts_with("http")))
            return wanted_.wrong(wish.place, "keep_old_secret is for a webhook with a secret_file");
        if (options.secret.empty() || options.secret == before.secret) return {};
        if (wish.keep_old_secret && before.to.starts_with("http") &&
            before.secret != broker::redacted)
            options.keep_old_secret = wish.keep_old_secret;
        return {};
    }

    /// Gives `step` the request that creates the subscription.
    static void plan_creation(Step& step, const SubscriptionWish& wish,
                              client::SubscribeOptions given) {
        if (!wish.has_amazon_rules) given = with_subscription_defaults(std::move(given));
        step.adds.subscriptions = 1;
        if (!given.to.starts_with("function:"))  // `subscribe` makes up the secret of a function.
            step.call = client::subscribing(wish.topic, wish.name, given);
        step.run = [&wish, given](client::Client& client) {
            return subscribe(client, wish.topic, wish.name, given);
        };
    }

    /// Gives `step` the requests that change the subscription, and their loss.
    Status plan_change(Step& step, const SubscriptionWish& wish,
                       const client::SubscribeOptions& given, bool clears_tags) const {
        if (step.action == Action::change) {
            const auto loss =
                try_change(client_, wish.topic, wish.name, given, dry_run_for(wish, step));
            // The other settings of the entry, such as its secret, are for the new server, too.
            if (is_seed() && !loss && api::is(loss.error(), broker::Reason::other_server)) {
                step = skipped_step(step.kind, step.name, loss.error().message);
                return {};
            }
            CMQ_TRY(note_loss(step, wish.place, loss));
        }
        step.run = [&wish, &err = err_, clears_tags, given,
                    check = check_for(wish, step)](client::Client& client) -> Status {
            const auto loss = run_change(client, err, check, wish.topic, wish.name, given);
            if (!loss) return explained(client, "change", wish.full_name(), given, loss.error());
            CMQ_TRY(check_unrefused(wish.full_name(), *loss));
            if (!clears_tags) return {};
            return explain(client, "change", wish.full_name(),
                           client.topics().clear_tags(wish.topic, wish.name));
        };
        return {};
    }

    Status add(const SubscriptionWish& wish) {
        const auto present =
            CMQ_TRY(if_there(client_.topics().subscription(wish.topic, wish.name)));
        const bool is_new = !present;
        const auto usual = new_subscription(wish);
        const auto before = present.value_or(usual);
        auto options = checked(wish.given, before.to);
        if (options && resets_)
            options = subscription_defaults(*options, before, usual.attributes).changes;
        const bool clears_tags = options && take_empty_tag(*options);
        if (options && (is_new || !options->tags.empty() || !options->bindings.empty()))
            options = suited(topics_.at(wish.topic), wish.topic, *std::move(options));
        if (!options) return wanted_.wrong(wish.place, options.error());
        if (!is_new && !wish.has_amazon_rules)
            options = with_content_type(before, *std::move(options));
        if (!is_new) options->attributes = CMQ_TRY(for_format(options->attributes));
        CMQ_TRY(plan_secret(wish, before, *options));
        if (is_outdated(before, options->secret))
            return add_outdated(wish, before, *std::move(options), clears_tags);
        return add(wish, present, *options, clears_tags);
    }

    /// Whether the step confirms a webhook with envelopes, which only a development broker allows.
    Result<bool> must_confirm(const SubscriptionWish& wish, const client::SubscribeOptions& options,
                              std::string_view to, const std::string& state) {
        const bool is_unconfirmed = options.content == "envelope" && to.starts_with("http") &&
                                    (state.empty() || broker::confirmation::is_missing(state));
        if (!is_unconfirmed) return false;
        const bool is_development = CMQ_TRY(client_.admin().is_development());
        if (is_development || !state.empty()) return is_development;
        return wanted_.wrong(wish.place,
                             "only a development broker takes a webhook with envelopes from a "
                             "file; use SNS's Subscribe or, for raw delivery, add content: body");
    }

    /// Returns `options` without the masks of an export, which keep the present credentials.
    client::SubscribeOptions without_masks(const SubscriptionWish& wish,
                                           const client::SubscriptionDetails& before,
                                           client::SubscribeOptions options) {
        const auto keep = [&](const char* key, auto& wanted, const std::string& digest) {
            if (wanted != broker::redacted) return;
            wanted.reset();
            if (digest.empty())
                err_ << "cmq: warning: subscription " << in_quotes(wish.full_name())
                     << " has nothing that the mask in " << key << " could keep; name a file\n";
        };
        keep("header_file", options.attributes.headers, before.headers_digest);
        keep("basic_auth_file", options.attributes.basic_auth, before.basic_auth_digest);
        return options;
    }

    Status add(const SubscriptionWish& wish,
               const std::optional<client::SubscriptionDetails>& present,
               const client::SubscribeOptions& named, bool clears_tags) {
        const bool is_new = !present;
        const auto usual = new_subscription(wish);
        auto before = present.value_or(usual);
        auto options = without_masks(wish, before, named);
        const auto& state = before.attributes.confirmation;
        // A webhook from SNS's Subscribe stores the content json, but gets envelopes.
        if (!state.empty() && before.content == "json" && options.content == "envelope")
            before.content = "envelope";
        auto after = changed(before, options);
        if (clears_tags) after.tags.clear();
        CMQ_TRY(at(wish.place, check_subscription(after, options)));
        CMQ_TRY(at(wish.place, check_webhook(before, options)));
        const bool confirms = CMQ_TRY(must_confirm(wish, options, after.to, state));
        if (resets_ && after.to.starts_with("http") && !before.secret.empty() &&
            !wish.given.secret_file)
            err_ << "cmq: warning: subscription " << in_quotes(wish.full_name())
                 << " keeps its secret; to remove the secret, delete the subscription first\n";
        const auto hidden = hidden_settings(before, options);
        const auto is_hidden = [&](const std::string& key) {
            return std::ranges::count(hidden, key) > 0;
        };
        if (after.to != before.to && !is_hidden("to"))
            CMQ_TRY(at(wish.place, check_endpoint(context_.home, after.to)));
        constexpr std::string_view to_queue = "queue:";
        if (after.to.starts_with(to_queue))
            CMQ_TRY(target(wish.place, after.to.substr(to_queue.size())));
        if (!after.attributes.dead_letters.empty())
            CMQ_TRY(target(wish.place, after.attributes.dead_letters));

        auto all = differences(settings_of(before), settings_of(after));
        std::ranges::move(secret_differences(before, options), std::back_inserter(all));
        // The broker does not show the key of another cluster: it is set each time.
        const bool is_unknown = !options.secret.empty() && before.secret.empty();
        if (!is_new && !is_unknown && !options.secret.empty() && options.secret != before.secret)
            all.push_back(
                {"secret_file", "another secret", printable(wish.given.secret_file->string())});
        std::erase_if(all, [&](const Difference& one) { return is_hidden(one.key); });
        const auto omitted = subscription_defaults(named, after, usual.attributes).keys;
        if (before.to == after.to && before.secret == options.secret) options.secret.clear();
        if (before.to == options.to) options.to.clear();  // or waiting messages would begin anew
        if (confirms) options.to = after.to;  // The broker confirms a webhook that a request names.
        if (confirms && !state.empty()) all.push_back({"confirmation", state, "confirmed"});
        if (before.retry == options.retry) options.retry.clear();  // or a DeliveryPolicy ends
        const auto action = action_for(is_new, all);
        auto& step =
            then_.emplace_back(Step{action, "subscription", wish.full_name(), std::move(all)});
        step.omitted = omitted;
        step.hidden = hidden;
        if (!is_new) require_to_alter(step, wish.topic, before);
        if (is_new || clears_tags || changes_link(options))
            require(step, needs_to_make(after), wish.topic);
        if (is_new) {
            plan_creation(step, wish, options);
            return check_new_rewind(step, wish.place, options.attributes);
        }
        if (action == Action::keep && !is_unknown && hidden.empty()) return {};
        return plan_change(step, wish, options, clears_tags);
    }

    Status add_schedules() {
        if (!wanted_.names_schedules && others_ == Others::stay) return {};
        for (auto& one : CMQ_TRY(or_empty(client_.schedules()))) unnamed_schedules_[one.name] = one;
        auto count = std::ssize(unnamed_schedules_);
        for (const auto& wish : wanted_.schedules) {
            auto present = unnamed_schedules_.extract(wish.name);
            if (!present && ++count > broker::schedules_max)
                return wanted_.wrong(
                    wish.place,
                    Error{Code::throttled, "there would be more than " +
                                               counted(broker::schedules_max, "schedule")});
            CMQ_TRY(add(wish, present ? present.mapped() : client::Schedule{}));
        }
        if (wanted_.names_schedules && others_ == Others::go)
            for (const auto& [name, one] : std::exchange(unnamed_schedules_, {}))
                remove_schedule(name, one.queue);
        return {};
    }

    /// The broker cannot change a schedule, so one that differs is removed and added again.
    Status add(const ScheduleWish& wish, const client::Schedule& before) {
        const bool is_new = before.name.empty();
        client::Schedule reset;
        reset.name = before.name;
        reset.body = before.body;  // It has no default, and an export may lack it.
        auto after = changed_schedule(resets_ ? reset : before, wish);
        if (!after) return wanted_.wrong(wish.place, after.error());
        const bool hides_body = !is_new && before.body.empty();
        auto compared = *after;
        if (hides_body) compared.body.clear();
        auto all = differences(schedule_settings(before), schedule_settings(compared));
        const auto action = action_for(is_new, all);
        const auto steps = at(wish.place, schedule::Cron::check_steps(after->cron));
        // A seed file must not keep a broker from starting.
        const bool only_warns = is_seed() || context_.options.occasion == Occasion::reset;
        if (!steps && only_warns) err_ << "cmq: warning: " << steps.error().message << '\n';
        if (!only_warns && action != Action::keep) CMQ_TRY(steps);
        after->allows_any_step = !steps;
        if (action != Action::keep) {
            const auto queue = CMQ_TRY(target(wish.place, after->queue));
            CMQ_TRY(at(wish.place, check_schedule(*after, queue)));
        } else if (CMQ_TRY(if_there(client_.queue(after->queue)))) {
            CMQ_TRY(target(wish.place, after->queue));  // --prune must not delete it
        }
        const auto run = [is_new, schedule = *after](client::Client& client) -> Status {
            if (!is_new)
                CMQ_TRY(explain(client, "change", schedule.name,
                                client.remove_schedule(schedule.name)));
            return explain(client, "add the schedule", schedule.name,
                           client.add_schedule(schedule));
        };
        then_.push_back({action, "schedule", wish.name, std::move(all), run});
        then_.back().adds.schedules = is_new ? 1 : 0;
        if (!is_new) require(then_.back(), needs_to_unschedule, before.queue);
        require(then_.back(), broker::Needs(broker::Verb::send).lasting(), after->queue);
        if (!wish.time_zone && !after->time_zone.empty()) then_.back().omitted = {"time_zone"};
        if (hides_body && wish.body) then_.back().hidden = {"body"};
        if (action == Action::keep && then_.back().hidden.empty()) {
            then_.back().run = {};
        } else if (hides_body && (action == Action::keep || !wish.body)) {
            // Adding the schedule again needs its body. Adding it at every run of `cmq apply`, in
            // case the body differs, would keep postponing its next message.
            then_.back().refusal = "reading its body needs the right peek:" + before.queue;
        }
        return {};
    }

    void remove_schedule(const std::string& name, const std::string& queue) {
        remove("schedule", name, 0,
               [name](client::Client& client) { return client.remove_schedule(name); });
        require(last_.back(), needs_to_unschedule, queue);
    }

    /// The temporary subscriptions of `cmq subscribe` stay, unless their topic is deleted.
    Status remove_topics() {
        std::set<std::string> named;
        for (const auto& one : wanted_.subscriptions) named.insert(one.full_name());
        for (const auto& topic : CMQ_TRY(or_empty(client_.topics().all("")))) {
            const bool stays = topics_.contains(topic.name);
            for (const auto& one : CMQ_TRY(client_.topics().subscriptions(topic.name))) {
                const auto name = topic.name + '.' + one.name;
                if (stays && (named.contains(name) || LiveSubscription::is_name(one.name)))
                    continue;
                const auto details = CMQ_TRY(client_.topics().subscription(topic.name, one.name));
                remove("subscription", name, details.waiting,
                       [topic = topic.name, name = one.name](client::Client& client) {
                           return client.topics().unsubscribe(topic, name);
                       });
                if (details.attributes.rewind > 0)
                    last_.back().history = CMQ_TRY(client_.queue(name)).rewindable;
                require_to_alter(last_.back(), topic.name, details);
            }
            if (stays) continue;
            remove("topic", topic.name, 0, [name = topic.name](client::Client& client) {
                return client.topics().remove(name);
            });
            require(last_.back(), broker::Verb::manage, topic.name);
        }
        return {};
    }

    Status remove_queues() {
        std::vector<client::QueueDetails> others;
        for (const auto& queue : CMQ_TRY(or_empty(client_.all_queues(""))))
            if (!queues_.contains(queue.name)) others.push_back(CMQ_TRY(client_.queue(queue.name)));
        sort_sources_first(others);
        std::map<std::string, Words> schedules;  // by queue
        for (const auto& [name, one] : unnamed_schedules_) schedules[one.queue].push_back(name);
        for (const auto& queue : others) {
            for (const auto& name : schedules[queue.name]) remove_schedule(name, queue.name);
            remove(
                "queue", queue.name, queue.undeleted(),
                [name = queue.name](client::Client& client) { return client.delete_queue(name); });
            last_.back().undecided = queue.undecided;
            last_.back().history = queue.rewindable;
            last_.back().loss = lost_results(queue.name, queue.attributes);
            require(last_.back(), broker::Verb::manage, queue.name);
        }
        return {};
    }

    std::string lost_results(const std::string& queue, const broker::Attributes& attributes) const {
        const auto tickets = client::Ticket::list(client_, queue);
        if (!tickets) return attributes.results ? "the deletion may drop results of jobs" : "";
        return tickets->empty()
                   ? ""
                   : "the deletion would drop the results of " + counted(tickets->size(), "ticket");
    }

    void remove(const std::string& kind, const std::string& name, std::uint64_t messages,
                const std::function<Status(client::Client&)>& call) {
        const auto run = [call, name](client::Client& client) {
            return explain(client, "delete", name, call(client));
        };
        last_.push_back({Action::remove,
                         kind,
                         name,
                         {},
                         run,
                         messages == 0 ? "" : counted(messages, "message")});
    }

    const PlanContext& context_;
    client::Client& client_;
    const Resources& wanted_;
    const Others others_;
    const bool resets_;  // omitted settings
    std::ostream& err_;
    std::map<std::string, broker::Attributes> queues_;  // that the file names, as they will be
    std::map<std::string, bool> topics_;                // the same; whether by routing key
    std::map<std::string, Steps> queue_steps_;   // of each queue; the first creates or changes it
    std::map<std::string, std::uint64_t> sent_;  // messages that each queue ever had
    std::map<std::string, client::Schedule> unnamed_schedules_;
    Steps first_, then_, last_;
};

}  // namespace

Result<Steps> plan_resources(const PlanContext& context, client::Client& client,
                             const Resources& wanted) {
    return Planning(context, client, wanted).steps();
}

Pairs schedule_settings(const client::Schedule& schedule) {
    if (schedule.queue.empty()) return {};
    Pairs settings{{"to", config::yaml_quoted(schedule.queue)}};
    if (schedule.cron.empty()) {
        settings.emplace_back("every", config::format_duration(schedule.every));
    } else {
        settings.emplace_back("cron", config::yaml_quoted(schedule.cron));
        settings.emplace_back("time_zone", config::yaml_quoted(schedule.time_zone));
    }
    if (schedule.body.empty()) return settings;
    const bool is_text = is_utf8(schedule.body);
    settings.emplace_back(
        is_text ? "body" : "body_base64",
        config::yaml_quoted(is_text ? schedule.body : base64_encode(schedule.body)));
    return settings;
}

}  // namespace cmq::cmd
