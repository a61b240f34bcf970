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
    const auto traits = traits_of(query.question);
    return {traits.needs, traits.target};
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
