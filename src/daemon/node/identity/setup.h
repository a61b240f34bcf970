// node/identity/setup.h: makes what a new broker needs: a private CA, a certificate for this
// machine, a first key, free ports. Later starts find them again.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "broker/directory_view.h"
#include "net/tls/certificates.h"
#include "store/files.h"

namespace cmq::node {

struct Setup {
    std::filesystem::path ca_file;      // PEM, for clients
    std::filesystem::path certificate;  // PEM chain
    std::filesystem::path key;          // PEM, 0600
    std::string secret_id;
    std::filesystem::path secret_key_file;  // one line, 0600
    std::string secret_key;
};

inline constexpr auto authority_name = "cmq private CA";

/// A certificate is replaced this long before it expires.
inline constexpr std::chrono::days renew_before{30};

/// Returns whether a certificate of the private CA ends within `renew_before`, spans more than
/// net::certificate_life, or is not valid yet because the clock was wrong when it was issued.
bool needs_renewal(const net::Validity& validity, Stamp now);

/// The names by which clients may know a listener: localhost, this machine's name, the address
/// where it listens, and `more`.
std::vector<std::string> certificate_names(const std::string& listen,
                                           const std::vector<std::string>& more);

/// Makes what is missing under `directory`/identity, with a certificate for `names`. One that is
/// not valid at `now` or lacks a name is issued again by the same CA; Secrets::renew_listener
/// renews a valid one. A certificate of another CA is the user's own, and stays. errors  corrupt: a
/// node that joined has lost the key of its CA; io.
Result<Setup> set_up(store::Files& files, const std::filesystem::path& directory,
                     const std::vector<std::string>& names, Stamp now);

/// Both are random, in the form that the SDKs expect.
std::string new_key_id();
std::string new_secret_key();

inline constexpr std::uint16_t default_port = 7800;

struct StoredPorts {
    std::uint16_t https = 0;
    std::uint16_t http = 0;
    std::uint16_t peer = 0;  // for other nodes; 0: not chosen yet, as for those below
    std::uint16_t tcp = 0, tcps = 0;
    bool operator==(const StoredPorts&) const = default;
};
/// The ports of the last start.
Result<std::optional<StoredPorts>> read_ports(store::Files& files,
                                              const std::filesystem::path& directory);
Status write_ports(store::Files& files, const std::filesystem::path& directory, StoredPorts ports);

/// Returns `base` for HTTPS, and the next four ports for HTTP, TCP, other nodes, and TCP with TLS.
/// Without `base` these are the default ones, if they are free.
/// If `base` is 0, returns the stored ports. Free ones take the place of those that are missing or
/// taken, and are stored, because a node must announce its addresses before it serves.
/// errors  invalid: too high.
Result<StoredPorts> choose_ports(store::Files& files, const std::filesystem::path& directory,
                                 const std::string& address, std::optional<std::uint16_t> base);

/// The directory as this node last knew it. A start needs it to reach the other nodes, without
/// which the log cannot be applied. errors  corrupt, io.
Status write_nodes(store::Files& files, const std::filesystem::path& directory,
                   const broker::DirectoryView& known);
Result<broker::DirectoryView> read_nodes(store::Files& files,
                                         const std::filesystem::path& directory);

/// Whole or not at all: a temporary name, then a rename.
Status write_whole(store::Files& files, const std::filesystem::path& file, std::string_view text);
Result<std::string> read_whole(store::Files& files, const std::filesystem::path& file);
/// Returns nothing if the file does not exist.
Result<std::optional<std::string>> read_if_there(store::Files& files,
                                                 const std::filesystem::path& file);
/// Splits a file at white space. Returns none if the file does not exist.
Result<std::vector<std::string>> read_words(store::Files& files, const std::filesystem::path& file);

}  // namespace cmq::node
