#include "flow/receive/missed_messages.h"

#include <algorithm>

#include "base/text.h"

namespace cmq::cmd::receiving {
namespace {

std::uint64_t surplus_of(std::uint64_t count, std::uint64_t over) {
    return count - std::min(count, over);
}

std::uint64_t drops_in(const client::QueueDetails& queue) {
    return queue.drops ? broker::total_of(*queue.drops) : 0;
}

}  // namespace

std::uint64_t MissedMessages::before(const client::Message& message, client::Client& client) {
    const auto jump = surplus_of(message.sequence, next_sequence_);
    next_sequence_ = std::max(next_sequence_, message.sequence + 1);
    ++printed_;
    if (jump > surplus_of(dropped_, missed_)) {
        const client::SkippingFaults skipping(client);
        // Without an answer the gap stays unconfirmed, and `at_end` counts it.
        if (const auto queue = client.queue(queue_)) dropped_ = drops_in(*queue);
    }
    const auto gap = std::min(jump, surplus_of(dropped_, missed_));
    missed_ += gap;
    return gap;
}

std::uint64_t MissedMessages::at_end(client::Client& client) {
    const client::SkippingFaults skipping(client);
    const auto queue = client.queue(queue_);
    if (!queue) return 0;  // The caller's next request fails, too, and is reported.
    const auto gone = surplus_of(queue->sent.value_or(0), queue->undeleted());
    const auto more = surplus_of(std::min(drops_in(*queue), surplus_of(gone, printed_)), missed_);
    missed_ += more;
    return more;
}

std::string gap_warning(std::uint64_t missed) {
    return "warning: missed " + counted(missed, "message") + ", because the output fell behind";
}

}  // namespace cmq::cmd::receiving
