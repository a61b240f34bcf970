// `cmq certificate reissue`, judged by curl with the CA file that clients had before.
#include <doctest/doctest.h>
#include <signal.h>

#include "base/clock.h"
#include "net/tls/certificates.h"
#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/command.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/text.h"

using namespace cmq::support;
using namespace std::chrono_literals;
namespace fs = std::filesystem;

namespace {

using Words = std::vector<std::string>;

/// A home directory with a broker in `broker`.
class Site : public Command {
public:
    fs::path file(const std::string& name) const { return directory() / "broker" / name; }

    Outcome reissue(Words more) const {
        more.insert(more.begin(), {"certificate", "reissue", "broker"});
        return cmq(more);
    }

    void start(Words words) {
        words.insert(words.begin(), {"serve", "--port", "0", "--print-env"});
        broker_ = start_cmq(words);
        const auto line = broker_->read_line();
        REQUIRE_MESSAGE(has(line, "https://"), line);
        port_ = std::to_string(std::stoi(line.substr(line.rfind(':') + 1)));
        fs::copy_file(file("identity/ca.pem"), directory() / "trusted.pem",
                      fs::copy_options::skip_existing);
    }
    void stop() {
        broker_->signal(SIGTERM);
        CHECK(broker_->finish().status == 0);
    }

    bool is_trusted_as(const std::string& name) const {
        const auto authority = name + ':' + port_;
        const auto done = run({tool("curl"), "-fsS", "--cacert", "trusted.pem", "--resolve",
                               authority + ":127.0.0.1", "https://" + authority + "/healthz"},
                              options());
        constexpr int not_verified = 60;
        REQUIRE_MESSAGE((done.status == 0 || done.status == not_verified), done.err);
        return done.status == 0;
    }

    std::string url() const { return "https://127.0.0.1:" + port_; }

    /// Reissues the running broker's certificate, and reloads it as the command advises.
    void add(const std::string& name, Words more = {}) const {
        CHECK_FALSE(is_trusted_as(name));
        more.insert(more.end(), {"--name", name});
        const auto done = reissue(more);
        REQUIRE_MESSAGE(done.status == 0, done.err);
        CHECK(has(done.out, name));
        CHECK_MESSAGE(has(done.err, "kill -HUP " + std::to_string(broker_->id())), done.err);
        broker_->signal(SIGHUP);
        await("a certificate for " + name, [&] { return is_trusted_as(name); });
    }

private:
    std::unique_ptr<Process> broker_;
    std::string port_;
};

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a configured broker gets new names, and keeps the old ones unless told otherwise") {
        Site site;
        REQUIRE(site.cmq({"init", "broker", "--name", "old.example"}).status == 0);
        site.start({"--config", "broker/cmq.yaml"});
        site.add("new.example");
        CHECK(site.is_trusted_as("old.example"));
        site.add("only.example", {"--replace"});
        CHECK_FALSE(site.is_trusted_as("old.example"));
        CHECK(site.is_trusted_as("localhost"));
        site.stop();
        CHECK(has(site.reissue({}).err, "when it starts"));
    }

    SCENARIO("a broker with a company's certificate is backed up, and takes a new node") {
        Site site;
        REQUIRE(site.cmq({"init", "broker"}).status == 0);
        const auto now = cmq::SystemClock().wall();
        const auto company = cmq::net::make_authority("a company", now).value();
        const auto own =
            cmq::net::issue_certificate(company, {"localhost", "127.0.0.1"}, now).value();
        std::ofstream(site.file("company.pem")) << company.certificate;
        std::ofstream(site.file("identity/certificate.pem")) << own.certificate;
        std::ofstream(site.file("identity/key.pem")) << own.key;
        site.start({"--config", "broker/cmq.yaml"});
        auto id = read_file(site.file("identity/secret_id"));
        id.pop_back();
        const auto as_operator = [&](Words words) {
            words.insert(words.end(),
                         {"--endpoint", site.url(), "--ca-file", "broker/company.pem",
                          "--secret-id", id, "--secret-key-file", "broker/identity/secret_key"});
            return good(site.cmq(words)).out;
        };
        as_operator({"backup", "backups"});
        good(site.cmq({"cluster", "join", site.url(), "--token", as_operator({"cluster", "token"}),
                       "--data", "second", "--port", "0"}));
    }

    SCENARIO("a node that joined a cluster gets a new name from the cluster's CA") {
        const Broker founder;
        const auto token = founder.cmq({"cluster", "token"}).out;
        Site site;
        const auto joined = site.cmq({"cluster", "join", founder.https(), "--token", token,
                                      "--data", "broker", "--port", "0"});
        REQUIRE_MESSAGE(joined.status == 0, joined.err);
        site.start({"--config", "broker/cmq.yaml"});
        site.add("second.example");
        site.stop();
        CHECK(read_file(site.file("identity/ca.pem")) ==
              read_file(founder.data() / "identity/ca.pem"));
    }

    SCENARIO("a development broker keeps a new name when it issues its next certificate") {
        Site site;
        site.start({"--dev", "--data", "broker"});
        site.add("dev.example");
        site.stop();
        site.start({"--dev", "--data", "broker", "--name", "another.example"});
        CHECK(site.is_trusted_as("another.example"));
        CHECK(site.is_trusted_as("dev.example"));
        site.stop();
    }

    SCENARIO("a file with both the certificate and its key has both after a reissue") {
        Site site;
        REQUIRE(site.cmq({"init", "broker"}).status == 0);
        const auto key = site.file("identity/key.pem");
        std::ofstream(site.file("identity/certificate.pem"), std::ios::app) << read_file(key);
        fs::remove(key);
        fs::create_symlink("certificate.pem", key);
        REQUIRE(site.reissue({"--name", "new.example"}).status == 0);
        site.start({"--config", "broker/cmq.yaml"});
        CHECK(site.is_trusted_as("new.example"));
        site.stop();
    }

    SCENARIO("without a CA file, a command trusts the system's bundle and directory of CAs") {
        need_tools({"openssl"});
        const Broker broker;
        auto options = broker.options();
        const auto prepared = run({tool("sh"), "-ec", R"(
            mkdir hashed; cp "$CMQ_CA_FILE" hashed/ca.pem; openssl rehash hashed
            openssl x509 -in hashed/ca.pem -addreject serverAuth | cat - hashed/ca.pem >rejects.pem
            openssl ecparam -name prime256v1 -genkey |
                openssl ec -aes256 -passout pass:word >keyed.pem
            cat hashed/ca.pem >>keyed.pem
        )"},
                                  options);
        REQUIRE_MESSAGE(prepared.status == 0, prepared.err);
        options.environment.erase("CMQ_CA_FILE");
        const auto list_with = [&](const std::string& bundle, const std::string& directory) {
            options.environment["SSL_CERT_FILE"] = bundle;
            options.environment["SSL_CERT_DIR"] = directory;
            return run({cmq_binary(), "queue", "list"}, options);
        };
        CHECK(list_with("hashed/ca.pem", "hashed").status == 0);
        CHECK(list_with("hashed/ca.pem", "missing").status == 0);
        CHECK(list_with("missing", "hashed").status == 0);
        CHECK(list_with("keyed.pem", "missing").status == 0);
        CHECK(has(list_with("missing", "missing").with_status({9}).err, "is not trusted"));
        CHECK(has(list_with("rejects.pem", "hashed").with_status({9}).err, "is not trusted"));
        options.environment["CMQ_CA_FILE"] = "rejects.pem";
        CHECK(has(list_with("hashed/ca.pem", "hashed").with_status({9}).err, "is not trusted"));
        options.environment.erase("CMQ_CA_FILE");
        auto& endpoint = options.environment["CMQ_ENDPOINT"];
        endpoint.replace(0, endpoint.rfind(':'), "https://127.1");
        CHECK(
            has(list_with("hashed/ca.pem", "hashed").with_status({9}).err, "is for another name"));
    }

    SCENARIO("a certificate that cannot be reissued stays as it is") {
        const Site site;
        CHECK(site.reissue({}).status == 3);
        REQUIRE(site.cmq({"init", "broker"}).status == 0);
        const auto check_refused = [&](const Words& more, int status, std::string_view reason) {
            const auto both = [&] {
                return read_file(site.file("identity/certificate.pem")) +
                       read_file(site.file("identity/key.pem"));
            };
            const auto before = both();
            const auto refused = site.reissue(more);
            CHECK(refused.status == status);
            CHECK_MESSAGE(has(refused.err, reason), refused.err);
            CHECK(both() == before);
        };
        check_refused({"--name", "no name"}, 2, "no name");
        Words many;
        for (int number = 0; number < 100; ++number)
            many.insert(many.end(), {"--name", "n" + std::to_string(number) + ".example"});
        check_refused(many, 2, "the limit is 100");

        const auto now = cmq::SystemClock().wall();
        const auto company = cmq::net::make_authority("a company", now);
        REQUIRE(company);
        const auto own = cmq::net::issue_certificate(*company, {"localhost"}, now);
        REQUIRE(own);
        std::ofstream(site.file("identity/certificate.pem")) << own->certificate;
        check_refused({}, 2, "is from another CA");

        fs::remove(site.file("identity/ca_key.pem"));
        check_refused({}, 3, "the key of the CA is missing");
    }
}
