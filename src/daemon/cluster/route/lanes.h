// cluster/route/lanes.h: keeps the commands of each connection in order when the leader changes.
//
// Commands that go to the same node arrive in order, so any number of them may be under way. But
// if each looked for the next leader by itself, they would overtake each other. So once one has to
// be sent again, or another node leads, the lane waits until none is under way. Its oldest command
// then goes alone, and the others follow when it is answered.
//
// A command that a later one has passed all the same is refused instead of being sent again. So
// those that succeed take effect in the order of their arrival.
//
// With several shards a connection has a lane for each name, so a name that changes its shard holds
// up no other. These lanes begin when the one for the whole connection is empty.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <unordered_map>
#include <vector>

#include "base/clock.h"
#include "raft/types.h"

namespace cmq::cluster {

class Errand;

/// Any thread. Where a function returns true, its caller must take turns from `next` until there is
/// none; nobody else is told so meanwhile.
class Lanes {
public:
    using Shared = std::shared_ptr<Errand>;
    using Connection = const void*;  // only compared

    struct Key {
        Connection connection = nullptr;
        std::uint32_t name = 0;  // a hash; 0: the lane is for the whole connection
        friend bool operator==(const Key&, const Key&) = default;
    };
    struct Place {
        Connection connection = nullptr;
        std::uint64_t number = 0;  // rises with each command of the connection
        std::uint32_t name = 0;
        Key lane() const { return {connection, name}; }
    };
    /// Returns the leader of a command's shard, as far as this node knows; 0: none.
    using LeaderFor = std::function<raft::NodeId(const Errand&)>;
    struct Turn {
        Shared errand;
        raft::NodeId node;        // where to send it; 0: it goes alone, and finds the leader itself
        bool is_refused = false;  // it must not be sent
    };

    /// Returns `leader` if the command has its turn at once, because all earlier ones are under way
    /// to that node. Otherwise it returns 0, and the command must be added.
    raft::NodeId follow(Place place, raft::NodeId leader);
    [[nodiscard]] bool add(Place place, Shared errand);
    /// Each turn ends with `put_back` or `end`.
    std::optional<Turn> next(Key key, const LeaderFor& leader_for);
    /// Returns the lanes that waited for one that has ended. The caller must take their turns.
    std::vector<Key> take_released();

    // For a command that has its turn.
    bool goes_alone(Place place) const;
    [[nodiscard]] bool put_back(Place place, Shared errand);
    /// Those that have waited behind it since `time` or longer will be refused.
    void give_up(Place place, Steady time);
    [[nodiscard]] bool end(Place place, bool has_succeeded);

private:
    struct Lane {
        std::map<std::uint64_t, Shared> waiting;  // by number
        std::size_t under_way = 0;
        raft::NodeId node;  // where all of those went
        std::uint64_t refuses_up_to = 0;
        bool has_failed = false;        // one of them was put back
        bool is_served = false;         // a thread is taking its turns, or will when it is released
        std::vector<Key> successors{};  // they wait until it is empty
    };
    struct KeyHash {
        std::size_t operator()(const Key& key) const noexcept {
            return std::hash<Connection>{}(key.connection) + key.name;
        }
    };

    mutable std::mutex mutex_;
    std::unordered_map<Key, Lane, KeyHash> lanes_;  // only those that have commands
    std::vector<Key> released_{};
};

}  // namespace cmq::cluster
