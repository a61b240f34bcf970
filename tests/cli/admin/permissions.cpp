// Keys with grants and roles, through the commands. tests/api has them through every API.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "tests/support/await.h"
#include "tests/support/file_broker.h"
#include "tests/support/good.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

using Words = std::vector<std::string>;

/// The commands, with a new key that has these grants.
struct WithGrants : Command {
    explicit WithGrants(const Words& grants, Words words = {}) {
        words.insert(words.begin(), {"key", "create"});
        for (const auto& grant : grants) words.insert(words.end(), {"--allow", grant});
        const auto key = broker().json(words);
        options() = broker().with_key(key).options();
        id = key.at("secret_id").get<std::string>();
    }

    std::string id;
};

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a key that only sends cancels only delayed messages, and the audit log has it") {
        good({"queue", "create", "orders"});
        const WithGrants one({"send:orders"}), other({"send:orders"});
        const WithGrants worker({"send:orders", "receive:orders"});
        const auto send = [&](Words words) {
            words.insert(words.begin(), {"send", "orders", "x"});
            const auto out = good(one.cmq(words)).out;
            return out.substr(0, out.find('\n'));
        };
        const auto records_of = [](const WithGrants& key) {
            return good({"audit", "--key", key.id, "-o", "template={action} {detail}"}).out;
        };
        const auto ready = send({}), delayed = send({"--delay", "1h"});
        const auto own = send({"--transaction"}), foreign = send({"--transaction"});
        const auto refused = other.cmq({"cancel", "orders", ready});
        CHECK(refused.status == 6);
        CHECK_MESSAGE(has(refused.err, "lacks the right receive:orders"), refused.err);
        good(worker.cmq({"cancel", "orders", ready}));
        good(other.cmq({"cancel", "orders", delayed, "--delay", "2h"}));
        good(other.cmq({"cancel", "orders", delayed}));
        good(one.cmq({"transaction", "commit", "orders", own}));
        good(other.cmq({"transaction", "rollback", "orders", foreign}));
        CHECK(records_of(one).empty());
        CHECK(records_of(worker) == "CancelMessage msgId=" + ready + '\n');
        CHECK(records_of(other) == "CancelMessage msgId=" + delayed +
                                       " delaySeconds=7200\nCancelMessage msgId=" + delayed +
                                       "\nConfirmTransaction msgId=" + foreign + " state=2\n");
    }

    SCENARIO("a key that may peek reads bodies, and takes nothing") {
        good({"queue", "create", "letters"});
        good({"send", "letters", "dear"});
        const WithGrants reader({"inspect:letters"});
        CHECK(has(reader.cmq({"queue", "peek", "letters"}).with_status({6}).err,
                  "right peek:letters"));
        good({"key", "set", reader.id, "--allow", "peek:letters"});
        CHECK(reader.cmq({"receive", "letters"}).status == 6);
        CHECK(good(reader.cmq({"queue", "peek", "letters"})).out == "dear\n");
        CHECK(good(reader.cmq({"tail", "letters", "--count", "1"})).out == "dear\n");
        CHECK(has(good(reader.cmq({"export", "letters"})).out, "dear"));
        CHECK(reader.cmq({"key", "create", "--ttl", "1h", "--allow", "receive:letters"}).status ==
              6);
        good(WithGrants({"receive:letters"})
                 .cmq({"key", "create", "--ttl", "1h", "--allow", "peek:letters"}));
    }

    SCENARIO("an operator works in any namespace, and other keys only in their own") {
        good({"namespace", "create", "shop"});
        const WithGrants boss({}, {"--role", "operator"});
        const WithGrants team({}, {"--role", "admin", "--namespace", "shop"});
        const auto in_shop = [&](Words words) {
            words.insert(words.begin(), {"--namespace", "shop"});
            return boss.cmq(words);
        };
        good({"queue", "create", "till"});
        good({"send", "till", "ours"});
        CHECK(has(in_shop({"send", "till", "x"}).with_status({3}).err, "--namespace shop"));
        good(in_shop({"queue", "create", "till"}));
        good(in_shop({"topic", "create", "bell"}));
        good(in_shop({"subscribe", "bell", "all", "--to", "queue:till"}));
        good(in_shop({"publish", "bell", "theirs"}));
        CHECK(good(team.cmq({"queue", "peek", "till", "--namespace", "shop"})).out == "theirs\n");
        CHECK(good(in_shop({"receive", "till"})).out == "theirs\n");
        good(in_shop({"queue", "purge", "till", "--yes"}));
        good(in_shop({"queue", "create", "shelf"}));
        CHECK(has(good(in_shop({"top", "--count", "1", "--interval", "100ms"})).out, "shelf"));
        for (const auto* space : {"default", "absent"})
            CHECK(team.cmq({"queue", "purge", "till", "--yes", "--namespace", space}).status == 6);
        CHECK(boss.cmq({"queue", "purge", "till", "--yes", "--namespace", "absent"}).status == 3);
        CHECK(good({"queue", "peek", "till"}).out == "ours\n");
        CHECK(
            good(team.cmq({"audit", "--action", "ClearQueue", "-o", "template={namespace} {key}"}))
                .out == "shop " + boss.id + '\n');
        CHECK(has(good({"key", "disable", boss.id, "-o", "json"}).out, "shop/bell.all"));
    }

    SCENARIO("a drain to a context ends in the namespace of that context") {
        good({"namespace", "create", "depot"});
        good({"context", "add", "home"});
        const WithGrants team({}, {"--role", "admin", "--namespace", "depot"});
        good({"queue", "create", "crates"});
        for (const auto* name : {"crates", "dock"}) {
            good(team.cmq({"queue", "create", name}));
            good(team.cmq({"send", name, name}));
        }
        good({"queue", "drain", "crates", "--namespace", "depot", "--to-context", "home"});
        good(team.cmq({"queue", "drain", "dock", "crates", "--to-context", "home"}));
        CHECK(good({"queue", "peek", "crates"}).out == "crates\ndock\n");
        const WithGrants neighbour({}, {"--role", "admin"});
        CHECK(neighbour.cmq({"queue", "drain", "crates", "--to-context", "home"}).status == 2);
    }

    SCENARIO("the audit log says whose a temporary key was") {
        const auto parent = broker().environment().at("CMQ_SECRET_ID");
        const WithGrants page({}, {"--ttl", "1h", "--console"});
        good(page.cmq({"queue", "create", "by-page"}));
        good(page.cmq({"key", "delete", page.id, "--yes"}));
        CHECK(good({"audit", "--key", page.id, "-o", "template={action} {parent_key}"}).out ==
              "CreateQueue " + parent + "\nDeleteKey " + parent + '\n');
        CHECK(has(good({"audit", "--key", parent}).out, "by-page"));
    }

    SCENARIO("a producer and a consumer need only their own verb") {
        for (const auto* queue : {"jobs", "secrets"}) good({"queue", "create", queue});
        const WithGrants producer({"send:jobs"}), consumer({"receive:jobs"});
        for (const auto* body : {"one", "two", "three"}) good(producer.cmq({"send", "jobs", body}));
        CHECK(good(consumer.cmq({"queue", "peek", "jobs", "-o", "template={body}"})).out ==
              "one\ntwo\nthree\n");
        CHECK(good(consumer.cmq({"receive", "jobs"})).out == "one\n");
        CHECK(good(consumer.cmq({"receive", "jobs", "--", "cat"})).out == "two\n");
        good(consumer.cmq({"expect", "jobs", "--count", "1"}));
        CHECK(good(producer.cmq({"queue", "list", "-o", "plain"})).out == "jobs\n");
        const auto top = good(producer.cmq({"top", "--count", "1", "--interval", "100ms"})).out;
        CHECK(has(top, "jobs"));
        CHECK_FALSE(has(top, "secrets"));
        good(producer.cmq({"doctor"}));
    }

    SCENARIO("a key that may only send cannot read, redirect, or get a join token") {
        for (const auto* queue : {"orders", "loot"}) good({"queue", "create", queue});
        good({"topic", "create", "sales"});
        const WithGrants key({"send:orders", "send:loot", "send:sales"});
        good(key.cmq({"send", "orders", "m"}));
        for (const auto& words : std::vector<Words>{
                 {"receive", "orders"},
                 {"tail", "orders"},
                 {"queue", "drain", "orders", "loot"},
                 {"queue", "set", "orders", "--dead-letter", "loot", "--max-receives", "1"},
                 {"subscribe", "sales", "copy", "--to", "queue:loot"},
                 {"key", "create", "--allow", "send:orders"},
                 {"cluster", "token"},
                 {"backup", "copy"}}) {
            const auto outcome = key.cmq(words);
            CHECK_MESSAGE(outcome.status == 6, words.front() << ": " << outcome.err);
        }
        CHECK(key.cmq({"send", "absent", "m"}).with_status({6}).err ==
              "cmq: could not send to \"absent\": this key lacks the right send:absent (10461)\n");
        CHECK(has(broker().log(), "key=" + key.id + " action=CreateJoinToken"));
    }

    SCENARIO("events and a live subscription work with a limited key") {
        good({"topic", "create", "feed"});
        WithGrants key({"receive:feed*"});
        key.options().error_file = key.directory() / "expect";
        const auto expect = key.start_cmq({"expect", "--topic", "feed", "--timeout", "10m"});
        key.options().error_file = key.directory() / "events";
        const auto events =
            key.start_cmq({"events", "--interval", "100ms", "--count", "1", "-o", "plain"});
        await("a subscriber", [] {
            return broker().cmq({"publish", "feed", "hello"}).status == 0;
        });
        good(expect->finish());
        await("events", [&] { return has(read_file(key.directory() / "events"), "watching"); });
        for (const auto* queue : {"hidden", "feed-queue"}) good({"queue", "create", queue});
        CHECK(has(good(events->finish()).out, "feed-queue"));
    }
}
