// Real processes whose certificates end soon.

#include <doctest/doctest.h>

#include "base/clock.h"
#include "client/connection.h"
#include "net/addresses.h"
#include "net/tls/tls.h"
#include "tests/chaos/faked_clock.h"
#include "tests/chaos/nodes.h"
#include "tests/support/await.h"
#include "tests/support/good.h"
#include "tests/support/text.h"

using namespace cmq::support;
using cmq::chaos::Nodes;
using cmq::chaos::Number;
using std::chrono::days;
using namespace std::chrono_literals;

namespace {

cmq::Stamp now() { return cmq::SystemClock().wall(); }

/// Until a certificate of the node ends, as its metrics say.
days days_left(const Nodes& nodes, Number node, const std::string& certificate) {
    const auto options = nodes.broker({node});
    auto endpoint = cmq::client::parse_endpoint(options.endpoints);
    REQUIRE(endpoint);
    auto connection =
        cmq::client::Connection::open(*std::move(endpoint), {.ca_file = options.ca_file});
    REQUIRE(connection);
    const auto page = connection->get("/metrics", {60s});
    REQUIRE(page);
    const auto name = "cmq_certificate_expires_seconds{certificate=\"" + certificate + "\"} ";
    const auto at = page->body.find(name);
    REQUIRE_MESSAGE(at != std::string::npos, page->body);
    const auto seconds = std::stod(page->body.substr(at + name.size()));
    return days{static_cast<int>(seconds / 86'400)};
}

/// Gives a node that joined a certificate that it could have had since `ago`.
void age_certificate(const Nodes& nodes, Number node, days ago) {
    const auto folder = nodes.data(node) / "identity";
    const cmq::net::Identity authority{read_file(folder / "ca.pem"),
                                       read_file(folder / "ca_key.pem")};
    const auto key = read_file(folder / "node_key.pem");
    const auto present =
        cmq::net::PeerTls::make({authority.certificate, read_file(folder / "node.pem"), key});
    REQUIRE(present);
    const auto aged = cmq::net::sign_request(authority, *cmq::net::make_request(key),
                                             (*present)->name(), now() - ago);
    REQUIRE(aged);
    std::ofstream(folder / "node.pem.aged", std::ios::binary) << *aged;
    std::filesystem::rename(folder / "node.pem.aged", folder / "node.pem");
}

void await_days_left(const Nodes& nodes, Number node, days least, days most) {
    days left{};
    await(std::to_string(least.count()) + " to " + std::to_string(most.count()) + " days left",
          [&] {
              left = days_left(nodes, node, "node");
              return left >= least && left <= most;
          },
          {.seen = [&] { return std::to_string(left.count()); }});
}

/// Three nodes from `cmq init` and `cmq cluster join`. They and their clients share a faked clock.
struct AgingCluster : Command {
    AgingCluster() {
        environment() = clock.place().environment;
        environment()["HOME"] = directory();
        const auto ports = cmq::net::free_ports("127.0.0.1", 2).value();
        good(cmq({"init", "0"}));
        auto settings = read_file(directory() / "0/cmq.yaml");
        settings.replace(settings.find("https_port: 7800"), 16,
                         "https_port: " + std::to_string(ports[0]));
        settings.replace(settings.find("peer_port: 7803"), 15,
                         "peer_port: " + std::to_string(ports[1]));
        home().write("0/cmq.yaml", settings);
        endpoints.push_back("https://127.0.0.1:" + std::to_string(ports[0]));
        trust(read_file(directory() / "0/identity/ca.pem"));
        environment()["CMQ_CA_FILE"] = directory() / "trusted.pem";
        environment()["CMQ_ENDPOINT"] = endpoints[0];
        environment()["CMQ_SECRET_ID"] =
            first_word(read_file(directory() / "0/identity/secret_id"));
        environment()["CMQ_SECRET_KEY_FILE"] = directory() / "0/identity/secret_key";
        start("0");
        for (const std::string node : {"1", "2"}) {
            const auto token = first_word(eventually({"cluster", "token"}));
            good(cmq({"cluster", "join", endpoints[0], "--token", token, "--data", node, "--port",
                      "0"}));
            endpoints.push_back("https://127.0.0.1:" +
                                first_word(read_file(directory() / node / "ports")));
            start(node);
        }
        await("three voters", [&] {
            const auto roles = eventually({"cluster", "status", "-o", "template={role}"});
            return count(roles, "\n") == 3 && !has(roles, "learner");
        });
        eventually({"queue", "create", "orders"});
    }

    static std::string first_word(const std::string& text) {
        return text.substr(0, text.find_first_of(" \n"));
    }
    void trust(const std::string& authorities) const { home().write("trusted.pem", authorities); }
    std::string log() const { return read_file(directory() / "log"); }

    std::string eventually(const std::vector<std::string>& words) const {
        Outcome last;
        await("cmq " + words[0], [&] { return (last = cmq(words)).status == 0; },
              {.seen = [&] { return last.err + log(); }});
        return last.out;
    }
    void start(const std::string& node) {
        ProcessOptions its{clock.place().environment, directory(), {}, directory() / "log"};
        its.environment["HOME"] = directory();
        its.environment["CMQ_TIMER_SPEEDUP"] = "10";
        running.push_back(std::make_unique<Process>(
            std::vector<std::string>{cmq_binary(), "serve", "--config", node + "/cmq.yaml"}, its));
    }
    void restart_on(days day) {
        running.clear();
        clock.move(day);
        for (const auto* node : {"0", "1", "2"}) start(node);
    }
    /// Sends through each node, and receives it all.
    void check_serves() const {
        for (const auto& one : endpoints) eventually({"send", "orders", one, "--endpoint", one});
        const auto received = eventually({"receive", "orders", "--drain"});
        for (const auto& one : endpoints) CHECK(has(received, one));
    }

    cmq::chaos::FakedClock clock{directory() / "clock"};
    std::vector<std::string> endpoints;
    std::vector<std::unique_ptr<Process>> running;
};

/// The doctor may have other findings, such as a low limit of open files on this machine.
void check_no_certificate_ends(AgingCluster& cluster) {
    const auto report = cluster.cmq({"doctor", "-o", "json"});
    CHECK((report.status == 0 || report.status == 1));
    CHECK(has(report.out, "\"findings\":"));
    CHECK_FALSE(has(report.out, "certificate-ends"));
}

}  // namespace

TEST_SUITE("cluster") {
    SCENARIO("certificates carry a cluster through five years without a command") {
        AgingCluster cluster;
        for (const int day : {400, 800, 826, 1'200, 1'600, 1'827}) {
            CAPTURE(day);
            cluster.clock.move(days{day});
            await("renewals before the end",
                  [&] {
                      return count(cluster.log(), "certificate_renewed certificate=listener") ==
                             3 * static_cast<std::size_t>(day / 800);
                  },
                  {.seen = [&] { return cluster.log(); }});
            cluster.check_serves();
        }
        cluster.running.pop_back();  // new connections verify the certificates of the other nodes
        cluster.start("2");
        cluster.check_serves();
        check_no_certificate_ends(cluster);

        cluster.clock.move(days{0});  // as if the clocks had been wrong
        cluster.check_serves();
    }

    SCENARIO("expired certificates are renewed at a start, and an expired CA is replaced") {
        AgingCluster cluster;
        cluster.restart_on(days{3'648});
        cluster.check_serves();
        const auto warned = cluster.cmq({"doctor", "-o", "json"}).with_status({1}).out;
        CHECK_MESSAGE(has(warned, "the CA of " + cluster.endpoints[0]), warned);
        CHECK_MESSAGE(has(warned, "trusted.pem ends in "), warned);

        cluster.restart_on(days{3'700});
        await("the remedy", [&] {
            return has(cluster.cmq({"queue", "list"}).with_status({0, 9}).err, "--extend-ca");
        });
        CHECK(cluster.cmq({"certificate", "reissue", "1", "--extend-ca", "--replace"}).status == 2);
        const auto extended = good(cluster.cmq({"certificate", "reissue", "1", "--extend-ca"})).out;
        cluster.trust(extended);
        cluster.check_serves();
        cluster.trust(extended + cluster.eventually({"cluster", "rotate", "start"}));
        cluster.trust(cluster.eventually({"cluster", "rotate", "finish"}));
        cluster.check_serves();
        check_no_certificate_ends(cluster);
    }

    SCENARIO("the metric of the listener's certificate covers its CA") {
        const TemporaryDirectory directory;
        const auto authority = cmq::net::make_authority("old", now() - days{3'640} - 12h).value();
        auto place = cmq::chaos::steady_place();
        place.data = directory.path();
        std::filesystem::create_directory(place.data / "identity");
        directory.write("identity/ca.pem", authority.certificate);
        directory.write("identity/ca_key.pem", authority.key);
        const Nodes nodes(std::vector{place});
        CHECK(days_left(nodes, 0, "listener") == days{9});
        CHECK(days_left(nodes, 0, "ca") == days{9});
    }

    SCENARIO("a node renews its certificate before it ends, at a start and on SIGHUP") {
        Nodes nodes(cmq::chaos::steady_places(2));
        CHECK(days_left(nodes, 0, "node") >= days{813});  // the founder's
        CHECK(days_left(nodes, 0, "listener") >= days{813});

        nodes.stop(1);
        age_certificate(nodes, 1, days{800});
        nodes.start(1);
        nodes.await_in_sync();
        CHECK(days_left(nodes, 1, "node") >= days{813});

        age_certificate(nodes, 1, days{100});
        nodes.hang_up(1);
        await_days_left(nodes, 1, days{713}, days{718});  // long enough: taken as it is
        age_certificate(nodes, 1, days{800});
        nodes.hang_up(1);
        await_days_left(nodes, 1, days{813}, days{818});
        const auto file = read_file(nodes.data(1) / "identity/node.pem");
        CHECK(cmq::net::validity(file)->until > now() + days{813});

        nodes.stop(0);  // connections are made anew
        nodes.start(0);
        nodes.await_in_sync();
    }
}
