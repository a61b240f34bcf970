// amazon/batch.h: runs SQS and SNS actions on one message, or on a batch of messages.
//
// The commands of a batch are submitted together, so they share a log entry. Deletes are merged
// into one command, as are sends that differ only in their bodies. To keep a FIFO group in order,
// each send names the group's earlier sends by deduplication id, and fails if one was not stored.
//
// If the broker refuses a merged command, its messages are submitted again one by one.
#pragma once

#include <cstddef>
#include <functional>
#include <string_view>

#include "amazon/action.h"

namespace cmq::amazon {

/// The broker command for one single-message request, or for one entry of a batch request.
struct Work {
    broker::Action command;
    std::function<Checked<Texts>(const broker::Outcome&)> result;  // builds the answer; called once
    std::string_view order{};  // batch entries with the same non-empty value run in order
    std::size_t bytes = 0;
};
/// Returns a continuation that has the broker execute `work`, then sends the client the result.
Step finish_with(const Talk& talk, Work&& work);
/// Runs the batch of up to ten entries in parameter `list`, and reports each success and failure.
Next finish_batch(Talk& talk, std::string_view list, std::size_t bytes_max,
                  const std::function<Checked<Work>(Input entry)>& work_of);

}  // namespace cmq::amazon
