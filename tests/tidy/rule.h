// What the house rules of tidy.cpp are made of. Only enforce() has the project's files, and it
// takes a sample that must fail, so no rule can silently check nothing.
#pragma once

#include <regex.h>

#include <functional>
#include <string>
#include <vector>

namespace cmq::tidy {

using Strings = std::vector<std::string>;

struct Source {
    Source(std::string name, std::string content);
    /// Returns "PATH:NUMBER: LINE" for an offset in any of the three texts.
    std::string quote(std::size_t offset) const;

    std::string path;
    std::string text;
    std::string code;    // with spaces in place of comments
    std::string syntax;  // and of what is inside literals
};
using Sources = std::vector<const Source*>;

/// Patterns of paths, in which * also matches "/". One that begins with "!" takes files out again.
using Scope = Strings;

/// Each sample is a few files that break a rule. There is at least one.
struct Samples {
    explicit Samples(const std::vector<Source>& first) : all{first} {}
    Samples(const char* path, const std::string& text) : all{{Source(path, text)}} {}
    /// Adds a sample like the first, with another text in its first file.
    Samples& also(const std::string& text);

    std::vector<std::vector<Source>> all;
};

/// `rule` returns what it objects to: something in each sample, and nothing in the project.
void enforce(const Scope& scope, const Samples& samples,
             const std::function<Strings(const Sources&)>& rule);
/// The same for a rule that returns offsets in one file.
using Offsets = std::vector<std::size_t>;
void enforce_in_each(const Scope& scope, const Samples& samples,
                     const std::function<Offsets(const Source&)>& rule);

/// A POSIX regular expression, which searches many times faster than std::regex. ^ and $ match at
/// every line, and neither . nor [^x] matches a line break.
class Pattern {
public:
    explicit Pattern(const std::string& text);
    Pattern(const Pattern&) = delete;
    ~Pattern() { regfree(&compiled_); }

    /// Returns where the matches begin.
    Offsets find_in(const std::string& text) const;
    bool is_in(const std::string& text) const { return !find_in(text).empty(); }

private:
    regex_t compiled_{};
};

std::string line_at(const std::string& text, std::size_t offset);

}  // namespace cmq::tidy
