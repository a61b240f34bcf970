#include "base/text.h"

#include <doctest/doctest.h>

using namespace cmq;

TEST_SUITE("unit/base") {
    SCENARIO("UTF-8 is what RFC 3629 says") {
        for (const auto* good : {"", "plain", "caf\xc3\xa9", "中文", "\xf0\x9f\x98\x80",
                                 "\xef\xbf\xbf", "\xf4\x8f\xbf\xbf"})
            CHECK_MESSAGE(is_utf8(good), good);
        for (const auto* bad : {"\x80", "\xc0\xaf", "\xc3", "\xe0\x80\x80", "\xed\xa0\x80",
                                "\xf4\x90\x80\x80", "\xf8\x88\x80\x80\x80", "a\xff"})
            CHECK_FALSE(is_utf8(bad));
    }

    SCENARIO("one byte that is not ASCII is noticed, wherever it stands") {
        for (std::size_t size = 1; size < 40; ++size) {
            std::string text(size, '\x7f');
            CHECK(is_utf8(text));
            for (auto& c : text) {
                c = '\x80';
                CHECK_FALSE(is_utf8(text));
                c = '\x7f';
            }
        }
    }

    SCENARIO("what is not UTF-8 can be shown all the same") {
        CHECK(to_utf8_lossy("a\xffz") == "a\xef\xbf\xbdz");
        CHECK(to_utf8_lossy("中") == "中");
    }

    SCENARIO("base64 goes both ways, and refuses what is not") {
        const std::pair<const char*, const char*> pairs[] = {
            {"", ""}, {"f", "Zg=="}, {"fo", "Zm8="}, {"foo", "Zm9v"}, {"\xff\xfe", "//4="}};
        for (const auto& [bytes, text] : pairs) {
            CHECK(base64_encode(bytes) == text);
            REQUIRE(base64_decode(text));
            CHECK(*base64_decode(text) == bytes);
        }
        for (const auto* bad : {"Z", "Zg=", "Zg", "Zh==", "Z g=", "Zm9v\n", "====", "Zg..",
                                "Zg= =", " Zm9v   ", "Zg==Zg==", "__4="})
            CHECK_FALSE(base64_decode(bad));
    }

    SCENARIO("base64url is base64 without what a URL or a shell reads otherwise") {
        const std::pair<const char*, const char*> pairs[] = {
            {"", ""}, {"f", "Zg"}, {"fo", "Zm8"}, {"foo", "Zm9v"}, {"\xff\xfe\xfb\xff", "__77_w"}};
        for (const auto& [bytes, text] : pairs) {
            CHECK(base64url_encode(bytes) == text);
            REQUIRE(base64url_decode(text));
            CHECK(*base64url_decode(text) == bytes);
        }
        for (const auto* bad : {"Z", "Zg==", "Zh", "//4", "++8", "Z g", "Zm9vZ", "Zg..", "Zg\n"})
            CHECK_FALSE(base64url_decode(bad));
    }

    SCENARIO("hex goes both ways, and refuses what is not") {
        CHECK(hex_encode("\x01\xab") == "01ab");
        REQUIRE(hex_decode("01ab"));
        CHECK(*hex_decode("01ab") == "\x01\xab");
        CHECK(hex_decode("")->empty());
        for (const auto* bad : {"0", "0g", "AB", " 1"}) CHECK_FALSE(hex_decode(bad));
    }

    SCENARIO("a hexadecimal number is one to eight digits, and nothing else") {
        CHECK(parse_hex("0") == 0);
        CHECK(parse_hex("fffFFFfe") == 0xfffffffe);
        for (const auto* bad : {"", "000000001", "0x1", "+1", "-1", " 1", "1 ", "g"})
            CHECK_FALSE_MESSAGE(parse_hex(bad), bad);
    }

    SCENARIO("times are RFC 3339") {
        const auto stamp = stamp_of(1'795'000'000'123);
        CHECK(to_rfc3339(stamp) == "2026-11-18T11:06:40.123Z");
        REQUIRE(parse_rfc3339("2026-11-18T11:06:40.123Z"));
        CHECK(*parse_rfc3339("2026-11-18T11:06:40.123Z") == stamp);
        CHECK(*parse_rfc3339("2026-11-18T19:06:40.123456+08:00") == stamp);
        CHECK(*parse_rfc3339("1970-01-01T00:00:00Z") == stamp_of(0));
        for (const auto* bad :
             {"", "2026-11-18", "2026-13-18T11:06:40Z", "2026-02-30T11:06:40Z",
              "2026-11-18T24:06:40Z", "2026-11-18T11:06:40", "2026-11-18T11:06:40."})
            CHECK_FALSE(parse_rfc3339(bad));
    }

    SCENARIO("a time has the same width in every year, and is rounded down") {
        for (const auto* text :
             {"0001-01-01T00:00:00.000Z", "1969-12-31T23:59:59.999Z", "9999-12-31T23:59:59.999Z"})
            CHECK(to_rfc3339(parse_rfc3339(text).value()) == text);
        CHECK(parse_rfc3339("1969-12-31T23:59:59.9999Z").value() == stamp_of(-1));
    }

    SCENARIO("a time may be written as other programs and people do") {
        for (const auto* text :
             {"2026-11-18t11:07:00z", "2026-11-18 11:07Z", "2026-11-18T11:06:60Z",
              "2026-11-18T11:07:00,0Z", "2026-11-18 12:07:00+01", "2026-11-18 12:07:00 +0100",
              "2026-11-18T09:37-01:30"})
            CHECK_MESSAGE(parse_rfc3339(text).value() == stamp_of(1'795'000'020'000), text);
    }

    SCENARIO("a time has no blanks around it, no words, and only fields of full width") {
        for (const auto* bad :
             {"infinite-future", "infinite-past", " 2026-11-18T11:06:40Z", "2026-11-18T11:06:40Z ",
              "2026-11-18T11:06:40Z\n", "2026-11-18T11:06:40 Z", "2026-1-18T11:06:40Z",
              "2026-11-18T1:06:40Z", "12026-11-18T11:06:40Z", "-2026-11-18T11:06:40Z",
              "2026-11-18T11:06:61Z", "2026-11-18T11:60:40Z", "2026-11-18T11:06:40.Z",
              "2026-11-18T11:06.5Z", "2026-11-18T11:06:40+24:00", "2026-11-18T11:06:40+01:60",
              "2026-11-18T11:06:40+01:", "2026-11-18T11:06:40+01:00:00"})
            CHECK_FALSE_MESSAGE(parse_rfc3339(bad), bad);
    }

    SCENARIO("times in HTTP headers are read as they are written, and no others") {
        const auto stamp = stamp_of(1'795'000'000'123);
        CHECK(to_http_date(stamp) == "Wed, 18 Nov 2026 11:06:40 GMT");
        CHECK(parse_http_date("Wed, 18 Nov 2026 11:06:40 GMT") == stamp_of(1'795'000'000'000));
        for (const auto* bad :
             {"", "Thu, 18 Nov 2026 11:06:40 GMT", "Wed, 18 Nov 2026 24:06:40 GMT",
              "Wed, 31 Feb 2026 11:06:40 GMT", "Wed, 18 Now 2026 11:06:40 GMT",
              "Wednesday, 18-Nov-26 11:06:40", "infinite-future", "Wed, 18 Nov 2026 11:06:60 GMT",
              "wed, 18 nov 2026 11:06:40 GMT", "Wed, 18 Nov 2026 11:06:40 GMT ",
              "Sun,  1 Nov 2026 11:06:40 GMT", "Sat, 01 Jan 10000 00:00:00 GMT"})
            CHECK_FALSE(parse_http_date(bad));
    }

    SCENARIO("a trace context is what the W3C says") {
        const std::string good = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
        CHECK(is_trace_parent(good));
        CHECK_FALSE(is_trace_parent(""));
        CHECK_FALSE(is_trace_parent(good + '0'));
        CHECK_FALSE(is_trace_parent("ff" + good.substr(2)));
        CHECK_FALSE(is_trace_parent("00-" + std::string(32, '0') + good.substr(35)));
        CHECK_FALSE(is_trace_parent(good.substr(0, 36) + std::string(16, '0') + "-01"));
        for (std::size_t at = 0; at < good.size(); ++at) {
            auto bad = good;
            bad[at] = 'G';
            CHECK_FALSE(is_trace_parent(bad));
        }
    }

    SCENARIO("a number is digits and nothing else") {
        CHECK(parse_digits("18446744073709551615") == UINT64_MAX);
        CHECK(parse_digits("007") == 7);
        for (const auto* bad : {"", "-1", "+1", " 1", "1 ", "0x1", "18446744073709551616"})
            CHECK_FALSE(parse_digits(bad));
    }
}
