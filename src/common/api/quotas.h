// api/quotas.h: what counts against the quotas of a namespace (api/tenants.h).
#pragma once

#include <cstdint>
#include <string_view>
#include "api/message.h"

namespace cmq::broker {

/// Marks, in Refusal::field, that a quota was exceeded. Such a refusal has no reason code of its
/// own, and borrows that of the most similar API limit.
inline constexpr std::string_view quota_field = "quota";
/// A hint appended to an out-of-space error if the shard retains deleted messages for replay.
inline constexpr std::string_view rewind_note =
    "; deleted messages take up space until their queue's rewind time is over";

/// Returns a message's size for the storage quota. Each queue that holds the message is charged.
inline std::uint32_t stored_size(std::string_view body, const Properties& properties) {
    auto bytes = body.size();
    for (const auto& [name, value] : properties.attributes) bytes += name.size() + value.size();
    return static_cast<std::uint32_t>(bytes);
}

}  // namespace cmq::broker
