#include "wire/signature.h"

#include <doctest/doctest.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <array>

#include "base/text.h"
#include "tests/unit/wire/examples.h"

namespace cmq::auth {

TEST_SUITE("unit/wire") {
    SCENARIO("the worked examples of the contract sign as it says") {
        for (const auto& example : examples()) {
            CAPTURE(example.what);
            const auto text =
                text_to_sign(example.method, example.host, example.path, example.parameters);
            CHECK(sign(example.secret_key, example.digest, text) == example.signature);
        }
    }

    SCENARIO("the order in which parameters come does not matter") {
        auto backwards = eleven_bodies();
        std::ranges::reverse(backwards);
        CHECK(text_to_sign("POST", "h", "/", backwards) ==
              text_to_sign("POST", "h", "/", eleven_bodies()));
    }

    SCENARIO("names are sorted as they came, and only then lose their underscores") {
        CHECK(query_to_sign({{"a_b", "1"}, {"a.c", "2"}, {"B", "3"}, {"aZ", "4"}}) ==
              "?B=3&a.c=2&aZ=4&a.b=1");
    }

    SCENARIO("empty values and stray blanks are signed as they came") {
        CHECK(query_to_sign({{"routingKey", ""}, {"offset ", "0"}}) == "?offset =0&routingKey=");
    }

    SCENARIO("a signature is no part of what is signed") {
        CHECK(query_to_sign({{"Signature", "x"}, {"a", "1"}, {"SignatureMethod", "m"}}) ==
              "?SignatureMethod=m&a=1");
    }

    SCENARIO("values that begin with '@' are left out on request") {
        CHECK(query_to_sign(at_home()).find("msgBody=@home") != std::string::npos);
        CHECK(query_to_sign(at_home(), AtValues::left_out).find("msgBody") == std::string::npos);
    }

    SCENARIO("HMAC agrees with the published test cases of RFC 2202 and RFC 4231") {
        const auto hex = [](const std::string& base64) {
            const auto bytes = base64_decode(base64);
            REQUIRE(bytes);
            return hex_encode(*bytes);
        };
        const std::string_view key = "Jefe";
        const std::string_view text = "what do ya want for nothing?";
        CHECK(hex(sign(key, Digest::sha1, text)) == "effcdf6ae5eb2fa2d27416d5f184df9c259a7c79");
        CHECK(hex(sign(key, Digest::sha256, text)) ==
              "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843");
        CHECK(hex(sign(std::string(131, '\xaa'), Digest::sha256,
                       "Test Using Larger Than Block-Size Key - Hash Key First")) ==
              "60e431591ee0b67f0d8a26aacbf5b77f8e0bc6213728c5140546040f0ee37f54");
        CHECK(hex(sign("", Digest::sha1, "")) == "fbdb1d1b18aa6c08324b7d64b71fb76370690e1d");
    }

    SCENARIO("HMAC agrees with that of OpenSSL for keys and texts of every length") {
        for (const auto digest : {Digest::sha1, Digest::sha256})
            for (std::string key; key.size() < 140; key += static_cast<char>(key.size() * 7)) {
                std::array<char, EVP_MAX_MD_SIZE> expected{};
                unsigned size = 0;
                HMAC(digest == Digest::sha1 ? EVP_sha1() : EVP_sha256(), key.data(),
                     static_cast<int>(key.size()),
                     reinterpret_cast<const unsigned char*>(key.data()), key.size(),
                     reinterpret_cast<unsigned char*>(expected.data()), &size);
                REQUIRE(std::string(HmacKey(key, digest).mac({key}).hex()) ==
                        hex_encode({expected.data(), size}));
            }
    }

    SCENARIO("one key signs many texts, whole or in pieces") {
        const HmacKey key(example_key, Digest::sha256);
        const auto whole = key.sign({"abc"});
        CHECK(key.sign({"a", "", "bc"}) == whole);
        CHECK(key.sign({"abd"}) != whole);
        CHECK(key.sign({"abc"}) == whole);
    }

    SCENARIO("a query is signed in pieces as it would be whole, however long its values are") {
        const HmacKey key(example_key, Digest::sha256);
        CHECK(key.sign({"GET"}, QueryToSign({})) == key.sign({"GET?"}));
        const std::array<std::size_t, 9> sizes{0, 1, 128, 129, 256, 257, 4'096, 4'097, 70'000};
        for (const auto first : sizes)
            for (const auto second : sizes) {
                const std::string one(first, '_'), other(second, 'y');
                const Parameters parameters{{"b", other}, {"Signature", one}, {"a_1", one}};
                const auto whole = std::string("?a.1=").append(one).append("&b=").append(other);
                const QueryToSign query(parameters);
                CHECK(query.size() == whole.size());
                CHECK(query_to_sign(parameters) == whole);
                CHECK(key.sign({"POST", "h/"}, query) == key.sign({"POSTh/", whole}));
            }
    }

    SCENARIO("a derived key is remembered for its own scope only") {
        const HmacKey key(example_key, Digest::sha256);
        const std::string long_part(65, 'x');
        const std::vector<std::pair<std::string_view, std::string_view>> scopes{
            {"ab", "c"}, {"ab", "c"}, {"a", "bc"}, {"a", long_part}, {"a", "bc"}, {"ab", "c"}};
        for (const auto& [first, second] : scopes) {
            const auto secret = HmacKey(key.mac({first}), Digest::sha256).mac({second});
            CHECK(key.derived({first, second})->sign({"text"}) ==
                  sign(secret, Digest::sha256, "text"));
        }
        const auto latest = key.derived({"ab", "c"});
        CHECK(key.derived({long_part}) != latest);
        CHECK(key.derived({"ab", "c"}) == latest);
        CHECK(key.derived({"ab"})->sign({"text"}) != latest->sign({"text"}));
    }

    SCENARIO("a key that takes the place of another does not get its derived key") {
        for (const auto* secret : {"old", "new"}) {
            const HmacKey key(secret, Digest::sha256);
            CHECK(key.derived({"day"})->sign({"text"}) ==
                  sign(key.mac({"day"}), Digest::sha256, "text"));
        }
    }
}

}  // namespace cmq::auth
