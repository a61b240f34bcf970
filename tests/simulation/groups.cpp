// Several Raft groups on the same nodes: each keeps its promises whatever the others go through.

#include <doctest/doctest.h>

#include <array>
#include <map>
#include <queue>
#include <set>

#include "tests/simulation/machine.h"
#include "tests/simulation/story.h"

using namespace cmq;
using namespace cmq::simulation;
using namespace std::chrono_literals;

namespace {

constexpr std::size_t nodes = 3;
constexpr std::array groups{raft::Group{1}, raft::Group{2}};

raft::NodeId id_of(std::size_t at) { return broker::node_id(at + 1, 1); }

/// Three nodes that vote in both groups, and a client of each group, which sends numbered messages.
class Trio {
public:
    explicit Trio(std::uint64_t seed) : chance_(seed) {
        for (std::size_t at = 0; at < nodes; ++at) {
            auto& node = nodes_[at];
            node.disk = std::make_unique<support::Disk>(chance_());
            node.settings = small_settings({});
            node.settings.groups.assign(groups.begin(), groups.end());
            node.settings.self = id_of(at);
            node.settings.first.voters = {id_of(0), id_of(1), id_of(2)};
            node.settings.group.keep_log_bytes = 0;
            node.settings.group.flush_interval = 1s;
            node.settings.group.raft.recent_bytes = 2 << 10;
            node.settings.send = [this](raft::Group group, const raft::Message& message,
                                        const engine::JournalNote& note) {
                carry(message.to, [=, wall = clock_.wall()](Machine& machine) {
                    machine.receive(message, wall, note, group);
                });
            };
            node.settings.ask = [this, at](raft::Group group, raft::NodeId to,
                                           const engine::BulkRequest& request,
                                           std::uint64_t question) {
                ask(group, id_of(at), to, request, question);
            };
            start(at);
        }
    }

    void live(std::chrono::milliseconds time) {
        for (const auto end = clock_.ticks + time; clock_.ticks < end;) {
            clock_.pass(1ms);
            while (!letters_.empty() && letters_.top().at <= clock_.ticks) {
                auto letter = letters_.top();
                letters_.pop();
                if (auto& machine = nodes_[letter.to].machine) letter.open(*machine);
            }
            for (auto& node : nodes_) {
                if (!node.machine) continue;
                node.machine->settle();
                if (node.machine->failed()) FAIL(node.machine->failure().message);
                if (clock_.ticks.time_since_epoch() % 1s == 0ms) node.machine->look_around();
            }
        }
    }

    void start(std::size_t at) {
        auto& node = nodes_[at];
        node.settings.group.seed = chance_();
        node.machine = std::make_unique<Machine>(*node.disk, clock_, node.settings, chance_());
        if (!node.machine->start()) FAIL(node.machine->failure().message);
    }
    void cut_power(std::size_t at) {
        nodes_[at].machine.reset();
        nodes_[at].disk->power_cut(support::Survive::random, chance_());
    }

    std::optional<std::size_t> leader(raft::Group group) const {
        for (std::size_t at = 0; at < nodes; ++at)
            if (nodes_[at].machine && nodes_[at].machine->figures(group).leads) return at;
        return {};
    }

    /// What is acknowledged stands in `acknowledged`.
    void send(raft::Group group) {
        const auto at = leader(group);
        if (!at) return;
        const auto body = std::to_string(group.value) + ':' + std::to_string(++sent_);
        const auto store = [this, group, body](const broker::Answer& answer) {
            if (answer.outcome) acknowledged[group].insert(body);
        };
        nodes_[*at].machine->put(broker::Send{"orders", 0, {}, {body}}, store, {}, group);
    }

    void create_queues() {
        for (const auto group : groups) {
            while (!leader(group)) live(10ms);
            bool is_there = false;
            const auto done = [&](const broker::Answer& answer) {
                is_there = answer.outcome.has_value();
            };
            machine(*leader(group)).put(broker::CreateQueue{"orders", {}}, done, {}, group);
            live(100ms);
            REQUIRE(is_there);
        }
    }

    /// All that can be received of a group now.
    std::set<std::string> drain(raft::Group group) {
        std::set<std::string> bodies;
        for (bool empty = false; !empty;) {
            while (!leader(group)) live(10ms);
            const auto take = [&](const broker::Answer& answer) {
                empty =
                    !answer.outcome && answer.outcome.error().reason == broker::Reason::no_message;
                for (const auto& body : answer.bodies) bodies.emplace(body.text);
            };
            machine(*leader(group)).put(broker::Receive{"orders", 16}, take, 0s, group);
            live(20ms);
        }
        return bodies;
    }

    Machine& machine(std::size_t at) { return *nodes_[at].machine; }
    bool is_up(std::size_t at) const { return nodes_[at].machine != nullptr; }
    std::uint64_t draw(std::uint64_t below) { return chance_() % below; }

    std::map<raft::Group, std::set<std::string>> acknowledged;

private:
    using Open = std::function<void(Machine&)>;
    struct Letter {
        Steady at;
        std::uint64_t number = 0;
        std::size_t to = 0;
        Open open;
        bool operator>(const Letter& other) const {
            return std::tie(at, number) > std::tie(other.at, other.number);
        }
    };
    struct Node {
        std::unique_ptr<support::Disk> disk;
        Machine::Settings settings;
        std::unique_ptr<Machine> machine;
    };

    void carry(raft::NodeId to, Open open, std::chrono::milliseconds delay = 1ms) {
        std::size_t at = 0;
        while (id_of(at) != to) ++at;
        letters_.push({clock_.ticks + delay, ++letter_numbers_, at, std::move(open)});
    }

    void ask(raft::Group group, raft::NodeId from, raft::NodeId to,
             const engine::BulkRequest& request, std::uint64_t question) {
        const auto answer = [=, this](Result<engine::BulkAnswer> given) {
            carry(from, [=, given = std::move(given)](Machine& machine) {
                machine.answered({question, given}, group);
            });
        };
        carry(to, [=](Machine& machine) { machine.asked({from, request, answer}, group); });
        const auto late = [=](Machine& machine) {
            machine.answered({question, fail(Code::timed_out, "no answer came")}, group);
        };
        carry(from, late, 2s);
    }

    std::mt19937_64 chance_;
    VirtualClock clock_;
    std::array<Node, nodes> nodes_;
    std::priority_queue<Letter, std::vector<Letter>, std::greater<>> letters_;
    std::uint64_t letter_numbers_ = 0, sent_ = 0;
};

}  // namespace

TEST_SUITE("simulation") {
    SCENARIO("two groups on three nodes lose nothing when nodes lose power") {
        for (std::uint64_t seed = 1; seed <= 10; ++seed) {
            CAPTURE(seed);
            Trio trio(seed);
            trio.create_queues();
            for (unsigned round = 0; round < 60; ++round) {
                for (unsigned count = 0; count < 10; ++count)
                    for (const auto group : groups) trio.send(group);
                trio.live(std::chrono::milliseconds(10 + trio.draw(300)));
                const auto at = trio.draw(nodes);
                const bool all_up = trio.is_up(0) && trio.is_up(1) && trio.is_up(2);
                if (!trio.is_up(at))
                    trio.start(at);
                else if (all_up && trio.draw(4) == 0)
                    trio.cut_power(at);
            }
            for (std::size_t at = 0; at < nodes; ++at)
                if (!trio.is_up(at)) trio.start(at);
            trio.live(10s);
            for (const auto group : groups) {
                CAPTURE(group.value);
                const auto& acknowledged = trio.acknowledged[group];
                CHECK(acknowledged.size() > 100);
                const auto there = trio.drain(group);
                CHECK(std::ranges::includes(there, acknowledged));
                const auto own = std::to_string(group.value) + ':';
                CHECK(std::ranges::all_of(there,
                                          [&](const auto& body) { return body.starts_with(own); }));
            }
        }
    }

    SCENARIO("a state that replaces one group leaves the others of the node as they are") {
        Trio trio(7);
        trio.create_queues();
        trio.live(3s);
        const std::size_t away = *trio.leader(groups[0]) == 0 ? 1 : 0;
        trio.cut_power(away);
        // More than the others keep of its log, as nobody wants it any more.
        const auto ignored = [](const broker::Answer&) {};
        const auto put = [&](const broker::Action& action) {
            while (!trio.leader(groups[0])) trio.live(10ms);
            trio.machine(*trio.leader(groups[0])).put(action, ignored);
            trio.live(5ms);
        };
        put(broker::CreateQueue{"dropped", {}});
        const std::string large(2'000, 'x');
        for (unsigned round = 0; round < 6; ++round) {
            for (unsigned count = 0; count < 200; ++count)
                put(broker::Send{"dropped", 0, {}, {large}});
            put(broker::ClearQueue{"dropped"});
            trio.live(2s);  // a flush
        }
        trio.start(away);
        std::uint64_t gone_on = 0;
        const auto before = trio.machine(away).figures(groups[1]).applied;
        for (unsigned round = 0; round < 100; ++round) {
            trio.send(groups[1]);
            trio.live(20ms);
            if (trio.machine(away).installed() == 0)
                gone_on = trio.machine(away).figures(groups[1]).applied;
        }
        trio.live(5s);
        CHECK(trio.machine(away).installed() == 1);
        CHECK(gone_on > before);
        for (const auto group : groups)
            CHECK(trio.machine(away).figures(group).applied ==
                  trio.machine(*trio.leader(group)).figures(group).applied);
        CHECK(std::ranges::includes(trio.drain(groups[0]), trio.acknowledged[groups[0]]));
        CHECK(std::ranges::includes(trio.drain(groups[1]), trio.acknowledged[groups[1]]));
    }
}
