// cluster/join/bootstrap.h: how nodes with the same configuration form one cluster. It does no I/O.
//
// Every node sends its status (a Greeting) to the configured seed nodes repeatedly, and each seed
// answers with its own. A node without data waits until one of two things happens:
//
//   - It hears from a member of an existing cluster. It then joins that cluster.
//   - For `quiet_time`, all seeds answer that they are empty. The first seed creates the cluster.
//
// A node never creates a cluster while a seed is unreachable, or once it has heard from a member.
//
// See node/peers/seeds.h for the connections, join.h for joining, and DECISIONS.md (D13c) for the
// design.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "api/cluster.h"
#include "base/clock.h"
#include "base/result.h"

namespace cmq::cluster {

inline constexpr std::size_t seeds_max = 9;
/// How long all seed nodes must keep answering that they are empty before a cluster is created. If
/// a cluster already exists on other nodes, its members have that long to contact a seed.
inline constexpr std::chrono::seconds quiet_time{10};
/// A node counts as unreachable once its last greeting (a periodic status message) is this old.
inline constexpr std::chrono::seconds greeting_lifetime{4};
/// How long a node waits for silent seeds before joining, in case they report a different cluster.
inline constexpr std::chrono::seconds conflict_time{2};
static_assert(greeting_lifetime < quiet_time);

/// The message in which a node tells a seed node its identity and cluster membership.
struct Greeting {
    enum class Standing : std::uint8_t { empty, joining, member };

    std::uint64_t process = 0;  // random per process start; lets a node recognise its own greeting
    std::string name{};
    std::vector<std::string> seeds{};  // the sender's configured seed addresses
    Standing standing = Standing::empty;
    // Only a member of a cluster sets the fields below.
    std::string cluster{};
    std::string peer_address{};
    bool has_replica = false;
    bool is_formed = false;  // true once a majority of the seed nodes has held the cluster's data

    friend bool operator==(const Greeting&, const Greeting&) = default;
};
std::string encode(const Greeting& greeting);
/// Decodes a greeting, ignoring fields that a later release appends. Fails with `corrupt`.
Result<Greeting> decode_greeting(std::string_view bytes);

/// Decides from the seeds' status whether a node without data waits, joins or creates a cluster.
class Bootstrap {
public:
    /// Bugs that tests plant to prove that they would be noticed. Only tests set this.
    enum class Planted {
        none,
        found_on_silence,  // the node creates a cluster even though a seed node is unreachable
        ignore_callers,    // the node ignores members of an existing cluster that contact it
    };

    struct Wait {
        std::string why;  // the reason for waiting, as readable text
    };
    struct Found {};
    struct Join {
        std::vector<std::string> members;  // the peer addresses of known members; at least one
        bool is_formed = false;
    };
    using Decision = std::variant<Wait, Found, Join>;

    /// `self` is this node's status. `self.seeds` must not be empty, and `self.standing` must be
    /// `joining` if this node has ever seen a cluster.
    explicit Bootstrap(Greeting self, Planted planted = Planted::none,
                       std::chrono::seconds quiet = quiet_time);

    /// Returns this node's status. When it changes to `joining`, the caller must save that to disk.
    const Greeting& self() const { return self_; }

    /// Records the answer of a seed node. `seed` is an index into the list of seeds.
    void answered(std::size_t seed, Greeting answer, Steady now);
    void lost(std::size_t seed);               // records that the connection to the seed has ended
    void called(Greeting caller, Steady now);  // records the status that another node sent unasked

    Decision decide(Steady now);

private:
    struct Heard {
        Greeting greeting;
        Steady at;
    };
    using Members = std::map<std::string, const Greeting*>;  // members' greetings, by peer address

    void forget_old(Steady now);
    void hear_member(Steady now);
    Members members() const;
    Decision choose_cluster(const Members& found, Steady now) const;
    std::optional<std::string> obstacle_to_founding() const;

    Greeting self_;
    Planted planted_;
    std::chrono::seconds quiet_time_;
    std::vector<std::optional<Heard>> answers_;  // the latest answer of each seed
    std::map<std::string, Heard> callers_;       // members that contacted this node, by address
    std::optional<Steady> member_since_;         // when this node began to hear from a member
    std::optional<Steady> quiet_since_;  // since when all conditions for creating a cluster hold
};

/// Tracks whether a new cluster's data has reached a majority of the seed nodes. Until then no node
/// is ready, because the node that created the cluster could lose its disk and create a second one.
class Formation {
public:
    /// `self` describes this node, which is already a member of the cluster.
    explicit Formation(const Greeting& self);

    bool is_formed() const { return is_formed_; }  // once true, stays true
    void answered(std::size_t seed, const Greeting& answer);
    void lost(std::size_t seed);
    void called(const Greeting& caller);
    /// Succeeds once the cluster has formed. Until then, fails with `unavailable` and the progress.
    Status ready() const;

private:
    std::size_t replicas() const;

    std::string cluster_;
    /// The process id of each seed that has the data, so a seed with two addresses counts once.
    std::vector<std::optional<std::uint64_t>> holders_;
    bool is_formed_;
};

/// Returns the id of the unreachable member that an empty node with `name` and `peer_address`
/// replaces. The address must match, and so must the member's name if known. Returns 0 if no member
/// matches. Fails with `unavailable` if a member at that address still counts as up.
Result<broker::NodeId> member_to_replace(const broker::ClusterView& cluster, std::string_view name,
                                         std::string_view peer_address);

}  // namespace cmq::cluster
