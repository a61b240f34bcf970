// Keys with grants and roles, through the commands and through every API.
#include <doctest/doctest.h>

#include <filesystem>
#include <string>
#include <vector>

#include "tests/support/await.h"
#include "tests/support/file_broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/process.h"
#include "tests/support/timers.h"

using namespace cmq::support;

namespace {

using Words = std::vector<std::string>;

/// The commands, with a new key that has these grants.
class WithGrants {
public:
    explicit WithGrants(const Words& grants, const Words& more = {})
        : options_(broker().options()) {
        Words words{"key", "create", "-o", "template={secret_id} {secret_key}"};
        words.insert(words.end(), more.begin(), more.end());
        for (const auto& grant : grants) words.insert(words.end(), {"--allow", grant});
        const auto made = good(words).out;
        const auto blank = made.find(' ');
        id = made.substr(0, blank);
        options_.environment["CMQ_SECRET_ID"] = id;
        options_.environment["CMQ_SECRET_KEY"] =
            made.substr(blank + 1, made.find('\n') - blank - 1);
        options_.environment.erase("CMQ_SECRET_KEY_FILE");
    }

    Outcome cmq(Words words) const {
        words.insert(words.begin(), cmq_binary());
        return run(words, options_);
    }
    Process start(Words words, const std::filesystem::path& error_file) const {
        words.insert(words.begin(), cmq_binary());
        auto options = options_;
        options.error_file = error_file;
        return {words, options};
    }

    std::string id;

private:
    ProcessOptions options_;
};

bool mentions(const std::string& text, const std::string& part) {
    return text.find(part) != std::string::npos;
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("every action of every API is allowed to exactly the keys that have its rights") {
        const Broker own;
        const auto& environment = own.environment();
        const auto secret = read_file(environment.at("CMQ_SECRET_KEY_FILE"));
        const auto outcome =
            run({python(), "tests/api/rights.py", own.http().substr(own.http().find("//") + 2),
                 environment.at("CMQ_SECRET_ID"), secret.substr(0, secret.find('\n')), "0"});
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
        CHECK(mentions(outcome.out, "ok    all"));
    }

    SCENARIO("links, lists and temporary keys follow the rights, also through a follower") {
        const TemporaryDirectory home;
        auto environment = steady_timers();
        environment["HOME"] = home.path();
        const auto outcome =
            run({cmq_binary(), "with", "--nodes", "3", "--", python(), "tests/api/rights_links.py"},
                {.environment = environment});
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
        CHECK(mentions(outcome.out, "ok    all"));
    }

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
        CHECK_MESSAGE(mentions(refused.err, "lacks the right receive:orders"), refused.err);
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
        CHECK(mentions(reader.cmq({"queue", "peek", "letters"}).err, "right peek:letters"));
        good({"key", "set", reader.id, "--allow", "peek:letters"});
        CHECK(reader.cmq({"receive", "letters"}).status == 6);
        CHECK(good(reader.cmq({"queue", "peek", "letters"})).out == "dear\n");
        CHECK(good(reader.cmq({"tail", "letters", "--count", "1"})).out == "dear\n");
        CHECK(mentions(good(reader.cmq({"export", "letters"})).out, "dear"));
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
        CHECK(mentions(in_shop({"send", "till", "x"}).err, "--namespace shop"));
        good(in_shop({"queue", "create", "till"}));
        good(in_shop({"topic", "create", "bell"}));
        good(in_shop({"subscribe", "bell", "all", "--to", "queue:till"}));
        good(in_shop({"publish", "bell", "theirs"}));
        CHECK(good(team.cmq({"queue", "peek", "till", "--namespace", "shop"})).out == "theirs\n");
        CHECK(good(in_shop({"receive", "till"})).out == "theirs\n");
        good(in_shop({"queue", "purge", "till", "--yes"}));
        good(in_shop({"queue", "create", "shelf"}));
        CHECK(mentions(good(in_shop({"top", "--count", "1", "--interval", "100ms"})).out, "shelf"));
        for (const auto* space : {"default", "absent"})
            CHECK(team.cmq({"queue", "purge", "till", "--yes", "--namespace", space}).status == 6);
        CHECK(boss.cmq({"queue", "purge", "till", "--yes", "--namespace", "absent"}).status == 3);
        CHECK(good({"queue", "peek", "till"}).out == "ours\n");
        CHECK(
            good(team.cmq({"audit", "--action", "ClearQueue", "-o", "template={namespace} {key}"}))
                .out == "shop " + boss.id + '\n');
        CHECK(mentions(good({"key", "disable", boss.id, "-o", "json"}).out, "shop/bell.all"));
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
        CHECK(mentions(good({"audit", "--key", parent}).out, "by-page"));
    }

    SCENARIO("the secret of a client that swaps it with its id is not logged") {
        good(run({python(), "tests/api/swapped_key.py", cmq_binary()}));
    }

    SCENARIO("a producer and a consumer need only their own verb") {
        for (const auto* queue : {"jobs", "secrets"}) good({"queue", "create", queue});
        const WithGrants producer({"send:jobs"}), consumer({"receive:jobs"});
        for (const auto* body : {"one", "two", "three"}) good(producer.cmq({"send", "jobs", body}));
        CHECK(good(consumer.cmq({"queue", "peek", "jobs", "-o", "template={body}"})).out ==
              "one\ntwo\nthree\n");
        CHECK(good(consumer.cmq({"receive", "jobs"})).out == "one\n");
        CHECK(good(consumer.cmq({"receive", "jobs", "--exec", "cat"})).out == "two");
        good(consumer.cmq({"expect", "jobs", "--count", "1"}));
        CHECK(good(producer.cmq({"queue", "list", "-o", "plain"})).out == "jobs\n");
        const auto top = good(producer.cmq({"top", "--count", "1", "--interval", "100ms"})).out;
        CHECK(mentions(top, "jobs"));
        CHECK_FALSE(mentions(top, "secrets"));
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
        CHECK(key.cmq({"send", "absent", "m"}).err ==
              "cmq: could not send to \"absent\": this key lacks the right send:absent (10461)\n");
        CHECK(mentions(broker().log(), "key=" + key.id + " action=CreateJoinToken"));
    }

    SCENARIO("events and a live subscription work with a limited key") {
        good({"topic", "create", "feed"});
        const WithGrants key({"receive:feed*"});
        const TemporaryDirectory logs;
        auto events = key.start({"events", "--interval", "100ms", "--count", "1", "-o", "plain"},
                                logs.path() / "events");
        auto expect =
            key.start({"expect", "--topic", "feed", "--timeout", "10m"}, logs.path() / "expect");
        await("a subscriber", [] {
            return broker().cmq({"publish", "feed", "hello"}).status == 0;
        });
        good(expect.finish());
        await("events", [&] { return mentions(read_file(logs.path() / "events"), "watching"); });
        for (const auto* queue : {"hidden", "feed-queue"}) good({"queue", "create", queue});
        CHECK(mentions(good(events.finish()).out, "feed-queue"));
    }
}
