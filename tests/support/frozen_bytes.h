// support/frozen_bytes.h: checks decoders and encoders against a file of frozen records.
//
// Each line of the file has the form
//
//     name  fields  damaged  bytes
//
// `bytes` is a record in hexadecimal. It must decode, and encode to the same bytes again. `fields`
// is a digest of the decoded fields, and `damaged` a digest of what changed copies decode to.
// Releases have stored or sent such bytes, so they never change. The digests change only when the
// record gains a field, and the test prints the new line.
#pragma once

#include <doctest/doctest.h>

#include <functional>
#include <map>
#include <optional>
#include <sstream>
#include <string>

#include "base/hash.h"
#include "base/text.h"
#include "tests/support/temporary.h"

namespace cmq::support {

struct Decoded {
    std::string fields;  // printed
    std::string bytes;   // encoded again
};
/// Returns nothing if the decoder rejects the bytes.
using RoundTrip = std::function<std::optional<Decoded>(const std::string& bytes)>;

inline std::uint64_t digest_of_damage(const RoundTrip& round_trip, const std::string& bytes) {
    constexpr int versions = 20;  // The first two bytes may be a version or a kind.
    std::uint64_t digest = 0;
    const auto add = [&](const std::string& changed) {
        const auto decoded = round_trip(changed);
        digest = xxh3(decoded ? decoded->bytes : "rejected", digest);
    };
    for (std::size_t at = 0; at < bytes.size(); ++at) {
        const auto replace = [&](int byte) {
            add(std::string(bytes).replace(at, 1, 1, static_cast<char>(byte)));
        };
        add(bytes.substr(0, at));
        for (int byte = 0; byte <= (at < 2 ? versions : 3); ++byte) replace(byte);
        replace(bytes[at] ^ 0x40);
        replace(bytes[at] ^ 0x80);
    }
    for (const auto& tail : {std::string(1, '\0'), std::string(2, '\0'), std::string("\1x")})
        add(bytes + tail);
    return digest;
}

inline void check_frozen(const std::string& path, const std::map<std::string, RoundTrip>& records) {
    auto unused = records;
    std::istringstream file(read_file(path));
    for (std::string line; std::getline(file, line);) {
        CAPTURE(line);
        const auto name = line.substr(0, line.find(' '));
        const auto bytes = hex_decode(line.substr(line.rfind(' ') + 1));
        REQUIRE(bytes);
        const auto decoded = records.at(name)(*bytes);
        REQUIRE(decoded);
        std::ostringstream found;
        found << name << ' ' << std::hex << (xxh3(decoded->fields) >> 32) << ' '
              << (digest_of_damage(records.at(name), *bytes) >> 32) << ' '
              << hex_encode(decoded->bytes);
        CHECK(found.str() == line);
        unused.erase(name);
    }
    for (const auto& [name, round_trip] : unused) FAIL_CHECK("not frozen: " << name);
}

}  // namespace cmq::support
