// Freezes the bytes of every command in every version, and what the decoder makes of damaged ones.
//
// command_bytes.txt has a line for each tag and version:
//
//     version  tag  samples  bytes  decoded  damaged  fullest
//
// `bytes` is a digest of all samples as encoded, and `decoded` one of their fields after decoding.
// `damaged` is a digest of the errors or fields that changed copies of the samples give. `fullest`
// is the longest sample. A line of a released version never changes. The test prints new lines.
#include <doctest/doctest.h>

#include <array>
#include <iomanip>
#include <map>
#include <set>
#include <sstream>

#include "base/hash.h"
#include "broker/codec.h"
#include "tests/support/temporary.h"
#include "tests/unit/broker/logged_fields.h"

namespace cmq::broker::test::command_bytes {
namespace {

template <class T, template <class...> class Template>
constexpr bool is_a = false;
template <template <class...> class Template, class... Arguments>
constexpr bool is_a<Template<Arguments...>, Template> = true;

/// Calls `take` with each field of `value` that is no struct, and with a number that follows from
/// the field's position.
template <class T>
void for_each_leaf(T& value, std::uint64_t number, const auto& take) {
    [[maybe_unused]] const auto descend = [&](auto&... fields) {
        [[maybe_unused]] auto position = number * 37;
        (for_each_leaf(fields, ++position, take), ...);
    };
    if constexpr (requires { logged(value); }) {
        std::apply(descend, logged(value));
    } else if constexpr (requires { binary_fields(descend, value); }) {
        binary_fields(descend, value);
    } else if constexpr (is_a<T, std::pair>) {
        descend(value.first, value.second);
    } else {
        take(value, number);
    }
}

/// What a field is set to. An enum gets this number. Otherwise 0 leaves the default, 1 gives an
/// optional or a list a default element, and the others give values that no other field has.
using Choice = std::uint8_t;
constexpr Choice last_choice = 8;

std::string_view lasting(std::string text) {
    static std::set<std::string> texts;
    return *texts.insert(std::move(text)).first;
}

template <class T>
void set_leaf(T& leaf, std::uint64_t number, Choice choice);

template <class T>
T element(std::uint64_t number, Choice choice) {
    T value{};
    if (choice == 1 && !std::is_enum_v<T>) return value;
    for_each_leaf(value, number, [choice](auto& leaf, auto at) { set_leaf(leaf, at, choice); });
    return value;
}

template <class T>
void set_leaf(T& leaf, std::uint64_t number, Choice choice) {
    const auto small = static_cast<std::int64_t>(number % 9973 + 130);  // two bytes as a varint
    if constexpr (std::is_same_v<T, bool>) {
        leaf = !leaf;
    } else if constexpr (std::is_enum_v<T>) {
        leaf = static_cast<T>(choice);
    } else if constexpr (std::is_integral_v<T>) {
        leaf = static_cast<T>(choice == 1 ? -small : small);
    } else if constexpr (std::is_same_v<T, Stamp>) {
        leaf = stamp_of(small);
    } else if constexpr (is_a<T, Id>) {
        leaf.value = static_cast<std::uint64_t>(small);
    } else if constexpr (std::is_convertible_v<T, std::string_view>) {
        leaf = lasting('t' + std::to_string(small));
    } else if constexpr (is_a<T, std::optional>) {
        leaf = element<typename T::value_type>(number, choice);
    } else if constexpr (is_a<T, std::vector>) {
        using Element = typename T::value_type;
        leaf = {element<Element>(number, choice), element<Element>(number + 500, choice)};
    } else if constexpr (is_a<T, std::map>) {
        leaf.insert(
            element<std::pair<typename T::key_type, typename T::mapped_type>>(number, choice));
    } else {
        leaf.put(element<KeyDefinition>(number, choice));
    }
}

template <class T>
std::string describe(T value);

/// Returns the value of a field as text; empty if it is 0, empty or missing.
template <class T>
std::string text_of(const T& leaf) {
    std::string text;
    if constexpr (std::is_enum_v<T> || std::is_integral_v<T>) {
        if (leaf != T{}) text = std::to_string(static_cast<std::int64_t>(leaf));
    } else if constexpr (std::is_same_v<T, Stamp>) {
        text = text_of(milliseconds_of(leaf));
    } else if constexpr (is_a<T, Id>) {
        text = text_of(leaf.value);
    } else if constexpr (std::is_convertible_v<T, std::string_view>) {
        text = leaf;
    } else if constexpr (is_a<T, std::optional>) {
        if (leaf) text = describe(*leaf);
    } else if constexpr (is_a<T, std::map>) {
        for (const auto& [key, each] : leaf) text += describe(key) + describe(each);
    } else if constexpr (is_a<T, std::vector>) {
        for (const auto& each : leaf) text += describe(each);
    } else {
        for (const auto& each : leaf.items()) text += describe(*each);
    }
    return text;
}

/// Lists the fields that are set, so that a new field does not change the text of older commands.
template <class T>
std::string describe(T value) {
    std::string text = "{";
    for_each_leaf(value, 0, [&text](const auto& leaf, std::uint64_t number) {
        if (const auto set = text_of(leaf); !set.empty())
            text.append(std::to_string(number)).append("=").append(set).append(" ");
    });
    return text + '}';
}

std::string fields_of(const Action& action) {
    return std::visit([](const auto& command) { return describe(command); }, action);
}

using Choices = std::vector<Choice>;  // one for each leaf

template <class Kind>
Action sample_of(const Choices& choices) {
    Kind command{};
    std::size_t at = 0;
    for_each_leaf(command, 0, [&](auto& leaf, auto number) {
        if (const auto choice = choices.at(at++); choice != 0) set_leaf(leaf, number, choice);
    });
    if constexpr (requires { command.block; })  // a routing key, no tags, a group, no attributes
        if (!command.block.empty()) command.block = {"\1k\0\1g\0", 6};
    if constexpr (std::is_same_v<Kind, RecordCall>)
        if (choices[0] == last_choice) command.action = RecordCall::read_action;
    return command;
}

struct Sample {
    Action action;
    bool is_damaged_too = false;
};

/// Returns a command with no field set, with each field alone, and for each version with all of
/// that version's fields, and with all but one.
std::vector<Sample> samples_of(std::size_t leaves, Action (*make)(const Choices&)) {
    const Choices none(leaves);
    std::vector<Sample> samples{{make(none), true}};
    std::set<FormatVersion> versions;
    std::vector<std::array<FormatVersion, last_choice + 1>> needed(leaves);
    for (std::size_t at = 0; at < leaves; ++at)
        for (auto one = none; one[at]++ < last_choice;) {
            samples.push_back({make(one)});
            versions.insert(needed[at][one[at]] = version_of(samples.back().action));
        }
    for (const auto version : versions) {
        auto all = none;
        for (std::size_t at = 0; at < leaves; ++at)
            for (Choice choice = 1; choice <= last_choice; ++choice)
                if (needed[at][choice] <= version) all[at] = choice;
        samples.push_back({make(all), true});
        for (std::size_t at = 0; at < leaves; ++at) {
            auto others = all;
            others[at] = 0;
            samples.push_back({make(others)});
        }
    }
    return samples;
}

template <class... Kinds>
std::vector<Sample> all_samples(const std::variant<Kinds...>&) {
    std::vector<Sample> all;
    const auto add = [&all]<class Kind>(Kind command) {
        std::size_t leaves = 0;
        for_each_leaf(command, 0, [&leaves](auto&, auto) { ++leaves; });
        for (auto& sample : samples_of(leaves, sample_of<Kind>)) all.push_back(std::move(sample));
    };
    (add(Kinds{}), ...);
    return all;
}

std::string bytes_of(const Action& action, std::string_view caller = {}) {
    std::string bytes;
    encode({Namespace{5}, action, caller}, bytes);
    return bytes;
}

/// Returns all that the decoder says about `bytes`.
std::string verdict_on(std::string_view bytes) {
    const auto command = decode(bytes);
    if (!command) return command.error().code == Code::corrupt ? command.error().message : "newer";
    return std::to_string(command->action.index()) + ' ' + std::to_string(command->space.value) +
           std::string(command->caller) + fields_of(command->action) +
           std::string(traits_of(command->action).payload.properties);
}

/// Returns a digest of the verdicts on `bytes` when cut short, continued, or changed in one byte.
std::uint64_t digest_of_damage(const std::string& bytes, std::uint64_t digest) {
    digest = xxh3(verdict_on(bytes + '\0'), digest);
    for (std::size_t at = 0; at < bytes.size(); ++at) {
        digest = xxh3(verdict_on(bytes.substr(0, at)), digest);
        for (const char byte : {'\0', '\1', '\2', '\3', '\x80', '\xff'}) {
            auto changed = bytes;
            changed[at] = byte;
            digest = xxh3(verdict_on(changed), digest);
        }
    }
    return digest;
}

/// One line of command_bytes.txt.
struct Frozen {
    std::set<std::string> samples;
    std::uint64_t bytes = 0, decoded = 0, damaged = 0;
    std::string fullest;

    void add(const Sample& sample, const std::string& encoded) {
        const auto called = bytes_of(sample.action, "::1 key");
        if (sample.is_damaged_too) damaged = digest_of_damage(encoded, damaged);
        if (sample.is_damaged_too && samples.empty()) damaged = digest_of_damage(called, damaged);
        if (!samples.insert(encoded).second) return;
        bytes = xxh3(encoded + called, bytes);
        decoded = xxh3(verdict_on(encoded) + verdict_on(called), decoded);
        for (auto older = encoded; older[0]-- != 0;) damaged = xxh3(verdict_on(older), damaged);
        for (auto newer = encoded; ++newer[0] <= static_cast<char>(outcome_format.value);)
            damaged = xxh3(verdict_on(newer), damaged);
        if (encoded.size() > fullest.size()) fullest = encoded;
    }

    std::string line() const {
        std::ostringstream out;
        out << int{fullest[0]} << ' ' << int{fullest[2]} << ' ' << samples.size();
        out << std::hex << std::setfill('0');
        for (const auto digest : {bytes, decoded, damaged})
            out << ' ' << std::setw(8) << (digest >> 32);
        out << ' ';
        for (const char byte : fullest) out << std::setw(2) << (byte & 0xff);
        return out.str();
    }
};

/// Returns false for fields that exclude each other, or that the command's version leaves out.
bool is_expressible(const Action& action) {
    if (const auto* receive = std::get_if<Receive>(&action)) {
        const auto version = version_of(action);
        if (version != sqs_format && (receive->sqs_rules || receive->attempt != 0)) return false;
        return version >= outcome_format ||
               (receive->peers.empty() && receive->worker.standing == Worker{}.standing);
    }
    if (const auto* change = std::get_if<ChangeVisibility>(&action))
        return !(change->needs_lease && change->report);
    if (const auto* send = std::get_if<Send>(&action))
        return version_of(action) > oldest_format || send->stream.positions.empty();
    return true;
}

}  // namespace

TEST_SUITE("unit/broker") {
    TEST_CASE("every command keeps its bytes, and damaged bytes keep their meaning") {
        std::map<std::pair<char, char>, Frozen> found;  // by tag and version
        for (const auto& sample : all_samples(Action{})) {
            const auto bytes = bytes_of(sample.action);
            found[{bytes[2], bytes[0]}].add(sample, bytes);
        }
        std::set<std::string> frozen;
        std::istringstream file(support::read_file("tests/unit/broker/command_bytes.txt"));
        for (std::string line; std::getline(file, line);) frozen.insert(line);
        for (const auto& [key, each] : found)
            if (frozen.erase(each.line()) == 0) FAIL_CHECK("not frozen: " << each.line());
        for (const auto& line : frozen) FAIL_CHECK("no longer written: " << line);
    }

    TEST_CASE("decoding gives every field of every command back") {
        for (const auto& sample : all_samples(Action{})) {
            if (!is_expressible(sample.action)) continue;
            const auto bytes = bytes_of(sample.action);
            const auto back = decode(bytes);
            CAPTURE(int{bytes[2]});
            CHECK(fields_of(sample.action) ==
                  (back ? fields_of(back->action) : back.error().message));
            if (back) CHECK(back->action.index() == sample.action.index());
        }
    }

    TEST_CASE("a tag that no command has is refused") {
        std::set<char> used;
        for (const auto& sample : all_samples(Action{})) used.insert(bytes_of(sample.action)[2]);
        for (int tag = 0; tag < 256; ++tag) {
            const std::string bytes{'\1', '\5', static_cast<char>(tag)};
            if (used.contains(bytes[2])) continue;
            CHECK(verdict_on(bytes) == "command: unknown tag " + std::to_string(tag));
        }
    }
}

}  // namespace cmq::broker::test::command_bytes
