// chaos/nodes.h: the real nodes of one cluster, a process each, and what may happen to them.
#pragma once

#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/descriptor.h"
#include "client/client.h"
#include "tests/support/command.h"
#include "tests/support/timers.h"

namespace cmq::chaos {

using Number = std::size_t;  // of a node, from 0

/// Where a node runs, and how.
struct Place {
    std::string address = "127.0.0.1";
    std::vector<std::string> launcher{};  // stands before the program
    std::map<std::string, std::string> environment{};
    std::filesystem::path data{};        // empty: in the cluster's directory
    std::vector<std::string> options{};  // of `cmq serve`, beside the usual
    std::string program = support::cmq_binary();
};

/// For a test that plans no election; a plain Place has the default timers.
inline Place steady_place() { return {.environment = support::steady_timers()}; }
inline std::vector<Place> steady_places(std::size_t count = 3) {
    return std::vector(count, steady_place());
}

/// Its commands are clients of all nodes.
class Nodes : public support::Command {
public:
    /// The first is a cluster of one, the others join it. All copies are in sync when it returns.
    explicit Nodes(std::vector<Place> places = std::vector<Place>(3));
    ~Nodes();

    std::size_t count() const { return nodes_.size(); }
    Number other(Number node, std::size_t steps = 1) const { return (node + steps) % count(); }

    Number add(Place place = {});    // one more joins; ready when it returns
    Number add_joined(Place place);  // the same for one whose data directory has joined already
    void start(Number node);         // ready when it returns
    void kill(Number node);          // throws when it had ended by itself
    void stop(Number node);          // SIGTERM, and waits; throws unless it ends well
    void await_end(Number node);     // throws unless it ends well
    void hang_up(Number node);       // SIGHUP: it reads its certificates and keys again
    void pause(Number node);
    void resume(Number node);
    /// Killed already: its data is lost, it joins anew in its place. Not node 0, which has the CA.
    void replace(Number node);
    bool is_gone(Number node) const;            // it ended by itself
    std::string last_words(Number node) const;  // of its log
    std::string log(Number node) const;
    /// Replaces its file of keys by the operator's key and these entries, which are maps in YAML.
    void write_keys(Number node, const std::vector<std::string>& entries) const;
    std::string url(Number node, const std::string& scheme) const;  // of one of its listeners

    /// As a client knows the cluster: every node, or these.
    client::Options broker() const;
    client::Options broker(const std::vector<Number>& of) const;
    client::Options plain_broker() const;  // every node, over HTTP
    Command at(Number node) const;         // its commands are clients of this node alone

    std::optional<Number> leader() const;                  // as a majority sees it now
    std::optional<client::ClusterDetails> status() const;  // as whoever answers first says
    std::string join_token() const;
    const std::string& join_address() const { return join_address_; }  // of the first node
    std::uint64_t term() const;                                        // 0: nobody says
    std::string id(Number node) const { return nodes_[node].id; }
    std::string peer_address(Number node) const { return nodes_[node].peer; }
    /// Waits; throws after `wait_timeout`.
    Number await_leader() const;
    void await_in_sync() const;
    /// Until all know where each is.
    void await_at_home() const;

    Place& place(Number node) { return nodes_[node].place; }  // for its next start
    std::filesystem::path data(Number node) const;

    /// Throws with the logs of all nodes when it takes too long.
    void await(const std::string& what, const std::function<bool()>& look) const;

private:
    struct Node {
        Place place;
        std::unique_ptr<support::Process> process;
        std::string endpoint, plain, peer, id;
        std::vector<std::uint16_t> ports{};
    };

    std::vector<std::string> words(Number node, int ready) const;
    void read_port_file(Number node);
    void reserve_ports(Number node);
    void end_by(Number node, int signal, int status);
    std::optional<client::ClusterDetails> ask(Number node) const;

    std::vector<Node> nodes_;
    std::map<std::uint16_t, Descriptor> reserved_ports_;
    std::string join_address_;  // of the first node
    client::Options options_;   // but for the endpoints
};

}  // namespace cmq::chaos
