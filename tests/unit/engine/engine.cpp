#include "engine/engine.h"

#include <doctest/doctest.h>

#include <future>

#include "tests/support/temporary.h"

using namespace cmq;
using namespace cmq::engine;
using namespace std::chrono_literals;

TEST_SUITE("unit/engine") {
    SCENARIO("two groups of a node share its threads and its log, and nothing else") {
        constexpr raft::Group one{1}, two{2};
        const support::TemporaryDirectory folder;
        const auto files = store::system_files();
        const SystemClock clock;
        Options options;
        options.directory = folder.path();
        options.groups = {one, two};
        options.log.grow_first = true;
        options.group.secret = std::string(32, 's');
        options.group.disk_reserve_bytes = 0;
        options.fatal = [](const Error& error) { FAIL(error.message); };
        const auto ask = [](Engine& engine, raft::Group group, const broker::Action& action) {
            std::promise<broker::Answer> promise;
            auto answer = promise.get_future();
            engine.submit(
                request_of({broker::Namespace{1}, action}, 0s),
                [&promise](broker::Answer given) { promise.set_value(std::move(given)); }, {},
                nullptr, group);
            return answer.get();
        };
        {
            const auto engine = Engine::open(options, *files, clock);
            REQUIRE(engine);
            for (const auto group : {one, two}) {
                REQUIRE(ask(**engine, group, broker::CreateQueue{"orders", {}}).outcome);
                const auto body = "of group " + std::to_string(group.value);
                REQUIRE(ask(**engine, group, broker::Send{"orders", 0, {}, {body}}).outcome);
            }
        }
        const auto again = Engine::open(options, *files, clock);
        REQUIRE(again);
        for (const auto group : {one, two}) {
            const auto answer = ask(**again, group, broker::Receive{"orders", 16});
            REQUIRE(answer.bodies.size() == 1);
            CHECK(answer.bodies[0].text == "of group " + std::to_string(group.value));
        }
    }
}
