// Real processes in three zones grow from 3 to 10 nodes under light traffic; then a node is lost
// for good, and then a zone. And a shard with a backlog splits, which measures the pause and the
// disks. Only `make chaos` runs them; tests/cluster/growth.cpp is the short form.

#include <doctest/doctest.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <filesystem>
#include <future>
#include <map>
#include <thread>

#include "tests/chaos/load.h"
#include "tests/support/shards.h"

namespace {

using namespace cmq;
using namespace std::chrono_literals;

constexpr std::size_t ordered_queues = 100, traffic_threads = 4;
constexpr auto traffic_pause = 20ms;  // of each thread, so 200 messages a second in all

std::string ordered_queue(std::size_t number) { return "q" + std::to_string(number); }

/// Numbered messages to one queue, or through a topic to one.
struct Lane {
    std::string queue{};
    std::string topic{};  // empty: none
    std::uint64_t sent = 0, received = 0;
};

/// One client that sends to its lanes in turn. A send is repeated under its deduplication id until
/// it is acknowledged, so each message must arrive, and for the first time in order.
class Traffic {
public:
    Traffic(const client::Options& options, std::vector<Lane> lanes)
        : client_(client::Client::open(options).value()),
          lanes_(std::move(lanes)),
          thread_([this](const std::stop_token& stop) { flow(stop); }) {}

    std::uint64_t rounds() const { return rounds_; }
    std::uint64_t error_count() const { return error_count_; }

    /// Stops, receives the rest, and adds the errors that the client saw to `errors`.
    void finish(const chaos::Nodes& nodes, std::map<std::string, std::uint64_t>& errors) {
        thread_.request_stop();
        thread_.join();
        for (auto& lane : lanes_)
            while (lane.received < lane.sent) {
                const auto before = lane.received;
                nodes.await("next message of " + lane.queue, [&] {
                    receive(lane);
                    return lane.received > before;
                });
            }
        for (const auto& fault : faults_) FAIL_CHECK(fault);
        for (const auto& [text, times] : errors_) errors[text] += times;
    }

    /// Only after `finish`.
    std::uint64_t delivered() const {
        std::uint64_t sum = 0;
        for (const auto& lane : lanes_) sum += lane.received;
        return sum;
    }

private:
    /// The queue behind a topic is no FIFO queue, so it is only read once the troubles are over.
    void flow(const std::stop_token& stop) {
        for (; !stop.stop_requested(); ++rounds_)
            for (auto& lane : lanes_) {
                const auto next = std::chrono::steady_clock::now() + traffic_pause;
                send(lane);
                if (lane.topic.empty()) receive(lane);
                std::this_thread::sleep_until(next);
            }
    }

    void send(Lane& lane) {
        const std::vector bodies{std::to_string(lane.sent)};
        const client::SendOptions options{.dedup_id = bodies.front()};
        const auto call = lane.topic.empty() ? client::sending(lane.queue, bodies, options)
                                             : client::publishing(lane.topic, bodies, options);
        const auto ids = client_.put(call.value());
        if (!ids) return note_error("send: " + ids.error().message);
        ++lane.sent;
    }

    void note_error(const std::string& text) {
        ++errors_[text];
        ++error_count_;
    }

    void receive(Lane& lane) {
        const auto messages = client_.receive(lane.queue, {16, 0ms});
        if (!messages) {
            if (messages.error().code != Code::empty)
                note_error("receive: " + messages.error().message);
            return;
        }
        std::vector<std::string> handles;
        handles.reserve(messages->size());
        for (const auto& message : *messages) {
            const std::uint64_t number = std::stoull(message.body);
            const bool is_repeated = number < lane.received && message.receives > 1;
            if (number != lane.received && !is_repeated)
                faults_.push_back(lane.queue + ": got " + message.body + " in place of " +
                                  std::to_string(lane.received));
            lane.received = std::max(lane.received, number + 1);
            handles.push_back(message.handle);
        }
        const auto deleted = client_.delete_messages(lane.queue, handles);
        if (!deleted) note_error("delete: " + deleted.error().message);
    }

    client::Client client_;
    std::vector<Lane> lanes_;
    std::map<std::string, std::uint64_t> errors_;
    std::vector<std::string> faults_;
    std::atomic<std::uint64_t> rounds_ = 0, error_count_ = 0;
    std::jthread thread_;
};

void start_traffic(const support::Shards& cluster, std::deque<Traffic>& traffic) {
    std::vector<std::vector<Lane>> lanes(traffic_threads);
    for (std::size_t number = 0; number < ordered_queues; ++number) {
        const auto queue = ordered_queue(number);
        support::good(
            cluster.cmq({"queue", "create", queue, "--fifo", "--visibility-timeout", "2s"}));
        lanes[number % traffic_threads].push_back({queue});
    }
    support::good(cluster.cmq({"queue", "create", "copies"}));
    support::good(cluster.cmq({"topic", "create", "news"}));
    support::good(cluster.cmq({"subscribe", "news", "copy", "--to", "queue:copies"}));
    lanes.front().push_back({"copies", "news"});
    for (auto& its : lanes)
        traffic.emplace_back(chaos::patient(cluster.nodes().broker()), std::move(its));
}

/// Waits until every client has gone through all its lanes several times.
void await_traffic(const support::Shards& cluster, const std::deque<Traffic>& traffic,
                   const std::string& when) {
    std::vector<std::uint64_t> before;
    before.reserve(traffic.size());
    for (const auto& one : traffic) before.push_back(one.rounds());
    for (std::uint64_t round = 1; round <= chaos::amount(10, 2); ++round)
        for (std::size_t at = 0; at < traffic.size(); ++at)
            cluster.nodes().await("traffic",
                                  [&] { return traffic[at].rounds() >= before[at] + round; });
    chaos::say("growth: traffic flows " + when);
}

/// Shards::join gives out the zones in turn.
std::size_t zone_of(chaos::Number node) { return node % 3; }

void lose_a_node(support::Shards& cluster) {
    const auto spare = cluster.spare();
    const auto replicas = cluster.nodes_of(2);
    const auto lost = std::ranges::find(replicas, zone_of(spare), zone_of);
    REQUIRE(lost != replicas.end());
    const auto since = std::chrono::steady_clock::now();
    cluster.nodes().kill(*lost);
    cluster.nodes().await("healed shard", [&] {
        const auto status = cluster.status();
        const auto is_released = [](const auto& node) { return node.duty == "released"; };
        return std::ranges::any_of(status.nodes, is_released) &&
               status.shards.at(1).copies_in_sync == 3;
    });
    const auto took = std::chrono::steady_clock::now() - since;
    chaos::say("growth: three copies again after " + std::to_string(took / 1ms) +
               " ms, of which --heal-after is 10000");
    CHECK(std::ranges::count(cluster.nodes_of(2), spare) == 1);
}

/// Sends to two new queues at the same time, so that their messages share the files of the log.
void store_interleaved(const support::Shards& cluster, std::uint64_t bytes_each) {
    constexpr std::size_t body_bytes = 32'768;
    std::vector<std::future<Result<load::LoadReport>>> runs;
    for (const auto* queue : {"orders", "returns"}) {
        chaos::make_queue(cluster.nodes().broker(), queue);
        load::LoadOptions options;
        options.broker = cluster.nodes().broker();
        options.over = load::Over::tcp;
        options.queue = queue;
        options.batch = options.window = 4;
        options.body_bytes = body_bytes;
        options.count = bytes_each / body_bytes;
        runs.push_back(
            std::async(std::launch::async, [options] { return load::run_load(options); }));
    }
    for (auto& run : runs) {
        const auto report = run.get();
        REQUIRE_MESSAGE(report, report.error().message);
    }
}

/// Returns the size of the node's log and state, without the emptied files that wait for reuse.
std::uint64_t bytes_on_disk(const std::filesystem::path& data) {
    std::uint64_t sum = 0;
    for (const auto* folder : {"log", "state"})
        for (const auto& file : std::filesystem::directory_iterator(data / folder)) {
            std::error_code is_no_file;
            if (const auto size = file.file_size(is_no_file); !is_no_file) sum += size;
        }
    return sum;
}

/// Checks each disk once all are within the aim, or none has shrunk for a minute and a half.
void check_disks(const support::Shards& cluster) {
    constexpr std::uint64_t aim_percent = 130, mebibyte = 1 << 20;
    const auto since = std::chrono::steady_clock::now();
    std::map<chaos::Number, std::uint64_t> live;
    cluster.nodes().await("size of both shards", [&] {
        for (const auto& shard : cluster.status().shards) {
            if (shard.stored_bytes == 0) return false;
            for (const auto node : cluster.nodes_of(shard.id)) live[node] = shard.stored_bytes;
        }
        return true;
    });
    auto shrunk = since;
    std::uint64_t worst_percent = 0;
    for (auto least = UINT64_MAX; std::chrono::steady_clock::now() < shrunk + 90s;
         std::this_thread::sleep_for(500ms)) {
        std::uint64_t all = 0;
        worst_percent = 0;
        for (const auto& [node, bytes] : live) {
            const auto size = bytes_on_disk(cluster.nodes().data(node));
            all += size;
            worst_percent = std::max(worst_percent, size * 100 / bytes);
        }
        if (all + mebibyte < least) {
            least = all;
            shrunk = std::chrono::steady_clock::now();
        }
        if (worst_percent <= aim_percent) break;
    }
    chaos::say("split: the disks shrank for " + std::to_string((shrunk - since) / 1s) + " s");
    for (const auto& [node, bytes] : live) {
        const auto size = bytes_on_disk(cluster.nodes().data(node));
        chaos::say("split: node " + std::to_string(node) + " has " +
                   std::to_string(size / mebibyte) + " MiB on disk for " +
                   std::to_string(bytes / mebibyte) +
                   " MiB of messages: " + std::to_string(size * 100 / bytes) + " %");
    }
    CHECK(worst_percent <= aim_percent);
}

}  // namespace

TEST_SUITE("chaos") {
    SCENARIO("a shard with a backlog splits under load, and both halves free their disks") {
        chaos::only_in_long_form();
        support::Shards cluster(6);
        store_interleaved(cluster, std::uint64_t{chaos::amount(500, 50)} << 20);
        const auto broker = cluster.nodes().broker();
        chaos::Load leaving(chaos::light(broker, "leaves")), staying(chaos::light(broker, "stays"));
        const auto since = std::chrono::steady_clock::now();
        REQUIRE(cluster.split({"--queue", "returns", "--queue", "leaves"}) == 2);
        chaos::say("split: took " +
                   std::to_string((std::chrono::steady_clock::now() - since) / 1ms) + " ms");
        leaving.stop();
        staying.stop();
        leaving.check_undisturbed();
        staying.check_undisturbed();
        check_disks(cluster);
    }

    SCENARIO("a cluster grows to ten nodes, loses one, and then a zone") {
        chaos::only_in_long_form();
        support::Shards cluster(3, {"--heal-after", "10s"});
        auto& nodes = cluster.nodes();
        std::deque<Traffic> traffic;
        start_traffic(cluster, traffic);
        chaos::Load growing(chaos::light(nodes.broker(), "load", 20));

        while (nodes.count() < 7) cluster.join();
        cluster.await_settled();
        support::Shards::Words words{"--topic", "news", "--queue", "load"};
        for (std::size_t number = 0; number < ordered_queues; number += 3)
            words.insert(words.end(), {"--queue", ordered_queue(number)});
        REQUIRE(cluster.split(words) == 2);
        await_traffic(cluster, traffic, "in two shards");
        while (nodes.count() < 10) cluster.join();
        cluster.await_settled();
        REQUIRE(cluster.split({"1"}) == 3);
        await_traffic(cluster, traffic, "in three shards");
        growing.check_undisturbed();
        for (const auto& one : traffic) CHECK(one.error_count() == 0);

        // From here on, a request that is under way at a node that dies may fail.
        auto options = chaos::verified(nodes.broker(), "losses");
        options.rate = 20;
        chaos::Load checked(options);
        lose_a_node(cluster);
        await_traffic(cluster, traffic, "after the loss of a node");
        for (chaos::Number node = 0; node < nodes.count(); ++node)
            if (zone_of(node) == 1) nodes.kill(node);
        await_traffic(cluster, traffic, "after the loss of a zone");

        std::map<std::string, std::uint64_t> errors;
        std::uint64_t delivered = 0;
        for (auto& one : traffic) {
            one.finish(nodes, errors);
            delivered += one.delivered();
        }
        chaos::say("growth: messages of 100 queues and the topic: " + std::to_string(delivered));
        chaos::say("growth: kinds of errors that clients saw: " + std::to_string(errors.size()));
        for (const auto& [text, times] : errors)
            chaos::say("growth:     " + std::to_string(times) + " times " + text);
        const auto report = checked.finish();
        chaos::say("growth: load: " + chaos::text_of(report));
        CHECK(report.verdict->acknowledged > 0);
        CHECK_MESSAGE(report.verdict->good(), chaos::text_of(report));
    }
}
