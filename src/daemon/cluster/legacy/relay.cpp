#include "cluster/legacy/relay.h"

#include <algorithm>

#include "base/bytes.h"

namespace cmq::cluster {
namespace {

constexpr std::uint8_t relay_version = 1;
constexpr std::uint8_t version_with_past = 3;  // of a request
constexpr broker::FormatVersion format_with_past{2};
constexpr std::uint8_t secure_flag = 1;       // of a request
constexpr std::uint8_t may_be_done_flag = 2;  // of a request, with its past
constexpr std::uint64_t waited_max = 3'600'000;
constexpr std::uint8_t leads_not_flag = 1;  // of an answer
constexpr std::uint8_t close_flag = 2;      // of an answer
constexpr std::uint64_t header_fields_max = 1'000;

}  // namespace

std::string encode(const net::Request& request, const Past& past, broker::FormatVersion in_force) {
    const bool tells_past = in_force >= format_with_past;
    const auto flags = (request.secure ? secure_flag : 0) |
                       (tells_past && past.may_be_done ? may_be_done_flag : 0);
    std::string bytes;
    bytes.reserve(request.body.size() + request.query.size() + 512);
    Encoder out(bytes);
    out.u8(tells_past ? version_with_past : relay_version).u8(static_cast<std::uint8_t>(flags));
    out.text(request.remote);
    out.text(request.method).text(request.path).text(request.query);
    out.varint(request.headers.size());
    for (const auto& [name, value] : request.headers) out.text(name).text(value);
    out.text(request.body);
    if (tells_past) out.varint(static_cast<std::uint64_t>(past.waited.count()));
    return bytes;
}

Result<RelayedRequest> decode_request(std::string_view bytes) {
    Decoder in(bytes);
    const auto found = in.u8();
    const auto flags = in.u8();
    RelayedRequest relayed;
    auto& request = relayed.request;
    request.secure = (flags & secure_flag) != 0;
    request.remote = in.text();
    request.method = in.text();
    request.path = in.text();
    request.query = in.text();
    const auto fields = in.varint();
    for (std::uint64_t at = 0; at < fields && fields <= header_fields_max && in.ok(); ++at) {
        const auto name = in.text();
        request.headers.add(name, in.text());
    }
    request.body = in.text();
    if (found == version_with_past) {
        relayed.past.may_be_done = (flags & may_be_done_flag) != 0;
        relayed.past.waited = std::chrono::milliseconds(std::min(in.varint(), waited_max));
    }
    const bool known = found == relay_version || found == version_with_past;
    if (!known || !in.done()) return fail(Code::corrupt, "not a relayed request");
    return relayed;
}

std::string encode(const Relayed& relayed) {
    std::string bytes;
    bytes.reserve(relayed.response.body.size() + 64);
    const auto flags =
        (relayed.leads_not ? leads_not_flag : 0) | (relayed.response.close ? close_flag : 0);
    Encoder(bytes)
        .u8(relay_version)
        .u8(static_cast<std::uint8_t>(flags))
        .varint(static_cast<std::uint64_t>(relayed.response.status))
        .text(relayed.response.content_type)
        .text(relayed.response.body)
        .text(relayed.given);
    return bytes;
}

Result<Relayed> decode_relayed(std::string_view bytes) {
    Decoder in(bytes);
    const auto found = in.u8();
    const auto flags = in.u8();
    Relayed relayed;
    relayed.leads_not = (flags & leads_not_flag) != 0;
    relayed.response.close = (flags & close_flag) != 0;
    relayed.response.status = static_cast<int>(in.varint() % 1'000);
    (void)in.text();  // the content type: every release answers a relayed request with JSON
    relayed.response.body = in.text();
    relayed.given = in.text();
    if (found != relay_version || !in.done()) return fail(Code::corrupt, "not a relayed answer");
    return relayed;
}

}  // namespace cmq::cluster
