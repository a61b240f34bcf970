// node/key_calls.h: what the node that a client asked adds to calls about keys and namespaces.
//
// Before the leader gets a new key, this node makes and encrypts its secret. Afterwards it waits
// until every node that it can reach has the change, or gathers from them when keys were last used.
// One question between nodes serves both:
//
//     question   cluster::keys_mark | index | count, {id}
//     answer     {second of the last use; 0: none}, once the node's keys are as of `index`
//
// The leader of a shard other than the first answers once its state has adopted the change, too:
// apply would refuse a new key until then.
//
// Numbers and texts as in base/bytes.h.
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

/// Any thread. It has no state of its own, so its callbacks keep a copy.
class KeyCalls {
public:
    /// `neighbours` and `sharding` null: there are no other nodes.
    KeyCalls(Keys& keys, cluster::Router& router, Neighbours* neighbours, Sharding* sharding,
             const Clock& clock)
        : keys_(keys),
          router_(router),
          neighbours_(neighbours),
          sharding_(sharding),
          clock_(clock) {}

    /// Carries out a call that concerns keys or namespaces. An imported key brings its secret in
    /// `sealed_secret`, not encrypted yet. `done` keeps alive what the call points into.
    void serve(cluster::Call call, engine::Continuation done) const;
    /// Takes a request of another node, and returns true, if it is a question about keys.
    bool hear(std::string_view request, const cluster::Responder& reply) const;

private:
    class Survey;
    struct Surveyed {
        std::vector<std::uint64_t> lacking{};    // nodes that gave no answer
        std::vector<std::uint64_t> last_used{};  // the latest second at any node, for each id
    };

    /// Fills in the id and the encrypted secret of a new key. Returns the secret if it was made.
    std::string add_secret(cluster::Call& call) const;
    void complete(broker::Reply reply, const auth::Key& client, engine::Continuation done) const;
    /// Asks all nodes, this one too.
    void survey(LogIndex index, const std::vector<std::string>& ids,
                std::function<void(Surveyed)> done) const;
    void answer(LogIndex index, std::vector<std::string> ids, cluster::Answered answered) const;
    void when_in_force(LogIndex index, Keys::Then then) const;
    /// Waits until the namespace that `text` names, which was closed, is deleted or open again.
    void await_deletion(std::string text, engine::Continuation done) const;
    bool has_shards() const { return sharding_ && sharding_->directory(); }

    Keys& keys_;
    cluster::Router& router_;
    Neighbours* const neighbours_;
    Sharding* const sharding_;
    const Clock& clock_;
};

}  // namespace cmq::node
