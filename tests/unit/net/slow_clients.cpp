// limits.idle_time counts from the last progress of a client.
#include <doctest/doctest.h>

#include <string>
#include <thread>

#include "base/bytes.h"
#include "tests/support/await.h"
#include "tests/unit/net/server_fixture.h"

namespace {

using namespace cmq;
using namespace cmq::net;
using namespace std::chrono_literals;

constexpr std::size_t large_answer_bytes = std::size_t{16} << 20;  // more than the kernel buffers
constexpr std::size_t packet_head_bytes = 6;

Server::Options impatient(Speaks speaks) {
    Server::Options options;
    options.speaks = speaks;
    options.limits.idle_time = 3s;
    options.limits.request_time = 1h;
    return options;
}

std::string packet_of(const std::string& body) {
    std::string bytes(2, '\0');
    Encoder(bytes).u32(static_cast<std::uint32_t>(packet_head_bytes + body.size())).raw(body);
    return bytes;
}

/// Answers the next request. The result says whether the answer was written whole.
std::future<bool> answer_at_length(ServerFixture& server) {
    auto response = text(std::string(large_answer_bytes, 'x'));
    response.known = true;
    auto written = std::make_shared<std::promise<bool>>();
    server.next().answer.send(std::move(response),
                              [written](bool whole) { written->set_value(whole); });
    return written->get_future();
}

}  // namespace

TEST_SUITE("unit/net") {
    SCENARIO("excerpts arrive in their places, and are not kept for a client that does not read") {
        Server::Options options;
        options.speaks = Speaks::packets;
        ServerFixture tcp(options);
        auto client = tcp.client();
        client.write(packet_of("fits") + packet_of("fills the socket") + packet_of("waits"));
        const std::vector asked{tcp.next(), tcp.next(), tcp.next()};
        const std::vector sizes{excerpt_bytes_min, large_answer_bytes / 2, excerpt_bytes_min};
        std::string expected;
        for (std::size_t at = 0; at < asked.size(); ++at) {
            std::string bytes;
            while (bytes.size() < 2 * sizes[at]) bytes += std::to_string(bytes.size());
            const auto first = bytes.substr(0, sizes[at]), second = bytes.substr(sizes[at]);
            expected += packet_of("<" + first + "|" + second + ">");

            auto response = text("<|>");
            response.known = true;
            response.close = at + 1 == asked.size();
            auto owner = make_blob(std::move(bytes));
            const std::weak_ptr<const std::string> kept = owner;
            const std::string_view all = *owner;
            response.excerpts = {{1, owner, all.substr(0, sizes[at])},
                                 {2, owner, all.substr(sizes[at])}};
            owner.reset();
            asked[at].answer.send(std::move(response));
            support::await("the excerpts to be released", [&] { return kept.expired(); });
        }
        CHECK((client.read_all() == expected));
    }

    // All clients run side by side, because each needs seconds.
    SCENARIO("slow clients are served for as long as they make progress, stalled ones are not") {
        ServerFixture http(impatient(Speaks::http)), tcp(impatient(Speaks::packets));
        auto reader = http.client(), uploader = http.client();
        auto stalled_reader = http.client(), stalled_uploader = http.client();
        auto tcp_reader = tcp.client(), tcp_uploader = tcp.client(), tcp_stalled = tcp.client();
        constexpr std::size_t rounds = 110;
        const std::string body(rounds, 'u');
        const auto request = post("/", body), packet = packet_of(body);
        const auto request_head = request.substr(0, request.size() - rounds);

        reader.write(get("/"));
        auto read = answer_at_length(http);
        stalled_reader.write(get("/"));
        auto unread = answer_at_length(http);
        tcp_reader.write(packet_of("ask"));
        auto tcp_read = answer_at_length(tcp);
        uploader.write(request_head);
        stalled_uploader.write(request_head);
        tcp_uploader.write(packet.substr(0, packet_head_bytes));
        tcp_stalled.write(packet.substr(0, packet_head_bytes));
        for (std::size_t round = 0; round < rounds; ++round) {
            std::this_thread::sleep_for(50ms);
            for (int piece = 0; piece < 4; ++piece) {
                REQUIRE(reader.read_more());
                REQUIRE(tcp_reader.read_more());
            }
            uploader.write("u");
            tcp_uploader.write("u");
        }

        auto tcp_bytes =
            std::async(std::launch::async, [&] { return tcp_reader.read_all().size(); });
        CHECK(reader.read_answer().body.size() == large_answer_bytes);
        CHECK(read.get());
        CHECK(tcp_read.get());
        CHECK(http.next().request.body == body);
        CHECK(tcp.next().request.body == body);

        CHECK_FALSE(unread.get());
        const auto refused = stalled_uploader.read_answer();
        CHECK(refused.status == 408);
        CHECK(refused.body == R"({"error":"no part of the request arrived for 3 s"})");
        CHECK(tcp_stalled.read_all().empty());
        CHECK(tcp_bytes.get() == packet_head_bytes + large_answer_bytes);  // closed when idle
    }
}
