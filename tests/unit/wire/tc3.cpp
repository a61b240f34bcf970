// The worked signatures of the wire contract, section 5.
#include "wire/signature.h"

#include <doctest/doctest.h>

#include <map>

using namespace cmq::auth;

namespace {

using Headers = std::map<std::string, std::string, std::less<>>;

bool is_good(const std::string& key, const std::string& authorization, std::string_view method,
             std::string_view query, std::string_view payload, const Headers& headers) {
    const auto header = parse_tc3(authorization);
    REQUIRE(header);
    const Tc3Request request{method, query, payload, headers.at("X-TC-Timestamp"),
                             [&](std::string_view name) -> std::string_view {
                                 const auto found = headers.find(name);
                                 return found == headers.end() ? std::string_view{} : found->second;
                             }};
    return matches({*header, request}, HmacKey("TC3" + key, Digest::sha256));
}

const std::string our_id = "AKIDEXAMPLE0000000000000000000000000";
const std::string our_key = "tEsTSeCrEtKeY0000000000000000000";

std::string authorization(const std::string& id, const std::string& scope,
                          const std::string& signature) {
    return "TC3-HMAC-SHA256 Credential=" + id + "/" + scope +
           "/tc3_request, SignedHeaders=content-type;host, Signature=" + signature;
}

}  // namespace

TEST_SUITE("unit/wire") {
    SCENARIO("published and own signatures of API 3.0 are good, and no others") {
        const std::string payload =
            R"({"Limit": 1, "Filters": [{"Values": ["\u672a\u547d\u540d"], "Name": "instance-name"}]})";
        Headers headers{{"content-type", "application/json; charset=utf-8"},
                        {"host", "cvm.tencentcloudapi.com"},
                        {"X-TC-Timestamp", "1551113065"}};
        const auto published =
            authorization("AKIDz8krbsJ5yKBZQpn74WFkmLPx3EXAMPLE", "2019-02-25/cvm",
                          "72e494ea809ad7a8c8f7a4507b9bddcbaa8e581f516e8da2f66e2c5a96525168");
        const std::string key = "Gu5t9xGARNpq86cd98joQYCN3EXAMPLE";
        CHECK(is_good(key, published, "POST", "", payload, headers));
        CHECK_FALSE(is_good(key, published, "POST", "", payload + " ", headers));
        CHECK_FALSE(is_good(our_key, published, "POST", "", payload, headers));
        headers["X-TC-Timestamp"] = "1551199465";  // the next day
        CHECK_FALSE(is_good(key, published, "POST", "", payload, headers));

        const Headers ours{{"content-type", "application/json"},
                           {"host", "127.0.0.1:8080"},
                           {"X-TC-Timestamp", "1700000000"}};
        CHECK(is_good(
            our_key,
            authorization(our_id, "2023-11-14/tdmq",
                          "35214d6b076181e80c4cfc30be961c816235b68db4f43b058f64571af7e5547d"),
            "POST", "", R"({"QueueName": "test-queue-1", "PollingWaitSeconds": 3})", ours));
        auto get = ours;
        get["content-type"] = "application/x-www-form-urlencoded";
        CHECK(is_good(
            our_key,
            authorization(our_id, "2023-11-14/cmq",
                          "44440c0d938d598a0b760eb394f85918d81cfdb211757126babc0a7b687054b4"),
            "GET", "Limit=20&Offset=0&QueueName=test-queue-1", "", get));
    }

    SCENARIO("a host may be signed without its port, and in lower case") {
        const Headers headers{{"content-type", "application/json"},
                              {"host", "Broker.example:8080"},
                              {"X-TC-Timestamp", "1700000000"}};
        const auto accepted = [&](const char* signature) {
            return is_good(our_key, authorization(our_id, "2023-11-14/cmq", signature), "POST", "",
                           R"({"QueueName":"orders"})", headers);
        };
        for (const auto& [host, signature] :
             {std::pair{"Broker.example:8080",
                        "77a6eac16ba7669265a3049b2761b40c3bc47d5a469d615dab5f0056db5f4461"},
              std::pair{"broker.example:8080",
                        "bc2431f560d1d5b36f335034c0d86551ef86567b6b90cf8bdba9c2ad721f5b09"},
              std::pair{"Broker.example",
                        "c751f1a8f9a30a99283934a0fc76d649916c039a1031a4990a6cb65c971ee6bb"},
              std::pair{"broker.example",
                        "c8f048daad6a5a14adcc567a6d1b7846e367cb1344aa33897cdc814b73d168c7"}}) {
            CAPTURE(host);
            CHECK(accepted(signature));
        }
        // Of "broker.example:80".
        CHECK_FALSE(accepted("28fbb3d6201eedcedefdb33ea07355e5c9010561c8181e39de4277b01be65c4e"));
    }

    SCENARIO("an Authorization header of another form is ignored") {
        for (const auto* text :
             {"", "SKIP", "TC3-HMAC-SHA256", "TC3-HMAC-SHA256 Credential=a",
              "TC3-HMAC-SHA256 Credential=a/b/c", "TC3-HMAC-SHA256 Credential=a/b/c/other",
              "Basic Credential=a/b/c/tc3_request"})
            CHECK_FALSE(parse_tc3(text));
    }
}
