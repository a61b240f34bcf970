// cli/habits/correction.h: turns a command line in the manner of another tool into ours.
//
//     send-message --queue-url URL/orders --message-body hi   -->   cmq send orders hi
//
// Rules come from the commands' own descriptions: the order and number of nouns, the spelling of
// options, arguments given as options and the reverse, units. cli/habits/table.h has the rest.
// The result is only shown, never run.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cmq::cmd {

/// What a command takes.
struct Syntax {
    struct Parameter {
        std::string name;    // "--wait", or "QUEUE" for an argument
        std::string letter;  // "-o"; empty: none
        std::string value;   // "DURATION"; empty for a flag
        std::vector<std::string> choices;
        bool is_required = false;
        bool is_repeated = false;
        bool is_own = false;  // not shared by many commands
    };
    std::string path;
    std::vector<Parameter> arguments{}, options{};
    bool takes_program = false;  // after --
};

struct Grammar {
    using Strings = std::vector<std::string>;
    Strings paths;
    /// Returns the command that has this path, or an alias of it.
    std::function<std::optional<Syntax>(const std::string&)> find;
    /// Asks the parser about the words that follow a path.
    std::function<bool(const std::string&, const Strings&)> accepts;
    std::optional<std::string> (*nearest)(std::string_view, const Strings&);
};

struct Correction {
    std::string path{};      // of the command that was meant; empty: unknown
    std::string line{};      // for a shell, without secrets; empty unless the parser accepts it
    std::string option{};    // the first one that the command does not have
    std::string obstacle{};  // the first option that has no counterpart either
    std::vector<std::string> notes{};
    bool is_option_first = false;  // what stands in the place of the command is a value
};

enum class Failed { parsing, running };

/// from    the position of the first word that is no option or its value.
/// failed  running: the words were accepted, so only evident habits count.
Correction correct(const Grammar& grammar, const std::vector<std::string>& words, std::size_t from,
                   Failed failed);

}  // namespace cmq::cmd
