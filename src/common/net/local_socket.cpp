#include "net/local_socket.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <cerrno>
#include <cstddef>
#include <fstream>
#include <sstream>

#include "base/hash.h"
#include "net/peer_user.h"

namespace cmq::net {
namespace {

/// Returns whether `path` is a directory that only this user can enter, and not a link to one.
bool is_private_directory(const std::filesystem::path& path, struct stat& about) {
    return ::lstat(path.c_str(), &about) == 0 && S_ISDIR(about.st_mode) &&
           about.st_uid == ::geteuid() && (about.st_mode & ACCESSPERMS) == S_IRWXU;
}

/// Calls bind or connect, and returns whether that succeeded.
bool call_at(int (*call)(int, const sockaddr*, socklen_t), const Descriptor& socket,
             const std::string& name) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    // An abstract name begins with a zero byte.
    const auto bytes = 1 + name.copy(address.sun_path + 1, sizeof address.sun_path - 1);
    const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + bytes);
    return call(socket.get(), reinterpret_cast<const sockaddr*>(&address), size) == 0;
}

std::optional<ucred> credentials_of_peer(int socket) {
    ucred peer{};
    socklen_t size = sizeof peer;
    if (::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) return {};
    return peer;
}

/// Returns whether the system names the caller as the peer of every socket, as gVisor does.
bool reports_caller_as_peer() {
    const Descriptor unconnected(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const auto peer = credentials_of_peer(unconnected.get());
    return !peer || peer->pid == ::getpid();
}

}  // namespace

bool has_own_peer(int socket) {
    const auto peer = credentials_of_peer(socket);
    if (!peer || peer->uid != ::geteuid() || is_unmapped_user(peer->uid)) return false;
    return peer->pid != ::getpid() || !reports_caller_as_peer();
}

std::optional<std::string> local_socket_name(const std::string& url,
                                             const std::filesystem::path& ca_file) {
    constexpr std::size_t name_digits = 24;
    const auto identity = ca_file.parent_path() / ".";
    struct stat about {};
    if (ca_file.filename() != "ca.pem" || !is_private_directory(identity, about)) return {};
    std::ostringstream served;
    served << url << ' ' << about.st_dev << ' ' << about.st_ino;
    for (const auto& file : {ca_file, identity / "certificate.pem"}) {
        // A pipe can be read only once, and TLS may need it.
        if (::stat(file.c_str(), &about) != 0 || !S_ISREG(about.st_mode)) return {};
        if (!(served << '\0' << std::ifstream(file).rdbuf())) return {};
    }
    return "cmq-" + hex_sha256(served.view()).substr(0, name_digits);
}

Result<Descriptor> listen_locally(const std::string& name) {
    Descriptor socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (!socket.is_open() || !call_at(::bind, socket, name) ||
        ::listen(socket.get(), SOMAXCONN) != 0)
        return fail(Code::io, "cannot listen at @" + name);
    return socket;
}

void greet_local_client(int socket) {
    ::send(socket, "\n", 1, MSG_NOSIGNAL);  // If the client has gone, the first read fails, too.
}

Result<Descriptor> connect_locally(const std::string& url, const std::filesystem::path& ca_file,
                                   std::chrono::milliseconds timeout,
                                   const std::function<void(int)>& opened) {
    const auto unusable = fail(Code::unreachable, url + " has no socket that can be used");
    const auto name = local_socket_name(url, ca_file);
    // `connect` must not block, or another user's listener with a full backlog would hold us up.
    Descriptor socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    if (!name || !socket.is_open() || !call_at(::connect, socket, *name) ||
        !has_own_peer(socket.get()) || ::fcntl(socket.get(), F_SETFL, 0) != 0)
        return unusable;
    const timeval limit{timeout.count() / 1'000, timeout.count() % 1'000 * 1'000};
    for (const int option : {SO_SNDTIMEO, SO_RCVTIMEO})
        if (::setsockopt(socket.get(), SOL_SOCKET, option, &limit, sizeof limit) != 0)
            return unusable;
    opened(socket.get());
    char greeting = 0;
    errno = 0;
    if (::recv(socket.get(), &greeting, 1, 0) == 1) return socket;
    return errno == EAGAIN ? fail(Code::timed_out, url + " does not answer") : unusable;
}

}  // namespace cmq::net
