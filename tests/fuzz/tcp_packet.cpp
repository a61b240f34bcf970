// CMQ's TCP protocol: any bytes are read as a packet that gets a reply, or end the connection.

#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "broker/codec.h"
#include "protocol/tcp.h"

namespace {

using namespace cmq;
namespace tcp = protocol::tcp;

void require(bool holds) {
    if (!holds) std::abort();
}

void check_reply(const tcp::Packet& asked, const std::string& bytes) {
    const auto reply = tcp::read_reply(bytes);
    require(reply && reply->number == asked.number && reply->command == asked.command);
}

/// Bytes that a decoded call points at lie in the packet, so reading them all is a test.
void answer(const tcp::Packet& packet) {
    const auto call = tcp::decode(packet, broker::Namespace{1});
    if (!call) return check_reply(packet, tcp::encode_error(packet, call.error()));
    const auto& action = std::get<broker::Command>(call->what).action;
    std::string logged;
    broker::encode(std::get<broker::Command>(call->what), logged);
    broker::Answer done{broker::Reply{broker::Sent{}}, {}};
    if (const auto* remove = std::get_if<broker::DeleteMessages>(&action)) {
        require(!remove->handles.empty() && remove->handles.size() <= 16);
        done.outcome = broker::Reply{broker::Deleted{remove->handles}};
    }
    if (const auto* end = std::get_if<broker::EndTransactions>(&action)) {
        require(end->committed.size() + end->rolled_back.size() <= 16);
        done.outcome = broker::Reply{broker::Deleted{end->committed}};
    }
    check_reply(packet, tcp::encode(packet, done).text);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    tcp::read_reply(bytes);
    tcp::received_in(bytes);
    tcp::not_deleted_in(bytes);
    if (const auto packet = tcp::read(bytes)) {
        tcp::read_introduction(*packet);
        answer(*packet);
    }
    if (bytes.empty()) return 0;
    // Mutation rarely comes up with a packet around a message, so it is given one.
    const auto command = tcp::command::authenticate + data[0] % 32;
    answer({1, command, bytes.substr(1)});
    return 0;
}
