// What clients without a key can and cannot do to the listeners of a broker.
#include <doctest/doctest.h>
#include <sys/resource.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <vector>

#include "base/clock.h"
#include "base/text.h"
#include "client/endpoint.h"
#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/file_broker.h"
#include "tests/support/needs.h"
#include "tests/support/readiness.h"
#include "tests/support/sanitized.h"
#include "tests/unit/net/raw_client.h"

using namespace cmq::support;
using cmq::net::RawClient;

namespace {

std::uint16_t port_of(const std::string& url) {
    return static_cast<std::uint16_t>(std::stoul(url.substr(url.rfind(':') + 1)));
}

RawClient client() { return RawClient(port_of(broker().http())); }

/// field  VmHWM: the peak; RssAnon: what belongs to this process alone.
/// Signed: the kernel's counts are approximate, so even the peak may fall a little.
std::int64_t kib_of(pid_t process, const std::string& field) {
    const auto status = read_file("/proc/" + std::to_string(process) + "/status");
    const auto at = status.find(field + ':');
    REQUIRE(at != std::string::npos);
    return std::stoll(status.substr(at + field.size() + 1));
}

/// The answer to an action without a signature.
cmq::net::RawAnswer ask(const std::string& form) {
    auto asking = client();
    asking.write(cmq::net::post("/v2/index.php", form));
    return asking.read_answer();
}

std::string kept_page() {
    auto asking = client();
    asking.write(cmq::net::get("/metrics"));
    return asking.read_answer().body;
}

/// Made after the call: a page that was kept shows fewer bytes received.
std::string fresh_page() {
    const auto kept = kept_page();
    std::string page;
    await("a new metrics page", [&] {
        page = kept_page();
        return page != kept;
    });
    return page;
}

/// Of a metric with these labels; -1: there is none.
double figure(const std::string& page, const std::string& name) {
    const auto at = page.find('\n' + name + ' ');
    return at == std::string::npos ? -1 : std::stod(page.substr(at + name.size() + 2));
}

/// The answer to an action that is signed well.
cmq::net::RawAnswer ask_signed(RawClient asking, std::string_view action,
                               cmq::auth::Parameters parameters = {}) {
    const auto& known = broker().environment();
    const auto key = read_file(known.at("CMQ_SECRET_KEY_FILE"));
    const cmq::client::Signer signer{known.at("CMQ_SECRET_ID"), key.substr(0, key.find('\n'))};
    asking.write(
        cmq::net::post("/v2/index.php",
                       cmq::client::signed_form(action, std::move(parameters), signer, "a",
                                                "/v2/index.php", {cmq::SystemClock().wall(), 1})));
    return asking.read_answer();
}

/// While it lives, the broker can open no more files.
class NoMoreFiles {
public:
    NoMoreFiles() {
        REQUIRE(prlimit(broker().id(), RLIMIT_NOFILE, nullptr, &before_) == 0);
        const rlimit none{3, before_.rlim_max};
        REQUIRE(prlimit(broker().id(), RLIMIT_NOFILE, &none, nullptr) == 0);
    }
    NoMoreFiles(const NoMoreFiles&) = delete;
    ~NoMoreFiles() { prlimit(broker().id(), RLIMIT_NOFILE, &before_, nullptr); }

private:
    rlimit before_{};
};

/// A broker that may have few files open.
class PoorBroker : public Command {
public:
    explicit PoorBroker(int files) : Command(ProcessOptions{}) {
        Readiness ready;
        const auto data = (directory() / "data").string();
        const auto ports = directory() / "ports.json";
        ProcessOptions options{.environment = {{"HOME", directory()}}};
        options.inherited = ready.descriptor();
        options.error_file = directory() / "log";
        process_ = std::make_unique<Process>(
            std::vector<std::string>{
                "/bin/sh", "-c", "ulimit -n " + std::to_string(files) + "; exec \"$0\" \"$@\"",
                cmq_binary(), "serve", "--dev", "--data", data, "--port", "0", "--port-file",
                ports.string(), "--ready-fd", std::to_string(ready.descriptor()), "--verbose"},
            options);
        REQUIRE_MESSAGE(ready.wait(), log());
        const auto said = nlohmann::json::parse(read_file(ports));
        http_ = said.at("http").get<std::uint16_t>();
        environment() = {{"HOME", directory()},
                         {"CMQ_ENDPOINT", said.at("endpoint").get<std::string>()},
                         {"CMQ_CA_FILE", said.at("ca_file").get<std::string>()},
                         {"CMQ_SECRET_ID", said.at("secret_id").get<std::string>()},
                         {"CMQ_SECRET_KEY_FILE", said.at("secret_key_file")}};
    }
    std::string log() const { return read_file(directory() / "log"); }
    RawClient knock() const { return RawClient(http_); }

private:
    std::uint16_t http_ = 0;
    std::unique_ptr<Process> process_;
};

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("clients that use up all places leave the broker the files that it needs") {
        const PoorBroker poor(200);
        CHECK(poor.log().find("connections_capped each_listener=25 ") != std::string::npos);
        CHECK(poor.log().find("LimitNOFILE") != std::string::npos);
        std::vector<RawClient> crowd;
        for (int number = 0; number < 220; ++number) crowd.push_back(poor.knock());
        CHECK(std::ranges::any_of(crowd, [](auto& each) {
            each.write(cmq::net::get("/healthz"));
            return each.read_answer().status == 200;
        }));
        CHECK(poor.cmq({"queue", "create", "orders"}).status == 0);
        CHECK(poor.cmq({"send", "orders", "there"}).status == 0);
        CHECK(poor.cmq({"receive", "orders"}).out == "there\n");
        // Meanwhile the broker looks at its disk.
        CHECK(poor.cmq({"receive", "orders", "--wait", "3s"}).status == 4);
        CHECK_MESSAGE(poor.log().find("disk_failed") == std::string::npos, poor.log());
    }

    SCENARIO("a broker that can open no more files waits until it can") {
        skip_if(is_sanitized, "UBSan opens a pipe to check a virtual call; run make test-all");
        REQUIRE(broker().cmq({"queue", "create", "waits"}).status == 0);
        auto inside = client();
        inside.write(cmq::net::get("/healthz"));
        REQUIRE(inside.read_answer().status == 200);
        {
            const NoMoreFiles shortage;
            // Meanwhile the broker looks at its disk.
            const auto empty = ask_signed(std::move(inside), "ReceiveMessage",
                                          {{"queueName", "waits"}, {"pollingWaitSeconds", "3"}});
            CHECK_MESSAGE(empty.body.find("no message") != std::string::npos, empty.body);
        }
        CHECK(broker().cmq({"send", "waits", "there"}).status == 0);
        CHECK(broker().cmq({"receive", "waits"}).out == "there\n");
    }

    SCENARIO("an idle broker needs little memory of its own") {
        const Broker idle;
        const auto own = kib_of(idle.id(), "RssAnon");
        if (!is_sanitized) CHECK_MESSAGE(own < (3 << 10), own, " KiB");
    }

    SCENARIO("a client that does not read its answers costs little, and gets all in the end") {
        const auto before = kib_of(broker().id(), "VmHWM");
        constexpr int asked = 128;
        std::string requests;
        for (int number = 0; number < asked; ++number) requests += cmq::net::get("/metrics");
        std::vector<RawClient> lazy;
        for (int number = 0; number < 40; ++number) {
            lazy.push_back(client());
            lazy.back().write(requests);
            CHECK(lazy.back().read_answer().status == 200);
        }
        const auto cost = kib_of(broker().id(), "VmHWM") - before;
        if (!is_sanitized)
            CHECK_MESSAGE(cost < (64 << 10), cost, " KiB");  // 64 answers each were over 100 MiB
        for (int number = 1; number < asked; ++number)
            REQUIRE(lazy.front().read_answer().status == 200);
    }

    SCENARIO("what a stranger sends comes back cut") {
        const auto unknown = ask("Action=" + std::string(1 << 20, 'x'));
        CHECK(unknown.body.find("action name xxx") != std::string::npos);
        CHECK(unknown.body.find("xxx... is not existed") != std::string::npos);
        CHECK(unknown.body.size() < 500);
        // Its last character is two bytes, of which one would fit.
        const auto cut = ask("Action=" + std::string(255, 'x') + "%C3%A4%C3%A4");
        CHECK(cut.body.find("xxx... is not existed") != std::string::npos);

        const auto long_id = ask("Action=no&clientRequestId=" + std::string(257, 'y'));
        CHECK(long_id.body.find("clientRequestId value or length is out of range: at most 256") !=
              std::string::npos);
        CHECK(long_id.body.size() < 500);
        const auto longest = ask("Action=no&clientRequestId=" + std::string(256, 'y'));
        CHECK(longest.body.find('"' + std::string(256, 'y') + '"') != std::string::npos);
    }

    SCENARIO("a refusal counts for its action, or for the listener") {
        const std::string failed = R"(cmq_requests_total{action="ReceiveMessage",result="error"})";
        const std::string refused = "cmq_requests_refused_total";
        const auto before = fresh_page();
        CHECK(ask_signed(client(), "ReceiveMessage")
                  .body.find("lacked of required parameter queueName") != std::string::npos);
        CHECK(ask("Action=ReceiveMessage").body.find("lacked of required parameter") !=
              std::string::npos);
        const auto after = fresh_page();
        CHECK(figure(after, failed) == figure(before, failed) + 1);
        CHECK(figure(after, refused) == figure(before, refused) + 1);
    }
}
