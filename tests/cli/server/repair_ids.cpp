// The ids of messages whose block a repair rebuilds from the log.
#include <doctest/doctest.h>

#include <fstream>
#include <functional>
#include <map>
#include <set>
#include <sstream>

#include "broker/state.h"
#include "store/database.h"
#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/text.h"

using namespace cmq;
using namespace cmq::support;

namespace {

using IdsByBody = std::map<std::string, std::string>;

IdsByBody ids_by_body(const Broker& broker) {
    std::istringstream lines(good(broker.cmq({"queue", "peek", "orders", "--count", "999", "-o",
                                              "template={body} {id}"}))
                                 .out);
    IdsByBody all;
    for (std::string body, id; lines >> body >> id;) all[body] = id;
    return all;
}

/// Sends 140 messages to "orders", which take three blocks. `between` runs once in each block.
void fill_three_blocks(const Broker& broker, const std::function<void(int)>& between) {
    const std::string padding(20'000, '.');  // so that "middle" lies in a page of its own
    good(broker.cmq({"queue", "create", "other"}));
    good(broker.cmq({"send", "other", padding + "middle" + padding}));
    int sent = 0;
    for (const int last : {10, 70, 135, 140}) {
        std::string lines;
        while (sent < last) lines += std::to_string(++sent) + '\n';
        good(broker.cmq({"send", "orders", "--lines"}, lines));
        if (last < 140) between(last);
    }
}

/// Adds a schedule, and lets it send `body` once. An earlier one is not due again.
void run_schedule(const Broker& broker, const std::string& body, const std::string& every) {
    good(broker.cmq({"schedule", "add", body, "--every", every, "--to", "orders", body}));
    await("the time of the first run", [&] {
        return !has(good(broker.cmq({"schedule", "list", "-o", "json"})).out, R"("next":null)");
    });
    good(broker.cmq({"clock", "advance", every}));
    await("the run", [&] { return ids_by_body(broker).contains(body); });
}

/// Removes a block of the first queue. Also damages an entry of the log, or the repair would simply
/// replay all of it.
std::string lose_block_and_repair(Broker& broker, int block) {
    broker.stop();
    const auto wal = broker.data() / "log" / "1.seg-wal";
    const auto sector = static_cast<std::streamoff>(read_file(wal).find("middle") / 512 * 512);
    {
        std::fstream log(wal, std::ios::in | std::ios::out | std::ios::binary);
        REQUIRE((log.seekp(sector) << std::string(512, 'x') << std::flush).good());
        auto state = store::Database::open(broker.data() / "state" / "0001.db", nullptr,
                                           store::Access::read_write);
        REQUIRE(state);
        const auto table = std::to_string(static_cast<int>(broker::Table::block));
        REQUIRE(state->run("DELETE FROM row WHERE kind = " + table +
                           " AND major = 1 AND minor = " + std::to_string(block)));
        REQUIRE(state->number("SELECT changes()").value_or(0) == 1);
    }
    auto report = good(broker.cmq({"repair", broker.data().string(), "--apply"})).out;
    broker.restart();
    return report;
}

/// Each message is there, under its own id or under one that no message has had.
void check_no_id_is_wrong(const IdsByBody& before, const IdsByBody& after,
                          const std::set<std::string>& others) {
    auto taken = others;
    for (const auto& [body, id] : before) taken.insert(id);
    CHECK(after.size() == before.size());
    std::size_t wrong = 0;
    for (const auto& [body, id] : after)
        if (id != before.at(body) && !taken.insert(id).second) ++wrong;
    CHECK(wrong == 0);
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a repair keeps an edit that a row proves, and reports any other") {
        Broker broker;
        good(broker.cmq({"queue", "create", "orders"}));
        fill_three_blocks(broker, [&](int sent) {
            if (sent == 70) good(broker.cmq({"send", "orders", "late", "--delay", "1h"}));
        });
        auto expected = ids_by_body(broker);
        for (const std::string body : {"1", "64", "late", "128"}) {  // at the edges of blocks
            for (const auto* suffix : {"-draft", "-edited"})
                good(broker.cmq({"edit", "orders", expected.at(body), body + suffix}));
            expected[body + "-edited"] = expected.at(body);
            expected.erase(body);
        }
        good(broker.cmq({"edit", "orders", expected.at("100"), "lost"}));
        const auto report = lose_block_and_repair(broker, 1);
        CHECK(ids_by_body(broker) == expected);
        for (const auto& [body, id] : expected)
            CHECK(has(report, "the edit of message " + id) == (body == "100"));
    }

    SCENARIO("a lost block comes back with its scheduled message, and no id is another's") {
        for (const int block : {0, 1, 2}) {
            CAPTURE(block);
            Broker broker;
            good(broker.cmq({"queue", "create", "orders"}));
            int hours = 16;
            fill_three_blocks(broker, [&](int sent) {
                run_schedule(broker, "after-" + std::to_string(sent),
                             std::to_string(hours /= 2) + 'h');
            });
            const auto before = ids_by_body(broker);
            REQUIRE(before.size() == 143);
            lose_block_and_repair(broker, block);
            const auto after = ids_by_body(broker);
            check_no_id_is_wrong(before, after, {});
            if (block > 0) CHECK(after == before);  // there is a known id on either side
        }
    }

    SCENARIO("no id is inferred across a command that moves messages") {
        Broker broker;
        bool commits = false;
        SUBCASE("a commit") { commits = true; }
        SUBCASE("a drain") {}
        // It is sent before the damaged entry, so that its id says nothing about later ones.
        good(broker.cmq({"queue", "create", "orders"}));
        good(broker.cmq({"queue", "create", "source"}));
        std::vector<std::string> send{"send", "source", "x"};
        if (commits) send.emplace_back("--transaction");
        auto id = good(broker.cmq(send)).out;
        id.pop_back();
        fill_three_blocks(broker, [&](int sent) {
            if (sent > 10) return;
            good(commits ? broker.cmq({"transaction", "commit", "source", id})
                         : broker.cmq({"queue", "drain", "source", "other"}));
        });
        const auto before = ids_by_body(broker);
        lose_block_and_repair(broker, 0);
        check_no_id_is_wrong(before, ids_by_body(broker), {id});
    }
}
