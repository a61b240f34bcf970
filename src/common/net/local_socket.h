// net/local_socket.h: the Unix socket by which the CLI reaches `cmq serve --dev` without TLS.
//
// The socket has a private directory in /tmp, as many programs cannot copy a data directory with a
// socket in it. The private directory is named after a hash of these facts about the broker: URL,
// network namespace, the files ca.pem and certificate.pem, and the inode of their directory. So a
// client finds no socket if it wants another URL, if it runs in a container with its own network,
// or if a certificate has changed since the broker started.
//
// The broker greets each new connection with one byte, and HTTP follows. A client waits for that
// byte, so it sends no request to a broker that hangs, and can safely try another node.
#pragma once

#include <chrono>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>

#include "base/descriptor.h"
#include "base/result.h"

namespace cmq::net {

/// Returns the Unix socket path for the local broker that serves `url`. Returns nothing unless
/// ca.pem (`ca_file`) and certificate.pem are in one directory, owned by this user with mode 0700.
std::optional<std::filesystem::path> local_socket_path(const std::string& url,
                                                       const std::filesystem::path& ca_file);

/// Returns whether `path` is a socket of this user in a private directory, and not a link to one.
bool is_own_socket(const std::filesystem::path& path);

/// Listens on the Unix socket `path`, replacing any socket that a killed broker left. errors  io.
Result<Descriptor> listen_locally(const std::filesystem::path& path);

/// Writes the one-byte greeting that shows a newly accepted client that the broker is alive.
void greet_local_client(int socket);

/// Connects to the local broker that serves `url` by its Unix socket, and awaits its greeting byte.
/// `opened` gets the socket before the wait, so that another thread can interrupt the wait.
/// Fails with `timed_out` after `timeout`, or `unreachable` if the socket is missing or unusable.
Result<Descriptor> connect_locally(const std::string& url, const std::filesystem::path& ca_file,
                                   std::chrono::milliseconds timeout,
                                   const std::function<void(int)>& opened);

}  // namespace cmq::net
