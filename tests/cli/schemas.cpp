// What commands print with -o json and -o ndjson is as man/output.schema.json says.
#include <doctest/doctest.h>
#include <signal.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <nlohmann/json.hpp>
#include <set>

#include "tests/cli/listed.h"
#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/needs.h"
#include "tests/support/shards.h"

using namespace cmq::support;
using Json = nlohmann::json;
using Words = std::vector<std::string>;

namespace {

const std::string of_a_line = " -o ndjson";

Words words_in(const std::string& line) {
    std::istringstream words(line);
    return {std::istream_iterator<std::string>(words), {}};
}

/// The names of the schemas that there must be, by what --help offers: "queue list", and for a line
/// of another form "queue list -o ndjson".
std::set<std::string> offered() {
    std::set<std::string> names;
    for (auto words : listed_commands()) {
        std::string name;
        for (const auto& word : words) name += (name.empty() ? "" : " ") + word;
        words.insert(words.begin(), cmq_binary());
        words.emplace_back("--help");
        const auto help = run(words).out;
        if (help.find("|json|") != help.npos) names.insert(name);
        if (help.find("|ndjson|") != help.npos) names.insert(name + of_a_line);
    }
    return names;
}

/// Those of `all` that are not `there`.
std::string missing(const std::set<std::string>& all, const std::set<std::string>& there) {
    std::string names;
    for (const auto& name : all)
        if (!there.contains(name)) names += name + '\n';
    return names;
}

/// Runs commands, and keeps what they print for tests/cli/schemas.py.
class Session {
public:
    const Broker broker;
    const std::set<std::string> names = offered();
    std::set<std::string> ran;  // of `names`
    std::string printed;

    /// `line` is what stands behind `cmq`. Without a form it is JSON, which is returned.
    Json operator()(const std::string& line, const std::string& input = {}) {
        const bool has_form = line.find(" -o ") != line.npos;
        const auto whole = has_form ? line : line + " -o json";
        const auto outcome = broker.cmq(words_in(whole), input).with_status({0, 1, 4, 9});
        CAPTURE(outcome.err);
        return keep(whole, outcome.out);
    }
    /// As a client of `cluster`. `line` names its form.
    void operator()(const Shards& cluster, const std::string& line) {
        keep(line, good(cluster.cmq(words_in(line))).out);
    }
    /// One that prints no JSON.
    std::string plain(const std::string& line) const {
        const auto outcome = broker.cmq(words_in(line));
        REQUIRE_MESSAGE(outcome.status == 0, outcome.err);
        return outcome.out;
    }
    /// Where there are both, also as lines.
    void all_forms(const std::string& line) {
        (*this)(line);
        (*this)(line + of_a_line);
    }
    /// Of a command that goes on until it is interrupted; `cause` makes it print something.
    void follow(const std::string& line, const std::function<void()>& cause) {
        auto options = broker.options();
        auto words = words_in(line);
        words.insert(words.begin(), cmq_binary());
        options.error_file = broker.directory() / "notes";
        Process command(words, options);
        cause();
        auto out = command.read_line() + '\n';
        command.signal(SIGINT);
        keep(line, out + command.finish().out);
    }
    std::string notes() const { return read_file(broker.directory() / "notes"); }
    std::string new_directory() {
        return (broker.directory() / ("new" + std::to_string(++directories_))).string();
    }

private:
    int directories_ = 0;

    Json keep(const std::string& line, const std::string& out) {
        CAPTURE(line);
        const bool is_lines = line.find(of_a_line) != line.npos;
        // From the end, so that "audit retention" is found before "audit".
        const auto found = std::find_if(names.rbegin(), names.rend(), [&](const auto& name) {
            return name.ends_with(of_a_line) == is_lines &&
                   line.starts_with(name.substr(0, name.find(" -o ")) + ' ');
        });
        REQUIRE(found != names.rend());
        const auto& name = *found;
        ran.insert(name);
        REQUIRE_FALSE(out.empty());
        if (!is_lines) {
            const auto json = Json::parse(out);
            printed += name + '\t' + json.dump() + '\n';
            return json;
        }
        std::istringstream lines(out);
        for (std::string one; std::getline(lines, one);) printed += name + '\t' + one + '\n';
        return {};
    }
};

/// With a broker that has nothing.
void look_around(Session& cmq) {
    for (const auto* line : {"queue list", "topic list", "schedule list", "context list",
                             "cluster status", "health", "version", "help exit-codes",
                             "config explain", "context check", "context show", "doctor"})
        cmq(line);
    cmq("top --count 1 --interval 100ms -o ndjson");
    cmq.plain("context add here --endpoint https://x:1");
    cmq.all_forms("context list");
    cmq("context show --reveal");
}

/// One is delayed, one in flight, one a dead letter, one deleted; and each attribute is used.
void use_queues(Session& cmq) {
    cmq("queue create failed");
    cmq("queue create rich --max-receives 1 --max-age 5m --dead-letter failed --trace on");
    cmq("queue create poor --rewind 0s");
    cmq("queue set poor --retry-delay 1s..10m");
    cmq("send rich --group g --attribute colour=red dead");
    cmq("send rich --lines -o ndjson", "deleted\nheld\nleft\n");
    cmq("send rich --delay 1h later");
    const auto take = [&] {
        return cmq("receive rich --no-ack")["messages"][0]["handle"].get<std::string>();
    };
    cmq("release rich " + take());
    cmq("delete rich " + take());
    cmq("extend rich " + take());
    cmq.all_forms("queue peek rich --phase all");
    cmq("queue consumers rich");
    cmq.all_forms("queue peek failed");
    cmq.follow("tail rich -o ndjson", [] {});
    for (const auto* line : {"queue list", "trace --queue rich"}) cmq.all_forms(line);
    for (const auto* queue : {"rich", "failed", "poor"}) cmq(std::string("queue show ") + queue);
    cmq("top --count 1 --interval 100ms -o ndjson");
    cmq("rewind rich --to 10m --dry-run");
    cmq("doctor --idle 0s");
    cmq("import poor", cmq.plain("export rich"));
    cmq("queue copy rich poor");
    cmq("queue redrive failed");
    cmq("queue drain rich poor");
    cmq("send poor --base64", "\xff");
    cmq("receive poor --drain" + of_a_line);
    cmq("receive poor --drain --base64");
    const auto delayed = cmq("send poor --delay 1h never")["messages"][0]["id"].get<std::string>();
    cmq("edit poor " + delayed + " edited");
    cmq("cancel poor " + delayed);
    for (const auto* line : {"set poor --rate 5/m --max-in-flight 2", "pause poor --for 1h",
                             "show poor", "resume poor"})
        cmq(std::string("queue ") + line);
    cmq("queue purge poor --yes");
    cmq("queue delete poor --yes");
    for (const auto* line : {"clock freeze", "clock advance 1s", "clock resume"}) cmq(line);
}

void use_topics(Session& cmq) {
    Process hook({python(), "tests/cli/hook.py"});
    const auto url = " --to http://127.0.0.1:" + hook.read_line();
    cmq("topic create news");
    cmq("topic set news --max-message-size 1KiB");
    cmq.all_forms("topic list");
    const auto publish = [&] {  // nothing is stored while nobody subscribes
        await("a subscriber", [&] {
            return cmq.broker.cmq({"publish", "news", "--tag", "a", "x"}).status == 0;
        });
    };
    cmq.follow("subscribe news -o json", publish);
    cmq.follow("subscribe news -o ndjson", publish);
    cmq.plain("subscribe news own --tag a");
    cmq.plain("subscribe news taken" + url + "/good");
    cmq.plain("subscribe news refused" + url + "/redirects");
    cmq.plain("subscribe news unheard --to http://127.0.0.1:1/");
    cmq.all_forms("publish news --tag a --tag b hello");
    cmq("receive news.own");
    cmq.all_forms("subscription list news");
    cmq.all_forms("topic match news --tag a");
    cmq("top --count 1 --interval 100ms -o ndjson");
    for (const std::string name : {"taken", "refused", "unheard"}) {
        cmq("subscription test news " + name);
        cmq("subscription show news " + name);
    }
    cmq("subscription set news own --tag b");
    for (const auto* line : {"subscription pause news own", "subscription resume news own"})
        cmq(line);
    cmq("subscription show news own --reveal");
    cmq("subscription delete news own --yes");
    cmq("topic create routed --by-routing-key");
    cmq("topic show routed");
    cmq("topic delete routed");
    cmq("topic show news");
}

void use_transactions(Session& cmq) {
    const auto begin = [&] {
        return cmq("send failed --transaction x")["messages"][0]["id"].get<std::string>();
    };
    const auto id = begin();
    cmq.all_forms("transaction list failed");
    cmq("transaction commit failed " + id);
    cmq("transaction rollback failed " + begin());
}

void use_results(Session& cmq) {
    cmq("queue create jobs --results on");
    const auto worker = cmq.broker.start_cmq({"receive", "jobs", "--follow", "--", "sh"});
    cmq.all_forms("send jobs --results --attempts 1 false");
    cmq("send jobs --results", "printf '\\377'");
    auto full = cmq.broker.options();  // A result that cannot be printed stays with the broker.
    full.out_file = "/dev/full";
    for (const auto* form : {" -o json", " -o ndjson"}) {
        const auto said =
            run({cmq_binary(), "send", "jobs", "--results", "pwd"}, full).with_status({1}).err;
        cmq(said.substr(said.find("results jobs "), 45) + form);
    }
    cmq.all_forms("send jobs --results --ticket named --resume pwd");
    for (const std::string form : {"json", "ndjson"}) cmq("run -o " + form + " -- echo", "job\n");
    cmq("send jobs --results --ticket binary --exact", "# \xff");
    cmq.all_forms("results jobs");
    cmq.all_forms("results jobs named --cancel");
    cmq("results jobs named --delete");
    cmq("results jobs --delete --older-than 0s");
}

void use_schedules(Session& cmq) {
    cmq("schedule add often --every 1m --to failed tick");
    cmq.all_forms("schedule list");
    cmq("schedule remove often");
}

void use_tenants(Session& cmq) {
    cmq("namespace create shop --max-queues 3");
    cmq("namespace set shop --max-bytes 1GiB");
    cmq("namespace suspend shop");
    cmq("namespace resume shop");
    cmq("namespace defaults");
    cmq("namespace show shop");
    const auto id =
        cmq("key create web --allow send:* --expires 1h")["secret_id"].get<std::string>();
    cmq("key create --ttl 1h");
    cmq("console");
    cmq("key import AKIDknown --from - --role admin", "its secret");
    cmq("key set " + id + " --description site");
    for (const auto* verb : {"key show ", "key rotate ", "key disable ", "key enable "})
        cmq(verb + id);
    for (const auto* line : {"namespace list", "key list", "audit"}) cmq.all_forms(line);
    cmq("key delete " + id + " --yes");
    cmq("namespace delete shop");
    cmq("audit retention");
}

void measure(Session& cmq) {
    cmq("bench --count 20 --senders 1");
    cmq("bench --duration 100ms --senders 1 --receivers 1 --verify");
}

/// Writes over the middle of what a file has; behind that are zeros.
void damage(const std::string& name) {
    const auto end = read_file(name).find_last_not_of('\0');
    std::fstream file(name, std::ios::in | std::ios::out | std::ios::binary);
    file.seekp(static_cast<std::streamoff>(end / 2));
    file << std::string(512, 'x');
}

void keep_copies(Session& cmq) {
    const auto backups = cmq.new_directory();
    cmq("backup " + backups);
    for (const std::string part : {"/state/0001.db", "/log/1.seg-wal"}) {
        const auto copy = cmq.new_directory();
        cmq("restore " + backups + " --data " + copy);
        cmq("verify " + copy);
        cmq("repair " + copy);
        damage(copy + part);
        cmq("verify " + copy);
        cmq("repair " + copy);
    }
}

/// Nodes that are never started.
void join(Session& cmq) {
    const auto join = [&](const std::string& command) {
        return cmq("cluster " + command + ' ' + cmq.broker.https() + " --port 0 --data " +
                   cmq.new_directory() + " --token " + cmq.plain("cluster token"))["id"]
            .get<std::string>();
    };
    const auto node = join("join");
    cmq("cluster status");
    cmq("cluster rotate start");
    cmq("key owner " + (cmq.broker.data() / "identity/secrets.pem").string());
    join("replace " + node);
}

void use_shards(Session& cmq) {
    const Shards cluster(6);
    for (const auto* line :
         {"queue create orders -o json", "queue create invoices -o json", "cluster set -o json",
          "cluster add-shard --dry-run -o json", "cluster split --queue orders -o json",
          "cluster status -o json", "namespace list -o json",
          "top --shards --count 1 --interval 100ms -o ndjson"})
        cmq(cluster, line);
    for (const auto* line :
         {"queue set orders --max-messages 1", "send orders full", "topic create news",
          "subscribe news all --to queue:orders", "publish news waits"})
        good(cluster.cmq(words_in(line)));
    cmq(cluster, "cluster outboxes -o json");
    cmq(cluster, "cluster remove-shard 2 --dry-run -o json");
}

void watch_events(Session& cmq) {
    cmq.follow("events --interval 100ms -o ndjson", [&] {
        await("the first poll", [&] { return cmq.notes().find("watching") != std::string::npos; });
        cmq("queue create news");
    });
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("what commands print for programs is as its schema says") {
        Session cmq;
        for (const auto use :
             {look_around, use_queues, use_topics, use_transactions, use_results, use_schedules,
              use_tenants, watch_events, measure, keep_copies, join, use_shards})
            use(cmq);
        CHECK(missing(cmq.names, cmq.ran) == "");
        const auto schema = Json::parse(read_file("man/output.schema.json"));
        std::set<std::string> described;
        for (const auto& [name, known] : schema["$defs"].items())
            if (std::islower(name.front())) described.insert(name);
        CHECK(missing(cmq.names, described) == "");
        CHECK(missing(described, cmq.names) == "");
        const auto compared =
            run({python({"jsonschema"}), "tests/cli/schemas.py"}, {}, cmq.printed);
        CHECK_MESSAGE(compared.out == "", compared.out);
        CHECK_MESSAGE(compared.status == 0, compared.err);
    }
}
