// config/settings.h: the settings of client commands, and where each comes from.
//
//     flag > environment > project file .cmq.yaml > user file (contexts) > default
//
// The values of a context have the rank of the place that names it: `--context prod` overrides
// CMQ_ENDPOINT, CMQ_CONTEXT does not. The user's current context is read only if the address or the
// key is missing, so a broken user file does not matter to commands that have both.
//
// A project file may be part of a directory that somebody else wrote. So a key belongs to the
// address that it was stored with. It signs requests for the address of a project file only if both
// are the same, or if the key was given on the command line.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "config/files.h"

namespace cmq::config {

/// Names of settings, as in files; the flag is `--ca-file`, the variable CMQ_CA_FILE.
namespace setting {
inline constexpr std::string_view endpoint = "endpoint";
inline constexpr std::string_view ca_file = "ca_file";
inline constexpr std::string_view secret_id = "secret_id";
inline constexpr std::string_view secret_key = "secret_key";  // environment and user file only
inline constexpr std::string_view secret_key_file = "secret_key_file";
inline constexpr std::string_view context = "context";
inline constexpr std::string_view timeout = "timeout";
inline constexpr std::string_view output = "output";
inline constexpr std::string_view color = "color";
}  // namespace setting

enum class Source { flag, environment, project, context };

struct Setting {
    std::string name;
    std::string value;
    std::string origin;  // "flag --endpoint", "variable CMQ_ENDPOINT", "/home/a/.cmq.yaml:1", ...
    Source source = Source::flag;
    /// Of a key: the endpoints that it was stored with in its context; for a project's key file,
    /// the folder of the project.
    std::string belongs_to{};
};

/// Which contexts are considered: all, or only one that is named by a flag.
enum class ContextFrom { anywhere, flag };

class Settings {
public:
    /// `flags` by setting name. errors  invalid: a file is wrong, or the context does not exist.
    static Result<Settings> resolve(const std::map<std::string, std::string>& flags,
                                    const Surroundings& surroundings,
                                    ContextFrom from = ContextFrom::anywhere);

    const Setting* find(std::string_view name) const;
    std::string value(std::string_view name) const;  // empty: not set
    const std::vector<Setting>& all() const { return all_; }

    /// The key itself, or the contents of its file; empty: not set. errors  invalid: the file
    /// cannot be read; as check_key.
    Result<std::string> read_secret_key() const;
    /// errors  invalid: the key was meant for another address than the one in use.
    Status check_key() const;

private:
    const Setting* key() const;

    std::vector<Setting> all_;
};

}  // namespace cmq::config
