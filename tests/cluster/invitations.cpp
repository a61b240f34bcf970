// How a client on another machine gets to a cluster, and which nodes it uses and believes.
#include <doctest/doctest.h>

#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "tests/support/broker.h"
#include "tests/support/fake_broker.h"
#include "tests/support/shards.h"
#include "tests/support/text.h"

namespace {

using namespace cmq;
using support::good;
using support::has;

/// A user with an empty home directory.
struct Invitee : support::Command {
    Invitee() { options().directory.clear(); }

    void check_invalid(const std::vector<std::string>& words, const std::string& input,
                       std::string_view cause) const {
        const auto refused = cmq(words, input);
        CHECK(refused.status == 2);
        CHECK_MESSAGE(has(refused.err, cause), refused.err);
        CHECK_FALSE(has(refused.err, "cmq-invite-"));
        CHECK(std::filesystem::is_empty(directory()));
    }
    void add_first_node(const chaos::Nodes& nodes) const {
        auto known = nodes.environment();
        good(cmq({"context", "add", "prod", "--endpoint", nodes.broker({0}).endpoints, "--ca-file",
                  known["CMQ_CA_FILE"], "--secret-id", known["CMQ_SECRET_ID"], "--secret-key-file",
                  known["CMQ_SECRET_KEY_FILE"]}));
    }
    std::filesystem::path nodes_file() const { return directory() / ".config/cmq/nodes/prod.txt"; }
};

}  // namespace

TEST_SUITE("cluster") {
    TEST_CASE("an invitation is all that a client needs") {
        const support::Broker broker;
        good(broker.cmq({"queue", "create", "jobs"}));
        const std::vector<std::string> create{"key",     "create",    "--name",  "worker",
                                              "--allow", "send:jobs", "--invite"};
        const auto made = good(broker.cmq(create));
        CHECK(support::count(made.out, "\n") == 1);
        CHECK(has(made.err, "only loopback addresses"));
        CHECK(broker.cmq(create).status == 7);

        const Invitee person;
        good(person.cmq({"context", "add", "prod", "--invite"}, made.out));
        good(person.cmq({"send", "jobs", "a"}));
        CHECK(person.cmq({"receive", "jobs"}).status == 6);

        Invitee container;
        const auto rotated =
            good(broker.cmq({"key", "rotate", "worker", "--invite", "-o", "json"}));
        container.environment()["CMQ_INVITE"] =
            nlohmann::json::parse(rotated.out).at("invite").get<std::string>();
        good(container.cmq({"send", "jobs", "--lines"}, support::numbered_lines(500)));
        CHECK(has(good(container.cmq({"config", "explain"})).out, "variable CMQ_INVITE"));
        CHECK(std::filesystem::is_empty(container.directory()));
        good(container.cmq({"context", "add", "kept"}));
        container.environment()["CMQ_INVITE"] = "ignored beside --context";
        good(container.cmq({"send", "jobs", "b", "--context", "kept"}));
    }

    TEST_CASE("a bad invitation is refused without being shown, and none has a private key") {
        const support::Broker broker;
        const auto both = broker.directory() / "both.pem";
        std::ofstream(both) << support::read_file(broker.data() / "identity/ca_key.pem")
                            << support::read_file(broker.data() / "identity/ca.pem");
        auto line =
            good(broker.cmq({"key", "create", "--ttl", "1h", "--invite", "--ca-file", both})).out;
        line.pop_back();
        CHECK_FALSE(has(base64url_decode(line.substr(11)).value(), "PRIVATE"));
        CHECK(
            broker.cmq({"key", "create", "--ttl", "1h", "--invite", "--save-secret", "k"}).status ==
            2);

        Invitee person;
        const std::vector<std::string> add{"context", "add", "prod", "--invite"};
        person.check_invalid(add, "", "not an invitation");
        person.check_invalid(add, line.substr(0, 411), "incomplete or damaged");
        person.check_invalid(add, line + std::string(65'536, 'A'), "64 KiB");
        person.check_invalid({"context", "add", "prod", "--invite", line}, "", "standard input");
        person.check_invalid({"context", "add", "prod", "--invite", "--secret-id", "a"}, "",
                             "supplies");
        person.environment()["CMQ_INVITE"] = line.substr(0, 100);
        person.check_invalid({"queue", "list"}, "", "CMQ_INVITE");
    }

    TEST_CASE("a new context and an invitation outlive the only node that was named") {
        chaos::Nodes nodes;
        nodes.await_at_home();
        const auto first = nodes.broker({0}).endpoints;
        Invitee admin;
        const Invitee older;
        admin.add_first_node(nodes);
        older.add_first_node(nodes);
        std::filesystem::remove(older.nodes_file());
        good(admin.cmq({"queue", "create", "jobs"}));
        good(older.cmq({"queue", "list"}));
        const std::vector<std::string> invite{"key", "create", "--allow", "send:jobs", "--invite"};
        Invitee worker;
        worker.environment()["CMQ_INVITE"] = good(admin.cmq(invite)).out;

        nodes.stop(0);
        good(admin.cmq({"send", "jobs", "--lines"}, support::numbered_lines(500)));
        CHECK(good(admin.cmq({"receive", "jobs", "--drain"})).out == support::numbered_lines(500));
        good(worker.cmq({"send", "jobs", "a"}));
        worker.environment()["CMQ_INVITE"] = good(admin.cmq(invite)).out;
        good(worker.cmq({"send", "jobs", "b"}));
        CHECK(has(admin.cmq({"doctor"}).with_status({1}).out, "commands use the other endpoints"));
        const auto findings = admin.cmq({"doctor", "-o", "json"});
        CHECK(findings.status == 1);
        CHECK_FALSE(has(findings.out, "not-ready"));
        CHECK(older.cmq({"queue", "list"}).status == 9);
        CHECK(admin.cmq({"health"}).status == 9);
        CHECK(admin.cmq({"queue", "list", "--endpoint", first}).status == 9);
        admin.environment()["CMQ_ENDPOINT"] = first;
        CHECK(admin.cmq({"queue", "list"}).status == 9);
        admin.environment().erase("CMQ_ENDPOINT");

        // The same address, CA and key, but not the cluster that the context remembers.
        std::ofstream(admin.nodes_file()) << first << "\n00ff\n"
                                          << nodes.broker({1}).endpoints << '\n';
        CHECK(admin.cmq({"send", "jobs", "astray"}).status == 9);
        good(admin.cmq({"context", "remove", "prod"}));
        CHECK_FALSE(std::filesystem::exists(admin.nodes_file()));
    }

    TEST_CASE("one node cannot declare a majority lost") {
        support::Shards cluster(4);
        good(cluster.cmq({"queue", "create", "jobs"}));
        support::FakeBroker mistaken;  // like a spare of 0.3.0 that is cut off
        mistaken.on("ClearQueue", [](const auto&) {
            return R"({"code":6000,"message":"(10092)no leader, try again: )"
                   R"(shard 1 has lost its majority"})";
        });
        good(cluster.cmq({"queue", "purge", "jobs", "--yes", "--endpoint",
                          mistaken.url() + ',' + cluster.nodes().broker().endpoints}));

        const auto spare = cluster.spare();
        for (const auto node : cluster.nodes_of(1)) cluster.nodes().kill(node);
        const auto alone = cluster.cmq_at(spare, {"cluster", "status"}).with_status({12});
        CHECK_MESSAGE(has(alone.err, "has no leader"), alone.err);
    }
}
