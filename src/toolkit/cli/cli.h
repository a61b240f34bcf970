// cli/cli.h: what a command is, and how the words of a command line reach it.
//
//     words --> the command with the longest path --> its Arguments --> run --> exit status
//
// Results go to `out`, everything else to `err`; an error's Code becomes the exit status
// (cli/errors.h). The rules of the broker are not here.
#pragma once

#include <chrono>
#include <filesystem>
#include <iosfwd>
#include <memory>
#include <optional>
#include <ostream>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "cli/arguments.h"
#include "cli/progress.h"
#include "client/client.h"
#include "config/settings.h"

namespace cmq::cmd {

class Context;

struct Command {
    /// `path` as typed: "queue create".
    Command(std::string path_, std::string summary_)
        : path(std::move(path_)), summary(std::move(summary_)) {}
    virtual ~Command() = default;

    virtual void describe(Arguments& arguments) = 0;
    virtual Status run(Context& context) = 0;

    std::string path;
    std::string summary;  // one line, no full stop
    std::string alias;    // another path; empty: none
};
using Commands = std::vector<std::unique_ptr<Command>>;

/// Compares two paths. The verbs `add` and `create` are synonyms, and so are `remove` and `delete`.
bool is_same_command(const std::string& path, const std::string& typed);

/// The arguments of `command`, with those that every command has.
Arguments describe(Command& command);

/// See launch/restart_advice.h. It reads the files of a broker, so the program passes it in.
using HowToRestart = std::optional<std::string> (*)(const std::string& url,
                                                    const std::filesystem::path& ca_file);

/// The surroundings of a running command: streams, settings, and the connection to the broker.
class Context {
public:
    Context(std::ostream& out_, std::ostream& err_, int in_, const Commands& commands_)
        : out(out_), err(err_), in(in_), commands(commands_) {}

    std::ostream& out;
    std::ostream& err;
    int in;                                 // file descriptor of the input
    const Commands& commands;               // all there are
    int status = 0;                         // exit status of a command that ended without an error
    HowToRestart how_to_restart = nullptr;  // set by run_command_line
    Words words;                            // as typed, without the name of the command

    Result<config::Settings> settings(
        config::ContextFrom from = config::ContextFrom::anywhere) const;
    /// How long the command may take; nothing: as long as it needs.
    /// errors  invalid: not a duration, in the environment or a file.
    Result<std::optional<std::chrono::milliseconds>> timeout() const;
    /// Endpoints, key and deadline.
    /// errors  invalid: no endpoint is set, or the key is for another one.
    Result<client::Options> client_options() const;
    Result<client::Options> unsigned_options() const;      // without the key
    std::shared_ptr<client::Discovery> discovery() const;  // that of client_options(), or null
    Result<client::Client> connect() const;
    std::optional<std::chrono::milliseconds> retry_for() const;  // if the option is given
    /// Announces the waits of a command that has --retry-for; null in all others.
    const std::shared_ptr<client::RetryNotices>& notices() const { return notices_; }
    /// The form that -o chose, else the environment or the project file; else a table on a terminal
    /// and plain in a pipe, if the command has them. errors  invalid: a wrong template, or an
    /// unknown form or color in the environment or a file.
    Result<Form> form() const;
    bool has_given(std::string_view setting) const;  // on the command line
    /// Returns the namespace to act in: that of --namespace, else the worker's. Empty: the key's
    /// own.
    std::string given_namespace() const;
    /// Returns the --namespace of the worker whose job runs this command, if both use the same
    /// broker and key.
    std::optional<std::string> worker_namespace() const;
    /// Sets the variables for that in our environment. Call it before any thread starts.
    void pass_namespace_to_jobs() const;
    std::string namespace_option() const;  // " --namespace NAME" for a command in advice, or empty

    Reader reader_of_out() const;
    Reader reader_of_err() const;
    Color color_for(Reader reader) const;
    /// Where progress is shown: nowhere when results appear on a terminal.
    Progress::Where progress_beside_results() const;
    Progress::Where progress() const;  // of a command whose results come at the end
    bool can_ask() const;              // both ends are a terminal
    /// errors  internal: the answer is not y or yes; invalid: there is no terminal to ask on.
    Status confirm(const std::string& question) const;
    /// errors  io: the output could not be written.
    Status flush() const;

    void take(const Arguments& arguments);
    /// For commands that run inside of another one.
    void take(GivenSettings settings) { given_ = std::move(settings); }
    /// Returns the surroundings of the same command for the broker of another context.
    Context of_context(const std::string& name) const;

private:
    Result<std::string> form_text() const;  // as -o would take it
    Format usual_format() const;            // when nobody chose one
    bool has(Format format) const;
    Status check_color() const;

    GivenSettings given_;
    std::string inherited_namespace_;
    std::shared_ptr<client::RetryNotices> notices_;
    std::shared_ptr<client::LastEndpoints> last_endpoints_;
    mutable std::set<std::filesystem::path> checked_files_;  // for variables
    const std::chrono::steady_clock::time_point begun_ = std::chrono::steady_clock::now();
    std::vector<std::string> formats_;  // that the command has
    std::vector<std::string> keys_;     // of its templates
};

/// Names the limit, if it is the end of a wait that has led to `error`.
Error with_retry_limit(const Context& context, Error error);

/// Runs one command line (without the program's name) and returns the exit status.
int run_command_line(const Commands& commands, const std::vector<std::string>& words,
                     std::ostream& out, std::ostream& err, int in, HowToRestart how_to_restart);

bool is_on_this_machine(const std::string& url);  // it has a loopback address

std::string_view version();

}  // namespace cmq::cmd
