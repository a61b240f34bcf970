// wire/json_input.h: input streams from which RapidJSON copies strings in bulk.
//
// RapidJSON copies strings byte by byte. Its own fast version (RAPIDJSON_SSE2) is only for x86, and
// reads beyond the end of the text.
#pragma once

#include <rapidjson/memorystream.h>
#include <rapidjson/reader.h>

#include <cstring>
#include <span>
#include <string_view>

#include "base/byte_search.h"

namespace cmq::protocol {

/// A RapidJSON stream over `text` that skips a byte order mark, as Document::Parse does. With
/// kParseValidateEncodingFlag it reads byte by byte, so check the encoding with is_utf8 instead.
struct JsonInput : rapidjson::MemoryStream {
    explicit JsonInput(std::string_view text) : MemoryStream(text.data(), text.size()) {
        for (const char mark : {'\xef', '\xbb', '\xbf'})
            if (Peek() == mark) Take();
    }
};

/// A RapidJSON input stream for in-place parsing, which overwrites the input. A NUL must follow it.
struct InPlaceJsonInput : rapidjson::InsituStringStream {
    explicit InPlaceJsonInput(std::span<char> text)
        : rapidjson::InsituStringStream(text.data()), end(text.data() + text.size()) {}
    const char* end;
};

}  // namespace cmq::protocol

namespace rapidjson {

/// Makes RapidJSON treat InPlaceJsonInput like its base class. Otherwise kParseNumbersAsStringsFlag
/// yields the text that follows a number instead of the number.
template <>
struct StreamTraits<cmq::protocol::InPlaceJsonInput> : StreamTraits<InsituStringStream> {};

template <>
template <>
inline void Reader::ScanCopyUnescapedString(cmq::protocol::InPlaceJsonInput& from,
                                            cmq::protocol::InPlaceJsonInput& to) {
    const auto count = cmq::plain_json_bytes({from.src_, from.end});
    char* const place = to.Push(count);
    if (place != from.src_) std::memmove(place, from.src_, count);
    from.src_ += count;
}

template <>
template <>
inline void Reader::ScanCopyUnescapedString(cmq::protocol::JsonInput& from, StackStream<char>& to) {
    const auto count = cmq::plain_json_bytes({from.src_, from.end_});
    if (count > 0) std::memcpy(to.Push(static_cast<SizeType>(count)), from.src_, count);
    from.src_ += count;
}

}  // namespace rapidjson
