// --match with order, presence and attributes, in each command that looks at messages.
#include <doctest/doctest.h>

#include "tests/support/file_broker.h"
#include "tests/support/good.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

using namespace cmq::support;

TEST_SUITE("cli") {
    SCENARIO("a condition that an empty variable left without its operand is refused") {
        good({"queue", "create", "kept"});
        good({"send", "kept", R"({"customer":"ann"})", "--attribute", "zone=eu"});
        for (const auto* condition : {"/customer ~ ", R"(/customer ~ "")", "attributes.zone ~",
                                      "~ ", "!= ", "==", "/customer != "}) {
            CAPTURE(condition);
            const auto deleted = broker().cmq({"delete", "kept", "--match", condition});
            CHECK(deleted.status == 2);
            CHECK_MESSAGE(has(deleted.err, "after the operator is empty"), deleted.err);
            CHECK(broker().cmq({"expect", "kept", "--none", "--match", condition}).status == 2);
        }
        good({"expect", "kept", "--match", R"(/customer != "")"});
    }

    SCENARIO("peek, tail, export and expect select by order, presence and attributes") {
        const std::string small = R"({"id":9007199254740992})";
        const std::string large = R"({"id":9007199254740993,"coupon":null})";
        good({"queue", "create", "orders"});
        good({"send", "orders", small, "--attribute", "zone=us", "--attribute", "try=9"});
        good({"send", "orders", large, "--attribute", "zone=eu", "--attribute", "try=10"});
        for (const auto* condition : {"/id > 9007199254740992", "/coupon exists",
                                      R"(attributes.zone == "eu")", "attributes.try >= 10"}) {
            CAPTURE(condition);
            CHECK(good({"queue", "peek", "orders", "--match", condition}).out == large + '\n');
            good({"expect", "orders", "--match", condition});
        }
        CHECK(good({"tail", "orders", "--count", "1", "--match", "attributes.try > 9"}).out ==
              large + '\n');
        const auto exported = good({"export", "orders", "--match", "attributes.zone ~ us"}).out;
        CHECK(count(exported, "\n") == 1);
        CHECK(has(exported, R"("zone":"us")"));

        const auto mixed =
            broker().cmq({"expect", "orders", "--none", "--match", "attributes.zone > 1"});
        CHECK(mixed.status == 11);
        CHECK_MESSAGE(has(mixed.err, R"(attribute zone is "us", not a number)"), mixed.err);
        CHECK(broker().cmq({"queue", "peek", "orders", "--match", "/id > null"}).status == 2);

        const TemporaryDirectory home;
        const auto file = home.write("orders.yaml",
                                     "- queue: orders\n  match:\n    - /coupon missing\n"
                                     "    - /id <= 9007199254740992\n    - attributes.try < 10\n");
        good({"expect", "--file", file.string(), "--consume"});
        CHECK(good({"queue", "peek", "orders"}).out == large + '\n');
    }
}
