// Completions for bash, zsh and fish. Queue names come from the broker itself, which answers in
// milliseconds.
#include <set>

#include "base/text.h"
#include "cli/docs/docs.h"

namespace cmq::cmd {
namespace {

constexpr const char* completions_note = "# Written by cmq docs completions; do not edit.\n";

std::vector<std::string> option_names(const Arguments& arguments) {
    std::vector<std::string> names;
    for (const auto& argument : arguments.all()) {
        if (argument.kind == Argument::Kind::positional) continue;
        names.push_back(argument.name);
        for (const auto& letter : argument.short_names()) names.push_back(letter);
    }
    return names;
}

/// The first words of all commands, sorted.
std::vector<std::string> first_words(const Commands& commands) {
    std::set<std::string> words;
    for (const auto& command : commands) {
        words.insert(command->path.substr(0, command->path.find(' ')));
        if (!command->alias.empty()) words.insert(command->alias);
    }
    return {words.begin(), words.end()};
}

std::vector<std::string> second_words(const Commands& commands, const std::string& group) {
    std::vector<std::string> words;
    for (const auto& command : commands)
        if (command->path.starts_with(group + ' '))
            words.push_back(command->path.substr(group.size() + 1));
    return words;
}

/// The summary of a command, or the verbs of a group.
std::string summary_of(const Commands& commands, const std::string& word) {
    for (const auto& command : commands)
        if (command->path == word || command->alias == word) return command->summary;
    return joined(second_words(commands, word), " ");
}

/// Arguments are completed after these verbs too, but only a command's own verb is offered.
Words synonym_verbs() {
    return {"add", "create", "delete", "remove", "create-shard", "delete-shard"};
}

/// A command's path, alias and synonym.
Words spellings_of(const Command& command) {
    Words all{command.path};
    if (!command.alias.empty()) all.push_back(command.alias);
    for (const auto& verb : synonym_verbs()) {
        const auto other = command.path.substr(0, command.path.rfind(' ') + 1) + verb;
        if (other != command.path && is_same_command(command.path, other)) all.push_back(other);
    }
    return all;
}

/// A command's spellings as a pattern of `case`.
std::string pattern_of(const Command& command) {
    auto all = spellings_of(command);
    for (auto& one : all) one = shell_quoted(one);
    return joined(all, "|");
}

std::string bash_words(const std::string& words) { return "_cmq_words " + words; }

/// How bash makes the candidates of an argument.
std::string bash_candidates(const Argument& argument) {
    if (!argument.choices.empty()) return bash_words(shell_quoted(joined(argument.choices, " ")));
    switch (argument.offer) {
        case Offer::file:
            return "_cmq_files -f";
        case Offer::directory:
            return "_cmq_files -d";
        case Offer::queue:
            return "_cmq_names queue list";
        case Offer::context:
            return "_cmq_names context list";
        case Offer::name_space:
            return "_cmq_names namespace list";
        case Offer::key:
            return "_cmq_names key list";
        case Offer::nothing:
            return "COMPREPLY=()";
    }
    return "COMPREPLY=()";
}

/// `path:option) candidates` and `path:) candidates` for the first positional argument.
std::string bash_cases(const Described& described) {
    const auto& [command, arguments] = described;
    std::string inner;
    for (const auto& argument : arguments.all()) {
        if (argument.kind != Argument::Kind::option) continue;
        inner += "                " + argument.name;
        for (const auto& letter : argument.short_names()) inner += '|' + letter;
        inner += ") " + bash_candidates(argument) + "; return;;\n";
    }
    const auto positionals = arguments.positionals();
    std::string text = "        " + pattern_of(*command) + ")\n";
    if (!inner.empty()) text += "            case \"$before\" in\n" + inner + "            esac\n";
    text += "            if [[ \"$word\" == -* ]]; then\n                " +
            bash_words(shell_quoted(joined(option_names(arguments), " "))) + '\n';
    if (!positionals.empty())
        text += "            else\n                " + bash_candidates(*positionals.front()) + '\n';
    return text + "            fi;;\n";
}

std::string bash_groups(const Commands& commands) {
    std::string text;
    for (const auto& word : first_words(commands)) {
        const auto verbs = second_words(commands, word);
        if (!verbs.empty())
            text += "        " + word + ") verbs=" + shell_quoted(joined(verbs, " ")) + ";;\n";
    }
    return text;
}

Page bash_page(const Commands& commands) {
    std::string text = completions_note;
    text +=
        "# shellcheck shell=bash\n"
        "# All this also runs in a shell with `set -eu`, or another IFS.\n"
        "# Completes fixed words: compgen expands them, so they never come from a broker.\n"
        "_cmq_words() {\n"
        "    mapfile -t COMPREPLY < <(compgen -W \"$1\" -- \"$word\")\n"
        "}\n"
        "# Names come from a broker that may be anybody's, and are never evaluated. Queues and\n"
        "# contexts have no others.\n"
        "_cmq_names() {\n"
        "    local - IFS=$'\\n' name names\n"
        "    set -f\n"
        "    names=$(CMQ_TIMEOUT=1s cmq \"$@\" -o plain 2>/dev/null) || true\n"
        "    COMPREPLY=()\n"
        "    for name in $names; do  # patterns and a whole text: a thousand names in 20 ms\n"
        "        if [[ \"$name\" == \"$word\"* && \"$name\" == [[:alnum:]]* && "
        "\"$name\" != *[^[:alnum:]._-]* ]]; then\n"
        "            COMPREPLY+=(\"$name\")\n"
        "        fi\n"
        "    done\n"
        "}\n"
        "# Bash quotes file names where it knows that they are file names.\n"
        "_cmq_files() {\n"
        "    compopt -o filenames 2>/dev/null || true\n"
        "    mapfile -t COMPREPLY < <(compgen \"$1\" -- \"$word\")\n"
        "}\n"
        "_cmq() {\n"
        "    local IFS=$' \\t\\n' verbs='' path first=\"${COMP_WORDS[1]}\" "
        "second=\"${COMP_WORDS[2]:-}\"\n"
        "    local word=\"${COMP_WORDS[COMP_CWORD]}\" before=\"${COMP_WORDS[COMP_CWORD-1]}\"\n"
        "    if [[ \"$word\" == '=' ]]; then  # an option with =VALUE is three words\n"
        "        word=''\n"
        "    elif [[ \"$before\" == '=' ]]; then\n"
        "        before=\"${COMP_WORDS[COMP_CWORD-2]}\"\n"
        "    fi\n"
        "    if ((COMP_CWORD == 1)); then\n"
        "        " +
        bash_words(shell_quoted(joined(first_words(commands), " "))) +
        "\n"
        "        return\n"
        "    fi\n"
        "    case \"$first\" in\n" +
        bash_groups(commands) +
        "    esac\n"
        "    if [[ -n \"$verbs\" && \"$word\" != -* ]] && ((COMP_CWORD == 2)); then\n"
        "        " +
        bash_words("\"$verbs\"") +
        "\n"
        "        return\n"
        "    fi\n"
        "    path=\"$first\"\n"
        "    [[ -n \"$verbs\" && \" $verbs " +
        joined(synonym_verbs(), " ") +
        " \" == *\" $second \"* ]] && path=\"$first $second\"\n"
        "    case \"$path\" in\n";
    for (const auto& described : describe_all(commands)) text += bash_cases(described);
    return {"cmq.bash", text + "    esac\n}\ncomplete -F _cmq cmq\n"};
}

/// A text that zsh's _arguments and _describe take as it is.
std::string zsh_text(std::string_view text) {
    std::string out;
    for (const char c : text) {
        if (c == ':' || c == '[' || c == ']' || c == '\\') out += '\\';
        out += c;
    }
    return out;
}

std::string zsh_action(const Argument& argument) {
    if (!argument.choices.empty()) return '(' + joined(argument.choices, " ") + ')';
    switch (argument.offer) {
        case Offer::file:
            return "_files";
        case Offer::directory:
            return "_files -/";
        case Offer::queue:
            return "_cmq_queues";
        case Offer::context:
            return "_cmq_contexts";
        case Offer::name_space:
            return "_cmq_namespaces";
        case Offer::key:
            return "_cmq_keys";
        case Offer::nothing:
            return " ";
    }
    return " ";
}

std::string zsh_specs(const Arguments& arguments) {
    std::string text;
    for (const auto& argument : arguments.all()) {
        const auto help = '[' + zsh_text(argument.help) + ']';
        const auto value = ':' + zsh_text(argument.value) + ':' + zsh_action(argument);
        if (argument.kind == Argument::Kind::positional) {
            const std::string place = argument.is_repeated ? "*:" : ":";
            text += " \\\n            " +
                    shell_quoted(place + zsh_text(argument.name) + ':' + zsh_action(argument));
            continue;
        }
        const bool is_flag = argument.kind == Argument::Kind::flag;
        const auto tail = is_flag ? help : help + value;
        text += " \\\n            " + shell_quoted(argument.name + (is_flag ? "" : "=") + tail);
        for (const auto& letter : argument.short_names())
            text += " \\\n            " + shell_quoted(letter + tail);
    }
    return text;
}

std::string zsh_commands(const Commands& commands) {
    std::string text;
    for (const auto& word : first_words(commands)) {
        const auto summary = zsh_text(summary_of(commands, word));
        text += "            " + shell_quoted(word + ':' + summary) + '\n';
    }
    return text;
}

std::string zsh_groups(const Commands& commands) {
    std::string text;
    for (const auto& word : first_words(commands)) {
        const auto verbs = second_words(commands, word);
        if (!verbs.empty()) text += "        " + word + ") verbs=(" + joined(verbs, " ") + ");;\n";
    }
    return text;
}

Page zsh_page(const Commands& commands) {
    std::string text = std::string("#compdef cmq\n") + completions_note;
    text +=
        "# Names come from a broker that may be anybody's. Queues and contexts have no others.\n"
        "_cmq_names() {\n"
        "    local -a names=(${(f)\"$(CMQ_TIMEOUT=1s cmq \"$@\" -o plain 2>/dev/null)\"})\n"
        "    names=(${(M)${names:#*[^[:alnum:]._-]*}:#[[:alnum:]]*})\n"
        "    compadd -a names\n}\n"
        "_cmq_queues() { _cmq_names queue list }\n"
        "_cmq_contexts() { _cmq_names context list }\n"
        "_cmq_namespaces() { _cmq_names namespace list }\n"
        "_cmq_keys() { _cmq_names key list }\n"
        "_cmq() {\n"
        "    local -a commands verbs\n"
        "    local command_path=\"${words[2]}\"\n"
        "    if ((CURRENT == 2)); then\n"
        "        commands=(\n" +
        zsh_commands(commands) +
        "        )\n"
        "        _describe command commands\n"
        "        return\n"
        "    fi\n"
        "    case \"$command_path\" in\n" +
        zsh_groups(commands) +
        "    esac\n"
        "    if ((${#verbs} && CURRENT == 3)) && [[ \"${words[3]}\" != -* ]]; then\n"
        "        compadd -a verbs\n"
        "        return\n"
        "    fi\n"
        "    shift words; ((CURRENT--))\n"
        "    ((${#verbs})) && verbs+=(" +
        joined(synonym_verbs(), " ") +
        ")\n"
        "    if ((${verbs[(Ie)${words[2]}]})); then\n"
        "        command_path=\"$command_path ${words[2]}\"\n"
        "        shift words; ((CURRENT--))\n"
        "    fi\n"
        "    case \"$command_path\" in\n";
    for (const auto& described : describe_all(commands))
        text += "        " + pattern_of(*described.command) + ") _arguments" +
                zsh_specs(described.arguments) + ";;\n";
    return {"_cmq", text + "    esac\n}\n_cmq \"$@\"\n"};
}

std::string fish_action(const Argument& argument) {
    if (!argument.choices.empty()) return " -xa " + shell_quoted(joined(argument.choices, " "));
    switch (argument.offer) {
        case Offer::file:
            return " -rF";
        case Offer::directory:
            return " -xa '(__fish_complete_directories)'";
        case Offer::queue:
            return " -xa '(__cmq_names queue list)'";
        case Offer::context:
            return " -xa '(__cmq_names context list)'";
        case Offer::name_space:
            return " -xa '(__cmq_names namespace list)'";
        case Offer::key:
            return " -xa '(__cmq_names key list)'";
        case Offer::nothing:
            return " -x";
    }
    return " -x";
}

std::string fish_arguments(const Described& described) {
    const auto paths = joined(spellings_of(*described.command), "; or __cmq_begins ");
    const auto begin = "complete -c cmq -n " + shell_quoted("__cmq_begins " + paths);
    std::string text;
    for (const auto& argument : described.arguments.all()) {
        const auto help = " -d " + shell_quoted(argument.help) + '\n';
        if (argument.kind == Argument::Kind::positional) continue;
        text += begin + " -l " + argument.name.substr(2);
        for (const auto& letter : argument.short_names()) text += " -s " + letter.substr(1);
        text += (argument.kind == Argument::Kind::flag ? "" : fish_action(argument)) + help;
    }
    const auto positionals = described.arguments.positionals();
    if (!positionals.empty() && positionals.front()->offer != Offer::nothing)
        text += begin + fish_action(*positionals.front()) + '\n';
    return text;
}

/// One word that may follow `path`.
std::string fish_word(const std::string& path, const std::string& word, const std::string& help) {
    return "complete -c cmq -n " + shell_quoted("__cmq_is " + path) + " -a " + word + " -d " +
           shell_quoted(help) + '\n';
}

std::string fish_words(const Commands& commands) {
    std::string text;
    for (const auto& word : first_words(commands))
        text += fish_word({}, word, summary_of(commands, word));
    for (const auto& command : commands) {
        const auto blank = command->path.find(' ');
        if (blank == command->path.npos) continue;
        text += fish_word(command->path.substr(0, blank), command->path.substr(blank + 1),
                          command->summary);
    }
    return text;
}

Page fish_page(const Commands& commands) {
    std::string text =
        std::string(completions_note) +
        "# Whether the words before the cursor begin with these.\n"
        "function __cmq_begins\n"
        "    set -l words (commandline -opc)\n"
        "    set -l last (math (count $argv) + 1)\n"
        "    test \"$words[2..$last]\" = \"$argv\"\n"
        "end\n"
        "# Whether they are these.\n"
        "function __cmq_is\n"
        "    set -l words (commandline -opc)\n"
        "    test \"$words[2..]\" = \"$argv\"\n"
        "end\n"
        "# Names come from a broker that may be anybody's. Queues and contexts have no\n"
        "# others.\n"
        "function __cmq_names\n"
        "    env CMQ_TIMEOUT=1s cmq $argv -o plain 2>/dev/null |\n"
        "        string match -r '^[[:alnum:]][[:alnum:]._-]*$'\n"
        "end\n"
        "complete -c cmq -f\n" +
        fish_words(commands);
    for (const auto& described : describe_all(commands)) text += fish_arguments(described);
    return {"cmq.fish", text};
}

}  // namespace

std::vector<Page> completions(const Commands& commands) {
    return {bash_page(commands), zsh_page(commands), fish_page(commands)};
}

}  // namespace cmq::cmd
