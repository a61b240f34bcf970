#include "protocol/tcp.h"

#include <doctest/doctest.h>

#include "base/text.h"

using namespace cmq;
namespace tcp = protocol::tcp;
using std::chrono_literals::operator""s;

namespace {

const broker::Action& action_in(const protocol::Decoded<protocol::Call>& call) {
    REQUIRE(call);
    return std::get<broker::Command>(call->what).action;
}

std::string bytes_of(std::string_view hex) {
    std::string bytes;
    for (std::size_t at = 0; at < hex.size(); at += 2)
        bytes += static_cast<char>(std::stoi(std::string(hex.substr(at, 2)), nullptr, 16));
    return bytes;
}

}  // namespace

TEST_SUITE("unit/protocol") {
    TEST_CASE("a client writes the packets that the protocol's examples show") {
        CHECK(hex_encode(tcp::begin(3) + tcp::ask_receive("q1", 1, 10s)) ==
              "080310ff07d20c060a027131100a");
        CHECK(hex_encode(tcp::begin(4) + tcp::ask_receive("q1", 16, 10s)) ==
              "0804108008e20c080a0271311010180a");
    }

    TEST_CASE("what a client writes is what the broker reads") {
        const std::vector<std::string> bodies{"a", std::string("\0\xff", 2)};
        for (const std::size_t count : {1u, 2u}) {
            const auto packet = tcp::begin(7) + tcp::ask_send("q", {bodies.data(), count});
            const auto asked = tcp::read(packet);
            REQUIRE(asked);
            CHECK(asked->number == 7);
            const auto call = tcp::decode(*asked, broker::Namespace{1});
            const auto& send = std::get<broker::Send>(action_in(call));
            CHECK(send.queue == "q");
            CHECK(send.bodies.size() == count);
            CHECK(send.bodies.back() == bodies[count - 1]);
        }
        const std::vector<std::uint64_t> handles{1, ~std::uint64_t{0} >> 1};
        const auto packet = tcp::begin(8) + tcp::ask_remove("q", handles);
        const auto call = tcp::decode(*tcp::read(packet), broker::Namespace{1});
        CHECK(std::get<broker::DeleteMessages>(action_in(call)).handles == handles);
        const auto form = tcp::begin(9) + tcp::ask_action("Action=ListQueue");
        CHECK(tcp::read(form)->command == tcp::command::action);
        CHECK(tcp::read(form)->body == "Action=ListQueue");
    }

    TEST_CASE("a reply refers to its long bodies, and copies the others") {
        const auto entry = make_blob(std::string(excerpt_bytes_min, 'a') + "bc");
        const std::string_view all = *entry;
        const std::vector<broker::Body> bodies{
            {entry, all}, {entry, all.substr(3)}, {entry, all.substr(2)}};
        const broker::Answer answer{
            broker::Reply{broker::Received{std::vector<broker::Delivery>(bodies.size())}}, bodies};
        for (const std::uint32_t count : {1u, 3u}) {
            const auto packet = tcp::begin(5) + tcp::ask_receive("q", count, 0s);
            const auto [text, excerpts] = tcp::encode(*tcp::read(packet), answer);
            REQUIRE(excerpts.size() == (count == 1 ? 1 : 2));
            CHECK((excerpts.front().bytes.data() == all.data()));
            const auto whole = whole_text(text, excerpts);
            const auto received = tcp::received_in(whole);
            REQUIRE(received.size() == count);
            for (std::size_t at = 0; at < count; ++at)
                CHECK((received[at].body == bodies[at].text));
        }
    }

    TEST_CASE("a client reads messages, what was not deleted, and who is asked") {
        const auto one = bytes_of("080310ff071800d2010c08c1843d18c2843d22026869");
        CHECK(tcp::read_reply(one)->number == 3);
        const auto received = tcp::received_in(one);
        REQUIRE(received.size() == 1);
        CHECK(received[0].body == "hi");
        CHECK(received[0].handle == 1'000'002);

        const std::vector<std::uint64_t> handles{11, 12};
        const auto packet = tcp::begin(5) + tcp::ask_remove("q", handles);
        const broker::Answer in_part{broker::Reply{broker::Deleted{{12}}}, {}};
        const auto reply = tcp::encode(*tcp::read(packet), in_part).text;
        CHECK(tcp::read_reply(reply)->result == 10150);
        CHECK(tcp::not_deleted_in(reply) == std::vector<std::uint64_t>{12});
        CHECK_FALSE(tcp::read_reply(tcp::check_back("q", broker::MessageId{5})));
    }
}
