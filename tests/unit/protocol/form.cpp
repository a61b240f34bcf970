#include "wire/form.h"

#include <doctest/doctest.h>

#include "base/text.h"
#include "protocol/http_actions.h"

namespace cmq::protocol {
namespace {

std::string decoded(std::string_view text) { return form_decode(text).value_or("<error>"); }

auth::Parameters parsed(std::string_view text) {
    auto parameters = parse_form(text);
    REQUIRE(parameters);
    return *std::move(parameters);
}

std::string decoded_byte_by_byte(std::string_view text) {
    std::string bytes;
    for (std::size_t at = 0; at < text.size(); ++at) {
        if (text[at] != '%') {
            bytes += text[at] == '+' ? ' ' : text[at];
            continue;
        }
        const auto byte = parse_hex(text.substr(at + 1, 2));
        if (!byte || at + 2 >= text.size()) return "<error>";
        bytes += static_cast<char>(*byte);
        at += 2;
    }
    return bytes;
}

}  // namespace

TEST_SUITE("unit/protocol") {
    SCENARIO("a long value is cut before an escape that does not fit") {
        for (const auto& [most, value] : {std::pair{4, "xx"}, {5, "xx\xC3"}, {7, "xx\xC3"}})
            CHECK(parse_form("a=xx%C3%A4", static_cast<std::size_t>(most))->front().second ==
                  value);
    }

    SCENARIO("any bytes survive the form, there and back") {
        std::string bytes;
        for (int c = 0; c < 256; ++c) bytes += static_cast<char>(c);
        const auto encoded = form_encode(bytes);
        CHECK(encoded.find_first_of("+& =?#") == std::string::npos);
        CHECK(decoded(encoded) == bytes);
        const auth::Parameters parameters{{"a&b", "c=d"}, {"", "x"}, {"empty", ""}, {bytes, bytes}};
        CHECK(parsed(to_form(parameters)) == parameters);
    }

    SCENARIO("only letters, digits and -._~ stay as they are") {
        CHECK(form_encode("aZ09-._~") == "aZ09-._~");
        CHECK(form_encode(" +/中") == "%20%2B%2F%E4%B8%AD");
    }

    SCENARIO("a whole form escapes only the four bytes of its syntax") {
        CHECK(to_form({{"a", R"({"中": "/%&+="})"}}) == R"(a={"中": "/%25%26%2B%3D"})");
    }

    SCENARIO("'+' is a blank, and escapes are of either case") {
        CHECK(decoded("a+b%20c%2B%2b") == "a b c++");
        CHECK(decoded("") == "");
        CHECK(decoded("%41%") == "<error>");
        CHECK(decoded("%4") == "<error>");
        CHECK(decoded("%4x") == "<error>");
        CHECK(decoded("%x4") == "<error>");
        CHECK(decoded("%%41") == "<error>");
    }

    SCENARIO("parameters keep raw names, decoded values and their order") {
        CHECK(parsed("b=2&a+=1&c&d=&e=x=y&&f=%26") ==
              auth::Parameters{
                  {"b", "2"}, {"a ", "1"}, {"c", ""}, {"d", ""}, {"e", "x=y"}, {"f", "&"}});
        CHECK(parsed("").empty());
        CHECK(parsed("&").empty());
    }

    SCENARIO("what cannot be parsed is named") {
        const auto bad = parse_form("fine=1&msgBody=%zz");
        REQUIRE_FALSE(bad);
        CHECK(bad.error().code == 4000);
        CHECK(bad.error().message() ==
              "(10420)cannot parse msgBody, or request size is more than 1MB");
    }

    SCENARIO("fields are found by their trimmed names, and empty ones are not given") {
        const auto parameters = parsed("limit+=20&offset=&%09x=1&y+z=2");
        const Fields fields(parameters);
        CHECK(fields.find("limit") == "20");
        CHECK_FALSE(fields.find("offset"));
        CHECK(fields.names("offset"));
        CHECK_FALSE(fields.names("Limit"));
        CHECK(fields.find("x") == "1");
        CHECK(fields.find("y z") == "2");
        CHECK(fields.required("offset").error().message() ==
              "(10390)lacked of required parameter offset");
    }

    SCENARIO("numbers are decimal digits") {
        const auto module_of = [](const std::string& value) {
            const auth::Parameters parameters{{"n", value}};
            const auto number = Fields(parameters).number("n");
            return number ? 0 : number.error().module;
        };
        for (const auto* good : {"0", "00", "007", "9223372036854775807"})
            CHECK(module_of(good) == 0);
        for (const auto* far : {"-1", "-0", "9223372036854775808", "99999999999999999999999"})
            CHECK(module_of(far) == 10350);
        for (const auto* odd : {"a", "1a", "+1", " 1", "1 ", "-", "1.0", "0x1", "-a", "1-"})
            CHECK(module_of(odd) == 10360);
    }

    SCENARIO("lists are in numeric order, whatever the order on the wire") {
        const auto parameters =
            parsed("m.10=j&m.2=b&m.1=a&m.9=i&m.3=c&m.4=d&m.5=e&m.6=f&m.7=g&m.8=h");
        const auto values = Fields(parameters).list("m");
        REQUIRE(values);
        std::string joined;
        for (const auto value : *values) joined += value;
        CHECK(joined == "abcdefghij");
        CHECK(Fields(parameters).list("n")->empty());
    }

    SCENARIO("an escape is decoded wherever it is, also behind another") {
        for (const auto* start : {"", "%41"})
            for (const auto* special : {"+", "%2b", "%C3%a4+", "%", "%4", "%z1"})
                for (std::size_t before = 0; before < 100; ++before)
                    for (const std::size_t after : {0U, 1U, 2U, 15U, 16U, 17U, 90U}) {
                        const auto text = std::string(start)
                                              .append(before, 'x')
                                              .append(special)
                                              .append(after, 'a');
                        REQUIRE(decoded(text) == decoded_byte_by_byte(text));
                    }
    }

    SCENARIO("an escape is decoded at any distance from the one before") {
        for (std::size_t between = 0; between < 150; ++between)
            for (const auto* last : {"%42", "%4", "%", "+"}) {
                const auto text = std::string("%41").append(between, 'x').append(last);
                REQUIRE(decoded(text) == decoded_byte_by_byte(text));
                REQUIRE(decoded(form_encode(text)) == text);
            }
    }

    SCENARIO("each byte is encoded in a long text as it is alone") {
        for (int byte = 0; byte < 256; ++byte) {
            const std::string alone(1, static_cast<char>(byte));
            const auto encoded = form_encode(alone);
            const auto small = lower(alone);
            const bool is_unreserved =
                small.find_first_of("abcdefghijklmnopqrstuvwxyz0123456789-._~") == 0;
            REQUIRE(lower(encoded) == (is_unreserved ? small : '%' + hex_encode(alone)));
            for (const std::size_t before : {0U, 7U, 8U, 15U, 16U, 79U, 80U}) {
                const std::string head(before, 'x'), tail(70, 'Z');
                REQUIRE(form_encode(std::string(head).append(alone).append(tail)) ==
                        std::string(head).append(encoded).append(tail));
            }
        }
    }

    SCENARIO("a large form is decoded whole only if it names a known key") {
        auth::Credentials credentials;
        credentials.add({"AKID+1", "secret"});
        const std::string body(20'000, 'x');
        const auto read_body = [&](std::string_view rest) {
            const auto form =
                std::string("Action=SendMessage&Timestamp=1&Nonce=1&Signature=s&msgBody=")
                    .append(body)
                    .append(rest);
            const auto request = parse({"POST", "/", "", "h", form, nullptr, true, &credentials});
            if (!request) return request.error().error.text;
            return std::string(Fields(*request->parameters).find("msgBody").value_or(""));
        };
        CHECK(read_body("&SecretId=AKID%2B1") == body);
        CHECK(read_body("&Secret%49d+=AKID%2B1") == body);
        CHECK(read_body("&SecretId=AKID2") == body.substr(0, 1'024));
        CHECK(read_body("&xSecretId=AKID%2B1&SecretId=AKID2") == body.substr(0, 1'024));
        CHECK(read_body("%&SecretId=AKID%2B1").starts_with("cannot parse msgBody"));
    }
}

}  // namespace cmq::protocol
