// broker/permission.h: the rights that each command and query needs, and whether a key has them.
//
// The check reads only the request, so a refusal does not tell whether a name exists. What depends
// on the state is in broker/apply/caller_rights.h.
#pragma once

#include <optional>
#include <string_view>

#include "broker/command.h"
#include "broker/reply.h"

namespace cmq::broker {

struct Demand {
    Needs needs = any_key;
    std::string_view target{};       // a queue, topic or subscription; empty: the verb on any name
    std::string_view revoked_key{};  // that the command only disables or deletes; its parent may
};

/// The result points into the argument.
Demand demand_of(const Command& command);
Demand demand_of(const Query& query);

/// Returns whether `rights` allow `verb` on a queue or topic, or on "topic.subscription". Grants
/// name no subscriptions: those of the topic count.
bool permits(const Rights& rights, Verb verb, std::string_view name);

/// Returns Reason::not_permitted, with the missing right, unless `rights` meet `demand`. Whether
/// the key may make something that lasts is for auth/permission.h.
std::optional<Refusal> check_rights(const Rights& rights, const Demand& demand);

}  // namespace cmq::broker
