// support/remedy.h: follows the advice of `cmq doctor`, as a person at a shell would.
#pragma once

#include <source_location>
#include <string>
#include <utility>
#include <vector>

#include "tests/support/await.h"
#include "tests/support/command.h"
#include "tests/support/good.h"

namespace cmq::support {

struct OnCall {
    using Edits = std::vector<std::pair<std::string, std::string>>;

    ProcessOptions options{};

    Outcome shell(const std::string& script,
                  std::source_location place = std::source_location::current()) const {
        return Command(options).shell(script, place);
    }

    /// Returns a field of the first finding of that kind; empty: there is none.
    std::string finding(const std::string& kind, const std::string& field = "remedy") const {
        const auto lines =
            '\n' +
            shell("cmq doctor -o 'template={finding} {" + field + "}'").with_status({0, 1}).out;
        const auto at = lines.find('\n' + kind + ' ');
        if (at == lines.npos) return {};
        const auto from = at + kind.size() + 2;
        return lines.substr(from, lines.find('\n', from) - from);
    }

    /// Returns the remedy.
    std::string await_finding(const std::string& kind) const {
        std::string remedy;
        await(kind, [&] { return !(remedy = finding(kind)).empty(); }, {.seen = [this] {
                  return shell("cmq doctor").with_status({0, 1}).out;
              }});
        return remedy;
    }

    /// A doctor that could not look proves nothing.
    void await_end(const std::string& kind) const {
        await("the end of " + kind, [&] {
            const auto report = shell("cmq doctor -o json").with_status({0, 1}).out;
            const auto names = [&report](const std::string& word) {
                return report.find('"' + word + '"') != report.npos;
            };
            return names("findings") && !names(kind) && !names("not-checked") &&
                   !names("unreachable");
        });
    }

    /// Waits for the finding, and runs its remedy. `edits` fill in its placeholders.
    void follow(const std::string& kind, const Edits& edits = {}) const {
        auto remedy = await_finding(kind);
        for (const auto& [placeholder, value] : edits)
            if (const auto at = remedy.find(placeholder); at != remedy.npos)
                remedy.replace(at, placeholder.size(), value);
        good(shell(remedy));
    }

    void cure(const std::string& kind, const Edits& edits = {}) const {
        follow(kind, edits);
        await_end(kind);
    }
};

}  // namespace cmq::support
