// What OpenSSL's configuration or the system refuses is an error, never a crash.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <sstream>

#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/sanitized.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

using Words = std::vector<std::string>;

constexpr auto short_secret_refused =
    "OpenSSL refuses the secret for HMAC-SHA256 (invalid key length)";

/// A broker that begins with OpenSSL's default configuration.
struct ConfiguredOpenssl {
    TemporaryDirectory files;
    std::string weak = files.write("weak", "mysecret");
    std::string strong = files.write("strong", "fourteen bytes");
    Broker own{{}, environment()};

    Broker::Environment environment() const {
        auto all =
            preloading("tests/support/strict_openssl_preload.c", files.path() / "preload.so");
        all["OPENSSL_CONF"] = files.write("openssl.cnf", "");
        return all;
    }
    void configure(const std::string& settings) const {
        files.write("openssl.cnf", "openssl_conf = all\n[on]\nactivate = 1\n[all]\n" + settings);
    }
    void restart_strict() {
        own.stop();
        configure("providers = list\n[list]\ndefault = on\nnull = on\n");
        own.restart();
    }
    void await_failure(const std::string& subscription, const std::string& text) const {
        const auto shown = [&] { return own.cmq({"subscription", "show", subscription}).out; };
        await(text, [&] { return has(shown(), text); }, {.seen = shown});
    }
};

void check_fails_with(const Outcome& outcome, const std::string& text) {
    CAPTURE(outcome.err);
    CHECK(outcome.status != 0);
    CHECK(outcome.status < 128);
    CHECK(has(outcome.err, text));
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("library refusals: a subscription keeps its messages until its secret can sign") {
        ConfiguredOpenssl site;
        const auto& own = site.own;
        Process server({python(), "tests/cli/hook.py"});
        const auto url = "http://127.0.0.1:" + server.read_line() + "/good";
        good(own.cmq({"topic", "create", "t"}));
        good(own.cmq({"queue", "create", "dead"}));
        good(own.cmq({"subscribe", "t", "web", "--to", url, "--secret-file", site.weak, "--content",
                      "body", "--max-receives", "1", "--dead-letter", "dead"}));
        good(own.cmq(
            {"subscribe", "t", "f", "--to", "function:" + url, "--secret-file", site.weak}));
        good(own.cmq({"subscribe", "t", "far", "--to", "cmq+" + url, "--secret-file",
                      site.files.write("far", "AKIDsomebody:mysecret")}));
        site.restart_strict();
        for (const auto* body : {"1", "2"}) good(own.cmq({"publish", "t", body}));
        for (const auto* name : {"t.web", "t.f", "t.far"}) {
            site.await_failure(name, short_secret_refused);
            check_fails_with(own.cmq({"subscription", "test", name}), short_secret_refused);
        }
        CHECK(count(own.log(), "push_fails") == 3);
        check_fails_with(
            own.cmq({"subscribe", "t", "new", "--to", url, "--secret-file", site.weak}),
            short_secret_refused);

        good(own.cmq({"subscription", "set", "t.web", "--secret-file", site.strong,
                      "--keep-old-secret", "1h"}));
        site.await_failure("t.web", "old secret: OpenSSL refuses");
        good(own.cmq({"clock", "advance", "61m"}));
        for (const auto* body : {"1", "2"})
            CHECK(nlohmann::json::parse(server.read_line()).at("body") == body);
    }

    SCENARIO("library refusals: a refused key authenticates nothing, and can be deleted") {
        ConfiguredOpenssl site;
        const auto& own = site.own;
        const auto by_sdk = [&](const std::string& call) {
            const auto script = "import hashlib; from wire import Style; print(" + call + ")";
            const auto secret = read_file(own.environment().at("CMQ_SECRET_KEY_FILE"));
            return good(run({python(), "-B", "-c", script,
                             own.http().substr(own.http().find("//") + 2),
                             own.environment().at("CMQ_SECRET_ID"),
                             secret.substr(0, secret.find('\n'))},
                            {.environment = {{"PYTHONPATH", "tests/api"}}}))
                .out;
        };
        const auto import_key = [&](const std::string& id) {
            return by_sdk("Style(digest=hashlib.sha256).call('ImportKey', keyId='" + id +
                          "', keySecret='mysecret', role='admin')");
        };
        const auto imported = import_key("AKIDweak");
        REQUIRE_MESSAGE(has(imported, "'code': 0"), imported);
        good(own.cmq({"queue", "create", "q"}));
        site.restart_strict();
        CHECK(has(import_key("AKIDother"), short_secret_refused));

        const Broker::Environment weak{{"CMQ_SECRET_ID", "AKIDweak"},
                                       {"CMQ_SECRET_KEY_FILE", site.weak}};
        check_fails_with(own.with(weak).cmq({"send", "q", "x"}), short_secret_refused);
        auto lenient = weak;
        lenient["OPENSSL_CONF"] = "/dev/null";
        check_fails_with(own.with(lenient).cmq({"send", "q", "x"}), "(10030)");
        await("the cause in the log", [&] { return has(own.log(), "OpenSSL refuses the secret"); });
        std::string tcp_port;
        std::istringstream ports(read_file(own.data() / "ports"));
        for (int at = 0; at < 4; ++at) ports >> tcp_port;
        lenient["CMQ_ENDPOINT"] = "tcp://127.0.0.1:" + tcp_port;
        check_fails_with(own.with(lenient).cmq({"send", "q", "x"}), "(10030)");
        CHECK(has(by_sdk("Style().call('ListQueue')"), "'code': 4100"));  // HMAC-SHA1
        // A development broker checks the signature only if a foreign web page may have sent it.
        const auto sqs = run({tool("curl"), "-s", "--noproxy", "*", "--aws-sigv4",
                              "aws:amz:us-east-1:sqs", "--user", "AKIDweak:mysecret", "-H",
                              "Origin: http://page.test", "-H", "Host: broker.test", "-d",
                              "Action=ListQueues&Version=2012-11-05", own.http() + '/'});
        CHECK_MESSAGE(has(sqs.out, short_secret_refused), sqs.out);
        good(own.cmq({"key", "delete", "AKIDweak", "--yes"}));
    }

    SCENARIO("library refusals: commands report algorithms that are missing") {
        ConfiguredOpenssl site;
        site.own.stop();
        const Words serve{"serve", "--dev", "--port", "0", "--data", site.own.data()};
        check_fails_with(site.own.with({{"REFUSE_CIPHERS", "1"}}).cmq(serve),
                         "refuses AES-256-GCM");
        for (const auto* settings :
             {"providers = list\n[list]\nnull = on\n",
              "alg_section = some\n[some]\ndefault_properties = provider=none\n"}) {
            site.configure(settings);
            check_fails_with(site.own.cmq({"init", "fresh"}), "OpenSSL refuses");
            check_fails_with(site.own.cmq(serve), "OpenSSL refuses");
            check_fails_with(site.own.cmq({"queue", "list"}), "OpenSSL refuses");
        }
    }

    SCENARIO("library refusals: a command reports that it may open too few files") {
        skip_if(is_sanitized, "UBSan needs free descriptors itself; run make test-all");
        const Broker own;
        check_fails_with(own.shell(R"(ulimit -n 5; exec "$0" receive missing)"),
                         "Too many open files");
    }
}
