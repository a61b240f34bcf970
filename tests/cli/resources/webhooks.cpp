// What real web servers ask of a push: signatures, headers, credentials, a content type.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

#include "base/text.h"
#include "tests/support/file_broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/raw_server.h"
#include "tests/support/text.h"

namespace {

using namespace cmq::support;
using Json = nlohmann::json;
using Words = std::vector<std::string>;

/// tests/cli/hook.py, which behaves as the path says.
struct WebServer {
    Process process{{python(), "tests/cli/hook.py"}};
    std::string port = process.read_line();

    std::string url(const std::string& path = "/good") const {
        return "http://127.0.0.1:" + port + path;
    }
    Json next() { return Json::parse(process.read_line()); }
};

/// Asks the library of the Standard Webhooks project. `format` "raw": the secret is not Base64.
Outcome verify(Json request, const std::string& secret, const std::string& format = "base64") {
    request["secret"] = secret;
    request["format"] = format;
    return run({tool("node"), "tests/cli/verify_webhook.mjs"}, {}, request.dump());
}

void check_hides_secrets(const Outcome& outcome) {
    CHECK_MESSAGE(!has(outcome.out + outcome.err, "hunter"), outcome.out, outcome.err);
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("webhooks: the library of Standard Webhooks verifies pushes") {
        need_npm_packages();
        WebServer first, second;
        const TemporaryDirectory files;
        const auto secret =
            "whsec_" + cmq::base64_encode("\xff\xfe 32 bytes, and not all are text");
        good({"topic", "create", "signed"});
        good({"subscribe", "signed", "a", "--to", first.url("/fails-once"), "--secret-file",
              files.write("encoded", secret + '\n')});
        good({"subscribe", "signed", "b", "--to", second.url(), "--content", "body",
              "--secret-file", files.write("plain", "any words\r\n")});
        good({"publish", "signed", R"({"price": "5 €"})"});
        good({"publish", "signed", "2"});

        const auto refused = first.next(), retried = first.next(), later = first.next();
        auto other = second.next();
        good(verify(refused, secret));
        good(verify(retried, secret));
        good(verify(other, "any words", "raw"));
        other["body"] = "{}";
        CHECK(has(verify(other, "any words", "raw").with_status({1}).err, "No matching signature"));

        const auto id = [](const Json& request) { return request.at("headers").at("webhook-id"); };
        CHECK(id(retried) == id(refused));
        CHECK(id(later) != id(refused));
        CHECK(id(other) != id(refused));
        CHECK_FALSE(has(id(refused).get<std::string>(), "."));
        CHECK(retried["headers"]["webhook-timestamp"] != refused["headers"]["webhook-timestamp"]);
        CHECK(refused["headers"]["Content-Type"] == "application/json");
        CHECK(has(good({"subscription", "show", "signed.a", "--reveal"}).out, secret));

        good({"subscription", "test", "signed.a"});
        const auto tested = first.next();
        good(verify(tested, secret));
        good({"subscription", "test", "signed.a"});
        CHECK(id(first.next()) != id(tested));
    }

    SCENARIO("webhooks: both secrets verify pushes for as long as the old one is kept") {
        need_npm_packages();
        Broker own;
        WebServer server;
        const TemporaryDirectory files;
        const auto pushed = [&] {
            good(own.cmq({"publish", "t", "x"}));
            return server.next();
        };
        const auto rotate = [&](const std::string& name, const std::string& secret) {
            return own.cmq({"subscription", "set", name, "--secret-file",
                            files.write(secret, secret), "--keep-old-secret", "1h"});
        };
        const auto expiry = [&] {
            const auto shown = good(own.cmq({"subscription", "show", "t.s", "-o", "json"}));
            check_hides_secrets(shown);
            return Json::parse(shown.out).at("old_secret_expires");
        };
        good(own.cmq({"topic", "create", "t"}));
        good(own.cmq({"subscribe", "t", "s", "--to", server.url(), "--secret-file",
                      files.write("first", "hunter")}));
        good(rotate("t.s", "second"));
        good(rotate("t.s", "second"));  // A repetition must not displace the old secret.
        own.stop();
        own.restart();
        CHECK(expiry().is_string());
        good(own.cmq({"subscription", "test", "t.s"}));
        good(verify(server.next(), "hunter", "raw"));
        const auto during = pushed();
        good(verify(during, "hunter", "raw"));
        good(verify(during, "second", "raw"));

        good(own.cmq({"clock", "advance", "61m"}));
        CHECK(expiry().is_null());
        const auto after = pushed();
        CHECK(has(verify(after, "hunter", "raw").with_status({1}).err, "No matching signature"));
        good(verify(after, "second", "raw"));

        good(rotate("t.s", "third"));
        good(own.cmq({"subscription", "set", "t.s", "--keep-old-secret", "0s"}));
        CHECK(expiry().is_null());
        CHECK(has(
            own.cmq({"subscription", "set", "t.s", "--keep-old-secret", "1h"}).with_status({2}).err,
            "no old secret"));
        good(own.cmq({"subscribe", "t", "f", "--to", "function:" + server.url()}));
        CHECK(has(rotate("t.f", "fourth").with_status({2}).err, "only for a webhook"));
    }

    SCENARIO(
        "webhooks: headers and credentials reach the server after a restart, and nobody else") {
        Broker own;
        WebServer server;
        const TemporaryDirectory files;
        good(own.cmq({"topic", "create", "t"}));
        good(own.cmq({"subscribe", "t", "s", "--to", server.url(), "--header-file", "/dev/stdin",
                      "--basic-auth-file", files.write("auth", "me:hunter:2\n"), "--content-type",
                      "application/json; charset=utf-8"},
                     "\xef\xbb\xbfX-Api-Key:  hunter3 \r\n\r\nuser-agent: hunter/4\r\n"));
        own.stop();
        own.restart();
        good(own.cmq({"publish", "t", "x"}));
        const auto headers = server.next()["headers"];
        const auto encoded = cmq::base64_encode("me:hunter:2");
        CHECK(headers.at("X-Api-Key") == "hunter3");
        CHECK(headers.at("user-agent") == "hunter/4");
        CHECK_FALSE(headers.contains("User-Agent"));
        CHECK_FALSE(headers.contains("webhook-signature"));
        CHECK(headers.at("Authorization") == "Basic " + encoded);
        CHECK(headers.at("Content-Type") == "application/json; charset=utf-8");

        const auto shown = good(own.cmq({"subscription", "show", "t.s", "-o", "json"}));
        check_hides_secrets(shown);
        CHECK(Json::parse(shown.out)["headers"] == Json::array({"X-Api-Key", "user-agent"}));
        CHECK(Json::parse(shown.out)["basic_auth"] == true);
        const auto exported = good(own.cmq({"apply", "--export"}));
        check_hides_secrets(exported);
        CHECK(has(exported.out, "application/json; charset=utf-8"));
        for (const std::string key : {"header_file", "basic_auth_file"}) {
            CHECK_MESSAGE(has(exported.err, "an export leaves out; set " + key), exported.err);
            CHECK_MESSAGE(has(exported.out, "an export leaves out; set " + key), exported.out);
        }
        CHECK_FALSE(has(exported.err, "secret_file"));
        good(own.cmq({"apply", "--diff", files.write("all.yaml", exported.out)}));
        good(own.cmq(
            {"subscription", "set", "t.s", "--secret-file", files.write("key", "hunter5")}));
        const auto with_secret = good(own.cmq({"apply", "--export"}));
        check_hides_secrets(with_secret);
        CHECK(has(with_secret.out,
                  "      # subscription \"t.s\" has a secret, which an export leaves out; add "
                  "secret_file\n"));

        RawServer echo;
        good(own.cmq({"subscription", "set", "t.s", "--to", echo.url(), "--header-file",
                      files.write("headers", "X-Api-Key: hunter3\nuser-agent: hunter/4\n"),
                      "--basic-auth-file", files.path() / "auth"}));
        const auto test = own.start_cmq({"subscription", "test", "t.s"});
        auto connection = echo.accept();
        const auto request = connection.read_request();
        connection.write(plain_answer(request.substr(request.find("X-Api-Key"))));
        const auto tested = good(test->finish());
        check_hides_secrets(tested);
        CHECK(has(tested.out, "X-Api-Key: ***\nuser-agent: ***\nAuthorization: ***\n"));
        CHECK_FALSE(has(tested.out + own.log(), encoded));
        CHECK_FALSE(has(own.log(), "hunter"));
    }

    SCENARIO("webhooks: a function takes the same settings, and each can be removed") {
        WebServer server;
        const TemporaryDirectory files;
        const auto file = files.write("headers", "Authorization: Bearer t\n");
        const auto to = "function:" + server.url();
        const auto next_headers = [&] {
            good({"subscription", "test", "removed.f"});
            return server.next()["headers"];
        };
        good({"topic", "create", "removed"});
        good({"subscribe", "removed", "f", "--to", to, "--header-file", file, "--content-type",
              "a/b"});
        CHECK(next_headers().at("Authorization") == "Bearer t");
        good({"subscription", "set", "removed.f", "--header-file", "", "--content-type", ""});
        const auto headers = next_headers();
        CHECK_FALSE(headers.contains("Authorization"));
        CHECK(headers.at("Content-Type") == "application/json");

        good({"queue", "create", "removed"});
        good({"subscription", "set", "removed.f", "--header-file", file});
        good({"subscription", "set", "removed.f", "--to", "queue:removed"});
        good({"subscription", "set", "removed.f", "--to", to});
        CHECK_FALSE(next_headers().contains("Authorization"));
    }

    SCENARIO("webhooks: bad settings are refused with their cause, and without their value") {
        const WebServer server;
        const TemporaryDirectory files;
        good({"topic", "create", "bad"});
        const auto refuses = [&](const Words& options, const char* cause) {
            Words words{"subscribe", "bad", "s", "--to", server.url()};
            words.insert(words.end(), options.begin(), options.end());
            const auto outcome = broker().cmq(words);
            CHECK_MESSAGE(outcome.status == 2, cause);
            CHECK_MESSAGE(has(outcome.err, cause), outcome.err);
            check_hides_secrets(outcome);
        };
        const auto headers = [&](const std::string& text) {
            return Words{"--header-file", files.write("headers", text)};
        };
        refuses(headers("A: b\nhunter2\n"), "line 2 does not have the form Name: value");
        refuses(headers("A: hunter\rB: c"), "not printable ASCII");
        refuses(headers("HOST: hunter"), "HOST, which is reserved");
        refuses(headers("A: " + std::string(8'190, 'x')), "the limit is 8192");
        refuses(headers("\n"), "is empty");
        refuses({"--basic-auth-file", "me:hunter2"}, "a path is expected");
        refuses({"--basic-auth-file", files.write("auth", "hunter2")}, "USER:PASSWORD");
        refuses({"--basic-auth-file", files.write("auth", "a:b\nhunter2")}, "one line");
        refuses({"--content-type", "a/b;\r\nX: y"}, "a media type");
        refuses({"--secret-file", files.write("secret", "whsec_hunter!")}, "Base64");
        const auto pulled =
            broker().cmq({"subscribe", "bad", "s", "--content-type", "a/b"}).with_status({2});
        CHECK_MESSAGE(has(pulled.err, "only a webhook or a function"), pulled.err);
        CHECK(broker().cmq({"subscription", "show", "bad.s"}).status == 3);
    }

    SCENARIO("webhooks: apply and subscribe notice when only a secret value differs") {
        WebServer server;
        const TemporaryDirectory files;
        const auto headers = files.write("headers", "X-Key: hunter1\n").string();
        const auto auth = files.write("auth", "me:hunter1\n").string();
        const auto seed = files.write("seed.yaml", "topics: {seeded: {subscriptions: {s: {to: '" +
                                                       server.url() + "', header_file: " + headers +
                                                       ", basic_auth_file: " + auth + "}}}}");
        const Words subscribe{"subscribe",  "seeded",        "s",    "--to",
                              server.url(), "--header-file", headers};
        check_hides_secrets(good({"apply", seed}));
        good({"apply", seed, "--diff"});
        CHECK(good(subscribe).out == "unchanged seeded.s\n");

        files.write("headers", "X-Key: hunter2\n");
        CHECK(broker().cmq(subscribe).status == 7);
        const auto compared = broker().cmq({"apply", seed, "--diff"});
        CHECK(compared.status == 11);
        CHECK(has(compared.out, "header_file"));
        CHECK_FALSE(has(compared.out, "basic_auth_file"));
        check_hides_secrets(compared);

        files.write("auth", "me:hunter2\n");
        const auto applied = good({"apply", seed});
        CHECK(has(applied.out, "basic_auth_file"));
        check_hides_secrets(applied);
        good({"publish", "seeded", "x"});
        const auto sent = server.next()["headers"];
        CHECK(sent.at("X-Key") == "hunter2");
        CHECK(sent.at("Authorization") == "Basic " + cmq::base64_encode("me:hunter2"));

        files.write("headers", "Authorization: hunter3\n");
        const auto clashing = files.write(
            "clash.yaml",
            "queues: {never: {}}\ntopics: {seeded: {subscriptions: {s: {header_file: " + headers +
                "}}}}");
        const auto refused = broker().cmq({"apply", clashing}).with_status({2});
        CHECK_MESSAGE(has(refused.err, "also has an Authorization header"), refused.err);
        CHECK(refused.out.empty());
    }
}
