#include "engine/core/entry.h"

#include <doctest/doctest.h>

#include "broker/codec.h"

namespace cmq::engine {
namespace {

constexpr broker::FormatVersion one{1}, two{2};

std::string written(broker::FormatVersion format) {
    std::string send;
    broker::encode({broker::Namespace{1}, broker::Send{"q", 0, {}, {"body"}}}, send);
    EntryWriter writer(stamp_of(5), format);
    writer.add(send);
    return std::move(writer).take();
}

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("an entry of a newer version is not read, and not called damaged") {
        const auto newer = written(two);
        REQUIRE(read_entry(newer, two));
        CHECK(read_entry(newer, two)->stamp == stamp_of(5));
        REQUIRE(read_bodies(newer, two));
        CHECK(read_bodies(newer, two)->front().body == "body");
        CHECK(read_entry(written(one), two));
        for (const auto& error : {read_entry(newer, one).error(), read_bodies(newer, one).error(),
                                  check_format(newer, one).error()}) {
            CHECK(error.code == Code::exists);
            CHECK(error.message ==
                  "this cluster uses format 2, this cmq knows 1: install the release that runs on "
                  "the other nodes");
        }
    }

    SCENARIO("a command that came before its version is corrupt") {
        std::string command;
        broker::encode({{}, broker::SetNode{{65'537}, "a:1", "b:1", "", "key"}}, command);
        for (const auto format : {one, two}) {
            EntryWriter writer(stamp_of(5), format);
            writer.add(command);
            const auto entry = read_entry(std::move(writer).take(), two);
            CHECK(entry.has_value() == (format == two));
            if (!entry) CHECK(entry.error().code == Code::corrupt);
        }
    }

    SCENARIO("what is left of an entry has the bodies that are wanted, where they were") {
        EntryWriter writer(stamp_of(5), broker::latest_format);
        const broker::Properties properties{.tags = {"red"}, .group = "g"};
        const std::vector<broker::Action> actions{
            broker::Send{"q", 3, "again", {"0", "1", "2", "3"}, {"else", {7, 8, 9, 10}}},
            broker::DeleteMessages{"q", {1}},
            broker::Publish{"t", "once", properties, {"4", "5"}},
            broker::Send{"q", 0, {}, {"6"}},
            broker::RunSchedule{1, {}, {}, {"7"}},
        };
        for (const auto& action : actions) {
            std::string bytes;
            broker::encode({{1}, action, "10.0.0.1"}, bytes);
            writer.add(bytes);
        }
        const auto whole = std::move(writer).take();
        const std::vector<std::uint32_t> some{0, 2, 3, 5, 7}, fewer{3, 5};
        const auto left = remainder_of(whole, some, broker::latest_format);
        REQUIRE(left);
        CHECK(left->size() < whole.size());
        const auto has = [](const std::string& payload, const std::vector<std::uint32_t>& slots) {
            const auto bodies = read_bodies(payload, broker::latest_format);
            REQUIRE(bodies);
            REQUIRE(bodies->size() == slots.size());
            for (std::size_t at = 0; at < slots.size(); ++at) {
                const auto& [slot, body, block] = bodies->at(at);
                CHECK(slot == slots[at]);
                CHECK(body == std::to_string(slot));
                CHECK(broker::decode_properties(block)->tags.size() == (slot == 5 ? 1 : 0));
            }
        };
        has(*left, some);

        const auto again = remainder_of(*left, fewer, broker::latest_format);
        REQUIRE(again);
        has(*again, fewer);
        CHECK(remainder_of(*again, some, broker::latest_format).error().code == Code::corrupt);

        const auto is_left = [](const std::string& payload) {
            return is_remainder({{1}, {1}, raft::Kind::command, 0, make_blob(payload)});
        };
        CHECK(is_left(*left));
        CHECK_FALSE(is_left(whole));
        CHECK(read_entry(*left, broker::latest_format).error().code == Code::corrupt);
        const auto view = read_remainder(*left, broker::latest_format);
        REQUIRE(view);
        CHECK(view->stamp == stamp_of(5));
        for (const auto command : view->commands) {  // it can be sent again
            const auto decoded = broker::decode(command);
            REQUIRE(decoded);
            const auto* send = std::get_if<broker::Send>(&decoded->action);
            if (send) CHECK((send->dedup_id.empty() && send->stream.positions.empty()));
        }
    }

    SCENARIO("what has no version is corrupt") {
        for (const auto& odd : {std::string(), std::string(1, '\0'), std::string(9, '\0')})
            CHECK(check_format(odd, one).error().code == Code::corrupt);
        CHECK(read_entry(written(one).substr(0, 8), one).error().code == Code::corrupt);
    }
}

}  // namespace cmq::engine
