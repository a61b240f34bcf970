#include "config/files.h"

#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <sstream>
#include <system_error>

#include "base/descriptor.h"
#include "base/text.h"
#include "base/text_input.h"
#include "config/modes.h"
#include "store/files.h"

namespace cmq::config {
namespace {

namespace fs = std::filesystem;

fs::path home_of_account() {
    const auto* account = ::getpwuid(::geteuid());
    return account && account->pw_dir ? account->pw_dir : "";
}

/// The user who called sudo, if this runs as root by sudo.
std::optional<uid_t> sudo_caller() {
    const char* text = ::geteuid() == 0 ? std::getenv("SUDO_UID") : nullptr;
    const auto number = text ? parse_digits(text) : std::nullopt;
    if (!number || *number == 0) return {};
    return static_cast<uid_t>(*number);
}

bool is_trusted(uid_t owner) {
    return owner == ::geteuid() || owner == 0 || owner == sudo_caller().value_or(0);
}

/// Whether the group has the user's name: distributions with umask 002 make such a group for each
/// user, who is its only member.
bool is_private_group(gid_t group, uid_t user) {
    const auto* found = ::getgrgid(group);
    return found && found->gr_name == store::name_of_user(user);
}

bool is_member_of(gid_t group) { return group == ::getegid() || ::group_member(group) != 0; }

/// Whether root has opened this directory to others, as Kubernetes does with a volume: mode 0777,
/// or 2775 with fsGroup. A user other than root cannot close it, and has no other place. Nothing
/// tells it from such a directory on an ordinary machine, so check_own also checks its entries.
/// Sticky directories such as /tmp are meant for all users, and do not count unless fsGroup has
/// marked them with the set-group-ID bit.
bool is_open_volume(const struct stat& about) {
    const bool is_for_all_users = (about.st_mode & (S_ISVTX | S_ISGID)) == S_ISVTX;
    return S_ISDIR(about.st_mode) && about.st_uid == 0 && ::geteuid() != 0 && !is_for_all_users &&
           (about.st_mode & (S_IWGRP | S_IWOTH)) != 0;
}

/// Whether `path` is on a volume with `group` as its fsGroup. At each mount Kubernetes gives all
/// files to that group, lets it read and write them, and sets the set-group-ID bit of all
/// directories. The group stands for the pod, so its access is not that of another user.
bool has_volume_group(const fs::path& path, gid_t group) {
    if (!is_member_of(group)) return false;
    std::error_code failure;  // leaves an empty path
    for (auto place = fs::canonical(path, failure); place.has_relative_path();) {
        place = place.parent_path();
        struct stat about {};
        if (::stat(place.c_str(), &about) != 0) return false;
        if (about.st_gid != group || (about.st_mode & S_ISGID) == 0) return false;
        if (is_open_volume(about)) return true;
    }
    return false;
}

tl::unexpected<Error> untrusted_owner(const fs::path& path, uid_t owner) {
    const auto name = path.string();
    return fail(Code::invalid, name + " belongs to " + store::name_of_user(owner) +
                                   ", and this runs as " + store::name_of_user(::geteuid()) +
                                   ": use another place, or, if you trust what is in it, run: "
                                   "chown -R " +
                                   std::to_string(::geteuid()) + ' ' + shell_word(name));
}

/// Refuses what another user has put into an open directory: keys, data, or links to our files.
Status check_entry_owners(const fs::path& directory) {
    const auto files = store::system_files();
    for (const auto& name : CMQ_TRY(files->list(directory))) {
        const auto entry = directory / name;
        struct stat about {};
        if (::lstat(entry.c_str(), &about) == 0 && !is_trusted(about.st_uid))
            return untrusted_owner(entry, about.st_uid);
    }
    return {};
}

std::optional<fs::path> absolute_path_in(const Surroundings& surroundings, const char* variable) {
    const auto value = surroundings.variable(variable);
    if (!value || !fs::path(*value).is_absolute()) return {};
    return *value;
}

Result<fs::path> base_directory(const Surroundings& surroundings, const char* variable,
                                const char* below_home) {
    if (const auto set = absolute_path_in(surroundings, variable)) return *set;
    const auto home = absolute_path_in(surroundings, "HOME");
    const auto directory = home ? *home : surroundings.account_home();
    if (directory.empty())
        return fail(Code::invalid, std::string("there is no home directory: set HOME or ") +
                                       variable + " to an absolute path");
    return directory / below_home;
}

tl::unexpected<Error> failed(std::string_view what, const fs::path& file) {
    const int number = errno;
    const auto code = number == ENOENT   ? Code::not_found
                      : number == ENOSPC ? Code::disk_full
                                         : Code::io;
    return fail(code, "cannot " + std::string(what) + ' ' + file.string() + ": " +
                          std::strerror(number) + store::why_denied(file, number));
}

Status write_all(int descriptor, std::string_view text, const fs::path& file) {
    while (!text.empty()) {
        const auto written = ::write(descriptor, text.data(), text.size());
        if (written < 0 && errno == EINTR) continue;
        if (written < 0) return failed("write", file);
        text.remove_prefix(static_cast<std::size_t>(written));
    }
    if (::fsync(descriptor) != 0) return failed("write", file);
    return {};
}

Status write_new(const fs::path& file, std::string_view text) {
    const Descriptor open{::open(file.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)};
    if (open.get() < 0) return failed("write", file);
    return write_all(open.get(), text, file);
}

Status make_directories(const fs::path& directory) {
    std::error_code closed;  // set for a folder that we may not enter; mkdir reports it
    if (directory.empty() || fs::exists(directory, closed)) return {};
    CMQ_TRY(make_directories(directory.parent_path()));
    if (::mkdir(directory.c_str(), 0700) != 0 && errno != EEXIST)
        return failed("make directory", directory);
    return {};
}

}  // namespace

Surroundings surroundings_of_process() {
    std::error_code gone;  // a working directory that was removed holds no project file
    return {[](const std::string& name) -> std::optional<std::string> {
                const char* value = std::getenv(name.c_str());
                if (!value) return {};
                return value;
            },
            fs::current_path(gone), home_of_account};
}

std::string environment_value(const std::string& name) {
    const char* value = std::getenv(name.c_str());
    return value ? value : "";
}

Result<fs::path> user_file(const Surroundings& surroundings) {
    return CMQ_TRY(base_directory(surroundings, "XDG_CONFIG_HOME", ".config")) / "cmq" /
           "contexts.yaml";
}

Result<fs::path> dev_directory(const Surroundings& surroundings) {
    return CMQ_TRY(base_directory(surroundings, "XDG_STATE_HOME", ".local/state")) / "cmq" / "dev";
}

Status check_own(const fs::path& path) {
    struct stat about {};
    if (::stat(path.c_str(), &about) != 0) {
        if (errno == ENOENT) return {};
        return fail(Code::io, "cannot look at " + path.string() + ": " + std::strerror(errno));
    }
    const auto name = path.string();
    if (!is_trusted(about.st_uid)) return untrusted_owner(path, about.st_uid);
    if (is_open_volume(about)) return check_entry_owners(path);
    const bool is_shared = (about.st_mode & S_IWGRP) != 0 &&
                           !is_private_group(about.st_gid, about.st_uid) &&
                           !has_volume_group(path, about.st_gid);
    if (is_shared || (about.st_mode & S_IWOTH) != 0)
        return fail(Code::invalid, "others may write " + name +
                                       ", and so choose its keys; if you trust what is in it, " +
                                       chmod_advice("go-w", path));
    return {};
}

Status check_not_of_sudo_caller(const fs::path& path) {
    const auto caller = sudo_caller();
    if (!caller) return {};
    for (auto place = path; place.has_relative_path(); place = place.parent_path()) {
        struct stat about {};
        if (::stat(place.c_str(), &about) != 0) continue;
        if (about.st_uid != *caller) return {};
        return fail(Code::invalid, "sudo runs this as root, but HOME is that of " +
                                       store::name_of_user(*caller) +
                                       ", who could not use what root "
                                       "writes to " +
                                       path.string() + ": leave out sudo, or use sudo -H");
    }
    return {};
}

Result<std::string> read_text(const fs::path& file) {
    // A socket cannot be opened by its name, and Node.js gives its children one.
    const Descriptor open{file == "/dev/stdin" ? ::fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)
                                               : ::open(file.c_str(), O_RDONLY | O_CLOEXEC)};
    if (open.get() < 0) return failed("read", file);
    std::string text;
    std::array<char, 16384> buffer;
    while (true) {
        const auto count = ::read(open.get(), buffer.data(), buffer.size());
        if (count < 0 && errno == EINTR) continue;
        if (count < 0) return failed("read", file);
        if (count == 0) return text;
        text.append(buffer.data(), static_cast<std::size_t>(count));
        if (text.size() > file_bytes_max)
            return fail(Code::invalid, file.string() + " is larger than 4 MiB");
    }
}

Result<std::string> read_broker_key(const fs::path& file) {
    const auto bytes = CMQ_TRY(read_text(file));
    std::istringstream lines(with_lf_line_ends(decode_text(bytes)));
    std::string secret;
    for (std::string line; std::getline(lines, line);) {
        if (trimmed(line).empty()) continue;
        if (!secret.empty())
            return fail(Code::invalid,
                        file.string() + " has several lines; one secret is expected");
        secret = line;
    }
    if (secret.empty())
        return fail(Code::invalid, file.string() + " is empty; a secret is expected");
    return std::string(bytes.starts_with(utf8_bom) ? utf8_bom : "").append(secret);
}

Result<std::string> read_secret(const fs::path& file) {
    const auto key = CMQ_TRY(read_broker_key(file));
    return std::string(bare_value(key));
}

Status check_private(const fs::path& file) {
    struct stat about {};
    if (::stat(file.c_str(), &about) != 0) return failed("read", file);
    // Root may let a group read its files, as Kubernetes does for the secrets that it mounts.
    // Any user may let the group of the same name read: the service's clients are its members.
    mode_t forbidden = 077;
    if ((about.st_mode & S_IRWXG) != 0) {
        if (about.st_uid == 0 || is_private_group(about.st_gid, about.st_uid)) forbidden = 037;
        if (has_volume_group(file, about.st_gid)) forbidden = 007;
    }
    if ((about.st_mode & forbidden) != 0 && S_ISREG(about.st_mode))
        return fail(Code::invalid, file.string() + " holds secrets and others may read it; " +
                                       chmod_advice("600", file) +
                                       ", or in Kubernetes: defaultMode: 0440");
    return check_own(file);
}

Status with_lock(const fs::path& file, const std::function<Status()>& work) {
    CMQ_TRY(make_directories(file.parent_path()));
    auto beside = file;
    beside += ".lock";
    const Descriptor lock{::open(beside.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600)};
    if (lock.get() < 0) return failed("write", beside);
    while (::flock(lock.get(), LOCK_EX) != 0)
        if (errno != EINTR) return failed("lock", beside);
    return work();
}

Status write_private(const fs::path& link, std::string_view text) {
    CMQ_TRY(make_directories(link.parent_path()));
    auto file = link;
    std::error_code none;  // what cannot be read is no link
    for (int links = 0; links < 16 && fs::is_symlink(file, none); ++links)
        file = file.parent_path() / fs::read_symlink(file, none);
    auto temporary = file;
    temporary += ".new." + std::to_string(::getpid());
    // Remove the file of an earlier process with the same id: it may have another mode.
    ::unlink(temporary.c_str());
    auto written = write_new(temporary, text);
    if (written && ::rename(temporary.c_str(), file.c_str()) != 0) written = failed("write", file);
    if (!written) ::unlink(temporary.c_str());
    return written;
}

}  // namespace cmq::config
