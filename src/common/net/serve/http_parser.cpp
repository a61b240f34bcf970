#include "net/serve/http_parser.h"

#include <algorithm>
#include <array>

#include "base/byte_search.h"
#include "base/text.h"

namespace cmq::net {

/// The fields that determine the length of the body.
struct BodyFields {
    std::size_t lengths = 0, codings = 0;
    std::string_view length, coding;
};

namespace {

using Fault = std::optional<ParseFault>;

Fault fault(int status, std::string what) { return ParseFault{status, std::move(what)}; }

constexpr std::size_t chunk_line_max = 1'024;  // a size, and extensions, which are ignored
constexpr std::size_t method_bytes_max = 32;

constexpr std::array<bool, 256> byte_set(std::string_view members) {
    std::array<bool, 256> set{};
    for (const unsigned char byte : members) set[byte] = true;
    return set;
}

/// RFC 9110, 5.6.2: the characters of methods and field names.
bool is_token(std::string_view text) {
    static constexpr auto allowed =
        byte_set("!#$%&'*+-.^_`|~0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz");
    return !text.empty() &&
           std::all_of(text.begin(), text.end(), [](unsigned char byte) { return allowed[byte]; });
}

bool has_control(std::string_view text) {
    return bytes_before(text, [](auto byte) {
               return ((byte < ' ') & (byte != '\t')) | (byte == 0x7f);
           }) < text.size();
}

/// Not the grammar of RFC 3986: refuses only characters that no host has, and ambiguous lists.
bool is_host(std::string_view text) {
    static constexpr auto refused = byte_set(" \t,/\\?#@<>\"");
    return std::none_of(text.begin(), text.end(), [](unsigned char byte) { return refused[byte]; });
}

struct HeadEnd {
    std::size_t at = std::string_view::npos;  // of CR LF CR LF
    bool follows_bare_line_end = false;  // an earlier line feed has no carriage return before it
};

HeadEnd find_head_end(std::string_view text, std::size_t from) {
    bool is_bare = false;
    for (auto at = text.find('\n', from); at != text.npos; at = text.find('\n', at + 1)) {
        const bool has_return = at > 0 && text[at - 1] == '\r';
        if (has_return && text.substr(at + 1).starts_with("\r\n")) return {at - 1, is_bare};
        is_bare = is_bare || !has_return;
    }
    return {text.npos, is_bare};
}

/// Removes and returns the first line of `head`, in which each line feed follows a carriage return.
std::string_view take_head_line(std::string_view& head) {
    const auto end = head.find('\n');
    if (end == head.npos) return std::exchange(head, {});
    return std::exchange(head, head.substr(end + 1)).substr(0, end - 1);
}

/// Whether a comma-separated list names `word`, any case.
bool lists(std::string_view list, std::string_view word) {
    while (!list.empty()) {
        const auto end = std::min(list.find(','), list.size());
        if (equal_ignoring_case(trimmed(list.substr(0, end)), word)) return true;
        list.remove_prefix(std::min(end + 1, list.size()));
    }
    return false;
}

struct Field {
    std::string_view name, value;
};

tl::expected<Field, ParseFault> read_field(std::string_view line) {
    const auto refuse = [](const char* what) { return tl::unexpected(ParseFault{400, what}); };
    if (line.starts_with(' ') || line.starts_with('\t'))
        return refuse("folded header fields are not accepted");
    const auto colon = line.find(':');
    if (colon == line.npos) return refuse("a header field has no colon");
    const Field field{line.substr(0, colon), trimmed(line.substr(colon + 1))};
    if (!is_token(field.name)) return refuse("malformed header field name");
    if (has_control(field.value)) return refuse("a header field holds a control byte");
    return field;
}

}  // namespace

tl::expected<HttpParser::Need, ParseFault> HttpParser::feed(std::string_view& in) {
    if (stage_ == Stage::head) {
        if (auto wrong = read_head(in)) return tl::unexpected(*std::move(wrong));
        if (stage_ == Stage::head) return Need::more;
    }
    if (stage_ == Stage::counted) {
        read_counted(in);
    } else if (auto wrong = read_chunks(in)) {
        return tl::unexpected(*std::move(wrong));
    }
    return stage_ == Stage::whole ? Need::nothing : Need::more;
}

Request HttpParser::take() {
    auto request = *std::move(request_);
    const auto keep_alive = keep_alive_next_;
    const auto http_1_0 = http_1_0_;
    *this = HttpParser(*limits_);
    keep_alive_ = keep_alive;
    was_http_1_0_ = http_1_0;
    return request;
}

bool HttpParser::wants_continue() {
    return stage_ != Stage::head && std::exchange(expects_continue_, false);
}

Fault HttpParser::read_head(std::string_view& in) {
    if (!begun_) {
        // One empty line before a request is accepted: some clients send it after a POST.
        if (!empty_line_ && in == "\r") return {};
        if (!empty_line_ && in.starts_with("\r\n")) {
            empty_line_ = true;
            in.remove_prefix(2);
        }
        if (in.empty()) return {};
    }
    // Refused immediately: a client that speaks another protocol may wait for a response.
    const auto method = in.substr(0, std::min(in.find(' '), method_bytes_max + 1));
    if (!is_token(method) || method.size() > method_bytes_max)
        return fault(400, "not an HTTP request");
    begun_ = true;
    const auto [end, has_bare_line_end] = find_head_end(in, scanned_);
    const auto head = in.substr(0, end);
    // An incomplete head may already include a part of its terminator, which does not count.
    if (auto wrong = check_head_size(head, end == in.npos ? 3 : 0)) return wrong;
    if (has_bare_line_end) return fault(400, "a line ends without CR");
    if (end == in.npos) {
        scanned_ = in.size() < 3 ? 0 : in.size() - 3;
        return {};
    }
    if (auto wrong = parse_head(head)) return wrong;
    head_bytes_ = end + 4;
    in.remove_prefix(head_bytes_);
    return {};
}

Fault HttpParser::check_head_size(std::string_view head, std::size_t slack) const {
    const auto found = head.find("\r\n");
    const auto line = std::min(found, head.size());
    if (line > limits_->request_line_bytes + (found == head.npos ? 1 : 0))  // 1: its CR
        return fault(414, "the request line is longer than " +
                              std::to_string(limits_->request_line_bytes) + " bytes");
    if (head.size() - line > limits_->header_bytes + slack)
        return fault(431, "the header fields are longer than " +
                              std::to_string(limits_->header_bytes) + " bytes");
    return {};
}

Fault HttpParser::parse_head(std::string_view head) {
    request_.emplace();
    if (auto wrong = parse_request_line(take_head_line(head))) return wrong;
    request_->headers.reserve(head.size());
    while (!head.empty())
        if (auto wrong = parse_field(take_head_line(head))) return wrong;
    return check_fields();
}

Fault HttpParser::parse_request_line(std::string_view line) {
    const auto first = line.find(' ');
    const auto last = line.rfind(' ');
    if (first == line.npos || first == last) return fault(400, "not an HTTP request line");
    const auto version = line.substr(last + 1);
    if (!is_token(line.substr(0, first))) return fault(400, "malformed method");
    if (version.size() != 8 || !version.starts_with("HTTP/") || version[6] != '.')
        return fault(400, "malformed HTTP version");
    if (version != "HTTP/1.1" && version != "HTTP/1.0")
        return fault(505, "only HTTP/1.1 and 1.0 are spoken here");
    http_1_0_ = version == "HTTP/1.0";
    request_->method = line.substr(0, first);
    return parse_target(line.substr(first + 1, last - first - 1));
}

Fault HttpParser::parse_target(std::string_view target) {
    // One SDK sends blanks in the target of a GET. Control bytes are never valid.
    if (target.empty() || has_control(target) || target.find('\t') != target.npos ||
        target.starts_with(' ') || target.ends_with(' '))
        return fault(400, "malformed request target");
    if (target[0] != '/') {  // absolute form: the path begins behind the authority
        if (!target.starts_with("http://") && !target.starts_with("https://"))
            return fault(400, "malformed request target");
        target.remove_prefix(target.find("//") + 2);
        target.remove_prefix(std::min(target.find_first_of("/?"), target.size()));
    }
    const auto question = std::min(target.find('?'), target.size());
    request_->path = question == 0 ? std::string_view("/") : target.substr(0, question);
    request_->query = target.substr(std::min(question + 1, target.size()));
    return {};
}

Fault HttpParser::parse_field(std::string_view line) {
    if (++fields_ > limits_->header_fields)
        return fault(431, "more than " + std::to_string(limits_->header_fields) + " header fields");
    const auto field = read_field(line);
    if (!field) return field.error();
    request_->headers.add(field->name, field->value);
    return {};
}

Fault HttpParser::check_fields() {
    BodyFields body;
    std::size_t hosts = 0;
    bool close = false, stay = false;
    for (const auto& field : request_->headers) {
        const auto& value = field.second;
        const auto is = [&field](std::string_view name) {
            return equal_ignoring_case(field.first, name);
        };
        if (is("content-length")) ++body.lengths, body.length = value;
        if (is("transfer-encoding")) ++body.codings, body.coding = value;
        if (is("host") && (++hosts > 1 || !is_host(value))) return fault(400, "malformed Host");
        if (is("expect")) expects_continue_ = equal_ignoring_case(value, "100-continue");
        if (is("connection")) close = close || lists(value, "close");
        if (is("connection")) stay = stay || lists(value, "keep-alive");
        if (is("content-encoding") && !value.empty() && !equal_ignoring_case(value, "identity"))
            return fault(415, "compressed requests are not accepted");
    }
    if (hosts == 0 && !http_1_0_) return fault(400, "a Host field is needed");
    keep_alive_next_ = !close && (stay || !http_1_0_);
    expects_continue_ = expects_continue_ && !http_1_0_;
    return begin_body(body);
}

Fault HttpParser::begin_body(const BodyFields& fields) {
    if (fields.lengths > 0 && fields.codings > 0)
        return fault(400, "both Content-Length and Transfer-Encoding");
    if (fields.lengths > 1 || fields.codings > 1)
        return fault(400, "the length of the body is given twice");
    if (fields.codings > 0) {
        if (http_1_0_ || !equal_ignoring_case(fields.coding, "chunked"))
            return fault(400, "the only transfer coding is chunked, in HTTP/1.1");
        stage_ = Stage::chunk_size;
        return {};
    }
    const auto bytes = fields.lengths > 0 ? parse_digits(fields.length) : 0;
    if (!bytes) return fault(400, "Content-Length is not a number");
    if (*bytes > limits_->body_bytes)
        return fault(413,
                     "the body is longer than " + std::to_string(limits_->body_bytes) + " bytes");
    left_ = *bytes;
    stage_ = Stage::counted;
    return {};
}

void HttpParser::read_counted(std::string_view& in) {
    const auto taken = std::min<std::size_t>(left_, in.size());
    // A string that grew would be copied again. Untouched pages take no memory.
    if (taken > 0) request_->body.reserve(request_->body.size() + left_);
    request_->body.append(in, 0, taken);
    in.remove_prefix(taken);
    left_ -= taken;
    if (left_ == 0) stage_ = Stage::whole;
}

Fault HttpParser::read_chunks(std::string_view& in) {
    while (stage_ != Stage::whole) {
        const auto before = in.size();
        Fault wrong;
        if (stage_ == Stage::chunk_data) {
            const auto taken = std::min<std::size_t>(left_, in.size());
            request_->body.append(in, 0, taken);
            in.remove_prefix(taken);
            left_ -= taken;
            if (left_ == 0) stage_ = Stage::chunk_end;
        } else {
            wrong = stage_ == Stage::chunk_end ? read_chunk_end(in) : read_chunk_line(in);
        }
        if (wrong || in.size() == before) return wrong;
    }
    return {};
}

/// Reads the size of a chunk, or a trailer line, which is checked, counted and dropped.
Fault HttpParser::read_chunk_line(std::string_view& in) {
    const auto end = in.find("\r\n");
    const auto line = in.substr(0, end);
    if (line.find('\n') != line.npos) return fault(400, "a line ends without CR");
    const std::size_t slack = end == in.npos ? 1 : 0;  // a part of its terminator
    if (stage_ == Stage::chunk_size && line.size() > chunk_line_max + slack)
        return fault(400, "the line of a chunk is too long");
    if (trailer_bytes_ + line.size() > limits_->header_bytes + slack)
        return fault(431, "the fields after the body are too long");
    if (end == in.npos) return {};
    in.remove_prefix(end + 2);
    return stage_ == Stage::trailer ? read_trailer(line) : begin_chunk(line);
}

Fault HttpParser::begin_chunk(std::string_view line) {
    const auto extension = std::min(line.find(';'), line.size());
    if (has_control(line.substr(extension))) return fault(400, "malformed chunk extension");
    trailer_bytes_ += line.size() - extension;
    const auto size = parse_hex(line.substr(0, extension));
    if (!size) return fault(400, "the size of a chunk is not a number");
    if (*size + request_->body.size() > limits_->body_bytes)
        return fault(413,
                     "the body is longer than " + std::to_string(limits_->body_bytes) + " bytes");
    left_ = *size;
    stage_ = left_ == 0 ? Stage::trailer : Stage::chunk_data;
    return {};
}

Fault HttpParser::read_trailer(std::string_view line) {
    if (line.empty()) {
        stage_ = Stage::whole;
        return {};
    }
    trailer_bytes_ += line.size() + 2;
    if (++fields_ > limits_->header_fields)
        return fault(431, "more than " + std::to_string(limits_->header_fields) + " header fields");
    if (const auto field = read_field(line); !field) return field.error();
    return {};
}

Fault HttpParser::read_chunk_end(std::string_view& in) {
    constexpr std::string_view line_end = "\r\n";
    if (!line_end.starts_with(in.substr(0, 2)))
        return fault(400, "a chunk does not end where it says");
    if (in.size() < 2) return {};
    in.remove_prefix(2);
    stage_ = Stage::chunk_size;
    return {};
}

}  // namespace cmq::net
