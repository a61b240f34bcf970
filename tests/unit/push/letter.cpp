#include "push/letter.h"

#include <doctest/doctest.h>

#include "api/limits.h"
#include "base/text.h"

namespace {

using namespace cmq;

push::Verdict verdict_on_refusal(int code, const std::string& message) {
    broker::PushTarget target;
    target.protocol = broker::Protocol::stream;
    const auto json = R"({"code":)" + std::to_string(code) + R"(,"message":")" + message + "\"}";
    return push::verdict_on(target, net::HttpClient::Response{200, {}, json});
}

}  // namespace

TEST_SUITE("unit/push") {
    SCENARIO("a long error text is cut between two characters") {
        for (const std::string prefix : {"", "a", "ab"}) {
            auto text = prefix;
            while (text.size() < 60'000) text += "错";
            for (const auto& failure : {verdict_on_refusal(6000, text).failure,
                                        push::verdict_on({}, fail(Code::io, text)).failure}) {
                CHECK(failure.size() <= broker::failure_bytes_max);
                CHECK(failure.starts_with(prefix + "错"));
                CHECK(failure.ends_with("错..."));
                CHECK(is_utf8(failure));
            }
        }
    }

    SCENARIO("an error without a text is still a failure") {
        CHECK(verdict_on_refusal(6000, "").failure == "answered with code 6000");
        CHECK(verdict_on_refusal(0, "").failure.empty());
    }
}
