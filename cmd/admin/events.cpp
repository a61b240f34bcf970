// `cmq events` tells what changes at the broker.
//
// No node records such changes. So the command polls queues, topics and nodes, and compares them
// with what it saw before.
#include <algorithm>
#include <limits>
#include <map>
#include <utility>

#include "api/plain_words.h"
#include "base/clock.h"
#include "cli/errors.h"
#include "cli/message_printer.h"
#include "cli/output.h"
#include "cli/print.h"
#include "cmd/commands.h"
#include "flow/inspect/observing.h"

namespace cmq::cmd {
namespace {

using std::chrono::milliseconds;

struct Event {
    std::string what, subject, detail{};
    std::optional<Stamp> at{};  // nothing: it was noticed now
};
using Events = std::vector<Event>;

struct Inventory {
    std::map<std::string, client::QueueName> queues;                // by name
    std::map<std::string, std::string> topics;                      // ids by name
    std::map<std::string, client::SubscriptionName> subscriptions;  // by id
    client::ClusterDetails cluster;
    std::string refuses;  // why no messages are taken; empty: they are
};

Result<Inventory> look(client::Client& client) {
    Inventory view;
    for (auto& queue : CMQ_TRY(client.all_queues("", client::Client::Counts::wanted)))
        view.queues[queue.name] = std::move(queue);
    for (auto& topic : CMQ_TRY(client.topics().all(""))) view.topics[topic.name] = topic.id;
    if (!view.topics.empty())
        for (const auto& each : CMQ_TRY(client.topics().all_subscriptions("")))
            view.subscriptions[each.id] = each;
    if (auto cluster = client.admin().cluster()) {
        view.cluster = *std::move(cluster);
    } else if (cluster.error().code != Code::forbidden) {  // Only operators see the nodes.
        return tl::unexpected(cluster.error());
    }
    const auto ready = client.admin().ready();
    if (!ready && ready.error().code != Code::unavailable) return tl::unexpected(ready.error());
    if (!ready) view.refuses = ready.error().message;
    return view;
}

/// errors  as Client::peek.
Result<Event> dead_letters(client::Client& client, const client::QueueName& queue,
                           std::uint64_t from, std::uint64_t sent) {
    constexpr std::uint32_t most = 100;
    std::map<std::string, std::uint64_t> origins;
    const auto peeked = CMQ_TRY(client.peek(queue.name, {most, "", from}));
    for (const auto& message : peeked.messages)
        if (message.origin) ++origins[message.origin->queue];
    Event event{"dead-letter", queue.name};
    for (const auto& [origin, count] : origins)
        event.detail +=
            (event.detail.empty() ? "" : ", ") + std::to_string(count) + " from " + origin;
    if (peeked.next && !origins.empty()) event.detail += ", and more";
    // A consumer may have been faster than this poll.
    const auto end = std::min(peeked.next.value_or(sent), sent);
    const auto seen = static_cast<std::uint64_t>(std::ranges::count_if(
        peeked.messages, [end](const auto& message) { return message.sequence < end; }));
    if (from + seen < end)
        event.detail += (event.detail.empty() ? "" : ", ") + std::to_string(end - from - seen) +
                        " of unknown origin, already deleted";
    return event;
}

void add_drops(Events& events, const std::string& subject, const broker::DropCounts& before,
               const broker::DropCounts& now) {
    std::map<std::string, std::uint64_t> known(before.begin(), before.end());
    for (const auto& [reason, count] : now)
        if (count > known[reason])
            events.push_back({"dropped", subject,
                              counted(count - known[reason], "message") + ": " +
                                  broker::drop_reason_text(reason)});
}

Events compare_queues(client::Client& client, const Inventory& before, const Inventory& now) {
    Events events;
    for (const auto& [name, queue] : before.queues)
        if (const auto same = now.queues.find(name);
            same == now.queues.end() || same->second.id != queue.id)
            events.push_back({"queue-deleted", name});
    for (const auto& [name, queue] : now.queues) {
        const auto known = before.queues.find(name);
        const bool is_new = known == before.queues.end() || known->second.id != queue.id;
        const auto counts = queue.counts.value_or(client::QueueCounts{});
        const auto last = is_new ? client::QueueCounts{} : known->second.counts.value_or(counts);
        if (is_new) events.push_back({"queue-created", name, {}, counts.created});
        // `cmq clock` shifts all times alike, which is no change of the queue.
        const auto moved = counts.created - last.created;
        if (!is_new && counts.modified != last.modified + moved)
            events.push_back({"queue-changed", name, {}, counts.modified});
        add_drops(events, name, last.drops, counts.drops);
        if (!counts.takes_dead_letters || counts.sent == last.sent) continue;
        // If there is no answer, the next poll reports why.
        if (const auto dead = dead_letters(client, queue, last.sent, counts.sent);
            dead && !dead->detail.empty())
            events.push_back(*dead);
    }
    return events;
}

Events compare_topics(const Inventory& before, const Inventory& now) {
    Events events;
    const auto lacks = [](const Inventory& view, const auto& topic) {
        const auto found = view.topics.find(topic.first);
        return found == view.topics.end() || found->second != topic.second;
    };
    for (const auto& topic : before.topics)
        if (lacks(now, topic)) events.push_back({"topic-deleted", topic.first});
    for (const auto& topic : now.topics)
        if (lacks(before, topic)) events.push_back({"topic-created", topic.first});
    for (const auto& [id, subscription] : now.subscriptions) {
        const auto known = before.subscriptions.find(id);
        const auto last = known == before.subscriptions.end() ? broker::SubscriptionCounts{}
                                                              : known->second.counts;
        if (last && subscription.counts)
            add_drops(events, subscription.name, last->drops, subscription.counts->drops);
    }
    return events;
}

const client::ClusterNode* find(const client::ClusterDetails& cluster, const std::string& id) {
    for (const auto& node : cluster.nodes)
        if (node.id == id) return &node;
    return nullptr;
}

std::string number_of(const client::ClusterDetails& cluster, const std::string& id) {
    const auto* node = find(cluster, id);
    return node ? std::to_string(node->number) : id;
}

Events compare_nodes(const client::ClusterDetails& before, const client::ClusterDetails& now) {
    Events events;
    for (const auto& node : before.nodes)
        if (!find(now, node.id)) events.push_back({"node-left", std::to_string(node.number)});
    for (const auto& node : now.nodes) {
        const auto* last = find(before, node.id);
        const auto tell = [&](std::string what, std::string detail = {}) {
            events.push_back({std::move(what), std::to_string(node.number), std::move(detail)});
        };
        if (!last) tell("node-joined", node.endpoint);
        const bool was_down = last && last->state == "down", is_down = node.state == "down";
        const bool was_in_sync = last && last->in_sync;
        if (is_down && !was_down) tell("node-down");
        if (was_down && !is_down) tell("node-up");
        if (was_in_sync && !node.in_sync && !is_down)
            tell("node-behind", "lacks " + std::to_string(node.lag) + " entries of the log");
        if (!was_in_sync && node.in_sync) tell("node-in-sync");
    }
    return events;
}

Events compare_leaders(const client::ClusterDetails& before, const client::ClusterDetails& now) {
    Events events;
    for (const auto& group : now.groups) {
        const auto known = std::ranges::find(before.groups, group.id, &client::ClusterGroup::id);
        if (known == before.groups.end()) continue;
        const auto& last = *known;
        if (group.leader == "0" || group.term == last.term) continue;
        const auto since = "term " + std::to_string(group.term) + ", before: node ";
        events.push_back({"leader-elected", number_of(now, group.leader),
                          since + number_of(before, last.leader)});
    }
    if (before.format_version != now.format_version)
        events.push_back({"format-raised", std::to_string(now.format_version)});
    return events;
}

Events compare(client::Client& client, const Inventory& before, const Inventory& now) {
    auto events = compare_queues(client, before, now);
    for (auto& more : {compare_topics(before, now), compare_nodes(before.cluster, now.cluster),
                       compare_leaders(before.cluster, now.cluster)})
        events.insert(events.end(), more.begin(), more.end());
    if (now.refuses != before.refuses)
        events.push_back({now.refuses.empty() ? "ready" : "not-ready", "", now.refuses});
    return events;
}

const std::vector<Column> events_columns{
    {"time", "TIME"}, {"event", "EVENT"}, {"subject", "SUBJECT"}, {"detail", "DETAIL"}};

/// A table without heading: it grows line by line.
void print(std::ostream& out, const Event& event, const Form& form) {
    const auto at =
        std::chrono::floor<std::chrono::seconds>(event.at.value_or(SystemClock().wall()));
    if (form.format != Format::table)
        return print(out,
                     Table{"events",
                           events_columns,
                           {{at, event.what, or_none(event.subject), or_none(event.detail)}},
                           events_columns.size()},
                     form);
    constexpr std::size_t event_width = 16, subject_width = 22;
    const auto blanks = [](const std::string& text, std::size_t width) {
        return std::string(width - std::min(width - 2, text.size()), ' ');
    };
    out << to_table_text(Value{at}) << "  " << tinted(Tint::bold, event.what, form.color);
    const auto subject = printable(event.subject), detail = printable(event.detail);
    if (!subject.empty() || !detail.empty()) out << blanks(event.what, event_width) << subject;
    if (!detail.empty()) out << blanks(subject, subject_width) << detail;
    out << '\n';
}

struct EventsCommand final : Command {
    EventsCommand() : Command("events", "Print broker and cluster events as they happen") {}
    milliseconds interval{1'000};
    std::uint64_t count = std::numeric_limits<std::uint64_t>::max();

    void describe(Arguments& arguments) override {
        arguments.about(
            "The events are queue-created, -changed and -deleted; topic-created and -deleted; "
            "dead-letter (with the source queue); dropped (with the number and the reason); "
            "node-joined, -left, -down, -up, -behind and "
            "-in-sync; leader-elected (also after a restart); format-raised (all nodes run the new "
            "release); not-ready (with the reason why sends are refused); ready; broker-lost and "
            "broker-back. Events of nodes need an operator's key, and dead-letter needs the right "
            "to receive from that queue.");
        arguments.about(
            "Events are detected by polling, so an object that is created and deleted between two "
            "polls is not reported. Each event has the time of the poll, except that queue-created "
            "and queue-changed have the time of the change. To follow messages, use cmq trace or "
            "cmq tail.");
        arguments.option("--interval", interval, "polling interval, 100ms to 1d");
        arguments.option("--count", count, "exit after this many events").initial.clear();
        arguments.output({Format::table, Format::plain, Format::ndjson}, keys_of(events_columns));
        arguments.retries("forever");
        arguments.connects_to_namespace(Schemes::http);
        arguments.example("cmq events", "print events until interrupted");
        arguments.example("cmq events -o ndjson", "print one JSON object per event");
    }

    Status run(Context& context) override {
        CMQ_TRY(check_interval(interval));
        const auto form = CMQ_TRY(context.form());
        auto options = CMQ_TRY(context.client_options());
        auto each_poll = options;
        each_poll.patience = milliseconds{0};  // a restart is an event
        if (options.retry_for) each_poll.retry_for = each_poll.patience;
        each_poll.notices.reset();
        auto client = CMQ_TRY(client::Client::open(std::move(each_poll)));
        auto since = Steady::clock::now();  // of the first poll in a row that failed
        auto now = look(client);
        while (!now && options.retry_for && await_retry(options, now.error(), since))
            now = look(client);
        auto before = CMQ_TRY(std::move(now));
        context.err << "cmq: watching " << printable(options.endpoints) << std::endl;
        for (bool is_lost = false; count > 0;) {
            if (reader_goes_within(interval)) return fail(Code::io, "standard output is closed");
            if (!is_lost) since = Steady::clock::now();
            now = look(client);
            if (now) options.notices->resumed();
            if (!now && (options.deadline ? ends_watching(now.error()) : !may_pass(now.error())))
                return tl::unexpected(now.error());
            Events events;
            if (!now && !is_lost) events.push_back({"broker-lost", "", now.error().message});
            if (now && is_lost) events.push_back({"broker-back", ""});
            is_lost = !now;
            if (now) {
                for (auto& event : compare(client, before, *now))
                    events.push_back(std::move(event));
                before = *std::move(now);
            }
            for (std::size_t at = 0; at < events.size() && count > 0; ++at, --count)
                print(context.out, events[at], form);
            CMQ_TRY(context.flush());
            if (now || count == 0) continue;
            options.notices->waiting(now.error());
            if (!options.retry_for || Steady::clock::now() < since + *options.retry_for) continue;
            options.notices->give_up();
            return tl::unexpected(now.error());
        }
        return {};
    }
};

}  // namespace

MadeCommand make_events() { return std::make_unique<EventsCommand>(); }

}  // namespace cmq::cmd
