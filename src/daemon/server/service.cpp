#include "server/service.h"

#include <algorithm>
#include <map>
#include <utility>

#include "api/attributes.h"
#include "api/webhook.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/text.h"
#include "broker/codec.h"
#include "broker/permission.h"
#include "net/call/http_client.h"
#include "server/next_receive.h"
#include "wire/sqs_message.h"

namespace cmq::server {
namespace {

using namespace std::chrono_literals;

const broker::Action* action_in(const protocol::Call& call) {
    const auto* command = std::get_if<broker::Command>(&call.what);
    return command ? &command->action : nullptr;
}

/// Whether a subscription names a private host to push to. Names that resolve to a private address
/// are refused at each push.
bool names_private_host(const protocol::Call& call) {
    const auto* action = action_in(call);
    const auto* to = action ? broker::traits_of(*action).payload.endpoint : nullptr;
    if (to == nullptr || to->protocol == broker::Protocol::queue) return false;
    const auto url = parse_url(to->address);
    return url && net::is_private_host(url->host);
}

/// For the log. Clients learn less.
std::string_view reason_of(auth::Denial denial) {
    switch (denial) {
        case auth::Denial::failed:
            return "wrong signature or token: does the client have the right secret key?";
        case auth::Denial::stale:
            return "its time is further off than timestamp_window: is the client's clock right?";
        case auth::Denial::unknown_id:
        case auth::Denial::malformed_id:
            return "unknown secret id";
        case auth::Denial::disabled:
            return "the secret id is disabled or has expired";
        case auth::Denial::refused_secret:
            return "OpenSSL refuses the secret or the digest: use a longer secret, and SHA-256";
    }
    return {};
}

using What = decltype(protocol::Call::what);

std::optional<OwnCall> own_call(const What& what) {
    const auto* call = std::get_if<protocol::ClusterCall>(&what);
    if (const auto* token = call ? std::get_if<broker::CreateJoinToken>(call) : nullptr)
        return *token;
    if (const auto* wish = call ? std::get_if<broker::RotateSecrets>(call) : nullptr) return *wish;
    if (const auto* query = call ? std::get_if<broker::QueryTrack>(call) : nullptr) return *query;
    if (const auto* asked = call ? std::get_if<broker::Diagnose>(call) : nullptr) return *asked;
    if (call && std::holds_alternative<broker::SurveyCluster>(*call))
        return broker::SurveyCluster{};
    return std::nullopt;
}

/// Returns what a key needs for a call that does not pass through the router; nothing: it does.
std::optional<broker::Demand> own_demand(const What& what) {
    const auto* call = std::get_if<protocol::ClusterCall>(&what);
    if (const auto* track = call ? std::get_if<broker::QueryTrack>(call) : nullptr)
        return track->queue.empty() ? broker::Demand{broker::any_key}
                                    : broker::Demand{broker::Verb::inspect, track->queue};
    if (std::holds_alternative<protocol::RouteQuery>(what)) return broker::Demand{broker::any_key};
    if (call && std::holds_alternative<broker::Diagnose>(*call))
        return broker::Demand{broker::any_key};
    // A node that joins, as that of a backup does, gets the cluster secrets.
    if (call && std::holds_alternative<broker::CreateJoinToken>(*call))
        return broker::Demand{broker::Needs(broker::Role::cluster_operator).granting()};
    if (std::holds_alternative<protocol::InjectFault>(what) || own_call(what))
        return broker::Demand{broker::Role::cluster_operator};
    return std::nullopt;
}

/// A message may have passed through queues that `client` may not inspect, and to URLs that it may
/// not see.
broker::Answer visible_track(broker::Answer answer, const auth::Key& client,
                             const cluster::Router& router) {
    if (!answer.outcome) return answer;
    auto& lines = std::get<broker::TrackFound>(*answer.outcome).lines;
    std::erase_if(lines, [&](const auto& line) {
        return router.objection_to(client, {broker::Verb::inspect, line.event.queue}).has_value();
    });
    for (auto& line : lines)
        if (router.objection_to(client, {broker::Verb::manage, line.event.queue}))
            line.event.detail = broker::redact_url(std::move(line.event.detail));
    return answer;
}

/// Adds the sends and publishes of `space` that any node has refused. Filters are meant to reject
/// messages, and clients repeat what is throttled.
void add_refusals(broker::Activity& activity, const broker::ClusterView& cluster,
                  broker::Namespace space) {
    using enum broker::Reason;
    std::map<std::pair<std::string, std::string>, std::uint64_t> totals;
    for (const auto& node : cluster.nodes) {
        if (!node.health) continue;
        for (const auto& one : node.health->refusals) {
            const auto reason = one.reason;
            if (one.space != space.value || one.is_receive || reason == nothing_matches ||
                reason == throttled || reason == too_frequent)
                continue;
            auto cause = reason == out_of_range ? "error " + one.code
                                                : protocol::wire_error({reason, {}}).text;
            if (reason == queue_missing || reason == topic_missing) cause = "it does not exist";
            totals[{one.name, reason == queue_full ? "it is full" : cause}] += one.total;
        }
    }
    for (const auto& [key, total] : totals)
        activity.incidents.push_back({key.first, "refused", key.second, total});
    activity.keep_first();
}

/// Adds a row for each name that a program has looked up at any node, and that has no row yet.
void add_lookups(broker::FlowList& list, const broker::ClusterView& cluster,
                 broker::Namespace space, const broker::Rights& rights) {
    if (list.is_partial) return;  // A queue may exist without a row.
    std::map<std::string, broker::FlowCounts> missing;
    for (const auto& node : cluster.nodes) {
        if (!node.health) continue;
        for (const auto& one : node.health->failed_lookups)
            if (one.space == space.value && permits(rights, broker::Verb::inspect, one.name))
                missing[one.name].note(broker::flow_lookup,
                                       "a program looked up this queue, which does not exist",
                                       one.total);
    }
    for (const auto& row : list.rows)
        if (row.type != "topic") missing.erase(row.name);
    for (const auto& [name, counts] : missing) list.add({"queue", name, counts});
}

/// Adds the requests of `space` that any node has refused, for the names that `rights` may inspect.
void add_refusals(broker::FlowList& list, const broker::ClusterView& cluster,
                  broker::Namespace space, const broker::Rights& rights) {
    add_lookups(list, cluster, space, rights);
    const auto add = [&](const broker::RecentRefusal& one) {
        if (one.space != space.value || one.name.empty() ||
            one.reason == broker::Reason::nobody_subscribes ||  // The state notes that.
            !broker::permits(rights, broker::Verb::inspect, one.name))
            return;
        const auto is_named = [&one](const broker::FlowRow& row) {
            return row.name == one.name && (row.type == "topic") == one.is_topic;
        };
        if (std::ranges::none_of(list.rows, is_named))
            list.add({one.is_topic ? "topic" : "queue", one.name});
        const auto row = std::ranges::find_if(list.rows, is_named);
        const std::string request = one.is_delete    ? "delete"
                                    : one.is_receive ? "receive"
                                    : one.is_topic   ? "publish"
                                                     : "send";
        if (row != list.rows.end())
            row->counts.note("refusal " + request + ' ' + one.code,
                             request + " refused: " + one.detail, one.total);
    };
    for (const auto& node : cluster.nodes) {
        if (!node.health) continue;
        std::ranges::for_each(node.health->refusals, add);
        std::ranges::for_each(node.health->refused_deletes, add);
    }
}

std::string terms_of_plan(const broker::PlanShard& wish) {
    constexpr std::size_t named_max = 8;
    if (wish.cancels != ShardId{}) return "shard=" + std::to_string(wish.cancels.value);
    std::string terms;
    if (wish.parent != ShardId{}) terms = " shard=" + std::to_string(wish.parent.value);
    for (std::size_t at = 0; at < std::min(wish.names.size(), named_max); ++at) {
        const auto& [space, name] = wish.names[at];
        const bool is_topic = broker::kind_of(space) == broker::Kind::topic;
        terms += name.empty() ? " namespaceId=" : is_topic ? " topicName=" : " queueName=";
        terms += std::to_string(broker::space_of(space, broker::Kind::queue).value);
        if (!name.empty()) terms += '/' + name;
    }
    if (wish.names.size() > named_max) terms += " ...";
    return terms.empty() ? terms : terms.substr(1);
}

template <class Kind>
bool is_cluster_call(const What& what) {
    const auto* call = std::get_if<protocol::ClusterCall>(&what);
    return call != nullptr && std::holds_alternative<Kind>(*call);
}

/// Returns a call that costs the same as one that this node answers itself.
cluster::Call charged_as(const What& what, const auth::Key& client) {
    if (client->rights.role == broker::Role::cluster_operator &&
        !is_cluster_call<broker::QueryTrack>(what))
        return {.what = engine::ClusterRequest{}, .client = client};
    return {.what = broker::Query{client->space, broker::ListQueues{}}, .client = client};
}

/// Returns the audit record of a call that changes the cluster without a command; else null.
std::unique_ptr<broker::RecordCall> audit_record_of(const What& what) {
    const auto* call = std::get_if<protocol::ClusterCall>(&what);
    if (!call) return nullptr;
    const auto record = [](const char* action, broker::NodeId node, std::string detail = {}) {
        const auto target = node == broker::NodeId{} ? "" : std::to_string(node.value);
        return std::make_unique<broker::RecordCall>(
            broker::RecordCall{action, target, std::move(detail)});
    };
    if (const auto* token = std::get_if<broker::CreateJoinToken>(call))
        return record("CreateJoinToken", {},
                      "ttlSeconds=" + std::to_string(token->lifetime.count()) +
                          (token->is_for_backup ? " backup=true" : ""));
    if (const auto* rotation = std::get_if<broker::RotateSecrets>(call))
        return record(rotation->finishes ? "FinishSecretsRotation" : "StartSecretsRotation", {});
    if (const auto* removal = std::get_if<broker::RemoveNode>(call))
        return record("RemoveNode", removal->node, removal->force ? "force=true" : "");
    if (const auto* transfer = std::get_if<broker::TransferLead>(call))
        return record("TransferLead", transfer->node);
    if (const auto* wish = std::get_if<broker::PlanShard>(call); wish && !wish->is_dry_run)
        return record(wish->cancels == ShardId{} ? "PlanShard" : "CancelSplit", {},
                      terms_of_plan(*wish));
    if (const auto* wish = std::get_if<broker::RemoveShard>(call); wish && !wish->is_dry_run)
        return record(
            "RemoveShard", {},
            "shard=" + std::to_string(wish->shard.value) + (wish->is_lost ? " lost=true" : ""));
    const auto* drain = std::get_if<broker::DrainNode>(call);
    return drain ? record("DrainNode", drain->node) : nullptr;
}

/// Returns the namespace of a command or query; for other calls, that of the client.
broker::Namespace namespace_of_call(const cluster::Call& call) {
    const auto* command = std::get_if<broker::Command>(&call.what);
    const auto* query = std::get_if<broker::Query>(&call.what);
    if (!command && !query) return call.client->space;
    return broker::space_of(command ? command->space : query->space, broker::Kind::queue);
}

/// Returns the queue or subscription whose messages `reply` shows; nothing: it shows none.
std::optional<std::string_view> source_of_messages(const cluster::Call& call,
                                                   const broker::Reply& reply) {
    using namespace broker;
    if (std::holds_alternative<Received>(reply))
        return demand_of(std::get<Command>(call.what)).target;
    const auto* watched = std::get_if<Watched>(&reply);
    const auto* page = watched ? &watched->page : std::get_if<Peeked>(&reply);
    if (!page || page->items.empty()) return std::nullopt;
    return demand_of(std::get<Query>(call.what)).target;
}

void log_unconfirmed(const broker::RecordCall& entry, const auth::Key& client,
                     std::string_view remote) {
    log::warn("audit_unconfirmed", {{"key", client->id},
                                    {"client", remote},
                                    {"action", entry.action},
                                    {"target", entry.target}});
}

/// What is for the leader, as the router takes it.
decltype(cluster::Call::what) routed(What& what) {
    if (auto* command = std::get_if<broker::Command>(&what)) return std::move(*command);
    if (auto* query = std::get_if<broker::Query>(&what)) return std::move(*query);
    auto& call = std::get<protocol::ClusterCall>(what);
    if (auto* test = std::get_if<broker::TestSubscription>(&call)) return std::move(*test);
    engine::ClusterRequest request;
    const auto take = [&request](const auto& kind) {
        if constexpr (std::is_constructible_v<engine::ClusterRequest, decltype(kind)>)
            request = kind;
    };
    std::visit(take, call);
    return request;
}

bool is_about_tenants(const cluster::Call& call) {
    using namespace broker;
    if (const auto* query = std::get_if<Query>(&call.what))
        return holds<ListKeys, ListNamespaces>(query->question);
    const auto* command = std::get_if<Command>(&call.what);
    return command && holds<CreateKey, SetKey, RotateKey, DeleteKey, CreateNamespace, SetNamespace,
                            DeleteNamespace>(command->action);
}

/// During an upgrade, what the previous release can do must not need the new format.
void fit_to_format(broker::AttributeChanges& changes, broker::FormatVersion format) {
    if (format < broker::jobs_format && !broker::exceeds_cmq_ranges(changes))
        changes.any_range = false;
    // An export names the settings that a queue does not use.
    if (format >= broker::ledger_format || changes.max_in_flight != 0 || changes.rate != 0) return;
    changes.max_in_flight = changes.rate = std::nullopt;
    if (changes.results == false) changes.results.reset();
}

void fit_to_format(broker::SubscriptionChanges& changes, broker::FormatVersion format) {
    if (format >= broker::ledger_format || changes.rate != 0) return;
    changes.rate.reset();
    if (changes.retention == broker::backlog_retention.usual) changes.retention.reset();
}

void fit_to_format(broker::Action& action, const auto& router) {
    const auto fit = [&router](auto* command) {
        if (!command) return;
        auto& changes = command->attributes;
        if (router.format() < broker::successor_format) {
            if (changes.burst == 0) changes.burst.reset();
            if (changes.accepted == "") changes.accepted.reset();
        }
        fit_to_format(changes, router.format());
    };
    fit(std::get_if<broker::CreateQueue>(&action));
    fit(std::get_if<broker::SetQueueAttributes>(&action));
    fit(std::get_if<broker::Subscribe>(&action));
    fit(std::get_if<broker::SetSubscription>(&action));
    const auto fit_quotas = [&router](auto* command) {
        if (command && router.format() < broker::ledger_format)
            command->quotas = broker::without_new_defaults(command->quotas);
    };
    fit_quotas(std::get_if<broker::CreateNamespace>(&action));
    fit_quotas(std::get_if<broker::SetNamespace>(&action));
    auto* move = std::get_if<broker::MoveMessages>(&action);
    if (move && router.format() < broker::ledger_format) move->allows_oversize = false;
    auto* release = std::get_if<broker::ReleaseSelected>(&action);
    if (release && router.format() < broker::successor_format) release->attempts.clear();
    const auto lacks_outcomes = [&router] { return router.format() < broker::outcome_format; };
    auto* receive = std::get_if<broker::Receive>(&action);
    if (receive && receive->worker.id != broker::WorkerId{} && lacks_outcomes())
        receive->worker = {};
    const auto fit_halt = [&](auto* command) {
        if (command && command->halt_after && lacks_outcomes()) command->halt_after.reset();
    };
    fit_halt(std::get_if<broker::Send>(&action));
    fit_halt(std::get_if<broker::ChangeTicket>(&action));
}

/// Returns null unless `call` changes a subscription's URL to one that ends in `redacted`.
broker::SetSubscription* redacted_change_in(cluster::Call& call) {
    auto* command = std::get_if<broker::Command>(&call.what);
    auto* set = command ? std::get_if<broker::SetSubscription>(&command->action) : nullptr;
    return set && set->to && broker::is_redacted_url(set->to->address) ? set : nullptr;
}

/// Submits such a call without its URL if that is the redacted form of the present one, and refuses
/// it otherwise. No redacted URL reaches the log, where older nodes would take it literally.
void submit_redacted_change(const std::shared_ptr<Exchange>& exchange, cluster::Call call) {
    auto& service = exchange->service;
    auto* change = redacted_change_in(call);
    auto look_up = call;
    look_up.what = broker::Query{std::get<broker::Command>(call.what).space,
                                 broker::GetSubscription{change->topic, change->name}};
    const auto given = *std::exchange(change->to, std::nullopt);
    const auto compare = [exchange, call, given](const broker::Answer& answer) {
        if (!answer.outcome) return exchange->answered(broker::Answer(answer));
        const auto& present = std::get<broker::SubscriptionView>(*answer.outcome);
        const bool keeps_protocol =
            given.protocol == broker::Protocol{} || given.protocol == present.protocol;
        if (!keeps_protocol || broker::redact_url(present.address) != given.address) {
            const broker::Refusal refusal{broker::Reason::out_of_range,
                                          "endpoint: it has *** in place of its path, and does not "
                                          "stand for the present URL; give the whole URL"};
            return exchange->answered({tl::unexpected(refusal), {}});
        }
        exchange->set_call(cluster::Call(call));
        exchange->service.router.ask(exchange, exchange->session.get());
    };
    service.router.ask(
        std::make_shared<cluster::OwnErrand>(service.clock.steady(), std::move(look_up), compare),
        exchange->session.get());
}

broker::EditMessage* edit_in(cluster::Call& call) {
    auto* command = std::get_if<broker::Command>(&call.what);
    return command ? std::get_if<broker::EditMessage>(&command->action) : nullptr;
}

/// Completes `edit` from a peek at its message. Nothing: it may be proposed.
std::optional<broker::Refusal> complete_edit(broker::EditMessage& edit,
                                             const broker::Answer& peeked) {
    using broker::Reason, broker::Refusal;
    if (!peeked.outcome) return peeked.outcome.error();
    const auto& items = std::get<broker::Peeked>(*peeked.outcome).items;
    if (items.empty() || items[0].sequence != edit.message.sequence ||
        items[0].id != edit.message.id)
        return Refusal{Reason::message_missing, {}};
    const auto& old = peeked.bodies.at(0);
    const auto properties = broker::decode_properties(old.properties);
    if (old.is_damaged() || !properties) return Refusal{Reason::cannot_edit, "it is damaged"};
    if (const auto id = properties->find(broker::notification_note); !id.empty())
        for (const auto body : {old.text, edit.bodies.front()})
            if (body.starts_with(amazon::envelope_head(id)))
                return Refusal{Reason::cannot_edit, "the body is an SNS envelope"};
    if (hex_sha256(old.text) != edit.old_sha256)
        return Refusal{Reason::cannot_edit, broker::body_has_changed};
    edit.replaced = items[0].body;
    edit.block = old.properties;
    edit.block_owner = old.owner;
    return std::nullopt;
}

void submit_edit(const std::shared_ptr<Exchange>& exchange, cluster::Call call) {
    auto& service = exchange->service;
    const auto& command = std::get<broker::Command>(call.what);
    if (const auto refusal = service.router.objection_to(call.client, broker::demand_of(command)))
        return exchange->answered({tl::unexpected(*refusal), {}});
    const auto& edit = *edit_in(call);
    auto look_up = call;
    look_up.what = broker::Query{
        command.space, broker::Peek{edit.queue, {}, edit.message.sequence.value, 1, false}};
    const auto propose = [exchange, call](const broker::Answer& answer) {
        auto completed = call;
        if (const auto refusal = complete_edit(*edit_in(completed), answer))
            return exchange->answered({tl::unexpected(*refusal), {}});
        exchange->set_call(std::move(completed));
        exchange->service.router.ask(exchange, exchange->session.get());
    };
    service.router.ask(
        std::make_shared<cluster::OwnErrand>(service.clock.steady(), std::move(look_up), propose),
        exchange->session.get());
}

}  // namespace

Exchange::Exchange(Service& its_service, net::Request&& its_request, Steady its_time)
    : Errand(its_time),
      service(its_service),
      session(std::static_pointer_cast<const Session>(std::move(its_request.session))),
      request(std::make_unique<Incoming>(std::move(its_request))),
      request_id(its_service.next_request_id()) {}

Exchange::~Exchange() {
    if (is_counted_) --session->polls;
}

bool Exchange::may_poll() {
    constexpr int polls_max = 2'000;  // with more, nothing else of the connection would be read
    is_counted_ = session != nullptr;
    return !is_counted_ || ++session->polls <= polls_max;
}

/// The text is made on the connection's loop, not on this thread.
void Exchange::answered(broker::Answer&& answer) {
    if (answer.outcome && request && request->record) return service.record(self(), answer);
    if (crosses_namespaces && answer.outcome) service.record_read(*call(), *answer.outcome);
    if (!answer.outcome && answer.outcome.error().reason == broker::Reason::not_permitted) {
        const auto& detail = answer.outcome.error().field;
        if (request) {
            service.note_forbidden(request->remote, request->client->id, action, detail);
        } else {
            service.note_forbidden(call()->remote, call()->key, action, detail);
        }
    }
    if (!answer.outcome && !is_receive())
        service.note_refusal(*this, protocol::wire_error(answer.outcome.error()));
    if (!answer.outcome && answer.outcome.error().reason == broker::Reason::queue_missing &&
        request && request->call && !is_from_toolkit()) {
        const auto* query = std::get_if<broker::Query>(&request->call->what);
        if (const auto* get = query ? std::get_if<broker::GetQueue>(&query->question) : nullptr)
            service.note_lookup(namespace_of_call(*request->call), get->queue);
    }
    if (request && request->answers) return request->answers->add(*this, answer);
    if (loses_answer) return cut();
    auto leases = leases_in(answer);
    auto written =
        leases ? service.giving_back(*std::move(leases), action) : Callback<void(bool)>();
    // These callbacks are small enough to need no allocation.
    if (request) {
        const auto* kept = &request->answer.emplace(std::move(answer));
        return send([self = self(), kept] { return self->finish_with(*kept); }, std::move(written));
    }
    auto kept = std::make_unique<broker::Answer>(std::move(answer));
    send([self = self(), kept = std::move(kept)] { return self->finish_with(*kept); },
         std::move(written));
}

net::Response Exchange::finish_with(const broker::Answer& answer) {
    finish(answer.outcome.has_value());
    return response(answer);
}

void Exchange::finish(bool good) {
    const auto took = service.clock.steady() - asked_at;
    action.empty() ? service.figures.count_refused() : service.figures.count(action, good, took);
    if (!request || !request->is_send) return;
    if (session->last_send.lock().get() == this) session->last_send.reset();
    for (const auto& serve : std::exchange(request->followers, {})) serve();
}

Callback<void(bool)> Service::giving_back(engine::GiveBack&& leases, std::string_view action) {
    const bool repeats = faults.next({protocol::Fault::Kind::repetition}, action).has_value();
    return [this, leases = std::move(leases), repeats](bool written) {
        if (!written || repeats) router.give_back(leases);
    };
}

std::optional<protocol::WireError> Service::objection_to(const protocol::Call& call) const {
    if (call.for_development && !options_.development)
        return protocol::wire_error(protocol::Row::development);
    if (!options_.private_endpoints && names_private_host(call))
        return protocol::wire_error(protocol::Row::illegal_endpoint);
    return std::nullopt;
}

/// A receive finds what was sent before it on the same TCP connection. One that waits does anyway.
void Service::serve(const Shared& exchange, protocol::Call&& call) {
    using namespace broker;
    const auto& session = exchange->session;
    const auto* action = session ? action_in(call) : nullptr;
    exchange->request->is_send = action && traits_of(*action).effect == Effect::enqueues;
    if (exchange->request->is_send) session->last_send = exchange;
    const bool may_miss = std::get_if<Receive>(action) && call.polling_wait.value_or(0s) == 0s;
    const auto send = may_miss ? session->last_send.lock() : nullptr;
    if (!send) return begin(exchange, std::move(call));
    send->request->followers.emplace_back(
        [this, exchange, call = std::move(call)]() mutable { begin(exchange, std::move(call)); });
}

/// Faults are errors that a client asked for, to test itself (server/faults.h).
void Service::begin(const Shared& exchange, protocol::Call&& call) {
    using enum protocol::Fault::Kind;
    if (const auto objection = objection_to(call)) return refuse(*exchange, *objection);
    // A test that waits for its program must not use up the faults that are meant for that.
    if (call.for_development || exchange->action == "DescribeActivity" ||
        exchange->action == "DescribeFlow" || exchange->action == "Diagnose" ||
        exchange->skips_faults)
        return submit(exchange, std::move(call));
    const auto fault = faults.next({refusal, delay, lost_answer}, exchange->action);
    if (!fault) return submit(exchange, std::move(call));
    if (fault->kind == refusal) note_fault(std::get_if<broker::Command>(&call.what), fault->error);
    if (fault->kind == refusal) return send_refusal(*exchange, fault->error);
    exchange->loses_answer = fault->kind == lost_answer;
    if (fault->kind != delay) return submit(exchange, std::move(call));
    options_.later(fault->delay,
                   [this, exchange, call] { submit(exchange, protocol::Call(call)); });
}

/// Answers what this node can answer alone. Returns false if the call is for the router.
bool Service::answer_here(const Shared& exchange, const protocol::Call& call) {
    const auto& what = call.what;
    const auto done = [exchange](const broker::Answer& answer) {
        exchange->answered(broker::Answer(answer));
        return true;
    };
    if (const auto demand = own_demand(what))
        if (const auto refusal = router.objection_to(exchange->request->client, *demand))
            return done({tl::unexpected(*refusal), {}});
    if (auto entry = audit_record_of(what); entry && router.format() >= broker::tenant_format)
        exchange->request->record = std::move(entry);
    const auto* wish = std::get_if<protocol::InjectFault>(&what);
    if (wish) faults.take(*wish);
    if (wish || std::holds_alternative<protocol::RouteQuery>(what))
        return done({broker::Reply{broker::Done{}}, {}});
    auto own = own_call(what);
    if (!own) return submit_about_shards(exchange, call);
    if (const auto refusal = router.charge(charged_as(what, exchange->request->client)))
        return done({tl::unexpected(*refusal), {}});
    if (auto* asked = std::get_if<broker::Diagnose>(&*own))
        asked->rights = router.rights_of(exchange->request->client);
    if (auto* token = std::get_if<broker::CreateJoinToken>(&*own))
        token->key_id = exchange->request->client->id;
    const bool is_track = std::holds_alternative<broker::QueryTrack>(*own);
    options_.on_own(*own, [this, exchange, is_track](broker::Answer answer) {
        if (is_track) answer = visible_track(std::move(answer), exchange->request->client, router);
        exchange->answered(std::move(answer));
    });
    return true;
}

/// The router calls `exchange->answered` itself.
void Service::submit(const Shared& exchange, protocol::Call&& call) {
    auto& what = call.what;
    if (!action_in(call) && answer_here(exchange, call)) return;
    auto& request = *exchange->request;
    auto* query = std::get_if<broker::Query>(&what);
    if (query && std::holds_alternative<broker::ListSchedulePage>(query->question) &&
        router.format() < broker::content_format)
        query->question = broker::ListSchedules{};  // the leader may not know pages
    if (auto* change = std::get_if<broker::Command>(&what)) fit_to_format(change->action, router);
    auto& asked =
        request.call.emplace(routed(what), call.polling_wait, std::string_view(request.remote),
                             std::string_view(request.client->id), request.client);
    if (receive_in(asked) || call.next_count > 0)
        asked.label = call.label || !exchange->session ? call.label : exchange->session->label;
    exchange->crosses_namespaces = namespace_of_call(asked) != request.client->space;
    if (call.for_development) reported_reads_.clear();  // It may advance the clock.
    if (redacted_change_in(asked)) return submit_redacted_change(exchange, std::move(asked));
    if (edit_in(asked)) return submit_edit(exchange, std::move(asked));
    exchange->borrow_call(asked);
    if (is_about_tenants(asked))
        return options_.on_tenants(asked, [exchange](const broker::Answer& answer) {
            exchange->answered(broker::Answer(answer));
        });
    if (options_.development &&
        (exchange->action == "DescribeActivity" || exchange->action == "DescribeFlow"))
        return describe_with_refusals(exchange);
    // An older leader gets the request as it came, and only deletes.
    if (call.next_count > 0 && router.format() >= broker::call_format)
        return delete_and_receive(exchange, call.next_count, call.next_worker);
    if (exchange->is_receive()) {
        if (!exchange->may_poll())
            return refuse(*exchange, protocol::wire_error({broker::Reason::throttled, {}}),
                          namespace_of_call(*exchange->call()),
                          receive_in(*exchange->call())->queue);
        exchange->on_client_gone([this, weak = exchange->weak_from_this()] {
            if (const auto present = weak.lock()) router.drop(present);
        });
    }
    router.ask(exchange, exchange->session.get());
}

/// Adds the refusals that the nodes have counted; to an Activity only while the clock is held.
void Service::describe_with_refusals(const Shared& exchange) {
    const auto described = [this, exchange](const broker::Answer& answer) {
        const auto* activity =
            answer.outcome ? std::get_if<broker::Activity>(&*answer.outcome) : nullptr;
        if (!answer.outcome || (activity && !activity->is_held))
            return exchange->answered(broker::Answer(answer));
        const auto surveyed = [this, exchange, answer](const broker::Answer& survey) {
            if (!survey.outcome) return exchange->answered(broker::Answer(survey));
            auto whole = answer;
            const auto& cluster = std::get<broker::ClusterView>(*survey.outcome);
            const auto space = namespace_of_call(*exchange->call());
            if (auto* flow = std::get_if<broker::FlowList>(&*whole.outcome))
                add_refusals(*flow, cluster, space, router.rights_of(exchange->call()->client));
            else
                add_refusals(std::get<broker::Activity>(*whole.outcome), cluster, space);
            exchange->answered(std::move(whole));
        };
        options_.later({},
                       [this, surveyed] { options_.on_own(broker::SurveyCluster{}, surveyed); });
    };
    router.ask(
        std::make_shared<cluster::OwnErrand>(exchange->asked_at, *exchange->call(), described));
}

/// The delete goes first: if it is refused at once, nothing is received.
void Service::delete_and_receive(const Shared& deletion, std::uint32_t count,
                                 broker::WorkerId worker) {
    const auto call = deletion->call();
    const auto& command = std::get<broker::Command>(call->what);
    const broker::Receive receive{.queue = std::get<broker::DeleteMessages>(command.action).queue,
                                  .count = count,
                                  .worker = {worker}};
    const auto answers = std::make_shared<AnswerPair>();
    deletion->request->answers = answers;
    router.ask(deletion, deletion->session.get());
    if (answers->is_refused()) return answers->add(*deletion, AnswerPair::Received{});
    begin(next_receive(deletion), {.what = broker::Command{command.space, receive},
                                   .polling_wait = 0s,
                                   .label = call->label});
}

/// Returns true if it has answered the call, or will.
bool Service::submit_about_shards(const Shared& exchange, const protocol::Call& call) {
    const auto* wish =
        std::get_if<broker::PlanShard>(std::get_if<protocol::ClusterCall>(&call.what));
    const auto needed =
        wish && wish->cancels != ShardId{} ? broker::ledger_format : broker::shard_format;
    const bool is_too_new =
        (wish || is_cluster_call<broker::RemoveShard>(call.what)) && router.format() < needed;
    const bool needs_survey = is_cluster_call<broker::DescribeCluster>(call.what) &&
                              options_.lacks_first_shard && options_.lacks_first_shard();
    if (!is_too_new && !needs_survey) return false;
    auto refusal = router.objection_to(exchange->request->client,
                                       broker::Demand{broker::Role::cluster_operator});
    if (!refusal && is_too_new) refusal = broker::Refusal{broker::Reason::format_too_old, {}};
    if (!refusal) refusal = router.charge(charged_as(call.what, exchange->request->client));
    const auto done = [exchange](const broker::Answer& answer) {
        exchange->answered(broker::Answer(answer));
    };
    if (refusal) {
        done({tl::unexpected(*refusal), {}});
    } else {
        options_.on_own(broker::DescribeCluster{}, done);
    }
    return true;
}

void Service::note_lookup(broker::Namespace space, std::string_view queue) {
    if (options_.development)
        failed_lookups.count({.space = space.value, .name = std::string(queue)}, clock.steady());
}

void Service::note_fault(const broker::Command* command, const protocol::WireError& error) {
    if (const auto* deletion =
            command ? std::get_if<broker::DeleteMessages>(&command->action) : nullptr)
        router.refusals.add("DeleteMessage",
                            {.space = broker::space_of(command->space, broker::Kind::queue).value,
                             .name = std::string(deletion->queue),
                             .code = "fault",
                             .detail = "a fault of cmq chaos: " + error.text},
                            clock.steady());
}

void Service::note_forbidden(std::string_view remote, std::string_view key, std::string_view action,
                             std::string_view detail) {
    figures.count_forbidden();
    log::warn("forbidden",
              {{"remote", remote},
               {"key", key},
               {"action", action},
               {"detail", detail.empty() ? "this key lacks the role operator" : detail}});
}

/// The client gets its answer once the record is written or has failed. Only after a removal it
/// does not wait: the removed node may be this one, which then stops. A join token is
/// withheld without a record: only the leader knows whether the key has been revoked.
void Service::record(const Shared& exchange, const broker::Answer& answer) {
    const auto entry = *std::exchange(exchange->request->record, nullptr);
    const auto client = exchange->request->client;
    const auto remote = std::make_shared<const std::string>(exchange->request->remote);
    const auto waiting = entry.action == "RemoveNode" ? nullptr : exchange;
    const auto done = [entry, client, remote, waiting, answer](const broker::Answer& written) {
        if (!written.outcome && std::holds_alternative<broker::JoinToken>(*answer.outcome))
            return waiting->answered(broker::Answer(written));
        if (!written.outcome) log_unconfirmed(entry, client, *remote);
        if (waiting) waiting->answered(broker::Answer(answer));
    };
    cluster::Call call{broker::Command{client->space, entry}, {}, *remote, client->id, client};
    router.ask(std::make_shared<cluster::OwnErrand>(clock.steady(), std::move(call), done));
    if (!waiting) exchange->answered(broker::Answer(answer));
}

bool ReportedReads::add(const std::string& read) {
    constexpr std::size_t reads_max = 10'000;
    const std::lock_guard lock(mutex_);
    if (reads_.size() == reads_max) reads_.clear();
    return reads_.insert(read).second;
}

void ReportedReads::clear() {
    const std::lock_guard lock(mutex_);
    reads_.clear();
}

/// The record goes to the shard that served the read, so it depends on no other. After a failure,
/// or once the format allows it, the next read tries again.
void Service::record_read(const cluster::Call& call, const broker::Reply& reply) {
    const auto source = source_of_messages(call, reply);
    if (!source) return;
    const auto hour = std::chrono::floor<std::chrono::hours>(clock.wall());
    const broker::RecordCall entry{std::string(broker::RecordCall::read_action),
                                   std::string(*source), "hour=" + to_rfc3339(hour)};
    const auto space = namespace_of_call(call);
    const auto client = call.client;
    const bool can_record = router.format() >= broker::successor_format;
    const auto full_name = std::to_string(space.value) + '/' + entry.target;
    if (!reported_reads_.add(full_name + (can_record ? ' ' : '?') + entry.detail + client->id))
        return;
    const broker::RecordCall logged{entry.action, full_name};
    if (!can_record) return log_unconfirmed(logged, client, call.remote);
    const auto remote = std::make_shared<const std::string>(call.remote);
    const auto done = [this, logged, client, remote](const broker::Answer& written) {
        if (written.outcome) return;
        reported_reads_.clear();
        log_unconfirmed(logged, client, *remote);
    };
    cluster::Call report{broker::Command{space, entry}, {}, *remote, client->id, client};
    report.shard = router.shard_of(call);
    router.ask(std::make_shared<cluster::OwnErrand>(clock.steady(), std::move(report), done));
}

void Service::log_refusal(const Exchange& exchange, const protocol::WireError& error) const {
    const auto& request = *exchange.request;
    const auto detail = request.denial ? std::string(reason_of(*request.denial)) : error.text;
    const auto& known = request.denial ? request.claimed : request.client;
    const auto key = known ? known->id : std::string();
    if (request.denial != auth::Denial::stale)
        return log::warn("refused", {{"request", exchange.request_id},
                                     {"key", key},
                                     {"remote", request.remote},
                                     {"code", error.module},
                                     {"detail", detail}});
    log::warn("refused", {{"request", exchange.request_id},
                          {"key", key},
                          {"remote", request.remote},
                          {"code", error.module},
                          {"clock_off", std::to_string(request.clock_off.count()) + 's'},
                          {"detail", detail}});
}

void Service::refuse(Exchange& exchange, const protocol::WireError& error, broker::Namespace space,
                     std::string_view name) {
    if (error.module != api::error_row(broker::Reason::not_leader).number)
        router.refusals.add(exchange.action,
                            {.space = space.value,
                             .name = std::string(name),
                             .code = std::to_string(error.module),
                             .detail = error.text},
                            clock.steady());
    refuse(exchange, error);
}

void Service::note_refusal(const Exchange& exchange, const protocol::WireError& error) {
    using auth::Denial;
    using enum RefusedRequest::Access;
    const auto& request = *exchange.request;
    RefusedRequest refused{.key = request.client,
                           .action = exchange.action,
                           .remote = request.remote,
                           .kind = kind_of_refusal(error),
                           .code = std::to_string(error.module),
                           .text = error.text,
                           .is_from_toolkit = exchange.is_from_toolkit()};
    if (!refused.key && exchange.session) refused.key = exchange.session->key;
    if (const auto denial = request.denial) {
        refused.key = request.claimed;
        refused.access =
            denial == Denial::disabled || denial == Denial::stale ? locked_out : unproven;
        refused.text = reason_of(*denial);
    }
    note_refusal(std::move(refused));
}

void Service::note_refusal(RefusedRequest request) {
    using enum RefusedRequest::Access;
    const auto& key = request.key;
    if (!key) return;
    // The state judges by its own time, so it may refuse a key that this node has just admitted.
    const auto unknown_key = std::to_string(api::error_row(broker::Reason::key_refused).number);
    const bool has_just_expired = request.access == admitted && key->expires && !key->is_outdated &&
                                  request.code == unknown_key;
    if (request.access == admitted && request.kind != Code::empty &&
        (has_just_expired || router.objection_to(key, broker::Demand{broker::any_key})))
        request.access = locked_out;
    if (request.access == locked_out) {
        // An expired temporary key leaves the table, too, when the next key is created.
        if (key->expires.value_or(Stamp::max()) <= clock.wall() || has_just_expired) {
            request.text = "the key has expired";
        } else if (!key->enabled && key->is_outdated) {
            request.text = "the key was deleted";
        }
    }
    key_refusals.add(request, clock.steady());
}

void Service::refuse(Exchange& exchange, const protocol::WireError& error) {
    note_refusal(exchange, error);
    send_refusal(exchange, error);
}

void Service::send_refusal(Exchange& exchange, const protocol::WireError& error) {
    exchange.finish(false);
    log_refusal(exchange, error);
    auto refusal = exchange.refusal(error);
    refusal.denied = !exchange.request->client || exchange.request->denial;
    exchange.send([response = std::move(refusal)] { return response; }, {});
}

}  // namespace cmq::server
