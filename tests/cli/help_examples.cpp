// Each example of each `--help` is run as it stands there, by a shell, against a broker that was
// started as the first example says.
#include <doctest/doctest.h>
#include <signal.h>

#include <cstdlib>
#include <fstream>
#include <regex>
#include <utility>

#include "tests/cli/listed.h"
#include "tests/support/needs.h"
#include "tests/support/temporary.h"

using namespace cmq::support;

namespace {

/// A person's home, with a broker of his own.
class Home {
public:
    Home() { start(); }

    void start() {
        broker_ = std::make_unique<Process>(
            std::vector<std::string>{cmq_binary(), "serve", "--dev", "--port", "0", "--print-env"},
            options());
        REQUIRE_FALSE(broker_->read_line().empty());  // ready
    }
    void stop() {
        REQUIRE(run_line("cmq stop").status == 0);
        REQUIRE(broker_->finish().status == 0);
    }

    ProcessOptions options() const {
        ProcessOptions options;
        const auto folder = std::filesystem::path(cmq_binary()).parent_path().string();
        options.environment["HOME"] = directory_.path();
        options.environment["PATH"] = folder + ":/usr/bin:/bin";
        options.directory = directory_.path();
        return options;
    }
    std::vector<std::string> shell(const std::string& line) const {
        return {"/bin/bash", "-c", line};
    }
    Outcome run_line(const std::string& line) const { return run(shell(line), options()); }

    /// A queue with one message deleted, one in flight and one ready.
    void prepare() const {
        const auto prepared = run_line(
            "cmq context use dev && cmq queue delete orders --yes; cmq queue create failed; "
            "cmq queue create orders --rewind 1h --trace on && seq 3 | cmq send orders --lines && "
            "cmq receive orders && "
            "cmq receive orders --no-ack");
        REQUIRE_MESSAGE(prepared.status == 0, prepared.err);
    }

    /// A topic as `line` needs it.
    void prepare_topic(const std::string& line) const {
        const auto has = [&](const char* word) { return line.find(word) != std::string::npos; };
        std::string words =
            "cmq subscription delete news audit; cmq subscription delete news web; "
            "cmq topic delete news; cmq queue create audit; ";
        if (!has("cmq topic create")) words += "cmq topic create news; ";
        if (has("cmq subscription") || has("cmq publish"))
            words += "cmq subscribe news audit --to queue:audit; ";
        if (has("cmq subscription test")) {
            hook_ =
                std::make_unique<Process>(std::vector<std::string>{python(), "tests/cli/hook.py"});
            words += "cmq subscribe news web --to http://127.0.0.1:" + hook_->read_line() + "/good";
        }
        run_line("(" + words + ") >/dev/null 2>&1");
    }

    /// A namespace and a key as `line` needs them.
    void prepare_tenants(const std::string& line) const {
        const auto has = [&](const char* word) { return line.find(word) != std::string::npos; };
        if (has(" shop") && !has("cmq namespace create"))
            run_line("cmq namespace create shop").with_status({0, 7});
        if (has("cmq key import")) {
            run_line("cmq key delete AKIDbilling --yes; echo secret > billing.key");
        } else if (has("AKIDbilling")) {
            run_line("echo secret | cmq key import AKIDbilling --from - --allow send:invoices")
                .with_status({0, 7});
        }
    }

    /// A result stays with the broker if its sender cannot print it.
    void prepare_ticket() const {
        run_line(
            "cmq queue create convert --results on; cmq receive convert --wait 5m -- cat & "
            "cmq send convert job --results 2>&1 > /dev/full | grep -Eo '[0-9a-f]{32}' > ticket");
    }

private:
    TemporaryDirectory directory_;
    std::unique_ptr<Process> broker_;
    mutable std::unique_ptr<Process> hook_;  // a web server
};

/// cluster: wants other nodes. stops: Home::stop runs it.
enum class Kind { plain, creates, endless, offline, cluster, stops };

Kind kind_of(const std::string& line) {
    const auto has = [&](const char* word) { return line.find(word) != std::string::npos; };
    if (has("cmq cluster")) return Kind::cluster;
    if (has("cmq stop")) return Kind::stops;
    const bool watches = has("cmq subscribe") && !has("--to");
    const bool looks_on = has("cmq tail") || has("cmq events") || line == "cmq top";
    if (has("cmq serve") || looks_on || has("--follow") || watches) return Kind::endless;
    if (has("cmq verify") || has("cmq repair")) return Kind::offline;
    return has("cmq queue create") && !has("cmq with") ? Kind::creates : Kind::plain;
}

/// With CMQ_EXAMPLES, returns those of an earlier release (tests/releases/examples.py).
std::vector<std::string> examples_for(const std::vector<std::string>& command) {
    const char* folder = std::getenv("CMQ_EXAMPLES");
    if (!folder) return listed_examples(command);
    auto name = std::string(folder) + "/cmq";
    for (const auto& word : command) name += '-' + word;
    std::ifstream file(name);
    std::vector<std::string> lines;
    for (std::string line; std::getline(file, line);) lines.push_back(line);
    return lines;
}

/// URLs of other hosts are moved to loopback, so that no fault can make the test contact them.
std::vector<std::string> examples_of(Kind kind) {
    const std::regex remote(R"(://[\w.]*example\.(com|org)(:\d+)?)");
    static std::vector<std::string> all;
    if (all.empty())
        for (const auto& command : listed_commands())
            for (const auto& line : examples_for(command)) all.push_back(line);
    std::vector<std::string> found;
    for (const auto& line : all)
        if (kind_of(line) == kind)
            found.push_back(std::regex_replace(line, remote, "://127.0.0.1:1"));
    REQUIRE_FALSE(found.empty());
    return found;
}

void check_good(const Home& home, const std::string& line) {
    const auto outcome = home.run_line(line);
    CHECK_MESSAGE(outcome.status == 0, line << "\n" << outcome.out << outcome.err);
}

/// It says something, and ends well when it is interrupted.
void check_endless(const Home& home, std::string line) {
    const bool serves = line.find("cmq serve") != std::string::npos;
    // The ports that it takes by itself may be taken by others here.
    if (serves) line += " --port 0 --print-env";
    if (line.starts_with("cmq subscribe")) {
        home.prepare_topic(line);
        line =
            "for n in $(seq 1200); do cmq publish news --tag sport goal && break; sleep 0.1; "
            "done >/dev/null 2>&1 & exec " +
            line;
    }
    if (line.starts_with("cmq events"))
        line =
            "for n in $(seq 50); do cmq queue create new-$n; sleep 0.1; done >/dev/null 2>&1 & "
            "exec " +
            line;
    CAPTURE(line);
    Process endless(home.shell(line), home.options());
    CHECK_FALSE(endless.read_line().empty());
    endless.signal(SIGINT);
    const auto outcome = endless.finish();
    CHECK_MESSAGE(outcome.status == (serves ? 0 : 130), outcome.err);
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("each example of --help does what it says") {
        Home home;
        // What an example names is prepared before it, and again for the next one.
        const std::regex queue("orders|failed|cmq (context|clock)"), topic("news|cmq topic");
        std::string previous = "orders news";
        for (const auto& line : examples_of(Kind::plain)) {
            if (line.starts_with("cmq doctor")) {  // in time, it objects to what others have left
                const Home fresh;
                fresh.prepare();
                check_good(fresh, line);
                continue;
            }
            const auto both = std::exchange(previous, line) + '\n' + line;
            if (std::regex_search(both, queue)) home.prepare();
            if (std::regex_search(both, topic)) home.prepare_topic(line);
            home.prepare_tenants(line);
            if (line.starts_with("cmq results")) home.prepare_ticket();
            if (line.starts_with("cmq wait orders")) home.run_line("cmq queue purge orders --yes");
            if (line.starts_with("cmq expect"))  // It waits until no message is in flight.
                home.run_line("cmq release orders --match '== 2'");
            check_good(home, line);
        }
        for (const auto& line : examples_of(Kind::creates)) {
            REQUIRE(home.run_line("cmq context use dev && cmq queue delete orders --yes").status ==
                    0);
            check_good(home, line);
        }
        home.prepare();
        const auto endless = examples_of(Kind::endless);
        for (const auto& line : endless)
            if (line.find("cmq serve") == std::string::npos) check_endless(home, line);
        home.stop();
        for (const auto& line : examples_of(Kind::offline)) check_good(home, line);
        for (const auto& line : endless)
            if (line.find("cmq serve") != std::string::npos) check_endless(home, line);
    }
}
