// Each line of 676c683c-answers.txt has an answer as that release sent it to another node, and the
// digests of all its encodings there. write_answers.sh makes the file.

#include "tests/releases/answer_bytes.h"

#include <doctest/doctest.h>

#include <fstream>
#include <set>

namespace cmq::releases {
namespace {

/// An answer may gain keys. These are the ones that 676c683c lacks, with the values that they have
/// here.
std::string without_added_keys(std::string json) {
    for (const std::string_view added :
         {R"(,"maxBurst":0)", R"(,"attention":false)", R"(,"deduplicated":true)"})
        for (auto at = json.find(added); at != std::string::npos; at = json.find(added, at))
            json.erase(at, added.size());
    constexpr std::string_view checksum = R"(,"bodyChecksum":")";
    for (auto at = json.find(checksum); at != std::string::npos; at = json.find(checksum, at))
        json.erase(at, json.find('"', at + checksum.size()) + 1 - at);
    return json;
}

}  // namespace

TEST_SUITE("releases") {
    TEST_CASE("every kind of answer has the bytes of 676c683c, between nodes and in JSON") {
        std::ifstream file("tests/releases/676c683c-answers.txt");
        std::set<std::size_t> kinds;
        for (std::string sent; file >> sent;) {
            CAPTURE(sent);
            const auto answer = cluster::decode_answer(base64_decode(sent).value());
            REQUIRE(answer);
            if (answer->outcome) kinds.insert(answer->outcome->index());
            for (const auto& encoding : encodings_of(*answer)) {
                std::string released;
                file >> released;
                CHECK_MESSAGE(short_digest(without_added_keys(encoding.second)) == released,
                              encoding.first << ": " << encoding.second);
            }
            for (auto version = cluster::first_answers; version < released_answers;
                 ++version.value) {
                const auto bytes = cluster::encode(*answer, version);
                CHECK(cluster::encode(cluster::decode_answer(bytes).value(), version) == bytes);
            }
        }
        CHECK(kinds.size() == actions_of_kind.size());
    }
}

}  // namespace cmq::releases
