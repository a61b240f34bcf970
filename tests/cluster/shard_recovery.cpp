// Backup, restore and repair of a real cluster with two shards.

#include <doctest/doctest.h>

#include <chrono>
#include <filesystem>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "tests/support/shards.h"

using namespace cmq::support;

namespace {

namespace fs = std::filesystem;

std::string numbered_lines(int first, int count) {
    std::string lines;
    for (int number = first; number < first + count; ++number)
        lines += std::to_string(number) + '\n';
    return lines;
}

Shards::Words draining(const std::string& queue) {
    return {"receive", queue, "--drain", "-o", "template={body}"};
}

/// Publishes to "events" meanwhile, and returns the path of the backup.
fs::path back_up_under_load(const Shards& shards) {
    const std::jthread publisher([&shards](const std::stop_token& stop) {
        for (int first = 1'000; !stop.stop_requested(); first += 5) {
            CHECK(shards.cmq({"publish", "events", "--lines"}, numbered_lines(first, 5)).status ==
                  0);
            std::this_thread::sleep_for(std::chrono::milliseconds{20});
        }
    });
    const auto backups = shards.nodes().directory() / "backups";
    auto path = good(shards.cmq({"backup", backups.string()})).out;
    path.pop_back();
    return path;
}

void check_refusals(const Shards& shards, const fs::path& backup) {
    const auto data = shards.nodes().directory() / "refused";
    const auto one =
        shards.cmq({"restore", (backup / "shard-2").string(), "--data", data.string()});
    CHECK_MESSAGE(one.err.find("is one shard of a backup") != std::string::npos, one.err);
    fs::rename(backup / "shard-2", backup / "aside");
    const auto half = shards.cmq({"restore", backup.string(), "--data", data.string()});
    CHECK_MESSAGE(half.err.find("it lacks shard-2") != std::string::npos, half.err);
    CHECK(shards.cmq({"verify", backup.string()}).status == 1);
    fs::rename(backup / "aside", backup / "shard-2");
    CHECK_FALSE(fs::exists(data));
}

/// One command put each message into "near" and into the outbox towards "far". So the two queues
/// are equal only if the copies of both shards fit together.
void check_restored(const Shards& shards, const fs::path& backup, const std::string& before) {
    const auto data = shards.nodes().directory() / "restored";
    const auto said =
        good(shards.cmq({"restore", backup.string(), "--data", data.string(), "--port=0"})).err;
    auto environment = shards.nodes().environment();
    std::vector<std::unique_ptr<Process>> servers;
    for (const std::string shard : {"shard-1", "shard-2"}) {
        const auto file = (data / shard / "cmq.yaml").string();
        CHECK_MESSAGE(said.find("cmq serve --config " + file) != std::string::npos, said);
        servers.push_back(std::make_unique<Process>(
            Shards::Words{cmq_binary(), "serve", "--config", file},
            ProcessOptions{.environment = {{"HOME", environment.at("HOME")}},
                           .error_file = data / (shard + ".log")}));
    }
    const std::string scheme = "https://127.0.0.1:";
    const auto at = said.find(scheme);
    REQUIRE_MESSAGE(at != std::string::npos, said);
    environment["CMQ_ENDPOINT"] =
        scheme + std::to_string(std::stoi(said.substr(at + scheme.size())));
    const auto restored = [&environment](Shards::Words words) {
        words.insert(words.begin(), cmq_binary());
        return run(words, {.environment = environment});
    };
    shards.nodes().await("both restored shards", [&] {
        return restored({"queue", "list"}).status == 0;
    });
    good(restored({"publish", "events", "last"}));
    const auto local = good(restored(draining("near"))).out;
    std::string remote;
    shards.nodes().await("the last message", [&] {
        remote += restored(draining("far")).out;
        return remote.ends_with("last\n");
    });
    CHECK(remote == local);
    CHECK(local.starts_with(before));
    good(restored({"namespace", "create", "later"}));
}

void check_repair(Shards& shards) {
    auto& nodes = shards.nodes();
    good(shards.cmq({"send", "kept", "before the loss"}));
    const auto members = shards.nodes_of(2);
    const auto survivor = shards.leader_of(2);
    for (const auto member : members) nodes.kill(member);
    const auto repaired =
        good(shards.cmq({"repair", nodes.data(survivor).string(), "--alone", "--apply"}));
    CHECK_MESSAGE(repaired.out.starts_with("continue its shard alone: "), repaired.out);
    nodes.start(survivor);
    nodes.await("the new epoch", [&] {
        const auto status = shards.status();
        return status.nodes.size() == 4 && status.shards.size() == 2 &&
               status.shards.back().epoch == 1 && !status.shards.back().is_recovering;
    });
    CHECK(good(shards.cmq_at(0, {"receive", "kept", "-o", "template={body}"})).out ==
          "before the loss\n");
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("two shards are backed up at one moment and restored, and one is repaired") {
        Shards shards(6);
        for (const auto* queue : {"near", "far", "kept"})
            good(shards.cmq({"queue", "create", queue}));
        good(shards.cmq({"topic", "create", "events"}));
        for (const std::string queue : {"near", "far"})
            good(shards.cmq({"subscribe", "events", queue, "--to", "queue:" + queue}));
        shards.split({"1", "--queue", "far", "--queue", "kept"});
        good(shards.cmq({"publish", "events", "--lines"}, numbered_lines(1, 5)));
        const auto before =
            good(shards.cmq({"queue", "peek", "near", "-o", "template={body}"})).out;
        REQUIRE(before == numbered_lines(1, 5));

        const auto backup = back_up_under_load(shards);
        shards.nodes().await("the copiers to leave",
                             [&] { return shards.status().nodes.size() == 6; });
        good(shards.cmq({"verify", backup.string()}));
        check_refusals(shards, backup);
        check_restored(shards, backup, before);
        check_repair(shards);
    }
}
