// Real processes: a message is damaged on two nodes, and the third is away.

#include <doctest/doctest.h>

#include <fstream>

#include "tests/chaos/nodes.h"

using namespace cmq;
using namespace cmq::support;
namespace fs = std::filesystem;

namespace {

/// Returns how often the log had `text`: a WAL has a page once for each commit that changed it.
int damage(const fs::path& data, const std::string& text) {
    int damaged = 0;
    for (const auto& file : fs::directory_iterator(data / "log")) {
        if (!file.is_regular_file()) continue;
        const auto content = read_file(file);
        std::fstream bytes(file.path(), std::ios::in | std::ios::out | std::ios::binary);
        for (auto at = content.find(text); at != content.npos; at = content.find(text, at + 1)) {
            bytes.seekp(static_cast<std::streamoff>(at)).put('#');
            ++damaged;
        }
    }
    return damaged;
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("a group waits for a message that only an absent node can read; other groups go on") {
        chaos::Nodes nodes(chaos::steady_places());
        nodes.out({"queue", "create", "orders.fifo", "--visibility-timeout", "5s"});
        nodes.out({"send", "orders.fifo", "--group", "a", "the first of a"});
        nodes.out({"send", "orders.fifo", "--group", "a", "the second of a"});
        nodes.out({"send", "orders.fifo", "--group", "b", "the first of b"});

        // Enough to fill the first segment, and then to push its first entries out of memory.
        nodes.out({"queue", "create", "large", "--max-message-size", "1MiB"});
        for (int sent = 0; sent < 140; ++sent)
            nodes.out({"send", "large"}, std::string(1 << 20, 'x'));
        nodes.await_in_sync();
        nodes.stop(2);
        nodes.await_leader();
        for (const chaos::Number node : {0, 1})
            REQUIRE(damage(nodes.data(node), "the first of a") > 0);

        nodes.out({"queue", "create", "copies.fifo"});
        const auto copied = nodes.cmq({"queue", "copy", "orders.fifo", "copies.fifo"});
        REQUIRE_MESSAGE(copied.err.find("is damaged") != std::string::npos, copied.err);
        CHECK(copied.status == 10);
        CHECK(nodes.cmq({"receive", "copies.fifo", "--wait", "0"}).status == 4);
        const auto advised = copied.err.substr(copied.err.rfind(' ') + 1);
        nodes.out({"queue", "copy", "orders.fifo", "copies.fifo", "--from",
                   advised.substr(0, advised.size() - 1)});
        CHECK(nodes.out({"receive", "copies.fifo", "--drain"}) ==
              "the second of a\nthe first of b\n");

        REQUIRE(nodes.out({"receive", "orders.fifo", "--count", "3", "--wait", "0"}) ==
                "the first of b\n");
        nodes.start(2);
        CHECK(nodes.out({"receive", "orders.fifo", "--wait", "10m"}) == "the first of a\n");
        CHECK(nodes.out({"receive", "orders.fifo", "--wait", "10m"}) == "the second of a\n");
    }
}
