// Files and commands on the same keys: no file revives a secret, and no seed stops the broker.
#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <random>
#include <set>
#include <sstream>

#include "tests/support/broker.h"
#include "tests/support/remedy.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

/// A broker without --dev, which applies seed.yaml at each start. The secret of a key is in ID.key.
class SeededBroker {
public:
    explicit SeededBroker(const std::string& keys) {
        person.options = {{{"HOME", home.path()}}, home.path()};
        out("cmq init real");
        for (const auto* id : {"A1", "A2", "A3", "B1"}) add_secret(id);
        seed(keys);
        good(restart());
    }
    SeededBroker(const SeededBroker&) = delete;
    SeededBroker& operator=(const SeededBroker&) = delete;
    ~SeededBroker() { stop(); }

    void add_secret(const std::string& id) const {
        home.write(id + ".key", "made-up-0123456789-" + id);
    }
    void seed(const std::string& keys) const {
        home.write("seed.yaml", "namespaces: {team: {queues: {q: {}}, keys: {" + keys + "}}}");
    }
    Outcome restart() {
        stop();
        auto& environment = person.options.environment = {{"HOME", home.path()}};
        auto started = person.shell(R"(
            cmq serve --config real/cmq.yaml --background --port 0 --seed seed.yaml \
                --print-env > env
            . ./env; echo "$CMQ_ENDPOINT"; echo "$CMQ_CA_FILE"
            cmq key owner real/data/identity/secrets.pem | cut -d= -f2-)");
        std::istringstream lines(started.out);
        for (const auto* name : {"CMQ_ENDPOINT", "CMQ_CA_FILE", "CMQ_SECRET_ID", "CMQ_SECRET_KEY"})
            std::getline(lines, environment[name]);
        return started;
    }
    std::string out(const std::string& script) const { return good(person.shell(script)).out; }
    Outcome apply(const std::string& words) const { return person.shell("cmq apply " + words); }
    /// Runs `cmq key WORDS`, and returns the id of the new key.
    std::string make(const std::string& words) const {
        return out("id=$(cmq key " + words +
                   " --save-secret new -o 'template={secret_id}'); mv new $id.key; printf $id");
    }
    bool works(const std::string& id) const {
        const auto shown = person.shell("CMQ_SECRET_ID=" + id + " CMQ_SECRET_KEY=$(cat " + id +
                                        ".key) \"$0\" key show");
        REQUIRE_MESSAGE((shown.status == 0 || shown.status == 6), shown.err);
        return shown.status == 0;
    }
    std::string conflict() const { return person.finding("seed-not-in-force", "what"); }

    TemporaryDirectory home;
    OnCall person;

private:
    void stop() const { person.shell("cmq stop --data real/data").with_status({0, 3}); }
};

std::string key_entry(const std::string& name, const std::string& id,
                      const std::string& more = "") {
    return name + ": {role: admin, id: " + id + ", secret_file: " + id + ".key, " + more + "}, ";
}

/// Returns the commands that a revocation lists.
std::string commands_in(const std::string& err) {
    std::string commands;
    std::istringstream lines(err);
    for (std::string line; std::getline(lines, line);)
        if (line.starts_with("    cmq ")) commands += line.substr(4) + '\n';
    return commands;
}

std::string as_key(const std::string& id) {
    return "export CMQ_SECRET_ID=" + id + " CMQ_SECRET_KEY=$(cat " + id + ".key); ";
}

/// Mixes files and commands, and knows which secrets must never work again.
class RandomKeyChanges {
public:
    explicit RandomKeyChanges(unsigned seed) : random_(seed) {
        live_.insert(site_.make("create --role admin --namespace team"));
        site_.out("cmq apply --export --all-namespaces > export.yaml");
    }

    void step() {
        const auto choice = random_() % 10;
        CAPTURE(choice);
        if (choice < 3)
            command(choice);
        else if (choice == 3)
            edit_seed();
        else if (choice == 4)
            site_.out("cmq apply --export --all-namespaces > export.yaml");
        else if (choice < 7)
            good(site_.restart());
        else
            apply();
        const auto states = site_.out("cmq key list -o 'template={secret_id} {state}'");
        const auto is_enabled = [&states](const std::string& id) {
            return has(states, id + " enabled");
        };
        for (const auto& id : dead_) REQUIRE_MESSAGE(!is_enabled(id), id);
        for (const auto& id : live_)
            if (!is_enabled(id)) dead_.insert(id);
        std::erase_if(live_, [this](const std::string& id) { return dead_.contains(id); });
    }

    void check_secrets() const {
        for (const auto& id : dead_) CHECK_MESSAGE(!site_.works(id), id);
        for (const auto& id : live_) CHECK_MESSAGE(site_.works(id), id);
    }

private:
    void command(std::uint64_t choice) {
        std::erase_if(order_, [this](const std::string& id) { return dead_.contains(id); });
        for (const auto& id : live_)
            if (std::ranges::count(order_, id) == 0) order_.push_back(id);
        if (order_.empty()) return edit_seed();
        const auto id = order_[random_() % order_.size()];
        if (choice != 0) live_.insert(site_.make("rotate " + id + " --grace 0s"));
        if (choice != 1) site_.out("cmq key delete --yes " + id);
        dead_.insert(id);
    }

    void edit_seed() {
        const auto id = "V" + std::to_string(++version_);
        site_.add_secret(id);
        site_.out("cp seed.yaml old.yaml");
        site_.seed(key_entry("app", id, "keep_old_secret: 0s, enabled: true, expires: never"));
        good(site_.apply("seed.yaml"));
        REQUIRE(site_.works(id));
        live_.insert(id);
    }

    void apply() {
        constexpr std::array files{"seed.yaml", "export.yaml", "old.yaml"};
        std::string words = files.at(random_() % (version_ == 0 ? 2 : 3));
        if (random_() % 2 == 0) words += " --prune --yes";
        if (random_() % 2 == 0) words += " --defaults";
        const auto done = site_.apply(words + " --save-secrets $(mktemp -d -p .)");
        REQUIRE_MESSAGE((done.status == 0 || has(done.err, "this name has the id")), done.err);
    }

    SeededBroker site_{key_entry("app", "A1") + key_entry("web", "B1")};
    std::mt19937 random_;
    std::set<std::string> live_{"A1", "B1"}, dead_;
    std::vector<std::string> order_{"A1", "B1"};  // by age, since new ids are random
    int version_ = 0;
};

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("seeded keys: a start skips a rotated or deleted key, and says so") {
        SeededBroker site(key_entry("app", "A1") + key_entry("web", "B1"));
        CHECK(site.conflict().empty());
        const auto next = site.make("rotate A1 --grace 0s");
        site.out("cmq key delete B1 --yes; cmq queue delete q --namespace team --yes");
        const auto log = good(site.restart()).err;
        CHECK_MESSAGE(has(log, "seed_entry_skipped"), log);
        CHECK(has(site.conflict(), "\"team/app\" is skipped: it was rotated to \"" + next));
        CHECK((site.works(next) && !site.works("A1") && !site.works("B1")));
        CHECK(site.out("cmq queue list --namespace team") == "q\n");
        CHECK(site.apply("seed.yaml").status == 7);

        site.seed(key_entry("web", "B1"));
        CHECK(has(good(site.apply("seed.yaml")).out, "skipped key team/web\n"));
        CHECK(site.apply("seed.yaml --diff --strict").status == 11);
        site.out("cmq key import B1 --from B1.key --role admin --namespace team");
        good(site.restart());
        CHECK((site.works("B1") && site.conflict().empty()));

        site.seed(key_entry("app", "A2"));  // No command has caused these conflicts.
        CHECK(site.restart().status == 7);
        site.seed("fresh: {role: admin}");
        CHECK(site.restart().status == 2);
    }

    SCENARIO("seeded keys: no other command on keys or namespaces stops a start") {
        SeededBroker site(key_entry("app", "A1"));
        const auto conflict_after = [&site](const std::string& script) {
            CAPTURE(script);
            site.out(script);
            good(site.restart());
            return site.conflict();
        };
        CHECK(conflict_after("cmq namespace suspend team").empty());
        site.out("cmq namespace resume team");
        for (const std::string change : {"set --allow send:q", "delete"})  // the key that seeds
            CHECK(conflict_after("cmq key " + change + " --yes $(. ./env; echo $CMQ_SECRET_ID)")
                      .empty());
        CHECK(has(conflict_after("cmq namespace set team --name crew"), "it was renamed"));
        site.out("cmq namespace set crew --name team --max-queues 0");
        CHECK(has(conflict_after("cmq queue delete q --namespace team --yes"), "max_queues"));
        site.out("cmq namespace set team --max-queues 1; cmq key set A1 --name other");
        CHECK(has(conflict_after("cmq key create --name app --role admin --namespace team"),
                  "renamed"));
        site.seed("app: {role: admin}, " + key_entry("other", "A1"));
        CHECK(has(conflict_after("cmq namespace delete team --with-contents --yes"), "deleted"));
        CHECK_FALSE(site.works("A1"));
    }

    SCENARIO("seeded keys: an old export neither prunes a successor nor revives a leaked key") {
        const SeededBroker site("");
        const auto leaked = site.make("create --role admin --namespace team");
        const auto dated = site.make("create --role admin --namespace team --expires 1h");
        CHECK(has(site.out("cmq apply --export --all-namespaces | tee all.yaml"), dated));
        const auto second = site.make("rotate " + leaked + " --grace 0s");
        const auto third = site.make("rotate " + second + " --grace 0s");
        const auto of_keys_file = site.make("rotate $(. ./env; echo $CMQ_SECRET_ID)");
        for (const auto& gone : {second, leaked}) {
            site.out("cmq key delete --yes " + gone);
            CHECK(has(good(site.apply("all.yaml --prune --yes --defaults")).err,
                      third + " of team stays"));
            CHECK((site.works(third) && site.works(of_keys_file) && !site.works(leaked)));
        }
    }

    SCENARIO("seeded keys: a file rotates a key, and revokes its predecessors with it") {
        const SeededBroker site(key_entry("app", "A1") + key_entry("web", "B1"));
        site.make("rotate B1");
        site.seed("app: {id: A2, secret_file: A1.key, keep_old_secret: 1h}");
        CHECK(has(site.apply("seed.yaml").with_status({2}).err, "still has the secret"));
        site.seed(key_entry("app", "A2", "keep_old_secret: 1h, description: new"));
        CHECK(has(good(site.apply("seed.yaml --prune --yes")).out, "id A1 -> A2\n"));
        good(site.apply("seed.yaml --prune --defaults --diff --strict"));
        CHECK((site.works("A1") && site.works("A2") && !site.works("B1")));
        CHECK(has(good(site.apply("--export --all-namespaces")).err, "\"A1\" was rotated"));

        site.home.write("other.yaml", "namespaces: {other: {}}");
        CHECK(has(good(site.apply("other.yaml --prune --yes")).err,
                  "\"team\" is not in the file, and keeps its keys: A1, app;"));
        site.seed(key_entry("app", "A2", "enabled: false"));
        good(site.apply("seed.yaml"));
        CHECK_FALSE(site.works("A1"));
        CHECK(has(good(site.apply("seed.yaml --diff")).err, "secret_file cannot be compared"));
        CHECK(site.apply("seed.yaml --diff --strict").status == 11);
    }

    SCENARIO("seeded keys: a file rotates a webhook's secret, and never back") {
        const Broker own;
        const OnCall person{own.options()};
        const auto apply = [&person](const std::string& secret) {
            return good(person.shell("echo " + secret + R"( > secret
                echo 'topics: {t: {subscriptions: {s: {to: "http://127.0.0.1:1/",
                      secret_file: secret, keep_old_secret: 1h}}}}' | cmq apply -
                cmq subscription show t.s -o 'template=until {old_secret_expires}')"))
                .out;
        };
        CHECK(has(apply("first"), "until -"));
        CHECK(has(apply("second"), "until 2"));
        good(person.shell("cmq clock advance 2h; cmq subscription set t.s --parallel 2"));
        CHECK(has(apply("first"), "skipped secret t.s\n"));
        CHECK(apply("second") == "unchanged t\nunchanged t.s\nuntil -\n");
    }

    SCENARIO("seeded keys: an export suits a broker with other numbers, after keys have expired") {
        SeededBroker site("");
        site.out(
            "printf '  - {id: A3, secret_key: made-up-0123456789, namespace: 3}\\n' >> "
            "real/keys.yaml");
        good(site.restart());
        site.out(
            "cmq queue create ours --namespace 3; cmq key create --name brief --role admin "
            "--expires 4s");
        const auto all = site.out("cmq apply --export --all-namespaces | tee all.yaml");
        good(site.apply("all.yaml --prune --diff"));

        const Broker other;
        for (const auto* name : {"billing", "search"})
            good(other.cmq({"namespace", "create", name}));
        await("the export to need no secret", [&] {
            return other.cmq({"apply", "-"}, all).status == 0;
        });
        CHECK(has(other.cmq({"apply", "-"}, all).out, "skipped key default/brief"));
        CHECK(other.cmq({"queue", "list", "--namespace", "namespace-3"}).out == "ours\n");
        const std::string by_number = "namespaces: {3: {queues: {}}}";
        CHECK(has(good(other.cmq({"apply", "-"}, by_number)).err, "3 is \"search\""));
        CHECK(has(good(other.cmq({"apply", "-", "--prune", "--yes"}, by_number)).err, "3 is"));
    }

    SCENARIO("seeded keys: a start skips a numbered namespace that was renamed or deleted") {
        SeededBroker site("");
        site.out(
            "echo '  - {id: A3, secret_key: made-up-0123456789, namespace: 3}' >> real/keys.yaml");
        const auto start_with = [&site](const std::string& name) {
            site.home.write("seed.yaml",
                            "namespaces: {" + name + ": {keys: {" + key_entry("app", "A1") + "}}}");
            return site.restart();
        };
        good(start_with("namespace-3"));
        site.out("cmq namespace set 3 --name crew");
        CHECK(has(good(start_with("namespace-3")).err, "renamed or deleted"));
        site.out("cmq namespace delete team --with-contents --yes");
        CHECK(has(good(start_with("2")).err, "renamed or deleted"));
        CHECK(start_with("9").status == 2);
    }

    SCENARIO("seeded keys: neither a rate quota nor the last operator key stops a start") {
        SeededBroker site("app: {role: operator, id: A1, secret_file: A1.key, enabled: false}");
        site.out("cmq key enable A1; cmq key delete --yes $(. ./env; echo $CMQ_SECRET_ID)");
        CHECK(has(good(site.restart()).err, "the rest of the seed file is skipped"));
        CHECK(site.works("A1"));

        SeededBroker limited("");
        limited.home.write("seed.yaml", "queues: {q: {}}");
        limited.out("cmq namespace set default --control-per-second 0");
        CHECK(has(good(limited.restart()).err, "the rest of the seed file is skipped"));
    }

    SCENARIO("seeded keys: another id does not revive a deleted or rotated secret") {
        SeededBroker site(key_entry("app", "A1") + key_entry("web", "B1"));
        const auto next = site.make("rotate A1 --grace 0s");
        site.out("cmq key disable B1; cmq key delete B1 --yes; cp A1.key A2.key; cp B1.key B2.key");
        site.seed(key_entry("app", "A2", "keep_old_secret: 0s") + key_entry("web", "B2"));
        good(site.restart());
        CHECK(has(good(site.apply("seed.yaml --prune --yes")).err, "key had its secret"));
        CHECK((site.works(next) && !site.works("A2") && !site.works("B2")));
        CHECK(has(good(site.person.shell("cmq audit --key web")).err, "no record has the key id"));
        site.out("cmq key import B2 --from B2.key --role admin --namespace team");
        CHECK(site.works("B2"));
        site.seed("old: {role: admin, secret_file: A1.key}");
        CHECK(has(site.apply("seed.yaml").with_status({2}).err, "needs the id"));
    }

    SCENARIO("seeded keys: no start undoes a command that replaced a webhook's secret") {
        SeededBroker site("");
        site.home.write(
            "seed.yaml",
            "topics: {t: {subscriptions: {s: {to: 'https://cmq.invalid/', secret_file: A1.key}}}}");
        good(site.apply("seed.yaml"));
        for (const std::string words : {"A2.key", "A3.key --keep-old-secret 1h", "B1.key"}) {
            site.out("cmq subscription set t.s --secret-file " + words);
            CHECK(has(good(site.restart()).err, "it was rotated"));
        }
        site.out("cmq subscription set t.s --secret-file A1.key");
        good(site.apply("seed.yaml --diff --strict"));
    }

    SCENARIO("revoking: every way lists the access that remains, and its commands end it") {
        const SeededBroker site("");
        site.out("cmq topic create t --namespace team; cmq queue create dead --namespace team");
        for (const std::string way : {"disable", "delete --yes", "set --expires 1h", "own"}) {
            CAPTURE(way);
            const auto first = site.make("create --role admin --namespace team");
            site.out(as_key(first) + R"(cmq subscribe t s --to queue:q
                cmq queue set q --dead-letter dead --max-receives 2
                cmq schedule add tick x --to q --every 1h
                cmq key import B1 --from B1.key --allow send:q)");
            const auto earlier = site.make("rotate " + first), key = site.make("rotate " + earlier);
            const auto later = site.make("rotate " + key);
            const auto other = site.make("create --role admin --namespace team");
            site.out("cmq key delete --yes " + first);
            const auto temporary =
                site.out(as_key(earlier) + "cmq key create --ttl 1h -o 'template={secret_id}'");
            const auto err =
                good(site.person.shell(way == "own" ? as_key(key) + "cmq key disable " + key
                                                    : "cmq key " + way + ' ' + key))
                    .err;
            CAPTURE(err);
            CHECK(has(err, earlier + " is an earlier key"));
            CHECK(has(err, later + " is a later key"));
            CHECK(has(err, temporary.substr(0, temporary.find('\n')) + " is a temporary key"));
            CHECK(has(err, "B1 was created with it"));
            CHECK(has(err, key + " works until") == way.starts_with("set"));
            CHECK_FALSE(has(err, "may remain"));
            site.out(commands_in(err));
            for (const auto& id : {earlier, key, later, std::string("B1")}) CHECK(!site.works(id));
            CHECK(site.works(other));
            CHECK(good(site.person.shell("cmq key delete --yes " + later)).err.empty());
            site.out("cmq key delete --yes B1");
        }
    }

    SCENARIO("revoking: an expiry warns only if some access outlives the key") {
        const SeededBroker site("");
        const auto key = site.make("create --role admin --namespace team");
        site.out(as_key(key) + "cmq key create --ttl 1h");
        const auto warning = [&] {
            return good(site.person.shell("cmq key set --expires 90d " + key)).err;
        };
        CHECK(warning() == "");
        site.out(as_key(key) + "cmq schedule add tick x --to q --every 1h");
        CHECK(has(warning(), "cmq schedule remove tick"));
    }

    SCENARIO("revoking: a file, narrower rights and a deleted namespace list what remains") {
        const SeededBroker site(key_entry("app", "A1"));
        site.out(as_key("A1") +
                 "cmq key import B1 --from B1.key --role admin; "
                 "cmq schedule add tick x --to q --every 1h");
        site.make("rotate app --namespace team");
        const auto narrowed =
            good(site.person.shell("cmq key set app --namespace team --allow send:q"));
        CHECK(commands_in(narrowed.err) == "cmq key disable A1 --namespace team\n");
        const std::string rest =
            "cmq key disable B1 --namespace team\ncmq schedule remove tick --namespace team\n";
        site.seed("app: {enabled: false}");
        CHECK(commands_in(good(site.apply("seed.yaml")).err) == rest);
        site.seed(key_entry("web", "B1"));
        CHECK(commands_in(good(site.apply("seed.yaml --prune --yes")).err) == rest);

        const auto boss = site.make("create --role operator --namespace team");
        site.out(
            as_key(boss) +
            "cmq key import A2 --from A2.key --role admin --namespace default; cmq cluster token");
        const auto deleted =
            good(site.person.shell("cmq namespace delete team --with-contents --yes"));
        CHECK(commands_in(deleted.err) ==
              "cmq key disable A2 --namespace default\ncmq cluster rotate start\n");
    }

    SCENARIO("revoking: a join token counts until a start has made new cluster secrets") {
        const SeededBroker site("");
        const auto boss = site.make("create --role operator");
        const auto as_other = as_key(site.make("create --role operator"));
        site.out(as_other + "cmq cluster rotate start");
        site.out(as_key(boss) + "cmq cluster token; cmq cluster rotate start");
        const auto revoked = good(site.person.shell(as_other + "cmq key disable " + boss));
        CHECK(commands_in(revoked.err) ==
              "cmq cluster rotate finish && cmq cluster rotate start\n");
        site.out(as_other + commands_in(revoked.err));
        CHECK(good(site.person.shell(as_other + "cmq key disable " + boss)).err.empty());
    }

    SCENARIO("revoking: the search of an admin causes no refused request") {
        Broker broker;
        good(OnCall{broker.options()}.shell(R"(
            cmq key create --name app --allow send:q > made
            id=$(cmq key create --role admin --save-secret admin -o 'template={secret_id}')
            export CMQ_SECRET_ID=$id CMQ_SECRET_KEY=$(cat admin)
            cmq key disable app)"));
        broker.stop();
        CHECK_FALSE(has(broker.log(), "forbidden"));
    }

    SCENARIO("revoking: a warning names the command that shows which keys the holder changed") {
        const SeededBroker site(key_entry("app", "A1"));
        site.out(
            "cmq key import B1 --from B1.key --allow send:q --namespace team; cmq key disable B1");
        site.out(as_key("A1") + "cmq key set B1 --role admin; cmq key enable B1");
        const auto err = good(site.person.shell("cmq key delete --yes A1")).err;
        REQUIRE_MESSAGE(has(err, "has widened or enabled again are not listed"), err);
        const auto records = site.out(err.substr(err.find("cmq audit ")));
        CHECK((has(records, "B1") && has(records, "role=admin") && has(records, "enabled=true")));
    }

    SCENARIO("revoking: a deleted key does not hide the keys that it created") {
        const SeededBroker site(key_entry("app", "A1"));
        site.out(as_key("A1") + "cmq key import A2 --from A2.key --role admin");
        site.out(as_key("A2") + "cmq key import A3 --from A3.key --role admin");
        site.out("cmq key delete A2 --yes");
        CHECK(commands_in(good(site.person.shell("cmq key disable A1")).err) ==
              "cmq key disable A3 --namespace team\n");
    }

    SCENARIO("seeded keys: renaming a namespace revives no secret") {
        SeededBroker site(key_entry("app", "A1") + key_entry("web", "B1"));
        site.make("rotate A1 --grace 0s");
        site.out("cmq key delete B1 --yes; cp A1.key A2.key; cmq namespace set team --name band");
        site.out("cmq namespace set band --name crew");
        good(site.restart());
        site.seed(key_entry("old", "A2") + key_entry("web", "B1"));
        site.out("sed -i s/team/crew/ seed.yaml");
        for (const auto* before : {"true", "cmq namespace delete crew --with-contents --yes"}) {
            site.out(before);
            CHECK(has(good(site.apply("seed.yaml")).out,
                      "skipped key crew/old\nskipped key crew/web"));
            CHECK((!site.works("A2") && !site.works("B1")));
        }
    }

    SCENARIO("seeded keys: a deleted key returns with a fresh secret, and with no earlier one") {
        SeededBroker site(key_entry("app", "A1"));
        site.out("cmq key delete A1 --yes; cp A1.key first; cp A2.key A1.key");
        CHECK(has(good(site.apply("seed.yaml --strict")).out, "created key team/app"));
        CHECK(site.works("A1"));
        site.out("cmq key delete A1 --yes; sed s/team/other/ seed.yaml > moved.yaml");
        CHECK(site.apply("moved.yaml --strict").status == 11);
        for (const std::string file : {"first", "A2.key"}) {
            site.out("cp " + file + " A1.key");
            CHECK(site.apply("seed.yaml --strict").status == 11);
            CHECK_FALSE(site.works("A1"));
        }
        site.out("rm A1.key");
        good(site.restart());
        site.out("cp A3.key A1.key");
        good(site.restart());
        CHECK((site.works("A1") && site.conflict().empty()));
    }

    SCENARIO("seeded keys: a skipped key names the command that restores it") {
        const SeededBroker site("app: {allow: ['send:q*', 'peek:q'], id: A1, secret_file: A1.key}");
        site.home.write("empty.yaml", "namespaces: {team: {keys: {}}}");
        for (const std::string mistake :
             {"apply empty.yaml --prune --yes", "namespace delete team --with-contents --yes"}) {
            site.out("cmq " + mistake);
            CHECK(site.apply("seed.yaml --strict").status == 11);
            const auto err = good(site.apply("seed.yaml")).err;
            REQUIRE_MESSAGE(has(err, "cmq key import"), err);
            CHECK_FALSE(site.works("A1"));
            site.out(err.substr(err.find("cmq key import")));
            good(site.apply("seed.yaml --strict"));
            good(site.apply("seed.yaml --diff --strict"));
            CHECK(site.works("A1"));
        }
        CHECK(site.apply("--export --strict").status == 2);
    }

    SCENARIO(
        "seeded keys: a webhook's URL and secret are skipped together, and the rest is applied") {
        SeededBroker site("");
        const auto entry = [](const std::string& id, const std::string& parallel) {
            return "topics: {t: {subscriptions: {s: {to: 'https://cmq.invalid/" + id +
                   "', secret_file: " + id + ".key, parallel: " + parallel + "}}}}";
        };
        const auto shown = [&site] {
            return site.out(
                "cmq subscription show t.s --reveal -o 'template={to} {secret} {parallel}'");
        };
        site.home.write("seed.yaml", entry("A1", "2"));
        site.home.write("b.yaml", entry("B1", "3"));
        for (const auto* file : {"seed.yaml", "b.yaml", "seed.yaml --prune --yes"})
            good(site.apply(file));
        CHECK(site.apply("seed.yaml --strict").status == 11);
        CHECK(shown() == "https://cmq.invalid/B1 made-up-0123456789-B1 2\n");
        site.out("cmq subscription set t.s --to https://cmq.invalid/A2 --secret-file A2.key");
        good(site.restart());
        CHECK(shown() == "https://cmq.invalid/A2 made-up-0123456789-A2 2\n");
        CHECK(has(site.conflict(), "keeps its URL and secret"));

        site.home.write("tag.yaml", entry("A1", "2, tag: red"));
        const auto tagged = good(site.apply("tag.yaml --defaults")).out;
        CHECK_MESSAGE((has(tagged, "changed t.s: tag") && has(tagged, "skipped secret t.s")),
                      tagged);
        CHECK(has(site.out("cmq subscription show t.s"), "red"));
        CHECK(shown() == "https://cmq.invalid/A2 made-up-0123456789-A2 2\n");

        // The credentials in the file are for the URL in the file.
        site.home.write("old.headers", "Authorization: Bearer old\n");
        site.home.write("headers.yaml", entry("A1", "2, header_file: old.headers"));
        CHECK(!has(good(site.apply("headers.yaml")).out, "header_file"));

        // The settings of a webhook do not fit another kind of target.
        site.out(
            "cmq subscription set t.s --parallel 1; cmq subscription set t.s --to "
            "function:https://cmq.invalid/f --secret-file B1.key");
        CHECK(has(good(site.apply("seed.yaml")).err, "keeps all its settings"));
        CHECK(shown() == "function:https://cmq.invalid/f made-up-0123456789-B1 1\n");
    }

    SCENARIO("a start without the CA's key names the peer port, and how to close it") {
        const TemporaryDirectory home;
        const OnCall person{{{{"HOME", home.path()}}, home.path()}};
        const std::string start =
            "cmq serve --config real/cmq.yaml --background --port 0 --listen 127.0.0.1";
        const std::string stop = "; cmq stop --data real/data";
        for (const bool has_run : {false, true}) {
            good(person.shell("rm -rf real; cmq init real --listen 0.0.0.0 --name localhost"));
            if (has_run) good(person.shell(start + stop));
            const auto refused = person.shell("mv real/identity/ca_key.pem .; " + start + stop);
            CHECK(refused.status == 3);
            CHECK_MESSAGE(has(refused.err, "close the port with `peer_port: off`"), refused.err);
            good(person.shell("sed -i 's/peer_port: .*/peer_port: off/' real/cmq.yaml; " + start +
                              stop));
        }
    }

    SCENARIO("seeded keys: at random, the broker always starts and no dead secret works again") {
        for (const unsigned seed : {1U, 2U}) {
            RandomKeyChanges changes(seed);
            for (int step = 0; step < 30; ++step) {
                INFO("seed ", seed, ", step ", step);
                changes.step();
            }
            changes.check_secrets();
        }
    }
}
