#include "wire/packets.h"

#include <algorithm>
#include <array>
#include "api/limits.h"
#include "base/text.h"
#include "wire/protobuf.h"

namespace cmq::protocol::tcp {

namespace {

using Message = ProtobufMessage;
using Writer = ProtobufWriter;

// An offer: cmq=":7804"; cluster=0123abcd
constexpr std::string_view before_port = "cmq=\":", before_cluster = "\"; cluster=";
constexpr std::string_view name_before_cluster = "cmq for ";

struct CommandRow {
    std::int32_t command;
    std::uint64_t field;  // of the packet, which holds the body of the command
    std::string_view action;
};
constexpr std::array rows{
    CommandRow{command::send, 200, "SendMessage"},
    CommandRow{command::batch_send, 201, "BatchSendMessage"},
    CommandRow{command::receive, 202, "ReceiveMessage"},
    CommandRow{command::batch_receive, 204, "BatchReceiveMessage"},
    CommandRow{command::remove, 206, "DeleteMessage"},
    CommandRow{command::batch_remove, 207, "BatchDeleteMessage"},
    CommandRow{command::publish, 208, "PublishMessage"},
    CommandRow{command::batch_publish, 209, "BatchPublishMessage"},
    CommandRow{command::end_transactions, 221, "ConfirmTransaction"},
};

const CommandRow* row_of(std::int32_t command) {
    const auto row = std::ranges::find(rows, command, &CommandRow::command);
    return row == rows.end() ? nullptr : &*row;
}

/// Begins the rest of a packet, after its number. The caller adds a body of `bytes`.
Writer begin_rest(std::int32_t command, std::size_t bytes) {
    Writer out;
    out.reserve(bytes + 32);
    const auto* row = row_of(command);
    const auto place = row ? row->field : std::uint64_t{field::action};
    out.number(field::command, static_cast<std::uint64_t>(command))
        .begin(static_cast<std::uint32_t>(place), bytes);
    return out;
}

std::string rest_of(std::int32_t command, std::string_view body) {
    return begin_rest(command, body.size()).fields(body).take();
}

}  // namespace

std::optional<Packet> read(std::string_view bytes) {
    std::optional<std::uint64_t> number, code;
    ProtobufField last;  // that has bytes; usually the body
    const bool is_whole = visit_fields(bytes, [&](const ProtobufField& each) {
        if (each.has_bytes) last = each;
        if (!each.has_bytes && each.number == field::number) number = each.value;
        if (!each.has_bytes && each.number == field::command) code = each.value;
    });
    if (!is_whole || !number || !code) return std::nullopt;
    Packet packet{static_cast<std::int64_t>(*number), static_cast<std::int32_t>(*code), {}};
    const auto* row = row_of(packet.command);
    const auto place = row                                       ? row->field
                       : packet.command == command::authenticate ? field::introduction
                                                                 : field::action;
    packet.body = last.number == place ? last.bytes : Message(bytes).bytes(place);
    return packet;
}

std::string write(const Packet& packet) {
    Writer out;
    out.reserve(packet.body.value_or("").size() + 32);
    out.number(field::number, static_cast<std::uint64_t>(packet.number))
        .number(field::command, static_cast<std::uint64_t>(packet.command));
    if (packet.body) {
        const auto is_first = packet.command == command::authenticate;
        out.bytes(is_first ? field::introduction : field::action, *packet.body);
    }
    return out.take();
}

std::string write(const Introduction& introduction, std::int64_t number) {
    Writer out;
    out.bytes(1, introduction.secret_id)
        .bytes(2, introduction.signature)
        .bytes(3, introduction.client)
        .bytes(4, "HmacSHA256");
    const auto message = out.take();
    return write(Packet{number, command::authenticate, message});
}

std::string_view action_name(const Packet& packet) {
    const auto* row = row_of(packet.command);
    return row ? row->action : std::string_view();
}

std::string farewell() { return write(Packet{0, command::heartbeat, "farewell"}); }

std::string write(const Offer& offer) {
    return std::string(before_port) + std::to_string(offer.port) + std::string(before_cluster) +
           offer.cluster;
}

std::optional<Offer> read_offer(std::string_view field) {
    const auto port_end = field.find(before_cluster);
    if (!field.starts_with(before_port) || port_end == field.npos) return std::nullopt;
    const auto port = parse_digits(field.substr(0, port_end).substr(before_port.size()));
    const auto cluster = field.substr(port_end + before_cluster.size());
    if (!port || *port == 0 || *port > UINT16_MAX || cluster.empty()) return std::nullopt;
    return Offer{static_cast<std::uint16_t>(*port), std::string(cluster)};
}

std::string client_name(std::string_view cluster) {
    return cluster.empty() ? "cmq" : std::string(name_before_cluster).append(cluster);
}

bool is_for_other_cluster(const Introduction& introduction, std::string_view own) {
    const auto name = introduction.client;
    return name.starts_with(name_before_cluster) && name != client_name(own);
}

std::string begin(std::uint64_t number) { return Writer().number(field::number, number).take(); }

std::string ask_heartbeat() {
    return Writer().number(field::command, std::uint64_t{command::heartbeat}).take();
}

std::string ask_action(std::string_view form) { return rest_of(command::action, form); }

std::string ask_send(std::string_view queue, std::span<const std::string> bodies) {
    auto bytes = protobuf_size(1, queue.size());
    for (const auto& body : bodies) bytes += protobuf_size(2, body.size());
    auto out = begin_rest(bodies.size() == 1 ? command::send : command::batch_send, bytes);
    out.bytes(1, queue);
    for (const auto& body : bodies) out.bytes(2, body);
    return out.take();
}

std::string ask_remove(std::string_view queue, std::span<const std::uint64_t> handles) {
    Writer out;
    out.bytes(1, queue);
    for (const auto handle : handles) out.number(2, handle);
    return rest_of(handles.size() == 1 ? command::remove : command::batch_remove, out.take());
}

std::string ask_receive(std::string_view queue, std::uint32_t count, std::chrono::seconds wait) {
    const auto longest = static_cast<std::uint64_t>(wait.count());
    Writer out;
    out.bytes(1, queue);
    if (count == 1) return rest_of(command::receive, out.number(2, longest).take());
    return rest_of(command::batch_receive, out.number(2, count).number(3, longest).take());
}

std::optional<Reply> read_reply(std::string_view bytes) {
    Reply reply;
    bool has_number = false, is_question = false;
    const bool is_whole = visit_fields(bytes, [&](const ProtobufField& each) {
        if (each.has_bytes) {
            if (each.number == field::error) reply.error = each.bytes;
            if (each.number == field::action) reply.json = each.bytes;
            if (each.number == field::check_back) is_question = true;
            return;
        }
        if (each.number == field::number) {
            reply.number = static_cast<std::int64_t>(each.value);
            has_number = true;
        }
        if (each.number == field::command) reply.command = static_cast<std::int32_t>(each.value);
        if (each.number == field::result) reply.result = static_cast<std::int32_t>(each.value);
        if (each.number == field::format) reply.format = each.value;
    });
    if (!is_whole || !has_number || is_question) return std::nullopt;
    return reply;
}

std::vector<ReceivedMessage> received_in(std::string_view reply) {
    std::vector<ReceivedMessage> received;
    const auto add = [&received](std::string_view bytes) {
        const Message delivery(bytes);
        received.push_back({delivery.bytes(4).value_or(""), delivery.number(3).value_or(0),
                            delivery.number(8).value_or(0)});
    };
    visit_fields(reply, [&](const ProtobufField& each) {
        if (each.number == field::received && each.has_bytes) add(each.bytes);
        if (each.number != field::all_received) return;
        received.reserve(static_cast<std::size_t>(broker::batch.most));
        visit_fields(each.bytes, [&](const ProtobufField& item) {
            if (item.number == 1 && item.has_bytes) add(item.bytes);
        });
    });
    return received;
}

std::vector<std::uint64_t> not_deleted_in(std::string_view reply) {
    std::vector<std::uint64_t> handles;
    for (const auto each : Message(reply).all_bytes(field::not_deleted))
        handles.push_back(Message(each).number(1).value_or(0));
    return handles;
}

}  // namespace cmq::protocol::tcp
