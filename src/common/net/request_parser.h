// net/request_parser.h: turns the bytes of a client into requests: HTTP (net/serve/http_parser.h),
// or packets of CMQ's TCP protocol. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <tl/expected.hpp>

#include "base/bytes.h"
#include "net/client_types.h"

namespace cmq::net {

struct ParseFault {
    int status = 400;  // 400, 413, 414, 415, 431, 505; of HTTP
    std::string what;
};

class RequestParser {
public:
    virtual ~RequestParser() = default;

    enum class Need {
        more,    // bytes: the next call must begin with what is left of `in`
        nothing  // the request is complete: take() returns it, and the next one may follow
    };
    /// Removes what it uses from the front of `in`. After a fault the parser must not be used.
    virtual tl::expected<Need, ParseFault> feed(std::string_view& in) = 0;
    virtual Request take() = 0;

    virtual std::size_t held_bytes() const = 0;  // of the unfinished request
    virtual bool begun() const = 0;              // the first byte of a request was received
    /// Whether a new parser would do the same with the next bytes.
    virtual bool is_blank() const { return !begun(); }

    // Only HTTP has these.
    virtual bool wants_continue() { return false; }   // true once: it holds back its body
    virtual bool keep_alive() const { return true; }  // of the request taken last
    virtual bool http_1_0() const { return false; }   // the same
};

/// 00 00 | u32 length of all, little-endian | one message, which becomes the body of a request.
class PacketParser final : public RequestParser {
public:
    static constexpr std::size_t head_bytes = 6;

    /// `is_known` tells whether the client is authenticated, and may send larger packets. It must
    /// outlive the parser.
    PacketParser(const Limits& limits, const bool& is_known)
        : limits_(limits), is_known_(is_known) {}

    tl::expected<Need, ParseFault> feed(std::string_view& in) override {
        if (left_ == 0) {
            if (!std::string_view("\0\0", 2).starts_with(in.substr(0, 2)))
                return tl::unexpected(ParseFault{400, "no packet begins like this"});
            begun_ = !in.empty();
            if (in.size() < head_bytes) return Need::more;
            const std::size_t bytes = Decoder(in.substr(2)).u32();
            const auto most = is_known_ ? limits_.body_bytes : limits_.stranger_body_bytes;
            if (bytes <= head_bytes || bytes - head_bytes > most)
                return tl::unexpected(ParseFault{413, "a packet of a length that none has"});
            left_ = bytes - head_bytes;
            in.remove_prefix(head_bytes);
        }
        const auto part = in.substr(0, left_);
        // A string that grew would be copied again. Untouched pages take no memory.
        if (!part.empty() && part.size() < left_) body_.reserve(body_.size() + left_);
        body_.append(part);
        in.remove_prefix(part.size());
        left_ -= part.size();
        return left_ == 0 ? Need::nothing : Need::more;
    }
    Request take() override {
        begun_ = false;
        return {.body = std::exchange(body_, {})};
    }
    std::size_t held_bytes() const override { return body_.size(); }
    bool begun() const override { return begun_; }

private:
    const Limits& limits_;
    const bool& is_known_;
    std::string body_;
    std::size_t left_ = 0;  // of the body, still to come
    bool begun_ = false;
};

}  // namespace cmq::net
