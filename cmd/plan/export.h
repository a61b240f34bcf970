// cmd/plan/export.h: exports a broker's resources as a file for `cmq apply`.
#pragma once

#include "cli/cli.h"

namespace cmq::cmd {

/// Writes the queues, topics, subscriptions and schedules of one namespace.
Status write_all(Context& context, client::Client& client);
/// Writes each namespace with its quotas, keys and resources. Needs a key with the operator role.
Status write_namespaces(Context& context, client::Client& client);

}  // namespace cmq::cmd
