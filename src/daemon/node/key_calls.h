// node/key_calls.h: what a node does when a client calls it about access keys or namespaces.
//
// This node generates and encrypts a new key's secret, then forwards the key to the leader. After
// any change, it waits until the change is in effect on every reachable node. For a listing, it
// asks all nodes when the keys were last used.
//
// Waiting and listing use the same request between nodes: a fixed prefix, a log index and a list of
// key ids, encoded as in base/bytes.h. A peer replies once its keys are current up to that index,
// with the time of each key's last use in seconds, or 0 if it was never used.
//
// Keys are changed in the first shard. The leader of any other shard replies only once its own
// replicated state has the change, too, because its state machine would refuse a new key till then.
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/route/router.h"
#include "node/keys/keys.h"
#include "node/peers/neighbours.h"
#include "node/shards/sharding.h"

namespace cmq::node {

/// Serves calls about access keys and namespaces. Thread-safe. It holds only references and
/// pointers, so each callback captures the whole object by value.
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
    /// Asks each node to apply key changes up to `index`, then report each given key's last use.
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
