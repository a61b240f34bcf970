// cmd/resources/outbox_notice.h: what a prompt says about messages that survive their source.
#pragma once

#include <string>

#include "client/client.h"

namespace cmq::cmd {

/// Returns a sentence for the prompt that deletes `source`; empty if the cluster has one shard.
inline std::string outbox_notice(client::Client& client, const std::string& source) {
    const auto space = client.tenants().name_space();
    if (space && space->shards.empty()) return {};  // After an error, the sentence is still true.
    return " Messages that wait for another shard are still delivered; to discard them, first "
           "run: cmq queue purge " +
           source + '.';
}

}  // namespace cmq::cmd
