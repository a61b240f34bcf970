// auth/permission.h: checks whether an access key may make a call. All APIs use this one check.
#pragma once

#include <optional>

#include "auth/verify.h"
#include "broker/permission.h"

namespace cmq::auth {

/// Returns a not_permitted refusal, with the cause, unless `key` has the rights in `demand`.
inline std::optional<broker::Refusal> check_rights(const Credentials::Known& key,
                                                   const broker::Demand& demand) {
    if (auto refusal = broker::check_rights(key.rights, demand)) return refusal;
    if (!key.is_temporary) return std::nullopt;
    if (demand.needs.is_lasting && !key.for_console)
        return broker::Refusal{broker::Reason::not_permitted,
                               "a temporary key manages no keys, and makes no links or schedules"};
    if (!demand.needs.grants_access) return std::nullopt;
    return broker::Refusal{broker::Reason::not_permitted,
                           "only a permanent key makes keys, join tokens and backups, enables a "
                           "key, or changes its rights or expiry"};
}

}  // namespace cmq::auth
