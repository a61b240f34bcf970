// Each kind of finding is raised, is not raised by a healthy neighbour, and ends with its remedy.
#include <doctest/doctest.h>

#include <algorithm>
#include <regex>
#include <string>
#include <vector>

#include "tests/unit/diagnosis/cases.h"

namespace cmq::diagnosis::cases {
namespace {

/// Returns whether all commands before the comment of `remedy` are known to keep every message that
/// no consumer has processed. A rewind holds only deleted messages.
bool keeps_work(const std::string& remedy) {
    static const std::regex safe(
        "(df|journalctl|systemctl|ulimit|sudo apt-get) .*|rm cmq.yaml.cluster|cmq doctor.*|"
        "cmq (queue|topic|subscription|transaction|key|namespace) (show|list|peek|resume).*|"
        "cmq (queue create|queue redrive|queue drain|topic create|namespace set|key "
        "set|send|subscribe) .*|"
        "cmq (backup|results|export|chaos --clear|clock resume|apply --export).*|"
        "cmq cluster (status|outboxes|join|transfer|replace|remove |set --replicas).*|"
        "cmq queue consumers \\S+|"
        "cmq (queue|subscription) set \\S+ --(retention forever|rewind 0s|delay 0s|to URL|"
        "rewind auto|max-messages none --max-size none|"
        "max-messages 200|max-message-size 1MiB|dead-letter=\\S+ --max-receives 10)");
    const auto commands = remedy.substr(0, remedy.find("   #"));
    const std::regex separator(" && ");
    return std::all_of(std::sregex_token_iterator(commands.begin(), commands.end(), separator, -1),
                       std::sregex_token_iterator(),
                       [](const auto& command) { return std::regex_match(command.str(), safe); });
}

}  // namespace

TEST_SUITE("unit/diagnosis") {
    SCENARIO("every kind of finding has a case") {
        const auto known = all();
        for (const auto& rule : rules)
            CHECK_MESSAGE(std::ranges::count(known, rule.kind, &Case::kind) > 0, rule.kind);
    }

    SCENARIO("a finding begins with its trouble, and ends with its remedy") {
        int number = 0;
        for (const auto& one : all()) {
            ++number;
            INFO("case ", number, ": ", one.kind);
            Site site;
            one.healthy(site);
            for (const auto& finding : diagnose(site).findings)
                FAIL_CHECK("a false alarm: " << finding.kind << ": " << finding.what);
            one.trouble(site);
            const auto found = finding_in(site, one.kind);
            CHECK(found.kind == one.kind);
            CHECK(found.remedy.substr(0, found.remedy.find("   #")) == one.remedy);
            one.cure(site);
            CHECK(finding_in(site, one.kind).what == "");
        }
    }

    SCENARIO("no remedy begins by deleting a readable message that no consumer has processed") {
        CHECK_FALSE(keeps_work("cmq queue purge q   # or make room"));
        CHECK_FALSE(keeps_work("cmq queue create d && cmq queue set q --retention 1m"));
        std::vector<Site> sites;
        for (const auto& one : all()) sites.push_back(in_trouble(one));
        for (const auto* reason :
             {"backlog_limit", "final_answer", "size", "missing_target", "undecided_transaction",
              "subscription_expired", "damage", "uncollected_result"})
            sites.emplace_back().queue().drops = {{reason, 1, 1min}};
        for (const auto& site : sites)
            for (const auto& finding : diagnose(site).findings)
                if (finding.kind != "messages-damaged")  // No node can read those.
                    CHECK_MESSAGE(keeps_work(finding.remedy),
                                  finding.kind << ": " << finding.remedy);
    }

    SCENARIO("an expiry says how many messages the progress will not save, and when") {
        Site site;
        near_expiry(site.queue());
        const auto what = [&site] { return finding_in(site, "messages-expire").what; };
        site.queue().throughput.taken = 49;
        CHECK(what() == "1 message of queue \"q\" expires in 10 minutes");
        site.queue().throughput.taken = 20;
        CHECK(what() == "30 messages of queue \"q\" expire in 10 minutes");
        site.queue().throughput = {};
        CHECK(what() == "50 messages of queue \"q\" expire in 10 minutes, the first in 9 minutes");
        site.queue().throughput = {.taken = 1, .age = 24h};  // A person has just received one.
        CHECK(what() == "40 messages of queue \"q\" expire in 10 minutes");
    }

    SCENARIO("a link is broken only if its other end is known to run, and is not of 0.5.0") {
        Site site;
        for (auto& node : site.cluster.nodes) node.id = broker::node_id(node.id.value, 1);
        site.set_link(1, 3, false, 1h);
        const auto subject = [&site] { return finding_in(site, "link-broken").subject; };
        WHEN("the other end can still connect") {
            site.set_link(3, 1, true, 1h);
            CHECK(subject() == "1-3");
        }
        WHEN("the other end has just started") {
            site.set_link(3, 1, true, 9s);
            site.set_link(2, 3, true, 9s);
            CHECK(subject() == "");
        }
        WHEN("nobody reaches the other end") {
            site.stop_node();
            site.set_link(2, 3, false, 1h);
            CHECK(subject() == "");
            CHECK(finding_in(site, "node-down").what.ends_with("is down"));
        }
        WHEN("only a third node reaches the other end") {
            site.stop_node();
            site.set_link(2, 3, true, 1h);
            CHECK(subject() == "1-3");
            CHECK(finding_in(site, "node-down").what.ends_with("is cut off from its leader"));
        }
    }
}

}  // namespace cmq::diagnosis::cases
