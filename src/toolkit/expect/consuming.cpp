#include "expect/consuming.h"

#include <algorithm>
#include <span>
#include <vector>

#include "cli/errors.h"
#include "flow/inspect/observing.h"

namespace cmq::cmd {
namespace {

/// Leases no message. The caller checks which are left.
Status delete_ready(client::Client& client, const std::string& queue,
                    std::span<const client::Selected> messages) {
    while (!messages.empty()) {
        const auto some = messages.first(std::min(messages.size(), broker::selected_max));
        const auto deleted = client.delete_selected(queue, some, client::Client::Deletion::consume);
        if (!deleted && deleted.error().code != Code::unknown_outcome)
            return explained(client, "delete from", queue, deleted.error());
        messages = messages.subspan(some.size());
    }
    return {};
}

}  // namespace

Result<std::map<std::uint64_t, std::string>> phases_of(client::Client& client,
                                                       const std::string& queue,
                                                       const std::set<std::uint64_t>& sequences) {
    std::map<std::uint64_t, std::string> phases;
    for (auto next = sequences.begin(); next != sequences.end();) {
        const auto page = CMQ_TRY(explain(
            client, "look into", queue, client.peek(queue, {peeked_at_once, "undeleted", *next})));
        for (const auto& message : page.messages)
            if (sequences.contains(message.sequence)) phases[message.sequence] = message.phase;
        next = page.next ? sequences.lower_bound(*page.next) : sequences.end();
    }
    return phases;
}

Status consume(client::Client& client, const Interrupt& interrupt, const std::string& queue,
               const std::map<std::uint64_t, std::string>& ids, std::chrono::milliseconds timeout) {
    constexpr int attempts_max = 3;
    constexpr std::chrono::milliseconds pause{50};
    const auto end = std::chrono::steady_clock::now() + timeout;
    std::set<std::uint64_t> sequences;
    for (const auto& entry : ids) sequences.insert(entry.first);
    for (int attempts = 0;;) {
        const auto left = CMQ_TRY(phases_of(client, queue, sequences));
        if (left.empty()) return {};
        std::vector<client::Selected> ready;
        for (const auto& [sequence, phase] : left)
            if (phase == "ready") ready.push_back({sequence, ids.at(sequence)});
        const auto refuse = [&queue](const std::string& id, const std::string& why) {
            return fail(Code::exists,
                        "could not delete message " + id + " from \"" + queue + "\": " + why);
        };
        if (ready.empty()) {
            if (std::chrono::steady_clock::now() >= end || interrupt.wait_for(pause))
                return refuse(ids.at(left.begin()->first), "another consumer has received it");
            continue;
        }
        if (attempts++ == attempts_max)
            return refuse(ready.front().id, "other messages have to be received before it");
        CMQ_TRY(delete_ready(client, queue, ready));
    }
}

}  // namespace cmq::cmd
