#include "server/service.h"

#include <algorithm>
#include <utility>

#include "api/webhook.h"
#include "broker/permission.h"
#include "net/call/http_client.h"
#include "server/next_receive.h"
#include "server/rewrites.h"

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
        return track->queue.empty() || track->id == broker::by_sns_id
                   ? broker::Demand{broker::any_key}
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
        using enum broker::Happening;
        const auto verb =
            line.event.what == rejected ? broker::Verb::browse : broker::Verb::inspect;
        return line.event.what != cut && router.objection_to(client, {verb, line.event.queue});
    });
    for (auto& line : lines)
        if (router.objection_to(client, {broker::Verb::manage, line.event.queue}))
            line.event.detail = broker::redact_url(std::move(line.event.detail));
    return answer;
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

/// Returns whether the state judges `call` by the caller's key, and so must know that key first.
bool is_about_tenants(const cluster::Call& call) {
    using namespace broker;
    if (const auto* query = std::get_if<Query>(&call.what))
        return traits_of(query->question).key == CallerKey::stored;
    const auto* command = std::get_if<Command>(&call.what);
    return command && holds<CreateKey, SetKey, RotateKey, DeleteKey, CreateNamespace, SetNamespace,
                            DeleteNamespace, SetAuditRetention>(command->action);
}

}  // namespace

broker::Namespace namespace_of_call(const cluster::Call& call) {
    const auto* command = std::get_if<broker::Command>(&call.what);
    const auto* query = std::get_if<broker::Query>(&call.what);
    if (!command && !query) return call.client->space;
    return broker::space_of(command ? command->space : query->space, broker::Kind::queue);
}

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
    const bool repeats = faults.next({protocol::Fault::Kind::repetition}, {action}).has_value();
    return [this, leases = std::move(leases), repeats](bool written) {
        if (!written || repeats) router.give_back(leases);
    };
}

std::optional<protocol::WireError> Service::objection_to(const protocol::Call& call) const {
    if (call.for_development && !options_.development)
        return protocol::wire_error(protocol::Row::development);
    if (!options_.private_endpoints && names_private_host(call))
        return protocol::wire_error(protocol::Row::illegal_endpoint);
    if (const auto* wish = std::get_if<protocol::InjectFault>(&call.what); wish && wish->fault)
        return check_fault(*wish->fault);
    return std::nullopt;
}

/// A receive finds what was sent before it on the same TCP connection. One that waits does anyway.
void Service::serve(const Shared& exchange, protocol::Call&& call) {
    using namespace broker;
    const auto& session = exchange->session;
    const auto* action = session ? action_in(call) : nullptr;
    exchange->request->is_send =
        action ? traits_of(*action).effect == Effect::enqueues
               : session && std::holds_alternative<protocol::BatchEntries>(call.what);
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
    const auto fault = faults.next({refusal, delay, lost_answer}, {exchange->action});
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
    if (auto entry = audit_record_of(call)) exchange->request->record = std::move(entry);
    const auto* wish = std::get_if<protocol::InjectFault>(&what);
    if (wish) faults.take(*wish);
    if (wish || std::holds_alternative<protocol::RouteQuery>(what))
        return done({broker::Reply{broker::Done{}}, {}});
    auto own = own_call(what);
    if (is_cluster_call<broker::DescribeCluster>(what) && options_.lacks_first_shard &&
        options_.lacks_first_shard()) {
        const broker::Demand demand{broker::Role::cluster_operator};
        if (const auto refusal = router.objection_to(exchange->request->client, demand))
            return done({tl::unexpected(*refusal), {}});
        own = broker::DescribeCluster{};
    }
    if (!own) return false;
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
    if (const auto* entries = std::get_if<protocol::BatchEntries>(&what))
        return submit_entries(exchange, *entries);
    if (!action_in(call) && answer_here(exchange, call)) return;
    auto& request = *exchange->request;
    auto& asked =
        request.call.emplace(routed(what), call.polling_wait, std::string_view(request.remote),
                             std::string_view(request.client->id), request.client);
    if (receive_in(asked) || call.next_count > 0)
        asked.label = call.label || !exchange->session ? call.label : exchange->session->label;
    exchange->crosses_namespaces = namespace_of_call(asked) != request.client->space;
    if (call.for_development) reported_reads_.clear();  // It may advance the clock.
    if (auto* command = std::get_if<broker::Command>(&asked.what))
        adapt_rewind(command->action, router.format());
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
    if (call.next_count > 0) return delete_and_receive(exchange, call.next_count, call.next_worker);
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

/// The delete goes first: if it is refused at once, nothing is received.
void Service::delete_and_receive(const Shared& deletion, std::uint32_t count,
                                 broker::WorkerId worker) {
    const auto call = deletion->call();
    const auto& command = std::get<broker::Command>(call->what);
    broker::Receive receive{.queue = std::get<broker::DeleteMessages>(command.action).queue,
                            .count = count,
                            .worker = {worker}};
    const auto answers = std::make_shared<AnswerPair>();
    deletion->request->answers = answers;
    router.ask(deletion, deletion->session.get());
    if (answers->is_refused()) return answers->add(*deletion, AnswerPair::Received{});
    begin(next_receive(deletion), {.what = broker::Command{command.space, std::move(receive)},
                                   .polling_wait = 0s,
                                   .label = call->label});
}

}  // namespace cmq::server
