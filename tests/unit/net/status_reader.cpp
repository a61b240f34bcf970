#include "net/call/status_reader.h"

#include <doctest/doctest.h>

#include <vector>

namespace {

using cmq::net::StatusReader;

struct ResponseForm {
    std::string bytes;
    int status;
    bool is_done, is_reusable;
    std::string body;
};

std::vector<ResponseForm> response_forms() {
    const std::string ok = "HTTP/1.1 200 OK\r\n", chunked = "Transfer-Encoding: chunked\r\n\r\n";
    const std::string empty = "Content-Length: 0\r\n\r\n", large(70'000, 'x');
    return {
        {ok + "Content-Length: 2\r\n\r\nhi", 200, true, true, "hi"},
        {ok + "Content-Length: 70000\r\n\r\n" + large, 200, true, true, "xxxx"},
        {ok + chunked + "11170\r\n" + large + "\r\n0\r\n\r\n", 200, true, true, "xxxx"},
        {ok + chunked + "1;a=b\r\nh\r\n1\r\ni\r\n0\r\nA: b\r\n\r\n", 200, true, true, "hi"},
        {ok + "Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n", 200, true, true, ""},
        {ok + "Set-Cookie: " + large + "\r\n" + empty, 200, true, true, ""},
        {ok + "A: b\r\n folded\r\nnonsense\r\n" + empty, 200, true, true, ""},
        {"HTTP/1.1 201 Created\nContent-Length: 2\n\nhi", 201, true, true, "hi"},
        {"\r\nHTTP/1.1 202\r\n" + empty, 202, true, true, ""},
        {"HTTP/1.1 204 No Content\r\n\r\n", 204, true, true, ""},
        {"HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n" + ok + empty, 200, true, true, ""},
        {"HTTP/1.1 503 Busy\r\n" + empty, 503, true, true, ""},
        {"HTTP/1.1 204 No Content\r\nContent-Length: 2\r\n\r\n", 204, true, false, ""},
        {"HTTP/1.0 200 OK\r\n" + empty, 200, true, false, ""},
        {ok + "Connection: TE, Close\r\n" + empty, 200, true, false, ""},
        {ok + "Content-Length: 1\r\n\r\nhi", 200, true, false, "h"},
        {ok + "Content-Length: 1\r\nContent-Length: 2\r\n\r\nhi", 200, true, false, ""},
        {ok + "Content-Length: -1\r\n\r\n", 200, true, false, ""},
        {ok + chunked + "no size\r\n", 200, true, false, ""},
        {ok + "Transfer-Encoding: identity\r\n\r\nhi", 200, false, false, "hi"},
        {ok + "Content-Length: 100\r\n\r\nhi", 200, false, false, "hi"},
        {ok + "\r\n" + large, 200, false, false, "xxxx"},
        {ok, 200, false, false, ""},
        {"HTTP/1.1 100 Continue\r\n\r\n", 0, false, false, ""},
    };
}

}  // namespace

TEST_SUITE("unit/net") {
    TEST_CASE("Retry-After is that of the final response, once its line is complete") {
        StatusReader reader(4, StatusReader::Connection::fresh);
        REQUIRE(reader.feed("HTTP/1.1 103 Early Hints\r\nRetry-After: 7\r\n\r\n"));
        REQUIRE(reader.feed("HTTP/1.1 429 Slow Down\r\nRETRY-AFTER:  12"));
        CHECK(reader.status() == 429);
        CHECK(reader.retry_after().empty());
        REQUIRE(reader.feed("0 \r\n"));
        CHECK(reader.retry_after() == "120");
    }

    SCENARIO("the status is read whatever follows it, in pieces of any size") {
        for (const auto& form : response_forms())
            for (const std::size_t piece : {1U, 7U, 100'000U}) {
                CAPTURE(form.bytes.substr(0, 100));
                CAPTURE(piece);
                StatusReader reader(4, StatusReader::Connection::fresh);
                bool is_accepted = true;
                for (std::size_t at = 0; at < form.bytes.size(); at += piece)
                    if (!reader.feed(std::string_view(form.bytes).substr(at, piece)))
                        is_accepted = false;
                CHECK(is_accepted);
                CHECK(reader.status() == form.status);
                CHECK(reader.is_done() == form.is_done);
                CHECK(reader.is_reusable() == form.is_reusable);
                CHECK(reader.body() == form.body);
            }
    }

    SCENARIO("a status line may end with the connection") {
        StatusReader reader(4, StatusReader::Connection::fresh);
        REQUIRE(reader.feed("HTTP/1.1 200"));
        CHECK(reader.status() == 0);
        reader.end();
        CHECK(reader.status() == 200);
        CHECK_FALSE(reader.is_reusable());
    }

    SCENARIO("a response without a status line is refused") {
        for (const auto* wrong : {"SSH-2.0-OpenSSH_9.2p1\r\n", "HTTP/1.1 2000 OK\r\n",
                                  "HTTP/1.1 OK\r\n", "HTTP/1.1\r\n", "xHTTP/1.1 200 OK\r\n"})
            CHECK_MESSAGE(!StatusReader(4, StatusReader::Connection::fresh).feed(wrong), wrong);
    }

    SCENARIO("the rest of an earlier response is skipped before a status line") {
        StatusReader reader(4, StatusReader::Connection::reused);
        REQUIRE(reader.feed("many\nthanksHTTP/1.1 204 No Content\r\n\r\n"));
        CHECK(reader.status() == 204);
        CHECK_FALSE(reader.is_reusable());
    }
}
