// Lists that several shards answer, merged in the order that a single state would give.
#include <algorithm>
#include <tuple>

#include "api/limits.h"
#include "cluster/route/fan_out_rounds.h"

namespace cmq::cluster {
namespace {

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

broker::TrafficHistory merged_traffic(const PartAnswers& answers) {
    broker::TrafficHistory all;
    for (const auto& answer : answers) all.add(std::get<broker::TrafficHistory>(*answer.outcome));
    return all;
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

template <class Item>
void keep_page(std::vector<Item>& all, std::uint64_t offset, std::uint64_t limit) {
    const auto skipped = std::min<std::uint64_t>(offset, all.size());
    all.erase(all.begin(), all.begin() + static_cast<std::ptrdiff_t>(skipped));
    if (all.size() > limit) all.resize(limit);
}

broker::QueueList merged_names(PartAnswers& answers, std::uint64_t limit) {
    auto lists = lists_in(answers, &broker::QueueList::queues);
    const auto order =
        merge_order(lists, [](const auto& a, const auto& b) { return a.second < b.second; });
    broker::QueueList all{0, in_merge_order(std::move(lists), order)};
    keep_page(all.queues, 0, limit);
    return all;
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

}  // namespace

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
    if (const auto* names = question_in<broker::ListNames>(*call_))
        return ask_all(parts_of_list(query().space, query().question),
                       [this, limit = names->limit](PartAnswers& answers) {
                           finish(merged_names(answers, limit));
                       });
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

}  // namespace cmq::cluster
