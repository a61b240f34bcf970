#include "base/byte_search.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "base/text.h"

namespace cmq {

TEST_SUITE("unit/base") {
    SCENARIO("the first matching byte is found at every length, position and alignment") {
        const auto is_mark = [](auto byte) { return byte == '%'; };
        std::size_t wrong = 0;
        for (std::size_t offset = 0; offset < 16; ++offset)
            for (std::size_t length = 0; length <= 180; ++length) {
                // The text ends with its allocation, so a sanitizer sees any read beyond it.
                std::vector<char> bytes(offset + length, '%');
                std::fill(bytes.begin() + static_cast<std::ptrdiff_t>(offset), bytes.end(), 'a');
                const std::string_view text(bytes.data() + offset, length);
                if (bytes_before(text, is_mark) != length) ++wrong;
                for (std::size_t at = length; at-- > 0;) {
                    bytes[offset + at] = '%';
                    if (bytes_before(text, is_mark) != at) ++wrong;
                    if (offset % 2 == 0) bytes[offset + at] = 'a';  // else more matches follow
                }
            }
        CHECK(wrong == 0);
    }

    SCENARIO("every byte value is judged in a vector as it is alone") {
        for (int byte = 0; byte < 256; ++byte)
            for (const std::size_t at : {0U, 15U, 16U, 50U, 79U, 90U, 99U}) {
                std::string text(100, 'a');
                text[at] = static_cast<char>(byte);
                const bool needs_escape = byte < 0x20 || byte == '"' || byte == '\\';
                REQUIRE(plain_json_bytes(text) == (needs_escape ? at : text.size()));
                REQUIRE(is_utf8(text) == (byte < 0x80));
                REQUIRE(is_utf8("\xc3\xa4" + text) == (byte < 0x80));
            }
    }
}

}  // namespace cmq
