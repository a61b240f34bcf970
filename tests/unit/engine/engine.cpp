#include "engine/engine.h"

#include <doctest/doctest.h>

#include <future>

#include "tests/support/temporary.h"

using namespace cmq;
using namespace cmq::engine;
using namespace std::chrono_literals;

TEST_SUITE("unit/engine") {
    SCENARIO("an engine that is opened again has the message that it acknowledged") {
        const support::TemporaryDirectory folder;
        const auto files = store::system_files();
        const SystemClock clock;
        Options options;
        options.directory = folder.path();
        options.log.grow_first = true;
        options.group.secret = std::string(32, 's');
        options.group.disk_reserve_bytes = 0;
        options.fatal = [](const Error& error) { FAIL(error.message); };
        const auto ask = [](Engine& engine, const broker::Action& action) {
            std::promise<broker::Answer> promise;
            auto answer = promise.get_future();
            engine.submit(
                request_of({broker::Namespace{1}, action}, 0s),
                [&promise](broker::Answer given) { promise.set_value(std::move(given)); });
            return answer.get();
        };
        {
            const auto engine = Engine::open(options, *files, clock);
            REQUIRE(engine);
            REQUIRE(ask(**engine, broker::CreateQueue{"orders", {}}).outcome);
            REQUIRE(ask(**engine, broker::Send{"orders", 0, {}, {"first"}}).outcome);
        }
        const auto again = Engine::open(options, *files, clock);
        REQUIRE(again);
        const auto answer = ask(**again, broker::Receive{"orders", 16});
        REQUIRE(answer.bodies.size() == 1);
        CHECK(answer.bodies[0].text == "first");
    }
}
