// The commands against brokers of newer and older releases.
#include <doctest/doctest.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/support/command.h"
#include "tests/support/fake_broker.h"
#include "tests/support/good.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

struct OtherRelease : Command {
    OtherRelease() {
        environment().insert({{"CMQ_ENDPOINT", fake.url()},
                              {"CMQ_SECRET_ID", "AKIDtest"},
                              {"CMQ_SECRET_KEY", "made-up"}});
    }

    void answers(const std::string& action, const std::string& members) {
        fake.on(action, [answer = R"({"code":0,"message":"",)" + members + '}'](const auto&) {
            return answer;
        });
    }

    FakeBroker fake;
};

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("the roles and verbs of a newer broker are skipped") {
        OtherRelease newer;
        newer.answers("ListKeys", R"("totalCount":1,"warningList":[],"keyList":[{
            "keyId":"AKIDa","namespaceId":1,"namespaceName":"default","description":"",
            "role":"auditor","allow":["replay:q","send:q"],"enabled":true,"parentKeyId":"",
            "console":false,"createTimeMs":1,"fromFile":false}])");
        CHECK(good(newer.shell("cmq key list -o 'template={role} {allow}'")).out == "- send:q\n");

        newer.answers("GetKey", R"("totalCount":1,"warningList":[],"keyList":[{
            "keyId":"AKIDtest","namespaceId":1,"namespaceName":"default","description":"",
            "role":"operator","allow":[],"enabled":true,"parentKeyId":"",
            "console":false,"createTimeMs":1,"fromFile":true}])");
        for (const auto* action : {"ListNamespaces", "GetNamespace"})
            newer.answers(action, R"("totalCount":1,"namespaceList":[{"namespaceName":"default",
                "namespaceId":1,"createTimeMs":1,"queueNum":0,"topicNum":0,"keyNum":1,
                "storedBytes":0}])");
        for (const auto* action :
             {"namespace:ListQueue", "namespace:ListTopic", "namespace:ListSchedule"})
            newer.answers(action,
                          R"("totalCount":0,"queueList":[],"topicList":[],"scheduleList":[])");
        const auto exported = good(newer.shell("cmq apply --export --all-namespaces"));
        CHECK(has(exported.err, "auditor, replay:q"));
        CHECK(has(exported.out, "AKIDa: {}"));
    }

    SCENARIO("a newer broker decides whether an unknown activity is work") {
        OtherRelease newer;
        const std::string activity = R"("frozen":false,"activityList":[{"kind":"archiving"}],)";
        newer.answers("DescribeActivity", activity + R"("idle":true)");
        good(newer.shell("cmq wait"));
        newer.answers("DescribeActivity", activity + R"("idle":false)");
        CHECK(newer.shell("cmq wait --timeout 200ms").status == 5);
    }

    SCENARIO("an attribute that an older broker ignores is an error that names its release") {
        OtherRelease older;
        older.fake.on_get("/metrics", 200, "cmq_build_info{version=\"0.1.0\"} 1\n");
        for (const auto* action :
             {"CreateQueue", "SetQueueAttributes", "GetQueueAttributes", "SetTopicAttributes",
              "GetTopicAttributes", "SetSubscriptionAttributes", "GetSubscriptionAttributes"})
            older.answers(action, R"("queueId":"queue-1")");
        const std::vector<std::pair<std::string, std::string>> changes{
            {"queue set q --results on", "--results"},
            {"queue set q --rate 5/s --max-in-flight 2", "--max-in-flight, --rate"},
            {"queue create q --results on", "--results"},
            {"topic set t --sqs-sizes on", "--sqs-sizes"},
            {"subscription set t s --retention 2d", "--retention"},
            {"subscription set t s --sns-rules on", "--sns-rules"}};
        for (const auto& change : changes) {
            const auto refused = older.shell("cmq " + change.first);
            CHECK(refused.status == 2);
            CHECK(refused.out.empty());
            CHECK_MESSAGE(has(refused.err, "cmq 0.1.0, which ignored " + change.second + " and"),
                          refused.err);
        }
        good(older.shell("cmq queue set q --results off --retention 1d"));
    }

    SCENARIO("a command that requires a feature says so, with a stable status") {
        OtherRelease older;
        older.fake.on_get("/metrics", 200, "cmq_build_info{version=\"0.1.0\"} 1\n");
        older.answers("GetQueueAttributes", R"("queueId":"queue-1","queueName":"q",
            "maxMsgHeapNum":1,"pollingWaitSeconds":0,"visibilityTimeout":30,"maxMsgSize":1024,
            "msgRetentionSeconds":60,"rewindSeconds":0,"createTime":1,"lastModifyTime":1,
            "activeMsgNum":1,"inactiveMsgNum":0,"delayMsgNum":0,"rewindMsgNum":0,"minMsgTime":1)");
        older.answers("ListQueue",
                      R"("totalCount":1,"queueList":[{"queueId":"queue-1","queueName":"q"}])");
        older.answers("DescribeCluster", R"("format_version":1,"copies_in_sync":1,"nodes":[{
            "id":"65537","number":1,"incarnation":1,"address":"","endpoint":"","zone":"",
            "role":"leader","state":"up","lag":0,"in_sync":true,"progress":"","newest_format":2}],
            "groups":[{"id":1,"leader":"65537","term":4,"commit":42,"replicas":[]}])");
        older.answers("MoveClock", R"("requestId":"1")");
        older.answers("DescribeActivity", R"("frozen":false,"activityList":[],"idle":true)");
        struct Refusal {
            std::string command;
            int status;
            std::string text;
        };
        const std::vector<Refusal> refusals{
            {"queue consumers q", 2, "this broker is too old to list consumers; upgrade it"},
            {"queue pause q", 7,
             "need a newer broker; upgrade all its nodes. This one runs cmq 0.1.0"},
            {"receive q --until-empty", 7, "--until-empty needs a newer broker"},
            {"results q", 2, "lists of tickets need a broker of release 0.4.0 or later"},
            {"top --count 1", 12, "does not count what goes through its queues"},
            {"top --count 1 --subscriptions", 12, "what goes through its subscriptions"},
            {"expect q --strict --count 1", 2, "this broker is too old for --strict"},
            {"backup copy --without-secrets", 7, "needs a broker that encrypts its secrets"},
            {"backup copy --follow", 7, "--follow needs a newer broker"},
            {"cluster remove-shard 2", 7,
             "node 1 runs an older release; upgrade it to remove shard 2"}};
        for (const auto& refusal : refusals) {
            const auto refused = older.shell("cmq " + refusal.command);
            CHECK_MESSAGE(refused.status == refusal.status, refusal.command);
            CHECK_MESSAGE(has(refused.err, refusal.text), refused.err);
        }
    }
}
