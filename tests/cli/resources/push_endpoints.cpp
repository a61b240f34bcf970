// Pushes to endpoints as people run them: odd responses, other TLS groups, passwords in URLs.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

#include "base/text.h"
#include "net/tls/certificates.h"
#include "tests/support/broker.h"
#include "tests/support/needs.h"
#include "tests/support/raw_server.h"

namespace {

using namespace cmq::support;
using Json = nlohmann::json;
using Words = std::vector<std::string>;

std::string succeed(const Broker& broker, const Words& words, const std::string& input = {}) {
    const auto outcome = broker.cmq(words, input);
    REQUIRE_MESSAGE(outcome.status == 0, outcome.err);
    return outcome.out;
}

std::string body_in(const std::string& request) {
    return request.substr(request.find("\r\n\r\n") + 4);
}

/// Accepts the next push on a connection of its own, and returns the request.
std::string accept_push(RawServer& server) {
    auto connection = server.accept();
    auto request = connection.read_request();
    connection.write("HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n");
    return request;
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a push succeeds with a 2xx status line, whatever follows it") {
        const Broker broker;
        RawServer server;
        succeed(broker, {"topic", "create", "t"});
        succeed(broker, {"subscribe", "t", "s", "--to", server.url(), "--content", "body"});
        const std::string ok = "HTTP/1.1 200 OK\r\n";
        const Words responses{
            ok + "Connection: close\r\nTransfer-Encoding: chunked\r\n\r\n11170\r\n" +
                std::string(70'000, 'x') + "\r\n0\r\n\r\n",
            ok + "Content-Length: 100\r\n\r\nthe rest never comes",
            ok + "Content-Length: many\r\n\r\n", "HTTP/1.0 202 Accepted\nContent-Length: 0\n\n",
            ok};
        for (std::size_t at = 0; at <= responses.size(); ++at)
            succeed(broker, {"publish", "t", std::to_string(at)});
        std::vector<RawConnection> still_open;
        for (std::size_t at = 0; at < responses.size(); ++at) {
            auto& connection = still_open.emplace_back(server.accept());
            REQUIRE(body_in(connection.read_request()) == std::to_string(at));
            connection.write(responses[at]);
        }
        CHECK(body_in(accept_push(server)) == std::to_string(responses.size()));
        CHECK(broker.log().find("push_fails") == std::string::npos);
    }

    SCENARIO("a push reaches a server that exchanges keys only with P-384") {
        const TemporaryDirectory files;
        const auto now =
            std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now());
        const auto authority = cmq::net::make_authority("hooks", now);
        REQUIRE(authority);
        const auto issued = cmq::net::issue_certificate(*authority, {"127.0.0.1"}, now);
        REQUIRE(issued);
        const auto certificate = files.write("chain.pem", issued->certificate).string();
        const auto key = files.write("key.pem", issued->key).string();
        Process hook({python(), "tests/cli/hook.py", certificate, key});
        const auto url = "https://127.0.0.1:" + hook.read_line();
        const Broker broker({}, {{"SSL_CERT_FILE", certificate}});
        succeed(broker, {"topic", "create", "t"});
        succeed(broker, {"subscribe", "t", "s", "--to", url + "/good"});
        CHECK(succeed(broker, {"subscription", "test", "t", "s"}).find("status 200") !=
              std::string::npos);
        // The commands' own client gets through the handshake, too, and finds no broker there.
        const auto listed =
            broker
                .cmq({"queue", "list", "--endpoint", url + "/redirects", "--ca-file", certificate})
                .with_status({1});
        CHECK_MESSAGE(listed.err.find("302") != std::string::npos, listed.err);
    }

    SCENARIO("a password in a URL is refused, and not printed") {
        const Broker broker;
        succeed(broker, {"topic", "create", "t"});
        const auto check = [&](const Words& words, const char* cause) {
            const auto outcome = broker.cmq(words);
            CAPTURE(outcome.err);
            CHECK(outcome.status == 2);
            CHECK(outcome.err.find(cause) != std::string::npos);
            CHECK(outcome.err.find("hunter") == std::string::npos);
        };
        for (const std::string user :
             {"me:hunter2", "me:hunter/2", "me:a@hunter#", "me:hunter,2"}) {
            const auto url = "http://" + user + "@127.0.0.1:9/q";
            for (const std::string kind : {"", "function:", "cmq+"})
                check({"subscribe", "t", "s", "--to", kind + url}, "user name or password");
            check({"queue", "list", "--endpoint", url}, "user name or password");
            check({"subscribe", "t", "s", "--to", "x" + url}, "is not queue:NAME");
        }
        succeed(broker, {"subscribe", "t", "s", "--to", "http://127.0.0.1:9/users/@me?a=b:c@d"});
        CHECK(broker.log().find("hunter") == std::string::npos);
    }

    SCENARIO("a function gets its tags as one string with --content scf") {
        Broker broker;
        RawServer server;
        const auto content = [&] {
            const auto shown = succeed(broker, {"subscription", "show", "t.f", "-o", "json"});
            return Json::parse(shown)["content"];
        };
        const auto next_tags = [&] {
            return Json::parse(body_in(accept_push(server)))["Records"][0]["CMQ"]["msgTag"];
        };
        succeed(broker, {"topic", "create", "t"});
        CHECK(
            broker.cmq({"subscribe", "t", "f", "--to", server.url(), "--content", "scf"}).status ==
            2);
        succeed(broker,
                {"subscribe", "t", "f", "--to", "function:" + server.url(), "--content", "scf"});
        broker.stop();
        broker.restart();
        CHECK(content() == "scf");
        succeed(broker, {"publish", "t", "--tag", "a", "--tag", "b", "x"});
        CHECK(next_tags() == "a,b");
        succeed(broker, {"publish", "t", "x"});
        CHECK(next_tags() == "");
        succeed(broker, {"subscription", "set", "t.f", "--to", server.url()});
        CHECK(content() == "json");
        CHECK(broker.cmq({"subscription", "set", "t.f", "--content", "scf"}).status == 2);
    }

    SCENARIO("every kind of push carries a body that is not UTF-8, and the trace context") {
        const Broker broker, far;
        RawServer bare, json, function;
        const TemporaryDirectory files;
        const auto& access = far.environment();
        const auto key = files.write(
            "key", access.at("CMQ_SECRET_ID") + ':' + read_file(access.at("CMQ_SECRET_KEY_FILE")));
        succeed(far, {"queue", "create", "q"});
        succeed(broker, {"topic", "create", "t"});
        succeed(broker, {"subscribe", "t", "bare", "--to", bare.url(), "--content", "body"});
        succeed(broker, {"subscribe", "t", "json", "--to", json.url()});
        succeed(broker, {"subscribe", "t", "function", "--to", "function:" + function.url()});
        succeed(broker, {"subscribe", "t", "far", "--to", "cmq+" + far.http() + "/q",
                         "--secret-file", key.string()});
        const std::string bytes("\xff\0\xfe", 3), encoded = cmq::base64_encode(bytes);
        const std::string parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
        const Json attributes{{"traceparent", parent}, {"tracestate", "a=1,b=2"}};
        const Json binary{{"body_base64", encoded}, {"attributes", attributes}};
        const Json text{{"body", "text"}, {"attributes", attributes}};
        succeed(broker, {"publish", "t", "--ndjson"}, binary.dump() + '\n' + text.dump() + '\n');

        const Json mark{{"cmq.encoding", "base64"}};
        const auto next_body = [&](RawServer& server, bool is_marked) {
            const auto request = accept_push(server);
            CAPTURE(request);
            const auto has = [&](const std::string& field) {
                return request.find("\r\n" + field + "\r\n") != std::string::npos;
            };
            CHECK(has("traceparent: " + parent));
            CHECK(has("tracestate: a=1,b=2"));
            CHECK(has("x-cmq-attribute-cmq.encoding: base64") == is_marked);
            return body_in(request);
        };
        CHECK(next_body(bare, false) == bytes);
        for (auto message : {Json::parse(next_body(json, true)),
                             Json::parse(next_body(function, true))["Records"][0]["CMQ"]}) {
            CHECK(message["msgBody"] == encoded);
            CHECK(message["msgAttributes"] == mark);
        }
        CHECK_FALSE(Json::parse(next_body(json, false)).contains("msgAttributes"));
        const Words receive{"receive", "q", "--wait", "10m", "-o", "ndjson"};
        const auto first = Json::parse(succeed(far, receive));
        CHECK(first["body_base64"] == encoded);
        CHECK(first["attributes"] == attributes);
        CHECK(Json::parse(succeed(far, receive))["body"] == "text");
    }

    SCENARIO("a subscription counts only waiting bytes against --max-size") {
        const Broker broker;
        const std::string body(50'000, 'x');
        succeed(broker, {"topic", "create", "t"});
        succeed(broker, {"subscribe", "t", "s"});
        std::string lines;
        for (int count = 0; count < 25; ++count) lines += body + '\n';
        succeed(broker, {"publish", "t", "--lines"}, lines);
        succeed(broker, {"receive", "t.s", "--drain"});
        succeed(broker, {"publish", "t", body});
        succeed(broker, {"subscription", "set", "t.s", "--max-size", "1MiB"});
        succeed(broker, {"publish", "t", body});
        const auto shown =
            Json::parse(succeed(broker, {"subscription", "show", "t.s", "-o", "json"}));
        CHECK(shown["waiting"] == 2);
        CHECK(shown["dropped"] == 0);
    }
}
