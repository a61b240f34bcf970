// cmd/plan/export.h: exports a broker's resources as a file for `cmq apply`.
#pragma once

#include "cli/cli.h"

namespace cmq::cmd {

/// Prints a namespace's queues, topics, subscriptions and schedules as YAML for `cmq apply`.
Status write_all(Context& context, client::Client& client);
/// Writes each namespace with its quotas, keys and resources. Needs a key with the operator role.
Status write_namespaces(Context& context, client::Client& client);

}  // namespace cmq::cmd
