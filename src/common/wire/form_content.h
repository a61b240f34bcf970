// wire/form_content.h: encodes message bodies and attributes as HTTP form parameters.
//
// Form values must be UTF-8. If a request has a body that is not UTF-8, all its bodies are sent in
// Base64, marked by the message attribute cmq.encoding=base64. The broker decodes the bodies and
// removes one copy of the mark. To send text that already has this attribute, a client adds
// literalBody=true, which prevents decoding.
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

bool has_base64_mark(const Fields& fields);

/// Decodes, in place, the message bodies of a request with the attribute cmq.encoding=base64. Check
/// the signature first. Accepts both alphabets of RFC 4648, with padding. If a body is not Base64,
/// no body is decoded, and the parameter literalBody=true is added to say so. That case is an error
/// instead if the client demanded decoding with literalBody=false.
Decoded<void> decode_marked_bodies(auth::Parameters& form);

}  // namespace cmq::protocol
