// server/rewrites.h: the commands that a node changes before it routes them.
#pragma once

#include "server/service.h"

namespace cmq::server {

/// Removes from `action` the optional parts that need a newer format than the cluster has.
void fit_to_format(broker::Action& action, const cluster::Router& router);

/// Returns the command of `call` if it sets a subscription URL that ends in `redacted`, else null.
broker::SetSubscription* redacted_change_in(cluster::Call& call);
/// Submits a call that `redacted_change_in` matches, without its URL, if that URL is the redacted
/// form of the subscription's present one; otherwise refuses the call. No redacted URL reaches the
/// log, where older nodes would take it literally.
void submit_redacted_change(const std::shared_ptr<Exchange>& exchange, cluster::Call call);

broker::EditMessage* edit_in(cluster::Call& call);  // null if `call` is not an edit
/// Peeks at the message that `call` edits, completes the command from it, and submits that.
void submit_edit(const std::shared_ptr<Exchange>& exchange, cluster::Call call);

}  // namespace cmq::server
