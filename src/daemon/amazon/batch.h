// amazon/batch.h: actions on one message, and on a batch of them.
//
// The commands of a batch are submitted together, so they share a log entry:
//
//     deletes, and sends that differ only in their bodies    one command for all
//     sends of a FIFO group                                  each names those that it follows
//
// What the broker refuses for that reason is asked again, entry by entry.
#pragma once

#include <cstddef>
#include <functional>
#include <string_view>

#include "amazon/action.h"

namespace cmq::amazon {

/// What one message asks of the broker, alone or as an entry of a batch.
struct Work {
    broker::Action command;
    std::function<Checked<Texts>(const broker::Outcome&)> result;  // called once
    std::string_view order{};  // entries with the same are done one after the other; empty: none
    std::size_t bytes = 0;
};
Step finish_with(const Talk& talk, Work&& work);
/// Does the work of up to ten entries in `list`, and returns which succeeded and which failed.
Next finish_batch(Talk& talk, std::string_view list, std::size_t bytes_max,
                  const std::function<Checked<Work>(Input entry)>& work_of);

}  // namespace cmq::amazon
