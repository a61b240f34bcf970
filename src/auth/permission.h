// auth/permission.h: whether a key may make a call. Every API and every kind of call ends here.
#pragma once

#include <optional>

#include "auth/verify.h"
#include "broker/permission.h"

namespace cmq::auth {

/// Returns broker::Reason::not_permitted, with the cause, unless `key` meets `demand`.
inline std::optional<broker::Refusal> check_rights(const Credentials::Known& key,
                                                   const broker::Demand& demand) {
    if (auto refusal = broker::check_rights(key.rights, demand)) return refusal;
    if (!demand.needs.is_lasting || !key.is_temporary || key.for_console) return std::nullopt;
    return broker::Refusal{broker::Reason::not_permitted,
                           "a temporary key manages no keys, and makes no links or schedules"};
}

}  // namespace cmq::auth
