#include "net/serve/send_progress.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <cstddef>

namespace cmq::net {
namespace {

/// The beginning of the kernel's tcp_info, which only ever grows at its end. Older versions of
/// glibc declare less of it, and <linux/tcp.h> cannot be included together with <netinet/tcp.h>.
struct KernelTcpInfo {
    std::uint32_t before_unacked[6];
    std::uint32_t unacked_segments;
    std::uint32_t before_bytes_acked[23];
    std::uint64_t bytes_acked;
    std::uint32_t before_notsent[4];
    std::uint32_t notsent_bytes;
};
static_assert(offsetof(KernelTcpInfo, unacked_segments) == offsetof(tcp_info, tcpi_unacked));
static_assert(offsetof(KernelTcpInfo, bytes_acked) == 120);
static_assert(offsetof(KernelTcpInfo, notsent_bytes) == 144);

}  // namespace

SendProgress send_progress_of(int socket) {
    KernelTcpInfo info{};
    socklen_t size = sizeof info;
    if (::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return {};
    return {info.bytes_acked, info.unacked_segments > 0 || info.notsent_bytes > 0};
}

}  // namespace cmq::net
