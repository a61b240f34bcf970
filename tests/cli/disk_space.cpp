// Small disks, full disks, and what is none.

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "tests/chaos/nodes.h"
#include "tests/chaos/small_disk.h"
#include "tests/support/bad_disk.h"
#include "tests/support/broker.h"

using namespace cmq::support;
using cmq::chaos::SmallDisk;
using namespace std::chrono_literals;

namespace {

using Clock = std::chrono::steady_clock;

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
    const auto end = Clock::now() + 60s;
    for (;;) {
        auto outcome = broker.cmq({"send", "orders", "-"}, body);
        if (outcome.status == status) return outcome;
        REQUIRE_MESSAGE(Clock::now() < end, outcome.err);
    }
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a broker fits into a small disk, and what a purge frees is used at once") {
        SmallDisk disk(small_megabytes);
        const Broker broker(disk.path() / "data");
        REQUIRE(
            broker.cmq({"queue", "create", "orders", "--max-message-size", "1MiB", "--rewind", "0"})
                .status == 0);
        for (int times = 0; times < 2; ++times) {
            REQUIRE(broker.cmq({"send", "orders", "fits"}).status == 0);
            const auto refused = send_until(broker, exit_throttled);
            CHECK_MESSAGE(says(refused, "free in " + broker.data().string()), refused.err);
            CHECK_MESSAGE(says(refused, "8.0 MiB are kept in reserve"), refused.err);
            CHECK_MESSAGE(says(refused, "make room"), refused.err);
            CHECK(says(broker.cmq({"health"}), "are free in"));
            REQUIRE(broker.cmq({"queue", "purge", "orders", "--yes"}).status == 0);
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
        while (log_bytes() > live * 13 / 10 + active_segment) std::this_thread::sleep_for(100ms);
        const auto drained = broker.cmq({"receive", "orders", "--drain", "-o", "template={id}"});
        CHECK_MESSAGE(drained.status == 0, drained.err);
        CHECK(std::ranges::count(drained.out, '\n') == 32);
    }

    SCENARIO("a busy broker keeps the files of its log for reuse, until the disk fills up") {
        SmallDisk disk(256);
        Broker broker(disk.path() / "data");
        REQUIRE(broker.cmq({"queue", "create", "orders", "--rewind", "0"}).status == 0);
        const auto spare_files = [&] {
            return std::ranges::distance(
                std::filesystem::directory_iterator(broker.data() / "log/pool"));
        };
        for (int runs = 0; spare_files() <= 2; ++runs) {
            REQUIRE(runs < 200);
            const auto load = broker.cmq({"bench", "--queue", "orders", "--count", "500", "--size",
                                          "8KiB", "--senders", "1", "--receivers", "1"});
            REQUIRE_MESSAGE(load.status == 0, load.err);
        }
        disk.fill(1 << 20);
        for (const auto end = Clock::now() + 30s; spare_files() > 2;
             std::this_thread::sleep_for(50ms))
            REQUIRE(Clock::now() < end);  // they would go after a minute in any case

        broker.kill();
        disk.fill();
        const auto refused = serve(broker.data());
        CHECK_MESSAGE(says(refused, "log/pool take"), refused.err);
        for (const auto& file : std::filesystem::directory_iterator(broker.data() / "log/pool"))
            std::filesystem::remove(file);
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
        const auto sent = broker.cmq({"send", "orders", "--lines"}, lines);
        CHECK_MESSAGE(says(sent, "make room"), sent.err);
        const auto count = std::ranges::count(sent.out, '\n');
        CHECK(count > 5'000);
        const auto drained = broker.cmq({"receive", "orders", "--drain", "-o", "template={id}"});
        CHECK_MESSAGE(drained.status == 0, drained.err);
        CHECK(std::ranges::count(drained.out, '\n') == count);
        send_until(broker, 0);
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
        ProcessOptions options;
        options.environment = lone.environment();
        const std::string body(900'000, 'x');
        const auto send = [&] { return run({cmq_binary(), "send", "orders", "-"}, options, body); };
        REQUIRE(run({cmq_binary(), "queue", "create", "orders", "--max-message-size", "1MiB",
                     "--rewind", "0"},
                    options)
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
        const auto end = Clock::now() + 60s;
        while (send().status != 0) REQUIRE(Clock::now() < end);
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
