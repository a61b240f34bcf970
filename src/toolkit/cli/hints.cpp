#include "cli/hints.h"

#include <algorithm>
#include <cctype>
#include <span>
#include <string_view>
#include <vector>

#include "base/text.h"
#include "cli/foreign_words.h"

namespace cmq::cmd {
namespace {

bool is_among(std::string_view word, std::string_view alternatives) {
    return std::ranges::count(split(alternatives, '|'), word) > 0;
}

std::vector<ForeignWord> rows_for(std::span<const ForeignWord> table, std::string_view word) {
    std::vector<ForeignWord> rows;
    for (const auto& row : table)
        if (is_among(word, row.theirs)) rows.push_back(row);
    return rows;
}

/// Returns the parts of `sendMessage`, `send_message` or `--send-message`, in lower case.
Words parts_of(std::string_view name) {
    std::string text;
    unsigned char before = 0;
    for (const char letter : name) {
        const auto code = static_cast<unsigned char>(letter);
        if (std::isupper(code) && std::islower(before)) text += ' ';
        text += letter == '-' || letter == '_' || letter == ':' ? ' ' : letter;
        before = code;
    }
    Words parts;
    for (const auto part : split(text, ' '))
        if (!part.empty()) parts.push_back(lower(part));
    return parts;
}

/// Returns the path of the command that `name` calls, or "".
std::string path_called(const Commands& commands, const std::string& name) {
    for (const auto& command : commands)
        if (is_same_command(command->path, name) || (!name.empty() && command->alias == name))
            return command->path;
    return {};
}

/// Returns the word that follows `start` in each path that begins with it.
Words words_after(const Commands& commands, const std::string& start) {
    Words words;
    for (const auto& command : commands)
        if (const std::string_view path = command->path; path.starts_with(start))
            words.emplace_back(split(path.substr(start.size()), ' ').front());
    return words;
}

/// Returns our noun for a word in the singular or the plural, or "".
std::string our_noun(const Commands& commands, const std::string& word) {
    const auto singular = word.ends_with('s') ? word.substr(0, word.size() - 1) : word;
    for (const auto& form : {word, singular}) {
        if (!words_after(commands, form + ' ').empty()) return form;
        if (const auto rows = rows_for(foreign_nouns, form); !rows.empty())
            return std::string(rows.front().ours);
    }
    return {};
}

/// A command's name, taken apart: `list-queues` has the noun "queue" and the verb "list".
struct Phrase {
    std::string whole;  // "list queues"
    std::string noun, verb;
    bool is_plural = false;
};

Phrase phrase_of(const Commands& commands, const std::string& name) {
    const auto parts = parts_of(name);
    Phrase phrase;
    Words verbs;
    for (const auto& part : parts) {
        if (const auto noun = our_noun(commands, part); noun.empty()) {
            verbs.push_back(part);
        } else {
            phrase.noun = noun;  // The last one counts, as in `topic subscriptions`.
            phrase.is_plural = part.ends_with('s') && part != "ns";
        }
    }
    phrase.whole = joined(parts, " ");
    phrase.verb = joined(verbs, " ");
    return phrase;
}

/// Returns the command that a row names, or else that verb for queues, or else for another noun.
Hint hint_of_row(const Commands& commands, const ForeignWord& row) {
    const std::string ours(row.ours);
    Words names{"queue " + ours, ours};  // `rm` removes a queue, and "delete" a message.
    for (const auto& noun : words_after(commands, "")) names.push_back(noun + ' ' + ours);
    for (const auto& name : names)
        if (const auto path = path_called(commands, name); !path.empty())
            return {path, std::string(row.note)};
    return {"", std::string(row.note)};
}

/// Returns our command for a phrase. A phrase with a noun never leads to another noun's command,
/// unless a row says so.
Hint translated(const Commands& commands, const Phrase& phrase) {
    if (const auto rows = rows_for(foreign_commands, phrase.whole); !rows.empty())
        return hint_of_row(commands, rows.front());
    const bool lists = phrase.is_plural && is_among(phrase.verb, "|get|show|describe");
    const ForeignWord own{"", lists ? std::string_view("list") : phrase.verb};
    if (phrase.noun.empty()) return hint_of_row(commands, own);
    auto rows = rows_for(foreign_commands, phrase.verb);
    rows.insert(rows.begin(), own);
    for (const auto& row : rows) {
        const auto name = phrase.noun + ' ' + std::string(row.ours);
        if (const auto path = path_called(commands, name); !path.empty()) return {path};
        if (const auto others = rows_for(foreign_commands, name); !others.empty())
            return hint_of_row(commands, others.front());
    }
    if (!is_among(phrase.noun, "queue|message")) return {};
    for (const auto& row : rows) {  // The commands for messages have no noun.
        const auto path = path_called(commands, std::string(row.ours));
        if (!path.empty() || !row.note.empty()) return {path, std::string(row.note)};
    }
    return {};
}

/// Returns the command or the group whose name is nearest to `first` and `second`, or "".
std::string nearest_command(const Commands& commands, const std::string& first,
                            const std::string& second) {
    auto noun = our_noun(commands, first);
    if (noun.empty()) noun = nearest(first, words_after(commands, "")).value_or("");
    if (auto path = path_called(commands, noun + ' ' + second); !path.empty()) return path;
    if (const auto verb = nearest(second, words_after(commands, noun + ' ')); verb)
        return noun + ' ' + *verb;
    return noun == first || noun == "message" ? "" : noun;
}

/// Returns the names that an option may have here: `--MessageGroupId` may be `--group`.
Words option_names_for(const std::string& name) {
    const bool is_letter = name.size() >= 2 && name[0] == '-' && name[1] != '-' &&
                           (name.size() == 2 || !std::isalpha(static_cast<unsigned char>(name[2])));
    if (is_letter) return {name.substr(1, 1)};  // -j, -j4, -I{}
    auto parts = parts_of(name);
    Words names{joined(parts, "-")};
    if (parts.size() > 1 && parts.front() == "message") {
        parts.erase(parts.begin());
        names.push_back(joined(parts, "-"));
    }
    if (parts.size() > 1 && is_among(parts.back(), "seconds|secs|name|url|arn|id")) {
        parts.pop_back();
        names.push_back(joined(parts, "-"));
    }
    return names;
}

}  // namespace

std::string Hint::text() const {
    std::string text;
    if (!name.empty() && name == upper(name)) {
        text = "; " + name + " is an argument, so leave out the option name";
    } else if (!name.empty()) {
        text = ", did you mean " + in_quotes(name);
    }
    return note.empty() ? text : text + "; " + note;
}

Hint hint_for_command(const Commands& commands, Words words) {
    while (words.size() > 1 && is_among(words.front(), "aws|sqs|sns|nats|cmq"))
        words.erase(words.begin());
    const auto& first = words.front();
    // After `delete-queue`, the word "users" is a name and no noun.
    const auto alone = phrase_of(commands, first);
    const bool goes_on = (alone.noun.empty() || alone.verb.empty()) && words.size() > 1;
    const auto second = goes_on && !words[1].starts_with('-') ? words[1] : "";
    for (const auto& name : {first + ' ' + second, first})
        if (auto hint = translated(commands, phrase_of(commands, name)); !hint.text().empty())
            return hint;
    return {first.starts_with('-') ? "" : nearest_command(commands, first, second)};
}

Hint hint_for_option(const std::string& path, const Arguments& arguments, const std::string& name) {
    const auto has = [&](std::string_view ours) {
        return std::ranges::any_of(arguments.all(), [&](const Argument& one) {
            const bool is_option = one.kind != Argument::Kind::positional;
            return !one.is_behind && ours == (is_option ? one.name : upper(one.name));
        });
    };
    for (const auto& spelling : option_names_for(name)) {
        for (const auto& ours : {"--" + spelling, upper(spelling)})
            if (has(ours)) return {ours};
        for (const auto& row : rows_for(foreign_options, spelling))
            if (path.ends_with(row.verb) && (row.ours.empty() || has(row.ours)))
                return {std::string(row.ours), std::string(row.note)};
    }
    return {};
}

std::string swapped_command(const Commands& commands, const std::string& path, const Words& words) {
    // Before a receipt handle, "queue" is the name of a queue.
    const auto is_number = [](const std::string& word) { return parse_digits(word).has_value(); };
    if (words.empty() || std::ranges::any_of(words, is_number)) return {};
    return path_called(commands, our_noun(commands, words.front()) + ' ' + path);
}

}  // namespace cmq::cmd
