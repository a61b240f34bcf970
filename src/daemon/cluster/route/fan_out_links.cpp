// Links whose ends lie in different shards: shown in views, and checked before a command.
#include <algorithm>

#include "api/attributes.h"
#include "cluster/route/fan_out_rounds.h"

namespace cmq::cluster {
namespace {

/// Without a protocol the subscription keeps its own; then what is no URL must be a queue.
void name_target(NamedLink& link, const broker::Endpoint& to,
                 const broker::SubscriptionChanges& changes) {
    const bool is_queue = to.protocol == broker::Protocol::queue ||
                          (to.protocol == broker::Protocol{} && !to.address.empty() &&
                           to.address.find(':') == std::string_view::npos);
    link.target = is_queue ? to.address : changes.dead_letters.value_or("");
    if (is_queue) link.field = "endpoint";
}

/// A subscription in an answer that delivers to a queue, and shows no failure. It points into that
/// answer.
struct ShownSubscription {
    const std::string* target = nullptr;
    std::string* failure = nullptr;
    broker::SubscriptionView* view = nullptr;  // null: it is an item of a list
};

std::vector<ShownSubscription> subscriptions_shown_in(broker::Reply& reply) {
    std::vector<ShownSubscription> shown;
    const auto add = [&shown](const auto& one, std::string& failure,
                              broker::SubscriptionView* view) {
        if (one.protocol == broker::Protocol::queue && failure.empty())
            shown.push_back({&one.address, &failure, view});
    };
    if (auto* view = std::get_if<broker::SubscriptionView>(&reply)) add(*view, view->failure, view);
    if (auto* described = std::get_if<broker::Described>(&reply))
        for (auto& view : described->subscriptions) add(view, view.failure, &view);
    if (auto* list = std::get_if<broker::SubscriptionList>(&reply))
        for (auto& item : list->subscriptions)
            if (auto& counts = item.counts) add(item, counts->failure, nullptr);
    return shown;
}

/// Like look_up_call, for a source of dead letters, which is a queue or a subscription.
Call source_look_up_call(broker::Namespace space, std::string_view source) {
    auto call = look_up_call(space, source);
    if (const auto name = broker::subscription_in(source))
        std::get<broker::Query>(call.what).question =
            broker::GetSubscription{name->topic, name->name};
    return call;
}

/// Whether `answer` shows a source that needs its dead-letter queue.
bool keeps_dead_letter_queue(broker::Answer& answer) {
    if (const auto* queue = reply_in<broker::QueueView>(answer))
        return broker::needs_dead_letter_queue(queue->attributes, false);
    const auto* subscription = reply_in<broker::SubscriptionView>(answer);
    return subscription && broker::needs_dead_letter_queue(subscription->queue.attributes,
                                                           subscription->attributes.sns_rules);
}

std::set<std::string> probed_in(PartAnswers& answers,
                                std::vector<std::string> broker::TargetsProbed::*member) {
    std::set<std::string> all;
    for (const auto& names : lists_in(answers, member)) all.insert(names.begin(), names.end());
    return all;
}

}  // namespace

std::optional<NamedLink> link_named_by(const Call& call) {
    const auto* command = std::get_if<broker::Command>(&call.what);
    if (!command || broker::is_dry_run(command->action)) return std::nullopt;
    NamedLink link{broker::space_of(command->space, broker::Kind::queue)};
    const auto& action = command->action;
    if (const auto* create = std::get_if<broker::CreateQueue>(&action)) {
        link.source = create->queue;
        link.changes = &create->attributes;
    } else if (const auto* set = std::get_if<broker::SetQueueAttributes>(&action)) {
        link.source = set->queue;
        link.changes = &set->attributes;
    } else if (const auto* subscribe = std::get_if<broker::Subscribe>(&action)) {
        if (!subscribe->may_lack_queue) name_target(link, subscribe->to, subscribe->attributes);
    } else if (const auto* change = std::get_if<broker::SetSubscription>(&action)) {
        name_target(link, change->to.value_or(broker::Endpoint{}), change->attributes);
    } else if (const auto* move = std::get_if<broker::MoveMessages>(&action)) {
        link.target = move->to;
        link.field = "targetQueueName";
    } else if (const auto* schedule = std::get_if<broker::AddSchedule>(&action)) {
        link.target = schedule->queue;
    }
    if (link.changes && command->space == link.space)
        link.target = link.changes->dead_letters.value_or("");
    return link.target.empty() ? std::nullopt : std::optional(link);
}

bool shows_links(const Call& call) {
    if (has_scope(call, broker::Scope::queue_and_links))
        return broker::kind_of(std::get<broker::Query>(call.what).space) == broker::Kind::queue;
    return has_scope(call, broker::Scope::topic_and_links);
}

const broker::DeleteQueue* queue_deletion_in(const Call& call) {
    const auto* command = std::get_if<broker::Command>(&call.what);
    if (!command || broker::kind_of(command->space) != broker::Kind::queue) return nullptr;
    return std::get_if<broker::DeleteQueue>(&command->action);
}

Call look_up_call(broker::Namespace space, std::string_view queue) {
    broker::Query query{space, broker::GetQueue{queue}};
    query.is_follow_up = true;
    return {std::move(query)};
}

void FanOut::finish_with_links(broker::Reply reply) {
    reply_ = std::move(reply);
    std::vector<broker::QueueView*> views;
    if (auto* one = std::get_if<broker::QueueView>(&reply_)) views.push_back(one);
    if (auto* described = std::get_if<broker::Described>(&reply_))
        for (auto& view : described->queues) views.push_back(&view);
    add_sources(query().space, views, [this] { add_missing_targets(); });
}

/// Queues and subscriptions both have dead letters. `views` point into this object.
void FanOut::add_sources(broker::Namespace space, const std::vector<broker::QueueView*>& views,
                         std::function<void()> then) {
    const auto& routes = *ports_.routes;
    const auto shards = routes.shards_of(space);
    // A view shows what the client may see; the rules for links count all sources.
    const bool is_shown = std::holds_alternative<broker::Query>(call_->what);
    const auto deadline = ports_.clock->steady() + sources_timeout;
    std::vector<Call> calls;
    std::vector<std::pair<broker::QueueView*, ShardId>> targets;  // of each call
    for (auto* view : views) {
        const auto owner = routes.shard_of(look_up_call(space, view->name));
        for (const auto shard : shards)
            for (const auto kind : {broker::Kind::queue, broker::Kind::subscription}) {
                if (shard == owner) continue;
                broker::Query sources{broker::space_of(space, kind),
                                      broker::ListQueues{{}, 0, whole_list, view->name}};
                sources.is_follow_up = true;
                auto call = is_shown ? *call_ : Call{};
                call.what = std::move(sources);
                call.shard = shard;
                if (is_shown) call.deadline = deadline;
                calls.push_back(std::move(call));
                targets.emplace_back(view, shard);
            }
    }
    ask_each(calls, [targets, next = std::move(then)](PartAnswers& answers) {
        for (std::size_t place = 0; place < answers.size(); ++place) {
            auto* found = reply_in<broker::QueueList>(answers[place]);
            const auto [view, shard] = targets[place];
            if (!found && std::ranges::count(view->unlisted_shards, shard) == 0)
                view->unlisted_shards.push_back(shard);
            if (!found) continue;
            auto& sources = view->sources;
            std::ranges::move(found->queues, std::back_inserter(sources));
            std::ranges::sort(sources);
            sources.erase(std::unique(sources.begin(), sources.end()), sources.end());
        }
        next();
    });
}

/// Marks the queues that take dead letters only from other shards.
void FanOut::finish_counts(broker::QueuesCounted counted) {
    broker::ProbeTargets probe;
    for (const auto& queue : counted.queues)
        if (!queue.takes_dead_letters) probe.queues.push_back(queue.name);
    if (probe.queues.empty() || broker::kind_of(query().space) != broker::Kind::queue)
        return finish(std::move(counted));
    ask_each(own_calls(asked_, {query().space, std::move(probe)}, optional_part_timeout),
             [this, all = std::move(counted)](PartAnswers& answers) mutable {
                 for (std::size_t place = 0; place < answers.size(); ++place)
                     if (is_unanswered(answers[place])) return refuse_without(asked_[place]);
                 const auto targets =
                     probed_in(answers, &broker::TargetsProbed::taking_dead_letters);
                 for (auto& queue : all.queues)
                     queue.takes_dead_letters |= targets.contains(queue.name);
                 finish(std::move(all));
             });
}

/// A shard learns that a queue of another is missing only when it has a message for it.
void FanOut::add_missing_targets() {
    const auto space = broker::space_of(query().space, broker::Kind::queue);
    const auto shown = subscriptions_shown_in(reply_);
    broker::ProbeTargets probe;
    std::set<ShardId> owners;
    for (const auto& subscription : shown) {
        probe.queues.push_back(*subscription.target);
        owners.insert(ports_.routes->shard_of(look_up_call(space, *subscription.target)));
    }
    const auto calls =
        own_calls({owners.begin(), owners.end()}, {space, std::move(probe)}, sources_timeout);
    ask_each(calls, [this, shown](PartAnswers& answers) {
        const auto missing = probed_in(answers, &broker::TargetsProbed::missing);
        for (const auto& [target, failure, view] : shown) {
            if (!missing.contains(*target)) continue;
            *failure = "the queue does not exist";
            if (view) view->failed_at = view->queue.oldest;
        }
        finish(std::move(reply_));
    });
}

bool FanOut::has_failed(const broker::Answer& answer) const {
    if (answer.outcome || lacks_queue(answer)) return false;
    is_unanswered(answer) ? refuse(Reason::not_leader, answer.outcome.error().field)
                          : ports_.done(answer);
    return true;
}

// The checks below gather the facts for broker/catalog/link_rules.h, as apply does in one shard.

void FanOut::check_target(const NamedLink& link) {
    ask_each({look_up_call(link.space, link.target)}, [this, link](PartAnswers& answers) {
        if (has_failed(answers.front())) return;
        const auto* target = reply_in<broker::QueueView>(answers.front());
        const auto& action = std::get<broker::Command>(call_->what).action;
        if (const auto* schedule = std::get_if<broker::AddSchedule>(&action)) {
            if (!target) return ports_.done(answers.front());
            return conclude(broker::check_schedule_link(schedule->body, target->attributes));
        }
        if (target) return ports_.done(std::nullopt);
        if (!link.field.empty()) return refuse(Reason::queue_missing, std::string(link.field));
        if (const auto* change = std::get_if<broker::SetSubscription>(&action))
            return check_kept_dead_letter_queue(link, *change);
        conclude(broker::dead_letter_queue_missing(link.target));
    });
}

/// Under the rules of SNS, a subscription may name its dead-letter queue again after that was
/// deleted.
void FanOut::check_kept_dead_letter_queue(const NamedLink& link,
                                          const broker::SetSubscription& change) {
    const Call call{broker::Query{.space = link.space,
                                  .question = broker::GetSubscription{change.topic, change.name},
                                  .is_follow_up = true}};
    ask_each({call}, [this, link, &change](PartAnswers& answers) {
        if (has_failed(answers.front())) return;
        const auto* present = reply_in<broker::SubscriptionView>(answers.front());
        if (present && present->attributes.dead_letters == link.target &&
            change.attributes.sns_rules.value_or(present->attributes.sns_rules))
            return ports_.done(std::nullopt);
        conclude(broker::dead_letter_queue_missing(link.target));
    });
}

void FanOut::check_dead_letter_queue(const NamedLink& link) {
    const std::vector<Call> calls{look_up_call(link.space, link.source),
                                  look_up_call(link.space, link.target)};
    ask_each(calls, [this, link](PartAnswers& answers) {
        if (has_failed(answers.front())) return;
        auto* source = reply_in<broker::QueueView>(answers.front());
        const bool creates = std::holds_alternative<broker::CreateQueue>(
            std::get<broker::Command>(call_->what).action);
        const bool is_left_to_apply = creates == (source != nullptr) ||
                                      link.source == link.target ||
                                      is_refused_for(answers.front(), Reason::queue_name_format);
        if (is_left_to_apply || (source && source->attributes.dead_letters == link.target))
            return ports_.done(std::nullopt);
        if (has_failed(answers.back())) return;
        auto* target = reply_in<broker::QueueView>(answers.back());
        if (!target) return conclude(broker::dead_letter_queue_missing(link.target));
        if (source) source_ = std::move(*source);
        target_ = std::move(*target);
        follow_chain(link, target_.attributes.dead_letters);
    });
}

/// Two changes at once may have closed a cycle that does not pass through the source.
void FanOut::follow_chain(const NamedLink& link, std::string next) {
    if (next == link.source) return check_link(link, {.closes_cycle = true});
    const auto [name, is_new] = chain_.insert(std::move(next));
    if (name->empty() || !is_new) return check_link(link, {});
    ask_each({look_up_call(link.space, *name)}, [this, link](PartAnswers& answers) {
        if (has_failed(answers.front())) return;
        const auto* view = reply_in<broker::QueueView>(answers.front());
        follow_chain(link, view ? view->attributes.dead_letters : std::string());
    });
}

/// Asks the other shards for sources only if the verdict depends on them.
void FanOut::check_link(const NamedLink& link, broker::DeadLetterLink facts) {
    facts.target = target_.name;
    facts.is_unrestricted = link.changes->any_range || link.changes->sqs_ranges;
    facts.target_has_dead_letter_queue = !target_.attributes.dead_letters.empty();
    if (auto refusal = broker::check_dead_letter_link(facts); refusal || facts.is_unrestricted)
        return conclude(std::move(refusal));
    std::vector<broker::QueueView*> views{&target_};
    if (!source_.name.empty()) views.push_back(&source_);
    add_sources(link.space, views, [this, facts]() mutable {
        facts.source_takes_dead_letters = !source_.sources.empty();
        facts.other_sources = target_.sources.size();
        conclude(broker::check_dead_letter_link(facts));
    });
}

/// A shard that is down does not keep the queue; its dead letters wait in their outbox.
void FanOut::check_deletion(const broker::DeleteQueue& deletion) {
    const auto space = std::get<broker::Command>(call_->what).space;
    target_.name = deletion.queue;
    add_sources(space, {&target_}, [this, space] {
        std::vector<Call> calls;
        calls.reserve(target_.sources.size());
        for (const auto& source : target_.sources)
            calls.push_back(source_look_up_call(space, source.second));
        ask_each(calls, [this](PartAnswers& answers) {
            const auto found = std::ranges::find_if(answers, keeps_dead_letter_queue);
            if (found == answers.end()) return ports_.done(std::nullopt);
            const auto& name =
                target_.sources[static_cast<std::size_t>(found - answers.begin())].second;
            conclude(broker::dead_letter_queue_in_use(
                name, call_->client ? call_->client->rights : broker::all_verbs()));
        });
    });
}

}  // namespace cmq::cluster
