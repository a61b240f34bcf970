// Commands whose endpoint speaks CMQ's TCP protocol: the same results and exit statuses.
#include <doctest/doctest.h>
#include <signal.h>

#include <nlohmann/json.hpp>

#include "net/serve/server.h"
#include "protocol/tcp.h"
#include "tests/support/broker.h"
#include "tests/support/needs.h"
#include "tests/support/raw_server.h"
#include "tests/support/temporary.h"

using namespace cmq::support;
using namespace std::string_literals;
using Words = std::vector<std::string>;
using Json = nlohmann::json;

namespace {

/// Its commands go to the TCP port.
class TcpBroker : public Command {
public:
    TcpBroker() {
        REQUIRE(broker.cmq({"queue", "create", "q"}).status == 0);
        options() = broker.options();
        environment()["CMQ_ENDPOINT"] = endpoint();
    }

    std::string endpoint(const std::string& scheme = "tcp") const {
        const auto ports = Json::parse(read_file(broker.directory() / "ports.json"));
        return scheme + "://127.0.0.1:" + std::to_string(ports.at(scheme).get<int>());
    }

    Broker broker;
};

/// Accepts every key, and then answers each action with `json`, or ends the connection.
class Stranger : public Command {
public:
    explicit Stranger(const std::optional<std::string>& json) {
        namespace tcp = cmq::protocol::tcp;
        cmq::net::Server::Options options;
        options.speaks = cmq::net::Speaks::packets;
        const auto handle = [json](const cmq::net::Request& request,
                                   const cmq::net::Responder& answer) {
            const auto packet = tcp::read(request.body).value();
            const bool greets = packet.command == tcp::command::authenticate;
            if (!greets && !json) return answer.cut();
            cmq::net::Response response;
            response.body = greets ? tcp::encode_done(packet)
                                   : tcp::encode_answer(packet, *json, cmq::broker::latest_format);
            response.known = true;
            answer.send(std::move(response));
        };
        server_ = *cmq::net::Server::open(loops_, std::move(options), handle);
        Command::options() = options_of("tcp://127.0.0.1:" + std::to_string(server_->port()));
    }

    static ProcessOptions options_of(const std::string& endpoint) {
        return {.environment = {{"CMQ_ENDPOINT", endpoint},
                                {"CMQ_SECRET_ID", "id"},
                                {"CMQ_SECRET_KEY", "key"}}};
    }

private:
    cmq::net::Loops loops_{1};
    std::unique_ptr<cmq::net::Server> server_;
};

/// Speaks HTTPS with the certificate of `other`, offers `alt_svc`, and counts what it is sent.
class Offering {
public:
    Offering(std::string alt_svc, const Broker& other) {
        const auto identity = other.data() / "identity";
        cmq::net::Server::Options options;
        options.tls =
            cmq::net::Tls::load(identity / "certificate.pem", identity / "key.pem").value();
        const auto handle = [this](const cmq::net::Request& request,
                                   const cmq::net::Responder& answer) {
            Json reply{{"code", 0}, {"message", ""}, {"msgId", "1"}, {"msgList", Json::array()}};
            const auto& form = request.body;
            for (auto at = form.find("msgBody"); at != form.npos; at = form.find("msgBody", at + 1))
                reply["msgList"].push_back({{"msgId", std::to_string(++messages_)}});
            answer.send({200, "application/json", reply.dump()});
        };
        server_ = *cmq::net::Server::open(loops_, std::move(options), handle);
        server_->advertise(std::move(alt_svc));
    }
    std::string url() const { return "https://127.0.0.1:" + std::to_string(server_->port()); }
    int messages() const { return messages_; }

private:
    std::atomic<int> messages_ = 0;
    cmq::net::Loops loops_{1};
    std::unique_ptr<cmq::net::Server> server_;
};

const std::vector<Words> changes{
    {"send", "q", "x"},    {"receive", "q", "--wait", "0s"},    {"delete", "q", "1"},
    {"publish", "t", "x"}, {"transaction", "commit", "q", "1"}, {"queue", "create", "q"}};

std::string lines(int count) {
    std::string text;
    for (int line = 0; line < count; ++line) text += "line " + std::to_string(line) + '\n';
    return text;
}

/// How many bytes a listener of the broker has received.
std::uint64_t bytes_in(const Broker& broker, const std::string& listener) {
    const auto page = run({tool("curl"), "-s", broker.http() + "/metrics"}, {}).out;
    const auto name = "\ncmq_" + listener + "_bytes_in_total ";
    REQUIRE(page.find(name) != page.npos);
    return std::stoull(page.substr(page.find(name) + name.size()));
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("over TCP messages come and go as over HTTP, with all that belongs to them") {
        const TcpBroker tcp;
        CHECK(tcp.cmq({"queue", "create", "other"}).status == 0);
        CHECK(tcp.cmq({"send", "q", "hello", "--attribute", "a=b", "--dedup-id", "1"}).status == 0);
        CHECK(tcp.cmq({"send", "q", "hello", "--attribute", "a=b", "--dedup-id", "1"}).status == 0);
        const auto one = tcp.cmq({"receive", "q", "--no-ack", "-o", "json"});
        REQUIRE_MESSAGE(one.status == 0, one.err);
        const auto message = Json::parse(one.out)["messages"][0];
        CHECK(message["body"] == "hello");
        CHECK(message["attributes"]["a"] == "b");
        const auto handle = message["handle"].get<std::string>();
        CHECK(tcp.broker.cmq({"delete", "q", handle}).status == 0);  // over HTTPS
        CHECK(tcp.cmq({"receive", "q", "--wait", "100ms"}).status == 4);

        REQUIRE(tcp.cmq({"send", "q", "--lines"}, lines(1000)).status == 0);
        const auto all = tcp.cmq({"receive", "q", "--drain"});
        CHECK(all.status == 0);
        CHECK(all.out == lines(1000));
    }

    TEST_CASE("over TCP a command learns the format in force") {
        const TcpBroker tcp;
        REQUIRE(tcp.cmq({"topic", "create", "events"}).status == 0);
        CHECK(tcp.cmq({"subscribe", "events", "all", "--max-messages", "none"}).status == 0);
        CHECK(tcp.cmq({"queue", "set", "q", "--retention", "1h"}).status == 0);
    }

    TEST_CASE("streams of messages move from HTTPS to TCP with TLS, never to the plain port") {
        const TcpBroker tcp;
        const auto many = lines(5'000);
        const auto stream = [&](const std::string& endpoint) {
            auto options = tcp.broker.options();
            options.environment["CMQ_ENDPOINT"] = endpoint;
            REQUIRE(run({cmq_binary(), "send", "q", "--lines"}, options, many).status == 0);
            CHECK(run({cmq_binary(), "receive", "q", "--drain"}, options).out == many);
        };
        stream(tcp.broker.https());
        stream(tcp.broker.http());
        CHECK(bytes_in(tcp.broker, "tcps") > many.size());
        CHECK(bytes_in(tcp.broker, "tcp") == 0);
    }

    TEST_CASE("a client that speaks TLS to the plain TCP port is told what to write instead") {
        const TcpBroker tcp;
        const auto wrong = tcp.endpoint("tcp").replace(0, 3, "tcps");
        const auto sent =
            tcp.broker.cmq({"send", "q", "hello", "--endpoint", wrong}).with_status({9});
        CHECK_MESSAGE(sent.err.find("write tcp://") != std::string::npos, sent.err);
    }

    TEST_CASE("a client that speaks HTTP to a TCP port is told what to write instead") {
        const TcpBroker tcp;
        const auto plain = tcp.endpoint("tcp").replace(0, 3, "http");
        const auto secure = tcp.endpoint("tcps").replace(0, 3, "http");
        for (const auto& wrong : {plain, secure})
            for (auto words : std::vector<Words>{{"delete", "q", "1"}, {"health"}, {"doctor"}}) {
                words.insert(words.end(), {"--endpoint", wrong});
                const auto outcome = tcp.cmq(words).with_status({1, 9, 12});
                const auto said = outcome.out + outcome.err;
                CHECK_MESSAGE(said.find("write tcp://") != said.npos, said);
                CHECK_MESSAGE(said.find("cmq serve") == said.npos, said);
                CHECK_MESSAGE(said.find("tls-failed") == said.npos, said);
            }
        const auto without_tls = tcp.endpoint("tcp").replace(0, 3, "https");
        const auto said =
            tcp.cmq({"queue", "list", "--endpoint", without_tls}).with_status({9}).err;
        CHECK_MESSAGE(said.find("does it speak HTTPS?") != said.npos, said);
        CHECK_MESSAGE(said.find("to start") == said.npos, said);
    }

    TEST_CASE("health and doctor say when a port speaks HTTPS") {
        const Broker broker;
        const auto wrong = std::string(broker.https()).replace(0, 5, "http");
        for (const std::string command : {"health", "doctor"}) {
            const auto outcome = broker.cmq({command, "--endpoint", wrong}).with_status({1, 9});
            const auto said = outcome.out + outcome.err;
            CHECK_MESSAGE(said.find("use https://") != said.npos, said);
            CHECK_MESSAGE(said.find("cmq serve") == said.npos, said);
        }
    }

    TEST_CASE("a failure of TLS is not blamed on a broker that is not running") {
        const TcpBroker tcp;
        const Broker other;
        for (const auto& endpoint : {tcp.endpoint("tcps"), tcp.endpoint("tcp").insert(3, "s")}) {
            const auto said =
                other.cmq({"queue", "list", "--endpoint", endpoint}).with_status({9}).err;
            CHECK_MESSAGE(said.find("TLS") != said.npos, said);
            CHECK_MESSAGE(said.find("not running") == said.npos, said);
        }
    }

    TEST_CASE("errors name the setting for a closed TCP port, and all four schemes") {
        const Broker broker;
        const auto error_of = [&](const std::string& endpoint) {
            return broker.cmq({"queue", "list", "--endpoint", endpoint}).with_status({2, 9}).err;
        };
        CHECK(error_of("tcp://127.0.0.1:1").find("not set tcp_port") != std::string::npos);
        CHECK(error_of("tcps://127.0.0.1:1").find("not set tcps_port") != std::string::npos);
        CHECK(error_of("127.0.0.1:1").find("http, https, tcp or tcps") != std::string::npos);
    }

    TEST_CASE("TCP is not offered to a client that comes through another port") {
        const Broker broker;
        const auto head_for = [&](const std::string& host) {
            const auto page = broker.https() + "/healthz";
            return run({tool("curl"), "-sik", "-H", "Host: " + host, page}, {}).out;
        };
        const auto own = broker.https().substr(std::string_view("https://").size());
        CHECK(head_for(own).find("Alt-Svc: cmq=") != std::string::npos);
        CHECK(head_for("127.0.0.1:443").find("Alt-Svc") == std::string::npos);
        CHECK(head_for("proxy").find("Alt-Svc") == std::string::npos);
    }

    TEST_CASE("streams stay with HTTPS if the offered port is closed, silent, or another's") {
        const TcpBroker other;  // with the same certificate and key
        const RawServer silent;
        const auto port_of = [](const std::string& url) { return url.substr(url.rfind(':')); };
        for (const auto& port : {":1"s, port_of(silent.url()), port_of(other.endpoint("tcps"))}) {
            CAPTURE(port);
            const Offering broker("cmq=\"" + port + "\"; cluster=0123abcd", other.broker);
            auto options = other.broker.options();
            options.environment["CMQ_ENDPOINT"] = broker.url();
            const auto sent = run({cmq_binary(), "send", "q", "--lines"}, options, lines(100));
            CHECK_MESSAGE(sent.status == 0, sent.err);
            CHECK(broker.messages() == 100);
        }
        CHECK(other.cmq({"receive", "q", "--wait", "0s"}).status == 4);
    }

    TEST_CASE("a stream keeps its order where large messages do not fit into one answer") {
        const TcpBroker tcp;
        REQUIRE(tcp.cmq({"queue", "set", "q", "--max-message-size", "1MiB"}).status == 0);
        auto all = lines(300);
        for (char letter = 'a'; letter < 'm'; ++letter) all += std::string(600'000, letter) + '\n';
        all += lines(300);
        REQUIRE(tcp.broker.cmq({"send", "q", "--lines"}, all).status == 0);
        CHECK((tcp.broker.cmq({"receive", "q", "--drain"}).out == all));
    }

    TEST_CASE("over TCP the largest bodies come and go, also when each character is escaped") {
        const TcpBroker broker;
        REQUIRE(broker.cmq({"queue", "set", "q", "--max-message-size", "1MiB"}).status == 0);
        const std::string body(1 << 20, '&');
        const auto sent = broker.cmq({"send", "q"}, body);
        CHECK_MESSAGE(sent.status == 0, sent.err);
        CHECK(broker.cmq({"receive", "q", "-o", "raw"}).out == body);
    }

    TEST_CASE("undecided transactions are counted, and a queue that has only those says so") {
        const TcpBroker tcp;
        const auto undecided = [&] {
            return Json::parse(tcp.cmq({"queue", "show", "q", "-o", "json"}).out).at("undecided");
        };
        CHECK(undecided() == 0);
        const auto sent = tcp.cmq({"send", "q", "--transaction", "--lines"}, "a\nb\nc\n");
        REQUIRE_MESSAGE(sent.status == 0, sent.err);
        CHECK(undecided() == 3);
        const auto first = sent.out.substr(0, sent.out.find('\n'));
        CHECK(tcp.cmq({"transaction", "rollback", "q", first}).status == 0);
        const auto peeked = tcp.cmq({"queue", "peek", "q"});
        CHECK(peeked.status == 4);
        CHECK(peeked.err ==
              "cmq: \"q\" is empty except for 2 undecided transactions: cmq transaction list q\n");
        CHECK(tcp.cmq({"queue", "purge", "q", "--yes"}).status == 0);
        CHECK(undecided() == 0);
        CHECK(tcp.cmq({"queue", "peek", "q"}).with_status({4}).err == "cmq: \"q\" is empty\n");
    }

    TEST_CASE("cancel says how to take back an undecided transaction") {
        const TcpBroker tcp;
        const auto sent = tcp.cmq({"send", "q", "order", "--transaction"});
        const auto id = sent.out.substr(0, sent.out.find('\n'));
        const auto refused = tcp.cmq({"cancel", "q", id});
        CHECK(refused.status == 7);
        CHECK_MESSAGE(refused.err.find("not committed yet") != std::string::npos, refused.err);
        CHECK_MESSAGE(refused.err.ends_with("cmq transaction rollback q " + id + '\n'),
                      refused.err);
        CHECK(tcp.cmq({"transaction", "rollback", "q", id}).status == 0);
        CHECK(tcp.cmq({"cancel", "q", id}).with_status({7}).err.ends_with("(11070)\n"));
    }

    TEST_CASE("a FIFO queue says why it refuses a transaction") {
        const TcpBroker tcp;
        REQUIRE(tcp.cmq({"queue", "create", "f", "--fifo"}).status == 0);
        const auto sent =
            tcp.cmq({"send", "f", "x", "--group", "g", "--transaction"}).with_status({7});
        CHECK_MESSAGE(sent.err.find("A FIFO queue does not support") != std::string::npos,
                      sent.err);
    }

    TEST_CASE("over TCP a transaction ends, and a topic has its subscribers") {
        const TcpBroker tcp;
        const auto sent = tcp.cmq({"send", "q", "order", "--transaction"});
        REQUIRE_MESSAGE(sent.status == 0, sent.err);
        const auto id = sent.out.substr(0, sent.out.find('\n'));
        CHECK(tcp.cmq({"receive", "q", "--wait", "0s"}).status == 4);
        CHECK(tcp.cmq({"transaction", "commit", "q", id}).status == 0);
        const auto again = tcp.cmq({"transaction", "rollback", "q", id}).with_status({3});
        CHECK_MESSAGE(again.err.find("handled already") != std::string::npos, again.err);
        CHECK(tcp.cmq({"transaction", "commit", "q", "abc", "def"}).status == 2);
        const auto twice = tcp.cmq({"send", "q", "order", "--transaction"});
        const auto its_id = twice.out.substr(0, twice.out.size() - 1);
        CHECK(tcp.cmq({"transaction", "rollback", "q", its_id, its_id}).out ==
              "rolled back 1 message\n");
        const std::vector<std::string> named{"send",          "q",          "order",
                                             "--transaction", "--dedup-id", "order-1"};
        auto withdrawn = tcp.cmq(named).out;
        withdrawn.pop_back();
        CHECK(tcp.cmq(named).out == withdrawn + '\n');
        CHECK(tcp.cmq({"transaction", "rollback", "q", withdrawn}).status == 0);
        auto repeated = tcp.cmq(named).out;
        repeated.pop_back();
        CHECK(tcp.cmq({"transaction", "commit", "q", repeated}).status == 0);
        CHECK(tcp.cmq({"receive", "q"}).out == "order\n");
        CHECK(tcp.cmq(named).out == repeated + '\n');  // it was committed
        const auto both =
            tcp.cmq({"send", "q", "x", "--transaction", "--delay", "1s"}).with_status({2});
        CHECK_MESSAGE(both.err.find("give --delay or --transaction") != std::string::npos,
                      both.err);
        CHECK(tcp.cmq({"receive", "q"}).out == "order\n");
        REQUIRE(tcp.cmq({"topic", "create", "news"}).status == 0);
        REQUIRE(tcp.cmq({"subscribe", "news", "s", "--to", "queue:q"}).status == 0);
        CHECK(tcp.cmq({"publish", "news", "goal"}).status == 0);
        CHECK(tcp.cmq({"receive", "q", "--wait", "5s"}).out == "goal\n");
    }

    TEST_CASE("over TCP errors have the exit statuses that they have over HTTP") {
        TcpBroker tcp;
        const auto missing = tcp.cmq({"send", "nowhere", "x"});
        CHECK(missing.status == 3);
        CHECK(missing.err.find("(10100)") != std::string::npos);
        REQUIRE(tcp.cmq({"queue", "set", "q", "--max-message-size", "64KiB"}).status == 0);
        CHECK(tcp.cmq({"send", "q", "-"}, std::string(70'000, 'x')).status == 2);
        CHECK(tcp.cmq({"send", "q", "-"}, std::string(5'000'000, 'x')).status == 2);

        auto options = tcp.options();
        options.environment["CMQ_SECRET_KEY"] = "wrong";
        options.environment.erase("CMQ_SECRET_KEY_FILE");
        const auto stranger = run({cmq_binary(), "send", "q", "x"}, options);
        CHECK_MESSAGE(stranger.status == 6, stranger.err);

        const auto health = tcp.cmq({"health"});
        CHECK(health.status == 2);
        CHECK(health.err.find("https://") != std::string::npos);
        auto both = tcp.options();
        both.environment["CMQ_ENDPOINT"] += ',' + tcp.broker.https();
        CHECK(run({cmq_binary(), "health"}, both).status == 0);

        const auto before = tcp.options();
        tcp.broker.stop();
        CHECK(run({cmq_binary(), "send", "q", "x"}, before).status == 9);
        tcp.broker.restart();
    }

    TEST_CASE("over TCP a consumer outlives a restart, and a signal ends it") {
        TcpBroker tcp;
        Process receiving({cmq_binary(), "receive", "q", "--follow"}, tcp.options());
        REQUIRE(tcp.cmq({"send", "q", "before"}).status == 0);
        CHECK(receiving.read_line() == "before");
        tcp.broker.kill();
        tcp.broker.restart();
        REQUIRE(tcp.cmq({"send", "q", "after"}).status == 0);
        CHECK(receiving.read_line() == "after");
        receiving.signal(SIGTERM);
        CHECK(receiving.finish().status == 130);
    }

    TEST_CASE("a broker that goes away while it has a request may have done it") {
        const Stranger broker({});
        CHECK(broker.cmq({"queue", "purge", "q", "--yes"}).status == 12);
    }

    TEST_CASE("a broker whose answer cannot be read may have done it") {
        const Stranger broker("{}");
        for (const auto& words : changes) {
            CAPTURE(words.front());
            const auto outcome = broker.cmq(words);
            CHECK(outcome.status == 12);
            CHECK_MESSAGE(outcome.err.find("it may have been done") != std::string::npos,
                          outcome.err);
        }
        const Stranger other(R"({"code":0,"message":"","msgId":7})");
        CHECK(other.cmq({"send", "q", "x"}).status == 12);
    }

    TEST_CASE("what does not speak the protocol gets no request") {
        const Broker broker;
        for (const auto& words : changes) {
            CAPTURE(words.front());
            for (const auto& url : {broker.https(), broker.http()}) {
                const auto port = url.substr(url.rfind(':'));
                const auto outcome =
                    Command(Stranger::options_of("tcp://127.0.0.1" + port)).cmq(words);
                CHECK(outcome.status == 9);
                CHECK_MESSAGE(outcome.err.find("check that this is the broker's TCP port") !=
                                  std::string::npos,
                              outcome.err);
                CHECK(outcome.err.find("not running") == std::string::npos);
            }
        }
    }

    TEST_CASE("doctor tries each of several endpoints, those for TCP included") {
        const TcpBroker tcp;
        const auto beside = [&](const std::string& endpoint) {
            return tcp
                .cmq({"doctor", "-o", "table", "--endpoint", tcp.broker.https() + ',' + endpoint})
                .with_status({0, 1})
                .out;
        };
        CHECK(beside(tcp.endpoint()) == "nothing is wrong\n");
        CHECK(beside(tcp.endpoint("tcps")) == "nothing is wrong\n");
        for (const auto& bad : {"tcp://127.0.0.1:1"s, tcp.endpoint().replace(0, 3, "http")}) {
            const auto said = beside(bad);
            CHECK_MESSAGE(said.find(bad) != said.npos, said);
            CHECK_MESSAGE(said.find("is that node down?") != said.npos, said);
        }
    }

    TEST_CASE("doctor says what a bad endpoint in a list means for commands") {
        const TcpBroker tcp;
        const Broker other;
        const auto says = [&](Words words, const std::string& text) {
            words.insert(words.begin(), {"doctor", "--endpoint"});
            const auto said = tcp.cmq(words).with_status({1}).out;
            CHECK_MESSAGE(said.find(text) != said.npos, said);
        };
        const auto good = tcp.broker.http() + ',';
        says({"http://127.0.0.1:1," + tcp.endpoint()}, "commands use the other endpoints");
        says({"http://127.0.0.1:1,tcp://127.0.0.1:1"}, "does a broker run there?");
        says({good + tcp.endpoint("https").erase(4, 1)}, "commands that try this endpoint fail");
        for (const auto& file : {"missing"s, other.environment().at("CMQ_CA_FILE")})
            says({good + tcp.endpoint("tcps"), "--ca-file", file}, "tls-failed");
    }

    TEST_CASE("chaos works over TCP") {
        const TcpBroker tcp;
        for (const auto* scheme : {"tcp", "tcps"}) {
            const auto told = tcp.cmq({"chaos", "--clear", "--endpoint", tcp.endpoint(scheme)});
            CHECK_MESSAGE(told.status == 0, told.err);
        }
    }

    TEST_CASE("commands that need HTTP do not offer TCP in their help or man page") {
        const auto offers_tcp = [](const std::string& command) {
            return read_file("man/man1/cmq-" + command + ".1").find("tcp") != std::string::npos;
        };
        const TcpBroker tcp;
        for (const std::string command : {"health", "doctor", "events"}) {
            CAPTURE(command);
            const auto refused = tcp.cmq({command}).with_status({1, 2});
            CHECK((refused.out + refused.err).find("does not speak HTTP") != std::string::npos);
            CHECK(tcp.cmq({command, "--help"}).out.find("tcp") == std::string::npos);
            CHECK_FALSE(offers_tcp(command));
        }
        CHECK(offers_tcp("send"));
        CHECK(tcp.cmq({"help", "connection"}).out.find("tcp") != std::string::npos);
    }

    TEST_CASE("bench loads the port that the broker names") {
        const TcpBroker tcp;
        for (const auto& options : {tcp.broker.options(), tcp.options()}) {
            const auto outcome =
                run({cmq_binary(), "bench", "--tcp", "--count", "500", "--senders", "2",
                     "--receivers", "2", "--window", "4", "--batch", "4", "--verify", "-o", "json"},
                    options);
            REQUIRE_MESSAGE(outcome.status == 0, outcome.err);
            const auto report = Json::parse(outcome.out);
            CHECK(report["sent"] == 500);
            CHECK(report["deleted"] == 500);
            CHECK(report["verify"]["good"] == true);
        }
    }
}
