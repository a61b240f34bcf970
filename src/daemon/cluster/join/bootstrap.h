// cluster/join/bootstrap.h: how nodes with the same configuration form one cluster (D13c). Pure.
//
// Every node greets the seeds again and again, and each greeting is answered with one. A node
// without data decides from these:
//
//     waiting ── a member answers or calls ──────────────► joining ── admitted ──► member
//        └────── it is the first seed, and all seeds have answered
//                for `quiet_time` that they are empty ───► founds the cluster ───► member
//
// Silence never founds a cluster, and a node that has heard a member is never empty again.
//
// Not for: the connections (node/seeds.h), the join itself (cluster/join/join.h).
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
/// How long all seeds must be empty. Members that are no seeds have that long to call one.
inline constexpr std::chrono::seconds quiet_time{10};
/// A node whose last greeting is older counts as silent.
inline constexpr std::chrono::seconds greeting_lifetime{4};
/// How long a node that has heard a member waits for silent seeds, which may name another cluster.
inline constexpr std::chrono::seconds conflict_time{2};
static_assert(greeting_lifetime < quiet_time);

/// What a node says about itself.
struct Greeting {
    enum class Standing : std::uint8_t { empty, joining, member };

    std::uint64_t process = 0;  // drawn at each start; a node recognises itself by it
    std::string name{};
    std::vector<std::string> seeds{};  // as configured
    Standing standing = Standing::empty;
    // Only a member sets the rest.
    std::string cluster{};
    std::string peer_address{};
    bool has_replica = false;
    bool is_formed = false;  // see Formation

    friend bool operator==(const Greeting&, const Greeting&) = default;
};
std::string encode(const Greeting& greeting);
/// Skips what a later release appends. errors  corrupt.
Result<Greeting> decode_greeting(std::string_view bytes);

/// Decides what a node without data does.
class Bootstrap {
public:
    /// Bugs that tests plant to prove that they would be noticed. Only tests set this.
    enum class Planted {
        none,
        found_on_silence,  // a silent seed counts as empty
        ignore_callers,    // a member that calls is not heard
    };

    struct Wait {
        std::string why;  // for people
    };
    struct Found {};
    struct Join {
        std::vector<std::string> members;  // their peer addresses; at least one
        bool is_formed = false;
    };
    using Decision = std::variant<Wait, Found, Join>;

    /// `self` has at least one seed. It is `joining` if an earlier run has heard a member.
    explicit Bootstrap(Greeting self, Planted planted = Planted::none,
                       std::chrono::seconds quiet = quiet_time);

    /// What this node tells the others. Once it is `joining`, that must survive a restart.
    const Greeting& self() const { return self_; }

    /// `seed` is an index into the list of seeds.
    void answered(std::size_t seed, Greeting answer, Steady now);
    void lost(std::size_t seed);  // the connection to it has ended
    void called(Greeting caller, Steady now);

    Decision decide(Steady now);

private:
    struct Heard {
        Greeting greeting;
        Steady at;
    };
    using Members = std::map<std::string, const Greeting*>;  // by peer address

    void forget_old(Steady now);
    void hear_member(Steady now);
    Members members() const;
    Decision choose_cluster(const Members& found, Steady now) const;
    std::optional<std::string> obstacle_to_founding() const;

    Greeting self_;
    Planted planted_;
    std::chrono::seconds quiet_time_;
    std::vector<std::optional<Heard>> answers_;  // by seed
    std::map<std::string, Heard> callers_;       // members, by peer address
    std::optional<Steady> member_since_;         // a member has been heard since then
    std::optional<Steady> quiet_since_;          // nothing has kept the seeds from founding
};

/// Decides at a member whether its cluster has formed: a majority of the seeds has held replicas.
/// Until then, a founder that loses its disk could found another cluster, so no node is ready.
class Formation {
public:
    /// `self` is a member.
    explicit Formation(const Greeting& self);

    bool is_formed() const { return is_formed_; }  // stays true
    void answered(std::size_t seed, const Greeting& answer);
    void lost(std::size_t seed);
    void called(const Greeting& caller);
    /// errors  unavailable: it has not formed; says how far it is.
    Status ready() const;

private:
    std::size_t replicas() const;

    std::string cluster_;
    std::vector<std::optional<std::uint64_t>> holders_;  // by seed: the process with a replica
    bool is_formed_;
};

/// Returns the member whose place a node without data takes: a silent one with its peer address and
/// its name. A member that has not told its name is known by its address. 0: there is none.
/// errors  unavailable: a member at that address still counts as up.
Result<broker::NodeId> member_to_replace(const broker::ClusterView& cluster, std::string_view name,
                                         std::string_view peer_address);

}  // namespace cmq::cluster
