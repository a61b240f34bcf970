#include "cli/arguments.h"

#include <algorithm>
#include <cstdlib>
#include <sstream>

#include "base/text.h"
#include "cli/help.h"
#include "cli/parser.h"
#include "cli/text.h"
#include "config/files.h"

namespace cmq::cmd {
namespace {

template <class Show>
Bounds within(const broker::Range& range, Show show) {
    return {range.least, range.most, show(range.least) + " to " + show(range.most)};
}

/// An argument, and the values that were typed for it.
struct Slot {
    Argument* argument;
    Words values{};  // a flag adds an empty one
    bool is_typed = false;

    bool is_used() const {
        return is_typed && (argument->kind != Argument::Kind::option || !values.back().empty());
    }
};

/// Apart from -0, no option begins with a digit, so -5 is a number.
bool is_option(std::string_view word) {
    return word.size() > 1 && word[0] == '-' && !(word[1] >= '0' && word[1] <= '9');
}

std::string shown(const Argument& argument) {
    return argument.kind == Argument::Kind::positional ? label_of(argument) : argument.name;
}

Status check_choice(const Argument& argument, const std::string& value) {
    const auto& choices = argument.choices;
    const auto fits = [&](const std::string& choice) {
        return choice.ends_with('=') ? value.starts_with(choice) : value == choice;
    };
    if (choices.empty() || std::any_of(choices.begin(), choices.end(), fits)) return {};
    auto text = in_quotes(value) + " is not one of " + argument.value;
    const bool is_number = parse_digits(value).has_value();  // never suggest another number
    if (const auto meant = nearest(value, choices); meant && !is_number)
        text += ", did you mean " + in_quotes(*meant);
    return fail(Code::invalid, text);
}

/// Kubernetes sets CMQ_PORT=tcp://10.0.0.1:7800, and more, in containers beside a Service named
/// cmq.
bool is_of_kubernetes(std::string_view value) {
    return value.starts_with("tcp://") || value.starts_with("udp://") ||
           value.starts_with("sctp://");
}

/// Takes the values that the argument's variable holds.
Status take_variable(Slot& slot) {
    const auto& argument = *slot.argument;
    if (argument.variable.empty()) return {};
    const auto text = config::environment_value(argument.variable);
    if (text.empty() || is_of_kubernetes(text)) return {};
    if (argument.kind == Argument::Kind::flag) {
        if (text == "false" || text == "0") return {};
        if (text != "true" && text != "1")
            return fail(Code::invalid, in_quotes(text) + " is not true or false");
        slot.values.emplace_back();
    } else if (argument.is_repeated) {
        std::istringstream parts(text);
        for (std::string part; std::getline(parts, part, ',');) slot.values.push_back(part);
    } else {
        slot.values.push_back(text);
    }
    return {};
}

Status assign_values(const Slot& slot) {
    const auto& argument = *slot.argument;
    for (const auto& value : slot.values) {
        CMQ_TRY(check_choice(argument, value));
        CMQ_TRY(argument.assign(value));
    }
    return {};
}

Status assign(Slot& slot) {
    const auto& argument = *slot.argument;
    const bool is_typed = slot.is_typed = !slot.values.empty();
    const auto named = [&](const Status& status) -> Status {
        if (status) return {};
        const auto name = is_typed ? shown(argument) : argument.variable;
        return fail(status.error().code, name + ": " + status.error().message);
    };
    if (!is_typed) CMQ_TRY(named(take_variable(slot)));
    if (slot.values.empty() && argument.is_required)
        return fail(Code::invalid, label_of(argument) + " is missing: " + argument.help);
    if (slot.values.size() > 1 && !argument.is_repeated)
        return fail(Code::invalid,
                    shown(argument) + " is given " + std::to_string(slot.values.size()) + " times");
    return named(assign_values(slot));
}

/// Assigns the words of a command line to arguments.
class Sorting {
public:
    explicit Sorting(Arguments& arguments) {
        for (auto& argument : arguments.all()) slots_.push_back({&argument});
    }

    Status take(const Words& words);
    Status check_partners();  // after values were assigned
    std::vector<Slot>& slots() { return slots_; }

private:
    Status take_value(const std::string& word);
    std::string hint_at_extra_word();
    Slot* find_option(const std::string& name);
    const Slot& declared(const std::string& name) const;
    Slot* next_positional();
    Slot* slot_behind();
    Error wrong_option(const std::string& word);
    Error no_such_option(const std::string& word);

    std::vector<Slot> slots_;
};

/// Words after `--` are never options.
Status Sorting::take(const Words& words) {
    const auto options_end = std::find(words.begin(), words.end(), "--");
    std::vector<OptionBinding> options;
    for (auto& slot : slots_) {
        const auto& argument = *slot.argument;
        if (argument.kind == Argument::Kind::positional) continue;
        const bool takes_value = argument.kind == Argument::Kind::option;
        options.push_back({argument.name, argument.letter, takes_value, &slot.values});
        if (!argument.other_letter.empty())
            options.push_back({argument.other_letter, {}, takes_value, &slot.values});
    }
    const auto others = CMQ_TRY(parse_options(options, Words(words.begin(), options_end)));
    for (const auto& word : others) {
        if (is_option(word) || (word.starts_with("-0") && find_option("-0")))
            return tl::unexpected(wrong_option(word));
        CMQ_TRY(take_value(word));
    }
    if (options_end == words.end()) return {};
    for (auto at = std::next(options_end); at != words.end(); ++at) {
        auto* slot = slot_behind();
        if (slot) slot->values.push_back(*at);
        if (!slot) CMQ_TRY(take_value(*at));
    }
    return {};
}

std::string Sorting::hint_at_extra_word() {
    const auto has = [this](std::string_view name) {
        return std::ranges::any_of(slots_,
                                   [name](const Slot& one) { return one.argument->name == name; });
    };
    if (!slot_behind()) return has("body") ? "; put quotes around text that contains spaces" : "";
    return std::string("; a program to run goes after --") +
           (has("queue") && !has("body")
                ? ". To serve several queues, start a worker for each, or use one queue with "
                  "--priorities --fair"
                : "");
}

Status Sorting::take_value(const std::string& word) {
    auto* slot = next_positional();
    if (!slot)
        return fail(Code::invalid,
                    in_quotes(word) + " is one argument too many" + hint_at_extra_word());
    slot->values.push_back(word);
    return {};
}

Slot* Sorting::find_option(const std::string& name) {
    const auto found = std::ranges::find_if(slots_, [&](const Slot& slot) {
        const auto& argument = *slot.argument;
        return argument.kind != Argument::Kind::positional &&
               (argument.name == name || argument.letter == name || argument.other_letter == name);
    });
    return found == slots_.end() ? nullptr : &*found;
}

Slot* Sorting::next_positional() {
    const auto found = std::ranges::find_if(slots_, [](const Slot& slot) {
        const auto& argument = *slot.argument;
        return argument.kind == Argument::Kind::positional && !argument.is_behind &&
               (slot.values.empty() || argument.is_repeated);
    });
    return found == slots_.end() ? nullptr : &*found;
}

/// The slot of Arguments::words_behind; null while a required argument is missing.
Slot* Sorting::slot_behind() {
    Slot* behind = nullptr;
    for (auto& slot : slots_) {
        const auto& argument = *slot.argument;
        if (argument.kind != Argument::Kind::positional) continue;
        if (argument.is_required && slot.values.empty()) return nullptr;
        if (argument.is_behind) behind = &slot;
    }
    return behind;
}

const Slot& Sorting::declared(const std::string& name) const {
    const auto found =
        std::ranges::find_if(slots_, [&](const Slot& slot) { return slot.argument->name == name; });
    CMQ_CHECK(found != slots_.end());
    return *found;
}

/// Refuses an option beside one that it excludes, or without its partner. Variables may be for
/// other commands.
Status Sorting::check_partners() {
    for (const auto& slot : slots_)
        for (const auto& name : slot.argument->excluded)
            if (const auto& other = declared(name); slot.is_used() && other.is_used())
                return fail(Code::invalid, shown(*slot.argument) + " cannot be used with " +
                                               shown(*other.argument));
    for (const auto& slot : slots_) {
        const auto& argument = *slot.argument;
        if (!slot.is_typed || argument.partner.empty()) continue;
        if (const auto& partner = declared(argument.partner); partner.values.empty())
            return fail(Code::invalid,
                        argument.name + (partner.argument->is_behind
                                             ? " needs a " + argument.partner + " after --"
                                             : " goes with " + argument.partner));
    }
    return {};
}

/// Explains an option that the parser did not take.
Error Sorting::wrong_option(const std::string& word) {
    const auto* slot = find_option(word.starts_with("--") ? word.substr(0, word.find('=')) : word);
    if (!slot) return no_such_option(word);
    const auto& argument = *slot->argument;
    if (argument.kind == Argument::Kind::flag)
        return {Code::invalid, argument.name + " takes no value"};
    return {Code::invalid, argument.name + " requires a value: " + argument.value};
}

Error Sorting::no_such_option(const std::string& word) {
    const auto name = word.substr(0, word.find('='));
    Words names;
    for (const auto& slot : slots_)  // the error names --help anyway
        if (slot.argument->kind != Argument::Kind::positional && slot.argument->name != "--help")
            names.push_back(slot.argument->name);
    auto text = "there is no option " + in_quotes(name);
    const auto argument = std::ranges::find_if(slots_, [&](const Slot& slot) {
        return slot.argument->kind == Argument::Kind::positional &&
               "--" + slot.argument->name == name;
    });
    const auto meant = nearest(name.size() == 2 ? '-' + name : name, names);  // -l begins --lines
    if (argument != slots_.end()) {
        text +=
            "; " + label_of(*argument->argument) + " is an argument, so leave out the option name";
    } else if (meant) {
        text += ", did you mean " + in_quotes(*meant);
    } else if (const auto* slot = next_positional(); slot && !name.starts_with("--")) {
        text += "; if it is " + label_of(*slot->argument) + ", put -- before it";
    }
    return {Code::invalid, text, Error::Cause::unknown_option};
}

}  // namespace

std::string key_of(std::string_view option) {
    std::string key(option.substr(2));
    std::ranges::replace(key, '-', '_');
    return key;
}

Bounds seconds_within(const broker::Range& range) {
    return within(range, [](std::int64_t seconds) {
        return config::format_duration(std::chrono::seconds{seconds});
    });
}

Bounds bytes_within(const broker::Range& range) {
    return within(range, [](std::int64_t bytes) {
        return config::format_size(static_cast<std::uint64_t>(bytes));
    });
}

Bounds count_within(const broker::Range& range) {
    return within(range, [](std::int64_t count) { return std::to_string(count); });
}

Bounds rate_within(const broker::Range& range) { return within(range, config::format_rate); }

Argument& Argument::from_environment() {
    variable = "CMQ_" + upper(key_of(name));
    return *this;
}

Argument& Argument::goes_with(std::string option) {
    partner = std::move(option);
    return *this;
}

Argument& Argument::excludes(Words others) {
    excluded = std::move(others);
    return *this;
}

Argument& Argument::never_empty() {
    assign = [take = std::move(assign)](const std::string& text) -> Status {
        if (text.empty()) return fail(Code::invalid, "a value is needed");
        return take(text);
    };
    return *this;
}

Argument& Argument::man_page_only() {
    is_in_help = false;
    return *this;
}

Argument& Argument::offers(Offer what) {
    offer = what;
    return *this;
}

Argument& Argument::placeholder(std::string text) {
    value = std::move(text);
    return *this;
}

Argument& Argument::one_of(std::vector<std::string> values) {
    choices = std::move(values);
    value.clear();
    for (const auto& choice : choices)
        value += (value.empty() ? "" : "|") + choice + (choice.ends_with('=') ? "TEXT" : "");
    return *this;
}

Argument& Argument::short_name(std::string text, std::string other) {
    letter = std::move(text);
    other_letter = std::move(other);
    return *this;
}

Words Argument::short_names() const {
    Words names{letter, other_letter};
    std::erase(names, "");
    return names;
}

Argument& Arguments::queue(std::string& name) {
    return required("queue", name, "queue name").offers(Offer::queue);
}

Argument& Arguments::words_behind(std::string name, std::vector<std::string>& values,
                                  std::string help) {
    auto& argument = optional(std::move(name), values, std::move(help));
    argument.is_behind = true;
    return argument;
}

Argument& Arguments::flag(std::string name, bool& value, std::string help) {
    auto& argument = option(std::move(name), value, std::move(help));
    argument.kind = Argument::Kind::flag;
    argument.value.clear();
    argument.initial.clear();
    argument.assign = [&value](const std::string&) -> Status {
        value = true;
        return {};
    };
    return argument;
}

void Arguments::from_environment() {
    for (auto& argument : all_)
        if (argument.kind != Argument::Kind::positional) argument.from_environment();
}

Argument& Arguments::setting(std::string name, std::string help) {
    Argument argument;
    argument.name = std::move(name);
    argument.value = "TEXT";
    argument.help = std::move(help);
    // Shared, because the arguments may be moved after they were described.
    argument.assign = [given = given_,
                       key = key_of(argument.name)](const std::string& text) -> Status {
        given->emplace_back(key, text);
        return {};
    };
    all_.push_back(std::move(argument));
    return all_.back().never_empty();
}

void Arguments::connects(Schemes schemes) {
    const std::string named =
        schemes == Schemes::all ? "https, http, tcps or tcp" : "https or http";
    const auto begin = all_.size();
    setting("--context", "connect using this context; see cmq context list")
        .placeholder("NAME")
        .offers(Offer::context);
    setting("--endpoint", "broker URL (" + named + "); separate several with commas")
        .placeholder("URL");
    setting("--ca-file", "CA certificate (PEM) for verifying the broker")
        .placeholder("PATH")
        .offers(Offer::file);
    setting("--secret-id", "id of the key used to sign requests").placeholder("ID");
    setting("--secret-key-file", "read the secret key from this file")
        .placeholder("PATH")
        .offers(Offer::file);
    setting("--timeout", "time limit for the whole command").placeholder("DURATION");
    for (auto at = begin; at < all_.size(); ++at) all_[at].group = Argument::Group::connection;
}

void Arguments::connects_to_namespace(Schemes schemes) {
    connects(schemes);
    setting("--namespace", "act in this namespace; other namespaces require an operator key")
        .placeholder("NAMESPACE")
        .offers(Offer::name_space)
        .group = Argument::Group::connection;
}

Result<std::chrono::milliseconds> parse_retry_limit(const std::string& text) {
    constexpr std::chrono::milliseconds forever = std::chrono::years{100};  // Clocks can add this.
    if (text == "forever") return forever;
    const auto limit = config::parse_duration(text);
    if (!limit) return fail(Code::invalid, limit.error().message + "; for no limit, write forever");
    return std::min(*limit, forever);
}

void Arguments::retries(std::string usual) {
    auto& option = setting("--retry-for",
                           "how long to wait out each outage, or forever; if given, a sender also "
                           "waits at a full queue");
    option.placeholder("DURATION").initial = std::move(usual);
    option.assign = [store = option.assign](const std::string& text) -> Status {
        CMQ_TRY(parse_retry_limit(text));
        return store(text);
    };
}

void Arguments::output(std::initializer_list<Format> formats, std::vector<std::string> keys) {
    std::vector<std::string> names;
    for (const auto format : formats) {
        names.emplace_back(name_of(format));
        if (format == Format::table) names.emplace_back(wide_table);
    }
    names.emplace_back(name_of(Format::pattern));
    setting("--output", "output format; see cmq help output")
        .short_name("-o")
        .one_of(std::move(names));
    keys_ = std::move(keys);
}

void Arguments::general() {
    const auto begin = all_.size();
    setting("--color", "when to use color; by default on a terminal, unless NO_COLOR is set")
        .one_of({"auto", "always", "never"});
    Argument help;  // for help texts only: --help is handled before parsing
    help.kind = Argument::Kind::flag;
    help.name = "--help";
    help.letter = "-h";
    help.help = "show this help";
    help.assign = [](const std::string&) { return Status(); };
    all_.push_back(std::move(help));
    for (auto at = begin; at < all_.size(); ++at) all_[at].group = Argument::Group::general;
}

void Arguments::example(std::string line, std::string what) {
    examples_.push_back({std::move(line), std::move(what)});
}

void Arguments::about(std::string paragraph) { paragraphs_.push_back(std::move(paragraph)); }

void Arguments::heading(std::string title, Words options, std::string see) {
    headings_.emplace_back(OptionSection{std::move(title), {}, std::move(see)}, std::move(options));
}

void Arguments::show_defaults(const Pairs& defaults) {
    for (auto& argument : all_)
        for (const auto& [option, value] : defaults)
            if (argument.name == option) argument.initial = value;
}

ArgumentList Arguments::positionals() const {
    ArgumentList found;
    for (const auto& one : all_)
        if (one.kind == Argument::Kind::positional) found.push_back(&one);
    return found;
}

ArgumentList Arguments::options(Argument::Group group) const {
    ArgumentList found;
    for (const auto& one : all_)
        if (one.kind != Argument::Kind::positional && one.group == group) found.push_back(&one);
    return found;
}

std::vector<OptionSection> Arguments::sections() const {
    auto others = options(Argument::Group::own);
    std::vector<OptionSection> result;
    for (const auto& [section, names] : headings_) {
        result.push_back(section);
        for (const auto& name : names) {
            const auto found = std::ranges::find(others, name, &Argument::name);
            if (found == others.end()) continue;
            result.back().options.push_back(*found);
            others.erase(found);
        }
    }
    result.push_back({headings_.empty() ? "Options" : "Other options", std::move(others)});
    return result;
}

Status parse(Arguments& arguments, const Words& words) {
    Sorting sorting(arguments);
    CMQ_TRY(sorting.take(words));
    for (auto& slot : sorting.slots()) CMQ_TRY(assign(slot));
    return sorting.check_partners();
}

}  // namespace cmq::cmd
