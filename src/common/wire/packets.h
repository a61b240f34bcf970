// wire/packets.h: the client's side of the TCP protocol of Tencent's Cloud Message Queue (CMQ).
//
// A packet is one Protocol Buffers message: a request number, which the reply repeats, a command
// code, and a payload. Field numbers and command codes must match Tencent's client library. This
// broker adds one command, which carries any HTTP API request, URL-encoded, and its JSON response.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace cmq::protocol::tcp {

namespace command {
inline constexpr std::int32_t authenticate = 1020, send = 1021, batch_send = 1022, receive = 1023,
                              batch_receive = 1024, remove = 1025, batch_remove = 1026,
                              publish = 1027, batch_publish = 1028, heartbeat = 1040,
                              end_transactions = 1041;
/// The command code by which the broker asks a producer to commit or roll back open transactions.
inline constexpr std::int32_t check_back = 1042;
/// The command code of a packet that carries an HTTP API call. It is not in Tencent's protocol.
inline constexpr std::int32_t action = 2000;
}  // namespace command

/// The Protocol Buffers field numbers of a packet.
namespace field {
inline constexpr std::uint32_t number = 1, command = 2, result = 3, error = 4, received = 26,
                               all_received = 27, not_deleted = 28, ids = 29, introduction = 199,
                               ended = 222, check_back = 223, action = 250, format = 251;
}  // namespace field

struct Packet {
    std::int64_t number = 0;
    std::int32_t command = 0;
    std::optional<std::string_view> body{};  // the encoded arguments of the request, if any
};
/// Parses a packet. Returns nothing if it is malformed; not even an error reply is possible then.
std::optional<Packet> read(std::string_view bytes);
std::string write(const Packet& packet);

/// The request that authenticates a connection. `secret_id` is the access key's id, `client` is the
/// client program's name, and `signature` is the Base64 of HMAC(secret key, client + secret_id).
struct Introduction {
    std::string_view secret_id, signature, client;
};
std::string write(const Introduction& introduction, std::int64_t number);

/// Returns the name of the HTTP API's action for the packet's command; empty if there is none.
std::string_view action_name(const Packet& packet);

/// Returns the last packet of a stopping broker, which says that every executed request has been
/// answered. This extends Tencent's protocol; Tencent's client treats the packet as a heartbeat.
std::string farewell();

/// The port of the broker's binary TCP protocol, as advertised to HTTP clients in an Alt-Svc header
/// (RFC 7838). A client sends `cluster` when it authenticates at that port, so that a broker of
/// another cluster can reject the connection.
struct Offer {
    std::uint16_t port = 0;
    std::string cluster;
};
std::string write(const Offer& offer);
std::optional<Offer> read_offer(std::string_view field);
/// Returns the login name. It embeds `cluster`, if given, so that other clusters refuse the login.
std::string client_name(std::string_view cluster);
bool is_for_other_cluster(const Introduction& introduction, std::string_view own);

/// Encodes the start of a request packet: its id, `number`. The caller appends an encoded command.
std::string begin(std::uint64_t number);
std::string ask_heartbeat();
std::string ask_action(std::string_view form);  // encodes an HTTP API form as a binary command
/// Encodes a request to send messages to `queue`; a batch request if there are several `bodies`.
std::string ask_send(std::string_view queue, std::span<const std::string> bodies);
std::string ask_remove(std::string_view queue, std::span<const std::uint64_t> handles);
std::string ask_receive(std::string_view queue, std::uint32_t count, std::chrono::seconds wait);

struct Reply {
    std::int64_t number = 0;
    std::int32_t command = 0, result = 0;
    std::string_view error{}, json{};
    std::uint64_t format = 0;  // in force, in the reply to command::action; 0: not stated
};
/// Parses a reply. Returns nothing if it is malformed, or is really a request from the broker.
std::optional<Reply> read_reply(std::string_view bytes);

struct ReceivedMessage {
    std::string_view body;
    std::uint64_t handle = 0, receives = 0;
};
std::vector<ReceivedMessage> received_in(std::string_view reply);
std::vector<std::uint64_t> not_deleted_in(std::string_view reply);

inline constexpr int not_authenticated = 306;  // the result code that makes clients reconnect

}  // namespace cmq::protocol::tcp
