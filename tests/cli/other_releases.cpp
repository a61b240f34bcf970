// The commands against brokers of newer and older releases.
#include <doctest/doctest.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/support/fake_broker.h"
#include "tests/support/good.h"
#include "tests/support/remedy.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

struct OtherRelease {
    void answers(const std::string& action, const std::string& members) {
        fake.on(action, [answer = R"({"code":0,"message":"",)" + members + '}'](const auto&) {
            return answer;
        });
    }
    Outcome shell(const std::string& script) const {
        OnCall person;
        person.options.directory = home.path();
        person.options.environment = {{"HOME", home.path().string()},
                                      {"CMQ_ENDPOINT", fake.url()},
                                      {"CMQ_SECRET_ID", "AKIDtest"},
                                      {"CMQ_SECRET_KEY", "made-up"}};
        return person.shell(script);
    }

    FakeBroker fake;
    TemporaryDirectory home;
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
}
