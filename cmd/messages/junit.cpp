#include "cmd/messages/junit.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <map>
#include <optional>

#include "cli/parser.h"
#include "cmd/commands.h"
#include "config/files.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

std::string unfinished_report(const std::string& cause = {}, const std::string& output = {}) {
    const auto text = "did not finish" + (cause.empty() ? "" : ": " + cause);
    return expect::junit_report({{.name = "cmq expect", .failure = text, .is_error = true}},
                                output);
}

/// Follows symbolic links. Returns nothing for a pipe, a device, or a descriptor as /dev/stdout,
/// which leads through /proc and may be open on a file with other output.
std::optional<fs::path> replaceable_target(fs::path file) {
    constexpr int links_max = 40;
    std::error_code none;  // Writing reports what cannot be reached.
    if (file.empty() || fs::is_other(file, none)) return {};
    for (int links = 0; fs::is_symlink(file, none); ++links) {
        const auto folder = fs::canonical(fs::absolute(file, none).parent_path(), none);
        if (links == links_max || folder.string().starts_with("/proc/")) return {};
        file = folder / fs::read_symlink(file, none);
    }
    return file;
}

bool overwrite_report(const fs::path& file, const std::string& text) {
    return (std::ofstream(file) << text << std::flush).good();
}

/// Keeps the permissions, and leaves a read-only file alone.
bool rename_report_over(const fs::path& file, const std::string& text) {
    if (::access(file.c_str(), W_OK) != 0 && errno != ENOENT) return false;
    const fs::path temporary = file.string() + ".new." + std::to_string(::getpid());
    std::error_code failed, ignored;
    const bool is_written = overwrite_report(temporary, text);
    if (const auto old = fs::status(file, ignored); fs::exists(old))
        fs::permissions(temporary, old.permissions(), ignored);
    if (is_written) fs::rename(temporary, file, failed);
    fs::remove(temporary, ignored);
    return is_written && !failed;
}

/// Writes in place where renaming fails, as for a file that is mounted into a container.
Status write_report(const fs::path& file, const std::string& text) {
    const auto target = replaceable_target(file);
    if ((target && rename_report_over(*target, text)) || overwrite_report(file, text)) return {};
    return fail(Code::io, file.string() + ": cannot be written");
}

/// Returns the values of --junit if `words`, which end before `--`, run `command`. Leaves out a
/// file that is also its input.
std::optional<Words> junit_values(Command& command, const Words& words) {
    const auto arguments = describe(command);
    std::map<std::string, Words> given;
    std::vector<OptionBinding> options;
    for (const auto& one : arguments.all())
        if (one.kind != Argument::Kind::positional)
            options.push_back(
                {one.name, one.letter, one.kind == Argument::Kind::option, &given[one.name]});
    const auto others = parse_options(options, words);
    if (!others || others->empty() || others->front() != command.path || !given["--help"].empty())
        return {};
    for (const auto& input : given["--file"])
        std::erase_if(given["--junit"],
                      [&input](const auto& file) { return !check_junit(file, input); });
    return given["--junit"];
}

}  // namespace

fs::path junit_file_of(const Words& words) {
    const auto is_junit = [](const std::string& word) { return word.starts_with("--junit"); };
    if (std::ranges::none_of(words, is_junit)) return {};
    const auto program = fs::path(words[0]).filename();
    if (program != "cmq" && program != program_invocation_short_name) return {};
    const auto end = std::find(words.begin() + 1, words.end(), "--");
    const Words own(words.begin() + 1, end);
    if (const auto files = junit_values(*make_expect(), own); files && !files->empty())
        return files->front();
    if (end == words.end() || !junit_values(*make_with(), own)) return {};
    return junit_file_of(Words(end + 1, words.end()));
}

Status check_junit(const fs::path& file, const fs::path& input) {
    std::error_code missing;
    if (!fs::is_regular_file(file, missing) || !fs::equivalent(file, input, missing)) return {};
    return fail(Code::invalid, "--junit would overwrite " + input.string() + ", the --file");
}

Status begin_junit(const fs::path& file) {
    std::error_code failed;
    if (file.has_parent_path()) fs::create_directories(file.parent_path(), failed);
    if (failed) return fail(Code::io, file.string() + ": cannot be written: " + failed.message());
    return replaceable_target(file) ? write_report(file, unfinished_report()) : Status{};
}

void explain_unfinished_junit(const fs::path& file, const std::string& cause,
                              const std::string& output) {
    // The caller prints the cause, too, and has already failed.
    if (replaceable_target(file) && config::read_text(file).value_or("") == unfinished_report())
        (void)write_report(file, unfinished_report(cause, output));
}

Status finish_junit(const fs::path& file, const std::vector<expect::Outcome>& outcomes,
                    const std::string& output) {
    return file.empty() ? Status{} : write_report(file, expect::junit_report(outcomes, output));
}

}  // namespace cmq::cmd
