// Strangers, and nodes that were members once: they get in nowhere, and cost the cluster little.

#include <doctest/doctest.h>

#include <thread>

#include "auth/join_token.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/text.h"
#include "client/connection.h"
#include "cluster/join/join.h"
#include "cluster/rpc/links.h"
#include "node/identity/setup.h"
#include "tests/chaos/nodes.h"
#include "tests/support/await.h"
#include "tests/support/text.h"

using namespace cmq::support;
using cmq::chaos::Nodes;
using namespace std::chrono_literals;

namespace {

cmq::client::Connection connection_to(const std::string& url, const std::filesystem::path& ca) {
    auto endpoint = cmq::client::parse_endpoint(url);
    REQUIRE(endpoint);
    auto connection = cmq::client::Connection::open(*std::move(endpoint), {.ca_file = ca});
    REQUIRE(connection);
    return *std::move(connection);
}

/// What the listener answers to `body`.
int knock(cmq::client::Connection& at, const std::string& body) {
    const auto answer = at.post_json(std::string(cmq::cluster::join_path), body, {60s});
    REQUIRE_MESSAGE(answer, answer.error().message);
    return answer->status;
}

std::string request_with(const std::string& token) {
    return cmq::cluster::encode(
        cmq::cluster::JoinRequest{token,
                                  *cmq::net::make_request(cmq::net::make_key().value()),
                                  "b:3",
                                  "https://b:0",
                                  "",
                                  {}});
}

/// Until each node knows the others by their keys, and not by their names alone.
void await_keys(const Nodes& nodes) {
    const auto files = cmq::store::system_files();
    await("all know the keys of all", [&] {
        for (cmq::chaos::Number node = 0; node < nodes.count(); ++node) {
            const auto known = cmq::node::read_nodes(*files, nodes.data(node));
            if (!known || known->nodes.size() != nodes.count()) return false;
            for (const auto& entry : known->nodes)
                if (entry.key.empty()) return false;
        }
        return true;
    });
}

/// What a node that was taken out can do with the files that it still has.
struct Outcast {
    explicit Outcast(std::filesystem::path data_) : data(std::move(data_)) {}

    cmq::net::Identity authority() const {
        return {read_file(data / "identity/ca.pem"), read_file(data / "identity/ca_key.pem")};
    }
    /// Its own certificate.
    cmq::net::PeerCredentials own() const {
        return {authority().certificate, read_file(data / "identity/node.pem"),
                read_file(data / "identity/node_key.pem")};
    }
    /// One that it made for another node.
    cmq::net::PeerCredentials forged(const cmq::net::PeerName& name) const {
        const auto made =
            cmq::net::issue_node_certificate(authority(), name, cmq::SystemClock().wall());
        REQUIRE(made);
        return {authority().certificate, made->certificate, made->key};
    }
    std::filesystem::path data;
};

/// Connects to `to` by all streams, again and again, and says that it is who the certificate names.
struct Knocker {
    Knocker(cmq::net::Loops& loops, const cmq::net::PeerCredentials& credentials,
            const cmq::client::ClusterNode& to_)
        : to{*cmq::parse_digits(to_.id)} {
        const auto tls = cmq::net::PeerTls::make(credentials);
        REQUIRE(tls);
        cmq::cluster::Links::Options options;
        options.self = cmq::raft::NodeId{(*tls)->name().node};
        options.cluster = (*tls)->name().cluster;
        options.credentials = credentials;
        options.backoff = {1ms, 10ms, 0};
        auto opened = cmq::cluster::Links::open(loops, options, {});
        REQUIRE(opened);
        links = *std::move(opened);
        const auto colon = to_.address.rfind(':');
        const auto port = *cmq::parse_digits(to_.address.substr(colon + 1));
        links->set_peers({{to, {to_.address.substr(0, colon), static_cast<std::uint16_t>(port)}}});
    }
    void check_refused() const {
        await("it is refused on each stream", [this] {
            const auto figures = links->figures();
            for (const auto& stream : figures.at(to))
                if (stream.failure.find("not welcomed") == std::string::npos) return false;
            return true;
        });
        const auto figures = links->figures();
        for (const auto& stream : figures.at(to)) CHECK(stream.counts.connects == 0);
    }

    cmq::raft::NodeId to;
    std::unique_ptr<cmq::cluster::Links> links;
};

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("a node that was taken out gets in nowhere, under no name") {
        Nodes nodes(cmq::chaos::steady_places());
        await_keys(nodes);
        const auto members = nodes.status()->nodes;
        auto client = cmq::client::Client::open(nodes.broker({0, 1}));
        REQUIRE(client);
        REQUIRE(client->create_queue("orders", {}));
        await("it is taken out", [&] {
            return client->admin()
                .remove_node(nodes.id(2), cmq::client::Admin::Zones::may_be_one)
                .has_value();
        });
        nodes.await_end(2);

        const Outcast outcast(nodes.data(2));
        const auto own = cmq::net::PeerTls::make(outcast.own());
        REQUIRE(own);
        const auto name_of = [&](std::size_t at) {
            return cmq::net::PeerName{(*own)->name().cluster, *cmq::parse_digits(members[at].id)};
        };
        cmq::net::Loops loops{1};
        const Knocker as_second(loops, outcast.forged(name_of(1)), members[0]);
        const Knocker as_first(loops, outcast.forged(name_of(0)), members[1]);
        const Knocker as_itself(loops, outcast.own(), members[0]);
        for (const auto* knocker : {&as_second, &as_first, &as_itself}) knocker->check_refused();
        for (int count = 0; count < 20; ++count)
            CHECK(client->send("orders", std::vector<std::string>{"meanwhile"}));
        for (const auto* knocker : {&as_second, &as_first, &as_itself}) knocker->check_refused();
    }

    SCENARIO("a node without a token is refused at the listener, and the leader is not asked") {
        Nodes nodes(cmq::chaos::steady_places(2));
        const auto leader = nodes.await_leader(), follower = nodes.other(leader);
        const auto options = nodes.broker({follower});
        auto secure = connection_to(options.endpoints, options.ca_file);
        const auto plain = nodes.plain_broker().endpoints;
        const auto comma = plain.find(',');
        auto open =
            connection_to(follower == 0 ? plain.substr(0, comma) : plain.substr(comma + 1), {});
        // Nobody else could answer now.
        nodes.pause(leader);
        const auto forged = cmq::auth::make_token(
            std::string(32, 'x'),
            {"0123456789abcdef", cmq::SystemClock().wall() + 1h, std::string(64, 'a')});
        CHECK(knock(open, request_with(forged)) == 403);
        CHECK(knock(secure, "{}") == 400);
        CHECK(knock(secure, request_with("no token")) == 400);
        CHECK(knock(secure, request_with(forged)) == 401);
        CHECK(knock(secure, std::string(1 << 20, ' ') + request_with(forged)) == 400);
        nodes.resume(leader);
        nodes.await_in_sync();
    }

    SCENARIO("many who knock are not worth a line each") {
        std::vector<cmq::chaos::Place> alone(1);
        alone.front().environment["CMQ_VERBOSE"] = "false";
        Nodes nodes(alone);
        const auto options = nodes.broker({0});
        auto listener = connection_to(options.endpoints, options.ca_file);
        const cmq::SystemClock clock;
        const auto begin = clock.steady();
        for (int times = 0; times < 300; ++times) CHECK(knock(listener, "{}") == 400);
        const auto took = std::chrono::duration_cast<std::chrono::minutes>(clock.steady() - begin);
        const auto lines = count(read_file(nodes.directory() / "node0.log"), "join_refused");
        CHECK(lines >= 1);
        CHECK(lines <= (cmq::log::Repeats::lines_max + 1) * (took.count() + 1u));
    }
}
