// How the service refuses requests, counts the refusals, and shows them to tests of programs.
#include <algorithm>
#include <map>

#include "base/log.h"
#include "broker/permission.h"
#include "server/service.h"

namespace cmq::server {
namespace {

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

/// Adds the sends and publishes of `space` that any node has refused. Filters are meant to reject
/// messages, and clients repeat what is throttled. Also adds the faults that have refused nothing.
void add_refusals(broker::Activity& activity, const broker::ClusterView& cluster,
                  broker::Namespace space) {
    using enum broker::Reason;
    std::map<std::pair<std::string, std::string>, std::uint64_t> totals;
    for (const auto& node : cluster.nodes) {
        if (!node.health) continue;
        if (const auto count = node.health->unfired_faults; count > 0)
            activity.remarks.push_back({node.endpoint, broker::remarks::unfired, "", count});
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

}  // namespace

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
    count_refusal(exchange, error, space, name);
    refuse(exchange, error);
}

void Service::count_refusal(const Exchange& exchange, const protocol::WireError& error,
                            broker::Namespace space, std::string_view name) {
    if (error.module != api::error_row(broker::Reason::not_leader).number)
        router.refusals.add(exchange.action,
                            {.space = space.value,
                             .name = std::string(name),
                             .code = std::to_string(error.module),
                             .detail = error.text},
                            clock.steady());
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
