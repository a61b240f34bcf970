// The commands that findings name exist, with those options and that number of arguments.
#include <doctest/doctest.h>

#include <set>
#include <string>

#include "tests/support/process.h"
#include "tests/support/text.h"
#include "tests/unit/diagnosis/cases.h"

namespace cmq::support {
namespace {

/// Adds each command of cmq in `remedy`, also those in its comment.
void add_commands_of(std::string remedy, std::set<std::string>& commands) {
    const std::string nested = "\"$(cmq cluster token)\"";
    if (const auto at = remedy.find(nested); at != remedy.npos) {
        remedy.replace(at, nested.size(), "TOKEN");
        commands.emplace("cluster token");
    }
    remedy.insert(0, ": ");
    for (const std::string start : {": cmq ", "&& cmq "})
        for (auto at = remedy.find(start); at != remedy.npos; at = remedy.find(start, at)) {
            at += start.size();
            const auto command = remedy.substr(at, remedy.find_first_of("#;&>,", at) - at);
            commands.insert(command.substr(0, command.find_last_not_of(' ') + 1));
        }
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("remedies: cmq accepts the command line of each remedy") {
        std::set<std::string> commands;
        for (const auto& one : diagnosis::cases::all())
            for (const auto& finding : diagnose(diagnosis::cases::in_trouble(one)).findings)
                add_commands_of(finding.remedy, commands);
        CHECK(commands.contains("queue set q --rate RATE"));
        // The parser reports the first fault, and the last option keeps the command from running.
        // It is given twice, as a comment may name an option without its value.
        for (const auto& command : commands) {
            auto line = command;
            line.insert((command + " -- ").find(" -- "), " --zzz --zzz");
            const auto tried =
                run({"/bin/sh", "-c", "\"$0\" " + line, cmq_binary()}).with_status({2});
            CHECK_MESSAGE(has(tried.err, "there is no option \"--zzz\""), command, ": ", tried.err);
        }
    }
}

}  // namespace cmq::support
