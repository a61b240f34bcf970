#include "cluster/route/fan_out.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <iterator>
#include <utility>
#include <vector>

#include "cluster/route/fan_out_rounds.h"

namespace cmq::cluster {
namespace {

using AskPart = std::function<void(Call, engine::Continuation)>;

bool moves_clock(const Call& call) { return action_in<broker::MoveClock>(call) != nullptr; }

bool changes_key(const Call& call) {
    return action_in<broker::SetKey>(call) != nullptr ||
           action_in<broker::DeleteKey>(call) != nullptr;
}

const broker::RemoveNode* removal_in(const Call& call) {
    const auto* request = std::get_if<engine::ClusterRequest>(&call.what);
    return request ? std::get_if<broker::RemoveNode>(request) : nullptr;
}

/// Asks for further pages until the question's limit is reached, and answers with all as one.
template <class Asked, class Page>
void ask_for_pages(const AskPart& ask, const Call& call, Page so_far,
                   const engine::Continuation& done) {
    ask(call, [ask, next = call, all = std::move(so_far), done](broker::Answer answer) mutable {
        auto* page = reply_in<Page>(answer);
        if (!page) return done(std::move(answer));
        auto& query = std::get<broker::Query>(next.what);
        auto& asked = std::get<Asked>(query.question);
        const std::uint64_t count = page->queues.size();
        all.total = page->total;
        std::ranges::move(page->queues, std::back_inserter(all.queues));
        asked.offset += count;
        asked.limit -= std::min(count, asked.limit);
        if (count == 0 || asked.limit == 0 || asked.offset >= all.total)
            return done({broker::Reply{std::move(all)}, {}});
        query.is_follow_up = true;
        ask_for_pages<Asked>(ask, next, std::move(all), done);
    });
}

broker::Activity merged_activity(PartAnswers& answers) {
    broker::Activity all;
    for (auto& answer : answers) {
        auto& part = std::get<broker::Activity>(*answer.outcome);
        std::ranges::move(part.items, std::back_inserter(all.items));
        std::ranges::move(part.incidents, std::back_inserter(all.incidents));
        std::ranges::move(part.leases, std::back_inserter(all.leases));
        std::ranges::move(part.remarks, std::back_inserter(all.remarks));
        all.tracks_leases |= part.tracks_leases;
        all.is_held |= part.is_held;
        all.is_frozen |= part.is_frozen;
        all.progress += part.progress;
    }
    all.keep_first();
    return all;
}

/// Whether the look-up of an outbox's target leaves open that it takes a message now.
bool may_take_more(broker::Answer& answer) {
    const auto* view = reply_in<broker::QueueView>(answer);
    if (!view) return !lacks_queue(answer) && !is_refused_for(answer, Reason::subscription_missing);
    return std::cmp_less(view->ready + view->in_flight + view->delayed,
                         view->attributes.max_messages);
}

/// `answers` has one for each of `shards`.
std::vector<ShardId> unlisted_among(const std::vector<ShardId>& shards,
                                    const PartAnswers& answers) {
    std::vector<ShardId> unlisted;
    for (std::size_t place = 0; place < shards.size(); ++place)
        if (!answers[place].outcome) unlisted.push_back(shards[place]);
    return unlisted;
}

void add_shard_usage(broker::NamespaceList& all, const broker::NamespaceList& part) {
    for (const auto& view : part.namespaces) {
        const auto same =
            std::ranges::find(all.namespaces, view.number, &broker::NamespaceView::number);
        if (same == all.namespaces.end()) continue;
        same->usage = broker::combined_usage(same->usage, view.usage);
    }
}

}  // namespace

void FanOut::begin() {
    const auto& routes = *ports_.routes;
    if (const auto* removal = removal_in(*call_)) return remove_node(*removal);
    if (const auto* deletion = queue_deletion_in(*call_)) return check_deletion(*deletion);
    if (const auto link = link_named_by(*call_))
        return link->changes ? check_dead_letter_queue(*link) : check_target(*link);
    if (has_scope(*call_, broker::Scope::merged)) {
        asked_ = routes.shards_of(query().space);
        return list();
    }
    if (question_in<broker::ListNamespaces>(*call_) || action_in<broker::SetNamespace>(*call_))
        return ask_owner([this] { add_usage(); });
    if (changes_key(*call_)) return ask_owner([this] { add_key_links(); });
    if (shows_links(*call_)) return ask_owner([this] { finish_with_links(std::move(reply_)); });
    if (question_in<broker::ListOutboxes>(*call_)) return list_outboxes();
    // What happened before a split stays with the parent, so any shard may have records of it.
    ask_all(parts_for_all_shards(), [this](PartAnswers& answers) {
        if (question_in<broker::DescribeActivity>(*call_))
            return check_stopped_outboxes(merged_activity(answers));
        if (moves_clock(*call_)) return ports_.done(answers.front());
        if (const auto* audit = question_in<broker::ListAudit>(*call_))
            return finish(merged_audit(answers, audit->limit));
        finish(merged_trace(answers, std::get<broker::QueryTrack>(call_->what).limit));
    });
}

Call FanOut::part_for(ShardId shard) const {
    auto call = *call_;
    call.shard = shard;
    return call;
}

Call FanOut::part_for(ShardId shard, broker::Query part) const {
    auto call = part_for(shard);
    call.what = std::move(part);
    return call;
}

std::vector<Call> FanOut::parts_for_all_shards() const {
    std::vector<Call> calls;
    for (const auto shard : ports_.routes->live_shards()) calls.push_back(part_for(shard));
    return calls;
}

std::vector<Call> FanOut::parts_of_list(broker::Namespace space,
                                        const broker::Question& question) const {
    std::vector<Call> calls;
    calls.reserve(asked_.size());
    for (const auto shard : asked_) calls.push_back(part_for(shard, {space, question, {}, asked_}));
    return calls;
}

std::vector<Call> FanOut::own_calls(const std::vector<ShardId>& shards, broker::Query part,
                                    std::chrono::seconds timeout) const {
    part.is_follow_up = true;
    std::vector<Call> calls;
    calls.reserve(shards.size());
    for (const auto shard : shards)
        calls.push_back(
            {.what = part, .shard = shard, .deadline = ports_.clock->steady() + timeout});
    return calls;
}

void FanOut::ask_owner(std::function<void()> then) {
    ask_each({*call_}, [this, next = std::move(then)](PartAnswers& answers) {
        if (!answers.front().outcome) return ports_.done(answers.front());
        reply_ = *std::move(answers.front().outcome);
        next();
    });
}

/// Lists of queues are read to their limit, however many pages that takes.
void FanOut::ask_each(const std::vector<Call>& calls, Then then) {
    struct Round {
        PartAnswers answers{};
        std::atomic<std::size_t> open = 0;
        Then next{};
    };
    const auto round = std::make_shared<Round>();
    if (calls.empty()) return then(round->answers);
    round->answers.resize(calls.size());
    round->open = calls.size();
    round->next = std::move(then);
    for (std::size_t place = 0; place < calls.size(); ++place) {
        const engine::Continuation heard = [self = shared_from_this(), round,
                                            place](broker::Answer answer) {
            round->answers[place] = std::move(answer);
            if (--round->open == 0) round->next(round->answers);
        };
        const auto& call = calls[place];
        if (question_in<broker::CountQueues>(call)) {
            ask_for_pages<broker::CountQueues>(ports_.ask, call, broker::QueuesCounted{}, heard);
        } else if (question_in<broker::ListQueues>(call)) {
            ask_for_pages<broker::ListQueues>(ports_.ask, call, broker::QueueList{}, heard);
        } else {
            ports_.ask(call, heard);
        }
    }
}

void FanOut::ask_all(const std::vector<Call>& calls, Then then) {
    std::vector<ShardId> shards;
    shards.reserve(calls.size());
    for (const auto& call : calls) shards.push_back(call.shard);
    ask_each(calls, [this, shards, next = std::move(then)](PartAnswers& answers) {
        for (const auto& answer : answers)
            if (widen(answer)) return list();
        for (std::size_t place = 0; place < answers.size(); ++place) {
            const auto& answer = answers[place];
            if (is_unanswered(answer) || is_refused_for(answer, Reason::moved))
                return refuse_without(shards[place]);
            if (!answer.outcome) return ports_.done(answer);
        }
        next(answers);
    });
}

/// Returns whether `answer` names an owner that the list has left out, and adds that. It also
/// replaces a shard that was removed meanwhile by its heir.
bool FanOut::widen(const broker::Answer& answer) {
    const auto is_removed = [this](ShardId shard) { return ports_.routes->is_removed(shard); };
    if (!answer.outcome && std::ranges::any_of(asked_, is_removed)) {
        asked_ = ports_.routes->shards_of(query().space);
        return true;
    }
    if (asked_.empty() || !is_refused_for(answer, Reason::moved)) return false;
    const auto owner = answer.outcome.error().shard;
    if (owner == ShardId{} || std::ranges::binary_search(asked_, owner)) return false;
    asked_.insert(std::ranges::upper_bound(asked_, owner), owner);
    return true;
}

void FanOut::refuse(Reason reason, std::string field) const {
    conclude(broker::Refusal{reason, std::move(field)});
}

void FanOut::conclude(std::optional<broker::Refusal> refusal) const {
    if (!refusal) return ports_.done(std::nullopt);
    ports_.done(broker::Answer{tl::unexpected(*std::move(refusal)), {}});
}

/// The first shard has the namespaces; their other owners add what they use there. A change that
/// has been made does not fail for lack of that.
void FanOut::add_usage() {
    const auto& views = std::get<broker::NamespaceList>(reply_).namespaces;
    std::set<ShardId> owners;
    for (const auto& view : views) {
        const auto known = ports_.routes->shards_of(view.number);
        owners.insert(known.begin(), known.end());
        owners.insert(view.shards.begin(), view.shards.end());
    }
    owners.erase(broker::first_shard);
    const auto* change = std::get_if<broker::Command>(&call_->what);
    const std::vector<ShardId> shards(owners.begin(), owners.end());
    std::vector<Call> calls;
    for (const auto shard : shards) {
        auto& call = calls.emplace_back(part_for(shard));
        if (!change) continue;
        call.what = broker::Query{
            .space = change->space,
            .question = broker::ListNamespaces{std::to_string(views.front().number.value)},
            .is_follow_up = true};
        call.deadline = ports_.clock->steady() + optional_part_timeout;
    }
    ask_each(calls, [this, shards, change](PartAnswers& answers) {
        for (std::size_t place = 0; place < answers.size(); ++place) {
            auto& answer = answers[place];
            if (const auto* part = reply_in<broker::NamespaceList>(answer)) {
                add_shard_usage(std::get<broker::NamespaceList>(reply_), *part);
            } else if (!change &&
                       !is_refused_for(answer, Reason::namespace_missing)) {  // not adopted yet
                return is_unanswered(answer) ? refuse_without(shards[place]) : ports_.done(answer);
            }
        }
        finish(std::move(reply_));
    });
}

/// The node asks in its own name, as the client may have revoked its own key.
void FanOut::add_key_links() {
    auto& changed = std::get<broker::KeyChanged>(reply_);
    const auto& key = changed.view.key;
    const auto* set = action_in<broker::SetKey>(*call_);
    if (set && key.enabled && !(set->expires && key.expires)) return finish(std::move(reply_));
    const bool is_operator = key.rights.role == broker::Role::cluster_operator;
    auto shards = is_operator ? ports_.routes->live_shards() : ports_.routes->shards_of(key.space);
    std::erase(shards, broker::first_shard);
    const auto calls = own_calls(shards, {key.space, broker::ListKeyLinks{key.id, is_operator}},
                                 optional_part_timeout);
    ask_each(calls, [this, &changed, shards](PartAnswers& answers) {
        changed.unlisted_shards = unlisted_among(shards, answers);
        // Both sides of a split have a link until they are trimmed.
        for (auto& links : lists_in(answers, &broker::KeyChanged::links))
            for (auto& link : links)
                if (std::ranges::count(changed.links, link) == 0)
                    changed.links.push_back(std::move(link));
        finish(std::move(reply_));
    });
}

/// Outboxes fill while a shard is down, so the list goes without that shard, and names it.
void FanOut::list_outboxes() {
    const auto shards = ports_.routes->live_shards();
    std::vector<Call> calls;
    calls.reserve(shards.size());
    for (const auto shard : shards)
        calls.emplace_back(part_for(shard)).deadline =
            ports_.clock->steady() + optional_part_timeout;
    ask_each(calls, [this, shards](PartAnswers& answers) {
        broker::OutboxList all{.unlisted_shards = unlisted_among(shards, answers)};
        for (auto& answer : answers) {
            if (is_unanswered(answer)) continue;
            auto* part = reply_in<broker::OutboxList>(answer);
            if (!part) return ports_.done(answer);
            all.total += part->total;
            std::ranges::move(part->outboxes, std::back_inserter(all.outboxes));
        }
        all.keep_oldest();
        finish(std::move(all));
    });
}

/// A stopped outbox learns only by its next probe that its target has room again.
void FanOut::check_stopped_outboxes(broker::Activity first) {
    if (!first.is_idle()) return finish(std::move(first));
    reply_ = std::move(first);
    auto* activity = &std::get<broker::Activity>(reply_);
    std::vector<Call> calls;
    for (const auto& item : activity->items)
        if (item.target_space != 0) calls.push_back(look_up_call({item.target_space}, item.target));
    ask_each(calls, [this, activity](PartAnswers& answers) {
        auto answer = answers.begin();
        for (auto& item : activity->items)
            if (item.target_space != 0 && may_take_more(*answer++))
                item.kind = broker::ActivityKind::crossing;
        if (activity->is_idle()) return confirm_idle(activity->progress);
        activity->keep_first();
        finish(std::move(reply_));
    });
}

/// Work may pass from a shard that is read late to one that was read early. If no shard has made
/// progress by a second reading, all were idle between the two.
void FanOut::confirm_idle(std::uint64_t progress) {
    ask_all(parts_for_all_shards(), [this, progress](PartAnswers& answers) {
        auto second = merged_activity(answers);
        if (second.is_idle() && second.progress != progress)
            second.items.push_back({"(cluster)", broker::ActivityKind::firing});
        second.keep_first();
        finish(std::move(second));
    });
}

/// A node that its shard no longer has may be left from an attempt that ended halfway.
void FanOut::remove_node(const broker::RemoveNode& removal) {
    ask_each({*call_}, [this, node = removal.node](PartAnswers& left) {
        if (!left.front().outcome && !is_refused_for(left.front(), Reason::node_missing))
            return ports_.done(left.front());
        auto drop = part_for(broker::first_shard);
        drop.what = engine::ClusterRequest{broker::RemoveNode{node, true}};
        ask_each({drop}, [this](PartAnswers& dropped) { ports_.done(dropped.front()); });
    });
}

bool needs_fan_out(const ShardRoutes& routes, const Call& call) {
    if (!routes.is_scaled() || call.shard != ShardId{}) return false;
    // Only the shard that answers a list knows whether there is another.
    if (has_scope(call, broker::Scope::merged)) return true;
    if (!routes.has_several_shards()) return false;
    if (std::holds_alternative<broker::QueryTrack>(call.what) || moves_clock(call) ||
        has_scope(call, broker::Scope::all_shards) || action_in<broker::SetNamespace>(call) ||
        changes_key(call))
        return true;
    if (removal_in(call)) return routes.shard_of(call) != broker::first_shard;
    if (queue_deletion_in(call))
        return routes.shards_of(std::get<broker::Command>(call.what).space).size() > 1;
    if (shows_links(call))
        return call.client && routes.shards_of(std::get<broker::Query>(call.what).space).size() > 1;
    const auto link = link_named_by(call);
    if (!link) return false;
    if (link->changes) return routes.shards_of(link->space).size() > 1;  // a chain may leave it
    return routes.shard_of(look_up_call(link->space, link->target)) != routes.shard_of(call);
}

void fan_out(FanOutPorts ports, std::shared_ptr<const Call> call) {
    std::make_shared<FanOut>(std::move(ports), std::move(call))->begin();
}

}  // namespace cmq::cluster
