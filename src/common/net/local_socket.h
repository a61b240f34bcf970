// net/local_socket.h: the Unix socket by which the CLI reaches `cmq serve --dev` without TLS.
//
// The socket has an abstract name (unix(7)), so a killed broker leaves no file. The name is a hash
// of these facts about the broker: URL, the files ca.pem and certificate.pem, and the inode of
// their directory. So a client finds no socket if it wants another URL, or if a certificate has
// changed since the broker started. Any user of the network namespace can connect to such a name,
// or take it first, so each side checks that the other is its own user.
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

/// Returns the Unix socket name for the local broker that serves `url`. Returns nothing unless
/// ca.pem (`ca_file`) and certificate.pem are in one directory, owned by this user with mode 0700.
std::optional<std::string> local_socket_name(const std::string& url,
                                             const std::filesystem::path& ca_file);

/// Listens on the Unix socket with the abstract name `name`. errors  io.
Result<Descriptor> listen_locally(const std::string& name);

/// Returns whether this process's user is at the other end of the Unix socket `socket`.
bool has_own_peer(int socket);

/// Writes the one-byte greeting that shows a newly accepted client that the broker is alive.
void greet_local_client(int socket);

/// Connects to the local broker that serves `url` by its Unix socket, and awaits its greeting byte.
/// `opened` gets the socket before the wait, so that another thread can interrupt the wait.
/// Fails with `timed_out` after `timeout`, or `unreachable` if the socket is missing or unusable.
Result<Descriptor> connect_locally(const std::string& url, const std::filesystem::path& ca_file,
                                   std::chrono::milliseconds timeout,
                                   const std::function<void(int)>& opened);

}  // namespace cmq::net
