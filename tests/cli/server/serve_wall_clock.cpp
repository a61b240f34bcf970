// A broker and its clients on a machine whose wall clock is wrong, and is set right.
#include <doctest/doctest.h>

#include <chrono>
#include <nlohmann/json.hpp>
#include <thread>

#include "base/clock.h"
#include "base/text.h"
#include "tests/chaos/faked_clock.h"
#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/text.h"

using namespace cmq::support;
using namespace std::chrono_literals;
using Json = nlohmann::json;

namespace {

/// Moves the clock, and waits until the broker goes by it.
void move(const cmq::chaos::FakedClock& clock, const Broker& broker, std::chrono::hours from_ours) {
    const auto before = count(broker.log(), "clock_stepped");
    clock.move(from_ours);
    await("the broker to step its clock",
          [&] { return count(broker.log(), "clock_stepped") != before; });
    // The step is logged when it is proposed. Any later change is committed after it.
    good(broker.cmq({"queue", "create", "step-" + std::to_string(before)}));
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a wall clock that is five days ahead for a moment costs no message") {
        const TemporaryDirectory directory;
        const cmq::chaos::FakedClock clock(directory.path() / "clock");
        Broker broker({}, clock.place().environment);
        good(broker.cmq({"queue", "create", "orders"}));
        std::string bodies;
        for (int body = 1; body <= 20; ++body) bodies += std::to_string(body) + '\n';
        good(broker.cmq({"send", "orders", "--lines"}, bodies));
        WHEN("the broker runs") { move(clock, broker, 120h); }
        WHEN("the broker starts") {
            broker.stop();
            clock.move(120h);
            broker.restart();
            CHECK(count(broker.log(), "time_resumed") == 1);
        }
        // What is due in the meantime is done.
        good(broker.cmq({"send", "orders", "21"}));
        move(clock, broker, 0h);
        CHECK(broker.cmq({"receive", "orders", "--drain"}).out == bodies + "21\n");
    }

    SCENARIO("a wall clock that was eight hours ahead at the first start is forgotten") {
        const TemporaryDirectory directory;
        const cmq::chaos::FakedClock clock(directory.path() / "clock");
        clock.move(8h);
        Broker broker({}, clock.place().environment);
        good(broker.cmq({"queue", "create", "orders", "--rewind", "1h"}));
        const auto before = cmq::SystemClock().wall() - 1s;
        good(broker.cmq({"send", "orders", "one"}));
        good(broker.cmq({"receive", "orders"}));
        WHEN("it is set right while the broker runs") { move(clock, broker, 0h); }
        WHEN("it is set right while the broker is off") {
            broker.stop();
            clock.move(0h);
            broker.restart();
        }
        const auto peeked = broker.cmq({"queue", "peek", "orders", "--phase", "all", "-o", "json"});
        good(peeked);
        const auto sent = cmq::parse_rfc3339(
            Json::parse(peeked.out)["messages"][0]["enqueued"].get<std::string>());
        REQUIRE(sent);
        CHECK(*sent >= before);
        CHECK(*sent <= cmq::SystemClock().wall());
        const auto rewound = broker.cmq({"rewind", "orders", "--to", "10m"});
        CHECK_MESSAGE(rewound.out.find("1 message came back") != std::string::npos, rewound.err);
        CHECK(broker.cmq({"receive", "orders"}).out == "one\n");

        good(broker.cmq({"send", "orders", "late", "--delay", "2s"}));
        std::this_thread::sleep_for(3s);  // at half speed, it would come after four
        CHECK(broker.cmq({"receive", "orders"}).out == "late\n");
    }

    SCENARIO("a command whose clock is wrong says so, and goes by that of the broker") {
        const TemporaryDirectory directory;
        const cmq::chaos::FakedClock clock(directory.path() / "clock");
        clock.move(-8h);
        const Broker broker;
        auto options = broker.options();
        for (const auto& [name, value] : clock.place().environment)
            options.environment[name] = value;
        // The broker's Unix socket does not serve this name.
        const auto https = "https://localhost" + broker.https().substr(broker.https().rfind(':'));
        options.environment["CMQ_ENDPOINT"] = https;
        const auto created = run({cmq_binary(), "queue", "create", "orders"}, options);
        CHECK_MESSAGE(created.status == 0, created.err);
        CHECK_MESSAGE(created.err.find("clock of this machine is 8h behind") != std::string::npos,
                      created.err);
        CHECK(broker.log().find("clock_off=-288") != std::string::npos);
        good(broker.cmq({"send", "orders", "later", "--delay", "30m"}));
        const auto exported = run({cmq_binary(), "export", "orders"}, options);
        good(exported);
        CHECK(Json::parse(exported.out)["delay"] <= 1801);

        options.environment["CMQ_ENDPOINT"] = broker.http();  // anybody could name a time there
        const auto refused = run({cmq_binary(), "queue", "list"}, options);
        CHECK(refused.status == 6);
        CHECK(refused.err.find("clock of this machine is 8h behind") != std::string::npos);

        clock.move(24h * 900);
        options.environment["CMQ_ENDPOINT"] = broker.https();
        good(run({cmq_binary(), "queue", "list"}, options));  // The socket needs no certificate.
        options.environment["CMQ_ENDPOINT"] = https;
        const auto late = run({cmq_binary(), "queue", "list"}, options);
        CHECK(late.status == 9);
        CHECK_MESSAGE(late.err.find("it expired on ") != std::string::npos, late.err);
    }

    SCENARIO("a balancer in front of brokers whose clocks differ is refused, not asked for ever") {
        constexpr auto* balancer = R"(
import http.server, ssl, sys, time
from email.utils import formatdate
class Balancer(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    requests = 0
    def do_POST(self):
        Balancer.requests += 1
        self.rfile.read(int(self.headers["Content-Length"]))
        body = b'{"code":4100,"message":"(10030)signature"}'
        self.send_response_only(200)
        self.send_header("Date", formatdate(time.time() + Balancer.requests % 2 * 600, usegmt=True))
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
    def log_message(self, *words):
        pass
server = http.server.HTTPServer(("127.0.0.1", 0), Balancer)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(sys.argv[1], sys.argv[2])
server.socket = context.wrap_socket(server.socket, server_side=True)
print(server.server_port, flush=True)
server.serve_forever()
)";
        const Broker broker;
        const auto identity = broker.data() / "identity";
        Process between(
            {python(), "-c", balancer, identity / "certificate.pem", identity / "key.pem"});
        auto options = broker.options();
        options.environment["CMQ_ENDPOINT"] = "https://127.0.0.1:" + between.read_line();
        const auto refused = run({cmq_binary(), "queue", "list"}, options);
        CHECK_MESSAGE(refused.status == 6, refused.err);
    }
}
