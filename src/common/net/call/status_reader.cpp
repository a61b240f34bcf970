#include "net/call/status_reader.h"

#include <algorithm>

#include "base/text.h"

namespace cmq::net {
namespace {

constexpr std::size_t kept_line_bytes = 8'192;  // The rest of a longer line is skipped.

/// Returns the status in "HTTP/1.1 200 OK", or 0.
int status_in_line(std::string_view line) {
    const auto blank = line.find_first_of(" \t");
    if (!line.starts_with("HTTP/") || blank == line.npos) return 0;
    const auto rest = trimmed(line.substr(blank));
    const auto code = rest.substr(0, rest.find_first_not_of("0123456789"));
    const auto status = code.size() == 3 ? parse_digits(code).value_or(0) : 0;
    return status < 100 ? 0 : static_cast<int>(status);
}

}  // namespace

Status StatusReader::feed(std::string_view bytes) {
    while (!bytes.empty() && state_ != State::done) {
        if (state_ == State::counted || state_ == State::chunk || state_ == State::until_end) {
            bytes.remove_prefix(read_body(bytes));
            continue;
        }
        const auto end = bytes.find('\n');
        line_.append(bytes.substr(0, std::min(end, kept_line_bytes - line_.size())));
        if (end == bytes.npos) return {};
        bytes.remove_prefix(end + 1);
        if (line_.ends_with('\r')) line_.pop_back();
        CMQ_TRY(read_line(line_));
        line_.clear();
    }
    if (!bytes.empty()) closes_ = true;  // The server sent more than it announced.
    return {};
}

void StatusReader::end() {
    if (state_ == State::status_line) status_ = status_in_line(line_);
    give_up();
}

/// Returns how many of `bytes` belong to the body.
std::size_t StatusReader::read_body(std::string_view bytes) {
    if (state_ != State::until_end) {
        bytes = bytes.substr(0, left_);
        left_ -= bytes.size();
        if (left_ == 0) state_ = state_ == State::chunk ? State::chunk_size : State::done;
    }
    body_.append(bytes.substr(0, body_max_ - body_.size()));
    return bytes.size();
}

Status StatusReader::read_line(std::string_view line) {
    if (state_ == State::status_line) return read_status_line(line);
    if (state_ == State::field) {
        line.empty() ? begin_body() : read_field(line);
    } else if (state_ == State::chunk_size) {
        read_chunk_size(line);
    } else if (line.empty()) {
        state_ = State::done;  // This ends the trailer.
    }
    return {};
}

Status StatusReader::read_status_line(std::string_view line) {
    if (line.empty()) return {};
    if (connection_ == Connection::reused && !line.starts_with("HTTP/")) {
        closes_ = true;
        line.remove_prefix(std::min(line.find("HTTP/1."), line.size()));
        if (line.empty()) return {};
    }
    status_ = status_in_line(line);
    if (status_ == 0) return fail(Code::invalid, "not an HTTP/1 answer");
    if (!line.starts_with("HTTP/1.1")) closes_ = true;
    state_ = State::field;
    return {};
}

void StatusReader::read_field(std::string_view line) {
    const auto colon = line.find(':');
    if (colon == line.npos || status() == 0) return;
    const auto name = trimmed(line.substr(0, colon));
    const auto value = trimmed(line.substr(colon + 1));
    if (equal_ignoring_case(name, "content-length")) {
        const auto length = parse_digits(value);
        if (!length || length_.value_or(*length) != *length) return give_up();
        length_ = length;
    } else if (equal_ignoring_case(name, "transfer-encoding")) {
        is_chunked_ = lower(value).ends_with("chunked");
        if (!is_chunked_) closes_ = true;
    } else if (equal_ignoring_case(name, "connection")) {
        if (lower(value).find("close") != std::string::npos) closes_ = true;
    } else if (equal_ignoring_case(name, "retry-after")) {
        retry_after_ = value;
    }
}

/// RFC 9112, 6.3.
void StatusReader::begin_body() {
    constexpr int no_content = 204, not_modified = 304;
    if (status() == 0) {
        state_ = State::status_line;  // An interim response precedes the final one.
    } else if (status_ == no_content || status_ == not_modified) {
        if (is_chunked_ || length_.value_or(0) > 0) closes_ = true;  // A body may follow anyway.
        state_ = State::done;
    } else if (is_chunked_) {
        state_ = State::chunk_size;
    } else if (length_) {
        left_ = *length_;
        state_ = left_ == 0 ? State::done : State::counted;
    } else {
        state_ = State::until_end;
    }
}

void StatusReader::read_chunk_size(std::string_view line) {
    if (line.empty()) return;  // This ends the previous chunk.
    const auto size = parse_hex(trimmed(line.substr(0, line.find(';'))));
    if (!size) return give_up();
    left_ = *size;
    state_ = left_ == 0 ? State::trailer : State::chunk;
}

void StatusReader::give_up() {
    closes_ = true;
    state_ = State::done;
}

}  // namespace cmq::net
