// A new node whose answer was lost joins a real broker.
#include <doctest/doctest.h>

#include <sys/wait.h>

#include <chrono>
#include <csignal>
#include <nlohmann/json.hpp>
#include <thread>

#include "auth/join_token.h"
#include "client/join.h"
#include "cluster/join/join.h"
#include "tests/support/await.h"
#include "tests/support/broker.h"

using namespace cmq::support;
using namespace std::chrono_literals;

namespace {

struct Cluster {
    Broker broker;
    std::string token;

    Cluster() : token(broker.cmq({"cluster", "token"}).out) {
        REQUIRE(token.ends_with('\n'));
        token.pop_back();
    }
    cmq::Result<cmq::cluster::JoinAnswer> ask(const std::string& key) const {
        const cmq::cluster::JoinRequest request{
            token, *cmq::net::make_request(key), "127.0.0.1:1", "https://127.0.0.1:2", "", {}};
        const auto body = CMQ_TRY(cmq::client::join(
            {broker.https(), cmq::auth::read_token(token)->fingerprint,
             std::string(cmq::cluster::join_path), cmq::cluster::encode(request)}));
        return cmq::cluster::decode_join_answer(body);
    }
    std::size_t nodes() const {
        const auto status = broker.cmq({"cluster", "status", "-o", "json"});
        REQUIRE_MESSAGE(status.status == 0, status.err);
        return nlohmann::json::parse(status.out).at("nodes").size();
    }
};

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a node that asks again with its token and its key is the node that it was") {
        const Cluster cluster;
        const auto key = cmq::net::make_key().value();
        const auto first = cluster.ask(key);
        REQUIRE_MESSAGE(first, first.error().message);
        const auto again = cluster.ask(key);
        REQUIRE_MESSAGE(again, again.error().message);
        CHECK(again->node == first->node);
        CHECK(cluster.nodes() == 2);

        const auto other = cluster.ask(cmq::net::make_key().value());
        REQUIRE_FALSE(other);
        CHECK(other.error().code == cmq::Code::exists);
        CHECK(other.error().message.find("cmq cluster remove") != std::string::npos);
        CHECK(cluster.nodes() == 2);

        const auto removed =
            cluster.broker.cmq({"cluster", "remove", std::to_string(first->node.value)});
        CHECK_MESSAGE(removed.status == 0, removed.err);
        CHECK(cluster.ask(key).error().code == cmq::Code::exists);
        CHECK(cluster.nodes() == 1);
    }

    SCENARIO("a join leaves the keys of a broker that cmq init has set up alone") {
        const Cluster cluster;
        const auto folder = cluster.broker.directory() / "other";
        REQUIRE(cluster.broker.cmq({"init", folder.string()}).status == 0);
        const auto key = read_file(folder / "identity" / "ca_key.pem");
        const auto joined =
            cluster.broker.cmq({"cluster", "join", cluster.broker.https(), "--token", cluster.token,
                                "--data", folder.string(), "--port", "0"});
        CHECK_MESSAGE(joined.status == 7, joined.err);
        CHECK(read_file(folder / "identity" / "ca_key.pem") == key);
        CHECK(cluster.nodes() == 1);
    }

    SCENARIO("a node that joined and lost the record of it does not lead a cluster of its own") {
        const Cluster cluster;
        const auto data = cluster.broker.directory() / "second";
        const auto joined =
            cluster.broker.cmq({"cluster", "join", cluster.broker.https(), "--token", cluster.token,
                                "--data", data.string(), "--port", "0"});
        REQUIRE_MESSAGE(joined.status == 0, joined.err);
        REQUIRE(std::filesystem::remove(data / "identity" / "cluster.json"));
        const Broker second(data);
        const auto refused = second.cmq({"queue", "create", "orders"});
        CHECK_MESSAGE(refused.status == 12, refused.err);
    }

    SCENARIO("a node whose first start was cut short is started again, and goes on") {
        for (const auto lived : {30ms, 70ms, 110ms, 150ms, 200ms, 300ms}) {
            CAPTURE(lived.count());
            const Cluster cluster;
            const TemporaryDirectory place;
            const auto ready = place.path() / "ready.json";
            const std::vector<std::string> join{
                "serve",   "--dev",       "--join",      cluster.broker.https(),
                "--token", cluster.token, "--data",      (place.path() / "data").string(),
                "--port",  "0",           "--port-file", ready.string()};
            {
                const auto first = cluster.broker.start_cmq(join);
                std::this_thread::sleep_for(lived);
            }  // killed
            std::filesystem::remove(ready);
            const auto second = cluster.broker.start_cmq(join);
            siginfo_t ended_early{};
            await("the node to be ready or to exit", [&] {
                waitid(P_PID, static_cast<id_t>(second->id()), &ended_early,
                       WEXITED | WNOHANG | WNOWAIT);
                return std::filesystem::exists(ready) || ended_early.si_pid != 0;
            });
            if (ended_early.si_pid == 0) second->signal(SIGTERM);
            const auto ended = second->finish();
            CHECK_MESSAGE(ended.status == 0, ended.err);
            CHECK(cluster.nodes() == 2);
        }
    }
}
