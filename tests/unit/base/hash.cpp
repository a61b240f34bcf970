#include "base/hash.h"

#include <doctest/doctest.h>

using namespace cmq;

TEST_SUITE("unit/base") {
    SCENARIO("CRC32C is Castagnoli's") {
        CHECK(crc32c("123456789") == 0xe3069283u);
        CHECK(crc32c("6789", crc32c("12345")) == 0xe3069283u);
        CHECK(crc32c("") == 0);
    }

    SCENARIO("the CRC32C of a long text is that of its bytes, one after the other") {
        std::string text;
        for (std::uint64_t word = 0; text.size() < 40'000; ++word)
            text += std::to_string(xxh3("seed", word));
        const auto bytes = std::string_view(text).substr(3);  // not aligned
        std::uint32_t crc = 17;
        for (std::size_t size = 1; size <= bytes.size(); ++size) {
            crc = crc32c(bytes.substr(size - 1, 1), crc);
            if ((size + 9) % 4096 <= 18) CHECK(crc32c(bytes.substr(0, size), 17) == crc);
        }
    }

    SCENARIO("a checksum says which bit was flipped") {
        const std::string original = "what was written, and nothing else";
        const auto crc = crc32c(original, 17);
        for (std::size_t bit = 0; bit < original.size() * 8; ++bit) {
            auto damaged = original;
            damaged[bit / 8] = static_cast<char>(damaged[bit / 8] ^ (1 << (bit % 8)));
            CHECK(corrected(damaged, crc32c(damaged, 17) ^ crc) == original);
        }
        CHECK(corrected(original, 0) == original);
        CHECK(corrected(original, 1u << 9) == original);  // in the checksum itself
    }

    SCENARIO("two flipped bits are not corrected") {
        const std::string original = "what was written, and nothing else";
        for (std::size_t byte = 1; byte < original.size(); ++byte) {
            auto damaged = original;
            damaged[0] = static_cast<char>(damaged[0] ^ 4);
            damaged[byte] = static_cast<char>(damaged[byte] ^ 1);
            CHECK_FALSE(corrected(damaged, crc32c(damaged) ^ crc32c(original)));
        }
    }
}
