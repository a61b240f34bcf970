// net/local_socket.h: the Unix socket by which the CLI reaches `cmq serve --dev` without TLS.
//
// The socket has a private directory in /tmp, as many programs cannot copy a data directory with a
// socket in it. The private directory is named after a hash of the broker's URL, its network
// namespace, its ca.pem and certificate.pem, and the inode of their directory. So a client finds no
// socket if it wants another URL, if the same address means another listener in its container, or
// if a certificate has changed since the broker started.
//
// The broker writes one byte to each new connection, and HTTP follows. As with a TLS handshake, a
// client thus sends no request to a broker that hangs, and may still turn to another node.
#pragma once

#include <chrono>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>

#include "base/descriptor.h"
#include "base/result.h"

namespace cmq::net {

/// Returns the path at which the broker of `url` and `ca_file` would have its Unix socket. Returns
/// nothing if the directory of `ca_file` is not this user's with mode 0700, or a file is missing.
std::optional<std::filesystem::path> local_socket_path(const std::string& url,
                                                       const std::filesystem::path& ca_file);

/// Returns whether `path` is a socket of this user in a private directory, and not a link to one.
bool is_own_socket(const std::filesystem::path& path);

/// Listens on the Unix socket `path`, replacing any socket that a killed broker left. errors  io.
Result<Descriptor> listen_locally(const std::filesystem::path& path);

/// Writes the one-byte greeting that shows a newly accepted client that the broker is alive.
void greet_local_client(int socket);

/// Connects to the Unix socket of the broker of `url` and `ca_file`, and awaits its greeting byte.
/// `opened` gets the socket before the wait, so that another thread can interrupt the wait.
/// errors  timed_out: the broker is silent for `timeout`; unreachable: it has no socket to use.
Result<Descriptor> connect_locally(const std::string& url, const std::filesystem::path& ca_file,
                                   std::chrono::milliseconds timeout,
                                   const std::function<void(int)>& opened);

}  // namespace cmq::net
