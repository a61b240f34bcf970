#include "amazon/flat_json.h"

#include <array>
#include <string>
#include <utility>

#include "base/text.h"
#include "wire/json_input.h"

namespace cmq::amazon {
namespace {

constexpr std::size_t typical_values = 8;

/// Takes RapidJSON's events. It gives up at what no SDK sends: deep nesting, which would overflow
/// the parser's stack, and numbers that are not unsigned integers.
class FlatBuilder : public rapidjson::BaseReaderHandler<rapidjson::UTF8<>, FlatBuilder> {
public:
    explicit FlatBuilder(std::vector<FlatJson::Value>& values) : values_(values) {}

    bool Null() { return add(Json::value_t::null); }
    bool Bool(bool) { return add(Json::value_t::boolean); }
    bool RawNumber(const char* text, rapidjson::SizeType bytes, bool) {
        const auto number = parse_digits({text, bytes});
        return number && add(Json::value_t::number_unsigned, {}, *number);
    }
    /// Checking the decoded text also refuses an escape for half a surrogate pair.
    bool String(const char* text, rapidjson::SizeType bytes, bool) {
        return is_utf8({text, bytes}) && add(Json::value_t::string, {text, bytes});
    }
    bool Key(const char* text, rapidjson::SizeType bytes, bool) {
        name_ = {text, bytes};
        return is_utf8(name_);
    }
    bool StartObject() { return open(Json::value_t::object); }
    bool StartArray() { return open(Json::value_t::array); }
    bool EndObject(rapidjson::SizeType) { return close(); }
    bool EndArray(rapidjson::SizeType) { return close(); }

private:
    bool add(Json::value_t type, std::string_view text = {}, std::uint64_t number = 0) {
        values_.push_back({type, 0, std::exchange(name_, {}), text, number});
        return true;
    }
    bool open(Json::value_t type) {
        if (depth_ == open_.size()) return false;
        open_[depth_++] = values_.size();
        return add(type);
    }
    bool close() {
        const auto at = open_[--depth_];
        values_[at].descendants = static_cast<std::uint32_t>(values_.size() - at - 1);
        return true;
    }

    std::vector<FlatJson::Value>& values_;
    std::string_view name_;                                // of the next value
    std::array<std::size_t, FlatJson::depth_max> open_{};  // the objects and arrays around it
    std::size_t depth_ = 0;
};

}  // namespace

FlatJson::FlatJson(Json tree) : tree_(std::in_place, std::move(tree)) {
    values_.reserve(typical_values);
    add({}, *tree_, 0);
}

void FlatJson::add(std::string_view name, const Json& value, std::size_t depth) {
    const auto at = values_.size();
    values_.push_back({value.type(), 0, name});
    if (value.is_string()) values_[at].text = value.get_ref<const std::string&>();
    if (value.is_number_unsigned()) values_[at].number = value.get<std::uint64_t>();
    if (!value.is_structured() || depth == depth_max) return;
    for (auto member = value.begin(); member != value.end(); ++member)
        add(value.is_object() ? std::string_view(member.key()) : "", *member, depth + 1);
    values_[at].descendants = static_cast<std::uint32_t>(values_.size() - at - 1);
}

std::optional<FlatJson> FlatJson::parse(std::string_view text) {
    constexpr auto flags = rapidjson::kParseInsituFlag | rapidjson::kParseNumbersAsStringsFlag;
    FlatJson flat;
    flat.values_.reserve(typical_values);
    flat.decoded_.reserve(text.size() + 1);
    flat.decoded_.assign(text.begin(), text.end());
    flat.decoded_.push_back('\0');
    FlatBuilder builder(flat.values_);
    protocol::InPlaceJsonInput input({flat.decoded_.data(), text.size()});
    if (!rapidjson::Reader().Parse<flags>(input, builder).IsError()) return flat;
    // The slower library decides about the rest, which includes a byte order mark.
    auto tree = Json::parse(text, nullptr, false);
    if (tree.is_discarded()) return std::nullopt;
    return FlatJson(std::move(tree));
}

const FlatJson::Value& FlatJson::root() const {
    static constexpr Value null;
    return values_.empty() ? null : values_.front();
}

}  // namespace cmq::amazon
