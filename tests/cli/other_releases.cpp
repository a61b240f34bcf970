// The commands against a broker of a newer release.
#include <doctest/doctest.h>

#include <string>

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
            "keyName":"","console":false,"createTimeMs":1,"fromFile":false}])");
        CHECK(good(newer.shell("cmq key list -o 'template={role} {allow}'")).out == "- send:q\n");

        newer.answers("GetKey", R"("totalCount":1,"warningList":[],"keyList":[{
            "keyId":"AKIDtest","namespaceId":1,"namespaceName":"default","description":"",
            "role":"operator","allow":[],"enabled":true,"parentKeyId":"",
            "keyName":"","console":false,"createTimeMs":1,"fromFile":true}])");
        for (const auto* action : {"ListNamespaces", "GetNamespace"})
            newer.answers(action, R"("totalCount":1,"namespaceList":[{"namespaceName":"default",
                "namespaceId":1,"createTimeMs":1,"queueNum":0,"topicNum":0,"keyNum":1,
                "storedBytes":0,"subscriptionNum":0,"scheduleNum":0,"delayedNum":0}])");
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
}
