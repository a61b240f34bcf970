#include "net/local_socket.h"

#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <cerrno>
#include <fstream>
#include <sstream>

#include "base/hash.h"

namespace cmq::net {
namespace {

/// Returns whether `path` is a directory that only this user can enter, and not a link to one.
bool is_private_directory(const std::filesystem::path& path, struct stat& about) {
    return ::lstat(path.c_str(), &about) == 0 && S_ISDIR(about.st_mode) &&
           about.st_uid == ::geteuid() && (about.st_mode & ACCESSPERMS) == S_IRWXU;
}

/// Calls bind or connect, and returns whether that succeeded.
bool call_at(int (*call)(int, const sockaddr*, socklen_t), const Descriptor& socket,
             const std::filesystem::path& path) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    path.native().copy(address.sun_path, sizeof address.sun_path - 1);
    return call(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
}

bool has_own_peer(const Descriptor& socket) {
    ucred peer{};
    socklen_t size = sizeof peer;
    return ::getsockopt(socket.get(), SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
           peer.uid == ::geteuid();
}

}  // namespace

std::optional<std::filesystem::path> local_socket_path(const std::string& url,
                                                       const std::filesystem::path& ca_file) {
    constexpr std::size_t name_digits = 24;
    const auto identity = ca_file.parent_path() / ".";
    struct stat about {};
    if (ca_file.filename() != "ca.pem" || !is_private_directory(identity, about)) return {};
    std::ostringstream served;
    std::error_code failed;
    served << url << ' ' << about.st_dev << ' ' << about.st_ino
           << std::filesystem::read_symlink("/proc/self/ns/net", failed);
    if (failed) return {};
    for (const auto& file : {ca_file, identity / "certificate.pem"}) {
        // A pipe can be read only once, and TLS may need it.
        if (::stat(file.c_str(), &about) != 0 || !S_ISREG(about.st_mode)) return {};
        if (!(served << '\0' << std::ifstream(file).rdbuf())) return {};
    }
    // Not TMPDIR, which may differ between a broker and its clients, or be too long.
    return "/tmp/cmq-" + hex_sha256(served.view()).substr(0, name_digits) + "/socket";
}

bool is_own_socket(const std::filesystem::path& path) {
    struct stat about {};
    return is_private_directory(path.parent_path(), about) && ::lstat(path.c_str(), &about) == 0 &&
           S_ISSOCK(about.st_mode) && about.st_uid == ::geteuid();
}

Result<Descriptor> listen_locally(const std::filesystem::path& path) {
    const auto directory = path.parent_path();
    struct stat about {};
    ::mkdir(directory.c_str(), S_IRWXU);  // A broker that was killed may have left it.
    if (!is_private_directory(directory, about))
        return fail(Code::io, directory.string() + " is not a private directory");
    ::unlink(path.c_str());
    Descriptor socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    // The file gets the mode that the socket has when it is bound.
    if (!socket.is_open() || ::fchmod(socket.get(), S_IRUSR | S_IWUSR) != 0 ||
        !call_at(::bind, socket, path) || ::listen(socket.get(), SOMAXCONN) != 0)
        return fail(Code::io, "cannot listen at " + path.string());
    return socket;
}

void greet_local_client(int socket) {
    ::send(socket, "\n", 1, MSG_NOSIGNAL);  // If the client has gone, the first read fails, too.
}

Result<Descriptor> connect_locally(const std::string& url, const std::filesystem::path& ca_file,
                                   std::chrono::milliseconds timeout,
                                   const std::function<void(int)>& opened) {
    const auto unusable = fail(Code::unreachable, url + " has no socket that can be used");
    const auto path = local_socket_path(url, ca_file);
    if (!path || !is_own_socket(*path)) return unusable;
    Descriptor socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (!socket.is_open()) return unusable;
    const timeval limit{timeout.count() / 1'000, timeout.count() % 1'000 * 1'000};
    for (const int option : {SO_SNDTIMEO, SO_RCVTIMEO})
        if (::setsockopt(socket.get(), SOL_SOCKET, option, &limit, sizeof limit) != 0)
            return unusable;
    opened(socket.get());
    char greeting = 0;
    errno = 0;
    if (call_at(::connect, socket, *path) && has_own_peer(socket) &&
        ::recv(socket.get(), &greeting, 1, 0) == 1)
        return socket;
    return errno == EAGAIN ? fail(Code::timed_out, url + " does not answer") : unusable;
}

}  // namespace cmq::net
