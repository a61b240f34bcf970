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

/// How an action names its bodies: `msgBody`, or `msgBody.N`.
enum class BodyNames : std::uint8_t { single, numbered };

/// Adds bodies of any bytes, and their attributes, to the form of a send or publish.
void add_content(auth::Parameters& form, BodyNames names, std::span<const std::string_view> bodies,
                 std::span<const AttributeView> attributes);

/// Returns whether the attributes of a request include base64_mark.
bool has_base64_mark(const Fields& fields);

/// Decodes the Base64 bodies of a request with base64_mark; verify the signature first. Accepts
/// both alphabets of RFC 4648, with padding. If a body is not Base64, the mark is taken for the
/// sender's own attribute, and the form gets literalBody=true.
/// errors  10360: a body is not Base64, and the form has literalBody=false.
Decoded<void> decode_marked_bodies(auth::Parameters& form);

}  // namespace cmq::protocol
