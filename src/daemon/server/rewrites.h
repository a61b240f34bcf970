// server/rewrites.h: the commands that a node changes before it routes them.
#pragma once

#include "server/service.h"

namespace cmq::server {

/// Removes from `action` what needs a newer format than the cluster has, and can be done without.
void fit_to_format(broker::Action& action, const cluster::Router& router);

/// Returns null unless `call` changes a subscription's URL to one that ends in `redacted`.
broker::SetSubscription* redacted_change_in(cluster::Call& call);
/// Submits such a call without its URL if that is the redacted form of the present one, and refuses
/// it otherwise. No redacted URL reaches the log, where older nodes would take it literally.
void submit_redacted_change(const std::shared_ptr<Exchange>& exchange, cluster::Call call);

broker::EditMessage* edit_in(cluster::Call& call);  // null: it is no edit
/// Peeks at the message that `call` edits, completes the command from it, and submits that.
void submit_edit(const std::shared_ptr<Exchange>& exchange, cluster::Call call);

}  // namespace cmq::server
