#include "cmd/server/reset.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <system_error>

#include "api/attributes.h"
#include "base/clock.h"
#include "base/text.h"
#include "cli/errors.h"
#include "client/answer.h"
#include "client/connection.h"
#include "client/endpoint.h"
#include "client/session.h"
#include "cluster/join/identity.h"
#include "cmd/commands.h"
#include "cmd/plan/plan.h"
#include "cmd/resources/apply.h"
#include "flow/inspect/observing.h"

namespace cmq::cmd {
namespace {

/// A client may delete something between our list and our call.
Status unless_deleted(Status status) {
    if (!status && status.error().code == Code::not_found) return {};
    return status;
}

/// Faults are not replicated. A node that is down has lost them.
Status forget_faults_of(const Words& nodes, client::Options options) {
    for (const auto& endpoint : nodes) {
        options.endpoints = endpoint;
        auto client = CMQ_TRY(client::Client::open(options));
        auto told = client.admin().forget_faults();
        if (!told && told.error().code != Code::unreachable) return told;
    }
    return {};
}

bool subscription_stays(const Resources& wanted, const std::string& topic,
                        const client::SubscriptionName& present) {
    const auto is_pulled = [&](const SubscriptionWish& wish) {
        return wish.topic == topic && wish.name == present.name && wish.given.to.empty();
    };
    return present.to.empty() && (LiveSubscription::is_name(present.name) ||
                                  std::ranges::any_of(wanted.subscriptions, is_pulled));
}

Status reset_topic(client::Client& client, const Resources& wanted, const std::string& name) {
    auto topics = client.topics();
    const auto present = CMQ_TRY(topics.find(name));
    const auto wish = std::ranges::find(wanted.topics, name, &TopicWish::name);
    const bool stays = wish != wanted.topics.end() &&
                       wish->by_routing_key.value_or(false) == present.by_routing_key;
    client::SubscribeOptions unlinked;
    unlinked.attributes.dead_letters = "";
    for (const auto& one : CMQ_TRY(topics.subscriptions(name))) {
        // This also empties its outboxes, which would outlive it.
        CMQ_TRY(unless_deleted(client.admin().reset_queue(name + '.' + one.name)));
        CMQ_TRY(unless_deleted(stays && subscription_stays(wanted, name, one)
                                   ? topics.set_subscription(name, one.name, unlinked)
                                   : topics.unsubscribe(name, one.name)));
    }
    return stays ? client.admin().reset_topic(name) : topics.remove(name);
}

/// The order of a queue is fixed, so one that was replaced by another kind must be made anew.
bool queue_stays(const Resources& wanted, const client::QueueDetails& queue) {
    const auto wish = std::ranges::find(wanted.queues, queue.name, &QueueWish::name);
    return wish != wanted.queues.end() &&
           wish->fifo.value_or(broker::is_fifo_name(queue.name)) == queue.attributes.fifo &&
           wish->priorities.value_or(false) == queue.attributes.priorities &&
           wish->fair.value_or(false) == queue.attributes.fair;
}

/// The links go first: a dead-letter queue cannot be deleted, and could fill again.
Status reset_queues(client::Client& client, const Resources& wanted) {
    const auto queues = CMQ_TRY(client.all_queues(""));
    Words unwanted;
    const auto detach = [&](const std::string& name) -> Status {
        const auto queue = CMQ_TRY(client.queue(name));
        if (!queue_stays(wanted, queue)) unwanted.push_back(name);
        if (queue.attributes.dead_letters.empty()) return {};
        CMQ_TRY(client.admin().reset_queue(name));  // Its dead letters may be in an outbox.
        return client.set_queue(name, {.dead_letters = ""});
    };
    for (const auto& queue : queues) CMQ_TRY(unless_deleted(detach(queue.name)));
    for (const auto& queue : queues)
        CMQ_TRY(unless_deleted(client.admin().reset_queue(queue.name)));
    for (const auto& name : unwanted) CMQ_TRY(unless_deleted(client.delete_queue(name)));
    return {};
}

/// Returns the sources of the namespace's outboxes. Messages may have outlived their source, and
/// would arrive as soon as their target is purged.
Result<Words> outbox_sources(client::Client& client) {
    const auto list = CMQ_TRY(client.admin().outboxes());
    Words sources;
    if (list.outboxes.empty()) return sources;
    const auto own = CMQ_TRY(client.tenants().name_space());
    for (const auto& outbox : list.outboxes)
        if (outbox.namespace_name == own.name && outbox.kind != "schedule")
            sources.push_back(outbox.source);
    return sources;
}

Status reset_namespace(client::Client& client, const Resources& wanted) {
    for (const auto& source : CMQ_TRY(outbox_sources(client)))
        CMQ_TRY(unless_deleted(client.admin().reset_queue(source)));
    for (const auto& schedule : CMQ_TRY(client.schedules()))
        CMQ_TRY(unless_deleted(client.remove_schedule(schedule.name)));
    for (const auto& topic : CMQ_TRY(client.topics().all("")))
        CMQ_TRY(unless_deleted(reset_topic(client, wanted, topic.name)));
    return reset_queues(client, wanted);
}

/// Empties the namespace `space`, and keeps its resources with their settings. Sources go before
/// their targets, because a message that waits for room moves on as soon as its target is empty.
Status empty_namespace(client::Options options, const std::string& space) {
    auto client = CMQ_TRY(connect_to(options, space));
    if (!space.empty()) options.signer.space = space;
    const auto session = CMQ_TRY(client::Session::open(std::move(options)));
    const auto empty = [&](const char* kind, const std::string& name) -> Status {
        const auth::Parameters parameters{{kind, name}, {"resetMessages", "true"}};
        const auto answer =
            CMQ_TRY(session->call("ClearQueue", parameters, client::Session::Repeat::once));
        return unless_deleted(client::decode_done(answer));
    };
    for (const auto& source : CMQ_TRY(outbox_sources(client))) CMQ_TRY(empty("queueName", source));
    for (const auto& topic : CMQ_TRY(client.topics().all("")))
        CMQ_TRY(empty("topicName", topic.name));
    for (const auto& subscription : CMQ_TRY(client.topics().all_subscriptions("")))
        CMQ_TRY(empty("queueName", subscription.name));
    // The second pass removes the dead letters that have arrived during the first.
    const auto queues = CMQ_TRY(client.all_queues(""));
    for (int pass = 0; pass < 2; ++pass)
        for (const auto& queue : queues) CMQ_TRY(empty("queueName", queue.name));
    return {};
}

/// `apply_file` would send the messages only to a queue that has never had any.
Description without_messages(Description wanted) {
    for (auto& queue : wanted.queues) queue.messages.clear();
    for (auto& space : wanted.namespaces)
        for (auto& queue : space.resources.queues) queue.messages.clear();
    return wanted;
}

Status send_seed_messages(client::Client& client, const Resources& wanted) {
    for (const auto& queue : wanted.queues)
        for (const auto& body : queue.messages) {
            client::SendOptions options;
            options.dedup_id = hex_encode(random_bytes(16));
            CMQ_TRY(explain(client, "send to", queue.name,
                            client.send(queue.name, {&body, 1}, options)));
        }
    return {};
}

Result<Description> description_of_seed(const Seed& seed, const Description& at_start,
                                        std::ostream& err) {
    auto wanted = at_start;
    if (std::error_code none; std::filesystem::is_regular_file(seed.file, none))
        wanted = CMQ_TRY(read_description(seed.file, seed.variables, err));
    else if (seed.file != at_start.file)
        return fail(Code::invalid, seed.file.string() + ": the seed cannot be read again");
    for (const auto& why : wanted.misread)
        err << "cmq: warning: " << printable(why) << "; this entry is skipped\n";
    return wanted;
}

Status return_to_seed(Context& context, const Words& other_nodes, Description wanted,
                      const Words& queues, server::ResetScope scope) {
    const auto options = CMQ_TRY(context.client_options());
    auto client = CMQ_TRY(client::Client::open(options));
    CMQ_TRY(client.admin().forget_faults());
    CMQ_TRY(forget_faults_of(other_nodes, options));
    std::map<std::string, Resources*> parts{{"", &wanted}};
    for (auto& space : wanted.namespaces) {
        const auto own = CMQ_TRY(client.tenants().name_space());
        parts[equal_ignoring_case(space.name, own.name) ? "" : space.name] = &space.resources;
    }
    if (scope == server::ResetScope::messages) {
        for (const auto& part : parts)
            CMQ_TRY(unless_deleted(empty_namespace(options, part.first)));
        return client.admin().move_clock({}, false);
    }
    auto& own_queues = parts[""]->queues;
    for (const auto& name : queues)
        if (std::ranges::find(own_queues, name, &QueueWish::name) == own_queues.end())
            own_queues.push_back({name, {}});
    for (const auto& [space, part] : parts) {
        auto visitor = CMQ_TRY(connect_to(options, space));
        CMQ_TRY(unless_deleted(reset_namespace(visitor, *part)));
    }
    CMQ_TRY(client.admin().move_clock({}, false));
    CMQ_TRY(apply_file(context, without_messages(wanted), Occasion::reset));
    for (const auto& [space, part] : parts) {
        auto visitor = CMQ_TRY(connect_to(options, space));
        CMQ_TRY(send_seed_messages(visitor, *part));
    }
    return {};
}

Status request_reset(client::Endpoint endpoint, const char* path, const client::Options& options) {
    constexpr std::chrono::minutes timeout{10};
    endpoint.path = path;
    const auto form = client::signed_form("Reset", {}, options.signer, endpoint.authority(),
                                          endpoint.path, {SystemClock().wall()});
    auto connection = CMQ_TRY(client::Connection::open(endpoint, {.ca_file = options.ca_file}));
    const auto answer = CMQ_TRY(connection.post(form, {timeout, {}, options.deadline}));
    const auto json = nlohmann::json::parse(answer.body, nullptr, false);
    if (answer.status == 200 && json.contains("reset")) return {};
    // The CMQ API answers at every path that the broker does not know, with the status 200.
    if (answer.status == 200 && json.contains("code"))
        return fail(Code::invalid,
                    "the broker is too old for this kind of reset, and has deleted "
                    "nothing; restart the broker with this version of cmq");
    if (answer.status == 404 || !json.is_object())
        return fail(Code::invalid, endpoint.url() + " cannot be reset (HTTP status " +
                                       std::to_string(answer.status) + ")");
    return fail(answer.status == 409   ? Code::exists
                : answer.status == 403 ? Code::forbidden
                                       : Code::internal,
                "the reset failed: " + json.value("error", ""));
}

struct ResetCommand final : Command {
    ResetCommand() : Command("reset", "Reset a development broker to its seed file, for tests") {}
    bool only_messages = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Leaves only the queues, topics, subscriptions, schedules and messages from the "
            "broker's seed file (--seed) and --queue options, and does not ask for confirmation. "
            "Deduplication ids, results, pauses and faults are forgotten, and the clock resumes. "
            "Ports, keys and queue URLs stay, and consumers of the remaining queues keep running.");
        arguments.about(
            "Works only on brokers started by `cmq serve --dev` or `cmq with`. The HTTP request "
            "POST /_cmq/reset (for --only-messages, /_cmq/reset/messages) does the same, and needs "
            "no key from the broker's own user. See cmq-testing(7).");
        arguments.flag("--only-messages", only_messages,
                       "keep all queues, topics, subscriptions and schedules with their settings, "
                       "and do not apply the seed or send its messages");
        arguments.connects(Schemes::http);
        arguments.example("cmq with --queue jobs -- sh -c 'cmq send jobs old; cmq reset'",
                          "send a message, then return to an empty queue");
        arguments.example("cmq with --init 'cmq queue create jobs' -- cmq reset --only-messages",
                          "keep the queue that an init script has created");
    }

    Status run(Context& context) override {
        const auto options = CMQ_TRY(context.client_options());
        auto client = CMQ_TRY(client::Client::open(options));
        // The broker's own user could reset it with any key. This call fails for a wrong key, and
        // for a production broker.
        CMQ_TRY(client.admin().forget_faults());
        const auto* path = only_messages ? server::Resets::messages_path : server::Resets::path;
        Status reset = fail(Code::invalid, "a reset needs an https or http endpoint");
        for (const auto& endpoint : CMQ_TRY(client::parse_endpoints(options.endpoints))) {
            if (endpoint.speaks != net::Speaks::http) continue;
            reset = request_reset(endpoint, path, options);
            if (reset ||
                (reset.error().code != Code::unreachable && reset.error().code != Code::exists))
                break;
        }
        if (reset)
            context.out << (only_messages ? "emptied the broker\n"
                                          : "reset the broker to its seed\n");
        return reset;
    }
};

}  // namespace

Status reset_broker(Context& context, const Served& served, Seed seed, const Description& at_start,
                    server::ResetScope scope) {
    const auto recorded = CMQ_TRY(recorded_seed(served.data));
    if (recorded) seed.add(*recorded);
    if (!recorded && seed.is_empty() && served.node != cluster::founder && !served.others.empty())
        return fail(Code::exists,
                    "this node joined its cluster without --seed or --queue; ask the first node");
    // A broker in the background has left the directory in which the seed's paths start.
    std::error_code gone;  // A file that is missing then is reported.
    const auto before = std::filesystem::current_path(gone);
    std::filesystem::current_path(seed.directory, gone);
    const auto wanted = description_of_seed(seed, at_start, context.err);
    auto done = wanted ? return_to_seed(context, served.others, *wanted, seed.queues, scope)
                       : Status(tl::unexpected(wanted.error()));
    std::filesystem::current_path(before, gone);
    return done;
}

MadeCommand make_reset() { return std::make_unique<ResetCommand>(); }

}  // namespace cmq::cmd
