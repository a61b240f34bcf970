// Sends a program's connections to some ports of 127.0.0.1 to other ports, where a relay listens.
// DETOURS has pairs such as "7800:40001 7803:40002". It also catches the addresses that a program
// learns as it runs: those of other nodes, or of another listener.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static in_port_t detour_for(in_port_t port) {
    const char* pairs = getenv("DETOURS");
    unsigned short from = 0, to = 0;
    for (int used = 0; pairs && sscanf(pairs, "%hu:%hu%n", &from, &to, &used) == 2; pairs += used)
        if (htons(from) == port) return htons(to);
    return port;
}

int connect(int socket, __CONST_SOCKADDR_ARG given, socklen_t size) {
    const struct sockaddr* address = given.__sockaddr__;
    struct sockaddr_in changed;
    if (size >= sizeof changed && address->sa_family == AF_INET) {
        memcpy(&changed, address, sizeof changed);
        if (changed.sin_addr.s_addr == htonl(INADDR_LOOPBACK))
            changed.sin_port = detour_for(changed.sin_port);
        return (int)syscall(SYS_connect, socket, &changed, sizeof changed);
    }
    return (int)syscall(SYS_connect, socket, address, size);
}
