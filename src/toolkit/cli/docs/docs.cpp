// Manual pages use the man macros; cmq.yaml.5 comes from the table of keys.
#include "cli/docs/docs.h"

#include <algorithm>

#include "cli/errors.h"
#include "cli/help.h"

namespace cmq::cmd {
namespace {

/// Escapes what roff interprets: backslashes, hyphens, double quotes, and a dot or quote at the
/// beginning of a line.
std::string roff(std::string_view text) {
    std::string out;
    for (const char c : text) {
        if ((c == '.' || c == '\'') && (out.empty() || out.back() == '\n')) out += "\\&";
        if (c == '\\') {
            out += "\\e";
        } else if (c == '-') {
            out += "\\-";
        } else if (c == '"') {
            out += "\\(dq";
        } else {
            out += c;
        }
    }
    return out;
}

std::string head(const std::string& name, const std::string& section, const std::string& summary) {
    return ".\\\" Written by cmq docs man; do not edit.\n.TH \"" + roff(upper(name)) + "\" \"" +
           section + "\" \"\" \"cmq " + std::string(version()) + "\" \"cmq\"\n.SH NAME\n" +
           roff(name) + " \\- " + roff(summary) + '\n';
}

std::string tagged(const std::string& label, const std::string& text) {
    return ".TP\n.B " + roff(label) + '\n' + roff(text) + '\n';
}

std::string page_name(const std::string& path) {
    auto name = "cmq-" + path;
    std::replace(name.begin(), name.end(), ' ', '-');
    return name;
}

std::string tagged(const ArgumentList& arguments) {
    std::string text;
    for (const auto* one : arguments) {
        auto argument = *one;
        for (auto& name : argument.excluded)
            if (!name.starts_with('-')) name = upper(name);
        if (!argument.excluded.empty())
            argument.help += "; not with " + joined(argument.excluded, ", ");
        text += tagged(label_of(argument), explanation_of(argument));
    }
    return text;
}

std::string section(const char* title, const std::string& text) {
    return text.empty() ? text : std::string(".SH ") + title + '\n' + text;
}

std::string own_options(const Arguments& arguments) {
    const auto groups = arguments.sections();
    std::string text;
    for (const auto& group : groups) {
        if (groups.size() > 1 && !group.options.empty()) text += ".SS " + roff(group.title) + '\n';
        text += tagged(group.options);
    }
    return section("OPTIONS", text);
}

std::string paragraphs(const Arguments& arguments) {
    std::string text;
    for (const auto& paragraph : arguments.paragraphs()) {
        text += ".PP\n" + roff(paragraph) + '\n';
        // In roff a paragraph begins with a macro, not with an empty line.
        for (auto at = text.find("\n\n"); at != text.npos; at = text.find("\n\n"))
            text.replace(at, 2, "\n.PP\n");
    }
    return text;
}

std::string examples(const Arguments& arguments) {
    std::string text;
    for (const auto& example : arguments.examples())
        text += ".TP\n.B " + roff(example.line) + '\n' + roff(example.what) + '\n';
    return section("EXAMPLES", text);
}

Page command_page(const Described& described) {
    const auto& [command, arguments] = described;
    auto text = head(page_name(command->path), "1", command->summary) + ".SH SYNOPSIS\n.B " +
                roff(usage_line(*command, arguments)) + '\n';
    if (!command->alias.empty()) text += ".br\n.B " + roff("cmq " + command->alias) + '\n';
    const auto about = paragraphs(arguments);
    text += ".SH DESCRIPTION\n" + roff(command->summary) + ".\n" + about;
    text += section("ARGUMENTS", tagged(arguments.positionals()));
    text += own_options(arguments);
    const auto keys = keys_text(arguments);
    if (!keys.empty()) text += ".SH KEYS OF TEMPLATES\n" + roff(keys) + '\n';
    text += section("BROKER", tagged(arguments.options(Argument::Group::connection)));
    text += section("GENERAL", tagged(arguments.options(Argument::Group::general)));
    text += examples(arguments);
    text += ".SH EXIT STATUS\nSee\n.BR cmq (1).\n.SH SEE ALSO\n.BR cmq (1)\n";
    return {page_name(command->path) + ".1", text};
}

Page overview_page(const Commands& commands) {
    auto text = head("cmq", "1", "a message broker and its command-line client");
    text += ".SH SYNOPSIS\n.B cmq\n.I COMMAND\n[OPTIONS]\n.SH COMMANDS\n";
    for (const auto& command : commands)
        text +=
            ".TP\n.BR " + roff(page_name(command->path)) + " (1)\n" + roff(command->summary) + '\n';
    text += ".SH EXIT STATUS\n";
    for (const auto& code : exit_codes)
        text += tagged(std::to_string(code.status), std::string(code.meaning));
    text +=
        ".SH ENVIRONMENT\n"
        ".TP\n.B CMQ_ENDPOINT\nbroker URL, https://host:port; separate several with commas.\nUse "
        "tcp://host:port or tcps://host:port for the CMQ TCP protocol\n"
        ".TP\n.B CMQ_CA_FILE\nCA certificate (PEM) for verifying the broker\n"
        ".TP\n.B CMQ_SECRET_ID\nid of the key used to sign requests\n"
        ".TP\n.B CMQ_SECRET_KEY\nthe secret key\n"
        ".TP\n.B CMQ_SECRET_KEY_FILE\nfile that contains the secret key\n"
        ".TP\n.B CMQ_INVITE\nendpoints, CA and key in one line, from cmq key create \\-\\-invite\n"
        ".TP\n.B CMQ_CONTEXT\nname of the context to use\n"
        ".TP\n.B CMQ_TIMEOUT\ntime limit for each command except cmq run, such as 5s\n"
        ".TP\n.B CMQ_OUTPUT\noutput format, for commands that support it\n"
        ".TP\n.B CMQ_COLOR\nwhen to use color: auto, always or never\n"
        ".TP\n.B NO_COLOR\nif set, disables color unless CMQ_COLOR or \\-\\-color enables it\n"
        ".PP\nIn order of precedence, settings come from options, the environment, the project "
        "file, and the user's contexts.\n"
        ".SH FILES\n"
        ".TP\n.I .cmq.yaml\nproject file, in the working directory or above: endpoint, "
        "ca_file,\nsecret_id, secret_key_file, context, timeout, output, color\n"
        ".TP\n.I $XDG_CONFIG_HOME/cmq/contexts.yaml\nthe user's contexts, mode 0600\n"
        ".TP\n.I share/cmq/output.schema.json\nJSON Schema for the \\-o json output of each "
        "command, under the installation prefix\n"
        ".SH SEE ALSO\n.BR cmq\\-manual (7)\nlists all guides. Begin with\n.BR cmq\\-scripting "
        "(7),\n.BR cmq\\-queues (7)\nor\n.BR cmq\\-testing (7).\n.BR cmq.yaml (5)\ndescribes the "
        "configuration.\n";
    return {"cmq.1", text};
}

Page configuration_page(const std::vector<config::ServerKey>& keys) {
    auto text = head("cmq.yaml", "5", "configuration of a cmq broker");
    text +=
        ".SH DESCRIPTION\nThis YAML file is written by\n.B cmq init\nand read by\n.BR \"cmq serve "
        "\\-\\-config\" .\nA dotted name below stands for a key in a section.\nPaths are relative "
        "to the file.\nUnknown keys, duplicate keys and numbers with a leading zero are errors.\n"
        ".PP\nDurations are written 500ms, 5s, 2m, 1h or 4d, sizes 512B, 64KiB, 1MiB or "
        "2GiB.\nBooleans are true, false, on or off, in any case.\n"
        ".SH YAML FILES\nThese rules apply to every YAML file that cmq reads: configuration, keys, "
        "contexts, seed files and expectations.\nA file may be JSON. It is UTF\\-8, UTF\\-16 or "
        "UTF\\-32, with or without a byte order mark,\nand its lines end with LF, CRLF or CR. Only "
        "configuration, keys and contexts may contain bytes that are not valid text.\nAnchors, "
        "aliases, tags and indentation with tabs are errors.\nA file may have at most 4 MiB, "
        "500,000 values and 64 levels of nesting.\n"
        ".SH KEYS\n";
    for (const auto& key : keys) {
        auto help = std::string(key.help);
        if (!key.initial.empty()) help += " (default: " + std::string(key.initial) + ')';
        text += ".TP\n.BI " + roff(std::string(key.name) + ":") + " \" " + roff(key.value) +
                "\"\n" + roff(help) + '\n';
    }
    text +=
        ".SH KEYS FILE\nThe file named by\n.B keys\nhas mode 0600 and this format:\n"
        ".PP\n.nf\n.RS\nkeys:\n  \\- id: AKID1\n    secret_key_file: identity/secret_key\n    "
        "namespace: 1\n    enabled: true\n    allow_sha1: true\n    allow_unsigned_at: "
        "true\n.RE\n.fi\n"
        ".PP\nA byte order mark and newlines around a key, secret or token are ignored, in a file "
        "or in a variable.\nThe broker also accepts clients that read its key file and keep a "
        "UTF\\-8 byte order mark.\n"
        ".PP\nThe Python and PHP SDKs do not sign message bodies that begin with @.\nOver plain "
        "HTTP, a man in the middle can therefore add messages to their requests;\nuse HTTPS, or "
        "forbid it with\n.B allow_unsigned_at: false\n(such bodies are then refused from these "
        "SDKs).\n"
        ".SH SEE ALSO\n.BR cmq (1),\n.BR cmq\\-serve (1),\n.BR cmq\\-init (1)\n";
    return {"cmq.yaml.5", text};
}

}  // namespace

std::vector<Described> describe_all(const Commands& commands) {
    std::vector<Described> all;
    for (const auto& command : commands) all.push_back({command.get(), describe(*command)});
    return all;
}

std::vector<Page> manual_pages(const Commands& commands,
                               const std::vector<config::ServerKey>& keys) {
    std::vector<Page> pages{overview_page(commands), configuration_page(keys)};
    for (const auto& described : describe_all(commands)) pages.push_back(command_page(described));
    return pages;
}

}  // namespace cmq::cmd
