/* Resolves every name to 127.0.0.1, except "unknown.test" (LD_PRELOAD). No name server is asked. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <string.h>

typedef int Lookup(const char*, const char*, const struct addrinfo*, struct addrinfo**);

int getaddrinfo(const char* name, const char* service, const struct addrinfo* hints,
                struct addrinfo** found) {
    if (name && strcmp(name, "unknown.test") == 0) return EAI_NONAME;
    struct addrinfo numeric = {0};
    if (hints) numeric = *hints;
    if (name && !(numeric.ai_flags & AI_NUMERICHOST)) name = "127.0.0.1";
    numeric.ai_flags |= AI_NUMERICHOST;
    return ((Lookup*)dlsym(RTLD_NEXT, "getaddrinfo"))(name, service, &numeric, found);
}
