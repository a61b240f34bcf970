#include "push/webhook.h"

#include <doctest/doctest.h>

#include "api/limits.h"
#include "api/webhook.h"
#include "wire/signature.h"

using namespace cmq;

TEST_SUITE("unit/push") {
    SCENARIO("webhooks: headers that could change the request's meaning are refused") {
        for (const std::string name : {"Host",
                                       "content-length",
                                       "Content-Type",
                                       "Content-Encoding",
                                       "Transfer-Encoding",
                                       "Connection",
                                       "Keep-Alive",
                                       "TE",
                                       "Trailer",
                                       "Upgrade",
                                       "Expect",
                                       "Proxy-Authorization",
                                       "Webhook-Id",
                                       "webhook-timestamp",
                                       "webhook-signature",
                                       "X-Cmq-Signature",
                                       "traceparent",
                                       "tracestate",
                                       "",
                                       " A",
                                       "A ",
                                       "A B",
                                       "Host "})
            CHECK_MESSAGE(!broker::parse_webhook_headers(name + ": x"), name);
        for (const auto* text : {"A:", "A: b\n c", "A: b\rc", "A: b\x7f", "A: é", "A: b\na: c"})
            CHECK_MESSAGE(!broker::parse_webhook_headers(text), text);
        CHECK_FALSE(broker::parse_webhook_headers(std::string_view("A: b\0c", 6)));
    }

    SCENARIO("webhooks: the number of headers is limited") {
        std::string text;
        for (std::size_t count = 0; count < broker::webhook_headers_max; ++count)
            text += 'H' + std::to_string(count) + ": x\n";
        CHECK(broker::parse_webhook_headers(text));
        CHECK_FALSE(broker::parse_webhook_headers(text + "More: x"));
    }

    SCENARIO("webhooks: only a secret with the prefix is decoded, padded or not") {
        CHECK(broker::webhook_key("whsec_YQ==").value_or("") == "a");
        CHECK(broker::webhook_key("whsec_YQ").value_or("") == "a");
        CHECK(broker::webhook_key("YQ==").value_or("") == "YQ==");
        CHECK_FALSE(broker::webhook_key("whsec_"));
        CHECK_FALSE(broker::webhook_key("whsec_Y"));
    }

    SCENARIO("webhooks: a malformed secret from an earlier release signs as its bytes") {
        broker::PushTarget target;
        target.secret = "whsec_!";
        push::Letter letter;
        letter.request.body = "body";
        push::sign_webhook(letter, target, {}, {});
        const auto& headers = letter.request.headers;
        REQUIRE(headers.size() == 3);
        CHECK(headers[2].second ==
              "v1," + auth::sign("whsec_!", auth::Digest::sha256, headers[0].second + ".0.body"));
    }
}
