// node/key_calls.h: what a node does when a client calls it about access keys or namespaces.
//
// Before forwarding a new key to the leader, this node generates and encrypts its secret. After a
// change, this node waits until every reachable node has it. For a listing, it asks all nodes when
// the keys were last used.
//
// Waiting and listing use the same request between nodes: a marker, a log index and a list of
// key ids, encoded as in base/bytes.h. A peer replies once its keys are current up to that index,
// with the time of each key's last use in seconds, or 0 if it was never used.
//
// The leader of a shard other than the first replies only once its replicated state has the change,
// too, because the state machine would refuse a new key until then.
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/route/router.h"
#include "node/keys/keys.h"
#include "node/neighbours.h"
#include "node/shards/sharding.h"

namespace cmq::node {

/// Serves calls about access keys and namespaces. Thread-safe. The object has no state of its own,
/// so its callbacks keep a copy of it.
class KeyCalls {
public:
    /// `neighbours` and `sharding` are null if there are no other nodes.
    KeyCalls(Keys& keys, cluster::Router& router, Neighbours* neighbours, Sharding* sharding,
             const Clock& clock)
        : keys_(keys),
          router_(router),
          neighbours_(neighbours),
          sharding_(sharding),
          clock_(clock) {}

    /// Carries out a call about access keys or namespaces. Pass an imported key's secret as plain
    /// text. `call` holds views, so `done` must capture the buffer that they point into.
    void serve(cluster::Call call, engine::Continuation done) const;
    /// Answers a peer's query about access keys. Returns false if `request` is something else.
    bool hear(std::string_view request, const cluster::Responder& reply) const;

private:
    class Survey;
    struct Surveyed {
        std::vector<std::uint64_t> lacking{};    // nodes that gave no answer
        std::vector<std::uint64_t> last_used{};  // per key id, the latest use on any node (seconds)
    };

    /// Fills in a new key's id and encrypted secret. Returns the secret if this node generated it.
    std::string add_secret(cluster::Call& call) const;
    void complete(broker::Reply reply, const auth::Key& client, engine::Continuation done) const;
    /// Asks every node to catch up to log `index`, and to report when keys `ids` were last used.
    void survey(LogIndex index, const std::vector<std::string>& ids,
                std::function<void(Surveyed)> done) const;
    void answer(LogIndex index, std::vector<std::string> ids, cluster::Answered answered) const;
    void when_in_force(LogIndex index, Keys::Then then) const;
    /// Waits until the deletion of the namespace named `text` has completed or been abandoned.
    void await_deletion(std::string text, engine::Continuation done) const;
    bool has_shards() const { return sharding_ && sharding_->directory(); }

    Keys& keys_;
    cluster::Router& router_;
    Neighbours* const neighbours_;
    Sharding* const sharding_;
    const Clock& clock_;
};

}  // namespace cmq::node
