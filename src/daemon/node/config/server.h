// node/config/server.h: reads the settings of a broker, cmq.yaml and keys.yaml, into node::Options.
#pragma once

#include <chrono>
#include <filesystem>
#include <iosfwd>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "auth/verify.h"
#include "base/result.h"
#include "config/values.h"
#include "node/config/options.h"

namespace cmq::config {

/// Reads the file and the keys that it names. Relative paths start at the directory of the file.
/// errors  invalid: "file:line:column: ..." for what is wrong in it; not_found: a file is missing.
Result<node::Options> read_server_file(const std::filesystem::path& file);
/// Warns of ${NAME} and the like in that file, and in its keys file.
void warn_of_server_variables(const std::filesystem::path& file, std::ostream& err);

/// The same from text; `file` gives the name for errors and the place for relative paths.
Result<node::Options> parse_server(std::string_view text, const std::filesystem::path& file);

/// The file with the secret of the first key that `file` knows, for clients on this machine; empty:
/// the secret is in no file of its own. errors  as read_server_file.
Result<std::filesystem::path> first_secret_key_file_of_server(const std::filesystem::path& file);

/// All settings of the file as text, by key. Two of them show what was changed.
/// errors  as read_server_file.
using ServerText = std::map<std::string, std::string>;
Result<ServerText> read_server_text(const std::filesystem::path& file);
/// Returns the names of the settings that differ, separated by blanks.
std::string changed_keys(const ServerText& before, const ServerText& now);

/// Checks that other nodes can reach this one. Must be repeated after `listen` was changed.
/// errors  invalid.
Status check_reachable(const node::Options& options);

/// Checks one value of cmq.yaml. errors  invalid.
Status check_setting(std::string_view key, const std::string& value);

/// 1 to 128 bytes, no control characters. errors  invalid.
Result<std::string> parse_key_id(const std::string& text);

/// errors  invalid.
Result<raft::Copies> parse_copies(std::string_view text);
Result<std::chrono::milliseconds> parse_election_timeout(const std::string& text);
Result<int> parse_timer_speedup(const std::string& text);

/// The keys of cmq.yaml, for the manual page and for the file that `cmq init` writes.
const std::vector<ServerKey>& server_keys();

/// keys.yaml, the credentials that a broker knows:
///
///     keys:
///       - id: AKID...
///         secret_key_file: identity/secret_key     # or secret_key: ...
///         namespace: 1
///         enabled: true
///         allow_sha1: true
///         allow_unsigned_at: true
///
/// errors  invalid: wrong YAML, an unknown key, a duplicate id, no secret, or a file that others
/// may read; not_found.
Result<std::vector<auth::Credential>> read_keys(const std::filesystem::path& file);

/// The file with the secret of the first key; empty: the secret is in `file` itself.
/// errors  as read_keys.
Result<std::filesystem::path> first_secret_key_file(const std::filesystem::path& file);

}  // namespace cmq::config
