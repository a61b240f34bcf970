#include "cluster/legacy/relay.h"

#include <doctest/doctest.h>

#include "cluster/rpc/notices.h"

using namespace cmq;
using namespace cmq::cluster;
using namespace std::chrono_literals;

namespace {

constexpr broker::FormatVersion first{1}, second{2};

net::Request request() {
    net::Request request;
    request.secure = true;
    request.remote = "192.0.2.1";
    request.method = "POST";
    request.path = "/v2/index.php";
    request.query = "a=b";
    request.headers = {{"Host", "cmq.example.org"}, {"Empty", ""}};
    request.body = "Action=SendMessage&msgBody=%00";
    return request;
}

}  // namespace

TEST_SUITE("unit/cluster") {
    SCENARIO("a request goes as it came, so that its signature still fits") {
        for (const auto format : {first, second}) {
            const auto relayed = decode_request(encode(request(), {}, format));
            REQUIRE(relayed);
            const auto& read = relayed->request;
            CHECK(read.secure);
            CHECK(read.remote == "192.0.2.1");
            CHECK(read.method == "POST");
            CHECK(read.path == "/v2/index.php");
            CHECK(read.query == "a=b");
            CHECK(read.headers == request().headers);
            CHECK(read.body == request().body);
            CHECK_FALSE(given_back(encode(request(), {}, format)));
        }
    }

    SCENARIO("from format 2 on it brings its past, which older nodes could not read") {
        const Past past{1500ms, true};
        const auto told = decode_request(encode(request(), past, second));
        REQUIRE(told);
        CHECK(told->past.waited == 1500ms);
        CHECK(told->past.may_be_done);
        CHECK(encode(request(), past, first) == encode(request(), {}, first));
    }

    SCENARIO("an answer brings the messages that it gives, in case nobody gets it") {
        const engine::GiveBack given{broker::Namespace{7}, "orders", {3, 1ull << 62}};
        const net::Response response{200, "application/json", "{}", true};
        const auto read = decode_relayed(encode(Relayed{false, response, encode(given)}));
        REQUIRE(read);
        CHECK_FALSE(read->leads_not);
        CHECK(read->response.status == 200);
        CHECK(read->response.content_type == "application/json");
        CHECK(read->response.body == "{}");
        CHECK(read->response.close);
        const auto call = give_back_call(read->given);
        const auto back = given_back(call);
        REQUIRE(back);
        const auto decoded = decode_given(*back);
        REQUIRE(decoded);
        CHECK(decoded->space == broker::Namespace{7});
        CHECK(decoded->queue == "orders");
        CHECK(decoded->handles == given.handles);
    }

    SCENARIO("what is cut short or goes on too long is refused") {
        for (const auto format : {first, second}) {
            const auto asked = encode(request(), {}, format);
            for (std::size_t length = 0; length < asked.size(); ++length)
                CHECK_FALSE(decode_request(asked.substr(0, length)));
            CHECK_FALSE(decode_request(asked + '.'));
        }
        const auto told = encode(Relayed{true, {}, "given"});
        for (std::size_t length = 0; length < told.size(); ++length)
            CHECK_FALSE(decode_relayed(told.substr(0, length)));
        CHECK_FALSE(decode_relayed(told + '.'));
        CHECK_FALSE(decode_given(encode(engine::GiveBack{{}, "q", {1}}) + '.'));
    }
}
