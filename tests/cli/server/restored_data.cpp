// A broker that starts on other data than before, and what a restore gives its clients.
#include <doctest/doctest.h>
#include <signal.h>

#include <fstream>
#include <sstream>

#include "tests/support/await.h"
#include "tests/support/command.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

using namespace cmq::support;
namespace fs = std::filesystem;

namespace {

/// A home directory with a broker from `cmq init` in `broker`, and its context.
class ProductionSite : public Command {
public:
    ProductionSite() { set_up(); }

    void set_up() {
        good(cmq({"init", "broker", "--name", "mq.example.org"}));
        // Otherwise `doctor` reports the limit of open files on many machines.
        good(shell("sed -i 's/ connections:.*/ connections: 100/' broker/cmq.yaml"));
        start("broker");
    }

    fs::path path(const std::string& name) const { return directory() / name; }
    std::string text(const std::string& name) const {
        std::ostringstream all;
        all << std::ifstream(path(name)).rdbuf();
        return all.str();
    }

    std::unique_ptr<Process> spawn(const Words& words, const std::string& log) const {
        auto its = options();
        fs::remove(*(its.error_file = path(log)));
        return Command(its).start_cmq(words);
    }

    /// With `saves_context`, it takes the ports of its last start, and becomes the current context.
    void start(const std::string& directory, bool saves_context = true) {
        Words words{"serve", "--config", directory + "/cmq.yaml", "--ready-line", "up"};
        if (saves_context) words.insert(words.end(), {"--port=0", "--save-context", directory});
        broker_ = spawn(words, "log");
        REQUIRE_MESSAGE(has(broker_->read_line(), "up"), text("log"));
    }
    void stop() {
        broker_->signal(SIGTERM);
        CHECK(broker_->finish().status == 0);
    }
    void restart_empty() {
        stop();
        fs::remove_all(path("broker/data"));
        fs::remove(path("broker/cmq.yaml.cluster"));
        start("broker");
    }

    Outcome restore(const std::string& from, const std::string& to) const {
        return good(cmq({"restore", from, "--data", to, "--port=0", "--with-settings"}));
    }
    /// Starts the restored broker, and runs the line that the restore printed.
    void go_on_with(const std::string& directory, const Outcome& restored) {
        start(directory, false);
        const auto at = restored.err.find("cmq context add");
        REQUIRE(at != std::string::npos);
        good(shell(restored.err.substr(at, restored.err.find('\n', at) - at)));
        good(cmq({"health", "--wait", "60s"}));
    }

    bool is_trusted_as(const std::string& name, const std::string& directory) const {
        const auto ports = text(directory + "/ports");
        const auto authority = name + ':' + ports.substr(0, ports.find(' '));
        return run({tool("curl"), "-fsS", "--cacert", "broker/identity/ca.pem", "--resolve",
                    authority + ":127.0.0.1", "https://" + authority + "/healthz"},
                   options())
                   .status == 0;
    }

private:
    std::unique_ptr<Process> broker_;
};

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("a single broker whose volume is missing does not start") {
        ProductionSite site;
        good(site.cmq({"queue", "create", "orders"}));
        good(site.cmq({"send", "orders", "one"}));
        site.stop();
        good(site.shell("mv broker/data volume; mkdir broker/data"));
        CHECK(site.cmq({"serve", "--config", "broker/cmq.yaml", "--port=0"}).status == 12);
        CHECK(fs::is_empty(site.path("broker/data")));
        good(site.shell("rmdir broker/data; mv volume broker/data"));
        site.start("broker");
        CHECK(good(site.cmq({"receive", "orders"})).out == "one\n");
    }

    TEST_CASE("a broker that starts on another cluster's data says so until that is accepted") {
        ProductionSite site;
        CHECK(has(site.text("log"), "cluster_founded"));
        const auto first = site.text("broker/cmq.yaml.cluster");
        REQUIRE(first.size() == 33);
        site.stop();
        site.start("broker");
        CHECK_FALSE(has(site.text("log"), "cluster_"));
        good(site.cmq({"doctor", "--strict"}));

        site.restart_empty();
        CHECK(has(site.text("log"), "cluster_founded"));
        site.stop();
        std::ofstream(site.path("broker/cmq.yaml.cluster")) << first;
        site.start("broker");
        CHECK(has(site.text("log"), "cluster_changed"));
        CHECK(has(site.text("log"), first.substr(0, 32)));
        CHECK(has(good(site.cmq({"doctor"})).out, "cluster-changed"));
        const auto strict = site.cmq({"doctor", "--strict", "-o", "template={remedy}"});
        CHECK(strict.status == 1);

        good(site.shell(strict.out));
        await("the acceptance", [&] { return site.cmq({"doctor", "--strict"}).status == 0; });
        CHECK(site.text("broker/cmq.yaml.cluster").size() == 33);
        CHECK(site.text("broker/cmq.yaml.cluster") != first);
    }

    TEST_CASE("init begins a new record") {
        ProductionSite site;
        site.stop();
        good(site.shell("cd broker; rm -r cmq.yaml keys.yaml data identity"));
        site.set_up();
        CHECK_FALSE(has(site.text("log"), "cluster_changed"));
        good(site.cmq({"doctor", "--strict"}));
    }

    TEST_CASE("a broker starts if its record cannot be written, and a repair is no change") {
        ProductionSite site;
        const auto first = site.text("broker/cmq.yaml.cluster");
        site.stop();
        good(site.cmq({"repair", "broker/data", "--alone", "--apply"}));
        site.start("broker");
        CHECK_FALSE(has(site.text("log"), "cluster_"));
        CHECK(site.text("broker/cmq.yaml.cluster") != first);

        fs::create_directory(site.path("broker/cmq.yaml.cluster.new"));  // stops root, too
        site.restart_empty();
        CHECK(has(site.text("log"), "cluster_not_recorded"));
        good(site.cmq({"doctor", "--strict"}));
    }

    TEST_CASE("the backup of an empty broker does not hide that of the lost one") {
        ProductionSite site;
        good(site.cmq({"topic", "create", "events"}));
        good(site.cmq({"queue", "create", "orders"}));
        for (const auto* body : {"one", "two"}) good(site.cmq({"send", "orders", body}));
        good(site.cmq({"backup", "backups"}));
        auto full = good(site.cmq({"backup", "backups"}));
        CHECK_FALSE(has(full.err, "another cluster"));
        full.out.pop_back();
        site.restart_empty();
        const auto empty = good(site.cmq({"backup", "backups"}));
        CHECK(has(empty.err, full.out + ", is of another cluster"));
        site.stop();

        const auto latest = site.restore("backups", "empty");
        CHECK(count(latest.err, "another cluster") == 1);
        CHECK(has(latest.err, "another cluster; the newest is " + full.out + '\n'));
        CHECK(has(latest.err, "has 0 queues and 0 messages"));
        const auto named = site.restore(full.out, "full");
        CHECK(has(named.err, "has 1 queue and 2 messages"));
        CHECK_FALSE(has(named.err, "owner key"));
        site.go_on_with("full", named);
        CHECK(site.is_trusted_as("mq.example.org", "full"));
        CHECK(good(site.cmq({"receive", "orders"})).out == "one\n");

        fs::remove(site.path(full.out + "/identity/certificate_names"));  // as from 0.4.0
        CHECK(has(site.restore(full.out, "older").err, "reissue older --name NAME"));
    }

    TEST_CASE("a continuous backup keeps names and settings current, and its context works") {
        ProductionSite site;
        // A backup ends with its key, so it does not use the one that is disabled below.
        const auto key = site.json({"key", "create", "backups", "--role", "operator"});
        std::ofstream(site.path("backups.key")) << key.at("secret_key").get<std::string>();
        const auto follower = site.spawn({"backup", "--follow", "copy", "--secret-id",
                                          key.at("secret_id"), "--secret-key-file", "backups.key"},
                                         "follower.log");
        REQUIRE_MESSAGE(has(follower->read_line(), "current as of"), site.text("follower.log"));
        site.stop();
        good(site.cmq({"certificate", "reissue", "broker", "--name", "new.example.org"}));
        good(site.shell(
            "sed -i 's/ messages_per_second:.*/ messages_per_second: 4321/' broker/cmq.yaml"));
        site.start("broker");
        auto id = site.text("broker/identity/secret_id");
        id.pop_back();
        const std::string as_owner =
            "export $(cmq key owner broker/data/identity/secrets.pem); cmq";
        good(site.shell(as_owner + " key disable --yes " + id));
        const auto disabled = good(site.shell("date -u +%Y-%m-%dT%H:%M:%S.%3NZ")).out;
        await("a current copy", [&] { return site.text("copy/following") > disabled; });
        follower->signal(SIGKILL);
        follower->finish();
        site.stop();

        const auto restored = site.restore("copy", "new");
        CHECK(has(restored.err, "copied limits.messages_per_second: 4321"));
        CHECK(has(restored.err, "has the owner key"));
        site.go_on_with("new", restored);
        good(site.cmq({"key", "create", "mine", "--role", "operator"}));
        CHECK(has(good(site.cmq({"key", "show", id})).out, "disabled"));
        CHECK(site.is_trusted_as("mq.example.org", "new"));
        CHECK(site.is_trusted_as("new.example.org", "new"));
        CHECK_FALSE(site.is_trusted_as("other.example.org", "new"));
    }
}
