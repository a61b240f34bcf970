#include <doctest/doctest.h>

#include "broker_in_memory.h"

namespace cmq::broker::test {
namespace {

std::string encoded(const Command& command) {
    std::string bytes;
    encode(command, bytes);
    return bytes;
}

std::vector<Command> one_of_each() {
    const AttributeChanges all{1, -2, 3, 4, 5, 0, false};
    return {
        {Namespace{1}, FoundCluster{secret}},
        {Namespace{2}, CreateQueue{"queue", {}}},
        {Namespace{300}, CreateQueue{"queue", all}},
        {Namespace{1}, SetQueueAttributes{"queue", {.rewind = 60, .trace = true}}},
        {Namespace{1}, DeleteQueue{"queue"}},
        {Namespace{1}, ClearQueue{"queue"}},
        {Namespace{1}, RewindQueue{"queue", stamp_of(-5)}},
        {Namespace{1}, Send{"queue", -1, "dedup", {"one", "", std::string_view("\0x", 2)}}},
        {Namespace{1}, Send{"queue", 3600, {}, {}}},
        {Namespace{1}, Receive{"queue", 0xFFFFFFFF}},
        {Namespace{1}, DeleteMessages{"queue", {1, 0, ~0ULL}}},
        {Namespace{1}, ChangeVisibility{"queue", 77, 43'200}},
        {Namespace{1}, Unreceive{"queue", {5}}},
        {Namespace{1}, Tick{}},
        {{},
         AddNode{"0123456789abcdef",
                 stamp_of(5),
                 "a:1",
                 "https://a:2",
                 "z",
                 NodeId{65'537},
                 {2},
                 "0123456789abcdef0123456789abcdef"}},
        {{}, AddNode{}},
        {{}, SetNode{NodeId{~0ULL}, "a:1", "https://a:2", ""}},
        {{}, SetNode{NodeId{5}, "a:1", "https://a:2", "", "0123456789abcdef0123456789abcdef"}},
        {{}, DropNode{NodeId{131'073}}},
        {{}, SetTime{stamp_of(-1), stamp_of(1'700'000'000'000), true}},
        {Namespace{1}, ChangeVisibility{"queue", 77, 0, 60}},
        {Namespace{1}, CancelMessage{"queue", MessageId{7}, {}}},
        {Namespace{1}, CancelMessage{"queue", MessageId{7}, 0}},
        {Namespace{1}, MoveMessages{"queue", "other", 5, 1'000}},
        {Namespace{1}, MoveMessages{.queue = "queue", .to = "other", .allows_oversize = true}},
        {Namespace{1},
         CreateQueue{"queue", {.max_receives = 5, .dead_letters = "d", .fifo = true}}},
        {Namespace{1}, Receive{"queue", 3}, "1.2.3.4:5 key"},
        {Namespace{1}, MoveMessages{"queue", "other", 5, 1'000}, "1.2.3.4:5 key"},
        {Namespace{1}, AddSchedule{"n", "q", "body", 60, "", ""}},
        {Namespace{1}, AddSchedule{"n", "q", "body", 0, "0 3 * * *", "Europe/Berlin"}},
        {Namespace{1}, RemoveSchedule{"n"}},
        {{}, RunSchedule{7, stamp_of(5), stamp_of(9), {"body"}}},
        {{}, RunSchedule{7, stamp_of(5), stamp_of(5), {}, "no such zone"}},
        {Namespace{1}, MoveClock{3'600'000, {}}},
        {Namespace{1}, MoveClock{0, true}},
        {Namespace{1}, MoveClock{5, {}, false, 10'000}},
        {Namespace{1}, ClearQueue{"queue", true}},
        {Namespace{1}, EndTransactions{"queue", {1, 2}, {3}}},
        {Namespace{1}, Receive{"queue", 1, 5}},
        {Namespace{1}, CreateQueue{"queue", {.query_interval = 5, .max_queries = 2}}},
        {Namespace{1}, SetQueueAttributes{"queue", {.fifo = false, .max_queries = 2}}},
        {Namespace{1},
         CreateQueue{"queue", {.delay = 5, .dedup_by_group = false, .sqs_ranges = true}}},
        {Namespace{1},
         CreateTopic{"topic",
                     {.dedup_by_content = true, .labels = {{"a", ""}, {"b", std::nullopt}}}}},
        {Namespace{1}, Send{"queue", 0, "dedup", {"one"}, {}, {}, {}, DedupBy::content, true, 3}},
        {Namespace{1}, Receive{"queue", 1, unhidden, true, ~0ULL}, "1.2.3.4:5 key"},
        {Namespace{1}, DeleteMessages{"queue", {1}, true}},
        {Namespace{1}, Publish{"topic", "dedup", {}, {"one", "two"}, {}, DedupBy::id, true}},
        {Namespace{1}, Subscribe{.topic = "topic", .name = "name", .policy = "{}"}},
        {Namespace{1}, Subscribe{.topic = "topic", .name = "name", .may_lack_queue = true}},
        {Namespace{1}, SetSubscription{.topic = "topic", .name = "name", .policy_of_body = false}},
        {Namespace{1}, Settle{"topic.name", {1}, {2}, 3, -1, "failure", false, "HTTP 422"}},
        {{}, SkipNumbers{stamp_of(1LL << 40)}},
        {{}, RaiseFormat{{2}, {}}},
        {{}, RaiseFormat{{300}, {NodeId{65'537}, NodeId{131'073}}}},
    };
}

}  // namespace

TEST_SUITE("unit/broker") {
    TEST_CASE("each command reads back as it was written") {
        for (const auto& command : one_of_each()) {
            const auto bytes = encoded(command);
            CAPTURE(command.action.index());
            const auto back = decode(bytes);
            REQUIRE(back);
            CHECK(back->space == command.space);
            CHECK(back->caller == command.caller);
            const bool publishes = std::holds_alternative<Publish>(command.action);
            CHECK(is_publish(bytes) == publishes);
            CHECK(is_publish(encoded({command.space, command.action, "::1 key"})) == publishes);
            CHECK(back->action.index() == command.action.index());
            CHECK(encoded(*back) == bytes);
        }
        const auto bytes = encoded({Namespace{9}, Send{"queue", -7, "d", {"one", "two"}}});
        const auto back = decode(bytes);
        REQUIRE(back);
        const auto& send = std::get<Send>(back->action);
        CHECK(send.queue == "queue");
        CHECK(send.delay == -7);
        CHECK(send.dedup_id == "d");
        CHECK(send.bodies == std::vector<std::string_view>{"one", "two"});
    }

    TEST_CASE("a reader keeps nothing of earlier commands, even of one that was cut short") {
        CommandReader reader;
        for (const auto& earlier : one_of_each())
            for (const auto& command : one_of_each()) {
                const auto before = encoded(earlier), bytes = encoded(command);
                for (const std::size_t cut : {0U, 1U}) {
                    const auto part = before.substr(0, before.size() - cut);
                    REQUIRE(reader.read(part).has_value() == (cut == 0));
                    REQUIRE(reader.read(bytes));
                    REQUIRE(encoded(reader.command()) == bytes);
                }
            }
    }

    TEST_CASE("a layout is for ever") {
        CHECK(encoded({Namespace{1}, Send{"q", 5, "", {"ab"}}}) ==
              std::string("\x01\x01\x07\x01q\x0a\x00\x01\x02"
                          "ab",
                          11));
        CHECK(encoded({Namespace{2}, Receive{"q", 16}}) == "\x01\x02\x08\x01q\x10");
        CHECK(encoded({{}, AddNode{"t", stamp_of(1), "a", "b", "c", NodeId{2}, {3}, "k"}}) ==
              std::string("\x01\0\x0d\x01t\x02\x01\x61\x01\x62\x01\x63\x02\x03\x01k", 16));
        CHECK(encoded({{}, SetNode{NodeId{2}, "a", "b", ""}}) ==
              std::string("\x01\0\x0e\x02\x01\x61\x01\x62\0", 9));
        CHECK(encoded({{}, SetNode{NodeId{2}, "a", "b", "", "k"}}) ==
              std::string("\x02\0\x0e\x02\x01\x61\x01\x62\0\x01k", 11));
        CHECK(encoded({{}, SetTime{stamp_of(5), stamp_of(-3), true}}) ==
              std::string("\x02\0\x11\x0a\x05\x01", 6));
        CHECK(encoded({{}, MoveClock{5, false}}) == std::string("\x07\0\x1e\x0a\x01", 5));
        CHECK(encoded({{}, SkipNumbers{stamp_of(5)}}) == std::string("\x0a\0\x20\x0a", 4));
        CHECK(encoded({{}, DropNode{NodeId{3}}}) == std::string("\x01\0\x0f\x03", 4));
        CHECK(encoded({{}, RaiseFormat{{2}, {NodeId{1}, NodeId{3}}}}) ==
              std::string("\x01\0\x10\x02\x02\x01\x03", 7));
    }

    TEST_CASE("what was cut short, continued, or is of another kind is corrupt") {
        for (const auto& command : one_of_each()) {
            const auto bytes = encoded(command);
            CAPTURE(command.action.index());
            for (std::size_t size = 0; size < bytes.size(); ++size) {
                const auto short_one = decode(std::string_view(bytes).substr(0, size));
                REQUIRE_FALSE(short_one);
                CHECK(short_one.error().code == Code::corrupt);
            }
            CHECK_FALSE(decode(bytes + '\0'));
        }
        for (const std::string_view bytes : {"\x01\x01\x11", "\x01\x01\x63"}) {
            CHECK(decode(bytes).error().code == Code::corrupt);
        }
        // A count that promises more than there is must not be believed.
        CHECK_FALSE(decode("\x01\x01\x07\x01q\x01\x01\xff\xff\xff\xff\xff\xff\xff\xff\x7f"));
        CHECK_FALSE(decode("\x01\x01\x10\x02\xff\xff\xff\xff\xff\xff\xff\xff\x7f"));
        CHECK_FALSE(decode("\x01\x01\x09\x01q\xff\xff\xff\xff\xff\xff\xff\xff\x7f"));
    }

    SCENARIO("a command begins with the oldest version that has all that it says") {
        const auto plain = encoded({{}, SetNode{NodeId{2}, "a", "b", ""}});
        const auto with_key = encoded({{}, SetNode{NodeId{2}, "a", "b", "", "k"}});
        CHECK(version_of(plain) == oldest_format);
        CHECK(version_of(with_key) == FormatVersion{2});
        CHECK(std::get<SetNode>(decode(with_key)->action).key == "k");
        THEN("one that says nothing new may not claim a newer one") {
            auto odd = encoded({Namespace{1}, Tick{}});
            odd[0] = 2;
            CHECK(decode(odd).error().code == Code::corrupt);
        }
        THEN("one of a version that is not known here is no damage") {
            auto newer = plain;
            newer[0] = static_cast<char>(newest_format().value + 1);
            CHECK(decode(newer).error().code == Code::exists);
        }
    }
}

}  // namespace cmq::broker::test
