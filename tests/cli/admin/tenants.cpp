// `cmq namespace`, `cmq key` and `cmq audit`, as a person uses them.
#include <doctest/doctest.h>

#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "client/client.h"
#include "tests/support/file_broker.h"
#include "tests/support/good.h"
#include "tests/support/remedy.h"
#include "tests/support/text.h"

using namespace cmq::support;
using Json = nlohmann::json;

namespace {

using Words = std::vector<std::string>;
namespace fs = std::filesystem;

struct Mistake {
    Words words;
    int status;
    std::string said;
};

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a namespace is created, changed and deleted, and its number is not used again") {
        const auto made = broker().json({"namespace", "create", "shop", "--max-bytes", "1KiB"});
        CHECK(made["max_bytes"] == 1024);
        CHECK(made["max_queues"].is_null());
        const auto changed =
            broker().json({"namespace", "set", made["number"].dump(), "--name", "store",
                           "--max-bytes", "unlimited", "--max-keys", "1"});
        CHECK(changed["namespace"] == "store");
        CHECK(changed["max_bytes"].is_null());

        const auto key =
            broker().json({"key", "create", "--namespace", "store", "--role", "admin"});
        CHECK(broker().with_key(key).cmq({"key", "create", "--role", "admin"}).status == 8);
        CHECK(broker().with_key(key).cmq({"namespace", "list"}).out == "store\n");
        CHECK(broker()
                  .with_key(key)
                  .cmq({"namespace", "show", "-o", "template={keys}/{max_keys}"})
                  .out == "1/1\n");
        CHECK(broker().with_key(key).cmq({"namespace", "set", "store", "--max-keys", "2"}).status ==
              6);
        const auto in_use = broker().cmq({"namespace", "delete", "store"});
        CHECK(in_use.status == 7);
        CHECK_MESSAGE(has(in_use.err, "it has keys"), in_use.err);

        good({"key", "delete", key["secret_id"], "--yes"});
        CHECK(good({"namespace", "delete", "store"}).out == "deleted store\n");
        CHECK(broker().json({"namespace", "create", "store"})["number"] > made["number"]);
    }

    SCENARIO("a secret is shown once, or saved to a file that only its owner can read") {
        const auto printed = good({"key", "create", "--allow", "send:a"}).out;
        REQUIRE(printed.starts_with("CMQ_SECRET_ID=AKID"));
        const auto secret = printed.substr(printed.rfind('=') + 1, 16);
        CHECK(has(printed, "\nCMQ_SECRET_KEY=" + secret));
        for (const auto& words : {Words{"key", "list"}, Words{"audit"}})
            CHECK_FALSE(has(broker().json(words).dump(), secret));

        const auto file = broker().directory() / "saved.key";
        const Words save{"key", "create", "saved", "--role", "admin", "--save-secret", file};
        auto key = broker().json(save);
        CHECK(key["secret_key"].is_null());
        CHECK(fs::status(file).permissions() == (fs::perms::owner_read | fs::perms::owner_write));
        const auto saved = read_file(file);
        key["secret_key"] = saved.substr(0, saved.find('\n'));
        CHECK(broker().with_key(key).cmq({"key", "show", "-o", "template={description}"}).out ==
              "saved\n");

        CHECK(broker().cmq(save).status == 7);
        CHECK(read_file(file) == saved);
        const auto unused = broker().directory() / "unused.key";
        CHECK(broker().cmq({"key", "rotate", "AKIDnobody", "--save-secret", unused}).status == 3);
        CHECK_FALSE(fs::exists(unused));
    }

    SCENARIO("an import warns of a weak secret") {
        const auto warning = [](const std::string& id, const std::string& secret) {
            return good({"key", "import", id, "--from", "-", "--allow", "send:a"}, secret).err;
        };
        CHECK(has(warning("AKIDshort", "Xk3vQ9tLm2Zr7Bw"), "weak"));
        CHECK(has(warning("AKIDdull", std::string(40, 'a')), "weak"));
        CHECK(has(warning("AKIDXk3vQ9tLm2Zr7Bw", "AKIDXk3vQ9tLm2Zr7Bw"), "weak"));
        CHECK(warning("AKIDstrong", "Xk3vQ9tLm2Zr7Bw5").empty());
    }

    SCENARIO("a temporary operator key gets no join token and no backup") {
        const auto key = broker().json({"key", "create", "--ttl", "1h", "--console"});
        for (const auto& words : std::vector<Words>{{"cluster", "token"},
                                                    {"backup", "copy"},
                                                    {"backup", "copy", "--without-secrets"}}) {
            const auto outcome = broker().with_key(key).cmq(words);
            CHECK(outcome.status == 6);
            CHECK_MESSAGE(has(outcome.err, "only a permanent key"), outcome.err);
        }
    }

    SCENARIO("the last operator key goes only with a confirmation") {
        for (auto words : std::vector<Words>{
                 {"key", "disable"}, {"key", "set", "--role", "admin"}, {"key", "delete"}}) {
            const Broker own;
            words.push_back(own.environment().at("CMQ_SECRET_ID"));
            const auto refused = own.cmq(words);
            CHECK(refused.status == 2);
            CHECK_MESSAGE(has(refused.err, "--yes"), refused.err);
            words.emplace_back("--yes");
            CHECK(has(good(own.cmq(words)).err, "the last operator key"));
            CHECK(own.cmq({"cluster", "token"}).status == 6);
        }
    }

    SCENARIO("a key that inspects learns that a webhook has secrets, but not their values") {
        const auto file = (broker().directory() / "hook-secret").string();
        std::ofstream(file) << "X-Key: T0KEN";
        good({"topic", "create", "hooks"});
        good({"subscribe", "hooks", "web", "--to", broker().http() + "/in?key=T0KEN",
              "--secret-file", file, "--header-file", file, "--basic-auth-file", file});
        const auto key = broker().json({"key", "create", "--allow", "inspect:hooks"});
        const auto shown = Json::parse(
            good(broker().with_key(key).cmq({"subscription", "show", "hooks.web", "-o", "json"}))
                .out);
        CHECK(shown.at("to") == broker().http() + "/***");
        CHECK_FALSE(shown.contains("secret"));
        CHECK(shown.at("headers") == Json::array({"***"}));
        CHECK(shown.at("basic_auth") == true);
        const auto exported = good(broker().with_key(key).cmq({"apply", "--export"}));
        CHECK_FALSE(has(exported.out, "T0KEN"));
        for (const auto* omitted : {"a URL", "a secret", "headers", "a password"})
            CHECK(has(exported.err, omitted));
        const auto seed = (broker().directory() / "hooks.yaml").string();
        std::ofstream(seed)
            << "topics: {hooks: {subscriptions: {web: {to: '${URL}/in?key=T0KEN', "
               "secret_file: '${F}', header_file: '${F}', basic_auth_file: '${F}'}}}}";
        const auto apply_seed = [&](const std::string& url, Words words) {
            words.insert(words.begin(), {"apply", seed, "--var=URL=" + url, "--var=F=" + file});
            return broker().with_key(key).cmq(words);
        };
        const auto same = good(apply_seed(broker().http(), {"--diff"}));
        CHECK(same.out.empty());
        CHECK(has(same.err, "compare these: to, secret_file, header_file, basic_auth_file\n"));
        CHECK(apply_seed(broker().http(), {"--diff", "--strict"}).status == 11);
        CHECK(apply_seed(broker().http(), {"--strict"}).status == 6);
        good({"apply", seed, "--var=URL=" + broker().http(), "--var=F=" + file, "--diff",
              "--strict"});
        CHECK(apply_seed(broker().https(), {"--diff"}).status == 11);
        CHECK(apply_seed(broker().http(), {}).status == 6);
        std::ofstream(file) << exported.out;
        good({"apply", file, "--diff"});
        good({"apply", file});
        good({"subscription", "set", "hooks.web", "--to", broker().http() + "/***"});
        CHECK(broker()
                  .cmq({"subscription", "set", "hooks.web", "--to", broker().https() + "/***"})
                  .status == 2);
        CHECK(has(good({"subscription", "show", "hooks.web"}).out, "/in?key=T0KEN"));
        good({"subscription", "delete", "hooks.web"});
        const auto applied = broker().cmq({"apply", file});
        CHECK(applied.status == 2);
        CHECK_MESSAGE(has(applied.err, "give the whole URL"), applied.err);
    }

    SCENARIO("an imported key keeps its secret, and can be changed, disabled and enabled") {
        auto key = broker().json({"key", "import", "AKIDold", "--from", "-", "--allow",
                                  "manage:old-*", "--description", "legacy", "--expires", "30d"},
                                 "s3cret +&=\r\n");
        CHECK(key["secret_key"].is_null());
        CHECK(key["expires"].is_string());
        key["secret_key"] = "s3cret +&=";
        CHECK(broker().with_key(key).cmq({"queue", "create", "old-1"}).status == 0);

        const auto changed =
            broker().json({"key", "set", "AKIDold", "--allow", "send:old-*", "--allow", "inspect:*",
                           "--description", "", "--expires", "never"});
        CHECK(changed["allow"] == Json{"send:old-*", "inspect:*"});
        CHECK(changed["description"].is_null());
        CHECK(changed["expires"].is_null());
        CHECK(broker().with_key(key).cmq({"queue", "create", "old-2"}).status == 6);
        good(broker().with_key(key).cmq(
            {"schedule", "add", "daily", "--every", "24h", "--to", "old-1", "x"}));

        const auto disabled = good({"key", "disable", "AKIDold"});
        CHECK_MESSAGE(has(disabled.err, "schedule daily to old-1"), disabled.err);
        CHECK(broker().with_key(key).cmq({"send", "old-1", "x"}).status == 6);
        good({"key", "enable", "AKIDold"});
        CHECK(broker().with_key(key).cmq({"send", "old-1", "x"}).status == 0);
        CHECK(broker().json({"key", "show", "AKIDold"})["last_used"].is_string());
    }

    SCENARIO("a temporary key has what its parent still has, and ends with it") {
        good({"queue", "create", "jobs"});
        const auto parent =
            broker().json({"key", "create", "--allow", "send:jobs", "--allow", "receive:jobs"});
        CHECK(broker()
                  .with_key(parent)
                  .cmq({"key", "create", "--ttl", "1h", "--role", "admin"})
                  .status == 6);
        const auto child = Json::parse(
            good(broker().with_key(parent).cmq({"key", "create", "--ttl", "1h", "-o", "json"}))
                .out);
        CHECK(child["parent"] == parent["secret_id"]);
        CHECK(broker().with_key(child).cmq({"send", "jobs", "x"}).status == 0);
        CHECK(broker().with_key(child).cmq({"key", "create", "--ttl", "1h"}).status == 6);

        good({"key", "set", parent["secret_id"], "--allow", "receive:jobs"});
        CHECK(broker().with_key(child).cmq({"send", "jobs", "x"}).status == 6);
        CHECK(broker().with_key(child).cmq({"key", "show", "-o", "template={allow}"}).out ==
              "receive:jobs\n");
        CHECK(broker().with_key(child).cmq({"receive", "jobs"}).out == "x\n");
        good({"key", "disable", parent["secret_id"]});
        CHECK(broker().with_key(child).cmq({"queue", "show", "jobs"}).status == 6);
        CHECK(good({"key", "show", child["secret_id"], "-o", "template={state} {allow}"}).out ==
              "disabled receive:jobs\n");
    }

    SCENARIO("a key's name is unique in its namespace, and passes to its successor") {
        const Words create{"key",     "create", "--name",    "web",
                           "--allow", "send:a", "--expires", "9d"};
        const auto first = broker().json(create), again = broker().json(create);
        CHECK(again["secret_id"] == first["secret_id"]);
        CHECK(again["secret_key"].is_null());
        CHECK(broker().cmq({"key", "create", "--name", "WEB", "--role", "admin"}).status == 7);
        CHECK(broker().cmq({"key", "create", "--name", "a/b", "--role", "admin"}).status == 2);
        const std::string old = first["secret_id"];
        CHECK(broker().json({"key", "rotate", old})["name"] == "web");
        CHECK(broker().json({"key", "show", old})["name"].is_null());
        CHECK(broker().cmq({"key", "set", old, "--name", "Web"}).status == 7);
        CHECK(broker().json({"key", "set", old, "--name", "former"})["name"] == "former");
    }

    SCENARIO("a terminal shows whole ids of keys, however narrow it is") {
        const std::string id = broker().json({"key", "create", "--role", "admin"})["secret_id"];
        auto options = broker().options();
        options.on_terminal = OnTerminal::all;
        for (const std::string columns : {"80", "100", "120", "140"}) {
            const auto line = "stty cols " + columns + "; exec \"$0\" key list";
            CHECK(has(good(run({"/bin/sh", "-c", line, cmq_binary()}, options)).out, id));
        }
    }

    SCENARIO("bad input names its cause, and changes nothing") {
        good({"key", "import", "AKIDtaken", "--from", "-", "--role", "admin"}, "secret");
        const auto before = broker().json({"audit", "--count", "1"});
        const std::vector<Mistake> mistakes{
            {{"namespace", "create", "7up"}, 2, "namespaceName"},
            {{"namespace", "create", "default"}, 7, "exists already"},
            {{"namespace", "create", "x", "--max-queues", "-1"}, 2, "--max-queues"},
            {{"namespace", "create", "x", "--max-keys", "9223372036854775808"}, 2, "--max-keys"},
            {{"namespace", "set", "default"}, 2, "nothing to change"},
            {{"namespace", "show", "nowhere"}, 3, "does not exist"},
            {{"namespace", "show", "99999999999999999999"}, 3, "does not exist"},
            {{"namespace", "delete", "default"}, 7, "always exists"},
            {{"key", "create", "app"}, 2, "--allow"},
            {{"key", "create", "--allow", "write:orders"}, 2, "write:orders"},
            {{"key", "create", "--allow", "send:a*b"}, 2, "may end in *"},
            {{"key", "create", "--allow", "send:a", "--role", "admin"}, 2, "not both"},
            {{"key", "create", "--role", "admin", "--namespace", ""}, 2, "namespace"},
            {{"key", "create", "--role", "admin", "--namespace", "nowhere"}, 3, "does not exist"},
            {{"key", "create", "--role", "admin", "--expires", "2001-01-01T00:00:00Z"},
             2,
             "future"},
            {{"key", "create", "--role", "admin", "--expires", "soon"}, 2, "--expires"},
            {{"key", "create", "two\nlines", "--role", "admin"}, 2, "description"},
            {{"key", "create", "--ttl", "13h"}, 2, "--ttl"},
            {{"key", "create", "--console", "--role", "admin"}, 2, "--ttl"},
            {{"key", "import", "AKIDtaken", "--from", "-", "--role", "admin"}, 7, "exists already"},
            {{"key", "set", "AKIDtaken"}, 2, "nothing to change"},
            {{"key", "show", ""}, 2, "keyId"},
            {{"key", "disable", "AKIDnobody"}, 3, "does not exist"},
            {{"key", "delete", "AKIDtaken"}, 2, "--yes"},
            {{"audit", "--key", ""}, 2, "empty"},
            {{"audit", "retention", "59m"}, 2, "1h"}};
        for (const auto& mistake : mistakes) {
            const auto outcome = broker().cmq(mistake.words, "another secret");
            CAPTURE(mistake.words.back());
            CAPTURE(outcome.err);
            CHECK(outcome.status == mistake.status);
            CHECK(has(outcome.err, mistake.said));
            CHECK(outcome.out.empty());
        }
        CHECK(broker().json({"audit", "--count", "1"}) == before);
    }

    SCENARIO("lists are longer than a page, and the audit log forgets as it is told") {
        const Broker own;
        const auto& variables = own.environment();
        const auto secret = read_file(variables.at("CMQ_SECRET_KEY_FILE"));
        const cmq::client::Signer signer{variables.at("CMQ_SECRET_ID"),
                                         secret.substr(0, secret.find('\n'))};
        auto client = cmq::client::Client::open({own.http(), {}, signer});
        REQUIRE(client);
        for (int number = 0; number < 205; ++number) {
            const auto name = "team" + std::to_string(number);
            REQUIRE(client->tenants().create_namespace({name}));
            REQUIRE(client->tenants().create_key({name, {}, cmq::broker::all_verbs()}));
        }
        const auto lines = [&](const Words& words) {
            return count(good(own.cmq(words)).out, "\n");
        };
        CHECK(lines({"namespace", "list"}) == 206);
        CHECK(lines({"key", "list"}) == 206);
        CHECK(lines({"key", "list", "--namespace", "team7"}) == 1);
        CHECK(lines({"audit"}) == 100);
        CHECK(has(own.cmq({"audit"}).err, "--count"));
        CHECK(lines({"audit", "--count", "1000", "--action", "CreateNamespace"}) == 205);
        CHECK(lines({"audit", "--namespace", "team7"}) == 1);

        good(own.cmq({"clock", "advance", "2h"}));
        good(own.cmq({"queue", "create", "late"}));
        CHECK(lines({"audit", "--since", "1h", "--action", "CreateKey"}) == 0);
        CHECK(lines({"audit", "--since", "3h", "--action", "CreateKey"}) == 100);
        CHECK(good(own.cmq({"audit", "retention", "1h", "-o", "template={retention}"})).out ==
              "1h\n");
        CHECK(good(own.cmq({"audit", "-o", "template={action}"})).out ==
              "CreateQueue\nSetAuditRetention\n");
    }

    SCENARIO("a strict comparison fails at a secret that the broker shows to nobody") {
        const Broker own;
        const OnCall person{own.options()};
        good(person.shell(R"(
            echo AKIDfar:made-up-secret > far.key
            echo "topics: {t: {subscriptions: {far:
                {to: 'cmq+$CMQ_ENDPOINT/q', secret_file: far.key}}}}" > far.yaml
            cmq apply far.yaml; cmq apply far.yaml --diff)"));
        const auto strict = person.shell("cmq apply far.yaml --diff --strict");
        CHECK(strict.status == 11);
        CHECK_MESSAGE(has(strict.err, "secret_file"), strict.err);
    }

    SCENARIO("saved secrets are hidden from git, and no other file is") {
        const Broker own;
        const auto shown = good(OnCall{own.options()}.shell(R"(
            save() {
                echo "namespaces: {team: {keys: {$1: {role: admin}}}}" |
                    cmq apply - --save-secrets secrets >&2
            }
            save web; printf mine >> secrets/.gitignore; save app; save app
            cat secrets/.gitignore)"));
        CHECK(shown.out == "/team/web.id\n/team/web.key\nmine\n/team/app.id\n/team/app.key\n");
    }

    SCENARIO("a job with its worker's broker and key acts in the worker's namespace") {
        const Broker own;
        const OnCall person{own.options()};
        good(person.shell("cmq namespace create team; cmq queue create jobs --namespace team"));
        good(own.cmq({"queue", "create", "outside"}));
        const auto job = [&own](const std::string& script) {
            good(own.cmq({"send", "jobs", "x", "--namespace", "team"}));
            return good(own.cmq({"receive", "jobs", "--namespace", "team", "--", "sh", "-ec",
                                 "cmq() { \"$0\" \"$@\"; }; " + script, cmq_binary()}))
                .out;
        };
        CHECK(job("cmq queue list") == "jobs\n");
        CHECK(job("cmq namespace show -o 'template={namespace}'") == "team\n");
        CHECK(job("cmq key create --role admin -o 'template={namespace}'") == "team\n");
        CHECK(job("cmq queue list --namespace default") == "outside\n");
        CHECK(job("export $(cmq key create --ttl 1h); cmq queue list") == "outside\n");
        CHECK(job("cmq with --queue other -- \"$0\" queue list") == "other\n");
        CHECK(has(job("cmq apply --export --all-namespaces"), "outside"));
        job("echo 'namespaces: {second: {queues: {q: {}}}}' | cmq apply -");
        CHECK_FALSE(has(job("cmq doctor || true"), "CMQ_WORKER"));
    }

    SCENARIO("every command that takes a key takes its name") {
        good({"namespace", "create", "named"});
        const auto ours = broker().json({"key", "create", "--name", "app", "--role", "admin"});
        const auto theirs = broker().json(
            {"key", "create", "--name", "app", "--role", "admin", "--namespace", "named"});
        good(broker().with_key(theirs).cmq({"queue", "create", "made"}));
        CHECK(broker()
                  .with_key(theirs)
                  .cmq({"audit", "--key", "app", "-o", "template={target}"})
                  .out == "made\n");
        const auto actions_of = [](const std::string& key) {
            return good({"audit", "--namespace", "named", "--key", key, "-o", "template={action}"})
                .out;
        };
        CHECK(actions_of("app") == "CreateQueue\n");
        CHECK(actions_of(broker().environment().at("CMQ_SECRET_ID")) == "CreateKey\n");
        CHECK(broker().json({"key", "set", "app", "--description", "x"})["secret_id"] ==
              ours["secret_id"]);
        for (const auto* verb : {"show", "disable", "enable"}) {
            CHECK(broker().json({"key", verb, "APP"})["secret_id"] == ours["secret_id"]);
            CHECK(broker().json({"key", verb, "app", "--namespace", "named"})["secret_id"] ==
                  theirs["secret_id"]);
        }
        const std::string next = broker().json({"key", "rotate", "app"})["secret_id"];
        CHECK(broker().cmq({"key", "disable", next, "--namespace", "named"}).status == 3);
        CHECK(broker().cmq({"key", "show", "nobody"}).status == 3);

        good({"key", "import", "app", "--from", "-", "--role", "admin", "--namespace", "named"},
             "secret");
        CHECK(broker().cmq({"key", "set", "app", "--role", "operator"}).status == 7);
        CHECK(broker().json({"key", "delete", "app", "--namespace", "default",
                             "--yes"})["secret_id"] == next);
        CHECK(broker().json({"key", "show", "app"})["secret_id"] == "app");
    }

    SCENARIO("a confirmation names the namespace, also without a terminal") {
        good({"namespace", "create", "asked"});
        good({"queue", "create", "q", "--namespace", "asked"});
        const std::string id = broker().json(
            {"key", "create", "--role", "admin", "--namespace", "asked"})["secret_id"];
        for (const auto& words :
             std::vector<Words>{{"queue", "purge", "q", "--namespace", "asked"},
                                {"queue", "delete", "q", "--namespace", "asked"},
                                {"key", "delete", id}}) {
            const auto refused = broker().cmq(words);
            CHECK(refused.status == 2);
            CHECK_MESSAGE(has(refused.err, "namespace \"asked\""), refused.err);
        }
    }

    SCENARIO("a key that may not delete all of a namespace deletes none of it") {
        good({"namespace", "create", "kept"});
        good({"queue", "create", "q", "--namespace", "kept"});
        good({"key", "create", "--role", "admin", "--namespace", "kept"});
        const Words deletion{"namespace", "delete", "kept", "--with-contents", "--yes"};
        const auto before = broker().json({"namespace", "show", "kept"});
        CHECK(broker()
                  .with_key(broker().json({"key", "create", "--ttl", "1h"}))
                  .cmq(deletion)
                  .status == 6);
        CHECK(broker().json({"namespace", "show", "kept"}) == before);
        good(broker()
                 .with_key(broker().json({"key", "create", "--ttl", "1h", "--console"}))
                 .cmq(deletion));
    }
}
