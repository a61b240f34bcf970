// cluster/join/bootstrap.h: how nodes with the same configuration form one cluster. It does no I/O.
//
// Every node sends its status (a Greeting) to the configured seed nodes repeatedly, and each seed
// answers with its own. A node without data waits until one of two things happens:
//
//   - It hears from a member of an existing cluster. It then joins that cluster.
//   - All seeds have reported no data for `quiet_time`. The first seed then creates the cluster.
//
// A node never creates a cluster while a seed is unreachable, or once it has heard from a member.
//
// The connections are in node/seeds.h, the join in join.h, and the reasons in DECISIONS.md (D13c).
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
/// How long all seeds must report no data before a cluster is created. Members that are not seeds
/// have that long to contact a seed.
inline constexpr std::chrono::seconds quiet_time{10};
/// A node counts as unreachable once its last greeting (a periodic status message) is this old.
inline constexpr std::chrono::seconds greeting_lifetime{4};
/// How long a joining node waits for unreachable seeds, which may belong to another cluster.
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
/// Decodes a greeting, and ignores fields that a later release appends. errors  corrupt.
Result<Greeting> decode_greeting(std::string_view bytes);

/// Decides from the seed nodes' greetings whether an empty node waits, joins or creates a cluster.
class Bootstrap {
public:
    /// Bugs that tests plant to prove that they would be noticed. Only tests set this.
    enum class Planted {
        none,
        found_on_silence,  // creates a cluster even though a seed node is unreachable
        ignore_callers,    // overlooks an existing cluster whose members contact this node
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

    /// `self` describes this node: it lists a seed, and says `joining` if it ever saw a cluster.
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
    std::optional<Steady> member_since_;         // since when a cluster member has been in contact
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
    /// Succeeds once the cluster has formed. errors  unavailable, with the progress so far.
    Status ready() const;

private:
    std::size_t replicas() const;

    std::string cluster_;
    /// For each seed node that holds the cluster's data, an id that detects a node listed twice.
    std::vector<std::optional<std::uint64_t>> holders_;
    bool is_formed_;
};

/// Returns the member that a node without data replaces, or 0: an unreachable one with the same
/// peer address and name, or the same address if the member's name is unknown.
/// errors  unavailable: a member at that address still counts as up.
Result<broker::NodeId> member_to_replace(const broker::ClusterView& cluster, std::string_view name,
                                         std::string_view peer_address);

}  // namespace cmq::cluster
