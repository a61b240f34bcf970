#include "cli/habits/rewriting.h"

#include <algorithm>
#include <cctype>
#include <deque>
#include <map>
#include <utility>

#include "base/text.h"

namespace cmq::cmd::habit {
namespace {

using Parameter = Syntax::Parameter;

constexpr auto default_https_port = "7800";

bool is_among(std::string_view word, std::string_view alternatives) {
    return std::ranges::count(split(alternatives, '|'), word) > 0;
}

bool starts_with_digit(std::string_view word) { return word.find_first_of("0123456789") == 0; }

/// Returns the last part of a queue's URL or of an ARN.
std::string resource_name(const std::string& word) {
    const bool is_address = word.starts_with("arn:") || word.find("://") != word.npos;
    return is_address ? word.substr(word.find_last_of(":/") + 1) : word;
}

/// `5` is 5s, and `5min` is 5m. Returns nothing for a text of another form.
std::optional<std::string> with_unit(const std::string& text) {
    const auto end = std::min(text.find_first_not_of("0123456789"), text.size());
    if (end == 0 || text == "0") return {};
    const auto unit = lower(trimmed(std::string_view(text).substr(end)));
    if (unit.empty()) return text.substr(0, end) + 's';
    if (!is_among(unit, "sec|secs|second|seconds|min|mins|minute|minutes|hr|hour|hours|day|days"))
        return {};
    return text.substr(0, end) + unit[0];
}

/// Returns the names that an option may have here: `--MessageGroupId` may be `--group`.
Strings names_for(const std::string& typed) {
    if (typed.size() == 2) return {typed.substr(1)};
    auto parts = parts_of(typed);
    Strings names{chained(parts, '-')};
    if (parts.size() > 1 && parts.front() == "message") {
        parts.erase(parts.begin());
        names.push_back(chained(parts, '-'));
    }
    if (parts.size() > 1 && is_among(parts.back(), "seconds|secs|name|url|arn|id")) {
        parts.pop_back();
        names.push_back(chained(parts, '-'));
    }
    return names;
}

/// Tells which of several meanings a word has, by the form of its value.
bool suits(const Parameter& option, const std::string& value) {
    if (option.value == "N") return parse_digits(value).has_value();
    return option.value != "DURATION" || starts_with_digit(value) || value == "forever";
}

class Rewriter {
public:
    Rewriter(const Grammar& grammar, const Syntax& syntax, Liberty liberty)
        : grammar_(grammar), syntax_(syntax), liberty_(liberty) {}

    Rewritten run(const Strings& own, const Strings& typed);

private:
    const Parameter* find(const std::string& name) const;
    bool is_full() const;
    std::string next();
    void take_word(const std::string& word);
    bool take_extra(const std::string& word);
    bool take_option(const std::string& word);
    bool take_habit(const std::string& name);
    bool take_guess(const std::string& name);
    bool take_row(const Habit& row);
    bool take_parameter(const Parameter& parameter);
    void put(const Parameter& parameter, std::string value);
    std::string corrected(const Parameter& option, const std::string& value) const;
    Strings arguments();

    const Grammar& grammar_;
    const Syntax& syntax_;
    Liberty liberty_;
    std::deque<std::string> unread_;
    std::optional<std::string> attached_;  // to the option that is being read
    std::map<std::string, Strings> named_;
    Strings unnamed_, options_, program_;
    std::string host_, port_;
    bool has_pairs_ = false;  // options are written NAME=VALUE, as for rabbitmqadmin
    Rewritten result_;
};

const Parameter* Rewriter::find(const std::string& name) const {
    for (const auto* list : {&syntax_.options, &syntax_.arguments})
        for (const auto& one : *list)
            if (one.name == name || (!name.empty() && one.letter == name)) return &one;
    return nullptr;
}

bool Rewriter::is_full() const {
    return unnamed_.size() + named_.size() >= syntax_.arguments.size() &&
           std::ranges::none_of(syntax_.arguments, &Parameter::is_repeated);
}

/// Takes the value of the option that is being read.
std::string Rewriter::next() {
    if (!attached_ && unread_.empty()) result_.is_complete = false;
    if (attached_ || unread_.empty()) return std::exchange(attached_, {}).value_or("");
    auto word = std::move(unread_.front());
    unread_.pop_front();
    return word;
}

void Rewriter::take_word(const std::string& word) {
    const bool may_be_body = find("BODY") && !has_pairs_ && unnamed_.size() + named_.size() > 0;
    const bool is_pair = !may_be_body && word.find('=') != word.npos && word.find('=') > 1;
    if (!program_.empty()) return program_.push_back(word);
    if (is_pair && take_option("--" + word)) {
        result_.is_changed = has_pairs_ = true;
    } else if (!is_full()) {
        unnamed_.push_back(word);
    } else {
        result_.is_changed = true;
        if (!take_extra(word)) result_.is_complete = false;
    }
}

/// Finds a place for an argument too many.
bool Rewriter::take_extra(const std::string& word) {
    if (find("BODY")) {
        if (liberty_ == Liberty::none || named_.contains("BODY") || unnamed_.empty()) return false;
        unnamed_.back() += ' ' + word;
        return true;
    }
    if (const auto* option = find("--" + word); option && !is_destructive(word))
        return take_parameter(*option);
    if (!syntax_.takes_program || starts_with_digit(word) || word.find(':') != word.npos)
        for (const auto* row : rows_for(Habit::Kind::extra, "")) {
            attached_ = word;
            if (take_row(*row)) return true;
        }
    attached_.reset();
    if (!syntax_.takes_program || liberty_ == Liberty::none) return false;
    program_.push_back(word);
    return true;
}

bool Rewriter::take_option(const std::string& word) {
    auto name = word.substr(0, word.find('='));
    attached_.reset();
    if (name != word) attached_ = word.substr(name.size() + 1);
    if (word[1] != '-' && word.size() > 2 && name.size() > 2 &&
        (starts_with_digit(word.substr(2)) || word[2] == '{' || word.starts_with("-oj"))) {
        name = word.substr(0, 2);  // -j4, -I{}, -ojson
        attached_ = word.substr(2);
    }
    const bool is_host = name == "-h" && !unread_.empty() && !looks_like_option(unread_.front());
    if (const auto* known = find(name); known && !is_host) return take_parameter(*known);
    if (!program_.empty()) {
        program_.push_back(word);
        return true;
    }
    const bool is_taken = take_habit(name) || take_guess(name);
    result_.is_changed |= is_taken;
    return is_taken;
}

/// Tries the command's own names in other spellings, and the table.
bool Rewriter::take_habit(const std::string& name) {
    for (const auto& bare : names_for(name)) {
        const auto singular = bare.ends_with('s') ? bare.substr(0, bare.size() - 1) : bare;
        for (const auto& form : {bare, singular, bare + 's'})
            if (const auto* option = find("--" + form);
                option && (form == bare || !is_destructive(form)))
                return take_parameter(*option);
        for (const auto& argument : syntax_.arguments)
            if (lower(argument.name) == bare) return take_parameter(argument);
        for (const auto& option : syntax_.options)
            if (option.is_own && std::ranges::count(option.choices, bare) > 0 && !attached_) {
                put(option, bare);  // --delayed is --phase delayed
                return true;
            }
        for (const auto* row : rows_for(Habit::Kind::option, bare))
            if (take_row(*row)) return true;
    }
    return false;
}

/// Tries a letter as an initial, and a longer name as an abbreviation or a typing error.
bool Rewriter::take_guess(const std::string& name) {
    Strings candidates;
    for (const auto& argument : syntax_.arguments)
        candidates.push_back("--" + lower(argument.name));
    for (const auto& option : syntax_.options)
        if (option.name != "--help" && (option.is_own || name.size() > 2))
            candidates.push_back(option.name);
    const auto bare = names_for(name).front();
    const auto meant = grammar_.nearest("--" + bare, candidates);
    // The line would show the value of `--secretkey` as that of --secret-id.
    if (!meant || is_destructive(*meant) || names_a_secret(name)) return false;
    if (bare.size() < 3 && !meant->starts_with("--" + bare)) return false;
    return take_habit(*meant);
}

/// Returns false, and changes nothing, if the row is not for this command or this value.
bool Rewriter::take_row(const Habit& row) {
    if (!row.where.empty() && std::ranges::count(words_in(syntax_.path), row.where) == 0)
        return false;
    auto ours = words_in(row.ours);
    const bool drops_value = std::erase(ours, "*") > 0;
    const auto value = attached_.value_or(unread_.empty() ? "" : unread_.front());
    const bool has_value = attached_ || (!unread_.empty() && !looks_like_option(value));
    const auto* target = ours.empty() ? nullptr : find(ours.front());
    if (row.ours == "!") {
        result_.is_complete = false;
    } else if (row.ours == "-- $") {
        if (!syntax_.takes_program || !has_value) return false;
        if (value.find(' ') != value.npos) program_ = {"sh", "-c"};
        program_.push_back(next());
    } else if (row.ours == ",") {
        auto list = next();
        if (list.starts_with('{')) std::ranges::replace(list, ':', '=');
        std::erase_if(list, [](char one) {
            return std::string_view("{}\" ").find(one) != std::string_view::npos;
        });
        for (const auto pair : split(list, ',')) unread_.push_front("--" + std::string(pair));
    } else if (!ours.empty() && !target) {
        return false;
    } else if (ours.size() == 1) {
        if (drops_value && has_value) next();
        take_parameter(*target);
    } else if (const auto at = row.ours.find('$'); at != row.ours.npos) {
        const bool is_port = ours[1] == ":$";
        if (!has_value || !suits(*target, value) || (is_port && !parse_digits(value))) return false;
        if (ours[1] == "$") take_parameter(*target);
        if (is_port) port_ = next();
        if (ours[1] != "$" && !is_port) put(*target, next() + ours[1].substr(1));
        unread_.insert(unread_.begin(), ours.begin() + 2, ours.end());
    } else {
        if (drops_value && !has_value) return false;
        // `--auto-ack=false` asks for the opposite of what the row gives.
        if (row.note.empty() && is_among(lower(value), "false|no|off")) return false;
        if (target) put(*target, ours[1]);
        if (drops_value) next();
    }
    if (!row.note.empty()) result_.correction.notes.emplace_back(row.note);
    return true;
}

bool Rewriter::take_parameter(const Parameter& parameter) {
    const bool is_switch = parameter.value == "on|off";
    const bool has_truth =
        !unread_.empty() && is_among(unread_.front(), "on|off|true|false|yes|no");
    if (parameter.value.empty()) {
        const auto truth = lower(attached_.value_or("true"));
        result_.is_changed |= attached_.has_value();
        result_.is_complete &= !attached_ || (parameter.is_own && is_among(truth, "true|false"));
        if (truth == "true") put(parameter, {});
    } else if (is_switch && !attached_ && !has_truth) {
        result_.is_changed = true;
        put(parameter, "on");
    } else {
        auto value = next();
        if (parameter.value == "DURATION" && !unread_.empty() &&
            !starts_with_digit(unread_.front()) && with_unit(value + unread_.front()))
            value += next();  // 5 minutes
        put(parameter, std::move(value));
    }
    return true;
}

void Rewriter::put(const Parameter& parameter, std::string value) {
    if (parameter.name == "BODY" && find("--file"))
        for (const std::string_view mark : {"@", "file://"})
            if (value.starts_with(mark)) return put(*find("--file"), value.substr(mark.size()));
    if (!parameter.name.starts_with('-')) return named_[parameter.name].push_back(value);
    const auto better = corrected(parameter, value);
    result_.is_changed |= better != value;
    if (parameter.name == "--endpoint" && host_.empty() && !better.empty()) {
        host_ = better;
        return;
    }
    const auto& name = parameter.letter == "-o" ? parameter.letter : parameter.name;
    if (parameter.value.empty() && std::ranges::count(options_, name) > 0) return;
    options_.push_back(name);
    if (!parameter.value.empty()) options_.push_back(better);
}

std::string Rewriter::corrected(const Parameter& option, const std::string& value) const {
    const auto is_choice = [&](std::string_view word) {
        return std::ranges::count(option.choices, word) > 0;
    };
    if (value.empty() || is_choice(value)) return value;
    if (is_choice(lower(value))) return lower(value);
    for (const auto* row : rows_for(Habit::Kind::value, lower(value)))
        if (is_choice(row->ours)) return std::string(row->ours);
    if (option.value == "DURATION" || option.value == "MIN..MAX")
        return with_unit(value).value_or(value);
    if (option.value == "QUEUE") return resource_name(value);
    if (option.value == "TARGET" && (value.starts_with("arn:") || value.find(':') == value.npos))
        return "queue:" + resource_name(value);
    if (option.name != "--attribute") return value;
    if (value.find("DataType") != value.npos) return option.value;  // Amazon's structure
    const auto colon = value.find(':');                             // a header
    if (colon == value.npos || value.find('=') != value.npos) return value;
    return value.substr(0, colon) + '=' +
           std::string(trimmed(std::string_view(value).substr(colon + 1)));
}

/// Returns the positional arguments in their order.
Strings Rewriter::arguments() {
    Strings all;
    result_.names_subject =
        !syntax_.arguments.empty() && named_.contains(syntax_.arguments[0].name);
    auto unused = unnamed_.begin();
    for (const auto& argument : syntax_.arguments) {
        auto values = named_[argument.name];
        while (unused != unnamed_.end() && (values.empty() || argument.is_repeated))
            values.push_back(*unused++);
        if (values.empty() && argument.is_required) {
            values.push_back(argument.name);
            result_.is_complete &= liberty_ != Liberty::none;
        }
        result_.is_complete &= values.size() <= 1 || argument.is_repeated;
        for (const auto& value : values) {
            const bool is_name = is_among(argument.name, "QUEUE|TOPIC|TO");
            all.push_back(is_name ? resource_name(value) : value);
            if (argument.name == "SEARCH") std::erase(all.back(), '*');
            result_.is_changed |= all.back() != value;
            if (argument.name == "SEARCH" && all.back().empty()) all.pop_back();
        }
    }
    result_.is_complete &= unused == unnamed_.end();
    return all;
}

Rewritten Rewriter::run(const Strings& own, const Strings& typed) {
    const auto end = std::ranges::find(typed, "--");
    unread_.assign(own.begin(), own.end());
    unread_.insert(unread_.end(), typed.begin(), end);
    while (!unread_.empty()) {
        attached_.reset();
        const auto word = next();
        if (!looks_like_option(word)) {
            take_word(word);
            continue;
        }
        const auto name = word.substr(0, word.find('='));
        const bool is_known = (find(name) && name != "-h") || !program_.empty() ||
                              (find("-o") && word.starts_with("-oj"));
        if (!is_known && result_.correction.option.empty()) result_.correction.option = name;
        if (take_option(word)) continue;
        result_.is_complete = false;
        if (result_.correction.obstacle.empty()) result_.correction.obstacle = name;
    }
    auto& behind = syntax_.takes_program ? program_ : unnamed_;
    if (end != typed.end()) behind.insert(behind.end(), end + 1, typed.end());
    if (!host_.empty() || !port_.empty()) {
        auto url = host_.empty() ? "localhost" : host_;
        if (!port_.empty() || url.find(':') == url.npos)
            url += ':' + (port_.empty() ? default_https_port : port_);
        if (url.find("://") == url.npos) url.insert(0, "https://");
        result_.is_changed |= url != host_;
        options_.insert(options_.end(), {"--endpoint", url});
    }
    for (const auto& option : syntax_.options)
        if (option.is_required && liberty_ != Liberty::none &&
            std::ranges::count(options_, option.name) == 0)
            options_.insert(options_.end(), {option.name, option.value});
    auto first = arguments(), second = options_;
    if (std::ranges::any_of(first, looks_like_option)) {
        first.insert(first.begin(), "--");
        std::swap(first, second);
    } else if (!program_.empty()) {
        second.emplace_back("--");
    }
    for (const auto* part : {&first, &second, &program_})
        result_.words.insert(result_.words.end(), part->begin(), part->end());
    return std::move(result_);
}

}  // namespace

Rewritten rewrite(const Grammar& grammar, const Syntax& syntax, const Strings& own,
                  const Strings& typed, Liberty liberty) {
    return Rewriter(grammar, syntax, liberty).run(own, typed);
}

Strings parts_of(std::string_view word) {
    std::string text;
    unsigned char before = 0;
    for (const char letter : word) {
        const auto code = static_cast<unsigned char>(letter);
        if (std::isupper(code) && std::islower(before)) text += ' ';
        text += letter == '-' || letter == '_' || letter == ':' ? ' ' : letter;
        before = code;
    }
    return words_in(lower(text));
}

Strings words_in(std::string_view text) {
    Strings words;
    for (const auto word : split(text, ' '))
        if (!word.empty()) words.emplace_back(word);
    return words;
}

std::string chained(const Strings& words, char between) {
    std::string text;
    for (const auto& word : words) text += between + word;
    return text.erase(0, 1);
}

std::vector<const Habit*> rows_for(Habit::Kind kind, std::string_view theirs) {
    std::vector<const Habit*> rows;
    for (const auto& row : habits())
        if (row.kind == kind && (row.theirs == theirs || is_among(theirs, row.theirs)))
            rows.push_back(&row);
    return rows;
}

bool is_destructive(const std::string& name) {
    return std::ranges::any_of(parts_of(name), [](const std::string& part) {
        return is_among(part,
                        "delete|remove|purge|prune|reset|cancel|rollback|drain|replace|restore|"
                        "repair|apply|stop|disable|rotate|yes|lost|contents|consume");
    });
}

bool names_a_secret(const std::string& text) {
    const auto small = lower(text);
    return std::ranges::any_of(
        split("secret|token|passw|authorization|cookie|api-key|api_key|apikey", '|'),
        [&](std::string_view part) { return small.find(part) != small.npos; });
}

bool looks_like_option(std::string_view word) {
    return word.size() > 1 && word[0] == '-' && !starts_with_digit(word.substr(1));
}

}  // namespace cmq::cmd::habit
