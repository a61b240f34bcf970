// The real broker::State with a queue "q", and "dead" for its dead letters, behind a network in
// virtual time: requests and answers take a random time, and are lost in a failover. Tests know
// messages by their bodies.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/client.h"
#include "tests/unit/broker/broker_in_memory.h"
#include "tests/unit/flow/virtual_time.h"

namespace cmq::flow_test {

using Bodies = std::vector<std::string>;

/// "a0", "b1", "c2", "a3" ...: the letter is the message's group, in a FIFO queue.
Bodies numbered_bodies(std::uint32_t count, std::uint32_t groups = 3);
inline std::string group_of(const std::string& body) { return body.substr(0, 1); }
/// The bodies of each group in their order, without repetitions.
std::map<std::string, Bodies> by_group(const Bodies& bodies);
Bodies sorted(Bodies bodies);

class SimulatedBroker {
public:
    SimulatedBroker(VirtualTime& time, const broker::AttributeChanges& attributes);

    client::Client connect(client::Options options = {});
    void put(const Bodies& bodies, std::chrono::seconds delay = {}, std::uint32_t priority = 0);
    /// From now on and for `outage` nobody reaches the broker. Answers under way are lost.
    void fail_over(Duration outage);
    /// The same, right after the broker has carried out the next request with this action.
    void fail_over_after(std::string action, Duration outage);

    broker::test::Broker& state();  // as it is now, without the network
    broker::QueueView view();
    /// "a0: exit status 3": the body and the reason of each.
    Bodies dead_letters();
    /// Changes attributes of "q".
    void set(const broker::AttributeChanges& attributes);
    // What `cmq extend` and `cmq release --delay` do, without the network.
    void extend(const std::string& handle, int seconds);
    void release(const std::string& handle, int delay_seconds);
    /// What `cmq rewind --to oldest` does.
    void rewind();
    /// What `cmq cancel --running` does. Returns false if the message has left the queue.
    bool cancel_running(const std::string& body);
    /// Whether the lease with this handle has lasted until now.
    bool is_leased(const std::string& handle) const;
    /// Returns the body and the end of each lease that has expired.
    std::vector<std::pair<std::string, Stamp>> lapses() const;

    /// The latest requests and answers, for the report of a failed check.
    std::string history() const;

    Bodies stored, deleted;          // in the order in which it happened
    Bodies sent_as_lost;             // again, by a sender that has told its session of the loss
    bool loses_next_delete = false;  // only the answer to that one request
    bool is_silent = false;          // In an outage, it takes requests and never answers.
    bool has_healthy_peer = false;   // in the list of consumers
    std::size_t received_with_deletes = 0;
    std::size_t empty_receives_with_deletes = 0;
    /// The longest chain of requests of which each went out after the answer to the one before.
    std::size_t round_trips = 0;
    std::function<bool()> throttles_send = [] { return false; };
    std::function<void(const std::string& body)> on_delete = [](const std::string&) {};

private:
    class Link;
    class Stream;
    struct Lease {
        std::string body;
        Stamp end;
        bool is_settled = false;  // by a delete or a release
    };

    bool is_down() const { return time_.steady() < down_until_; }
    Duration latency();
    void catch_up();
    /// Returns the JSON of the answer.
    std::string serve(std::string_view action, const auth::Parameters& parameters);
    std::string carry_out(std::string_view action, const auth::Parameters& parameters);
    std::string send(const auth::Parameters& parameters);
    std::string receive(const auth::Parameters& parameters);
    std::string remove(const auth::Parameters& parameters);
    std::string change_visibility(const auth::Parameters& parameters);
    std::string peek(const auth::Parameters& parameters);
    std::string check_cancelled(const auth::Parameters& parameters);
    std::string describe();
    std::string serve_ticket(std::string_view action, auth::Parameters parameters);

    VirtualTime& time_;
    broker::test::Broker state_;
    std::map<std::uint64_t, std::pair<std::string, std::string>>
        contents_;                           // body and group, by id
    std::map<std::uint64_t, Lease> leases_;  // by handle
    std::uint64_t changes_ = 0;              // requests that may have made a message ready
    std::uint64_t failovers_ = 0;
    Steady down_until_{};
    std::deque<std::string> history_;
    std::map<std::string, Duration, std::less<>> planned_;  // outages, by the action before them
};

}  // namespace cmq::flow_test
