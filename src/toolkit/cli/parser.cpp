#include "cli/parser.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <iterator>
#include <utility>

namespace cmq::cmd {
namespace {

// After `--name=` CLI11 takes the next word as the value, and newer versions turn `[[aa]]` into
// `[a]`. Such words pass through it with one more byte at the end.
constexpr char padding_byte = '\0';

std::string with_padding(const std::string& word) {
    const bool needs_it =
        word.ends_with('=') || word.ends_with(']') || word.ends_with(padding_byte);
    return needs_it ? word + padding_byte : word;
}

std::string without_padding(std::string text) {
    if (text.ends_with(padding_byte)) text.pop_back();
    return text;
}

bool may_occur(const OptionBinding& option, const std::vector<std::string>& words) {
    return std::ranges::any_of(words, [&](const std::string& word) {
        return word.starts_with(option.name) ||
               (!option.letter.empty() && word.starts_with(option.letter));
    });
}

/// Records one occurrence of `option`, which ends with `word`. Returns false if the word is more
/// than a flag: CLI11 itself accepts `--force=false` and `-fo`.
bool record_occurrence(const OptionBinding& option, const std::string& word, std::string value) {
    if (!option.takes_value) {
        if (word != option.name && word != option.letter) return false;
        value.clear();
    } else if (word != value && !word.starts_with("--") && value.starts_with('=')) {
        value.erase(0, 1);  // CLI11 reads -o=json as "=json"
    }
    option.values->push_back(std::move(value));
    return true;
}

/// Throws CLI::ConstructionError.
std::vector<std::string> run_cli11(const std::vector<OptionBinding>& options,
                                   const std::vector<std::string>& words) {
    std::vector<std::string> unread;  // CLI11 takes words from the back
    std::transform(words.rbegin(), words.rend(), std::back_inserter(unread), with_padding);
    const auto last_read = [&]() -> const std::string& {
        return words.at(words.size() - unread.size() - 1);
    };

    CLI::App app;
    app.set_help_flag();
    app.allow_extras();
    app.allow_windows_style_options(false);
    for (const auto& option : options) {
        std::string names(option.name);
        if (!option.letter.empty()) names.append(",").append(option.letter);
        CLI::callback_t record = [&](const CLI::results_t& results) {
            return record_occurrence(option, last_read(), without_padding(results.front()));
        };
        app.add_option(std::move(names), std::move(record))
            ->expected(option.takes_value ? 1 : 0)
            ->allow_extra_args(false)
            ->trigger_on_parse();
    }

    bool is_misused = false;
    try {
        app.parse(unread);
    } catch (const CLI::ParseError&) {  // the caller explains it, in our words
        is_misused = true;
    }
    auto others = app.remaining();
    for (auto& word : others) word = without_padding(std::move(word));
    if (is_misused) others.push_back(last_read());
    return others;
}

}  // namespace

Result<std::vector<std::string>> parse_options(const std::vector<OptionBinding>& options,
                                               const std::vector<std::string>& words) {
    // Declaring an option costs more than parsing it, and `cmq apply` parses once for each key.
    std::vector<OptionBinding> candidates;
    std::ranges::copy_if(options, std::back_inserter(candidates),
                         [&](const OptionBinding& option) { return may_occur(option, words); });
    if (candidates.empty()) return words;
    try {
        return run_cli11(candidates, words);
    } catch (const CLI::ConstructionError& error) {
        return fail(Code::internal, error.what());
    }
}

}  // namespace cmq::cmd
