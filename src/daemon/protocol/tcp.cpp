#include "protocol/tcp.h"

#include <algorithm>
#include <array>

#include "api/attributes.h"
#include "base/text.h"
#include "protocol/decoding.h"
#include "wire/protobuf.h"

namespace cmq::protocol::tcp {
namespace {

using Message = ProtobufMessage;
using Writer = ProtobufWriter;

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

using Decode = Decoded<Call> (*)(const Message& message, broker::Namespace space);
Decode decoder_of(std::int32_t code) {
    constexpr std::array<std::pair<std::int32_t, Decode>, 9> decoders{{
        {command::send, send<Bodies::one>},
        {command::batch_send, send<Bodies::several>},
        {command::receive, receive_one},
        {command::batch_receive, receive_several},
        {command::remove, remove},
        {command::batch_remove, remove},
        {command::publish, publish<Bodies::one>},
        {command::batch_publish, publish<Bodies::several>},
        {command::end_transactions, end_transactions},
    }};
    for (const auto& [own, decoder] : decoders)
        if (own == code) return decoder;
    return nullptr;
}

/// Has room for a field of `more` bytes.
Writer reply_to(const Packet& asked, int result, std::size_t more = 0) {
    constexpr std::size_t head_bytes = 32;
    Writer reply;
    if (more > 0) reply.reserve(head_bytes + more);
    reply.number(field::number, static_cast<std::uint64_t>(asked.number))
        .number(field::command, static_cast<std::uint64_t>(asked.command))
        .number(field::result, static_cast<std::uint64_t>(result));
    return reply;
}

std::uint64_t seconds_of(Stamp stamp) {
    return static_cast<std::uint64_t>(milliseconds_of(stamp) / 1'000);
}

constexpr std::uint32_t body_field = 4;

void write_before_body(auto& out, const broker::Delivery& delivery) {
    out.number(1, delivery.id.value).number(3, delivery.handle.value);
}

void write_after_body(auto& out, const broker::Delivery& delivery) {
    out.number(5, seconds_of(delivery.enqueued))
        .number(6, seconds_of(delivery.next_visible))
        .number(7, seconds_of(delivery.first_received))
        .number(8, delivery.receives);
    if (const auto& origin = delivery.origin)
        out.bytes(9, origin->queue)
            .number(10, seconds_of(origin->born))
            .number(11, origin->receives);
}

/// A short body is copied once, and a long one not at all.
EncodedReply encode(const Packet& asked, const broker::Received& received,
                    const std::vector<broker::Body>& bodies) {
    constexpr std::uint32_t in_list = 1;
    const auto size_of = [&](std::size_t at) {
        ProtobufCounter counter;
        write_before_body(counter, received.deliveries[at]);
        write_after_body(counter.bytes(body_field, bodies[at].text), received.deliveries[at]);
        return counter.size;
    };
    const bool is_batch = asked.command != command::receive;
    const auto count = is_batch ? received.deliveries.size() : 1;
    const auto is_long = [&](std::size_t at) {
        return bodies[at].text.size() >= excerpt_bytes_min;
    };
    std::size_t bytes = 0, long_bytes = 0;
    for (std::size_t at = 0; at < count; ++at) {
        bytes += protobuf_size(in_list, size_of(at));
        if (is_long(at)) long_bytes += bodies[at].text.size();
    }
    auto reply = reply_to(asked, 0, bytes - long_bytes);
    Excerpts excerpts;
    if (is_batch) reply.begin(field::all_received, bytes);
    for (std::size_t at = 0; at < count; ++at) {
        reply.begin(is_batch ? in_list : field::received, size_of(at));
        write_before_body(reply, received.deliveries[at]);
        reply.begin(body_field, bodies[at].text.size());
        if (is_long(at)) {
            excerpts.push_back({reply.size(), bodies[at].owner, bodies[at].text});
        } else {
            reply.fields(bodies[at].text);
        }
        write_after_body(reply, received.deliveries[at]);
    }
    return {reply.take(), std::move(excerpts)};
}

std::string encode(const Packet& asked, const broker::Sent& sent) {
    constexpr std::size_t id_bytes_max = 12;
    auto reply = reply_to(asked, 0, sent.count > 1 ? sent.count * id_bytes_max : 0);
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

}  // namespace

Decoded<Introduction> read_introduction(const Packet& packet) {
    const Message message(packet.body.value_or(""));
    Introduction who;
    who.secret_id = CMQ_TRY(text_of(message, 1, "secret_id"));
    who.signature = CMQ_TRY(text_of(message, 2, "signature"));
    who.client = CMQ_TRY(text_of(message, 3, "client_id"));
    return who;
}

std::string_view target_of(const Packet& packet) {
    return Message(packet.body.value_or("")).bytes(1).value_or("");
}

Decoded<Call> decode(const Packet& packet, broker::Namespace space) {
    const auto decoder = decoder_of(packet.command);
    if (!decoder) return refuse(Row::unknown_action, std::to_string(packet.command));
    const Message message(packet.body.value_or(""));
    if (!packet.body || !message.is_whole()) return refuse(Row::cannot_parse, action_name(packet));
    return decoder(message, space);
}

EncodedReply encode(const Packet& asked, const broker::Answer& answer) {
    if (!answer.outcome) return {encode_error(asked, wire_error(answer.outcome.error()))};
    if (const auto* sent = std::get_if<broker::Sent>(&*answer.outcome))
        return {encode(asked, *sent)};
    if (const auto* deleted = std::get_if<broker::Deleted>(&*answer.outcome))
        return {encode(asked, *deleted)};
    if (const auto* received = std::get_if<broker::Received>(&*answer.outcome))
        return encode(asked, *received, answer.bodies);
    return {encode_done(asked)};
}

std::string encode_error(const Packet& asked, const WireError& error) {
    return encode_error(asked, error.module, error.message());
}

std::string encode_error(const Packet& asked, int result, std::string_view message) {
    return reply_to(asked, result, message.size()).bytes(field::error, message).take();
}

std::string check_back(std::string_view queue, broker::MessageId id) {
    Writer question, out;
    question.bytes(1, queue).number(2, id.value);
    out.number(field::number, id.value)
        .number(field::command, static_cast<std::uint64_t>(command::check_back))
        .bytes(field::check_back, question.take());
    return out.take();
}

std::string encode_done(const Packet& asked) { return reply_to(asked, 0).take(); }

std::string encode_answer(const Packet& asked, std::string_view answer,
                          broker::FormatVersion format) {
    return reply_to(asked, 0, answer.size())
        .number(field::format, format.value)
        .bytes(field::action, answer)
        .take();
}

}  // namespace cmq::protocol::tcp
