#include "wire/sqs_message.h"

#include <array>
#include <charconv>

#include "api/attributes.h"
#include "base/byte_search.h"
#include "base/hash.h"
#include "base/text.h"
#include "wire/error_codes.h"

namespace cmq::amazon {

namespace {

constexpr std::size_t type_bytes_max = 256;

/// The MessageGroupId that a FIFO queue shows for a message that another API sent without a group.
constexpr std::string_view default_group = "cmq.default";

/// A stored envelope ends with its UnsubscribeURL, which lacks the name of the subscription.
constexpr std::string_view unaddressed_end = R"(:"})";

/// If `queue` stands in for another protocol, puts the text for that protocol into `envelope`.
void choose_inbox_text(std::string& envelope, const broker::Properties& properties,
                       std::string_view queue) {
    constexpr std::string_view member = R"(,"Message":)";
    const auto inboxes = properties.find(inboxes_note);
    const auto entry = ' ' + std::string(queue) + '=';
    if (inboxes.find(entry) == inboxes.npos || envelope.find(member) == envelope.npos) return;
    const auto rest = inboxes.substr(inboxes.find(entry) + entry.size());
    auto text = properties.find(std::string(text_note).append(rest.substr(0, rest.find(' '))));
    if (text.empty()) text = properties.find(std::string(text_note) + "default");
    if (text.empty()) return;  // The envelope has the default.
    const auto begin = envelope.find(member) + member.size();
    auto end = begin + 1;
    while (end < envelope.size() && envelope[end] != '"') end += envelope[end] == '\\' ? 2U : 1U;
    envelope.replace(begin, end + 1 - begin, to_text(Json(text)));
}

/// Returns a stored envelope as a client of SQS receives it from `queue`.
std::string addressed_to_queue(std::string_view envelope, const broker::Properties& properties,
                               std::string_view queue, const broker::Delivery& delivery) {
    std::string text(envelope);
    if (!text.ends_with(unaddressed_end)) return text;  // An earlier release stored it.
    const auto source = delivery.origin ? std::string_view(delivery.origin->queue) : queue;
    const auto subscription = broker::subscription_in(source);
    text.insert(text.size() - 2,
                subscription ? std::string(subscription->name) : subscription_name_for(source));
    if (!properties.find(dedup_note).empty())
        text.insert(envelope_head(properties.find(broker::notification_note)).size(),
                    R"("SequenceNumber":")" + sequence_number_of(delivery.id) + R"(",)");
    choose_inbox_text(text, properties, source);
    return text;
}

Texts system_attributes_of(const Scope& scope, std::string_view queue,
                           const broker::Delivery& delivery, const broker::Properties& properties) {
    const auto milliseconds = [](Stamp time) { return std::to_string(milliseconds_of(time)); };
    const auto& origin = delivery.origin;
    const bool is_fifo = broker::is_fifo_name(queue);
    const bool was_received = origin && origin->first_received != Stamp{};
    const auto earlier_receives = origin ? origin->receives + origin->earlier_receives : 0;
    Texts all{
        {"SenderId", std::string(scope.account())},
        {"SentTimestamp", milliseconds(origin && !is_fifo ? origin->born : delivery.enqueued)},
        {"ApproximateFirstReceiveTimestamp",
         milliseconds(was_received ? origin->first_received : delivery.first_received)},
        {"ApproximateReceiveCount", std::to_string(delivery.receives + earlier_receives)}};
    const auto add = [&all](const char* name, std::string_view value) {
        if (!value.empty()) all.emplace_back(name, value);
    };
    add("MessageGroupId", is_fifo && properties.group.empty() ? default_group : properties.group);
    add("AWSTraceHeader", properties.find(trace_note));
    if (origin && !broker::subscription_in(origin->queue))
        add("DeadLetterQueueSourceArn", scope.arn_of("sqs", origin->queue));
    if (!is_fifo) return all;
    const auto dedup_id = properties.find(dedup_note);
    add("MessageDeduplicationId", dedup_id.empty()
                                      ? message_id_of(delivery.id, delivery.salt, delivery.copy)
                                      : std::string(dedup_id));
    add("SequenceNumber", sequence_number_of(delivery.id));
    return all;
}

}  // namespace

std::string uuid_of(std::string_view seed) {
    const auto uuid = uuid_with(hex_sha256(seed));
    return {uuid.data(), uuid.size()};
}

Uuid uuid_with(std::string_view digits) {
    CMQ_CHECK(digits.size() >= 30);
    Uuid uuid{};
    char* end = uuid.data();
    const auto add = [&](std::string_view fixed, std::size_t count) {
        end = std::copy_n(digits.begin(), count, std::copy(fixed.begin(), fixed.end(), end));
        digits.remove_prefix(count);
    };
    add("", 8);
    add("-", 4);
    add("-4", 3);
    add("-8", 3);
    add("-", 12);
    return uuid;
}

bool is_uuid(std::string_view text) {
    constexpr std::string_view shape = "00000000-0000-0000-0000-000000000000",
                               hex = "0123456789abcdef";
    return std::ranges::equal(text, shape, [hex](char letter, char kind) {
        return kind == '-' ? letter == '-' : hex.find(letter) != hex.npos;
    });
}

std::string Scope::arn_of(std::string_view service, std::string_view name) const {
    std::string arn("arn:aws");
    for (const auto part : {service, std::string_view(region), account(), name})
        arn.append(":").append(part);
    return arn;
}

bool is_xml_text(std::string_view text) {
    const auto is_control = [](auto byte) {
        return (byte < ' ') & (byte != '\t') & (byte != '\n') & (byte != '\r');
    };
    text.remove_prefix(bytes_before(text, [](auto byte) { return (byte < ' ') | (byte > 0x7f); }));
    return is_utf8(text) && bytes_before(text, is_control) == text.size() &&
           text.find("\xef\xbf\xbe") == text.npos && text.find("\xef\xbf\xbf") == text.npos;
}

std::string quoted_text(std::string_view text) { return '"' + protocol::echo(text) + '"'; }

bool is_type(std::string_view type) {
    const auto base = type.substr(0, type.find('.'));
    return (base == "String" || base == "Number" || base == "Binary") &&
           type.size() <= type_bytes_max && !type.ends_with('.') && is_xml_text(type);
}

std::string envelope_head(std::string_view id) {
    return std::string(R"({"Type":"Notification","MessageId":")").append(id).append("\",");
}

std::string Attribute::text() const { return is_binary() ? base64_encode(value) : value; }

MessageAttributes attributes_in(const broker::Properties& properties) {
    MessageAttributes all;
    for (const auto& [name, value] : properties.attributes) {
        if (name.starts_with(broker::note_prefix)) continue;
        const auto type = properties.find(std::string(broker::type_note).append(name));
        auto& attribute =
            all.emplace_back(Attribute{name, is_type(type) ? type : "String", std::string(value)});
        if (attribute.is_binary()) attribute.value = base64_decode(value).value_or(attribute.value);
        if (!is_xml_text(value)) attribute.type = "Binary";
    }
    std::ranges::sort(all, {}, &Attribute::name);
    return all;
}

std::string md5_of(const MessageAttributes& attributes) {
    std::string bytes;
    const auto put = [&bytes](std::string_view text) {
        for (const int shift : {24, 16, 8, 0}) bytes += static_cast<char>(text.size() >> shift);
        bytes += text;
    };
    for (const auto& attribute : attributes) {
        put(attribute.name);
        put(attribute.type);
        bytes += attribute.is_binary() ? '\2' : '\1';
        put(attribute.value);
    }
    return hex_md5(bytes);
}

std::string message_id_of(broker::MessageId id, std::uint32_t salt, std::uint16_t copy) {
    std::array<char, 30> digits{};  // the salt and the copy in hexadecimal, then the id in decimal
    auto digit = digits.rbegin();
    const auto prepend = [&digit](std::uint64_t number, unsigned base, int width) {
        for (; width > 0; --width, number /= base) *digit++ = "0123456789abcdef"[number % base];
    };
    prepend(id.value, 10, 19);
    prepend(copy, 16, 3);
    prepend(salt, 16, 8);
    const auto uuid = uuid_with({digits.data(), digits.size()});
    return {uuid.data(), uuid.size()};
}

std::optional<ParsedId> parse_message_id(std::string_view message_id) {
    if (const auto number = parse_digits(message_id)) return ParsedId{*number};
    const auto parts = split(message_id, '-');
    if (parts.size() != 5 || parts[0].size() != 8 || parts[1].size() != 4 || parts[2].empty() ||
        parts[3].empty() || message_id.find_first_not_of("0123456789abcdef-") != message_id.npos)
        return {};
    constexpr std::size_t prefix_bytes = 12;  // the salt, a hyphen and the copy
    const auto id = parse_digits(std::string(parts[1].substr(3))
                                     .append(parts[2].substr(1))
                                     .append(parts[3].substr(1))
                                     .append(parts[4]));
    if (!id || message_id_of({*id}, 0).substr(prefix_bytes) != message_id.substr(prefix_bytes))
        return {};
    const auto copy = std::stoul(std::string(parts[1].substr(0, 3)), nullptr, 16);
    return ParsedId{*id, static_cast<std::uint16_t>(copy)};
}

std::string sequence_number_of(broker::MessageId id) {
    const auto digits = std::to_string(id.value);  // of 63 bits: 19 at most
    return '1' + std::string(19 - std::min<std::size_t>(digits.size(), 19), '0') + digits;
}

std::string receipt_of(std::string_view queue, std::uint64_t handle) {
    constexpr std::size_t digits_max = 20;
    std::array<char, 2 * digits_max + 1> text{};
    char* end = std::to_chars(text.data(), text.data() + digits_max, handle).ptr;
    *end++ = '-';
    return {text.data(), std::to_chars(end, end + digits_max, xxh3(queue, handle)).ptr};
}

std::string subscription_name_for(std::string_view queue) {
    return "sqs-" + std::string(queue.substr(0, std::min<std::size_t>(queue.find('.'), 40))) + '-' +
           hex_sha256(queue).substr(0, 12);
}

SqsMessage message_of(const Scope& scope, std::string_view queue, const broker::Delivery& delivery,
                      std::string_view body, const broker::Properties& properties,
                      const Wanted& wanted) {
    const auto notification = properties.find(notification_note);
    const bool is_envelope = !notification.empty() && body.starts_with(envelope_head(notification));
    const bool is_text = is_xml_text(body);
    auto text = !is_text      ? base64_encode(body)
                : is_envelope ? addressed_to_queue(body, properties, queue, delivery)
                              : std::string(body);
    auto system =
        wanted.system.empty() ? Texts() : system_attributes_of(scope, queue, delivery, properties);
    std::erase_if(system, [&](const auto& one) { return !wanted.has_system(one.first); });
    auto attributes = is_envelope ? MessageAttributes() : attributes_in(properties);
    std::erase_if(attributes, [&](const Attribute& one) { return !wanted.has_own(one.name); });
    if (!is_text) {
        std::erase_if(attributes, [](const Attribute& one) { return one.name == "cmq.encoding"; });
        attributes.push_back({"cmq.encoding", "String", "base64"});
        std::ranges::sort(attributes, {}, &Attribute::name);
    }
    return {message_id_of(delivery.id, delivery.salt, delivery.copy),
            receipt_of(queue, delivery.handle.value), std::move(text), std::move(system),
            std::move(attributes)};
}

}  // namespace cmq::amazon
