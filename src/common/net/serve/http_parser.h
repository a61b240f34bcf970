// net/serve/http_parser.h: a strict, incremental parser of HTTP/1.1 requests. Pure.
//
// Ambiguous requests are refused, because a proxy might see the next request begin elsewhere: both
// kinds of length, repeated or non-digit lengths, codings other than chunked, bare LF, a blank
// before a colon, folded lines, control bytes. Source: RFC 9112.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tl/expected.hpp>

#include "net/request_parser.h"

namespace cmq::net {

class HttpParser final : public RequestParser {
public:
    explicit HttpParser(const Limits& limits) : limits_(&limits) {}

    tl::expected<Need, ParseFault> feed(std::string_view& in) override;
    Request take() override;

    std::size_t held_bytes() const override {
        return request_ ? head_bytes_ + request_->body.size() : 0;
    }
    bool begun() const override { return begun_; }
    bool is_blank() const override { return !begun_ && !empty_line_; }
    bool wants_continue() override;
    bool keep_alive() const override { return keep_alive_; }
    bool http_1_0() const override { return was_http_1_0_; }

private:
    enum class Stage { head, counted, chunk_size, chunk_data, chunk_end, trailer, whole };
    using Fault = std::optional<ParseFault>;

    Fault read_head(std::string_view& in);
    Fault check_head_size(std::string_view head, std::size_t slack) const;
    Fault parse_head(std::string_view head);
    Fault parse_request_line(std::string_view line);
    Fault parse_target(std::string_view target);
    Fault parse_field(std::string_view line);
    Fault check_fields();
    Fault begin_body(const struct BodyFields& fields);
    void read_counted(std::string_view& in);
    Fault read_chunks(std::string_view& in);
    Fault read_chunk_line(std::string_view& in);
    Fault read_chunk_end(std::string_view& in);
    Fault begin_chunk(std::string_view line);
    Fault read_trailer(std::string_view line);

    const Limits* limits_;
    std::optional<Request> request_;  // once its head is complete
    Stage stage_ = Stage::head;
    std::size_t scanned_ = 0;        // of the head, without finding its end
    std::size_t head_bytes_ = 0;     // once it is parsed
    std::uint64_t left_ = 0;         // of the body or chunk
    std::size_t trailer_bytes_ = 0;  // and of chunk extensions, all of which are dropped
    std::size_t fields_ = 0;
    bool begun_ = false;
    bool empty_line_ = false;  // one was accepted before the request
    bool http_1_0_ = false;
    bool was_http_1_0_ = false;
    bool keep_alive_ = true;
    bool keep_alive_next_ = true;
    bool expects_continue_ = false;
};

}  // namespace cmq::net
