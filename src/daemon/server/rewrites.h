// server/rewrites.h: changes that a node makes to some client commands before it routes them.
#pragma once

#include "server/service.h"

namespace cmq::server {

/// Lets a request that offers a period in place of automatic history succeed in an older `format`.
void adapt_rewind(broker::Action& action, broker::FormatVersion format);

/// Returns `call`'s command if it gives a subscription a redacted URL (ending in "***"); else null.
broker::SetSubscription* redacted_change_in(cluster::Call& call);
/// Submits a subscription update that contains a redacted URL (one ending in "***"). If that URL
/// matches the stored one, the update is submitted without it; otherwise the call is refused. So no
/// redacted URL reaches the Raft log.
void submit_redacted_change(const std::shared_ptr<Exchange>& exchange, cluster::Call call);

broker::EditMessage* edit_in(cluster::Call& call);  // null unless `call` edits a message
/// Reads a message's properties, then submits `call`, which replaces the body and preserves them.
void submit_edit(const std::shared_ptr<Exchange>& exchange, cluster::Call call);

}  // namespace cmq::server
