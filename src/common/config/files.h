// config/files.h: the files of this user: where they are, who may write them, reading and writing.
//
// Keys and addresses are read only from places that no other user can write. A directory that
// somebody else prepared, in /tmp for example, could contain keys that others know.
#pragma once

#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"

namespace cmq::config {

/// The environment of a command.
struct Surroundings {
    std::function<std::optional<std::string>(const std::string&)> variable;
    std::filesystem::path directory;  // working directory
    /// The home directory from the password database; empty: the user has none.
    std::function<std::filesystem::path()> account_home = [] { return std::filesystem::path(); };
};
Surroundings surroundings_of_process();
/// Returns the value of an environment variable of this process; empty if it is not set.
std::string environment_value(const std::string& name);

/// $XDG_CONFIG_HOME/cmq/contexts.yaml, else below ~/.config. Here and below, a variable that holds
/// no absolute path counts as unset (XDG Base Directory Specification), and ~ is $HOME, or else the
/// home directory of the account. errors  invalid: there is no home.
Result<std::filesystem::path> user_file(const Surroundings& surroundings);
/// $XDG_STATE_HOME/cmq/dev, else below ~/.local/state: the data of `cmq serve --dev`.
Result<std::filesystem::path> dev_directory(const Surroundings& surroundings);

/// A missing file is no error. errors  invalid: it belongs to neither this user nor root, or others
/// may write it. Under sudo, files of the calling user are accepted, too.
/// The modes that Kubernetes gives to a volume and its files are accepted for users other than
/// root.
Status check_own(const std::filesystem::path& path);

/// errors  invalid: this runs as root by sudo, and `path` is in the home of the calling user, who
/// could not use files that root writes there.
Status check_not_of_sudo_caller(const std::filesystem::path& path);

inline constexpr std::size_t file_bytes_max = 4u << 20;

/// All of it. errors  not_found; invalid: larger than 4 MiB; io.
Result<std::string> read_text(const std::filesystem::path& file);

/// One line: a secret, without a byte order mark and line ends.
/// errors  as read_text; invalid: empty, several lines.
Result<std::string> read_secret(const std::filesystem::path& file);
/// The same for a broker's key, which keeps a UTF-8 byte order mark: see auth::Credential.
Result<std::string> read_broker_key(const std::filesystem::path& file);

/// errors  invalid: others than the owner may read it (mode 0600 is needed; 0640 will do for a file
/// of root or of the owner's own group, 0660 on a volume with fsGroup), or as check_own.
Status check_private(const std::filesystem::path& file);

/// Replaces the file atomically, mode 0600, and makes missing directories above it (0700). If it is
/// a symbolic link, its target is replaced. errors  io.
Status write_private(const std::filesystem::path& file, std::string_view text);

/// Runs `work`, which reads, changes and writes the file, under a lock: other processes that do the
/// same wait. errors  io; those of `work`.
Status with_lock(const std::filesystem::path& file, const std::function<Status()>& work);

}  // namespace cmq::config
