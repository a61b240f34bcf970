/* Makes each lookup of "localhost" take six seconds (LD_PRELOAD). No name server is asked. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <string.h>
#include <unistd.h>

typedef int Lookup(const char*, const char*, const struct addrinfo*, struct addrinfo**);

int getaddrinfo(const char* name, const char* service, const struct addrinfo* hints,
                struct addrinfo** found) {
    struct addrinfo numeric = {0};
    if (hints) numeric = *hints;
    if (name && strcmp(name, "localhost") == 0 && !(numeric.ai_flags & AI_NUMERICHOST)) {
        sleep(6);
        name = "127.0.0.1";
    }
    numeric.ai_flags |= AI_NUMERICHOST;
    return ((Lookup*)dlsym(RTLD_NEXT, "getaddrinfo"))(name, service, &numeric, found);
}
