#include "cli/help.h"

#include <algorithm>
#include <array>

#include "cli/errors.h"
#include "cli/print.h"
#include "cli/text.h"

namespace cmq::cmd {
namespace {

constexpr std::size_t option_column = 30;
constexpr std::size_t command_column = 23;
constexpr std::size_t topic_column = 37;

/// Commands by what somebody wants to do. A test finds those that are missing.
struct Topic {
    std::string_view words, purpose;
};
constexpr std::array topics{
    Topic{"serve, stop, init, certificate", "run, stop or set up a broker"},
    Topic{"with, reset, expect, apply", "test brokers, assertions and seed files"},
    Topic{"clock, wait, chaos, bench", "control time, inject faults, measure speed"},
    Topic{"send, receive, run, results", "send and receive messages; run jobs"},
    Topic{"publish, subscribe, transaction", "use topics; commit or roll back sends"},
    Topic{"queue, topic, subscription", "create, list, show, change, delete"},
    Topic{"delete, release, extend", "act on a message by its receipt handle"},
    Topic{"cancel, edit, rewind, schedule", "cancel, edit, replay or schedule messages"},
    Topic{"console, top, trace, tail, events", "watch a broker, in a browser or a terminal"},
    Topic{"doctor, health, verify, repair", "diagnose and repair problems"},
    Topic{"namespace, key, audit", "manage teams and keys; see who changed what"},
    Topic{"context, config, cluster", "manage connections and cluster nodes"},
    Topic{"backup, restore, export, import", "back up a broker, or a queue's messages"},
    Topic{"help, version, docs", "exit codes, output formats, manual pages"},
};

/// A label that does not fit its column gets a line of its own.
std::string row(std::string label, const std::string& text, std::size_t column) {
    label.insert(0, "  ");
    if (label.size() + 2 > column) return label + '\n' + row({}, text, column);
    label.resize(column, ' ');
    return label + wrapped(text, column) + '\n';
}

std::string indented(const std::string& text) {
    return text.empty() ? text : "  " + wrapped(text, 2) + '\n';
}

std::string section(std::string_view title, const std::string& text, Color color) {
    if (text.empty()) return text;
    return '\n' + tinted(Tint::bold, std::string(title) + ':', color) + '\n' + text;
}

std::string section(const OptionSection& group, Color color) {
    if (group.see.empty()) return section(group.title, rows_of(group.options), color);
    std::string names;
    for (const auto* option : group.options) names += (names.empty() ? "" : ", ") + option->name;
    return section(group.title + " (see " + group.see + ')', indented(names), color);
}

/// Breaks a line that is too long with a backslash, so that it can still be pasted.
std::string example_line(std::string line) {
    constexpr std::size_t width = 78;
    if (line.size() <= width) return "  " + line;
    const auto end = line.rfind(" --", width - 2);
    if (end == line.npos) return "  " + line;
    return "  " + line.substr(0, end) + " \\\n      " + line.substr(end + 1);
}

std::string example_rows(const Arguments& arguments) {
    std::string text;
    for (const auto& example : arguments.examples())
        text += example_line(example.line) + "\n      " + example.what + '\n';
    return text;
}

/// Of a description that would fill a screen, only the beginning; the man page has all of it.
std::string description_of(const Command& command, const Arguments& arguments) {
    constexpr std::size_t screen_bytes = 1600, leading_paragraphs = 2;
    std::string whole, beginning;
    std::size_t count = 0;
    for (const auto& paragraph : arguments.paragraphs()) {
        whole += '\n' + wrapped(paragraph, 0) + '\n';
        if (++count <= leading_paragraphs) beginning = whole;
    }
    if (whole.size() <= screen_bytes || whole == beginning) return whole;
    auto page = "cmq-" + command.path;
    std::ranges::replace(page, ' ', '-');
    return beginning + "\nFor the details, see: man " + page + '\n';
}

}  // namespace

std::string label_of(const Argument& argument) {
    if (argument.kind == Argument::Kind::positional)
        return upper(argument.name) + (argument.is_repeated ? "..." : "");
    auto names = argument.short_names();
    names.push_back(argument.name);
    auto label = joined(names, ", ");
    if (!argument.value.empty()) label += ' ' + argument.value;
    return label;
}

std::string explanation_of(const Argument& argument) {
    auto text = argument.help;
    if (!argument.initial.empty()) text += " (default: " + argument.initial + ')';
    if (!argument.variable.empty()) text += " [" + argument.variable + ']';
    return text;
}

std::string rows_of(const ArgumentList& arguments) {
    std::string text;
    for (const auto* one : arguments)
        if (one->is_in_help) text += row(label_of(*one), explanation_of(*one), option_column);
    return text;
}

std::string usage_line(const Command& command, const Arguments& arguments) {
    auto line = "cmq " + command.path;
    std::string behind;
    const auto positionals = arguments.positionals();
    for (const auto* argument : positionals) {
        const auto label = label_of(*argument);
        if (argument->is_required) line += ' ' + label;
        if (argument->is_behind) behind = " [-- " + label + ']';
        if (!argument->is_required && !argument->is_behind) line += " [" + label + ']';
    }
    const bool has_options = positionals.size() < arguments.all().size();
    return (has_options ? line + " [OPTIONS]" : line) + behind;
}

std::string keys_text(const Arguments& arguments) {
    std::string text, inner;
    for (const auto& key : arguments.keys()) {
        const bool is_inner = key.find('.') != key.npos;
        if (!is_inner) text += (text.empty() ? "{" : ", {") + key + '}';
        if (is_inner) inner = key;
    }
    return inner.empty() ? text
                         : text + "; nested keys of -o json are written like {" + inner + '}';
}

std::string help_text(const Command& command, const Arguments& arguments, Color color) {
    auto text = command.summary + ".\n\n" + tinted(Tint::bold, "Usage:", color) + ' ' +
                usage_line(command, arguments) + '\n';
    if (!command.alias.empty()) text += "       (or: cmq " + command.alias + ")\n";
    text += section("Examples", example_rows(arguments), color);
    text += description_of(command, arguments);
    text += section({"Arguments", arguments.positionals()}, color);
    for (const auto& group : arguments.sections()) text += section(group, color);
    text += section("Keys of -o template=", indented(keys_text(arguments)), color);
    using enum Argument::Group;
    text += section({"Connection", arguments.options(connection), "cmq help connection"}, color);
    return text + section({"General", arguments.options(general)}, color);
}

std::string group_help(const Commands& commands, const std::string& group, Color color) {
    auto text = tinted(Tint::bold, "Usage:", color) + " cmq " + group + " COMMAND\n\n";
    for (const auto& command : commands)
        if (command->path.starts_with(group + ' '))
            text += row(command->path, command->summary, command_column);
    return text;
}

std::string list_of(const Commands& commands) {
    std::string rows;
    for (const auto& command : commands)
        rows += row(command->path, command->summary, command_column);
    return rows;
}

std::string overview(Color color) {
    std::string rows;
    for (const auto& topic : topics)
        rows += row(std::string(topic.words), std::string(topic.purpose), topic_column);
    return "cmq: a message broker and its command-line client.\n" +
           section("Getting started",
                   "  cmq serve --dev                 # in another terminal\n"
                   "  cmq queue create orders\n"
                   "  echo hello | cmq send orders\n"
                   "  cmq receive orders\n",
                   color) +
           section("Commands (details: cmq COMMAND --help; full list: cmq help all)", rows, color);
}

std::string_view version() { return "0.9.0"; }

}  // namespace cmq::cmd
