#include "protocol/tcp.h"

#include <algorithm>
#include <array>

#include "base/text.h"
#include "api/attributes.h"
#include "protocol/decoding.h"
#include "wire/protobuf.h"

namespace cmq::protocol::tcp {
namespace {

using Message = ProtobufMessage;
using Writer = ProtobufWriter;

/// Field numbers of a packet.
namespace field {
constexpr std::uint32_t number = 1, command = 2, result = 3, error = 4, received = 26,
                        all_received = 27, not_deleted = 28, ids = 29, introduction = 199,
                        ended = 222, check_back = 223, action = 250;
constexpr std::uint64_t first_body = introduction;
}  // namespace field

// An offer: cmq=":7804"; cluster=0123abcd
constexpr std::string_view before_port = "cmq=\":", before_cluster = "\"; cluster=";
constexpr std::string_view name_before_cluster = "cmq for ";

Decoded<std::string_view> text_of(const Message& message, std::uint64_t field,
                                  std::string_view name) {
    const auto text = message.bytes(field);
    if (!text) return refuse(Row::missing, name);
    return *text;
}

/// A negative number, or one too large for int64, is outside `range` too.
Decoded<std::optional<std::int64_t>> within(const Message& message, std::uint64_t field,
                                            broker::Range range, std::string_view name) {
    const auto number = message.number(field);
    if (!number) return std::nullopt;
    const auto value = static_cast<std::int64_t>(*number);
    if (!range.holds(value)) return refuse(Row::out_of_range, name);
    return value;
}

/// If only one body is allowed, the last one counts, as Protocol Buffers define it.
std::vector<std::string_view> bodies_in(const Message& message, Bodies how_many) {
    if (how_many == Bodies::several) return message.all_bytes(2);
    const auto body = message.bytes(2);
    return body ? std::vector{*body} : std::vector<std::string_view>();
}

/// In seconds. The public client sends milliseconds, but some applications pass seconds: below 1000
/// it is taken for those. Negative: the queue's own interval.
std::int64_t interval_of(std::uint64_t given) {
    if (static_cast<std::int64_t>(given) < 0) return 0;
    constexpr std::uint64_t milliseconds_from = 1'000;
    const auto seconds = given < milliseconds_from ? given : given / milliseconds_from;
    return std::min(static_cast<std::int64_t>(seconds), broker::query_interval.most);
}

template <Bodies how_many>
Decoded<Call> send(const Message& message, broker::Namespace space) {
    const auto queue = CMQ_TRY(text_of(message, 1, "queueName"));
    broker::Send send{queue, 0, {}, bodies_in(message, how_many)};
    if (!broker::is_queue_name(send.queue))
        return refuse(broker::Reason::queue_name_format, "queueName");
    const auto delay = within(message, 3, broker::cmq_delay, "delaySeconds");
    if (!delay) return refuse(broker::Reason::delay_out_of_range, "delaySeconds");
    send.delay = delay->value_or(broker::cmq_delay.usual);
    CMQ_TRY(check_bodies(send.bodies));
    if (message.number(4).value_or(0) != 0) {
        if (send.delay > 0) return refuse(broker::Reason::delay_out_of_range, "delaySeconds");
        send.delay = interval_of(message.number(5).value_or(0));
        space = broker::space_of(space, broker::Kind::transaction);
    } else {
        send.skips_delay = *delay == 0;  // the client leaves it out unless its user gave one
    }
    return call_of(space, broker::Action{std::move(send)});
}

template <Bodies how_many>
Decoded<Call> publish(const Message& message, broker::Namespace space) {
    const auto topic = CMQ_TRY(text_of(message, 1, "topicName"));
    broker::Publish publish{topic, {}, {}, bodies_in(message, how_many)};
    if (!broker::is_topic_name(publish.topic))
        return refuse(broker::Reason::topic_name_format, "topicName");
    publish.properties.tags = message.all_bytes(3);
    std::erase(publish.properties.tags, "");
    publish.properties.routing_key = message.bytes(4).value_or("");
    if (!is_utf8(publish.properties.routing_key)) return refuse(Row::wrong_type, "routingKey");
    CMQ_TRY(check_bodies(publish.bodies));
    return call_of(space, broker::Action{std::move(publish)});
}

/// `wait_field` has the polling wait, and the field after it the visibility timeout. A count or
/// wait that is out of range is replaced by the nearest limit.
Decoded<Call> receive(const Message& message, broker::Namespace space, std::int64_t count,
                      std::uint64_t wait_field) {
    const auto name = CMQ_TRY(text_of(message, 1, "queueName"));
    const auto place = CMQ_TRY(place_named(name, space));
    constexpr broker::Range timeouts{0, broker::visibility_timeout.most, 0};
    const auto timeout = CMQ_TRY(within(message, wait_field + 1, timeouts, "visibilityTimeout"));
    count = std::clamp(count, broker::batch.least, broker::batch.most);
    auto call = call_of(
        place.space, broker::Action{broker::Receive{place.queue, static_cast<std::uint32_t>(count),
                                                    timeout.value_or(0)}});
    if (const auto wait = message.number(wait_field))
        call.polling_wait =
            std::chrono::seconds{std::clamp(static_cast<std::int64_t>(*wait),
                                            broker::polling_wait.least, broker::polling_wait.most)};
    return call;
}

Decoded<Call> receive_one(const Message& message, broker::Namespace space) {
    return receive(message, space, 1, 2);
}

Decoded<Call> receive_several(const Message& message, broker::Namespace space) {
    const auto count = message.number(2);
    if (!count) return refuse(Row::missing, "numOfMsg");
    return receive(message, space, static_cast<std::int64_t>(*count), 3);
}

/// How a transaction ended. `unknown` is for replies only: no such message waits for a decision.
enum class State : std::uint64_t { committed = 1, rolled_back = 2, unknown = 3 };

Decoded<Call> end_transactions(const Message& message, broker::Namespace space) {
    broker::EndTransactions command{CMQ_TRY(text_of(message, 1, "queueName")), {}, {}};
    if (!broker::is_queue_name(command.queue))
        return refuse(broker::Reason::queue_name_format, "queueName");
    const auto items = message.all_bytes(2);
    if (items.empty()) return refuse(Row::missing, "msgId");
    if (items.size() > static_cast<std::size_t>(broker::batch.most))
        return refuse(broker::Reason::batch_size, "msgId");
    for (const auto item : items) {
        const Message one(item);
        const auto id = one.number(1);
        const auto state = static_cast<State>(one.number(2).value_or(0));
        if (!id) return refuse(Row::missing, "msgId");
        if (state != State::committed && state != State::rolled_back)
            return refuse(Row::out_of_range, "state");
        (state == State::committed ? command.committed : command.rolled_back).push_back(*id);
    }
    if (std::ranges::find_first_of(command.committed, command.rolled_back) !=
        command.committed.end())
        return refuse(Row::out_of_range, "state");
    return call_of(space, broker::Action{std::move(command)});
}

Decoded<Call> remove(const Message& message, broker::Namespace space) {
    const auto name = CMQ_TRY(text_of(message, 1, "queueName"));
    const auto place = CMQ_TRY(place_named(name, space));
    broker::DeleteMessages command{place.queue, message.all_numbers(2)};
    if (command.handles.empty()) return refuse(Row::missing, "receiptHandle");
    if (command.handles.size() > static_cast<std::size_t>(broker::batch.most))
        return refuse(broker::Reason::batch_size, "receiptHandle");
    return call_of(place.space, broker::Action{std::move(command)});
}

struct Row {
    std::int32_t command;
    std::uint64_t field;  // of the packet, which holds the body of the command
    std::string_view action;
    Decoded<Call> (*decode)(const Message& message, broker::Namespace space);
};
constexpr std::array rows{
    Row{command::send, 200, "SendMessage", send<Bodies::one>},
    Row{command::batch_send, 201, "BatchSendMessage", send<Bodies::several>},
    Row{command::receive, 202, "ReceiveMessage", receive_one},
    Row{command::batch_receive, 204, "BatchReceiveMessage", receive_several},
    Row{command::remove, 206, "DeleteMessage", remove},
    Row{command::batch_remove, 207, "BatchDeleteMessage", remove},
    Row{command::publish, 208, "PublishMessage", publish<Bodies::one>},
    Row{command::batch_publish, 209, "BatchPublishMessage", publish<Bodies::several>},
    Row{command::end_transactions, 221, "ConfirmTransaction", end_transactions},
};

const Row* row_of(std::int32_t command) {
    const auto row = std::ranges::find(rows, command, &Row::command);
    return row == rows.end() ? nullptr : &*row;
}

Writer reply_to(const Packet& asked, int result) {
    Writer reply;
    reply.number(field::number, static_cast<std::uint64_t>(asked.number))
        .number(field::command, static_cast<std::uint64_t>(asked.command))
        .number(field::result, static_cast<std::uint64_t>(result));
    return reply;
}

std::uint64_t seconds_of(Stamp stamp) {
    return static_cast<std::uint64_t>(milliseconds_of(stamp) / 1'000);
}

/// Writes the fields of a delivery that surround its body, and returns where the body belongs.
std::size_t write_around_body(Writer& out, const broker::Delivery& delivery, std::size_t bytes) {
    out.number(1, delivery.id.value).number(3, delivery.handle.value).begin(4, bytes);
    const auto gap = out.size();
    out.number(5, seconds_of(delivery.enqueued))
        .number(6, seconds_of(delivery.next_visible))
        .number(7, seconds_of(delivery.first_received))
        .number(8, delivery.receives);
    if (const auto& origin = delivery.origin)
        out.bytes(9, origin->queue)
            .number(10, seconds_of(origin->born))
            .number(11, origin->receives);
    return gap;
}

/// Each body is copied only once. The other fields are written first, to learn their size.
std::string encode(const Packet& asked, const broker::Received& received,
                   const std::vector<broker::Body>& bodies) {
    constexpr std::uint32_t in_list = 1;
    constexpr std::size_t fields_bytes = 64;  // of a usual delivery, or of the packet itself
    struct Extent {
        std::size_t begin, gap, end;  // in `around`
    };
    const bool is_batch = asked.command != command::receive;
    const auto count = is_batch ? received.deliveries.size() : 1;
    Writer around;
    around.reserve(count * fields_bytes);
    std::vector<Extent> extents;
    extents.reserve(count);
    std::size_t bytes = 0;
    for (std::size_t at = 0; at < count; ++at) {
        const auto begin = around.size(), body_bytes = bodies[at].text.size();
        const auto gap = write_around_body(around, received.deliveries[at], body_bytes);
        extents.push_back({begin, gap, around.size()});
        bytes += protobuf_size(in_list, around.size() - begin + body_bytes);
    }
    auto reply = reply_to(asked, 0);
    reply.reserve(bytes + fields_bytes);
    if (is_batch) reply.begin(field::all_received, bytes);
    for (std::size_t at = 0; at < count; ++at) {
        const auto [begin, gap, end] = extents[at];
        const std::string_view body = bodies[at].text;
        reply.begin(is_batch ? in_list : field::received, end - begin + body.size())
            .fields(around.written().substr(begin, gap - begin))
            .fields(body)
            .fields(around.written().substr(gap, end - gap));
    }
    return reply.take();
}

std::string encode(const Packet& asked, const broker::Sent& sent) {
    constexpr std::size_t id_bytes_max = 12;
    auto reply = reply_to(asked, 0);
    reply.reserve(reply.size() + sent.count * id_bytes_max);
    for (std::uint64_t id = sent.first.value; id < sent.first.value + sent.count; ++id)
        reply.number(field::ids, id);
    return reply.take();
}

/// Reports each message by itself. The public client does not read this.
std::string encode_ended(const Packet& asked, const std::vector<std::uint64_t>& unknown) {
    const Message message(asked.body.value_or(""));
    Writer ended;
    ended.bytes(1, message.bytes(1).value_or(""));
    for (const auto item : message.all_bytes(2)) {
        const auto id = Message(item).number(1).value_or(0);
        const bool is_unknown = std::ranges::find(unknown, id) != unknown.end();
        Writer one;
        one.number(1, id).number(2, is_unknown ? static_cast<std::uint64_t>(State::unknown)
                                               : Message(item).number(2).value_or(0));
        ended.bytes(2, one.take());
    }
    return reply_to(asked, 0).bytes(field::ended, ended.take()).take();
}

std::string encode(const Packet& asked, const broker::Deleted& deleted) {
    if (asked.command == command::end_transactions) return encode_ended(asked, deleted.failed);
    if (deleted.failed.empty()) return encode_done(asked);
    const auto error = wire_error(broker::Refusal{broker::Reason::handle_invalid, {}});
    if (asked.command == command::remove) return encode_error(asked, error);
    const auto handles = Message(asked.body.value_or("")).all_numbers(2).size();
    const auto all = batch_delete_error(deleted, handles);
    auto reply = reply_to(asked, all.module);
    reply.bytes(field::error, all.message());
    for (const auto handle : deleted.failed) {
        Writer one;
        one.number(1, handle)
            .number(2, static_cast<std::uint64_t>(error.module))
            .bytes(3, error.message());
        reply.bytes(field::not_deleted, one.take());
    }
    return reply.take();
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
    const Message message(bytes);
    const auto number = message.number(field::number);
    const auto code = message.number(field::command);
    if (!message.is_whole() || !number || !code) return std::nullopt;
    Packet packet{static_cast<std::int64_t>(*number), static_cast<std::int32_t>(*code), {}};
    const auto* row = row_of(packet.command);
    const auto place = row                                       ? row->field
                       : packet.command == command::authenticate ? field::introduction
                                                                 : field::action;
    packet.body = message.bytes(place);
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

Decoded<Introduction> read_introduction(const Packet& packet) {
    const Message message(packet.body.value_or(""));
    Introduction who;
    who.secret_id = CMQ_TRY(text_of(message, 1, "secret_id"));
    who.signature = CMQ_TRY(text_of(message, 2, "signature"));
    who.client = CMQ_TRY(text_of(message, 3, "client_id"));
    return who;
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

Decoded<Call> decode(const Packet& packet, broker::Namespace space) {
    const auto* row = row_of(packet.command);
    if (!row) return refuse(protocol::Row::unknown_action, std::to_string(packet.command));
    const Message message(packet.body.value_or(""));
    if (!packet.body || !message.is_whole())
        return refuse(protocol::Row::cannot_parse, row->action);
    return row->decode(message, space);
}

std::string encode(const Packet& asked, const broker::Answer& answer) {
    if (!answer.outcome) return encode_error(asked, wire_error(answer.outcome.error()));
    if (const auto* sent = std::get_if<broker::Sent>(&*answer.outcome)) return encode(asked, *sent);
    if (const auto* deleted = std::get_if<broker::Deleted>(&*answer.outcome))
        return encode(asked, *deleted);
    if (const auto* received = std::get_if<broker::Received>(&*answer.outcome))
        return encode(asked, *received, answer.bodies);
    return encode_done(asked);
}

std::string encode_error(const Packet& asked, const WireError& error) {
    return reply_to(asked, error.module).bytes(field::error, error.message()).take();
}

std::string check_back(std::string_view queue, broker::MessageId id) {
    Writer question, out;
    question.bytes(1, queue).number(2, id.value);
    out.number(field::number, id.value)
        .number(field::command, static_cast<std::uint64_t>(command::check_back))
        .bytes(field::check_back, question.take());
    return out.take();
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

std::string encode_done(const Packet& asked) { return reply_to(asked, 0).take(); }

std::string encode_answer(const Packet& asked, std::string_view answer) {
    return reply_to(asked, 0).bytes(field::action, answer).take();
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
