// `cmq help`, its topics, and `cmq version`.
#include <algorithm>

#include "api/format_version.h"
#include "cli/errors.h"
#include "cli/help.h"
#include "cli/hints.h"
#include "cli/print.h"
#include "cli/text.h"
#include "cmd/commands.h"
#include "cmd/commit.h"

namespace cmq::cmd {
namespace {

struct Help final : Command {
    Help() : Command("help", "Show help for a command") {}
    std::string noun, verb;

    void describe(Arguments& arguments) override {
        arguments.optional(
            "command", noun,
            "command name, or `all` to list every command; by default an overview is shown");
        arguments.optional("verb", verb, "second word of a two-word command");
        arguments.example("cmq help queue create", "same as cmq queue create --help");
    }

    Status run(Context& context) override {
        const auto color = context.color_for(context.reader_of_out());
        if (noun.empty()) {
            context.out << overview(color);
            return {};
        }
        if (noun == "all" && verb.empty()) {
            context.out << list_of(context.commands);
            return {};
        }
        const auto wanted = verb.empty() ? noun : noun + ' ' + verb;
        for (const auto& command : context.commands) {
            if (!is_same_command(command->path, wanted) && command->alias != wanted) continue;
            context.out << help_text(*command, cmd::describe(*command), color);
            return {};
        }
        return help_group(context, wanted);
    }

    Status help_group(Context& context, const std::string& group) const {
        const auto color = context.color_for(context.reader_of_out());
        const auto belongs = [&](const auto& known) {
            return known->path.starts_with(group + ' ');
        };
        if (std::ranges::any_of(context.commands, belongs)) {
            context.out << group_help(context.commands, group, color);
            return {};
        }
        const auto hint = hint_for_command(context.commands, {noun, verb});
        return fail(Code::invalid, "there is no command " + in_quotes(group) + hint.text() +
                                       "; to list every command: cmq help all");
    }
};

const std::vector<Column> help_columns{{"status", "STATUS"}, {"meaning", "MEANING"}};

struct HelpExitCodes final : Command {
    HelpExitCodes() : Command("help exit-codes", "List the exit statuses and their meanings") {}

    void describe(Arguments& arguments) override {
        arguments.about("Exit statuses are stable, so scripts can rely on them.");
        arguments.output({Format::table, Format::plain, Format::json}, keys_of(help_columns));
        arguments.example("cmq help exit-codes -o json", "print the result as JSON");
    }

    Status run(Context& context) override {
        Table table{"exit_codes", help_columns, {}, 2};
        for (const auto& code : exit_codes)
            table.rows.push_back({std::int64_t{code.status}, std::string(code.meaning)});
        const auto form = CMQ_TRY(context.form());
        print(context.out, table, form);
        return {};
    }
};

constexpr auto about_output =
    R"(Results go to standard output and everything else to standard error. The format
is set by -o, else by CMQ_OUTPUT, else by "output" in .cmq.yaml. The default is
table on a terminal and plain in a pipe.

  table          columns with a header; unprintable characters are escaped
  wide           like table, but with the columns and rows that a terminal omits
  plain          one line per result, tab-separated; text ends with a newline
  json           one versioned object; durations in seconds, times in UTC
  ndjson         one JSON object per line
  raw            message bodies byte for byte, with no separator
  template=TEXT  TEXT for each result, with each {key} replaced by its value

In a template:

  {id}           the value as text; a body is inserted unchanged
  {body:json}    the value as JSON
  \n \t \0 \\    newline, tab, NUL, backslash
  {{             a literal brace

A newline is appended unless the template ends with \n or \0, or with a body
that ends in a newline. Each command lists
its keys in --help. This example saves each message to a file:

  cmq receive orders --drain -o 'template={id}\0{body}\0' |
      while IFS= read -r -d '' id && IFS= read -r -d '' body; do
          printf '%s' "$body" > "$id"
      done

On a terminal, control characters in bodies are escaped unless -o raw is given,
headers and errors are highlighted, and long operations show their progress.
Highlighting is set by --color always|never, else by CMQ_COLOR; otherwise a
non-empty NO_COLOR or TERM=dumb turns it off. TERM=dumb also hides progress.
)";

struct HelpOutput final : Command {
    HelpOutput() : Command("help output", "Describe output formats, templates and --color") {}

    void describe(Arguments& arguments) override {
        arguments.example("cmq help output", "list the values that -o accepts");
    }

    Status run(Context& context) override {
        context.out << about_output;
        return {};
    }
};

constexpr auto about_connection = R"(
All but --namespace also have a variable, such as CMQ_ENDPOINT. CMQ_SECRET_KEY
holds the key itself, and CMQ_INVITE an invitation. cmq.yaml(5) describes these
variables, contexts, and a project's .cmq.yaml.
`cmq config explain` shows each setting and where it comes from.
Some commands, such as `cmq health`, work only with https or http.
)";

struct HelpConnection final : Command {
    HelpConnection() : Command("help connection", "Describe the options that select a broker") {}

    void describe(Arguments& arguments) override {
        arguments.example("cmq help connection", "explain --endpoint, --timeout and the others");
    }

    Status run(Context& context) override {
        Arguments shared;
        shared.connects_to_namespace();
        context.out << "Options of the commands that connect to a broker:\n\n"
                    << rows_of(shared.options(Argument::Group::connection)) << about_connection;
        return {};
    }
};

Record version_record() {
    return {{{{"cmq", "cmq"}, std::string(version())},
             {{"commit", "commit"}, std::string(build_commit())},
             {{"format", "format"}, broker::newest_format().value}}};
}

struct Version final : Command {
    Version() : Command("version", "Print the version") {}

    void describe(Arguments& arguments) override {
        arguments.about(
            "Prints the release, the commit that it was built from, and the newest data format "
            "that it supports. `cmq --version` prints only the release.");
        arguments.output({Format::plain, Format::json}, keys_of(version_record()));
        arguments.example("cmq version -o json", "print the result as JSON");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        const auto lines = "cmq " + std::string(version()) + "\ncommit " +
                           std::string(build_commit()) + "\nformat " +
                           std::to_string(broker::newest_format().value);
        if (!is_optimized()) context.err << "cmq: warning: " << not_optimized << '\n';
        print(context.out, lines, version_record(), form);
        return {};
    }
};

}  // namespace

MadeCommand make_help() { return std::make_unique<Help>(); }
MadeCommand make_help_connection() { return std::make_unique<HelpConnection>(); }
MadeCommand make_help_exit_codes() { return std::make_unique<HelpExitCodes>(); }
MadeCommand make_help_output() { return std::make_unique<HelpOutput>(); }
MadeCommand make_version() { return std::make_unique<Version>(); }

}  // namespace cmq::cmd
