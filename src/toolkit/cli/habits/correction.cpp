#include "cli/habits/correction.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "cli/habits/rewriting.h"
#include "config/invitation.h"

namespace cmq::cmd {
namespace habit {
namespace {

/// A command that some of the typed words may stand for.
struct Reading {
    Syntax syntax;
    Strings own{};  // the words of a row after the path
    std::string_view note{};
    std::size_t begin = 0, end = 0;    // of the typed words that name it
    bool is_literal = false;           // they are its name
    bool is_guess = false;             // at their spelling
    bool needs_named_subject = false;  // they name another command, unless an option says otherwise
};

Strings slice(const Strings& words, std::size_t begin, std::size_t end) {
    return {words.begin() + static_cast<std::ptrdiff_t>(begin),
            words.begin() + static_cast<std::ptrdiff_t>(end)};
}

std::string without_plural(const std::string& word) {
    return word.size() > 2 && word.ends_with('s') ? word.substr(0, word.size() - 1) : word;
}

/// Collects the readings of a command line, the most likely first.
class Readings {
public:
    Readings(const Grammar& grammar, const Strings& words) : grammar_(grammar), words_(words) {}

    void add_at(std::size_t begin, Failed failed);

    std::vector<Reading> all;
    std::string_view dead_end;  // the note of a row without a counterpart

private:
    std::string noun_of(const std::string& word) const;
    std::size_t add_literal(std::size_t last);
    void add_phrase(Strings parts);
    void add_verb(const std::string& noun, const std::string& verb);
    void add_ours(const std::string& noun, const Strings& ours, std::string_view note);
    bool add_path(const Strings& ours, std::string_view note, const std::string& subject = {});
    void add_misspelled(const Strings& typed);

    const Grammar& grammar_;
    const Strings& words_;
    std::size_t begin_ = 0, end_ = 0;
};

/// Returns our noun for a singular word, or nothing.
std::string Readings::noun_of(const std::string& word) const {
    if (const auto rows = rows_for(Habit::Kind::noun, word); !rows.empty())
        return std::string(rows.front()->ours);
    const auto is_in_group = [&](const std::string& path) { return path.starts_with(word + ' '); };
    return word == "message" || std::ranges::any_of(grammar_.paths, is_in_group) ? word : "";
}

/// subject  if given, the command's first argument must be that.
bool Readings::add_path(const Strings& ours, std::string_view note, const std::string& subject) {
    for (auto count = std::min<std::size_t>(ours.size(), 2); count > 0; --count) {
        auto syntax = grammar_.find(chained(slice(ours, 0, count), ' '));
        if (!syntax) continue;
        const auto& arguments = syntax->arguments;
        if (!subject.empty() && (arguments.empty() || lower(arguments.front().name) != subject))
            return false;
        all.push_back({std::move(*syntax), slice(ours, count, ours.size()), note, begin_, end_});
        return true;
    }
    return false;
}

/// Adds the command that has the verb `ours` for this noun. Without a noun, queues are meant.
void Readings::add_ours(const std::string& noun, const Strings& ours, std::string_view note) {
    const auto under = [&](const std::string& group) {
        auto path = ours;
        path.insert(path.begin(), group);
        return grammar_.find(group + ' ' + ours.front()) && add_path(path, note);
    };
    if (noun == "message") {  // never "queue delete"
        if (!add_path(ours, note) && ours.front() != "create" && ours.front() != "list" &&
            ours.front() != "show")
            under("queue");
    } else if (!noun.empty()) {
        if (!under(noun)) add_path(ours, note, noun);
    } else if (const bool is_for_queues = under("queue"); !add_path(ours, note) && !is_for_queues) {
        for (const auto& path : grammar_.paths)
            if (path.ends_with(' ' + ours.front())) under(path.substr(0, path.find(' ')));
    }
}

void Readings::add_verb(const std::string& noun, const std::string& verb) {
    add_ours(noun, {verb}, {});
    const auto first = all.size();
    for (const auto* row : rows_for(Habit::Kind::command, verb)) {
        if (row->ours == "!") dead_end = row->note;
        if (row->where.empty() || row->where == noun)
            add_ours(noun, words_in(row->ours), row->note);
    }
    // `get queues` lists, and `get queue NAME` does not search.
    const bool has_argument = end_ < words_.size() && !looks_like_option(words_[end_]);
    if (!has_argument && noun.empty()) return;
    std::stable_partition(
        all.begin() + static_cast<std::ptrdiff_t>(first), all.end(),
        [&](const Reading& one) { return one.syntax.path.ends_with(" list") != has_argument; });
}

void Readings::add_phrase(Strings parts) {
    bool is_plural = false;
    for (auto& part : parts) {
        const auto singular = without_plural(part);
        if (singular == part) continue;
        if (noun_of(singular).empty() && rows_for(Habit::Kind::command, singular).empty() &&
            !grammar_.find(singular) && singular != "attribute")
            continue;
        part = singular;
        is_plural = true;
    }
    for (; !parts.empty(); parts.erase(parts.begin())) {
        const auto noun = std::ranges::find_if(
            parts, [&](const std::string& part) { return !noun_of(part).empty(); });
        if (noun == parts.end() || parts.size() == 1) {
            if (noun != parts.end() && (is_plural || end_ == words_.size()) && *noun != "sub")
                add_verb(noun_of(*noun), *noun == "message" ? "peek" : "ls");
            if (noun == parts.end() || is_plural || *noun != noun_of(*noun))
                add_verb({}, chained(parts, ' '));
        } else {
            const auto ours = noun_of(*noun);
            auto others = parts;
            others.erase(others.begin() + (noun - parts.begin()));
            const auto verb = chained(others, ' ');
            for (const auto& phrase : {chained(parts, ' '), ours + ' ' + verb})
                for (const auto* row : rows_for(Habit::Kind::command, phrase))
                    if (row->where.empty()) add_ours({}, words_in(row->ours), row->note);
            add_verb(ours, verb);
            if (others.size() > 1) add_ours(ours, {chained(others, '-')}, {});
        }
        const bool is_owner = parts.size() > 1 && !noun_of(parts[0]).empty() &&
                              !noun_of(parts[1]).empty();  // `topic subscriptions`
        if (!is_owner && rows_for(Habit::Kind::prefix, parts.front()).empty()) break;
    }
}

void Readings::add_misspelled(const Strings& typed) {
    const auto group = typed.size() == 2 ? noun_of(typed.front()) + ' ' : "";
    Strings verbs;
    for (const auto& path : grammar_.paths)
        if (path.starts_with(group))
            verbs.push_back(path.substr(group.size(), path.find(' ', group.size()) - group.size()));
    const auto verb = grammar_.nearest(typed.back(), verbs);
    if (verb && add_path(words_in(group + *verb), {})) all.back().is_guess = true;
    if (typed.size() == 1) return;
    Strings nouns;
    for (const auto& one : grammar_.paths) nouns.push_back(one.substr(0, one.find(' ')));
    const auto noun = grammar_.nearest(typed.front(), nouns);
    if (noun && grammar_.find(*noun + ' ' + typed.back()) && add_path({*noun, typed.back()}, {}))
        all.back().is_guess = true;
}

/// Adds the command of ours that the words from begin_ to `last` begin with, and its neighbours.
/// Returns the end of its name, or begin_ if there is none.
std::size_t Readings::add_literal(std::size_t last) {
    if (!add_path(slice(words_, begin_, last), {})) return begin_;
    auto literal = std::move(all.back());
    all.pop_back();
    const auto end = literal.end = last - std::exchange(literal.own, {}).size();
    literal.is_literal = true;
    const bool is_one_word = end == begin_ + 1, has_arguments = !literal.syntax.arguments.empty();
    // `delete queue NAME` has swapped words. With a receipt handle, "queue" is a queue's name.
    const auto is_number = [](const std::string& word) { return parse_digits(word).has_value(); };
    if (is_one_word && last > end && std::ranges::none_of(words_, is_number)) {
        end_ = end + 1;
        const Strings swapped{noun_of(without_plural(words_[end])), words_[begin_]};
        if (grammar_.find(chained(swapped, ' '))) add_path(swapped, {});
    }
    all.push_back(std::move(literal));
    if (!is_one_word || (!has_arguments && last == end)) return end;
    const auto first = all.size();  // `publish --queue NAME`, `stop NAME`
    end_ = end;
    for (const auto* row : rows_for(Habit::Kind::command, words_[begin_]))
        add_ours({}, words_in(row->ours), row->note);
    for (auto at = first; at < all.size(); ++at) all[at].needs_named_subject = has_arguments;
    return end;
}

void Readings::add_at(std::size_t begin, Failed failed) {
    constexpr std::size_t phrase_words_max = 4;
    begin_ = begin;
    auto last = begin + 1;
    while (last < std::min(words_.size(), begin + phrase_words_max) &&
           !looks_like_option(words_[last]))
        ++last;
    const auto first = all.size();
    const auto literal_end = add_literal(last);
    if (failed == Failed::running) return;
    // After a command of ours that takes arguments, `jobs` is the name of a queue.
    if (literal_end > begin && literal_end < last && !all[first].syntax.arguments.empty() &&
        noun_of(words_[literal_end]) != words_[literal_end])
        return;
    for (end_ = last; end_ > literal_end; --end_)
        add_phrase(parts_of(chained(slice(words_, begin, end_), ' ')));
    // In `lpush jobs hello`, `jobs` is more likely a name than a noun that adds nothing.
    std::stable_partition(
        all.begin() + static_cast<std::ptrdiff_t>(first), all.end(), [&](const Reading& one) {
            const auto& word = words_[one.end - 1];
            const auto noun = noun_of(without_plural(word));
            return one.end == begin + 1 || one.syntax.path.find(' ') != std::string::npos ||
                   noun.empty() || noun == word;
        });
    if (all.size() > first || !dead_end.empty() || looks_like_option(words_[begin])) return;
    for (end_ = std::min(last, begin + 2); end_ > begin; --end_)
        add_misspelled(slice(words_, begin, end_));
}

/// Returns the words for a shell, with a placeholder for each that may hold a secret, or that an
/// error would show with escapes.
std::string without_secrets(const Strings& words) {
    std::string line, before;
    bool is_program = false;  // Of our own options, only --token takes a secret.
    for (const auto& word : words) {
        is_program = is_program || before == "--";
        const bool is_value = (is_program || before == "--token") && looks_like_option(before) &&
                              !before.ends_with("-file") && before.find('=') == before.npos &&
                              (names_a_secret(before) || before == "-u" || before == "--user");
        const auto name_end = word.find_last_of("=:");
        const bool is_pair = name_end != word.npos && names_a_secret(word.substr(0, name_end));
        const bool is_url = word.find("://") != word.npos && word.find_first_of("@?") != word.npos;
        const bool is_invitation = word.find(config::invitation_prefix) != word.npos;
        line += ' ';
        line += is_url                                 ? "URL"
                : is_pair && before == "--attribute"   ? "NAME=SECRET"
                : is_value || is_pair || is_invitation ? "SECRET"
                : has_control_characters(word)         ? "TEXT"
                                                       : shell_word(word);
        before = word;
    }
    return line;
}

Rewritten attempt(const Grammar& grammar, const Reading& reading, const Strings& words,
                  Liberty liberty) {
    auto own = reading.own;
    auto rest = slice(words, reading.end, words.size());
    const auto arguments_end = std::ranges::find_if(rest, looks_like_option) - rest.begin();
    const bool drops_arguments = std::erase(own, "*") > 0;
    if (const auto mark = std::ranges::find(own, "$"); mark != own.end()) {
        if (arguments_end == 0) return {.is_complete = false};
        const auto taken = rest.begin() + (drops_arguments ? 0 : arguments_end - 1);
        *mark = *taken;
        if (!drops_arguments) rest.erase(taken);
    }
    if (drops_arguments) rest.erase(rest.begin(), rest.begin() + arguments_end);
    const auto before = slice(words, 0, reading.begin);
    rest.insert(rest.begin(), before.begin(), before.end());
    auto result = rewrite(grammar, reading.syntax, own, rest, liberty);
    if (!reading.note.empty()) result.correction.notes.emplace_back(reading.note);
    if (reading.needs_named_subject && !result.names_subject) return {.is_complete = false};
    if (std::ranges::count(result.words, "--help") > 0 && !reading.is_literal)
        return {.words = {"--help"}};
    result.is_complete = result.is_complete && (result.is_changed || !reading.is_literal) &&
                         !(reading.is_guess && is_destructive(reading.syntax.path)) &&
                         grammar.accepts(reading.syntax.path, result.words);
    return result;
}

Correction best_of(const Grammar& grammar, const Strings& words, std::size_t from, Failed failed) {
    Readings readings(grammar, words);
    readings.add_at(std::min(from, words.size() - 1), failed);  // `--list` may be the command.
    // An unknown option before the command may have a value, as in `-h HOST -p PORT ping`.
    for (auto at = from; failed == Failed::parsing && at > 0 && at + 1 < words.size(); ++at) {
        if (!looks_like_option(words[at]) && !looks_like_option(words[at - 1])) break;
        if (!looks_like_option(words[at + 1])) readings.add_at(at + 1, failed);
    }
    std::optional<Correction> partial;
    for (const auto liberty : {Liberty::none, Liberty::gaps, Liberty::spelling})
        for (const auto& reading : readings.all) {
            if (reading.is_guess != (liberty == Liberty::spelling)) continue;
            auto result = attempt(grammar, reading, words, liberty);
            auto& correction = result.correction;
            correction.path = reading.syntax.path;
            correction.is_option_first = reading.begin > from;
            if (result.is_complete) {
                correction.line = "cmq " + correction.path + without_secrets(result.words);
                return correction;
            }
            if (!partial || reading.is_literal) partial = correction;
        }
    if (!partial && !readings.dead_end.empty()) return {.notes = {std::string(readings.dead_end)}};
    return partial.value_or(Correction{});
}

}  // namespace
}  // namespace habit

Correction correct(const Grammar& grammar, const std::vector<std::string>& words, std::size_t from,
                   Failed failed) {
    constexpr std::size_t line_bytes_max = 2'000;  // A longer suggestion would bury the error.
    if (habit::chained(words, ' ').size() > line_bytes_max) return {};
    if (words.size() < 2 || words.front() != "help" || habit::looks_like_option(words[1]) ||
        grammar.find("help " + words[1]))
        return habit::best_of(grammar, words, from, failed);
    auto asked = habit::slice(words, 1, words.size());
    asked.emplace_back("--help");
    return habit::best_of(grammar, asked, 0, Failed::parsing);
}

}  // namespace cmq::cmd
