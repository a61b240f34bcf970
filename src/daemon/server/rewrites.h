// server/rewrites.h: changes that a node makes to some client commands before it routes them.
#pragma once

#include "server/service.h"

namespace cmq::server {

/// Removes the optional parts of `action` that the cluster's format version does not support yet.
void fit_to_format(broker::Action& action, const cluster::Router& router);

/// Returns the command in `call` if it sets a subscription's URL to one ending in ***; else null.
broker::SetSubscription* redacted_change_in(cluster::Call& call);
/// Submits a change to a subscription whose URL is redacted (ends in ***). If the URL matches the
/// subscription's present one, it is dropped from the change; otherwise the call is refused. So no
/// redacted URL reaches the Raft log, where older nodes would take it literally.
void submit_redacted_change(const std::shared_ptr<Exchange>& exchange, cluster::Call call);

broker::EditMessage* edit_in(cluster::Call& call);  // null unless `call` edits a message
/// Submits `call`, which replaces a message's body but keeps its properties; reads those first.
void submit_edit(const std::shared_ptr<Exchange>& exchange, cluster::Call call);

}  // namespace cmq::server
