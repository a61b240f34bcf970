#include <doctest/doctest.h>

#include "api/attributes.h"
#include "base/text.h"

using namespace cmq;
using namespace cmq::broker;

namespace {

struct Oven {
    std::int64_t racks = 0;
    std::int64_t degrees = 180;
    std::string label, code;
    bool has_fan = false;
    friend bool operator==(const Oven&, const Oven&) = default;
};
struct OvenChanges {
    std::optional<std::int64_t> racks{}, degrees{};
    std::optional<std::string_view> label{}, code{};
    std::optional<bool> has_fan{};
    friend bool operator==(const OvenChanges&, const OvenChanges&) = default;
};

constexpr FormatVersion twelve{12}, thirteen{13};
using OvenNumber = NumberRow<Oven, OvenChanges>;
using OvenText = TextRow<Oven, OvenChanges>;
using OvenBoolean = BooleanRow<Oven, OvenChanges>;
constexpr std::array oven_numbers{
    OvenNumber{"racks", "", "", "", Unit::count, Range{0, 5, 0}, &OvenChanges::racks, &Oven::racks,
               topic_format, 0},
    OvenNumber{"degrees", "", "", "", Unit::count, Range{0, 300, 180}, &OvenChanges::degrees,
               &Oven::degrees, twelve, 200},
};
constexpr std::array oven_texts{
    OvenText{"label", "", "", "", 4, Secrecy::open, &OvenChanges::label, &Oven::label, twelve, 2},
    OvenText{"code", "", "", "", 4, Secrecy::secret, &OvenChanges::code, &Oven::code, thirteen, 3},
};
constexpr std::array oven_booleans{
    OvenBoolean{"fan", "", "", "", &OvenChanges::has_fan, &Oven::has_fan, twelve, 1},
};
constexpr AttributeTable<Oven, OvenChanges> ovens{oldest_format, oven_numbers, oven_texts,
                                                  oven_booleans};

static_assert(field_count<Oven>() == ovens.size() && field_count<OvenChanges>() == ovens.size());
static_assert(ovens.newest() == thirteen);
static_assert(has_distinct_rows(ovens));
constexpr std::array one_field_twice{
    oven_booleans[0],
    OvenBoolean{"grill", "", "", "", &OvenChanges::has_fan, &Oven::has_fan, twelve, 9}};
static_assert(!has_distinct_rows(AttributeTable<Oven, OvenChanges>{
    oldest_format, {}, {}, one_field_twice}));

std::string tagged_bytes(const auto& fields, FormatVersion version) {
    std::string bytes;
    Encoder out(bytes);
    encode_tagged(ovens, fields, version, out);
    return bytes;
}

template <class Fields>
std::optional<Fields> from_tagged(std::string_view bytes, FormatVersion version) {
    Fields fields;
    Decoder in(bytes);
    decode_tagged(ovens, fields, version, in);
    return in.done() ? std::optional(fields) : std::nullopt;
}

template <class Table>
void check_defaults(const Table& table) {
    const typename Table::Values values;
    for (const auto& row : table.numbers)
        if (row.since > oldest_format)
            CHECK_MESSAGE(values.*row.value == row.range.usual, row.name);
    for (const auto& row : table.texts) CHECK_MESSAGE((values.*row.value).empty(), row.name);
    for (const auto& row : table.booleans) CHECK_FALSE_MESSAGE(values.*row.value, row.name);
}

}  // namespace

TEST_SUITE("unit/broker") {
    SCENARIO("attribute tables: the version is that of the newest attribute in use") {
        Oven oven;
        CHECK(version_in(ovens, oven) == oldest_format);
        oven.racks = 2;
        CHECK(version_in(ovens, oven) == topic_format);
        oven.degrees = 0;
        CHECK(version_in(ovens, oven) == twelve);
        oven.code = "1";
        CHECK(version_in(ovens, oven) == thirteen);
        CHECK(version_in(ovens, OvenChanges{}) == oldest_format);
        CHECK(version_in(ovens, OvenChanges{.degrees = 180}) == twelve);
    }

    SCENARIO("attribute tables: tagged values are listed by tag, without their defaults") {
        CHECK(tagged_bytes(Oven{}, last_fixed_format).empty());
        CHECK(from_tagged<Oven>("", last_fixed_format) == Oven{});
        CHECK(hex_encode(tagged_bytes(Oven{2, 180, "", "", false}, twelve)) == "00");
        const Oven oven{0, 0, "ab", "c", true};
        const auto bytes = tagged_bytes(oven, thirteen);
        CHECK(hex_encode(bytes) == "04010102026162030163c80100");
        CHECK(from_tagged<Oven>(bytes, thirteen) == oven);
        for (std::size_t length = 0; length < bytes.size(); ++length)
            CHECK_FALSE(from_tagged<Oven>(bytes.substr(0, length), thirteen));
    }

    SCENARIO("attribute tables: a change back to the default is encoded, too") {
        const OvenChanges changes{.degrees = 180, .label = "", .has_fan = false};
        const auto bytes = tagged_bytes(changes, twelve);
        CHECK(hex_encode(bytes) == "0301000200c801e802");
        CHECK(from_tagged<OvenChanges>(bytes, twelve) == changes);
        Oven oven{1, 220, "ab", "c", true};
        CHECK_FALSE(change(ovens, oven, changes));
        CHECK(oven == Oven{1, 180, "", "c", false});
    }

    SCENARIO("attribute tables: a list that no release writes is refused") {
        const auto is_read = [](std::string_view hex, FormatVersion version) {
            return from_tagged<Oven>(*hex_decode(hex), version).has_value();
        };
        CHECK(is_read("01030163", thirteen));
        CHECK_FALSE(is_read("01030163", twelve));      // newer than its row
        CHECK_FALSE(is_read("0109", twelve));          // unknown
        CHECK_FALSE(is_read("010002", twelve));        // has a fixed position
        CHECK_FALSE(is_read("0201010101", twelve));    // twice
        CHECK_FALSE(is_read("020201610101", twelve));  // out of order
    }

    SCENARIO("attribute tables: a value beyond its limit is refused by name") {
        Oven oven;
        CHECK_FALSE(change(ovens, oven, {.degrees = 300, .label = "abcd"}));
        CHECK(change(ovens, oven, {.degrees = 301}).value_or(Refusal{}).field == "degrees");
        CHECK(change(ovens, oven, {.label = "abcde"}).value_or(Refusal{}).field == "label");
        CHECK(oven == Oven{0, 300, "abcd", "", false});
        CHECK(names_any(ovens, {.has_fan = false}));
        CHECK_FALSE(names_any(ovens, {}));
    }

    SCENARIO("attribute tables: fields begin with the defaults of their rows") {
        check_defaults(queue_table);
        check_defaults(subscription_table);
    }
}
