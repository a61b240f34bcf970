// Who talks to whom: as in production a node knows the others only from the directory that its own
// state told it, or from members that it asked (cluster/join/admission.h).

#include <algorithm>

#include "tests/simulation/cluster_node.h"

namespace cmq::simulation {

using std::chrono::microseconds;

/// Else it has no address to send to.
bool Cluster::knows(const Node& node, raft::NodeId other) const {
    return std::ranges::any_of(node.admission->directory().nodes, [other](const auto& entry) {
        return entry.node.value == other.value;
    });
}

bool Cluster::admits(Node& node, raft::NodeId other) {
    const auto* sender = find(other);
    if (!sender) return false;  // taken out, with its machine
    const auto verdict = node.admission->judge(other, sender->key(), clock_.ticks);
    if (!verdict) ask_members(node);
    return verdict.has_value();
}

void Cluster::ask_members(Node& node) {
    const auto at = node.admission->next_question();
    if (!at || *at > clock_.ticks) return;
    const auto question = ++node.questions;
    for (const auto member : node.admission->ask(clock_.ticks)) {
        const auto told = std::make_shared<bool>(false);
        const auto hear = [this, asker = node.id, question,
                           told](const Result<engine::BulkAnswer>& answer) {
            if (!std::exchange(*told, true)) heard(asker, question, answer);
        };
        const auto give_up = [hear](Machine&) { hear(fail(Code::timed_out, "no answer came")); };
        parcels_.push(
            {clock_.ticks + std::chrono::seconds{1}, ++letter_numbers_, node.id, give_up});
        const auto answer = [this, member, hear,
                             asker = node.id](Result<engine::BulkAnswer> given) {
            send({{}, 0, asker, [hear, given = std::move(given)](Machine&) { hear(given); }},
                 member);
        };
        const auto open = [answer, asker = node.id](Machine& machine) {
            machine.asked({asker, engine::DirectoryWanted{}, answer});
        };
        send({{}, 0, member, open, node.id}, node.id);
    }
}

void Cluster::heard(raft::NodeId asker, std::uint64_t question,
                    const Result<engine::BulkAnswer>& answer) {
    auto* node = find(asker);
    if (!node || node->questions != question) return;
    const auto* found = answer ? std::get_if<engine::DirectoryFound>(&*answer) : nullptr;
    if (found) (void)node->admission->learn(found->directory);
    node->tell_leader();
    (void)node->admission->heard(found != nullptr, clock_.ticks);
}

}  // namespace cmq::simulation
