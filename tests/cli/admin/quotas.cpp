// Quotas as an operator sets them, and as the commands report them.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <sstream>

#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/raw_server.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

std::uint64_t bytes_stored_in(const Broker& broker) {
    return broker.json({"namespace", "show"}).at("bytes").get<std::uint64_t>();
}

void check_over_quota(const Outcome& outcome, const std::string& quota) {
    CHECK(outcome.status == 8);
    CHECK_MESSAGE(outcome.err.find("has reached its quota of " + quota) != std::string::npos,
                  outcome.err);
}

/// Runs command lines, whose words have no blanks, with one key.
struct TeamMember {
    Command command;

    Outcome operator()(const std::string& line) const {
        std::vector<std::string> words;
        std::istringstream in(line);
        for (std::string word; in >> word;) words.push_back(word);
        return command.cmq(words);
    }
    TeamMember new_admin(const std::string& space) const {
        const auto made = good((*this)("key create --role admin -o json --namespace " + space));
        return {command.with_key(nlohmann::json::parse(made.out))};
    }
    void make_one_of_each() const {
        for (const auto* line : {"queue create q", "topic create t", "subscribe t s --to queue:q",
                                 "schedule add tick x --to q --every 1h", "send q x --delay 1h"})
            good((*this)(line));
    }
};

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("stored bytes follow deletes, rewinds, restarts and purges") {
        Broker broker;
        good(broker.cmq({"namespace", "set", "1", "--max-bytes", "10", "--max-queues", "1"}));
        good(broker.cmq({"queue", "create", "q", "--rewind", "1h"}));
        check_over_quota(broker.cmq({"queue", "create", "second"}), "queues");
        CHECK(broker.cmq({"send", "q", "--lines"}, "one\nthree\nseven\n").status == 10);
        CHECK(good(broker.cmq({"receive", "q", "--drain"})).out == "one\nthree\n");
        CHECK(bytes_stored_in(broker) == 8);  // A rewind can bring them back.
        broker.kill();
        broker.restart();
        check_over_quota(broker.cmq({"send", "q", "seven"}), "stored bytes");
        good(broker.cmq({"rewind", "q", "--to", "10m"}));
        CHECK(bytes_stored_in(broker) == 8);
        good(broker.cmq({"queue", "set", "q", "--rewind", "0s"}));
        broker.stop();
        broker.restart();
        CHECK(good(broker.cmq({"receive", "q"})).out == "one\n");
        CHECK(bytes_stored_in(broker) == 5);
        good(broker.cmq({"send", "q", "seven"}));
        good(broker.cmq({"queue", "purge", "q", "--yes"}));
        await("the purged bytes to be released", [&] { return bytes_stored_in(broker) == 0; });
    }

    SCENARIO("a team at each of its limits does not hinder a second team") {
        const Broker broker;
        const TeamMember boss{broker};
        good(boss("namespace create quiet"));
        good(
            boss("namespace defaults --max-queues 1 --max-topics 1 --max-subscriptions 1 "
                 "--max-schedules 1 --max-delayed 1 --max-keys 1"));
        good(boss("namespace create noisy --max-keys 2 --max-bytes 10"));
        const auto quiet = boss.new_admin("quiet"), noisy = boss.new_admin("noisy");
        const auto runaway = noisy.new_admin("noisy").command.environment().at("CMQ_SECRET_ID");
        for (const auto& team : {quiet, noisy}) team.make_one_of_each();
        const auto check_limit = [&](const std::string& line, const std::string& quota) {
            CAPTURE(line);
            check_over_quota(noisy(line), quota);
            good(quiet(line));
        };
        check_limit("queue create more", "queues");
        check_limit("topic create more", "topics");
        check_limit("subscribe t more", "subscriptions");
        check_limit("schedule add more x --to q --every 1h", "schedules");
        check_limit("send q x --delay 1m", "delayed messages");
        check_limit("send q 0123456789", "stored bytes");
        good(noisy("queue set q --delay 1m"));
        check_limit("publish t x", "delayed messages");
        CHECK(noisy("key create --role admin").status == 8);
        good(quiet("key create --role admin"));

        // Commands retry what is throttled, so api/test_request_quotas.py has those refusals.
        good(boss("namespace set noisy --messages-per-second 0 --control-per-second 0"));
        CHECK(has(good(noisy("key list")).out, runaway));
        good(noisy("key disable " + runaway));
        good(noisy("key delete --yes " + runaway));
        await("the schedule to report the quota", [&] {
            if (has(good(boss("schedule list --namespace noisy -o json")).out, "per second"))
                return true;
            good(boss("clock advance 10m"));
            return false;
        });
        CHECK_FALSE(has(good(quiet("schedule list -o json")).out, "quota"));
        for (const auto* line : {"send q x", "receive q", "queue list"}) good(quiet(line));
    }

    SCENARIO("a delayed message counts across a restart, until it is received") {
        Broker broker;
        good(broker.cmq({"namespace", "set", "1", "--max-delayed", "1"}));
        good(broker.cmq({"queue", "create", "q"}));
        const auto send = [&] { return broker.cmq({"send", "q", "x", "--delay", "1m"}); };
        good(send());
        broker.stop();
        broker.restart();
        good(broker.cmq({"clock", "advance", "2m"}));
        check_over_quota(send(), "delayed messages");
        good(broker.cmq({"receive", "q"}));
        good(send());
        good(broker.cmq({"queue", "purge", "q", "--yes"}));
        good(send());
    }

    SCENARIO("a team is suspended, resumed, and deleted with its contents") {
        const Broker broker;
        const TeamMember boss{broker};
        good(boss("namespace create shop"));
        const auto team = boss.new_admin("shop");
        for (const auto& member : {boss, team}) member.make_one_of_each();
        good(team("queue create work --dead-letter q --max-receives 1"));
        good(team("send work kept"));
        good(boss("namespace suspend shop"));
        const auto refused = team("receive work");
        CHECK(refused.status == 6);
        CHECK_MESSAGE(has(refused.err, "suspended"), refused.err);
        await("the schedule to report the suspension", [&] {
            if (has(good(boss("schedule list --namespace shop -o json")).out, "is suspended"))
                return true;
            good(boss("clock advance 10m"));
            return false;
        });
        good(boss("namespace resume shop"));

        CHECK(boss("namespace delete shop --with-contents").status == 2);  // It cannot ask.
        CHECK(team("namespace delete shop --with-contents --yes").status == 6);
        CHECK(boss("namespace delete default --with-contents --yes").status == 7);
        CHECK(good(team("receive work")).out == "kept\n");
        good(boss("namespace delete shop --with-contents --yes"));
        CHECK(good(boss("namespace list")).out == "default\n");
        CHECK(team("queue list").status == 6);
        good(boss("publish t x"));
    }

    SCENARIO("nothing is pushed for a suspended team, also after a restart") {
        Broker broker;
        RawServer hook;
        const auto boss = [&](const std::string& line) {
            return good(TeamMember{broker}(line)).out;
        };
        const auto await_push = [&](const std::string& body, const std::string& space) {
            auto connection = hook.accept();
            const auto request = connection.read_request();
            REQUIRE_MESSAGE(request.ends_with(body), request);
            connection.write("HTTP/1.1 204 OK\r\nConnection: close\r\n\r\n");
            await("the end of the push", [&] {
                return nlohmann::json::parse(boss("namespace show -o json " + space))["bytes"] == 0;
            });
        };
        const auto push = [&](const std::string& space) {
            boss("publish t " + space + " --namespace " + space);
            await_push(space, space);
        };
        boss("namespace create shop");
        for (const std::string space : {"default", "shop"}) {
            boss("topic create t --namespace " + space);
            boss("subscribe t s --content body --to " + hook.url() + " --namespace " + space);
            push(space);
        }
        boss("namespace suspend shop");
        boss("publish t held --namespace shop");
        push("default");
        broker.stop();
        broker.restart();
        push("default");
        boss("namespace resume shop");
        await_push("held", "shop");
    }

    SCENARIO("a namespace whose rates are 0 can drain its queues, and an operator can lift them") {
        const Broker broker;
        good(broker.cmq({"queue", "create", "q"}));
        good(broker.cmq({"send", "q", "last"}));
        good(broker.cmq(
            {"namespace", "set", "1", "--messages-per-second", "0", "--control-per-second", "0"}));
        CHECK(good(broker.cmq({"receive", "q", "--drain"})).out == "last\n");
        good(broker.cmq({"namespace", "set", "1", "--messages-per-second", "unlimited",
                         "--control-per-second", "unlimited"}));
        good(broker.cmq({"send", "q", "again"}));
    }
}
