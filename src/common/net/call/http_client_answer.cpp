#include <optional>

#include "base/bytes.h"
#include "base/text.h"
#include "net/call/http_client.h"
#include "net/request_parser.h"

namespace cmq::net {

namespace {

constexpr std::size_t head_bytes_max = 16 << 10;
constexpr std::size_t line_bytes_max = 4 << 10;  // for the line with the size of a chunk

struct Head {
    int status = 0;
    std::optional<std::uint64_t> length;
    std::string_view content_type;
    bool chunked = false;
    bool close = false;
};

Status read_field(std::string_view line, Head& head) {
    const auto colon = line.find(':');
    if (colon == line.npos) return fail(Code::invalid, "an answer's header line without a colon");
    const auto name = line.substr(0, colon);
    const auto value = trimmed(line.substr(colon + 1));
    if (equal_ignoring_case(name, "content-length")) {
        const auto length = parse_digits(value);
        if (!length || (head.length && *head.length != *length))
            return fail(Code::invalid, "an answer's Content-Length is not one number");
        head.length = length;
    } else if (equal_ignoring_case(name, "transfer-encoding")) {
        if (!equal_ignoring_case(value, "chunked"))
            return fail(Code::invalid, "an answer in a transfer coding that is not chunked");
        head.chunked = true;
    } else if (equal_ignoring_case(name, "content-type")) {
        head.content_type = value;
    } else if (equal_ignoring_case(name, "connection")) {
        head.close = head.close || equal_ignoring_case(value, "close");
    }
    return {};
}

/// `text` ends before the blank line.
Result<Head> read_head(std::string_view text) {
    Head head;
    if (text.size() < 12 || !text.starts_with("HTTP/1."))
        return fail(Code::invalid, "not an HTTP/1 answer");
    head.status = static_cast<int>(parse_digits(text.substr(9, 3)).value_or(0));
    if (head.status < 100) return fail(Code::invalid, "not an HTTP/1 answer");
    head.close = text[7] == '0';
    for (auto at = text.find("\r\n"); at != text.npos;) {
        const auto next = text.find("\r\n", at + 2);
        CMQ_TRY(read_field(text.substr(at + 2, next - at - 2), head));
        at = next;
    }
    return head;
}

struct Body {
    std::string text;
    std::size_t bytes = 0;  // its encoded length
};
using MaybeBody = Result<std::optional<Body>>;

tl::unexpected<Error> too_long(std::uint64_t length, std::size_t body_max) {
    return fail(Code::invalid, "an answer of " + std::to_string(length) + " bytes, more than " +
                                   std::to_string(body_max));
}

MaybeBody read_counted(std::string_view bytes, std::uint64_t length, std::size_t body_max) {
    if (length > body_max) return too_long(length, body_max);
    if (bytes.size() < length) return std::nullopt;
    return Body{std::string(bytes.substr(0, length)), length};
}

/// RFC 9112, 7.1. The trailer is skipped.
MaybeBody read_chunks(const std::string_view bytes, std::size_t body_max) {
    Body body;
    while (true) {
        const auto end = bytes.substr(body.bytes, line_bytes_max).find("\r\n");
        if (end == bytes.npos && bytes.size() - body.bytes < line_bytes_max) return std::nullopt;
        const auto line = bytes.substr(body.bytes, std::min(end, line_bytes_max));
        const auto size = parse_hex(trimmed(line.substr(0, line.find(';'))));
        if (end == bytes.npos || !size)
            return fail(Code::invalid, "an answer with a chunk whose size is not a number");
        if (*size > body_max - body.text.size())
            return too_long(body.text.size() + *size, body_max);
        body.bytes += end + 2;
        if (*size == 0) break;
        if (bytes.size() < body.bytes + *size + 2) return std::nullopt;
        body.text.append(bytes, body.bytes, *size);
        body.bytes += *size;
        if (bytes.substr(body.bytes, 2) != "\r\n")
            return fail(Code::invalid, "an answer with a chunk that does not end where it says");
        body.bytes += 2;
    }
    for (std::size_t line = 1; line > 0;) {
        line = bytes.substr(body.bytes).find("\r\n");
        if (line == bytes.npos) return std::nullopt;
        body.bytes += line + 2;
    }
    return body;
}

/// A body without a length ends with the connection (RFC 9112, 6.3).
MaybeBody read_rest(std::string_view bytes, Stream stream, std::size_t body_max) {
    if (bytes.size() > body_max) return too_long(bytes.size(), body_max);
    if (stream == Stream::open) return std::nullopt;
    return Body{std::string(bytes), bytes.size()};
}

}  // namespace

Result<std::optional<ParsedAnswer>> parse_answer(std::string_view bytes, std::size_t body_max,
                                                 Stream stream) {
    const auto whole = bytes.size();
    while (true) {
        const auto end = bytes.substr(0, head_bytes_max).find("\r\n\r\n");
        if (end == bytes.npos) {
            if (bytes.size() >= head_bytes_max)
                return fail(Code::invalid, "an answer's header is longer than 16 KiB");
            return std::nullopt;
        }
        const auto head = CMQ_TRY(read_head(bytes.substr(0, end)));
        bytes.remove_prefix(end + 4);
        if (head.status < 200 && whole - bytes.size() > head_bytes_max)
            return fail(Code::invalid, "an answer is announced again and again");
        if (head.status < 200) continue;  // "100 Continue" and others precede the final response
        const bool bare = head.status == 204 || head.status == 304;
        const bool is_counted = bare || (head.length && !head.chunked);
        // Includes the sizes of chunks and the trailer.
        if (head.chunked && bytes.size() / 2 > body_max + head_bytes_max)
            return too_long(bytes.size(), body_max);
        auto body = is_counted     ? read_counted(bytes, bare ? 0 : *head.length, body_max)
                    : head.chunked ? read_chunks(bytes, body_max)
                                   : read_rest(bytes, stream, body_max);
        if (!body) return tl::unexpected(body.error());
        if (!*body) return std::nullopt;
        ParsedAnswer answer;
        answer.response = {head.status, std::string(head.content_type), std::move((*body)->text)};
        answer.bytes = whole - bytes.size() + (*body)->bytes;
        answer.close = head.close || (!is_counted && !head.chunked);
        return answer;
    }
}

Result<std::optional<std::string_view>> parse_packet(std::string_view bytes,
                                                     std::size_t bytes_max) {
    constexpr auto head = PacketParser::head_bytes;
    if (!std::string_view("\0\0", 2).starts_with(bytes.substr(0, 2)))
        return fail(Code::invalid, "not a packet of CMQ's TCP protocol");
    if (bytes.size() < head) return std::nullopt;
    const std::size_t length = Decoder(bytes.substr(2)).u32();
    if (length <= head) return fail(Code::invalid, "an empty packet");
    if (length - head > bytes_max) return too_long(length - head, bytes_max);
    if (bytes.size() < length) return std::nullopt;
    return bytes.substr(head, length - head);
}

}  // namespace cmq::net
