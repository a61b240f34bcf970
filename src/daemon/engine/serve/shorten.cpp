#include "engine/serve/shorten.h"

#include <algorithm>

#include "api/limits.h"

namespace cmq::engine {
namespace {

std::size_t count_that_fit(const std::vector<broker::Body>& bodies) {
    std::size_t count = 0, bytes = 0;
    for (const auto& body : bodies) {
        bytes += body.text.size() + body.properties.size();
        if (count > 0 && bytes > broker::answer_bytes_max) break;
        ++count;
    }
    return count;
}

std::vector<std::uint64_t> keep_first(broker::Received& received, std::size_t count) {
    std::vector<std::uint64_t> others;
    for (auto at = count; at < received.deliveries.size(); ++at)
        others.push_back(received.deliveries[at].handle.value);
    received.deliveries.resize(count);
    return others;
}

void keep_first(broker::Peeked& peeked, std::size_t count) {
    peeked.next = peeked.items[count].sequence.value;
    peeked.items.resize(count);
    std::erase_if(peeked.lost_jobs, [&](std::uint64_t job) { return job > peeked.next; });
}

std::vector<std::uint64_t> keep_first(broker::Answer& answer, std::size_t count) {
    if (!answer.outcome || count >= answer.bodies.size()) return {};
    answer.bodies.resize(count);
    if (auto* peeked = std::get_if<broker::Peeked>(&*answer.outcome)) keep_first(*peeked, count);
    auto* received = std::get_if<broker::Received>(&*answer.outcome);
    return received ? keep_first(*received, count) : std::vector<std::uint64_t>{};
}

}  // namespace

std::vector<std::uint64_t> end_at_damage(broker::Answer& answer) {
    const auto damaged = std::ranges::find_if(answer.bodies, &broker::Body::is_damaged);
    return keep_first(answer, static_cast<std::size_t>(damaged - answer.bodies.begin()) + 1);
}

std::vector<broker::Delivery> take_damaged(broker::Answer& answer) {
    auto* received = answer.outcome ? std::get_if<broker::Received>(&*answer.outcome) : nullptr;
    if (!received || std::ranges::none_of(answer.bodies, &broker::Body::is_damaged)) return {};
    std::vector<broker::Delivery> damaged;
    broker::Received whole;
    for (std::size_t at = 0; at < answer.bodies.size(); ++at) {
        auto& to = answer.bodies[at].is_damaged() ? damaged : whole.deliveries;
        to.push_back(received->deliveries[at]);
    }
    std::erase_if(answer.bodies, [](const broker::Body& body) { return body.is_damaged(); });
    *received = std::move(whole);
    return damaged;
}

std::vector<std::uint64_t> shorten(broker::Answer& answer) {
    auto count = count_that_fit(answer.bodies);
    // The input of a job stays with its result.
    const auto* page = answer.outcome ? std::get_if<broker::Peeked>(&*answer.outcome) : nullptr;
    if (page && page->ticket && count > 0 && !page->items[count - 1].result)
        count = count == 1 ? 2 : count - 1;
    return keep_first(answer, count);
}

}  // namespace cmq::engine
