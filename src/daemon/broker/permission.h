// broker/permission.h: the rights that each command and query needs, and whether a key has them.
//
// The check reads only the request, so a refusal does not reveal whether a name exists. Checks that
// depend on the state are in broker/apply/caller_rights.h.
#pragma once

#include <optional>
#include <string_view>

#include "broker/command.h"
#include "broker/reply.h"

namespace cmq::broker {

/// The rights that one command or query requires, and the queue or topic that they must cover.
struct Demand {
    Needs needs = any_key;
    /// The queue, topic or subscription that the rights must cover; empty: any name suffices.
    std::string_view target{};
    /// Set if the request only revokes this access key. The key's issuer needs no rights to do so.
    std::string_view revoked_key{};
};

/// Returns the rights that a request requires. The result points into the request.
Demand demand_of(const Command& command);
Demand demand_of(const Query& query);

/// Returns whether `rights` allow `verb` on a queue or topic, or on "topic.subscription". A
/// subscription has no grants of its own, so the grants on its topic apply.
bool permits(const Rights& rights, Verb verb, std::string_view name);

/// Returns Reason::not_permitted, naming the missing right, unless `rights` meet `demand`. The
/// extra limits on temporary keys are checked in auth/permission.h.
std::optional<Refusal> check_rights(const Rights& rights, const Demand& demand);

}  // namespace cmq::broker
