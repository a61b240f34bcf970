// Small disks, full disks, and what is none.

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <nlohmann/json.hpp>

#include "tests/chaos/nodes.h"
#include "tests/chaos/small_disk.h"
#include "tests/support/await.h"
#include "tests/support/bad_disk.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/readiness.h"
#include "tests/support/remedy.h"
#include "tests/support/text.h"

using namespace cmq::support;
using cmq::chaos::SmallDisk;
using namespace std::chrono_literals;

namespace {

constexpr int exit_usage = 2, exit_throttled = 8;
constexpr unsigned small_megabytes = 64;

bool says(const Outcome& outcome, const std::string& words) {
    return outcome.err.find(words) != std::string::npos;
}

Outcome serve(const std::filesystem::path& data) {
    return run({cmq_binary(), "serve", "--dev", "--data", data.string(), "--port", "0"});
}

/// Sends until the outcome is this; that of the last send.
Outcome send_until(const Broker& broker, int status) {
    const std::string body(900'000, 'x');
    Outcome outcome;
    await("a send with status " + std::to_string(status),
          [&] {
              outcome = broker.cmq({"send", "orders", "-"}, body);
              return outcome.status == status;
          },
          {.seen = [&] { return outcome.err; }, .pause_max = {}});
    return outcome;
}

std::uintmax_t free_megabytes(const SmallDisk& disk) {
    return std::filesystem::space(disk.path()).available >> 20;
}

std::string repeated(const std::string& line, int times) {
    std::string all;
    while (times-- > 0) all += line + '\n';
    return all;
}

/// Three nodes with a queue. All but the first `large` have small disks.
struct Unequal {
    explicit Unequal(std::size_t large, const std::string& copies = "in-sync")
        : nodes(places(large, copies)) {
        good(nodes.cmq({"queue", "create", "orders", "--rewind", "0"}));
    }
    std::vector<cmq::chaos::Place> places(std::size_t large, const std::string& copies) const {
        auto all = cmq::chaos::steady_places();
        for (auto& place : all) place.options = {"--copies", copies};
        if (large < 2) all[1].data = second.path() / "data";
        all[2].data = third.path() / "data";
        return all;
    }
    Outcome send(int megabytes) const {
        return nodes.cmq({"send", "orders", "--lines"},
                         repeated(std::string(50'000, 'x'), 20 * megabytes));
    }

    SmallDisk second{small_megabytes}, third{small_megabytes};
    cmq::chaos::Nodes nodes;
};

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a broker fits into a small disk, and what a purge frees is used at once") {
        SmallDisk disk(small_megabytes);
        const Broker broker(disk.path() / "data");
        REQUIRE(
            broker.cmq({"queue", "create", "orders", "--max-message-size", "1MiB", "--rewind", "0"})
                .status == 0);
        const OnCall person{broker.options()};
        for (int times = 0; times < 2; ++times) {
            REQUIRE(broker.cmq({"send", "orders", "fits"}).status == 0);
            Outcome refused;
            std::string remedy;
            // After a refusal, compaction can still make room for a few more sends.
            await("a full disk in doctor and health", [&] {
                refused = send_until(broker, exit_throttled);
                remedy = person.finding("disk-full");
                return !remedy.empty() &&
                       says(broker.cmq({"health"}).with_status({0, 9}), "are free in");
            });
            CHECK_MESSAGE(says(refused, "free in " + broker.data().string()), refused.err);
            CHECK_MESSAGE(says(refused, "8.0 MiB are kept in reserve"), refused.err);
            CHECK_MESSAGE(says(refused, "make room"), refused.err);
            CHECK((remedy.starts_with("df -h ") && has(remedy, "of queue \"orders\"")));
            good(person.shell("cmq queue purge orders --yes"));
            await("free space", [&] { return free_megabytes(disk) >= 16; });
            person.await_end("disk-full");
            send_until(broker, 0);
        }
    }

    SCENARIO("deleting one of two interleaved queues gives its space back") {
        SmallDisk disk(256);
        const Broker broker(disk.path() / "data");
        constexpr std::uintmax_t turns = 32, body_bytes = 900'000;
        const std::string body(body_bytes, 'x');
        for (const auto* queue : {"orders", "returns"})
            REQUIRE(broker.cmq({"queue", "create", queue, "--max-message-size", "1MiB"}).status ==
                    0);
        for (std::uintmax_t turn = 0; turn < turns; ++turn)
            for (const auto* queue : {"orders", "returns"})
                REQUIRE(broker.cmq({"send", queue, "-"}, body).status == 0);
        const auto log_bytes = [&] {
            std::uintmax_t sum = 0;
            for (const auto& file : std::filesystem::directory_iterator(broker.data() / "log")) {
                std::error_code is_gone;  // or it is the folder of the pool
                if (const auto size = file.file_size(is_gone); !is_gone) sum += size;
            }
            return sum;
        };
        constexpr std::uintmax_t live = turns * body_bytes, active_segment = 10'000'000;
        REQUIRE(log_bytes() > live * 13 / 10 + active_segment);
        REQUIRE(broker.cmq({"queue", "delete", "returns", "--yes"}).status == 0);
        await("the log to shrink", [&] { return log_bytes() <= live * 13 / 10 + active_segment; });
        const auto drained = broker.cmq({"receive", "orders", "--drain", "-o", "template={id}"});
        CHECK_MESSAGE(drained.status == 0, drained.err);
        CHECK(std::ranges::count(drained.out, '\n') == 32);
    }

    SCENARIO("a busy broker keeps the files of its log for reuse, until the disk fills up") {
        SmallDisk disk(256);
        Broker broker(disk.path() / "data");
        REQUIRE(broker.cmq({"queue", "create", "orders", "--rewind", "0"}).status == 0);
        const auto spare_files = [&] {
            return std::ranges::count_if(
                std::filesystem::directory_iterator(broker.data() / "log/pool"),
                [](const auto& file) { return file.path().filename() != "headroom"; });
        };
        for (int runs = 0; spare_files() <= 2; ++runs) {
            REQUIRE(runs < 200);
            const auto load = broker.cmq({"bench", "--queue", "orders", "--count", "500", "--size",
                                          "8KiB", "--senders", "1", "--receivers", "1"});
            REQUIRE_MESSAGE(load.status == 0, load.err);
        }
        disk.fill(1 << 20);
        // After a minute they would be deleted even from an empty disk.
        await("the spare files to be deleted", [&] { return spare_files() <= 2; },
              {.timeout = 30s});

        broker.kill();
        disk.fill();
        broker.restart();
        CHECK(broker.cmq({"queue", "show", "orders"}).status == 0);
    }

    SCENARIO("a consumer can empty a queue that filled the disk") {
        SmallDisk disk(40);
        const Broker broker(disk.path() / "data");
        REQUIRE(
            broker.cmq({"queue", "create", "orders", "--max-message-size", "1MiB", "--rewind", "0"})
                .status == 0);
        std::string lines;
        for (int line = 0; line < 15'000; ++line) lines += std::string(3'000, 'x') + '\n';
        const auto sent = broker.cmq({"send", "orders", "--lines"}, lines).with_status({10});
        CHECK_MESSAGE(says(sent, "make room"), sent.err);
        const auto count = std::ranges::count(sent.out, '\n');
        CHECK(count > 5'000);
        const auto drained = broker.cmq({"receive", "orders", "--drain", "-o", "template={id}"});
        CHECK_MESSAGE(drained.status == 0, drained.err);
        CHECK(std::ranges::count(drained.out, '\n') == count);
        send_until(broker, 0);
    }

    SCENARIO("consuming an old backlog frees a disk, and a rewind reports the gap") {
        SmallDisk disk(small_megabytes);
        const Broker broker(disk.path() / "data");
        std::string period;
        WHEN("the period is named") { period = "1h"; }
        WHEN("it is automatic") { period = "auto"; }
        good(broker.cmq({"queue", "create", "orders", "--rewind", period}));
        send_until(broker, exit_throttled);
        good(broker.shell("cmq clock advance 2h; cmq receive orders --drain > /dev/null"));
        await("free space", [&] { return free_megabytes(disk) >= 16; });
        send_until(broker, 0);
        const auto rewound = broker.json({"rewind", "orders", "--to", "10m", "--dry-run"});
        CHECK(rewound["complete_since"] > rewound["to"]);
    }

    SCENARIO("a leader with room gives up old history for a follower that nears its reserve") {
        Unequal cluster(2);
        auto& nodes = cluster.nodes;
        good(
            nodes.shell("cmq topic create t; cmq subscribe t s; cmq publish t x; cmq receive t.s"));
        const auto deleted = [&] { return nodes.json({"queue", "show", "t.s"})["deleted"]; };
        CHECK(deleted() == 1);
        cluster.third.fill(12 << 20);
        nodes.await("the end of the history", [&] { return deleted() == 0; });
        CHECK_FALSE(has(nodes.log(2), "disk_low_ends_history"));
        good(nodes.cmq({"publish", "t", "y"}));
    }

    SCENARIO("with no byte free, a broker starts, and a purge frees space") {
        SmallDisk disk(small_megabytes);
        Broker broker(disk.path() / "data");
        for (const auto* queue : {"orders", "kept"})
            good(broker.cmq({"queue", "create", queue, "--rewind", "0"}));
        good(broker.cmq({"send", "kept", "stays"}));
        good(broker.cmq({"send", "orders", "--lines"}, repeated(std::string(50'000, 'x'), 600)));
        WHEN("it runs") { disk.fill(); }
        WHEN("it was killed") {
            broker.kill();
            disk.fill();
            broker.restart();
        }
        await("a purge", [&] {
            return broker.cmq({"queue", "purge", "orders", "--yes"}).status == 0;
        });
        await("free space", [&] { return free_megabytes(disk) >= 16; });
        CHECK(broker.cmq({"receive", "kept"}).out == "stays\n");
    }

    SCENARIO("a follower with a full disk starts, and catches up after a purge") {
        Unequal cluster(2);
        auto& nodes = cluster.nodes;
        good(cluster.send(90));
        nodes.await("a full disk", [&] { return has(nodes.log(2), "disk_full"); });
        nodes.kill(2);
        nodes.start(2);
        const OnCall person{{.environment = nodes.environment()}};
        person.follow("node-behind");
        good(cluster.nodes.cmq({"queue", "purge", "orders", "--yes"}));
        person.await_end("node-behind");
        nodes.await("free space", [&] { return free_megabytes(cluster.third) >= 16; });
        nodes.await_in_sync();
        nodes.stop(2);
        good(cluster.nodes.cmq({"verify", nodes.data(2).string()}));
    }

    SCENARIO("a follower that fetches more than its disk holds keeps room for a start") {
        const SmallDisk first(128), third(48);
        auto places = cmq::chaos::steady_places();
        places[0].data = first.path() / "data";
        places[2].data = third.path() / "data";
        cmq::chaos::Nodes nodes({places[0], places[1]});
        const OnCall person{{.environment = nodes.environment()}};
        // The purge shortens the log, so that the third node needs a snapshot.
        good(person.shell(
            R"sh(send() { yes "$(printf %50000d 1)" | head -n $1 | cmq send q --lines; }
            cmq queue create q --rewind 0 && send 150 && cmq queue purge q --yes && send 1050)sh"));
        nodes.add(places[2]);
        nodes.await("a full disk", [&] { return has(nodes.log(2), "disk_full"); });
        nodes.kill(0);  // Without a leader, it fetches from the second node.
        for (int times = 0; times < 4; ++times) {
            nodes.stop(2);
            nodes.start(2);
        }
        nodes.start(0);
        nodes.await("a purge", [&] { return person.shell("cmq queue purge q --yes").status == 0; });
        nodes.await("free space", [&] { return free_megabytes(third) >= 16; });
        nodes.await_in_sync();
    }

    SCENARIO("doctor warns of a filling disk, and moves a shard that cannot split off it") {
        SmallDisk large(1'024), small(small_megabytes);
        auto places = cmq::chaos::steady_places(4);
        for (std::size_t node = 0; node < places.size(); ++node)
            places[node].data = (node == 2 ? small : large).path() / std::to_string(node);
        cmq::chaos::Nodes nodes({places.begin(), places.end() - 1});
        OnCall person{{.environment = nodes.environment()}};
        person.options.environment["CMQ_ENDPOINT"] = nodes.join_address();
        small.fill(10 << 20);
        CHECK(has(person.await_finding("disk-nearly-full"), "make room"));
        small.free();
        person.await_end("disk-nearly-full");

        good(
            person.shell("cmq cluster set --replicas 3 --split-at-disk 20; cmq queue create q; "
                         "yes \"$(printf %50000d 1)\" | head -n 320 | cmq send q --lines"));
        person.await_finding("shard-full");
        CHECK(has(person.finding("shard-full", "why"), "queue \"q\" holds nearly all"));
        person.follow("shard-full", {{"ADDRESS", nodes.join_address()},
                                     {"NEW_DIRECTORY", places[3].data.string() + " --port 0"}});
        nodes.add_joined(places[3]);
        person.await_end("shard-full");
    }

    SCENARIO("doctor frees a disk that rewind fills, and keeps the unprocessed messages") {
        SmallDisk disk(small_megabytes);
        const Broker broker(disk.path() / "data");
        OnCall person{{.environment = broker.environment()}};
        good(person.shell(R"sh(cmq queue create q --rewind 1h &&
            yes "$(printf %50000d 1)" | head -n 400 | cmq send q --lines &&
            cmq receive q --drain > /dev/null && cmq send q kept)sh"));
        await("a disk that stays full", [&] {
            disk.fill(6 << 20);  // A slow broker may still free some space by itself.
            return !person.finding("disk-full").empty();
        });
        CHECK(has(person.await_finding("disk-full"), "cmq queue set q --rewind 0s"));
        CHECK(has(person.await_finding("not-ready"), "making room"));
        CHECK(has(broker.cmq({"send", "q", "refused"}).with_status({8}).err,
                  "what frees space: cmq doctor"));
        person.cure("disk-full");
        CHECK(broker.cmq({"receive", "q"}).out == "kept\n");
    }

    SCENARIO("a leader with room refuses sends before its followers are full") {
        bool needs_all = false;
        WHEN("no majority has room") { needs_all = false; }
        WHEN("all copies are required, and one has no room") { needs_all = true; }
        const Unequal cluster(needs_all ? 2 : 1, needs_all ? "all" : "in-sync");
        Outcome sent;
        await("a refused send",
              [&] {
                  sent = cluster.send(1);
                  return sent.status != 0;
              },
              {.pause_max = {}});
        CHECK_MESSAGE(says(sent, "too few replicas have disk space"), sent.err);
        good(cluster.nodes.cmq({"queue", "purge", "orders", "--yes"}));
        cluster.nodes.await("a send", [&] { return cluster.send(1).status == 0; });
    }

    SCENARIO("jobs end on a nearly full disk, and their sender learns that the output is lost") {
        SmallDisk disk(small_megabytes);
        const Broker broker(disk.path() / "data");
        good(broker.cmq({"queue", "create", "jobs", "--results", "on"}));
        const auto sender = broker.start_cmq({"send", "jobs", "--lines", "--results"});
        sender->type("job\n");
        await("the job", [&] {
            return broker.cmq({"queue", "show", "jobs", "-o", "template={ready}"}).out == "1\n";
        });
        disk.fill(2'900 << 10);
        await("a low disk", [&] {
            return says(broker.cmq({"health"}).with_status({0, 9}), "almost full: 2.");
        });
        good(broker.cmq({"receive", "jobs", "--until-empty", "--", "cat"}));
        const auto ended = sender->finish();
        CHECK(ended.status != 0);
        CHECK_MESSAGE(says(ended, "the broker had no room for it"), ended.err);
    }

    SCENARIO("a backup holds no headroom, and says so when its disk is too small") {
        const SmallDisk disk(40);
        const Broker broker;
        good(broker.cmq({"queue", "create", "orders"}));
        good(broker.cmq({"backup", disk.path() / "backups"}));
        for (const auto& file : std::filesystem::recursive_directory_iterator(disk.path()))
            CHECK(file.path().filename() != "headroom");
        good(broker.cmq({"send", "orders", "--lines"}, repeated(std::string(50'000, 'x'), 850)));
        const auto refused = broker.cmq({"backup", disk.path() / "backups"});
        CHECK_MESSAGE(refused.status == exit_throttled, refused.err);
    }

    SCENARIO("the default reserve fits a small volume") {
        SmallDisk disk(small_megabytes);
        const TemporaryDirectory home;
        ProcessOptions options{{{"HOME", home.path()}}, home.path()};
        good(run({cmq_binary(), "init", "."}, options));
        CHECK(has(read_file(home.path() / "cmq.yaml"), "#disk_reserve:"));
        home.write("cmq.yaml",
                   "http_port: 0\nkeys: keys.yaml\ndata: " + (disk.path() / "data").string());
        Readiness readiness;
        options.inherited = readiness.descriptor();
        const Process broker({cmq_binary(), "serve", "--config", "cmq.yaml", "--port-file",
                              "ports.json", "--ready-fd", std::to_string(readiness.descriptor())},
                             options);
        REQUIRE(readiness.wait());
        const auto ports = nlohmann::json::parse(read_file(home.path() / "ports.json"));
        const auto url = ports.at("endpoint").get<std::string>();
        CHECK(has(run({tool("curl"), "-sf", url + "/metrics"}).out, "cmq_disk_reserve_bytes 83"));
        good(run({tool("curl"), "-sf", url + "/readyz"}));
    }

    SCENARIO("a start without room says how much is needed, and not in SQL") {
        SmallDisk disk(small_megabytes);
        const auto data = disk.path() / "data";
        disk.fill(10 << 20);
        const auto too_small = serve(data);
        CHECK(too_small.status == exit_throttled);
        CHECK_MESSAGE(says(too_small, "needs at least 32 MiB"), too_small.err);
        disk.free();
        Broker(data).stop();
        std::filesystem::remove(data / "log/pool/headroom");
        disk.fill();
        const auto full = serve(data);
        CHECK(full.status == exit_throttled);
        CHECK_MESSAGE(says(full, data.string() + ": 0 bytes are free there"), full.err);
        CHECK_FALSE(says(full, "PRAGMA"));
        disk.free();
        Broker(data).stop();
    }

    SCENARIO("a disk that takes no more, though it seems to have room, is named") {
        BadDisk disk;
        cmq::chaos::Place place;
        place.environment = disk.environment();
        const cmq::chaos::Nodes lone({place});
        const std::string body(900'000, 'x');
        const auto send = [&] { return lone.cmq({"send", "orders", "-"}, body); };
        REQUIRE(
            lone.cmq({"queue", "create", "orders", "--max-message-size", "1MiB", "--rewind", "0"})
                .status == 0);
        disk.fill();
        auto patient = lone.broker();
        patient.answer_time = 60s;
        auto client = cmq::client::Client::open(patient);
        REQUIRE(client);
        auto sent = client->send("orders", std::vector<std::string>{body});
        for (int sends = 0; sent; sent = client->send("orders", std::vector<std::string>{body}))
            REQUIRE(++sends < 100);
        // It was under way when the room ended, and is stored when there is some.
        CHECK(sent.error().code == cmq::Code::unknown_outcome);
        const auto refused = send();
        CHECK(refused.status == exit_throttled);
        CHECK_MESSAGE(says(refused, "No space left on device"), refused.err);
        disk.heal();
        await("an accepted send", [&] { return send().status == 0; });
    }

    SCENARIO("a data directory that is none is named") {
        const TemporaryDirectory home;
        const auto file = home.write("file", "");
        for (const auto& data : {file, file / "below"}) {
            const auto outcome = serve(data);
            CHECK(outcome.status == exit_usage);
            CHECK_MESSAGE(says(outcome, file.string() + ": is a file; a directory is needed"),
                          outcome.err);
        }
    }
}
