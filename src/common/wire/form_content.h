// wire/form_content.h: the bodies and attributes of messages in a form. Pure.
//
// The values of a form are UTF-8. Other bodies travel as Base64, marked by the attribute
// cmq.encoding=base64, which applies to all bodies of the request. The broker stores the decoded
// bytes and removes one mark. Text that has this attribute itself is sent with literalBody=true.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <utility>

#include "wire/form.h"
#include "wire/signature.h"

namespace cmq::protocol {

using AttributeView = std::pair<std::string_view, std::string_view>;  // name and value
inline constexpr AttributeView base64_mark{"cmq.encoding", "base64"};

/// How an API request names its message body parameters: `msgBody`, or `msgBody.N` in a batch.
enum class BodyNames : std::uint8_t { single, numbered };

/// Adds message bodies, which may be binary, and attributes to a send or publish request's form.
void add_content(auth::Parameters& form, BodyNames names, std::span<const std::string_view> bodies,
                 std::span<const AttributeView> attributes);

/// Returns whether a request has the message attribute cmq.encoding=base64.
bool has_base64_mark(const Fields& fields);

/// Decodes, in place, the message bodies of a request with the attribute cmq.encoding=base64. Check
/// the signature first. Accepts both alphabets of RFC 4648, with padding. If a body is not Base64,
/// the attribute is treated as the sender's own data, and the form gets literalBody=true.
/// errors  10360: a body is not Base64, and the form has literalBody=false.
Decoded<void> decode_marked_bodies(auth::Parameters& form);

}  // namespace cmq::protocol
