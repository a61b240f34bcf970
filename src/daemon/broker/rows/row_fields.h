// broker/rows/row_fields.h: encodes and decodes a row: its version in one byte, then its fields.
#pragma once

#include <string>
#include <string_view>

#include "api/format_version.h"
#include "base/fields.h"

namespace cmq::broker {

std::string encode_row(FormatVersion version, const auto& record) {
    std::string bytes;
    FieldWriter{Encoder(bytes).u8(byte_of(version)), version}(record);
    return bytes;
}

/// Reads into a `record` that has its defaults. Returns false if the row is malformed, or if its
/// version is later than `latest`.
[[nodiscard]] bool decode_row(std::string_view bytes, FormatVersion latest, auto& record) {
    Decoder in(bytes);
    const auto version = in.u8();
    FieldReader{in, FormatVersion{version}}(record);
    return can_read_row(version, latest) && in.done();
}

}  // namespace cmq::broker
