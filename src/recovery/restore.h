// recovery/restore.h: `cmq restore` makes a broker, or one shard of a cluster, from a backup.
#pragma once

#include "cli/cli.h"
#include "recovery/joining.h"

namespace cmq::cmd {

struct RestoreOptions {
    std::filesystem::path directory;
    std::string until;
    Joining joining;
    std::filesystem::path secrets;
    bool new_secrets = false;
    bool is_partial = false;
    std::optional<std::uint16_t> only_shard;
    bool is_sure = false;
};

Status restore_backup(Context& context, const RestoreOptions& options);

}  // namespace cmq::cmd
