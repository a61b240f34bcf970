// How a broker starts: where it listens, what it says, what it leaves alone.
#include <doctest/doctest.h>
#include <fcntl.h>
#include <openssl/pem.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <nlohmann/json.hpp>
#include <thread>

#include "base/clock.h"
#include "client/connection.h"
#include "cluster/join/identity.h"
#include "net/addresses.h"
#include "net/tls/certificates.h"
#include "net/tls/openssl.h"
#include "tests/support/await.h"
#include "tests/support/command.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/process.h"
#include "tests/support/raw_server.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

using namespace cmq::support;
using namespace std::chrono_literals;

namespace {

/// Connects to a listener again and again from now on, with its CA as soon as that exists.
std::jthread knock_at(std::uint16_t port, const std::filesystem::path& ca_file) {
    return std::jthread([port, ca_file](const std::stop_token& stop) {
        auto endpoint = cmq::client::parse_endpoint("https://127.0.0.1:" + std::to_string(port));
        while (endpoint && !stop.stop_requested()) {
            auto connection = cmq::client::Connection::open(*endpoint, {.ca_file = ca_file});
            if (connection) (void)connection->get("/healthz", {10s});  // nobody may be there
        }
    });
}

using Words = std::vector<std::string>;

/// A home directory, and development brokers that run there.
struct Home : Command {
    std::string place(const std::string& name) const { return (directory() / name).string(); }
    /// Ready when it returns; ends when it is destroyed. Its log is the file `data`.log.
    std::unique_ptr<Process> serve(const std::string& data, Words more = {}) const {
        Words words{cmq_binary(), "serve", "--dev",      "--data", place(data),
                    "--port",     "0",     "--ready-fd", "1"};
        words.insert(words.end(), more.begin(), more.end());
        auto broker =
            std::make_unique<Process>(words, ProcessOptions{.environment = environment(),
                                                            .directory = directory(),
                                                            .error_file = place(data + ".log")});
        REQUIRE_MESSAGE(has(broker->read_line(), "READY"), log(data));
        return broker;
    }
    std::string log(const std::string& data) const { return read_file(place(data + ".log")); }
    void await_log(const std::string& data, std::string_view text) const {
        await(std::string(text) + " in the log", [&] { return has(log(data), text); },
              {.seen = [&] { return log(data); }});
    }
    std::string current(const std::string& key) const {
        return cmq({"context", "show", "-o", "template={" + key + "}"}).out;
    }
};

void end(Process& broker) {
    broker.signal(SIGTERM);
    CHECK(broker.finish().status == 0);
}

/// Neither `--port 0` nor the system chooses a port as low as this one and the next four.
constexpr int given_port = 7'910;

/// A certificate that a user put into the place of the generated one.
cmq::net::Identity put_own_certificate(const std::filesystem::path& data, std::chrono::days ago) {
    const auto then = cmq::SystemClock().wall() - ago;
    const auto authority = cmq::net::make_authority("a company", then);
    REQUIRE(authority);
    const auto own = cmq::net::issue_certificate(*authority, {"localhost"}, then);
    REQUIRE(own);
    std::ofstream(data / "identity/certificate.pem") << own->certificate;
    std::ofstream(data / "identity/key.pem") << own->key;
    return *own;
}

/// Makes the generated certificate end `more` later, and returns the new chain.
std::string prolong_certificate(const std::filesystem::path& identity, std::chrono::seconds more) {
    const auto file = identity / "certificate.pem";
    const auto chain = cmq::net::read_certificates(read_file(file)).value();
    const auto key = cmq::net::read_key(read_file(identity / "ca_key.pem")).value();
    auto* leaf = chain.front().get();
    const auto until = cmq::milliseconds_of(cmq::net::end_of(leaf) + more) / 1'000;
    REQUIRE(ASN1_TIME_set(X509_getm_notAfter(leaf), until) != nullptr);
    REQUIRE(X509_sign(leaf, key.get(), EVP_sha256()) > 0);
    auto* out = BIO_new_file(file.c_str(), "w");
    for (const auto& one : chain) CHECK(PEM_write_bio_X509(out, one.get()) == 1);
    BIO_free(out);
    return read_file(file);
}

/// A broker had two ports here, and another program has taken the second since.
struct HalfTaken {
    TemporaryDirectory home;
    RawServer taken;
    std::uint16_t free = cmq::net::free_ports("127.0.0.1", 1).value().front();

    HalfTaken() {
        home.write("data/ports",
                   std::to_string(free) + ' ' + std::to_string(taken.port()) + " 0\n");
    }
};

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a development broker says in a few lines what one needs, and then only warnings") {
        const Home home;
        const auto broker = home.serve("data", {"--queue", "orders", "--queue", "payments"});
        CHECK(home.cmq({"queue", "list", "-o", "template={queue}"}).out == "orders\npayments\n");
        home.await_log("data", "  try         echo hello | cmq send orders\n");
        end(*broker);
        const auto said = home.log("data");
        CAPTURE(said);
        for (const auto* part :
             {"cmq: ready; stop with", "  HTTPS       https://127.0.0.1:",
              "  HTTP        http://127.0.0.1:", "  secret id   AKID", "/identity/secret_key\n"})
            CHECK_MESSAGE(has(said, part), part);
        CHECK(std::ranges::count(said, '\n') <= 9);
        CHECK_FALSE(has(said, " info "));
        end(*home.serve("data", {"--queue", "orders", "--verbose"}));
        CHECK(has(home.log("data"), " info stopped"));
        const auto wrong =
            home.cmq({"serve", "--dev", "--data", "data", "--port", "0", "--queue", "no queue"});
        CHECK(wrong.status == 2);
        CHECK_MESSAGE(has(wrong.err, "could not create the queue \"no queue\""), wrong.err);
    }

    SCENARIO("a broker starts although the killed one before it has not quite ended") {
        const Home home;
        const int lock = ::open(home.home().write("data/lock", "").c_str(), O_RDWR | O_CLOEXEC);
        REQUIRE(::flock(lock, LOCK_EX) == 0);
        const std::jthread ending([lock] {
            std::this_thread::sleep_for(50ms);
            ::close(lock);
        });
        home.serve("data");
    }

    SCENARIO("probes of the data directory's lock are not taken for its owner") {
        using Lock = cmq::cluster::DirectoryLock;
        const Home home;
        const int probe = ::open(home.home().write("data/lock", "").c_str(), O_RDWR | O_CLOEXEC);
        REQUIRE(::flock(probe, LOCK_SH) == 0);
        CHECK(home.cmq({"stop", "--data", "data"}).status == 3);
        ::close(probe);

        const auto files = cmq::store::system_files();
        const auto data = home.place("data");
        const std::jthread probing([&](const std::stop_token& stop) {
            while (!stop.stop_requested())
                (void)Lock::holder(*files, data);  // either answer is right
        });
        for (int round = 0; round < 2'000; ++round) REQUIRE(Lock::try_take(*files, data));
        const auto broker = home.serve("data");
        CHECK_FALSE(Lock::check_free(*files, data));
        end(*broker);
    }

    SCENARIO("in the background a broker is there when the command returns, or it failed") {
        const Home home;
        const Words words{"serve", "--dev", "--data", "data", "--port", "0", "--background"};
        const auto started = home.cmq(words);
        REQUIRE_MESSAGE(started.status == 0, started.err);
        CHECK_MESSAGE(has(started.err, "stop with: cmq stop --data '" + home.place("data")),
                      started.err);
        const pid_t broker = std::stoi(read_file(home.place("data/lock")));
        CHECK(home.cmq({"queue", "create", "orders"}).status == 0);
        CHECK(::getsid(broker) == broker);

        auto printing = words;
        printing.emplace_back("--print-env");
        const auto second = home.cmq(printing);
        CHECK(second.status == 9);
        CHECK_MESSAGE(has(second.err, "in use by process " + std::to_string(broker)), second.err);
        CHECK(second.out == "false\n");  // so that eval fails

        CHECK(home.cmq({"stop", "--data", "data"}).status == 0);
        CHECK(home.cmq({"health"}).status == 9);
        CHECK(home.cmq({"stop", "--data", "data"}).status == 3);
    }

    SCENARIO("a chosen key signs requests") {
        Home home;
        home.home().write("key", "my-secret\n");
        const auto broker = home.serve("data", {"--secret-id", "me", "--secret-key-file", "key"});
        CHECK(home.current("secret_id") == "me\n");
        home.environment()["CMQ_SECRET_ID"] = "me";
        home.environment()["CMQ_SECRET_KEY"] = "my-secret";
        CHECK(home.cmq({"queue", "create", "orders"}).status == 0);
        home.environment()["CMQ_SECRET_KEY"] = "another";
        CHECK(home.cmq({"queue", "list"}).status == 6);
        home.await_log("data", "detail=\"wrong signature or token");
        end(*broker);
    }

    SCENARIO("the context in use stays, and the user hears of what changes") {
        const Home home;
        auto first = home.serve("one");
        home.await_log("one", "commands now use this broker (context \"dev\")");
        const auto endpoint = home.current("endpoint");

        const auto second = home.serve("two");
        home.await_log("two", "commands still use the context \"dev\"");
        home.await_log("two", "cmq queue create orders --context dev-2");
        CHECK(home.current("endpoint") == endpoint);
        CHECK(home.cmq({"queue", "create", "orders", "--context", "dev-2"}).status == 0);
        end(*first);

        const auto third = home.serve("three");
        home.await_log("three",
                       "context \"dev\", previously " + endpoint.substr(0, endpoint.size() - 1));
        CHECK(home.current("endpoint") != endpoint);
        end(*second);
        end(*third);

        home.home().write(".config/cmq/contexts.yaml",
                          "current: dev\ncontexts:\n  dev: {endpoint: \"https://mine\"}\n");
        end(*home.serve("three"));
        CHECK(home.current("endpoint") == "https://mine\n");
    }

    SCENARIO("commands find every node of a cluster on this machine") {
        const Home home;
        const auto first = home.serve("one");
        const auto token = home.cmq({"cluster", "token"}).out;
        const auto address = home.current("endpoint");
        const Words joining{"--join", address.substr(0, address.size() - 1), "--token",
                            token.substr(0, token.size() - 1)};
        auto second = home.serve("two", joining);
        const auto await_both = [&] {
            const auto its =
                home.cmq({"context", "show", "dev-2", "-o", "template={endpoint}"}).out;
            const auto own = its.substr(0, its.find(','));
            const auto both = address.substr(0, address.size() - 1) + ',' + own + '\n';
            await("both endpoints in the context", [&] { return home.current("endpoint") == both; },
                  {.seen = [&] { return home.current("endpoint"); }});
        };
        await_both();
        end(*second);
        second = home.serve("two");
        await_both();
        end(*first);
        end(*second);

        INFO("once all are down, each is named, and a new broker does not take their place");
        const auto endpoints = home.current("endpoint");
        CHECK(has(home.cmq({"queue", "list"}).with_status({9}).err,
                  "how to start its nodes: cmq doctor"));
        const auto found = home.cmq({"doctor", "-o", "json"}).with_status({1}).out;
        for (const auto* node : {"one", "two"})
            CHECK_MESSAGE(has(found, "--data '" + home.place(node)), found);
        end(*home.serve("three"));
        CHECK(home.current("endpoint") == endpoints);
    }

    SCENARIO("the advice for a broker that is down starts that broker, not an empty one") {
        const Home home;
        end(*home.serve("one"));
        const auto said = home.cmq({"queue", "list"}).with_status({9}).err;
        CHECK_MESSAGE(has(said, "cmq serve --dev --background --data '" + home.place("one")), said);
        const auto url = home.current("endpoint");
        const auto port = std::to_string(std::stoi(url.substr(url.rfind(':') + 1)));
        const auto named =
            home.cmq({"queue", "list", "--endpoint", "https://localhost:" + port + '/'})
                .with_status({9});
        CHECK_MESSAGE(has(named.err, "--data '" + home.place("one")), named.err);
    }

    SCENARIO("what cannot be used is named before anything is said to be ready") {
        const Home home;
        for (const auto& [words, said] : std::map<Words, std::string>{
                 {{"--ready-fd", "77"}, "--ready-fd 77 is not open for writing"},
                 {{"--secret-id", "two\nlines"}, "--secret-id: the id of a key has"},
                 {{"--port-file", "no/such/place"}, "no/such/place"}}) {
            Words all{"serve", "--dev", "--data", "data", "--port", "0"};
            all.insert(all.end(), words.begin(), words.end());
            const auto outcome = home.cmq(all);
            CHECK(outcome.status != 0);
            CHECK_MESSAGE(has(outcome.err, said), outcome.err);
            CHECK_FALSE(has(outcome.err, "ready; "));
        }
    }

    SCENARIO("a pipe in place of the port file is written to, and stays") {
        const Home home;
        const std::string script =
            "mkfifo pipe; cat pipe & $0 serve --dev --data data --port 0 --background "
            "--port-file pipe && wait && test -p pipe && $0 stop --data data";
        const auto outcome =
            run({"/bin/sh", "-c", script, std::filesystem::absolute(cmq_binary())}, home.options());
        CHECK_MESSAGE(outcome.status == 0, outcome.err);
        CHECK_MESSAGE(has(outcome.out, "\"endpoint\":\"https://127.0.0.1:"), outcome.out);
    }

    SCENARIO("a port file is gone before a start, and a port is kept for the next one") {
        const Home home;
        const auto ports = home.home().write("ports.json", "{}");
        home.home().write("key", "");
        CHECK(home.cmq({"serve", "--dev", "--data", "data", "--port-file", "ports.json",
                        "--secret-key-file", "key"})
                  .status == 2);
        CHECK_FALSE(std::filesystem::exists(ports));

        const auto port = std::to_string(given_port);
        for (const Words& more : {Words{"--port", port}, Words{}}) {
            Words words{cmq_binary(), "serve", "--dev", "--data", "data", "--print-env"};
            words.insert(words.end(), more.begin(), more.end());
            Process broker(words, home.options());
            CHECK(has(broker.read_line(), "https://127.0.0.1:" + port));
            end(broker);
        }
    }

    SCENARIO("a directory whose last start had no TLS port for TCP gets the usual one") {
        const Home home;
        const auto port = [](int more) { return std::to_string(given_port + more); };
        std::filesystem::create_directory(home.directory() / "data");
        const auto four = port(0) + ' ' + port(1) + ' ' + port(3) + ' ' + port(2) + ' ';
        const auto ports = home.home().write("data/ports", four + "0\n");
        Process broker({cmq_binary(), "serve", "--dev", "--data", "data", "--print-env"},
                       home.options());
        CHECK(has(broker.read_line(), "https://127.0.0.1:" + port(0)));
        end(broker);
        CHECK(read_file(ports) == four + port(4) + '\n');
    }

    SCENARIO("a broker listens where it is told, under names that its certificate has") {
        need_ipv6();
        const Home home;
        const std::map<std::string, std::string> expected{{"[::1]", "https://[::1]:"},
                                                          {"::", "https://127.0.0.1:"},
                                                          {"127.0.0.2", "https://127.0.0.2:"},
                                                          {"localhost", "https://127.0.0.1:"}};
        for (const auto& [listen, endpoint] : expected) {
            CAPTURE(listen);
            const auto broker = home.serve("data", {"--listen", listen, "--name", "cmq.example"});
            CHECK(home.current("endpoint").starts_with(endpoint));
            CHECK(home.cmq({"health"}).status == 0);
            end(*broker);
        }
        const auto chain = read_file(home.place("data/identity/certificate.pem"));
        CHECK(cmq::net::is_for(chain, {"cmq.example", "localhost", cmq::net::host_name()}));

        const auto broker = home.serve("data");
        const auto url = home.current("endpoint");
        const auto port = url.substr(url.rfind(':') + 1, url.size() - url.rfind(':') - 2);
        for (const std::string host : {"127.0.0.1", "[::1]", "localhost"})
            CHECK_MESSAGE(
                home.cmq({"queue", "list", "--endpoint", "https://" + host + ':' + port}).status ==
                    0,
                host);
        end(*broker);
    }

    SCENARIO("a certificate of the user's own stays, and is used only while it is valid") {
        const Home home;
        end(*home.serve("data"));
        const std::filesystem::path data = home.place("data");
        const auto own = put_own_certificate(data, std::chrono::days{800});  // 18 days are left
        const auto broker = home.serve("data", {"--verbose"});
        broker->signal(SIGHUP);
        home.await_log("data", "certificate_reloaded certificate=listener");
        CHECK(read_file(data / "identity/certificate.pem") == own.certificate);

        const auto expired = put_own_certificate(data, std::chrono::days{900});
        broker->signal(SIGHUP);
        home.await_log("data", "certificate.pem expired on 20");
        end(*broker);
        const auto refused = home.cmq({"serve", "--dev", "--data", "data", "--port", "0"});
        CHECK(refused.status == 2);
        CHECK_MESSAGE(has(refused.err, "certificate.pem expired on 20"), refused.err);
        CHECK(read_file(data / "identity/certificate.pem") == expired.certificate);
    }

    SCENARIO("a certificate of more than 825 days is renewed, and serves on if that fails") {
        const Home home;
        end(*home.serve("data", {"--name", "cmq.example"}));
        const std::filesystem::path identity = home.place("data/identity");
        const auto too_long = prolong_certificate(identity, 1s);
        const auto after_start = [&] {
            const auto broker = home.serve("data");
            good(home.cmq({"queue", "list"}));
            end(*broker);
            return read_file(identity / "certificate.pem");
        };
        std::filesystem::create_directory(identity / "certificate.pem.new");
        CHECK(after_start() == too_long);
        CHECK(has(home.log("data"), "warning renewal_failed certificate=listener"));

        std::filesystem::remove(identity / "certificate.pem.new");
        const auto renewed = after_start();
        const auto validity = cmq::net::validity(renewed).value();
        CHECK(validity.until - validity.from + 1s == std::chrono::days{825});
        CHECK(cmq::net::names_in(renewed) == cmq::net::names_in(too_long));
        CHECK(after_start() == renewed);
    }

    SCENARIO("a renewal keeps the subject and all names of a certificate that a user signed") {
        const Home home;
        good(home.cmq({"init", "."}));
        const auto openssl = [&](const std::string& words) {
            return good(run({"/bin/sh", "-c", tool("openssl") + ' ' + words},
                            {.directory = home.place("identity")}))
                .out;
        };
        openssl(
            "req -new -x509 -config /dev/null -key key.pem -CA ca.pem -CAkey ca_key.pem "
            "-days 3000 -subj /O=Mine/CN=broker -out certificate.pem "
            "-addext subjectAltName=IP:127.0.0.1,URI:spiffe://a/b");
        const std::string show = "x509 -in certificate.pem -noout -subject -ext subjectAltName";
        const auto before = openssl(show);
        Process broker({cmq_binary(), "serve", "--config", home.place("cmq.yaml"), "--port", "0"},
                       {.environment = home.environment(), .error_file = home.place("broker.log")});
        home.await_log("broker", "certificate_renewed certificate=listener");
        CHECK(openssl(show) == before);
    }

    SCENARIO("SIGHUP says which changes wait for a restart") {
        const Home home;
        REQUIRE(home.cmq({"init", "broker"}).status == 0);
        const auto file = home.directory() / "broker/cmq.yaml";
        Process broker(
            {cmq_binary(), "serve", "--config", file.string(), "--port", "0", "--print-env"},
            {.environment = home.environment(), .error_file = home.place("broker.log")});
        for (int lines = 0; lines < 4; ++lines) broker.read_line();
        const auto before = read_file(file);
        std::ofstream(file) << before << "\nlops: 3\n";
        broker.signal(SIGHUP);
        home.await_log("broker", "\\\"lops\\\" is not a known key");
        std::ofstream(file) << before;
        std::ofstream(home.place("broker/keys.yaml"))
            << "keys:\n  - id: a\n    secret_key: \"b\n    namespace: 2\n";
        broker.signal(SIGHUP);
        home.await_log("broker", "keys.yaml:3:17: this quote is never closed");
        std::ofstream(home.place("broker/keys.yaml")) << "";
        broker.signal(SIGHUP);
        home.await_log("broker", "with a list is needed");
        auto changed = before;
        const std::string limit = "messages_per_second: ";
        changed.replace(changed.find(limit), limit.size() + 1, limit + "7");
        std::ofstream(file) << changed;
        std::ofstream(home.place("broker/keys.yaml")) << "keys:\n  - {id: a, secret_key: b}\n";
        broker.signal(SIGHUP);
        home.await_log("broker", "keys_reloaded keys=1");
        home.await_log("broker", "restart_needed settings=limits.messages_per_second");
        end(broker);
    }

    SCENARIO("a broker that finds its HTTP port taken says so, though clients are at the other") {
        const HalfTaken place;
        const auto& [home, taken, free] = place;
        const auto ca_file = home.path() / "data/identity/ca.pem";
        const auto first = knock_at(free, ca_file);
        const auto second = knock_at(free, ca_file);
        for (int times = 0; times < 10; ++times) {
            const auto outcome =
                run({cmq_binary(), "serve", "--dev", "--data", (home.path() / "data").string(),
                     "--port-file", (home.path() / "ports.json").string()},
                    {.environment = {{"HOME", home.path()}}});
            CHECK_MESSAGE(outcome.status == 9, outcome.err);
            CHECK_MESSAGE(outcome.err.find(std::to_string(taken.port()) + ": the port is taken") !=
                              std::string::npos,
                          outcome.err);
        }
    }

    SCENARIO("with --port 0 a broker keeps its ports, except those that others took meanwhile") {
        const HalfTaken place;
        const auto& [home, taken, free] = place;
        const auto start = [&] {
            Process broker({cmq_binary(), "serve", "--dev", "--data",
                            (home.path() / "data").string(), "--port", "0", "--print-env"},
                           {.environment = {{"HOME", home.path()}}});
            CHECK(has(broker.read_line(), "https://127.0.0.1:" + std::to_string(free)));
            end(broker);
            std::ifstream ports(home.path() / "data/ports");
            return std::string(std::istreambuf_iterator(ports), {});
        };
        const auto first = start();
        CHECK_FALSE(has(first, std::to_string(taken.port())));
        CHECK(start() == first);
    }

    SCENARIO("after eval of --print-env, stop ends the broker that other commands use") {
        const Home home;
        const auto script = "eval \"$(" + cmq_binary() +
                            " serve --dev --background --print-env --data ci --port 0)\" && " +
                            cmq_binary() + " stop";
        const auto outcome = run({"/bin/sh", "-c", script}, home.options());
        CHECK_MESSAGE(outcome.out == "stopped " + home.place("ci") + '\n',
                      outcome.out << outcome.err);
    }

    SCENARIO("stop ends no process but a broker, whatever number the directory has") {
        const Home home;
        const Process stranger({"/bin/sleep", "1000"});
        const auto number = std::to_string(stranger.id());
        for (const auto& text : {number + '\n', std::string(), std::string("0\n"), "-" + number}) {
            const auto file = home.home().write("data/lock", text);
            const int lock = ::open(file.c_str(), O_RDWR | O_CLOEXEC);
            REQUIRE(::flock(lock, LOCK_EX) == 0);  // as `cmq verify` does
            // In a group of its own: number 0 would stand for all of ours.
            const auto stopped =
                run({tool("setsid"), "--wait", cmq_binary(), "stop", "--data", home.place("data")});
            ::close(lock);
            CHECK(stopped.status == 9);
            CHECK_MESSAGE(has(stopped.err, "not by a broker"), stopped.err);
        }
        CHECK(::waitpid(stranger.id(), nullptr, WNOHANG) == 0);
        CHECK(home.cmq({"stop", "--data", "data"}).status == 3);
    }

    SCENARIO("stop says which process does not end, and waits for it") {
        const Home home;
        const auto broker = home.serve("data");
        broker->signal(SIGSTOP);
        Process stopping({"/bin/sh", "-c", "exec \"$0\" stop --data \"$1\" 2>&1", cmq_binary(),
                          home.place("data")});
        CHECK(has(stopping.read_line(),
                  "process " + std::to_string(broker->id()) + " has not ended yet"));
        broker->signal(SIGCONT);
        const auto stopped = stopping.finish();
        CHECK(stopped.status == 0);
        CHECK(has(stopped.out, "stopped "));
        CHECK(broker->finish().status == 0);
    }

    SCENARIO("a port file that nobody reads does not keep a broker from stopping") {
        const TemporaryDirectory home;
        const auto pipe = home.path() / "ports", data = home.path() / "data";
        REQUIRE(::mkfifo(pipe.c_str(), 0600) == 0);
        Process broker(
            {cmq_binary(), "serve", "--dev", "--data", data, "--port", "0", "--port-file", pipe},
            {.environment = {{"HOME", home.path()}}});
        await("the lock file", [&] { return std::filesystem::exists(data / "lock"); },
              {.pause_max = std::chrono::milliseconds{1}});
        broker.signal(SIGTERM);
        CHECK(broker.finish().status == 0);
    }

    SCENARIO("a port file takes the place of no other file") {
        const TemporaryDirectory home;
        const auto data = home.path() / "data";
        for (int start = 0; start < 2; ++start) {
            const auto refused = run({cmq_binary(), "serve", "--dev", "--data", data, "--port", "0",
                                      "--port-file", data / "lock"},
                                     {.environment = {{"HOME", home.path()}}});
            CHECK(refused.status == 2);
            CHECK_MESSAGE(refused.err.find("choose another name") != std::string::npos,
                          refused.err);
        }
    }
}
