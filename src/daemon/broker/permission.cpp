#include "broker/permission.h"

#include <string>

#include "api/attributes.h"

namespace cmq::broker {
namespace {

std::string_view granted_name(std::string_view name) {
    const auto subscription = subscription_in(name);
    return subscription ? subscription->topic : name;
}

bool has_verb(const Rights& rights, Verb verb, std::string_view target) {
    if (!target.empty()) return permits(rights, verb, target);
    return rights.role != Role::none || rights.has_grant_of(verb);
}

/// Repeats only a valid name, as the text goes to logs and terminals.
Refusal lack_of(Verb verb, std::string_view target) {
    auto text = "this key lacks the right " + std::string(name_of(verb));
    if (const auto name = granted_name(target); is_topic_name(name)) text.append(":").append(name);
    return {Reason::not_permitted, std::move(text)};
}

/// Any key may ask for a list: it shows what the key may inspect.
Demand inspect_if_named(std::string_view name) {
    return name.empty() ? Demand{any_key} : Demand{Verb::inspect, name};
}

Demand demand_for(const ListQueues& list) { return inspect_if_named(list.dead_letters_to); }
Demand demand_for(const CountQueues&) { return {any_key}; }
Demand demand_for(const ListNames&) { return {any_key}; }
Demand demand_for(const ListSchedules&) { return {any_key}; }
Demand demand_for(const ListSchedulePage&) { return {any_key}; }
Demand demand_for(const ListSubscriptions& list) { return inspect_if_named(list.topic); }
Demand demand_for(const Describe& page) { return inspect_if_named(page.topic); }
Demand demand_for(const GetQueue& get) { return {Verb::inspect, get.queue}; }
Demand demand_for(const ListConsumers& list) { return {Verb::inspect, list.queue}; }
Demand demand_for(const GetTraffic& get) { return {Verb::inspect, get.queue}; }
Demand demand_for(const SumTraffic&) { return {any_key}; }
Demand demand_for(const DescribeFlow&) { return {any_key}; }
Demand demand_for(const GetTopic& get) { return {Verb::inspect, get.topic}; }
Demand demand_for(const GetSubscription& get) { return {Verb::inspect, get.topic}; }
Demand demand_for(const FindSubscriptions& find) { return {Verb::inspect, find.topic}; }
Demand demand_for(const MatchSubscriptions& match) { return {Verb::inspect, match.topic}; }
Demand demand_for(const PeekRewind& look) { return {Verb::inspect, look.queue}; }
Demand demand_for(const PeekRestore& look) { return {Verb::inspect, look.queue}; }
Demand demand_for(const PeekLongestRunning& look) { return {Verb::inspect, look.queue}; }
Demand demand_for(const CheckCancelled& check) { return {Verb::receive, check.queue}; }
template <int index>
Demand demand_for(const RetiredQuestion<index>&) {
    return {any_key};
}
Demand demand_for(const Peek& look) { return {Verb::browse, look.queue}; }
Demand demand_for(const FindMessages& find) { return {Verb::browse, find.queue}; }
Demand demand_for(const GetResults& get) { return {Verb::send, get.queue}; }
constexpr auto ticket_needs = Needs(Verb::send).or_else(Verb::manage);
Demand demand_for(const ReadTicket& read) { return {ticket_needs, read.queue}; }
Demand demand_for(const ListTickets& list) { return {ticket_needs, list.queue}; }
Demand demand_for(const Watch& watch) { return {Verb::browse, watch.queue}; }
Demand demand_for(const ListNodes&) { return {Role::cluster_operator}; }
Demand demand_for(const ListNamespaces&) { return {any_key}; }
Demand demand_for(const DescribeActivity&) { return {Role::cluster_operator}; }
Demand demand_for(const CollectFacts&) { return {Role::cluster_operator}; }
Demand demand_for(const ListOutboxes&) { return {Role::cluster_operator}; }
Demand demand_for(const ListKeyLinks&) { return {Role::cluster_operator}; }
Demand demand_for(const ProbeTargets&) { return {Role::cluster_operator}; }
Demand demand_for(const ListAudit&) { return {Role::admin}; }
Demand demand_for(const ReadOutbox&) { return {Role::cluster_operator}; }
Demand demand_for(const ListKeys&) { return {any_key}; }

}  // namespace

Demand demand_of(const Command& command) {
    const auto traits = traits_of(command.action);
    Demand demand{traits.needs, traits.target};
    if (const auto* deletion = std::get_if<DeleteKey>(&command.action))
        demand.revoked_key = deletion->id;
    if (const auto* set = std::get_if<SetKey>(&command.action); set && set->only_disables())
        demand.revoked_key = set->id;
    return demand;
}

Demand demand_of(const Query& query) {
    return std::visit([](const auto& question) { return demand_for(question); }, query.question);
}

bool permits(const Rights& rights, Verb verb, std::string_view name) {
    return rights.allows(verb, granted_name(name));
}

std::optional<Refusal> check_rights(const Rights& rights, const Demand& demand) {
    const auto& needs = demand.needs;
    // Without a field, the text is the one that the CMQ API has for this error.
    if (rights.role < needs.role)
        return Refusal{Reason::not_permitted,
                       needs.role == Role::admin ? "this key lacks the role admin" : ""};
    const auto has = [&](Verb verb) { return has_verb(rights, verb, demand.target); };
    if (needs.verb && !has(*needs.verb) && !(needs.alternative && has(*needs.alternative)))
        return lack_of(*needs.verb, demand.target);
    if (needs.second && !has(*needs.second)) return lack_of(*needs.second, demand.target);
    for (const auto queue : needs.sends_to)
        if (!queue.empty() && !permits(rights, Verb::send, queue))
            return lack_of(Verb::send, queue);
    return std::nullopt;
}

}  // namespace cmq::broker
