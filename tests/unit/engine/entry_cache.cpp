#include "engine/core/entry_cache.h"

#include <doctest/doctest.h>

#include "broker/codec.h"
#include "engine/core/entry.h"

namespace cmq::engine {
namespace {

/// An entry that carries `bodies`, each sent by a command of its own, behind a receive.
raft::Entry entry(std::uint64_t index, std::initializer_list<std::string_view> bodies) {
    EntryWriter writer(stamp_of(5), broker::newest_format());
    std::string receive;
    broker::encode({broker::Namespace{1}, broker::Receive{"q", 1}}, receive);
    writer.add(receive);
    for (const auto body : bodies) {
        std::string send;
        broker::encode({broker::Namespace{1}, broker::Send{"q", 0, {}, {body}}}, send);
        writer.add(send);
    }
    raft::Entry made;
    made.index = raft::Index{index};
    made.kind = raft::Kind::command;
    made.payload = make_blob(std::move(writer).take());
    return made;
}

std::string text(EntryCache& cache, std::uint64_t index, std::uint32_t slot) {
    const auto body = cache.find({raft::Index{index}, slot});
    REQUIRE(body);
    return *body ? std::string((*body)->text) : "(not here)";
}

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("bodies are found by entry and slot") {
        EntryCache cache(1'000);
        cache.add_active(entry(1, {"a", "b"}));
        cache.add_active(entry(2, {"c"}));
        CHECK(text(cache, 1, 0) == "a");
        CHECK(text(cache, 1, 1) == "b");
        CHECK(text(cache, 2, 0) == "c");
        CHECK(text(cache, 3, 0) == "(not here)");
        CHECK_FALSE(cache.find({raft::Index{2}, 1}));  // no such slot: damage, not absence
    }

    SCENARIO("what is left of an entry gives its bodies, and does not go on with the log") {
        EntryCache cache(10'000);
        const auto whole = entry(1, {std::string(99, 'a'), std::string(99, 'b')});
        const std::vector<std::uint32_t> second{1};
        auto left = whole;
        left.payload = make_blob(*remainder_of(*whole.payload, second, broker::newest_format()));
        REQUIRE(cache.add_cold(left));
        CHECK(text(cache, 1, 1) == std::string(99, 'b'));
        CHECK_FALSE(cache.find({raft::Index{1}, 0}));
        CHECK(cache.find_entry({1}) != nullptr);
        CHECK(cache.find_whole({1}) == nullptr);
        cache.add_active(whole);
        CHECK(cache.find_whole({1}) != nullptr);
    }

    SCENARIO("an entry that was repaired twice is here once") {
        EntryCache cache(1'000);
        const auto repaired = entry(1, {std::string(600, 'x')});
        cache.add_body(repaired);
        REQUIRE(cache.add_cold(repaired));
        cache.sealed(raft::Index{1});
        const auto once = cache.bytes();
        CHECK(once < 1'000);
        const auto other = entry(2, {std::string(600, 'y')});
        REQUIRE(cache.add_cold(other));  // one of them has to go
        EntryCache with_one(1'000);
        REQUIRE(with_one.add_cold(other));
        CHECK(cache.bytes() == with_one.bytes());
    }

    SCENARIO("an entry from disk is indexed at once, and counts as much as an indexed one") {
        const auto both = entry(1, {"a", "b"});
        EntryCache cold(10'000), active(10'000);
        REQUIRE(cold.add_cold(both));
        active.add_active(both);
        CHECK(text(active, 1, 1) == "b");
        CHECK(cold.bytes() == active.bytes());
        CHECK(text(cold, 1, 1) == "b");
        CHECK(cold.bytes() == active.bytes());
    }

    SCENARIO("entries of the active segment stay, sealed ones go when others are used more") {
        const std::string big(400, 'x');
        EntryCache cache(1'000);
        for (std::uint64_t index = 1; index <= 4; ++index) cache.add_active(entry(index, {big}));
        CHECK(cache.bytes() > 1'600);
        CHECK(text(cache, 1, 0) == big);
        cache.sealed(raft::Index{3});
        CHECK(text(cache, 1, 0) == "(not here)");
        CHECK(text(cache, 3, 0) == big);
        CHECK(text(cache, 4, 0) == big);
        REQUIRE(cache.add_cold(entry(1, {big})));
        CHECK(text(cache, 1, 0) == big);
        CHECK(text(cache, 2, 0) == "(not here)");
    }

    SCENARIO(
        "the entries of a sealed segment go a few at a time, at least as fast as new ones come") {
        constexpr std::size_t limit = 10'000;
        EntryCache cache(limit);
        std::uint64_t last = 0;
        while (last < 2'000) cache.add_active(entry(++last, {"small"}));
        const auto full = cache.bytes();
        cache.sealed(raft::Index{last});
        CHECK(cache.bytes() > full * 9 / 10);
        CHECK_FALSE(cache.is_active({last}));

        const auto before = cache.bytes();
        cache.add_active(entry(++last, {std::string(100'000, 'x')}));
        CHECK(cache.bytes() <= before);
        for (int more = 0; more < 30; ++more) cache.add_active(entry(++last, {"small"}));
        CHECK(cache.bytes() < 100'000 + 3 * limit);
        CHECK(text(cache, 1'900, 0) == "(not here)");
        CHECK(text(cache, 2'000, 0) == "small");
    }

    SCENARIO("what lies in the next segment stays until that one is sealed, too") {
        EntryCache cache(0);
        const auto make_room = [&] { REQUIRE(cache.add_cold(entry(1'000, {"other"}))); };
        for (std::uint64_t index = 1; index <= 200; ++index) cache.add_active(entry(index, {"a"}));
        cache.sealed(raft::Index{199});
        REQUIRE(cache.find_entry({198}));  // not freed yet
        cache.add_body(entry(198, {"a"}));
        cache.add_active(entry(201, {"a"}));
        make_room();
        CHECK_FALSE(cache.find_entry({199}));
        for (const std::uint64_t index : {198, 200, 201}) CHECK(cache.is_active({index}));

        cache.sealed(raft::Index{201});
        make_room();
        for (const std::uint64_t index : {198, 200, 201}) CHECK_FALSE(cache.find_entry({index}));
        EntryCache with_one(0);
        REQUIRE(with_one.add_cold(entry(1'000, {"other"})));
        CHECK(cache.bytes() == with_one.bytes());
    }

    SCENARIO("what is not an entry is refused, not cached") {
        EntryCache cache(1'000);
        auto damaged = entry(1, {"a"});
        damaged.payload = make_blob("\x07 not an entry");
        CHECK_FALSE(cache.add_cold(damaged));
        CHECK(text(cache, 1, 0) == "(not here)");
    }
}

}  // namespace cmq::engine
