/* Imitates how gVisor differs from Linux (LD_PRELOAD): SO_REUSEADDR has no effect after bind, there
 * is no sock_diag, and SO_PEERCRED names the caller. With NO_PROC_NET set, /proc/net is missing. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <linux/netlink.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define NEXT(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

int socket(int family, int type, int protocol) {
    if (family != AF_NETLINK || protocol != NETLINK_SOCK_DIAG)
        return NEXT(socket)(family, type, protocol);
    errno = EPROTONOSUPPORT;
    return -1;
}

int setsockopt(int descriptor, int level, int name, const void* value, socklen_t size) {
    struct sockaddr_in6 own = {0};
    socklen_t own_size = sizeof own;
    if (level == SOL_SOCKET && name == SO_REUSEADDR &&
        getsockname(descriptor, (struct sockaddr*)&own, &own_size) == 0 && own.sin6_port != 0)
        return 0;
    return NEXT(setsockopt)(descriptor, level, name, value, size);
}

int getsockopt(int descriptor, int level, int name, void* value, socklen_t* size) {
    if (level != SOL_SOCKET || name != SO_PEERCRED)
        return NEXT(getsockopt)(descriptor, level, name, value, size);
    *(struct ucred*)value = (struct ucred){getpid(), geteuid(), getegid()};
    return 0;
}

FILE* fopen64(const char* path, const char* mode) {
    if (!getenv("NO_PROC_NET") || strncmp(path, "/proc/net/", strlen("/proc/net/")) != 0)
        return NEXT(fopen64)(path, mode);
    errno = ENOENT;
    return NULL;
}
