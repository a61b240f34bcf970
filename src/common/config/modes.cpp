#include "config/modes.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>

#include "base/descriptor.h"
#include "base/text.h"
#include "config/files.h"

namespace cmq::config {
namespace {

/// Users cannot simply move the files whose place cmq chooses.
std::string how_to_relocate(const std::filesystem::path& path) {
    const auto is_beside = [&path](const Result<std::filesystem::path>& own) {
        return own && (path / "").string().starts_with((own->parent_path() / "").string());
    };
    const auto surroundings = surroundings_of_process();
    if (is_beside(user_file(surroundings))) return "set XDG_CONFIG_HOME to a directory on";
    if (is_beside(dev_directory(surroundings))) return "set XDG_STATE_HOME to a directory on";
    return "move it to";
}

}  // namespace

Modes probe_modes(const std::filesystem::path& path) {
    std::error_code failure;
    const auto real = std::filesystem::canonical(path, failure);
    struct stat about {};
    if (failure || ::stat(real.c_str(), &about) != 0) return Modes::unknown;
    auto name = ((S_ISDIR(about.st_mode) ? real : real.parent_path()) / ".cmq-XXXXXX").string();
    const Descriptor probe{::mkostemp(name.data(), O_CLOEXEC)};
    if (probe.get() < 0) return Modes::unknown;
    struct stat tried {};
    const auto takes = [&](mode_t mode) {
        const bool is_done = ::fchmod(probe.get(), mode) == 0;
        return ::fstat(probe.get(), &tried) == 0 && is_done && (tried.st_mode & 0777) == mode;
    };
    const bool keeps = takes(0700) && takes(0600);
    ::unlink(name.c_str());
    // A container may have a single file mounted from elsewhere.
    if (!S_ISDIR(about.st_mode) && tried.st_dev != about.st_dev) return Modes::unknown;
    return keeps ? Modes::kept : Modes::ignored;
}

std::string chmod_advice(std::string_view mode, const std::filesystem::path& path) {
    auto command = "run: chmod " + std::string(mode) + ' ' + shell_word(path.string());
    const auto modes = probe_modes(path);
    if (modes == Modes::kept) return command;
    const auto instead = how_to_relocate(path) + " another file system";
    if (modes == Modes::unknown) return command + "; if that has no effect, " + instead;
    return instead + " (this one ignores chmod), or change the options of the mount";
}

}  // namespace cmq::config
