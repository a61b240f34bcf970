// The audit log in the state: what it records, who sees it, how long it stays, and its rows.

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "broker/repair/mend.h"
#include "broker_in_memory.h"

namespace cmq::broker::audit_log_test {
namespace {

using namespace std::chrono_literals;
using test::refused;
using Texts = std::vector<std::string>;

constexpr NodeId founder = node_id(1, 1);

struct Audited : test::Broker {
    explicit Audited(FormatVersion format = tenant_format) {
        REQUIRE(apply(SetNode{founder, "n:1", "http://n", ""}));
        REQUIRE(apply(RaiseFormat{format, {founder}}));
    }

    Outcome as(std::string_view key, Action action, Namespace where = default_namespace) {
        const auto caller = "192.0.2.1:5000 " + std::string(key);
        std::uint32_t slot = 0;
        return state->apply({where, std::move(action), caller}, now, LogIndex{++index}, slot);
    }
    void run(Action action, Namespace where = default_namespace) {
        REQUIRE(as(owner_key_id, std::move(action), where));
    }
    /// Adds namespace 2 with the admin "boss".
    void add_team() {
        run(CreateNamespace{"team"});
        run(CreateKey{"team", {.id = "boss", .sealed_secret = "sealed", .rights = {Role::admin}}});
    }
    Outcome ask(ListAudit question, std::string_view key = owner_key_id) {
        return state->ask({space, std::move(question), key}, now);
    }
    /// Returns all pages, the oldest record first.
    std::vector<AuditRecord> records(ListAudit question = {}, std::string_view key = owner_key_id) {
        std::vector<AuditRecord> all;
        do {
            const auto answer = ask(question, key);
            REQUIRE(answer);
            const auto& page = std::get<AuditPage>(*answer);
            all.insert(all.begin(), page.records.rbegin(), page.records.rend());
            question.before = page.next;
        } while (question.before);
        return all;
    }
    Texts lines(ListAudit question = {}, std::string_view key = owner_key_id) {
        Texts all;
        for (const auto& record : records(std::move(question), key))
            all.push_back(record.action + ' ' + record.target +
                          (record.detail.empty() ? "" : ' ' + record.detail));
        return all;
    }
};

}  // namespace

TEST_SUITE("unit/broker") {
    TEST_CASE("audit log: a control command that took effect has one record, and others none") {
        Audited site;
        site.run(CreateQueue{"q", {.retention = 600}});
        CHECK(refused(site.as(owner_key_id, CreateQueue{"q", {}})) == Reason::queue_exists);
        site.run(Send{"q", 0, {}, {"a body"}});
        site.run(Receive{"q"});
        site.run(MoveMessages{"q"});  // it moves nothing
        site.now += 1s;
        site.run(DeleteQueue{"q"});
        const auto records = site.records();
        REQUIRE(records.size() == 2);
        CHECK(records[0].detail == "msgRetentionSeconds=600");
        CHECK(records[1] == AuditRecord{2, site.now, default_namespace, "default",
                                        std::string(owner_key_id), "192.0.2.1:5000", "DeleteQueue",
                                        "q", ""});
        CHECK(site.state->take_notices().audit == std::vector{records[1]});
    }

    TEST_CASE("audit log: an older format records nothing") {
        Audited site(amazon_format);
        site.run(CreateQueue{"q", {}});
        site.flush();
        CHECK(site.rows.count(Table::audit) == 0);
        CHECK(refused(site.ask({})) == Reason::format_too_old);
    }

    TEST_CASE("audit log: a record has no secret") {
        Audited site;
        site.run(CreateQueue{"q", {}});
        site.run(CreateTopic{"t", {}});
        Subscribe hook{
            "t", "hook", {Protocol::http, "https://example.org/SECRET?SECRET", "SECRET"}};
        hook.attributes.headers = "X-Token: SECRET";
        hook.attributes.basic_auth = "user:SECRET";
        site.run(hook);
        site.run(SetSubscription{.topic = "t", .name = "hook", .secret = "SECRET2"});
        site.run(SetSubscription{.topic = "t", .name = "hook"});  // a renewal
        site.run(AddSchedule{"tick", "q", "SECRET", 60});
        site.run(CreateKey{"", {.id = "k", .sealed_secret = "SECRET", .rights = {Role::admin}}});
        site.run(RotateKey{"k", 60, "l", "SECRET"});
        const std::string subscribed =
            "Subscribe t.hook endpoint=https://example.org:443 secret=(hidden) "
            "headers=(hidden) basicAuth=(hidden)";
        CHECK(site.lines() == Texts{"CreateQueue q", "CreateTopic t", subscribed,
                                    "SetSubscriptionAttributes t.hook secret=(hidden)",
                                    "CreateSchedule tick queueName=q intervalSeconds=60",
                                    "CreateKey k role=admin",
                                    "RotateKey k newKeyId=l graceSeconds=60"});
    }

    TEST_CASE("audit log: an admin sees its namespace, also what an operator did there") {
        Audited site;
        site.add_team();
        site.run(CreateQueue{"ours", {}});
        REQUIRE(site.as("boss", CreateQueue{"theirs", {}}, Namespace{2}));
        const Rights sender{Role::none, {{Verb::send, "*"}}};
        site.run(CreateKey{"", {.id = "app", .sealed_secret = "sealed", .rights = sender}});
        const Texts of_team{"CreateKey boss role=admin", "CreateQueue theirs"};
        CHECK(site.lines({}, "boss") == of_team);
        CHECK(site.lines({.space = "team"}) == of_team);
        CHECK(site.lines({.key = "boss"}) == Texts{"CreateQueue theirs"});
        CHECK(site.lines({.action = "createqueue", .target = "OURS", .limit = 1}) ==
              Texts{"CreateQueue ours"});
        for (const auto* other : {"default", "1", "0", "nowhere"})
            CHECK(refused(site.ask({.space = other}, "boss")) == Reason::not_permitted);
        CHECK(refused(site.ask({.space = "nowhere"})) == Reason::namespace_missing);
        CHECK(refused(site.ask({}, "app")) == Reason::not_permitted);
        CHECK(refused(site.as("boss", SetAuditRetention{3'600})) == Reason::not_permitted);

        site.run(DeleteQueue{"theirs"}, Namespace{2});
        site.run(DeleteKey{"boss"});
        site.run(DeleteNamespace{"2"});
        CHECK(site.lines().back() == "DeleteNamespace team namespaceId=2");
        CHECK(site.records({.space = "2"}).size() == 4);
    }

    TEST_CASE("audit log: a node that asks twice joins once, and a file records its changes") {
        Audited site;
        DeclareKeys file{founder, {{"a", default_namespace, "sealed", {}, "first"}}};
        REQUIRE(site.apply(file));
        REQUIRE(site.apply(file));
        file.keys.front().enabled = false;
        REQUIRE(site.apply(file));
        REQUIRE(site.apply(DeclareKeys{founder, {}}));
        const std::string token(token_id_bytes, 't'), key(node_key_bytes, 'k');
        const AddNode join{token, site.now + 1h, "n:2", "http://n", "", {}, format_max, key};
        REQUIRE(site.apply(join));
        REQUIRE(site.apply(join));
        CHECK(site.lines() == Texts{"CreateKey a role=operator keysFileOfNode=65537",
                                    "SetKey a role=operator enabled=false keysFileOfNode=65537",
                                    "DeleteKey a keysFileOfNode=65537",
                                    "AddNode 131073 address=n:2"});
    }

    TEST_CASE("audit log: a busy producer does not displace the other records") {
        Audited site(ledger_format);
        site.run(SetAuditRetention{{}, 100});
        site.run(CreateQueue{"q", {}});
        const auto sent = site.as(owner_key_id, Send{"q", 60, {}, {"a body"}});
        REQUIRE(sent);
        for (int count = 1; count <= 150; ++count) {
            site.run(CancelMessage{"q", std::get<Sent>(*sent).first, count});
            if (count != 120) continue;
            site.flush();
            REQUIRE(site.reload());
        }
        const auto kept = site.lines({.space = "default"});
        REQUIRE(kept.size() == 100);
        CHECK(kept.front() == "CreateQueue q");
        CHECK(kept[1].ends_with("delaySeconds=52"));
    }

    TEST_CASE("audit log: a busy namespace loses only its own records") {
        Audited site;
        site.add_team();
        site.run(CreateQueue{"q", {}});
        for (int count = 0; count < 150; ++count) site.run(ClearQueue{"q"});
        CHECK(site.records({.space = "default"}).size() == 151);
        CHECK(refused(site.as(owner_key_id, SetAuditRetention{{}, 99})) == Reason::out_of_range);
        site.run(SetAuditRetention{{}, 100});
        site.run(DeleteQueue{"q"});
        const auto kept = site.lines({.space = "default", .limit = 7});
        CHECK(kept.size() == 100);
        CHECK(kept.front() == "ClearQueue q");
        CHECK(kept.back() == "DeleteQueue q");
        CHECK(site.records({.space = "team"}).size() == 1);
    }

    TEST_CASE("audit log: records expire, and a longer retention does not bring them back") {
        Audited site;
        site.run(CreateQueue{"q", {}});
        site.now += 90 * 24h - 1ms;
        CHECK(site.records().size() == 1);
        CHECK(site.records({.from = site.now - 1h}).empty());
        site.now += 1ms;
        CHECK(site.records().empty());
        site.run(SetAuditRetention{year});
        CHECK(site.lines() == Texts{"SetAuditRetention  retentionSeconds=31536000"});
        site.now += 366 * 24h;
        site.apply(Tick{});
        site.flush();
        CHECK(site.rows.count(Table::audit) == 1);  // the limits and the next number
    }

    TEST_CASE("audit log: it survives a restart, and a repair drops only a damaged record") {
        Audited site;
        site.add_team();
        site.run(SetAuditRetention{7'200, 500});
        site.run(CreateQueue{"q", {}});
        const auto before = site.records();
        const auto hash = site.state->hash();
        site.flush();
        REQUIRE(site.reload());
        CHECK(site.records() == before);
        CHECK(site.state->hash() == hash);
        CHECK(std::get<AuditPage>(*site.ask({})).limits == AuditLimits{7'200, 500});

        RowMap rows;
        for (int table = 1; table <= static_cast<int>(Table::audit); ++table)
            rows.write(site.rows.scan(static_cast<Table>(table)));
        rows.put({Table::audit, {2, 2}, "damaged"});
        REQUIRE_FALSE(State(7, rows).load());
        Evidence evidence;
        evidence.has_body = [](LogIndex) { return true; };
        const auto mended = mend(7, rows, evidence, {});
        REQUIRE(mended);
        CHECK(mended->forgotten == Texts{"rows of the audit log: 1"});
        CHECK(State(7, rows).load());
        CHECK(rows.scan(Table::audit).size() == site.rows.count(Table::audit) - 1);
    }
}

}  // namespace cmq::broker::audit_log_test
