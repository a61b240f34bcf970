// `cmq backup --follow`: what it shows as copied can be restored, however it ends.

#include <doctest/doctest.h>

#include <filesystem>
#include <nlohmann/json.hpp>

#include "base/clock.h"
#include "base/text.h"
#include "engine/core/formats.h"
#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/shards.h"

using namespace cmq::support;

namespace {

namespace fs = std::filesystem;

class FollowingSite {
public:
    explicit FollowingSite(Broker::Environment environment)
        : environment_(std::move(environment)) {}

    std::string path(const std::string& name) const { return directory_.path() / name; }
    bool has_said(const std::string& text) const {
        return read_file(path("log")).find(text) != std::string::npos;
    }

    void start(const Shards::Words& more = {}) {
        fs::remove(path("log"));
        Shards::Words words{
            cmq_binary(), "backup",           "--follow",       path("copy"),
            "-o",         "template={as_of}", "--metrics-file", path("follow.prom")};
        words.insert(words.end(), more.begin(), more.end());
        process_ = std::make_unique<Process>(
            words, ProcessOptions{.environment = environment_, .error_file = path("log")});
    }

    /// Waits until the follower shows that it has all that was acknowledged so far.
    void await_current() {
        const auto now = cmq::to_rfc3339(cmq::SystemClock().wall());
        await("a current copy",
              [&] {
                  const auto line = process_->read_line();
                  REQUIRE_MESSAGE(!line.empty(), read_file(path("log")));
                  return line > now;
              },
              {[this] { return read_file(path("log")); }});
    }

    void await_saying(const std::string& text) const {
        await(text, [&] { return has_said(text); },
              {[this] { return read_file(path("log")); }, wait_timeout,
               std::chrono::milliseconds{1}});
    }

    int end(int signal) {
        process_->signal(signal);
        return process_->finish().status;
    }

    Outcome restore() const {
        fs::remove_all(path("new"));
        return run({cmq_binary(), "restore", path("copy"), "--data", path("new"), "--port=0"},
                   {.environment = environment_});
    }

    /// Restores the copy, starts its nodes, and returns the bodies in these queues.
    std::string restored(const Shards::Words& queues) const {
        const auto said = good(restore()).err;
        std::vector<fs::path> files;
        for (const auto& entry : fs::recursive_directory_iterator(path("new")))
            if (entry.path().filename() == "cmq.yaml") files.push_back(entry.path());
        std::vector<std::unique_ptr<Process>> servers;
        servers.reserve(files.size());
        for (const auto& file : files)
            servers.push_back(
                std::make_unique<Process>(Shards::Words{cmq_binary(), "serve", "--config", file},
                                          ProcessOptions{.environment = {{"HOME", path("")}},
                                                         .error_file = path("new.log")}));
        const std::string host = "https://127.0.0.1:";
        REQUIRE_MESSAGE(said.find(host) != std::string::npos, said);
        auto environment = environment_;
        environment["CMQ_ENDPOINT"] =
            host + std::to_string(std::stoi(said.substr(said.find(host) + host.size())));
        // A client that fails probes the lock beside its CA file, which can foil the node's start.
        environment["CMQ_CA_FILE"] = path("ca.pem");
        fs::copy_file(files.at(0).parent_path() / "identity" / "ca.pem", path("ca.pem"),
                      fs::copy_options::overwrite_existing);
        std::string bodies;
        for (const auto& queue : queues) {
            Outcome seen;
            await("the restored " + queue,
                  [&] {
                      seen = run({cmq_binary(), "queue", "peek", queue, "--count", "9", "-o",
                                  "template={body}"},
                                 {.environment = environment});
                      return seen.status == 0;
                  },
                  {[&] { return seen.err + read_file(path("new.log")); }});
            bodies += seen.out;
        }
        return bodies;
    }

private:
    Broker::Environment environment_;
    TemporaryDirectory directory_;
    std::unique_ptr<Process> process_;
};

void check_follow_refusal(const Outcome& outcome, const std::string& text) {
    CHECK(outcome.status != 0);
    CHECK_MESSAGE(outcome.err.find(text) != std::string::npos, outcome.err);
}

/// A purge of this much releases the log that is kept for nodes that are away.
void outrun_follower(const Broker& broker) {
    std::string lines;
    for (int line = 0; line < 1'300; ++line) lines += std::string(60'000, 'x') + '\n';
    good(broker.cmq({"queue", "create", "bulk", "--rewind", "0"}));
    good(broker.cmq({"send", "bulk", "--lines"}, lines));
    good(broker.cmq({"queue", "delete", "bulk", "--yes"}));
    await("the end of the old log", [&] {
        return std::ranges::count_if(
                   fs::directory_iterator(broker.data() / "log"),
                   [](const auto& file) { return file.path().extension() == ".seg"; }) <= 1;
    });
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("a following backup is restored after a kill, and resumes with or without the log") {
        Broker broker;
        FollowingSite site(broker.environment());
        good(broker.cmq({"queue", "create", "orders"}));
        site.start();
        site.await_current();
        good(broker.cmq({"send", "orders", "1"}));
        site.await_current();
        check_follow_refusal(site.restore(), "stop it first");
        CHECK(site.end(SIGKILL) == killed_status);
        CHECK(site.restored({"orders"}) == "1\n");

        good(broker.cmq({"send", "orders", "2"}));
        site.start();
        site.await_current();
        broker.kill();
        broker.restart();
        site.await_current();
        CHECK_FALSE(site.has_said("copying"));
        CHECK(site.end(SIGTERM) == 0);
        const Shards::Words moved{"--listen",
                                  "127.0.0.2"};  // Its old node must leave all the same.
        site.start(moved);
        await("the new address", [&] {
            return good(broker.cmq({"cluster", "status", "-o", "json"})).out.find("127.0.0.2") !=
                   std::string::npos;
        });
        CHECK(site.end(SIGTERM) == 0);

        outrun_follower(broker);
        site.start(moved);
        site.await_saying("copying shard 1 from the start");
        site.end(SIGKILL);
        CHECK(site.has_said("no longer has the log"));
        CHECK(site.restored({"orders"}) == "1\n2\n");
        good(broker.cmq({"send", "orders", "3"}));
        site.start();
        site.await_current();
        site.end(SIGKILL);
        CHECK(site.restored({"orders"}) == "1\n2\n3\n");
        const auto status = good(broker.cmq({"cluster", "status", "-o", "json"})).out;
        CHECK(nlohmann::json::parse(status).at("nodes").size() == 2);
    }

    SCENARIO("a following backup has metrics, and keeps to its directory and its cluster") {
        Broker broker;
        FollowingSite site(broker.environment());
        const auto copy = site.path("copy"), dated = site.path("dated");
        const auto taken = broker.https().substr(broker.https().rfind(':') + 1);
        check_follow_refusal(broker.cmq({"backup", "--follow", copy, "--port", taken}), "is taken");
        CHECK(good(broker.cmq({"cluster", "status"})).out.find("follow") == std::string::npos);
        site.start();
        site.await_current();
        site.end(SIGKILL);
        good(broker.cmq({"backup", dated, "--metrics-file", site.path("dated.prom")}));
        const auto page = read_file(site.path("follow.prom")) + read_file(site.path("dated.prom"));
        const auto alerts = read_file("man/examples/alerts.yml");
        for (const std::string name :
             {"cmq_backup_timestamp_seconds", "cmq_backup_follow_timestamp_seconds"}) {
            CHECK(page.find('\n' + name + "{directory=") != std::string::npos);
            CHECK(alerts.find(name) != std::string::npos);
        }
        good(broker.cmq({"verify", copy}));
        check_follow_refusal(broker.cmq({"backup", copy}), "another directory");
        check_follow_refusal(broker.cmq({"backup", "--follow", dated}), "of its own");
        check_follow_refusal(broker.cmq({"backup", "--follow", copy, "--partial"}),
                             "cannot be used with");
        check_follow_refusal(broker.cmq({"backup", dated, "--metrics-file", dated}),
                             "regular file");
        broker.stop();
        check_follow_refusal(Broker().cmq({"backup", "--follow", copy}), "of another cluster");
        good(site.restore());
        REQUIRE(fs::remove(fs::path(copy) / "shard-1" / "node.db"));
        check_follow_refusal(Broker().cmq({"backup", "--follow", copy}), "of another cluster");
    }

    SCENARIO("a following backup takes part in a rotation, and holds up none while it is away") {
        const Broker broker;
        FollowingSite site(broker.environment());
        const auto rotate = [&] {
            for (const auto* step : {"start", "finish"})
                good(broker.cmq({"cluster", "rotate", step}));
        };
        good(broker.cmq({"queue", "create", "orders"}));
        site.start();
        site.await_current();
        rotate();
        good(broker.cmq({"send", "orders", "1"}));
        site.await_current();
        site.end(SIGKILL);
        CHECK_FALSE(site.has_said("from the start"));
        CHECK(site.restored({"orders"}) == "1\n");
        rotate();
    }

    SCENARIO("a following backup that is silent holds up no new format") {
        namespace broker = cmq::broker;
        cmq::engine::Formats formats(broker::newest_format(), broker::oldest_served_format);
        cmq::raft::GroupStatus group;
        group.leader = cmq::NodeId{1};
        broker::NodeEntry row;
        row.node = group.peers.emplace_back().id = cmq::NodeId{2};
        row.endpoint = broker::copier_endpoint;
        CHECK_FALSE(formats.raise(group, {row}).has_value());
        row.zone = broker::following_zone;
        CHECK(formats.raise(group, {row}).has_value());
    }

    SCENARIO("a following backup keeps the queues of a split until it has the new shard") {
        Shards shards(6);
        FollowingSite site(shards.nodes().environment());
        const Shards::Words queues{"near", "far"};
        for (const auto& queue : queues) {
            good(shards.cmq({"queue", "create", queue}));
            good(shards.cmq({"send", queue, queue}));
        }
        site.start();
        site.await_current();
        const Process split({cmq_binary(), "cluster", "split", "1", "--queue", "far"},
                            shards.options());
        site.await_saying("copying shard 2");
        site.end(SIGKILL);
        CHECK(site.restored(queues) == "near\nfar\n");

        site.start();
        site.await_current();
        good(shards.cmq({"namespace", "create", "later"}));
        for (const auto& queue : queues) good(shards.cmq({"send", queue, "2"}));
        site.await_current();
        site.end(SIGKILL);
        CHECK_FALSE(site.has_said("from the start"));
        CHECK(site.restored(queues) == "near\n2\nfar\n2\n");
        for (const auto& node : shards.status().nodes)
            if (cmq::broker::is_backup_node(node)) CHECK(node.role == "learner");

        site.start();
        site.await_current();
        for (cmq::chaos::Number node = 3; node < 6; ++node) shards.nodes().kill(node);
        await("a loss for which the follower is not offered to cmq repair", [&] {
            const auto plan = shards.cmq({"cluster", "remove-shard", "2", "--lost", "--dry-run"});
            return plan.status == 0 && (plan.out + plan.err).find("--alone") == std::string::npos;
        });
    }
}
