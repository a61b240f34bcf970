// cmd/resources/outbox_notice.h: warns that messages in transit outlive a deleted queue or topic.
#pragma once

#include <string>

#include "client/client.h"

namespace cmq::cmd {

/// Returns a sentence about messages in transit to other shards, for the prompt that confirms the
/// deletion of `source`. Returns an empty string if the cluster has one shard.
inline std::string outbox_notice(client::Client& client, const std::string& source) {
    const auto space = client.tenants().name_space();
    if (space && space->shards.empty()) return {};  // If the lookup failed, assume several shards.
    return " Messages that wait for another shard are still delivered; to discard them, first "
           "run: cmq queue purge " +
           source + '.';
}

}  // namespace cmq::cmd
