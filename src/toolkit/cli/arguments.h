// cli/arguments.h: the arguments of a command. The parser, `--help`, the manual pages and the shell
// completions are made from one description.
#pragma once

#include <algorithm>
#include <chrono>
#include <concepts>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "api/limits.h"
#include "api/tenants.h"
#include "base/result.h"
#include "cli/form.h"
#include "cli/text.h"
#include "config/values.h"

namespace cmq::cmd {

/// Names and values: `NAME=VALUE`.
using Pairs = std::vector<std::pair<std::string, std::string>>;

/// A number of bytes: `64KiB`.
struct Size {
    std::uint64_t bytes = 0;
};

/// Messages in a time: `30/m`.
struct Frequency {
    std::int64_t per_hour = 0;
};

// Text to a value. errors  invalid: the text is no value of that type.
inline Status parse_value(const std::string& text, std::string& value) {
    value = text;
    return {};
}
inline Status parse_value(const std::string& text, std::filesystem::path& value) {
    if (text.empty()) return fail(Code::invalid, "a path is needed");
    value = text;
    return {};
}
inline Status parse_value(const std::string& text, std::chrono::milliseconds& value) {
    value = CMQ_TRY(config::parse_duration(text));
    return {};
}
inline Status parse_value(const std::string& text, std::chrono::seconds& value) {
    value = CMQ_TRY(config::parse_seconds(text));
    return {};
}
inline Status parse_value(const std::string& text, Size& value) {
    value.bytes = CMQ_TRY(config::parse_size(text));
    return {};
}
inline Status parse_value(const std::string& text, Frequency& value) {
    value.per_hour = CMQ_TRY(config::parse_rate(text));
    return {};
}
inline Status parse_value(const std::string& text, broker::QuotaScope& value) {
    const auto scope = broker::parse_quota_scope(text);
    if (!scope) return fail(Code::invalid, '"' + text + "\" is neither shard nor cluster");
    value = *scope;
    return {};
}
inline Status parse_value(const std::string& text, Pairs::value_type& value) {
    const auto end = text.find('=');
    if (end == text.npos || end == 0)
        return fail(Code::invalid, '"' + text + "\" is not NAME=VALUE");
    value = {text.substr(0, end), text.substr(end + 1)};
    return {};
}
template <std::integral Number>
Status parse_value(const std::string& text, Number& value) {
    constexpr auto most = static_cast<std::uint64_t>(std::numeric_limits<Number>::max());
    const auto number = CMQ_TRY(config::parse_whole(text));
    if (number > most) return fail(Code::invalid, text + " is more than " + std::to_string(most));
    value = static_cast<Number>(number);
    return {};
}
template <class Value>
Status parse_value(const std::string& text, std::optional<Value>& value) {
    return parse_value(text, value.emplace());
}
template <class Value>
Status parse_value(const std::string& text, std::vector<Value>& values) {
    return parse_value(text, values.emplace_back());
}

template <class Value>
inline constexpr bool is_list = false;
template <class Value>
inline constexpr bool is_list<std::vector<Value>> = true;

/// Returns the name of an option in settings, files and JSON: ca_file for `--ca-file`.
std::string key_of(std::string_view option);

/// Parses a duration, or "forever".
Result<std::chrono::milliseconds> parse_retry_limit(const std::string& text);

/// The range of a number, and its text in help and errors.
struct Bounds {
    std::int64_t least = 0;
    std::int64_t most = 0;
    std::string text;  // "1m to 15d"
};
Bounds seconds_within(const broker::Range& range);
Bounds bytes_within(const broker::Range& range);
Bounds count_within(const broker::Range& range);
Bounds rate_within(const broker::Range& range);

// The number that is compared with bounds.
inline std::int64_t number_in(std::chrono::seconds value) { return value.count(); }
inline std::int64_t number_in(Size value) {
    constexpr auto most = std::numeric_limits<std::int64_t>::max();
    return static_cast<std::int64_t>(std::min<std::uint64_t>(value.bytes, most));
}
inline std::int64_t number_in(Frequency value) { return value.per_hour; }
inline std::int64_t number_in(std::int64_t value) { return value; }
template <class Value>
std::int64_t number_in(const std::optional<Value>& value) {
    return number_in(*value);
}

// How a default is shown; "" shows none.
inline std::string show_value(const std::string& value) { return value; }
inline std::string show_value(const std::filesystem::path& value) { return value.string(); }
inline std::string show_value(std::chrono::milliseconds value) {
    return config::format_duration(value);
}
inline std::string show_value(Frequency value) { return config::format_rate(value.per_hour); }
inline std::string show_value(broker::QuotaScope value) { return std::string(name_of(value)); }
inline std::string show_value(Size value) { return config::format_size(value.bytes); }
template <std::integral Number>
std::string show_value(Number value) {
    return std::to_string(value);
}
template <class Value>
std::string show_value(const std::optional<Value>& value) {
    return value ? show_value(*value) : std::string();
}
template <class Value>
std::string show_value(const std::vector<Value>&) {
    return {};
}

// The name of a value in usage lines.
template <class Value>
struct Placeholder {
    static constexpr auto text = std::integral<Value> ? "N" : "TEXT";
};
template <>
struct Placeholder<std::filesystem::path> {
    static constexpr auto text = "PATH";
};
template <>
struct Placeholder<std::chrono::milliseconds> {
    static constexpr auto text = "DURATION";
};
template <>
struct Placeholder<std::chrono::seconds> {
    static constexpr auto text = "DURATION";
};
template <>
struct Placeholder<Frequency> {
    static constexpr auto text = "RATE";
};
template <>
struct Placeholder<Size> {
    static constexpr auto text = "SIZE";
};
template <>
struct Placeholder<Pairs::value_type> {
    static constexpr auto text = "NAME=VALUE";
};
template <class Value>
struct Placeholder<std::optional<Value>> : Placeholder<Value> {};
template <class Value>
struct Placeholder<std::vector<Value>> : Placeholder<Value> {};

/// The values that a shell completes.
enum class Offer { nothing, file, directory, queue, context, name_space, key };

/// The endpoints that a command can use. Only HTTP serves /readyz and /metrics.
enum class Schemes { all, http };

struct Argument {
    enum class Kind { positional, option, flag };
    enum class Group { own, connection, general };  // of one command, or shared by many
    Kind kind = Kind::option;
    Group group = Group::own;
    std::string name;          // "queue", "--wait"
    std::string letter;        // "-o"; empty: none
    std::string other_letter;  // a second short name; empty: none
    std::string value;         // "DURATION"; empty for flags
    std::string help;
    std::string initial;  // shown as default; empty: none
    bool is_required = false;
    bool is_repeated = false;
    bool is_behind = false;            // a positional argument that follows `--`
    bool is_in_help = true;            // false: only in the man page
    std::vector<std::string> choices;  // nothing: any value
    Offer offer = Offer::nothing;
    /// Environment variable that is read when the option is absent: true or false for a flag, with
    /// commas between the values of a repeatable option.
    std::string variable;
    std::string partner;  // another option, without which this one has no effect
    Words excluded;       // arguments that cannot be used with this one
    std::function<Status(const std::string&)> assign;

    Argument& from_environment();  // CMQ_ and the option's name
    /// On a command line it is an error without that option, or the variable of that option.
    /// `option` may also name the words behind `--`.
    Argument& goes_with(std::string option);
    /// On a command line it is an error beside any of these options or positional arguments. One
    /// of the two declares that. An option with an empty value counts as absent.
    Argument& excludes(Words others);
    /// Refuses an empty value, as an unset shell variable leaves it, where that would count as
    /// absent and so widen or redirect the command.
    Argument& never_empty();
    /// Leaves an option for the tests of cmq out of --help.
    Argument& man_page_only();
    Argument& offers(Offer what);
    Argument& placeholder(std::string text);
    Argument& one_of(std::vector<std::string> values);
    Argument& short_name(std::string text, std::string other = {});
    Words short_names() const;
};

struct Example {
    std::string line;
    std::string what;
};

using ArgumentList = std::vector<const Argument*>;

/// The options that --help and the man page list under one heading.
struct OptionSection {
    std::string title;
    ArgumentList options;
    std::string see{};  // a command that explains the options; if set, --help only names them
};

/// Filled while parsing: connection settings and the output, by setting name.
using GivenSettings = std::vector<std::pair<std::string, std::string>>;

class Arguments {
public:
    /// The values live in the command, and outlive this.
    template <class Value>
    Argument& required(std::string name, Value& value, std::string help) {
        auto& argument = add(Argument::Kind::positional, std::move(name), value, std::move(help));
        argument.is_required = true;
        argument.initial.clear();
        return argument;
    }
    template <class Value>
    Argument& optional(std::string name, Value& value, std::string help) {
        return add(Argument::Kind::positional, std::move(name), value, std::move(help));
    }
    /// The name of an existing queue, the first positional argument of most commands.
    Argument& queue(std::string& name);
    /// Any number of words after `--`.
    Argument& words_behind(std::string name, std::vector<std::string>& values, std::string help);
    template <class Value>
    Argument& option(std::string name, Value& value, std::string help) {
        return add(Argument::Kind::option, std::move(name), value, std::move(help));
    }
    /// The same; the help ends with the bounds. errors  invalid: a value beyond them.
    template <class Value>
    Argument& option(std::string name, Value& value, const std::string& help, Bounds bounds) {
        auto& argument = option(std::move(name), value, help + ", " + bounds.text);
        argument.assign = [&value, bounds = std::move(bounds)](const std::string& text) -> Status {
            CMQ_TRY(parse_value(text, value));
            if (const auto number = number_in(value);
                bounds.least <= number && number <= bounds.most)
                return {};
            return fail(Code::invalid, text + " is not within " + bounds.text);
        };
        return argument;
    }
    Argument& flag(std::string name, bool& value, std::string help);
    /// Argument::from_environment for all options so far.
    void from_environment();

    /// Adds the options that name the broker and the key.
    void connects(Schemes schemes = Schemes::all);
    /// The same with --namespace, for commands on queues, topics and messages.
    void connects_to_namespace(Schemes schemes = Schemes::all);
    /// Adds --retry-for, for a stream; `usual` describes its limit without the option.
    void retries(std::string usual);
    /// `-o`, with `keys` for templates. Context::form returns the choice.
    void output(std::initializer_list<Format> formats, std::vector<std::string> keys);
    /// Adds the options of every command.
    void general();

    /// Shown in --help and the manual page; `line` can be pasted into a shell.
    void example(std::string line, std::string what);
    void about(std::string paragraph);
    /// Lists these options under `title`, in this order. Skips those that the command lacks.
    void heading(std::string title, Words options, std::string see = {});
    /// Shows these defaults, by option, where the broker or the running command chooses the value.
    void show_defaults(const Pairs& defaults);
    /// The command's own options by heading. The last section has those without one.
    std::vector<OptionSection> sections() const;
    ArgumentList positionals() const;
    ArgumentList options(Argument::Group group) const;

    std::vector<Argument>& all() { return all_; }
    const std::vector<Argument>& all() const { return all_; }
    const std::vector<Example>& examples() const { return examples_; }
    const std::vector<std::string>& paragraphs() const { return paragraphs_; }
    const std::vector<std::string>& keys() const { return keys_; }  // of templates
    const GivenSettings& given() const { return *given_; }

private:
    template <class Value>
    Argument& add(Argument::Kind kind, std::string name, Value& value, std::string help) {
        Argument argument;
        argument.kind = kind;
        argument.name = std::move(name);
        argument.value = Placeholder<Value>::text;
        argument.help = std::move(help);
        argument.initial = show_value(value);
        argument.is_repeated = is_list<Value>;
        argument.assign = [&value](const std::string& text) { return parse_value(text, value); };
        all_.push_back(std::move(argument));
        return all_.back();
    }
    Argument& setting(std::string name, std::string help);

    std::vector<Argument> all_;
    std::vector<std::pair<OptionSection, Words>> headings_;
    std::vector<Example> examples_;
    std::vector<std::string> paragraphs_;
    std::vector<std::string> keys_;
    std::shared_ptr<GivenSettings> given_ = std::make_shared<GivenSettings>();
};

/// Assigns the words that follow a command, then variables for options that are absent, and checks
/// that nothing is missing. errors  invalid: what is wrong, with the nearest valid word.
Status parse(Arguments& arguments, const Words& words);

}  // namespace cmq::cmd
