// broker/cluster.h: requests about the cluster itself, and their answers.
//
// None of these is a command of the state machine: who votes is in the log's configuration, and
// only the leader knows who is in sync. The directory (broker/catalog/directory.h) adds the
// addresses.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "broker/format_version.h"
#include "broker/node_id.h"

namespace cmq::broker {

struct DescribeCluster {};
/// Makes a token that admits one new node (auth/join_token.h).
struct CreateJoinToken {
    std::chrono::seconds lifetime{3600};  // 60 to 86400
};
/// Removes a node for good. Without `force` it is refused if all remaining copies would lie in one
/// zone.
struct RemoveNode {
    NodeId node;
    bool force = false;
};
/// Transfers leadership to `node`, or (0) to the best successor.
struct TransferLead {
    NodeId node;
};
/// Prepares `node` for being stopped: it hands over leadership, and leads again only after a
/// restart.
struct DrainNode {
    NodeId node;
};

/// Pushes a test message to the endpoint of a subscription, ahead of those that wait.
struct TestSubscription {
    std::uint64_t space = 0;
    std::string topic, name;
};

enum class NodeRole : std::uint8_t { leader, voter, learner };
enum class NodeState : std::uint8_t { up, down, catching_up };
/// What a node that catches up gets: a whole state (D2), the bodies that its state wants, or
/// entries of the log.
enum class Catching : std::uint8_t { nothing, state, bodies, log };
/// The result of the last comparison of a node's state with the others' (engine/members/digests.h).
enum class DigestMatch : std::uint8_t { unknown, matches, differs };

struct NodeView {
    NodeId id;
    std::string address;   // of its listener for other nodes
    std::string endpoint;  // where clients find it
    std::string zone;
    NodeRole role = NodeRole::voter;
    NodeState state = NodeState::up;
    std::uint64_t lag = 0;  // committed entries that it does not have yet
    bool in_sync = false;   // is up, and a synchronous copy (D9)
    Catching catching = Catching::nothing;
    unsigned percent = 0;  // of the state: received so far
    FormatVersion knows;   // the newest that its program knows; 0: it did not say yet
    DigestMatch digest = DigestMatch::unknown;
    std::string name{};  // as in NodeEntry
};
struct ClusterView {
    std::vector<NodeView> nodes;  // by id
    std::uint64_t copies_in_sync = 0;
    NodeId leader;  // 0: none is known
    std::uint64_t term = 0;
    std::uint64_t commit = 0;
    FormatVersion format;  // in force
};
struct JoinToken {
    std::string text;
};

/// What TestSubscription sent, and what came back.
struct Tested {
    std::string request;  // its first line and its headers, without secrets
    std::string body;
    int status = 0;       // of the answer; 0: there was none
    std::string answer;   // its beginning
    std::string failure;  // why the message would be tried again; empty: it was taken
    std::chrono::milliseconds took{0};
};

/// Whether removing `removed` would leave all copies in one zone that now lie in several. Copies
/// are the voters, and the learners in sync.
bool would_leave_one_zone(const ClusterView& cluster, NodeId removed);

}  // namespace cmq::broker
