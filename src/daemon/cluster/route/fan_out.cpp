#include "cluster/route/fan_out.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <iterator>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "api/attributes.h"
#include "api/limits.h"
#include "broker/catalog/link_rules.h"

namespace cmq::cluster {
namespace {

using Reason = broker::Reason;
using PartAnswers = std::vector<broker::Answer>;
using AskPart = std::function<void(Call, engine::Continuation)>;

constexpr std::uint64_t whole_list = UINT32_MAX;  // as a limit
/// The view of a queue must not fail with another shard, so it goes without that shard's sources.
constexpr std::chrono::seconds sources_timeout{1};
/// For the parts of an answer that names the shards which it lacks.
constexpr std::chrono::seconds optional_part_timeout{5};

template <class Asked>
const Asked* question_in(const Call& call) {
    const auto* query = std::get_if<broker::Query>(&call.what);
    return query ? std::get_if<Asked>(&query->question) : nullptr;
}

template <class Wanted>
const Wanted* action_in(const Call& call) {
    const auto* command = std::get_if<broker::Command>(&call.what);
    return command ? std::get_if<Wanted>(&command->action) : nullptr;
}

/// Returns null if `answer` is a refusal.
template <class Wanted>
Wanted* reply_in(broker::Answer& answer) {
    return answer.outcome ? std::get_if<Wanted>(&*answer.outcome) : nullptr;
}

bool is_refused_for(const broker::Answer& answer, Reason reason) {
    return !answer.outcome && answer.outcome.error().reason == reason;
}

bool is_unanswered(const broker::Answer& answer) {
    return is_refused_for(answer, Reason::not_leader) ||
           is_refused_for(answer, Reason::unknown_outcome);
}

bool lacks_queue(const broker::Answer& answer) {
    return is_refused_for(answer, Reason::queue_missing) ||
           is_refused_for(answer, Reason::queue_name_format);
}

/// The page that a list asks for, in the order of the queues of `space`.
struct WantedPage {
    broker::Namespace space{};
    std::string_view search{};
    std::uint64_t offset = 0, limit = 0;
};

/// Returns nothing unless `call` lists a whole namespace.
std::optional<WantedPage> page_wanted_by(const Call& call) {
    const auto* query = std::get_if<broker::Query>(&call.what);
    if (!query) return std::nullopt;
    const auto page = [](broker::Namespace space, const auto& list, std::int64_t most) {
        return WantedPage{space, list.search, std::min(list.offset, whole_list),
                          std::min(list.limit, static_cast<std::uint64_t>(most))};
    };
    if (const auto* queues = question_in<broker::ListQueues>(call))
        return page(query->space, *queues, broker::queue_page_max);
    if (const auto* counts = question_in<broker::CountQueues>(call))
        return page(query->space, *counts, broker::queue_counts_max);
    const auto* views = question_in<broker::Describe>(call);
    if (views && views->kind != broker::Kind::subscription)
        return page(broker::space_of(query->space, views->kind), *views, broker::queue_page_max);
    const auto* subscriptions = question_in<broker::ListSubscriptions>(call);
    if (!subscriptions || !subscriptions->topic.empty()) return std::nullopt;
    return page(broker::space_of(query->space, broker::Kind::subscription), *subscriptions,
                broker::queue_counts_max);
}

bool is_list_of_shards(const Call& call) {
    return page_wanted_by(call) || question_in<broker::SumTraffic>(call) ||
           question_in<broker::DescribeFlow>(call);
}

broker::TrafficHistory merged_traffic(const PartAnswers& answers) {
    broker::TrafficHistory all;
    for (const auto& answer : answers) all.add(std::get<broker::TrafficHistory>(*answer.outcome));
    return all;
}

/// A queue that a command names beside its own.
struct NamedLink {
    broker::Namespace space{};  // the customer's
    std::string_view target{};
    std::string_view field{};  // that names it; empty: it is to take dead letters
    /// Only for the dead-letter queue of a queue:
    std::string_view source{};
    const broker::AttributeChanges* changes = nullptr;
};

/// Without a protocol the subscription keeps its own; then what is no URL must be a queue.
void name_target(NamedLink& link, const broker::Endpoint& to,
                 const broker::SubscriptionChanges& changes) {
    const bool is_queue = to.protocol == broker::Protocol::queue ||
                          (to.protocol == broker::Protocol{} && !to.address.empty() &&
                           to.address.find(':') == std::string_view::npos);
    link.target = is_queue ? to.address : changes.dead_letters.value_or("");
    if (is_queue) link.field = "endpoint";
}

std::optional<NamedLink> link_named_by(const Call& call) {
    const auto* command = std::get_if<broker::Command>(&call.what);
    if (!command) return std::nullopt;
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

bool moves_clock(const Call& call) { return action_in<broker::MoveClock>(call) != nullptr; }

bool changes_key(const Call& call) {
    return action_in<broker::SetKey>(call) != nullptr ||
           action_in<broker::DeleteKey>(call) != nullptr;
}

/// Whether one shard serves `call`, and its answer shows links whose other ends may lie elsewhere.
bool shows_links(const Call& call) {
    if (question_in<broker::GetQueue>(call))
        return broker::kind_of(std::get<broker::Query>(call.what).space) == broker::Kind::queue;
    return question_in<broker::GetSubscription>(call) != nullptr ||
           question_in<broker::ListSubscriptions>(call) != nullptr ||
           question_in<broker::MatchSubscriptions>(call) != nullptr ||
           question_in<broker::Describe>(call) != nullptr;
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

/// Returns null unless `call` deletes a queue; the same command also deletes topics.
const broker::DeleteQueue* queue_deletion_in(const Call& call) {
    const auto* command = std::get_if<broker::Command>(&call.what);
    if (!command || broker::kind_of(command->space) != broker::Kind::queue) return nullptr;
    return std::get_if<broker::DeleteQueue>(&command->action);
}

const broker::RemoveNode* removal_in(const Call& call) {
    const auto* request = std::get_if<engine::ClusterRequest>(&call.what);
    return request ? std::get_if<broker::RemoveNode>(request) : nullptr;
}

/// Returns the node's own call for the view of a queue.
Call look_up_call(broker::Namespace space, std::string_view queue) {
    broker::Query query{space, broker::GetQueue{queue}};
    query.is_follow_up = true;
    return {std::move(query)};
}

/// The same for a source of dead letters, which is a queue or a subscription.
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

/// Merges lists that are each in order. Returns, for each place, the list that fills it.
template <class Item, class Before>
std::vector<std::size_t> merge_order(const std::vector<std::vector<Item>>& lists,
                                     const Before& is_before) {
    std::vector<std::size_t> order;
    std::vector<std::size_t> taken(lists.size());
    for (;;) {
        auto first = lists.size();
        for (std::size_t each = 0; each < lists.size(); ++each) {
            if (taken[each] == lists[each].size()) continue;
            if (first == lists.size() ||
                is_before(lists[each][taken[each]], lists[first][taken[first]]))
                first = each;
        }
        if (first == lists.size()) return order;
        order.push_back(first);
        ++taken[first];
    }
}

/// Takes the items of `lists` in `order`. A list may have become shorter since that was made.
template <class Item>
std::vector<Item> in_merge_order(std::vector<std::vector<Item>> lists,
                                 const std::vector<std::size_t>& order) {
    std::vector<Item> all;
    std::vector<std::size_t> taken(lists.size());
    for (const auto each : order)
        if (taken[each] < lists[each].size()) all.push_back(std::move(lists[each][taken[each]++]));
    return all;
}

/// Moves one list out of each answer.
template <class Wanted, class Item>
std::vector<std::vector<Item>> lists_in(PartAnswers& answers, std::vector<Item> Wanted::*member) {
    std::vector<std::vector<Item>> lists(answers.size());
    for (std::size_t each = 0; each < answers.size(); ++each)
        if (auto* reply = reply_in<Wanted>(answers[each])) lists[each] = std::move(reply->*member);
    return lists;
}

std::set<std::string> probed_in(PartAnswers& answers,
                                std::vector<std::string> broker::TargetsProbed::*member) {
    std::set<std::string> all;
    for (const auto& names : lists_in(answers, member)) all.insert(names.begin(), names.end());
    return all;
}

template <class Item>
void keep_page(std::vector<Item>& all, std::uint64_t offset, std::uint64_t limit) {
    const auto skipped = std::min<std::uint64_t>(offset, all.size());
    all.erase(all.begin(), all.begin() + static_cast<std::ptrdiff_t>(skipped));
    if (all.size() > limit) all.resize(limit);
}

/// Returns the views that have one of `names`, in the order of these.
template <class View, class NameOf>
std::vector<View> in_order_of_names(const std::vector<std::vector<View>>& lists,
                                    const std::vector<std::string_view>& names,
                                    const NameOf& name_of) {
    std::vector<View> all;
    for (const auto name : names)
        for (const auto& list : lists) {
            const auto is_it = [&](const View& view) { return name_of(view) == name; };
            const auto found = std::ranges::find_if(list, is_it);
            if (found == list.end()) continue;
            all.push_back(*found);
            break;
        }
    return all;
}

/// The first answer is that of the first shard. A shard's page is complete down to its `next`, so
/// the merged page ends at the highest of these.
broker::AuditPage merged_audit(PartAnswers& answers, std::uint64_t limit) {
    broker::AuditPage all;
    for (auto& answer : answers) {
        auto* page = reply_in<broker::AuditPage>(answer);
        if (!page) continue;
        if (&answer == &answers.front()) all.limits = page->limits;
        all.next = std::max(all.next, page->next);
        std::ranges::move(page->records, std::back_inserter(all.records));
    }
    const auto lowest = all.next.value_or(0);
    std::erase_if(all.records, [lowest](const auto& record) { return record.number < lowest; });
    std::ranges::sort(all.records, std::greater{}, &broker::AuditRecord::number);
    const auto most = std::clamp<std::uint64_t>(limit, 1, broker::audit_page.most);
    if (all.records.size() <= most) return all;
    all.records.resize(most);
    all.next = all.records.back().number;
    return all;
}

/// The founders of a shard may have recorded events of its parent, under the same positions.
broker::TrackFound merged_trace(PartAnswers& answers, std::uint64_t limit) {
    auto lists = lists_in(answers, &broker::TrackFound::lines);
    std::set<std::tuple<std::uint64_t, std::uint32_t, broker::MessageId, std::string>> seen;
    const auto is_known = [&seen](const broker::TrackLine& line) {
        return !seen.emplace(line.index, line.number, line.event.id, line.event.queue).second;
    };
    for (auto& list : lists) std::erase_if(list, is_known);
    const auto order =
        merge_order(lists, [](const auto& a, const auto& b) { return a.event.at < b.event.at; });
    auto lines = in_merge_order(std::move(lists), order);
    keep_page(lines, lines.size() - std::min<std::uint64_t>(limit, lines.size()), limit);
    return {std::move(lines)};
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

/// One call, until its last round. Only one round is under way at a time.
class FanOut : public std::enable_shared_from_this<FanOut> {
public:
    FanOut(FanOutPorts ports, std::shared_ptr<const Call> call)
        : ports_(std::move(ports)), call_(std::move(call)) {}

    void begin();

private:
    using Then = std::function<void(PartAnswers&)>;

    const broker::Query& query() const { return std::get<broker::Query>(call_->what); }
    /// Returns the client's call, for one shard.
    Call part_for(ShardId shard) const;
    Call part_for(ShardId shard, broker::Query part) const;
    std::vector<Call> parts_for_all_shards() const;
    /// Returns a call to each of `asked_` for its part of a list.
    std::vector<Call> parts_of_list(broker::Namespace space,
                                    const broker::Question& question) const;
    /// Returns the node's own call to each of `shards`.
    std::vector<Call> own_calls(const std::vector<ShardId>& shards, broker::Query part,
                                std::chrono::seconds timeout) const;
    /// Takes the client's call to its one shard. A refusal ends it; otherwise `reply_` is set.
    void ask_owner(std::function<void()> then);
    void ask_each(const std::vector<Call>& calls, Then then);
    /// The same, but a refusal ends the call, or begins its list anew with one more shard.
    void ask_all(const std::vector<Call>& calls, Then then);
    bool widen(const broker::Answer& answer);
    void finish(broker::Reply reply) const { ports_.done(broker::Answer{std::move(reply), {}}); }
    void refuse(Reason reason, std::string field) const;
    void refuse_without(ShardId shard) const {
        refuse(Reason::shard_unavailable, "shard " + std::to_string(shard.value));
    }
    /// Ends a check: without a refusal, the client's call goes on to its shard.
    void conclude(std::optional<broker::Refusal> refusal) const;

    void list();
    void list_page(const WantedPage& page);
    void on_listed(const WantedPage& page, PartAnswers& answers);
    void fetch_page(const WantedPage& page, std::vector<std::size_t> order, std::uint64_t total);
    void describe_named(const broker::Describe& question);
    void finish_with_links(broker::Reply reply);
    void add_sources(broker::Namespace space, const std::vector<broker::QueueView*>& views,
                     std::function<void()> then);
    void finish_counts(broker::QueuesCounted counted);
    void add_missing_targets();
    void add_usage();
    void add_key_links();
    void list_flow();
    void list_outboxes();
    void check_stopped_outboxes(broker::Activity first);
    void confirm_idle(std::uint64_t progress);
    void remove_node(const broker::RemoveNode& removal);

    void check_target(const NamedLink& link);
    void check_kept_dead_letter_queue(const NamedLink& link, const broker::SetSubscription& change);
    void check_dead_letter_queue(const NamedLink& link);
    void follow_chain(const NamedLink& link, std::string next);
    void check_link(const NamedLink& link, broker::DeadLetterLink facts);
    void check_deletion(const broker::DeleteQueue& deletion);
    /// Returns whether a look-up got no verdict; then it has ended the call.
    bool has_failed(const broker::Answer& answer) const;

    const FanOutPorts ports_;
    const std::shared_ptr<const Call> call_;
    std::vector<ShardId> asked_{};                // for a list; rising
    broker::Reply reply_{};                       // while later rounds add to it
    broker::QueueView source_{}, target_{};       // of a dead-letter link
    std::set<std::string, std::less<>> chain_{};  // queues behind its target
};

void FanOut::begin() {
    const auto& routes = *ports_.routes;
    if (const auto* removal = removal_in(*call_)) return remove_node(*removal);
    if (const auto* deletion = queue_deletion_in(*call_)) return check_deletion(*deletion);
    if (const auto link = link_named_by(*call_))
        return link->changes ? check_dead_letter_queue(*link) : check_target(*link);
    if (is_list_of_shards(*call_)) {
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

/// Every `cmq expect` asks this first, so it must not wait for a shard that it may not need.
void FanOut::list_flow() {
    auto parts = parts_of_list(query().space, query().question);
    if (parts.size() > 1)
        for (auto& part : parts) part.deadline = ports_.clock->steady() + sources_timeout;
    ask_each(parts, [this](PartAnswers& answers) {
        broker::FlowList all;
        for (auto& answer : answers) {
            if (widen(answer)) return list();
            auto* part = reply_in<broker::FlowList>(answer);
            if (!part && !is_unanswered(answer) && !is_refused_for(answer, Reason::moved))
                return ports_.done(answer);
            all.is_partial |= !part || part->is_partial;
            if (part)
                for (auto& row : part->rows) all.add(std::move(row));
        }
        finish(std::move(all));
    });
}

void FanOut::list() {
    if (question_in<broker::SumTraffic>(*call_))
        return ask_all(parts_of_list(query().space, query().question),
                       [this](PartAnswers& answers) { finish(merged_traffic(answers)); });
    if (question_in<broker::DescribeFlow>(*call_)) return list_flow();
    if (asked_.size() == 1) {
        auto whole = parts_of_list(query().space, query().question);
        return ports_.ask(std::move(whole.front()),
                          [self = shared_from_this()](const broker::Answer& answer) {
                              self->widen(answer) ? self->list() : self->ports_.done(answer);
                          });
    }
    const auto* views = question_in<broker::Describe>(*call_);
    if (views && !views->names.empty()) return describe_named(*views);
    const auto page = page_wanted_by(*call_).value_or(WantedPage{});
    if (page.limit == 0 && !question_in<broker::ListSubscriptions>(*call_))
        return refuse(Reason::out_of_range, "limit");
    list_page(page);
}

/// Only counts say when a queue was created, so they give the order of every list.
void FanOut::list_page(const WantedPage& page) {
    const auto* names = question_in<broker::ListQueues>(*call_);
    const bool is_filtered = names && !names->dead_letters_to.empty();
    const auto most = is_filtered ? whole_list : page.offset + page.limit + 1;
    auto calls = parts_of_list(page.space, broker::CountQueues{page.search, 0, most});
    if (is_filtered)
        for (auto& call : parts_of_list(
                 page.space, broker::ListQueues{page.search, 0, most, names->dead_letters_to})) {
            std::get<broker::Query>(call.what).is_follow_up = true;
            calls.push_back(std::move(call));
        }
    ask_all(calls, [this, page](PartAnswers& answers) { on_listed(page, answers); });
}

/// `answers` has the counts of each shard, and then its sources if the list is of those.
void FanOut::on_listed(const WantedPage& page, PartAnswers& answers) {
    const auto shards = asked_.size();
    std::vector<std::vector<broker::QueueCounts>> lists(shards);
    std::uint64_t total = 0;
    for (std::size_t each = 0; each < shards; ++each) {
        auto& counted = std::get<broker::QueuesCounted>(*answers[each].outcome);
        if (answers.size() > shards) {
            std::set<broker::QueueId> sources;
            const auto& filtered = std::get<broker::QueueList>(*answers[shards + each].outcome);
            for (const auto& source : filtered.queues) sources.insert(source.first);
            std::erase_if(counted.queues,
                          [&sources](const auto& queue) { return !sources.contains(queue.id); });
            counted.total = counted.queues.size();
        }
        total += counted.total;
        lists[each] = std::move(counted.queues);
    }
    auto order = merge_order(lists, [](const auto& a, const auto& b) {
        return std::tie(a.created, a.name) < std::tie(b.created, b.name);
    });
    const bool has_counts = question_in<broker::CountQueues>(*call_) != nullptr;
    if (!has_counts && !question_in<broker::ListQueues>(*call_))
        return fetch_page(page, std::move(order), total);
    auto queues = in_merge_order(std::move(lists), order);
    keep_page(queues, page.offset, page.limit);
    if (has_counts) return finish_counts({total, std::move(queues)});
    broker::QueueList names{total, {}};
    for (auto& queue : queues) names.queues.emplace_back(queue.id, std::move(queue.name));
    finish(std::move(names));
}

/// Asks each shard the client's question, for just the items that it has on the page.
void FanOut::fetch_page(const WantedPage& page, std::vector<std::size_t> order,
                        std::uint64_t total) {
    std::vector<std::uint64_t> before(asked_.size());
    for (std::size_t place = 0; place < order.size() && place < page.offset; ++place)
        ++before[order[place]];
    keep_page(order, page.offset, page.limit);
    auto calls = parts_of_list(query().space, query().question);
    for (std::size_t each = 0; each < calls.size(); ++each) {
        auto& part = std::get<broker::Query>(calls[each].what);
        part.is_follow_up = true;
        const auto count = static_cast<std::uint64_t>(std::ranges::count(order, each));
        const auto narrow = [&](auto& question) {
            question.offset = before[each];
            question.limit = std::max<std::uint64_t>(count, 1);  // 0 would be refused
        };
        if (auto* views = std::get_if<broker::Describe>(&part.question)) {
            narrow(*views);
        } else {
            narrow(std::get<broker::ListSubscriptions>(part.question));
        }
    }
    ask_all(calls, [this, order, total](PartAnswers& answers) {
        if (question_in<broker::ListSubscriptions>(*call_)) {
            auto lists = lists_in(answers, &broker::SubscriptionList::subscriptions);
            return finish_with_links(
                broker::SubscriptionList{total, in_merge_order(std::move(lists), order)});
        }
        broker::Described all;
        all.total = total;
        all.queues = in_merge_order(lists_in(answers, &broker::Described::queues), order);
        all.topics = in_merge_order(lists_in(answers, &broker::Described::topics), order);
        finish_with_links(std::move(all));
    });
}

void FanOut::describe_named(const broker::Describe& question) {
    auto unpaged = question;
    unpaged.offset = 0;
    unpaged.limit = question.names.size();
    ask_all(parts_of_list(query().space, unpaged), [this, question](PartAnswers& answers) {
        broker::Described all;
        all.queues = in_order_of_names(
            lists_in(answers, &broker::Described::queues), question.names,
            [](const broker::QueueView& view) -> std::string_view { return view.name; });
        all.topics = in_order_of_names(
            lists_in(answers, &broker::Described::topics), question.names,
            [](const broker::TopicView& view) -> std::string_view { return view.queue.name; });
        all.total = all.queues.size() + all.topics.size();
        keep_page(all.queues, question.offset, question.limit);
        keep_page(all.topics, question.offset, question.limit);
        finish_with_links(std::move(all));
    });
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

/// Marks the queues that take dead letters only from other shards. During an upgrade, these cannot
/// be asked.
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

}  // namespace

bool needs_fan_out(const ShardRoutes& routes, const Call& call) {
    if (!routes.is_scaled() || call.shard != ShardId{}) return false;
    if (is_list_of_shards(call)) return true;  // Only its shard knows whether there is another.
    if (!routes.has_several_shards()) return false;
    if (std::holds_alternative<broker::QueryTrack>(call.what) || moves_clock(call) ||
        question_in<broker::ListAudit>(call) || question_in<broker::ListNamespaces>(call) ||
        question_in<broker::ListOutboxes>(call) || action_in<broker::SetNamespace>(call) ||
        question_in<broker::DescribeActivity>(call) || changes_key(call))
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
