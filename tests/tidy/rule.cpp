#include "tests/tidy/rule.h"

#include <doctest/doctest.h>
#include <fnmatch.h>

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string_view>

namespace cmq::tidy {
namespace {

/// Returns the offset of the quote that closes the one at `begin`, or else of the end of the line.
std::size_t end_of_literal(const std::string& text, std::size_t begin) {
    if (begin > 0 && text.compare(begin - 1, 2, "R\"") == 0) {
        const auto closing = ')' + text.substr(begin + 1, text.find('(', begin) - begin - 1);
        const auto end = text.find(closing + '"', begin);
        if (end != text.npos) return end + closing.size();
    }
    auto at = begin + 1;
    while (at < text.size() && text[at] != text[begin] && text[at] != '\n')
        at += text[at] == '\\' ? 2U : 1U;
    return std::min(at, text.size());
}

void blank(std::string& text, std::size_t begin, std::size_t end) {
    for (auto at = begin; at < end; ++at)
        if (text[at] != '\n') text[at] = ' ';
}

std::vector<Source> read_project() {
    std::vector<Source> files;
    const auto add = [&](const std::string& path) {
        const std::ifstream file(path);
        REQUIRE_MESSAGE(file.good(), path);
        std::ostringstream text;
        text << file.rdbuf();
        files.emplace_back(path, text.str());
    };
    add("README.md");
    for (const auto* folder : {"src", "cmd", "tests", "man"})
        for (const auto& entry : std::filesystem::recursive_directory_iterator(folder))
            if (entry.is_regular_file() && entry.path().parent_path().filename() != "__pycache__")
                add(entry.path());
    return files;
}

Sources within(const Scope& scope, const std::vector<Source>& files) {
    Sources selected;
    for (const auto& file : files) {
        bool is_selected = false;
        for (const auto& pattern : scope) {
            const bool excludes = pattern.starts_with('!');
            if (fnmatch(&pattern[excludes ? 1 : 0], file.path.c_str(), 0) == 0)
                is_selected = !excludes;
        }
        if (is_selected) selected.push_back(&file);
    }
    return selected;
}

}  // namespace

Source::Source(std::string name, std::string content)
    : path(std::move(name)), text(std::move(content)), code(text), syntax(text) {
    for (std::size_t at = 0; at < text.size(); ++at) {
        const auto begin = at;
        const auto separates_digits = [&] {
            return at > 0 && std::isxdigit(static_cast<unsigned char>(text[at - 1])) != 0;
        };
        if (text[at] == '/' && text[at + 1] == '/') {
            at = std::min(text.find('\n', at), text.size());
            blank(code, begin, at);
            blank(syntax, begin, at);
        } else if (text[at] == '"' || (text[at] == '\'' && !separates_digits())) {
            at = end_of_literal(text, at);
            blank(syntax, begin + 1, at);
        }
    }
}

std::string Source::quote(std::size_t offset) const {
    const auto number = std::ranges::count(std::string_view(text).substr(0, offset), '\n') + 1;
    return path + ':' + std::to_string(number) + ": " + line_at(text, offset);
}

std::string line_at(const std::string& text, std::size_t offset) {
    const auto begin = offset == 0 ? 0 : text.rfind('\n', offset - 1) + 1;
    return text.substr(begin, text.find('\n', offset) - begin);
}

Samples& Samples::also(const std::string& text) {
    auto files = all.front();
    files.front() = Source(files.front().path, text);
    all.push_back(std::move(files));
    return *this;
}

void enforce(const Scope& scope, const Samples& samples,
             const std::function<Strings(const Sources&)>& rule) {
    static const auto project = read_project();
    for (const auto& sample : samples.all)
        CHECK_MESSAGE(!rule(within(scope, sample)).empty(),
                      "the rule accepts its sample " << sample.at(0).quote(0));
    const auto sources = within(scope, project);
    REQUIRE(!sources.empty());
    for (const auto& objection : rule(sources)) FAIL_CHECK(objection);
}

void enforce_in_each(const Scope& scope, const Samples& samples,
                     const std::function<Offsets(const Source&)>& rule) {
    enforce(scope, samples, [&](const Sources& sources) {
        Strings found;
        for (const auto* source : sources)
            for (const auto offset : rule(*source)) found.push_back(source->quote(offset));
        return found;
    });
}

Pattern::Pattern(const std::string& text) {
    REQUIRE_MESSAGE(regcomp(&compiled_, text.c_str(), REG_EXTENDED | REG_NEWLINE) == 0, text);
}

Offsets Pattern::find_in(const std::string& text) const {
    Offsets found;
    const auto size = static_cast<regoff_t>(text.size());
    regmatch_t match{0, size};
    while (match.rm_so < size && regexec(&compiled_, text.c_str(), 1, &match, REG_STARTEND) == 0) {
        found.push_back(static_cast<std::size_t>(match.rm_so));
        match = {std::max(match.rm_eo, match.rm_so + 1), size};
    }
    return found;
}

}  // namespace cmq::tidy
