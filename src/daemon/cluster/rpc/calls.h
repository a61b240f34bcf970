// cluster/rpc/calls.h: calls that wait for their answers. Inside of links.
//
// Taking a call out of the table ends it, so each call ends exactly once: by its answer, its
// deadline, or the end of its stream. Any thread may do that.
#pragma once

#include <compare>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>

#include "base/clock.h"
#include "base/result.h"
#include "raft/types.h"

namespace cmq::cluster {

/// What a connection is for. `bulk` carries long messages, so that they delay no others.
enum class Stream : std::uint8_t { consensus = 0, calls = 1, bulk = 2 };

using Answered = std::function<void(Result<std::string>)>;

/// Which stream to which node.
struct Route {
    raft::NodeId to;
    Stream stream = Stream::calls;
    friend auto operator<=>(const Route&, const Route&) = default;
};

struct OpenCall {
    std::uint64_t number = 0;  // never 0, never reused
    Route route;
    Steady deadline;
    Answered answered;
};

class Calls {
public:
    explicit Calls(std::size_t route_max) : route_max_(route_max) {}

    /// Returns the number of the call, or 0 if too many wait on this route; then `answered` is not
    /// kept.
    std::uint64_t add(const Route& route, Steady deadline, const Answered& answered);

    std::optional<OpenCall> take(std::uint64_t number);
    /// Only if the call went to `route`: no peer can end a call to another.
    std::optional<OpenCall> take(std::uint64_t number, const Route& route);
    std::optional<OpenCall> take_any(const Route& route);
    std::optional<OpenCall> take_due(Steady now);

    /// Makes the call end at `deadline` at the latest. Returns the call's route, or nothing if it
    /// has ended.
    std::optional<Route> hurry(std::uint64_t number, Steady deadline);
    /// The same for all calls on this route.
    void hurry(const Route& route, Steady deadline);

    std::optional<Steady> next_deadline() const;
    std::size_t waiting(const Route& route) const;

private:
    void move_up(OpenCall& call, Steady deadline);
    OpenCall remove(std::unordered_map<std::uint64_t, OpenCall>::iterator at);

    const std::size_t route_max_;
    mutable std::mutex mutex_;
    std::uint64_t last_number_ = 0;
    std::unordered_map<std::uint64_t, OpenCall> calls_;
    std::set<std::pair<Steady, std::uint64_t>> deadlines_;
    std::map<Route, std::set<std::uint64_t>> routes_;
};

}  // namespace cmq::cluster
