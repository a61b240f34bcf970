#include "net/peer_user.h"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <cstring>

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

}  // namespace

std::optional<uid_t> peer_user_of(int socket) {
    SocketAddress peer{}, own{};
    socklen_t size = sizeof peer;
    if (::getpeername(socket, &peer.any, &size) != 0 || ::getsockname(socket, &own.any, &size) != 0)
        return std::nullopt;
    const auto query = socket_query(peer, own);
    const auto found = describe_socket(query);
    // Linux reports user 0 for a closed socket, which has no inode. If the socket is gone, Linux
    // may describe a listener on its port instead, which has no remote port.
    if (!found || found->idiag_inode == 0 || found->id.idiag_dport != query.id.idiag_dport)
        return std::nullopt;
    return found->idiag_uid;
}

}  // namespace cmq::net
