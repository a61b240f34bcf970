// Which HTTP requests get a health page, which get status 404, and which go to an API.
#include <doctest/doctest.h>

#include "tests/support/broker.h"
#include "tests/support/needs.h"

namespace {

using namespace cmq::support;

/// Returns the body, followed by the status.
std::string fetch_path(const Broker& broker, const std::string& path,
                       std::vector<std::string> options = {}) {
    options.insert(options.begin(),
                   {tool("curl"), "-s", "-w", "%{http_code}", broker.http() + path});
    return run(options).out;
}

void check_page(const std::string& page, std::string_view part, std::string_view status) {
    CHECK_MESSAGE(page.find(part) != page.npos, page);
    CHECK_MESSAGE(page.ends_with(status), page);
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a path that does not exist is not found, unless the request names an action") {
        const Broker broker;
        REQUIRE(broker.cmq({"health", "--wait", "1m"}).status == 0);
        for (const auto* path : {"/readyz", "/servingz", "/ready", "/health", "/health?full=1"})
            for (const auto* method : {"GET", "OPTIONS"})
                CHECK(fetch_path(broker, path, {"-X", method}) == "{\"ready\":true}\n200");
        check_page(fetch_path(broker, "/health", {"--head"}), "200 OK", "200");

        for (const auto* path : {"/status", "/healthcheck", "/v2", "/favicon.ico?Actions=1",
                                 "/000000000000/orders", "/ping?x=%zz"}) {
            CAPTURE(path);
            check_page(fetch_path(broker, path), "no such page", "404");
            check_page(fetch_path(broker, path, {"-d", "{}"}), "no such page", "404");
        }

        const std::string unsigned_call = "lacked of required parameter";
        for (const std::string path : {"/health", "/ready", "/any/thing"}) {
            CAPTURE(path);
            check_page(fetch_path(broker, path + "?Action=ListQueue"), unsigned_call, "200");
            for (const auto* form : {"Action=ListQueue", "a=1&%41ction=ListQueue"})
                check_page(fetch_path(broker, path, {"-d", form}), unsigned_call, "200");
            check_page(fetch_path(broker, path, {"-d", "%zz=1&Action=ListQueue"}), "4000", "200");
            check_page(fetch_path(broker, path, {"-H", "X-TC-Action: DescribeCmqQueues"}),
                       "\"Response\"", "200");
        }
        check_page(fetch_path(broker, "/v2/index.php"), unsigned_call, "200");

        REQUIRE(broker.cmq({"queue", "create", "orders"}).status == 0);
        check_page(fetch_path(broker, "/000000000000/orders",
                              {"--aws-sigv4", "aws:amz:us-east-1:sqs", "--user", "any:any", "-d",
                               "Action=SendMessage&MessageBody=hello&Version=2012-11-05"}),
                   "<SendMessageResult>", "200");
    }
}
