#include "net/peer_user.h"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <optional>
#include <sstream>
#include <string>
#include <utility>

#include "base/descriptor.h"

namespace cmq::net {
namespace {

union SocketAddress {
    sockaddr_in6 v6;
    sockaddr_in v4;
    sockaddr any;
};

/// Returns the query for the socket whose own address is `peer`, and which is connected to `own`.
inet_diag_req_v2 socket_query(const SocketAddress& peer, const SocketAddress& own) {
    inet_diag_req_v2 query{};
    query.sdiag_family = static_cast<__u8>(own.any.sa_family);
    query.sdiag_protocol = IPPROTO_TCP;
    auto& id = query.id;
    id.idiag_cookie[0] = id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;
    id.idiag_sport = peer.v4.sin_port;  // Both families have the port at the same offset.
    id.idiag_dport = own.v4.sin_port;
    if (own.any.sa_family == AF_INET) {
        id.idiag_src[0] = peer.v4.sin_addr.s_addr;
        id.idiag_dst[0] = own.v4.sin_addr.s_addr;
    } else {
        std::memcpy(id.idiag_src, &peer.v6.sin6_addr, sizeof id.idiag_src);
        std::memcpy(id.idiag_dst, &own.v6.sin6_addr, sizeof id.idiag_dst);
    }
    return query;
}

/// Returns the kernel's description of one socket. The kernel has answered when `send` returns.
std::optional<inet_diag_msg> describe_socket(const inet_diag_req_v2& query) {
    struct {
        nlmsghdr header;
        inet_diag_req_v2 query;
    } request{{sizeof request, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, 0, 0}, query};
    struct {
        nlmsghdr header;
        inet_diag_msg found;
    } reply{};
    const Descriptor kernel(::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
    if (!kernel.is_open() || ::send(kernel.get(), &request, sizeof request, 0) < 0 ||
        ::recv(kernel.get(), &reply, sizeof reply, MSG_DONTWAIT) != ssize_t{sizeof reply} ||
        reply.header.nlmsg_type != SOCK_DIAG_BY_FAMILY)
        return std::nullopt;
    return reply.found;
}

/// Returns `address` as /proc/net/tcp6 writes it. An IPv4 address gets its IPv4-mapped form.
std::string table_address(const SocketAddress& address) {
    std::array<std::uint32_t, 4> words{0, 0, htonl(0xffff), address.v4.sin_addr.s_addr};
    if (address.any.sa_family == AF_INET6) std::memcpy(&words, &address.v6.sin6_addr, sizeof words);
    std::array<char, 48> text{};
    std::snprintf(text.data(), text.size(), "%08X%08X%08X%08X:%04X", words[0], words[1], words[2],
                  words[3], unsigned{ntohs(address.v4.sin_port)});
    return text.data();
}

ClientUser classify(uid_t user) {
    if (user != ::geteuid() && user != 0) return ClientUser::other;
    return is_unmapped_user(user) ? ClientUser::unknown : ClientUser::own;
}

/// Finds the owner of the socket at `peer` in the tables of proc_net(5). Either table may have it,
/// because an IPv4 socket and an IPv6 socket can be connected.
ClientUser user_in_tables(const SocketAddress& peer, const SocketAddress& own) {
    const auto peer_text = table_address(peer), own_text = table_address(own);
    const auto mapped = table_address({}).substr(0, 24);  // what precedes an IPv4 address
    auto otherwise = ClientUser::unknown;
    for (const auto& [file, prefix] :
         {std::pair{"/proc/net/tcp", mapped}, {"/proc/net/tcp6", std::string()}}) {
        std::ifstream table(file);
        for (std::string line; std::getline(table, line);) {
            std::istringstream fields(line);
            std::string local, remote, skipped;
            uid_t user = 0;
            std::uint64_t inode = 0;
            fields >> skipped >> local >> remote >> skipped >> skipped >> skipped >> skipped;
            // A closed socket has no inode, and Linux shows user 0 for it.
            if (!(fields >> user >> skipped >> inode) || inode == 0) continue;
            if (prefix + local == peer_text && prefix + remote == own_text) return classify(user);
            if (prefix + local == own_text) otherwise = ClientUser::other;  // The tables work.
        }
    }
    return otherwise;
}

}  // namespace

ClientUser peer_user_of(int socket) {
    SocketAddress peer{}, own{};
    socklen_t size = sizeof peer;
    if (::getpeername(socket, &peer.any, &size) != 0 || ::getsockname(socket, &own.any, &size) != 0)
        return ClientUser::other;
    const auto query = socket_query(peer, own);
    const auto found = describe_socket(query);
    // A missing socket and a missing kernel module give the same error, but our own socket exists.
    if (!found && !describe_socket(socket_query(own, peer))) return user_in_tables(peer, own);
    // Linux reports user 0 for a closed socket, which has no inode. If the socket is gone, Linux
    // may describe a listener on its port instead, which has no remote port.
    if (!found || found->idiag_inode == 0 || found->id.idiag_dport != query.id.idiag_dport)
        return ClientUser::other;
    return classify(found->idiag_uid);
}

bool is_unmapped_user(uid_t user) {
    static const uid_t overflow_user = [] {
        uid_t configured = 0;
        return std::ifstream("/proc/sys/kernel/overflowuid") >> configured ? configured : 65'534;
    }();
    if (user != overflow_user) return false;
    // Outside a user namespace, the first line maps all users. See user_namespaces(7).
    std::uint64_t inside = 0, outside = 0, count = 0;
    std::ifstream("/proc/self/uid_map") >> inside >> outside >> count;
    return count != UINT32_MAX;
}

}  // namespace cmq::net
