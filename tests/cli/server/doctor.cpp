// `cmq doctor`: each finding, and that there is none when all is well.
#include <doctest/doctest.h>

#include <chrono>
#include <nlohmann/json.hpp>

#include "api/plain_words.h"
#include "tests/chaos/faked_clock.h"
#include "tests/chaos/nodes.h"
#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/fake_broker.h"
#include "tests/support/file_broker.h"
#include "tests/support/needs.h"
#include "tests/support/remedy.h"
#include "tests/support/text.h"

using namespace cmq::support;
using namespace std::chrono_literals;
using Json = nlohmann::json;
using Words = std::vector<std::string>;

namespace {

struct Found {
    int status = 0;
    std::map<std::string, Json> findings{};  // by kind

    const Json& operator[](const std::string& kind) const {
        const auto found = findings.find(kind);
        REQUIRE_MESSAGE(found != findings.end(), kind << " is not among " << Json(findings).dump());
        return found->second;
    }
};

Found doctor(const ProcessOptions& options, Words words = {}) {
    words.insert(words.begin(), {cmq_binary(), "doctor", "-o", "json"});
    const auto outcome = run(words, options);
    REQUIRE_MESSAGE(!outcome.out.empty(), outcome.err);
    Found found{outcome.status};
    const auto answer = Json::parse(outcome.out);
    for (const auto& finding : answer["findings"]) found.findings[finding["finding"]] = finding;
    // A case that tries a wrong secret leaves this for an hour. It must not change the status.
    found.findings.erase("wrong-signatures");
    CHECK(found.status == (found.findings.empty() ? 0 : 1));
    return found;
}

bool says(const Json& finding, const std::string& member, std::string_view words) {
    return finding[member].get<std::string>().find(words) != std::string::npos;
}

std::string first_line(const std::string& file) {
    std::string line;
    std::ifstream stream(file);
    std::getline(stream, line);
    return line;
}

void good(const Broker& at, const Words& words) {
    const auto done = at.cmq(words);
    REQUIRE_MESSAGE(done.status == 0, done.err);
}

/// A broker that gives no diagnosis, answers as it is told, and is well at first.
class Patient {
public:
    Patient() {
        fake_.on_get("/readyz", 200);
        has_metrics({});
        has_nodes(R"("state":"up","lag":0,"in_sync":true,"newest_format":6)");
    }
    void is_not_ready(const std::string& why) {
        fake_.on_get("/readyz", 503, R"({"ready":false,"why":")" + why + "\"}");
    }
    void has_metrics(const std::string& lines) { fake_.on_get("/metrics", 200, lines); }
    /// Another node is like this.
    void has_nodes(const std::string& other) {
        const auto node = [](const std::string& number, const std::string& state) {
            return R"({"id":")" + number + R"(","number":)" + number +
                   R"(,"incarnation":1,"address":"","endpoint":"","zone":"","role":"voter",)"
                   R"("progress":"",)" +
                   state + '}';
        };
        const auto answer = R"({"code":0,"message":"","copies_in_sync":2,"format_version":5,)"
                            R"("groups":[],"nodes":[)" +
                            node("1", R"("state":"up","lag":0,"in_sync":true,"newest_format":6)") +
                            ',' + node("2", other) + "]}";
        fake_.on("DescribeCluster", [answer](const auto&) { return answer; });
    }
    void has_cluster(const Json& cluster) {
        fake_.on("DescribeCluster", [answer = cluster.dump()](const auto&) { return answer; });
    }
    ProcessOptions options() const {
        auto options = broker().options();
        options.environment["CMQ_ENDPOINT"] = fake_.url();
        return options;
    }

private:
    FakeBroker fake_;
};

/// A healthy cluster: nodes 1 to 3 are shard 1, nodes 4 to 6 are shard 2, and node 7 is a spare.
Json two_shards() {
    auto cluster = Json::parse(R"({"code":0,"message":"","copies_in_sync":3,"format_version":5,
        "groups":[],"settings":{"replicas":3,"healAfterSeconds":600,"rezoneAfterSeconds":3600,
        "splitAtDiskPercent":60,"splitAtLoadPercent":70,"splitLoadForSeconds":300,
        "copyRateBytes":1024}})");
    auto node = Json::parse(R"({"incarnation":1,"address":"","endpoint":"","zone":"","lag":0,
        "progress":"","state":"up","in_sync":true,"newest_format":6})");
    for (int number = 1; number <= 7; ++number) {
        const bool is_spare = number == 7;
        node["id"] = std::to_string(number);
        node["number"] = number;
        node["shard"] = is_spare ? 0 : (number + 2) / 3;
        node["role"] = is_spare ? "spare" : "voter";
        node["duty"] = is_spare ? "spare" : "replica";
        cluster["nodes"].push_back(node);
    }
    auto shard = Json::parse(R"({"stage":"live","epoch":0,"copies_in_sync":3,"queues":0,
        "messages":0,"stored_bytes":0,"outbox_messages":999,"busy_percent":0,"disk_percent":59,
        "split":"trimmed","recovering":false})");
    for (int id = 1; id <= 2; ++id) {
        shard["id"] = id;
        shard["parent"] = id - 1;
        shard["leader"] = std::to_string(3 * id);
        cluster["shards"].push_back(shard);
    }
    return cluster;
}

/// Returns what doctor says about the cluster: "KIND: WHAT" for each finding and suggestion.
Words diagnosis(const Json& cluster) {
    Patient patient;
    patient.has_cluster(cluster);
    const auto outcome =
        run({cmq_binary(), "doctor", "-o", "json"}, patient.options()).with_status({0, 1});
    REQUIRE_MESSAGE(!outcome.out.empty(), outcome.err);
    const auto answer = Json::parse(outcome.out);
    Words lines;
    for (const auto& one : answer["findings"])
        if (one["finding"] != "not-checked")
            lines.push_back(one["finding"].get<std::string>() + ": " +
                            one["what"].get<std::string>());
    return lines;
}

struct Trouble {
    const char *kind, *words, *cause;
};
const std::vector<Trouble> troubles{
    {"queue-full", "is full", "cmq queue create q --max-messages 1; cmq send q 1; "},
    {"dead-letter-queue-full", "is full",
     "cmq queue create d --max-messages 1; cmq send d 1; "
     "cmq queue create q --dead-letter d --max-receives 1; "},
    {"dead-letter-queue-missing", "does not exist",
     "cmq queue create d; curl -sf $HOOK -d Action=CreateQueue -d QueueName=q "
     "-d Attribute.1.Name=RedrivePolicy --data-urlencode 'Attribute.1.Value="
     R"({"maxReceiveCount":1,"deadLetterTargetArn":"arn:aws:sqs:us-east-1:000000000000:d"}'; )"
     "cmq queue delete d --yes; "},
    {"dead-letters", "holds 1 message",
     "cmq queue create d; cmq queue create q --dead-letter d --max-receives 1; "
     "cmq send q 1; ! cmq receive q -- false; "},
    {"group-blocked", "21 times",
     "cmq queue create q --fifo; seq 2 | cmq send q --lines --group g; "
     "for n in $(seq 21); do cmq receive q -- false || true; done; "},
    {"message-fails", "10 times",
     "cmq queue create q; cmq send q 1; "
     "for n in $(seq 10); do cmq receive q -- false || true; done; "},
    {"no-consumer", "nobody", "cmq queue create q; cmq send q 1; cmq clock advance 6m; "},
    {"paused", "paused",
     "cmq queue create q; cmq send q 1; cmq queue pause q; cmq clock advance 6m; "},
    {"consumers-behind", "16 minutes",
     "cmq queue create q --visibility-timeout 1h; seq 2 | cmq send q --lines; "
     "cmq receive q --no-ack; cmq clock advance 16m; "},
    {"subscription-fails", "does not exist",
     "cmq topic create t; cmq queue create q; cmq subscribe t s --to queue:q; "
     "cmq queue delete q --yes; "},
    {"subscription-fails", "is full",
     "cmq topic create t; cmq queue create q --max-messages 1; "
     "cmq subscribe t s --to queue:q; seq 2 | cmq publish t --lines; cmq clock advance 1m; "},
    {"subscription-fails", "t.s",
     "cmq topic create t; cmq subscribe t s --to $HOOK/missing; cmq publish t 1; "},
    {"schedule-fails", "is full",
     "cmq queue create q --max-messages 1; cmq send q 1; "
     "cmq schedule add s --every 1s --to q 2; cmq clock advance 1s; "},
    {"messages-refused", "does not exist", "! cmq send q 1; "},
    {"messages-refused", "too large",
     "cmq queue create q --max-message-size 1KiB; ! cmq send q \"$(printf %2000d 1)\"; "},
    {"no-subscriber", "nobody", "cmq topic create t; ! cmq publish t 1; "},
    {"quota-reached", "queues", "cmq queue create q; cmq namespace set default --max-queues 1; "},
    {"namespace-suspended", "shop", "cmq namespace create shop; cmq namespace suspend shop; "},
    {"quota-exhausted", "delayed messages",
     "cmq queue create q; cmq namespace set default --max-delayed 0; ! cmq send q 1 --delay 1m; "},
    {"quota-exhausted", "stores 3 bytes",
     "cmq queue create q; cmq namespace set default --max-bytes 4; "
     "cmq send q one; ! cmq send q two; "},
    {"quota-exhausted", "per second",
     "cmq queue create q; cmq namespace set default --messages-per-second 1; "
     "for _ in $(seq 300); do cmq doctor | grep quota-exhausted && break; "
     "seq 2 | cmq send q --lines --timeout 300ms || :; done; "},
    {"rewind-holds-space", "3 bytes of deleted",
     "cmq queue create q --rewind 1d; cmq namespace set default --max-bytes 3; cmq send q one; "
     "cmq receive q; cmq send q two 2>&1 | grep rewind; "
     "cmq queue list --bytes | grep \" 3$\"; "},
    {"rewind-short", "an hour", "cmq queue create q --rewind 1h; "},
    {"faults-pending", "2 pending faults", "cmq chaos --fail-next 2; "},
    {"clock-stopped", "stands still", "cmq clock freeze; "},
};

struct Loss {
    const char *reason, *setup, *cause;
};
const std::vector<Loss> losses{
    {"retention", "cmq queue create q --retention 1m", "cmq send q 1; cmq clock advance 2m; "},
    {"backlog_limit", "cmq topic create t; cmq subscribe t s --max-messages 1",
     "seq 2 | cmq publish t --lines; "},
    {"final_answer", "cmq topic create t; cmq subscribe t s --to $HOOK/missing --final-4xx on",
     "cmq publish t 1; "},
    {"size",
     "cmq topic create t; cmq queue create q --max-message-size 1KiB; "
     "cmq subscribe t s --to queue:q --sns-rules on",
     "cmq publish t \"$(printf %2000d 1)\"; "},
    {"undecided_transaction", "cmq queue create q --retention 4d",
     "cmq send q 1 --transaction; cmq clock advance 16d; "},
};

/// A new broker, and a webhook that takes everything. $HOOK/missing answers with status 404.
struct Site {
    Site() { person.options.environment["HOOK"] = own.http(); }
    void must(const std::string& script) const { cmq::support::good(person.shell(script)); }

    /// Runs `command` for each queue and subscription, with $kind and $name set.
    std::string for_each(const std::string& command) const {
        return cmq::support::good(
                   person.shell("each() { kind=$1; shift; for name; do " + command +
                                "; done; }; "
                                "each queue $(cmq queue list -o 'template={queue}'); "
                                "if cmq subscription show t.s >&2; then each subscription t.s; fi"))
            .out;
    }
    /// After this, only a remedy can make a message expire.
    void keep_everything() const { for_each("cmq $kind set $name --retention forever"); }
    /// Returns the ledgers that have drops.
    std::string drops() const {
        return for_each("cmq $kind show $name -o \"template=$name {dropped}\" | sed '/ 0$/d'");
    }
    void check_month(const std::string& earlier_drops = {}) const {
        must("cmq schedule remove s || :; cmq clock advance 31d");
        CHECK(drops() == earlier_drops);
    }

    FakeBroker hook;
    Broker own;
    OnCall person{own.options()};
};

/// Runs a remedy that starts a broker in the background, then doctor, and stops that broker.
void check_start(const ProcessOptions& options, const std::string& remedy) {
    const auto data = remedy.substr(std::min(remedy.find(" --data"), remedy.size()));
    cmq::support::good(OnCall{options}.shell(remedy + " --port 0; trap \"cmq stop" + data +
                                             "\" EXIT; cmq doctor >&2"));
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("doctor finds nothing where nothing is wrong") {
        const Broker well;
        good(well, {"queue", "create", "orders"});
        good(well, {"send", "orders", "just now"});
        CHECK(doctor(well.options()).findings.empty());
        CHECK(well.cmq({"doctor", "-o", "table"}).out == "nothing is wrong\n");
        const auto silent = doctor(Patient().options());
        CHECK(silent.findings.size() == 1);
        CHECK(says(silent["not-checked"], "what", "no diagnosis"));
    }

    SCENARIO("doctor suggests narrower rights for the keys of a file, and still succeeds") {
        const TemporaryDirectory home;
        const auto folder = home.path() / "broker";
        const ProcessOptions options{.environment = {{"HOME", home.path().string()}}};
        REQUIRE(run({cmq_binary(), "init", folder.string()}, options).status == 0);
        std::ofstream(folder / "keys.yaml")
            << "keys: [{id: one, secret_key_file: identity/secret_key}, {id: two, secret_key: "
               "second}]";
        // With few connections, any limit of open files will do.
        auto settings = read_file(folder / "cmq.yaml");
        const std::string usual = "connections: 60000";
        settings.replace(settings.find(usual), usual.size(), "connections: 100");
        std::ofstream(folder / "cmq.yaml") << settings;
        Process node({cmq_binary(), "serve", "--config", (folder / "cmq.yaml").string(), "--port",
                      "0", "--print-env"},
                     options);
        std::string script;
        for (int lines = 0; lines < 4; ++lines) script += node.read_line() + '\n';
        Outcome told;
        await("the keys are in the state", [&] {
            told = run({"/bin/sh", "-c", script + R"(exec "$0" doctor)", cmq_binary()}, options)
                       .with_status({0, 1});
            return told.out.find("suggestion: 2 keys") != std::string::npos;
        });
        CHECK_MESSAGE(told.status == 0, told.out);
        const auto cured = OnCall{options}.shell(
            script + R"sh(eval "$(cmq doctor -o 'template={remedy}')"; cmq doctor -o table)sh");
        CHECK_MESSAGE(cured.out.ends_with("nothing is wrong\n"), cured.out << cured.err);
    }

    SCENARIO("doctor says why no broker answers") {
        auto options = broker().options();
        auto& environment = options.environment;
        const auto correct = [&](const std::string& kind, const std::string& variable) {
            OnCall{options}.follow(kind);
            environment[variable] = broker().environment().at(variable);
            OnCall{options}.await_end(kind);
        };
        GIVEN("none is configured") {
            environment.erase("CMQ_ENDPOINT");
            CHECK(doctor(options)["no-broker"]["remedy"] == "cmq serve --dev --background");
            const TemporaryDirectory home;
            const OnCall newcomer{{.environment = {{"HOME", home.path()}}}};
            check_start(newcomer.options, newcomer.finding("no-broker"));
        }
        GIVEN("none listens") {
            Broker stopped;
            options = stopped.options();
            stopped.stop();
            const auto remedy = doctor(options)["unreachable"]["remedy"].get<std::string>();
            CHECK(remedy.starts_with("cmq serve --dev --background --data "));
            CHECK(remedy.find(stopped.data().string()) != std::string::npos);
            check_start(options, remedy);
        }
        GIVEN("its CA is not known") {
            environment.erase("CMQ_CA_FILE");
            CHECK(says(doctor(options)["tls-failed"], "what", "is not trusted"));
            correct("tls-failed", "CMQ_CA_FILE");
        }
        GIVEN("it does not know the key") {
            environment["CMQ_SECRET_ID"] = "AKIDnobody";
            CHECK(says(doctor(options)["key-refused"], "remedy", "cmq config explain"));
            correct("key-refused", "CMQ_SECRET_ID");
        }
        GIVEN("its address is none") {
            environment["CMQ_ENDPOINT"] = "ftp://broker";
            CHECK(says(doctor(options)["settings"], "what", "ftp://broker"));
            correct("settings", "CMQ_ENDPOINT");
        }
        GIVEN("it does not take messages") {
            Patient patient;
            patient.is_not_ready("the disk is full");
            CHECK(says(doctor(patient.options())["not-ready"], "what", "the disk is full"));
        }
        GIVEN("it is no broker") {
            FakeBroker fake;
            environment["CMQ_ENDPOINT"] = fake.url();
            CHECK(doctor(options)["no-answer"]["remedy"] == "cmq health --wait 30s");
        }
    }

    SCENARIO("doctor finds settings that contradict, or that nobody reads") {
        auto options = broker().options();
        const auto home = options.directory;
        options.environment["HOME"] = home;
        const auto file = home / ".config" / "cmq" / "contexts.yaml";
        std::filesystem::create_directories(file.parent_path());
        std::ofstream(file) << "contexts: {prod: {endpoint: 'https://prod:1'}}\n";
        std::filesystem::permissions(file, std::filesystem::perms{0644});
        const auto remedy = doctor(options)["contexts-unreadable"]["remedy"].get<std::string>();
        REQUIRE(run({"/bin/sh", "-c", remedy}).status == 0);
        CHECK(doctor(options).findings.empty());
        options.environment["CMQ_CONTEXT"] = "prod";
        CHECK(says(doctor(options)["variables-contradict"], "what", "which is https://prod:1"));
        options.environment.erase("CMQ_CONTEXT");
        REQUIRE(options.environment.contains("CMQ_SECRET_KEY_FILE"));
        options.environment["CMQ_SECRET_KEY"] = "another";
        CHECK(doctor(options)["variables-contradict"]["remedy"] == "unset CMQ_SECRET_KEY");
        options.environment["CMQ_SECRET_KEY"] =
            first_line(options.environment["CMQ_SECRET_KEY_FILE"]);
        CHECK(doctor(options).findings.empty());
        options.environment.erase("CMQ_SECRET_KEY");
        options.environment["CMQ_ENDPIONT"] = "https://prod:1";
        CHECK(says(doctor(options)["variable-unknown"], "why", "CMQ_ENDPOINT"));
        options.environment["CMQ_ENDPIONT"] = options.environment["CMQ_ENDPOINT"];
        options.environment["CMQ_SECRET_KEY"] = "another";
        const auto found = doctor(options);
        std::string remedies;
        for (const auto* kind : {"variable-unknown", "variables-contradict"})
            remedies += found[kind]["remedy"].get<std::string>() + '\n';
        CHECK(OnCall{options}.shell(remedies + "cmq doctor").status == 0);
    }

    SCENARIO("doctor finds queues and subscriptions that need somebody") {
        const Broker own;
        good(own, {"queue", "create", "failed"});
        good(own, {"queue", "create", "jobs", "--max-receives", "1", "--dead-letter", "failed"});
        good(own, {"send", "jobs", "bad"});
        CHECK(own.cmq({"receive", "jobs", "--", "false"}).status != 0);
        good(own, {"send", "jobs", "forgotten"});
        good(own, {"topic", "create", "news"});
        good(own, {"queue", "create", "nowhere"});
        good(own, {"subscribe", "news", "gone", "--to", "queue:nowhere"});
        good(own, {"queue", "delete", "nowhere", "--yes"});
        CHECK(doctor(own.options()).findings.contains("dead-letters"));
        const auto found = doctor(own.options(), {"--idle", "0s"});
        CHECK(says(found["dead-letters"], "remedy", "cmq queue redrive failed"));
        CHECK(says(found["dead-letters"], "remedy", "cmq queue drain failed QUEUE"));
        CHECK(says(found["no-consumer"], "what", "nobody receives from \"jobs\": 1 message"));
        CHECK(says(found["subscription-fails"], "what", "the queue does not exist"));
        WHEN("somebody receives") {
            good(own, {"receive", "jobs", "--no-ack"});
            CHECK_FALSE(doctor(own.options(), {"--idle", "0s"}).findings.contains("no-consumer"));
        }
    }

    SCENARIO("the command that doctor prints ends its finding") {
        need_tools({"curl"});
        for (const auto& trouble : troubles) {
            INFO(std::string(trouble.cause));
            const Site site;
            site.must(trouble.cause);
            site.person.await_finding(trouble.kind);
            CHECK(has(site.person.finding(trouble.kind, "what"), trouble.words));
            if (!has(trouble.cause, "chaos")) site.keep_everything();  // It would use up faults.
            site.person.cure(trouble.kind,
                             {{"# start the queue's worker", "; cmq receive q --drain -- cat #"},
                              {"URL", site.hook.url()}});
            site.check_month();
        }
    }

    SCENARIO("a remedy keeps a blocking payment, and says that it gives up the order") {
        for (const std::string existing : {"", "cmq queue create q-dead; "}) {
            const Site site;
            site.must(existing +
                      "cmq queue create q --fifo --retention forever; seq 2 | cmq send q --lines; "
                      "for n in $(seq 10); do cmq receive q -- false || true; done");
            CHECK(has(site.person.await_finding("group-blocked"), "gives up the order"));
            site.person.cure("group-blocked");
            site.check_month();
            CHECK(site.own.cmq({"receive", "q-dead"}).out == "1\n");
        }
    }

    SCENARIO("a remedy sets aside the message that holds up a webhook") {
        const Site site;
        site.must("cmq topic create t; cmq subscribe t s --to $HOOK/missing; cmq publish t 1");
        const auto remedy = site.person.await_finding("subscription-fails");
        CHECK(site.person.finding("subscription-fails", "subject") == "t.s");
        site.must(remedy.substr(remedy.find("cmq queue create")));
        await("the dead letter", [&] {
            site.must("cmq clock advance 1d");
            return site.own.cmq({"receive", "t-s-dead"}).out == "1\n";
        });
        site.check_month();
    }

    SCENARIO("a remedy does not deliver a transaction that was never committed") {
        const Site site;
        site.must(
            "cmq queue create d --retention forever; "
            "cmq queue create q --dead-letter d --max-receives 1 --retention 4d; "
            "cmq send q undecided --transaction; cmq clock advance 16d");
        site.person.await_finding("dead-letters");
        site.keep_everything();
        const auto id = site.own.cmq({"send", "q", "failed"}).out;
        site.must("! cmq receive q -- false");
        CHECK(has(site.person.await_finding("dead-letters"), "never committed"));
        site.person.follow("dead-letters", {{"ID", id.substr(0, id.find('\n'))}});
        site.check_month();
        CHECK(site.own.cmq({"receive", "q", "--drain"}).out == "failed\n");
        CHECK(site.own.cmq({"receive", "d", "--drain"}).out == "undecided\n");
    }

    SCENARIO("a drop is reported for an hour, and the remedy prevents the next") {
        for (const auto& loss : losses) {
            INFO(std::string(loss.reason));
            const Site site;
            site.must(loss.setup);
            site.must(loss.cause);
            site.person.await_finding("messages-dropped");
            const auto dropped = site.drops();
            CHECK_FALSE(dropped.empty());
            if (!has(loss.setup, "--retention")) site.keep_everything();
            site.person.follow("messages-dropped");
            site.must("cmq clock advance 50m");
            CHECK(has(site.person.finding("messages-dropped", "what"),
                      cmq::broker::drop_reason_text(loss.reason)));
            site.must(std::string("cmq clock advance 10m; ") + loss.cause + "cmq wait");
            CHECK(site.person.finding("messages-dropped").empty());
            site.check_month(dropped);
        }
    }

    SCENARIO("a recent drop or refusal fails doctor only with --strict") {
        for (const auto* cause :
             {"cmq queue create q --retention 1m; cmq send q 1; cmq clock advance 2m",
              "! cmq send missing 1"}) {
            const Site site;
            site.must("cmq doctor --strict");
            site.must(cause);
            await("the finding", [&] { return site.own.cmq({"doctor", "--strict"}).status == 1; });
            const auto lenient = site.own.cmq({"doctor", "-o", "template={severity}"});
            CHECK(lenient.status == 0);
            CHECK(lenient.out == "warning\n");
            site.must("cmq queue create full --max-messages 1; cmq send full 1");
            CHECK(site.own.cmq({"doctor"}).status == 1);
        }
    }

    SCENARIO("a drop outlasts a restart, and shows in the metric") {
        need_tools({"curl"});
        Site site;
        site.must("cmq queue create q --retention 1m; cmq send q 1; cmq clock advance 2m");
        site.person.await_finding("messages-dropped");
        site.own.stop();
        site.own.restart();
        await("the metric", [&] {
            return has(run({tool("curl"), "-s", site.own.http() + "/metrics"}).out,
                       R"(cmq_findings{finding="messages-dropped",severity="warning"} 1)");
        });
    }

    SCENARIO("a team sees its own findings, and an operator cures those of any namespace") {
        const Site site;
        site.must("cmq namespace create team; cmq queue create q");
        const auto with_key = [&site](const std::string& rights) {
            const auto made =
                site.person.shell("cmq key create -o json --namespace team " + rights);
            const auto key = Json::parse(made.out);
            auto member = site.person;
            member.options.environment.erase("CMQ_SECRET_KEY_FILE");
            member.options.environment["CMQ_SECRET_ID"] = key.at("secret_id").get<std::string>();
            member.options.environment["CMQ_SECRET_KEY"] = key.at("secret_key").get<std::string>();
            return member;
        };
        const auto admin = with_key("--role admin"), narrow = with_key("--allow send:other");
        site.must("! cmq send missing 1");
        CHECK(doctor(admin.options).findings.empty());
        CHECK(admin.shell("cmq queue create q --max-messages 1; cmq send q 1").status == 0);
        CHECK(admin.finding("queue-full") == "cmq queue set q --max-messages 100");
        CHECK(doctor(narrow.options).findings.empty());
        CHECK(site.person.finding("queue-full", "namespace") == "team");
        site.person.cure("queue-full");
    }

    SCENARIO("doctor finds nodes that are not well") {
        Patient patient;
        patient.has_nodes(R"("state":"down","lag":9,"in_sync":false,"newest_format":6)");
        CHECK(says(doctor(patient.options())["node-down"], "what", "node 2"));
        patient.has_nodes(R"("state":"up","lag":9,"in_sync":false,"newest_format":5)");
        const auto found = doctor(patient.options());
        CHECK(says(found["node-behind"], "what", "9 entries"));
        CHECK(says(found["versions-differ"], "what", "node 2 runs an older release"));

        patient.has_nodes(R"("state":"up","lag":0,"in_sync":true,"newest_format":6)");
        patient.has_metrics(
            "cmq_build_info{version=\"0.0.1\"} 1\n"
            "cmq_disk_free_bytes 1500000000\ncmq_disk_reserve_bytes 1000000000\n"
            "cmq_certificate_expires_seconds{certificate=\"listener\"} 864000.5\n"
            "cmq_certificate_expires_seconds{certificate=\"node\"} 8640000\n");
        const auto page = doctor(patient.options());
        CHECK(says(page["versions-differ"], "what", "runs cmq 0.0.1"));
        CHECK(says(page["disk-nearly-full"], "what", "has 1.4 GiB"));
        CHECK(says(page["certificate-ends"], "what", "for clients ends in 10 days"));
        patient.has_metrics("cmq_disk_free_bytes 9\ncmq_disk_reserve_bytes 1000000000\n");
        CHECK(says(doctor(patient.options())["disk-full"], "why", "refuses messages"));
    }

    SCENARIO("doctor finds a broker that may open too few files") {
        const TemporaryDirectory home;
        const auto port_file = home.path() / "ports";
        ProcessOptions options;
        options.environment["HOME"] = home.path();
        Process serve({"/bin/sh", "-c",
                       "ulimit -n 400; exec " + cmq_binary() + " serve --dev --port 0 --print-env"},
                      options);
        REQUIRE_FALSE(serve.read_line().empty());
        CHECK(says(doctor(options)["open-files"], "remedy", "ulimit -n"));
        serve.signal(SIGTERM);
        CHECK(serve.finish().status == 0);
        check_start(options, "ulimit -n $(ulimit -Hn); cmq serve --dev --background");
    }

    SCENARIO("doctor finds a shard that does not serve, is full, or cannot deliver") {
        CHECK(diagnosis(two_shards()).empty());
        const auto with = [](const char* key, const Json& value) {
            auto cluster = two_shards();
            cluster["shards"][1][key] = value;
            return diagnosis(cluster);
        };
        CHECK(with("leader", "0") == Words{"shard-down: shard 2 has no leader"});
        CHECK(with("recovering", true) ==
              Words{"shard-recovering: shard 2 was repaired, and is not serving yet"});
        CHECK(with("disk_percent", 60) == Words{"shard-full: shard 2 fills 60 % of a disk"});
        CHECK(with("outbox_messages", 1'000) ==
              Words{"outbox-backlog: 1000 messages of shard 2 wait for queues in other shards"});
    }

    SCENARIO("doctor finds the nodes that shards lack, and suggests shards to five nodes") {
        auto cluster = two_shards();
        auto& nodes = cluster["nodes"];
        const std::string down = "node-down: node 4 () is down";
        nodes[3]["state"] = "down";
        CHECK(diagnosis(cluster) == Words{down});
        cluster["shards"][1]["split"] = "finished";
        CHECK(diagnosis(cluster) ==
              Words{down, "split-waits: a split waits for node 4 of shard 2"});
        cluster["shards"][1]["split"] = "trimmed";
        nodes.erase(6);
        CHECK(diagnosis(cluster) == Words{down, "shard-short: shard 2 has 2 of 3 replicas",
                                          "no-spare: the cluster has no spare node"});
        nodes.erase(3);
        cluster.erase("settings");
        CHECK(diagnosis(cluster) ==
              Words{"replicas-unset: each of the 5 nodes holds a copy of all messages"});
        cluster["nodes"].erase(4);
        CHECK(diagnosis(cluster).empty());
    }

    SCENARIO("doctor finds a clock that is wrong") {
        const TemporaryDirectory directory;
        const cmq::chaos::FakedClock clock(directory.path() / "clock");
        clock.move(-1h);
        auto options = broker().options();
        for (const auto& [name, value] : clock.place().environment)
            options.environment[name] = value;
        CHECK(says(doctor(options)["clock-off"], "what", "the clock of this machine is 1h behind"));
        clock.move(0h);
        OnCall{options}.await_end("clock-off");
    }

    SCENARIO("doctor reports a certificate until it is renewed") {
        const TemporaryDirectory directory;
        const cmq::chaos::FakedClock clock(directory.path() / "clock");
        Broker own({}, clock.place().environment);
        const OnCall person{own.options()};
        // These take the names of the temporary files, so the broker cannot renew it.
        const auto obstacles = {own.data() / "identity/key.pem.new",
                                own.data() / "identity/certificate.pem.new"};
        for (const auto& one : obstacles) std::filesystem::create_directory(one);
        clock.move(std::chrono::days{813});
        person.await_finding("certificate-ends");
        own.stop();
        for (const auto& one : obstacles) std::filesystem::remove(one);
        own.restart();
        person.await_end("certificate-ends");
    }

    SCENARIO("the advice of doctor completes a cluster, and brings it back") {
        cmq::chaos::Nodes nodes(cmq::chaos::steady_places(2));
        const OnCall person{{.environment = nodes.environment()}};
        const auto join = [&](const std::string& kind, const std::string& options) {
            auto place = cmq::chaos::steady_place();
            place.data = nodes.directory() / kind;
            person.follow(kind, {{"ADDRESS", nodes.join_address()},
                                 {"DIRECTORY", place.data.string() + " --port 0" + options}});
            return place;
        };
        cmq::support::good(person.shell("cmq cluster set --replicas 3"));
        nodes.add_joined(join("shard-short", ""));
        person.await_end("shard-short");

        const FakeBroker stranger;
        const auto spare =
            join("no-spare", " --advertise https://127.0.0.1:" + std::to_string(stranger.port()));
        Process misplaced({cmq_binary(), "serve", "--config", spare.data / "cmq.yaml"},
                          {.environment = {{"HOME", nodes.directory()}}});
        person.follow("node-unreachable");
        misplaced.signal(SIGTERM);
        cmq::support::good(misplaced.finish());
        nodes.add_joined(spare);
        for (const auto* kind : {"no-spare", "node-unreachable"}) person.await_end(kind);

        nodes.await("three voters", [&] {
            return !has(cmq::support::good(person.shell("cmq cluster status")).out, "learner");
        });
        nodes.kill(0);
        nodes.kill(1);
        auto survivor = person;
        survivor.options.environment["CMQ_ENDPOINT"] = nodes.url(2, "https");
        Found outage;
        await("the outage", [&] {
            outage = doctor(survivor.options, {"--timeout", "1s"});
            return outage.findings.contains("not-ready") && outage.findings.contains("no-answer");
        });
        CHECK(outage.findings.contains("not-checked"));
        auto both = survivor.options;
        both.environment["CMQ_ENDPOINT"] += ',' + nodes.url(0, "https");
        const auto advice = Json(doctor(both).findings).dump();
        CHECK_MESSAGE(!has(advice, "cmq cluster status"), advice);
        nodes.start(0);
        nodes.start(1);
        for (const auto* kind : {"not-ready", "no-answer"}) {
            cmq::support::good(survivor.shell(outage[kind]["remedy"].get<std::string>()));
            survivor.await_end(kind);
        }
    }

    SCENARIO("doctor makes spares of surplus replicas") {
        const cmq::chaos::Nodes nodes(cmq::chaos::steady_places(5));
        OnCall{{.environment = nodes.environment()}}.cure("replicas-unset");
    }

    SCENARIO("doctor gives a data directory back to its user") {
        need_root();
        Broker stopped;
        stopped.stop();
        const OnCall person{{.directory = stopped.data()}};
        cmq::support::good(person.shell("chown 12345 .; chmod 555 ."));
        const auto look = [&stopped] {
            return run({tool("setpriv"), "--bounding-set=-dac_override", cmq_binary(), "doctor",
                        "--data", stopped.data(), "-o", "template={finding} {remedy}"})
                .with_status({0, 1});
        };
        const std::string found = look().out, prefix = "data-forbidden sudo ";
        REQUIRE_MESSAGE(found.starts_with(prefix), found);
        cmq::support::good(person.shell(found.substr(prefix.size())));
        CHECK(look().status == 0);
    }

    SCENARIO("doctor looks at a data directory whose broker does not run") {
        Broker stopped;
        const auto look = [&stopped] {
            return doctor(broker().options(), {"--data", stopped.data().string()});
        };
        CHECK(look().findings.empty());
        stopped.stop();
        CHECK(look().findings.empty());
        const auto port = stopped.http().substr(stopped.http().rfind(':') + 1);
        Process other({python(), "-u", "-m", "http.server", "--bind", "127.0.0.1", port});
        REQUIRE_FALSE(other.read_line().empty());
        CHECK(says(look()["port-taken"], "what", "at port " + port));
        other.signal(SIGKILL);
        (void)other.finish();
        CHECK(look().findings.empty());
        const auto nowhere = run({cmq_binary(), "doctor", "--data", "/nowhere"});
        CHECK(nowhere.status == 3);
        CHECK(nowhere.err.find("/nowhere is not a data directory") != std::string::npos);
    }
}
