// Real processes: leaders are killed while messages are pushed to many endpoints.

#include <doctest/doctest.h>

#include <fstream>
#include <map>
#include <nlohmann/json.hpp>
#include <thread>

#include "tests/chaos/amounts.h"
#include "tests/chaos/nodes.h"
#include "tests/support/await.h"
#include "tests/support/needs.h"

using namespace cmq;
using namespace cmq::support;
using namespace std::chrono_literals;
using Json = nlohmann::json;

namespace {

constexpr std::size_t subscriptions = 20;
constexpr std::uint64_t a_round = 40;  // messages published while one leader dies
constexpr std::uint64_t batch = 16;    // received together, and so perhaps pushed again

struct World {
    World() {
        ProcessOptions options;
        options.out_file = nodes.directory() / "requests";
        hook = std::make_unique<Process>(
            std::vector<std::string>{cmq::support::python(), "tests/cli/hook.py"}, options);
        std::string port;
        await("the port of the webhook", [&] {
            std::ifstream file(*options.out_file);
            std::getline(file, port);
            return !port.empty();
        });
        nodes.out({"topic", "create", "news"});
        for (std::size_t at = 0; at < subscriptions; ++at) {
            const auto name = "s" + std::to_string(at);
            nodes.out({"subscribe", "news", name, "--content", "body", "--to",
                       "http://127.0.0.1:" + port + "/good/" + std::to_string(at)});
        }
    }

    /// Each once, whatever becomes of an answer.
    Outcome publish(std::uint64_t from) const {
        std::string lines;
        for (auto number = from; number < from + a_round; ++number) {
            const auto text = std::to_string(number);
            lines += Json{{"body", text}, {"dedup_id", text}}.dump() + '\n';
        }
        return nodes.cmq({"publish", "news", "--ndjson"}, lines);
    }
    /// What each endpoint got, in order.
    std::map<std::string, std::vector<std::uint64_t>> requests() const {
        std::ifstream file(nodes.directory() / "requests");
        std::map<std::string, std::vector<std::uint64_t>> all;
        std::string line;
        std::getline(file, line);  // the port
        while (std::getline(file, line)) {
            const auto request = Json::parse(line, nullptr, false);
            if (request.is_object())
                all[request["path"]].push_back(std::stoull(request["body"].get<std::string>()));
        }
        return all;
    }

    chaos::Nodes nodes;
    std::unique_ptr<Process> hook;
};

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("leaders are killed while 20 subscriptions deliver: nothing is lost, order is kept") {
        World world;
        const auto kills = chaos::amount(50, 4);
        for (unsigned kill = 0; kill < kills; ++kill) {
            Outcome published;
            std::thread publisher([&] { published = world.publish(1 + kill * a_round); });
            std::this_thread::sleep_for(std::chrono::milliseconds{37 * kill % 200});
            const auto leader = world.nodes.await_leader();
            world.nodes.kill(leader);
            publisher.join();
            REQUIRE_MESSAGE(published.status == 0, published.err);
            world.nodes.start(leader);
        }
        const std::uint64_t last = kills * a_round;
        auto all = world.requests();
        const auto is_complete = [&] {
            return all.size() == subscriptions && std::ranges::all_of(all, [&](const auto& each) {
                       return std::ranges::max(each.second) == last;
                   });
        };
        await("the last push of each subscription", [&] {
            all = world.requests();
            return is_complete();
        });
        std::uint64_t again = 0;
        for (const auto& [path, numbers] : all) {
            CAPTURE(path);
            std::uint64_t latest = 0;
            for (const auto number : numbers) {
                if (number > latest) {
                    CHECK(number == latest + 1);
                    latest = number;
                } else {
                    CHECK(number + batch > latest);
                    ++again;
                }
            }
        }
        MESSAGE(kills << " leaders killed, " << last << " messages to " << subscriptions
                      << " endpoints, " << again << " came again");
    }
}
