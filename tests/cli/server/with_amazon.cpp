// `cmq with`: which variables of Amazon's clients it sets, and which it leaves alone.
#include <doctest/doctest.h>

#include "tests/support/command.h"

using namespace cmq::support;

TEST_SUITE("cli") {
    SCENARIO("the key and the region of the environment stay, as other services may need them") {
        const auto outcome =
            Command()
                .with({{"AWS_ACCESS_KEY_ID", "own"}, {"AWS_REGION", "eu-west-1"}})
                .cmq({"with", "--", "sh", "-c",
                      "echo $AWS_ACCESS_KEY_ID/$AWS_SECRET_ACCESS_KEY/$AWS_DEFAULT_REGION"});
        CHECK(outcome.out == "own//eu-west-1\n");
    }

    SCENARIO("an endpoint of STS that the user has chosen stays, but not that of another broker") {
        const std::string own = "http://127.0.0.1:1";
        const auto sts_with_sqs_at = [&](const std::string& sqs) {
            return Command()
                .with({{"AWS_ENDPOINT_URL_STS", own}, {"AWS_ENDPOINT_URL_SQS", sqs}})
                .cmq({"with", "--", "printenv", "AWS_ENDPOINT_URL_STS"})
                .out;
        };
        CHECK(sts_with_sqs_at("") == own + '\n');
        const auto replaced = sts_with_sqs_at(own);
        CHECK(replaced.starts_with("http://127.0.0.1:"));
        CHECK(replaced != own + '\n');
    }

    SCENARIO("STS is left alone if the environment may name a role or another endpoint") {
        for (const auto* name : {"AWS_ENDPOINT_URL", "AWS_PROFILE", "AWS_ROLE_ARN"}) {
            const auto set = Command().with({{name, "own"}}).cmq({"with", "--", "env"}).out;
            CHECK_MESSAGE(set.find("AWS_ENDPOINT_URL_SQS=") != std::string::npos, name);
            CHECK_MESSAGE(set.find("AWS_ENDPOINT_URL_STS=") == std::string::npos, name);
        }
    }
}
