#include "cmd/server/init_scripts.h"

#include <algorithm>
#include <filesystem>

#include "base/text.h"
#include "cli/text.h"
#include "config/files.h"
#include "flow/process/child.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

bool is_hidden(const fs::path& path) { return path.filename().string().starts_with('.'); }

/// Returns the entries below `directory`, sorted. Hidden and linked directories count as files.
Result<std::vector<fs::path>> files_below(const fs::path& directory) {
    std::vector<fs::path> files;
    std::error_code error;
    for (fs::recursive_directory_iterator entry(directory, error), end; !error && entry != end;
         entry.increment(error)) {
        std::error_code vanished;  // Reading the file reports that.
        if (fs::is_directory(entry->symlink_status(vanished)) && !is_hidden(*entry)) continue;
        entry.disable_recursion_pending();
        files.push_back(*entry);
    }
    if (error) return fail(Code::io, "cannot list " + directory.string() + ": " + error.message());
    std::ranges::sort(files, {}, [](const auto& at) { return std::pair(at.parent_path(), at); });
    return files;
}

/// Returns the command that runs `file`, or nothing if it is not a script. The command names the
/// interpreter, because checkouts and volumes often lose the executable bit.
Result<std::string> command_for(const fs::path& file) {
    const bool is_python = file.extension() == ".py", is_shell = file.extension() == ".sh";
    if (is_hidden(file) || (file.has_extension() && !is_python && !is_shell)) return "";
    const auto text = config::read_text(file);
    if (!file.has_extension() && !(text && text->starts_with("#!"))) return "";
    if (!text) return tl::unexpected(text.error());
    const auto line = text->substr(0, text->find_first_of("\r\n"));
    if (!is_python && text->compare(line.size(), 2, "\r\n") == 0)
        return fail(Code::invalid,
                    file.string() + " has CRLF line ends, which a shell misreads; use LF");
    const auto path = shell_word((file.is_absolute() ? file : "." / file).string());
    if (!line.starts_with("#!")) return (is_python ? "python3 " : "/bin/sh ") + path;
    // As in the kernel, all that follows the interpreter is one argument.
    const auto words = trimmed(std::string_view(line).substr(2));
    const auto program = words.substr(0, words.find_first_of(" \t"));
    const auto argument = trimmed(words.substr(program.size()));
    return shell_word(program) + ' ' + (argument.empty() ? "" : shell_word(argument) + ' ') + path;
}

}  // namespace

Result<std::vector<InitScript>> find_init_scripts(const std::string& init, std::ostream& err) {
    std::error_code missing;
    const bool is_directory = fs::is_directory(init, missing);
    if (!is_directory || check_program(init)) {
        if (is_directory)
            err << "cmq: warning: --init runs a program; for the directory of that name, write ./"
                << printable(init) << '\n';
        return std::vector<InitScript>{{init, init}};
    }
    // LocalStack's other stages, such as shutdown.d, must not run.
    if (const auto ready = fs::path(init) / "ready.d"; fs::is_directory(ready, missing))
        return fail(Code::invalid, "--init runs one stage; write --init " + ready.string());
    std::vector<InitScript> scripts;
    Words skipped;
    for (const auto& file : CMQ_TRY(files_below(init))) {
        if (auto command = CMQ_TRY(command_for(file)); !command.empty())
            scripts.push_back({file.string(), std::move(command)});
        else
            skipped.push_back(file.lexically_relative(init).string());
    }
    if (!skipped.empty()) err << "cmq: --init skips " << printable(joined(skipped, ", ")) << '\n';
    if (scripts.empty()) return fail(Code::invalid, "there is no .sh or .py script in " + init);
    return scripts;
}

}  // namespace cmq::cmd
