#include "flow/consuming.h"

#include <vector>

#include "cli/errors.h"
#include "flow/observing.h"
#include "flow/receiving.h"

namespace cmq::cmd {
namespace {

/// How many other messages may be received on the way to the wanted ones, and for how long.
struct Detour {
    std::size_t messages = 256;
    std::chrono::steady_clock::time_point end = std::chrono::steady_clock::time_point::max();
};

/// Receives until it has the messages `ids`, deletes them, and gives back the others as if nobody
/// had received them. A message that lies far behind others, or behind one of its group, is
/// cancelled; no rewind brings it back. The caller checks which messages are left.
Status delete_ready(client::Client& client, const std::string& queue,
                    std::multiset<std::string> ids, const Detour& detour) {
    std::vector<std::string> others;  // handles
    Status done;
    while (done && !ids.empty() && others.size() < detour.messages &&
           std::chrono::steady_clock::now() < detour.end) {
        const auto received = client.receive(queue, {.count = 16, .wait = std::chrono::seconds{0}});
        if (!received && received.error().code == Code::empty) break;
        if (!received) {
            done = explained(client, "receive from", queue, received.error());
            break;
        }
        std::vector<std::string> wanted;
        for (const auto& message : *received) {
            const bool is_wanted = !ids.extract(message.id).empty();
            (is_wanted ? wanted : others).push_back(message.handle);
        }
        if (wanted.empty()) continue;
        if (const auto deleted = client.delete_messages(queue, wanted); !deleted)
            done = explained(client, "delete from", queue, deleted.error());
    }
    (void)give_back(client, queue, others, Returned::unseen);  // else their leases end
    CMQ_TRY(done);
    for (const auto& id : ids) {
        // The broker refuses to cancel a message that was received before, or moved here.
        const auto cancelled = client.cancel_message(queue, id, {});
        if (!cancelled && cancelled.error().code != Code::exists)
            return explained(client, "delete from", queue, cancelled.error());
    }
    return {};
}

/// Goes as far as it can while the other messages can still be given back before their leases end.
Result<Detour> long_detour(client::Client& client, const std::string& queue) {
    constexpr std::size_t messages_max = 100'000;
    const auto details = CMQ_TRY(cmd::explain(client, "delete from", queue, client.queue(queue)));
    const std::chrono::milliseconds lease =
        std::chrono::seconds{details.attributes.visibility_timeout};
    return Detour{messages_max, std::chrono::steady_clock::now() + lease / 20};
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
        std::multiset<std::string> ready;  // dead letters may share an id
        for (const auto& [sequence, phase] : left)
            if (phase == "ready") ready.insert(ids.at(sequence));
        const auto refuse = [&queue](const std::string& id, const std::string& why) {
            return fail(Code::exists,
                        "could not delete message " + id + " from \"" + queue + "\": " + why);
        };
        if (ready.empty()) {
            if (std::chrono::steady_clock::now() >= end || interrupt.wait_for(pause))
                return refuse(ids.at(left.begin()->first), "another consumer has received it");
            continue;
        }
        if (attempts == attempts_max)
            return refuse(*ready.begin(), "other messages have to be received before it");
        auto detour = Detour{};
        if (attempts++ > 0) detour = CMQ_TRY(long_detour(client, queue));
        CMQ_TRY(delete_ready(client, queue, std::move(ready), detour));
    }
}

}  // namespace cmq::cmd
