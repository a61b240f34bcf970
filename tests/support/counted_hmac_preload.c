/* Appends a byte to the file $COUNTED_HMAC for each HMAC that a program has a provider of OpenSSL
 * compute (LD_PRELOAD). */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

typedef int (*Final)(void *, unsigned char *, size_t *, size_t);

int EVP_MAC_final(void *context, unsigned char *digest, size_t *size, size_t capacity) {
    const char *path = getenv("COUNTED_HMAC");
    const int file = path ? open(path, O_WRONLY | O_APPEND | O_CLOEXEC) : -1;
    if (file < 0 || write(file, "x", 1) != 1) abort();
    close(file);
    return ((Final)dlsym(RTLD_NEXT, "EVP_MAC_final"))(context, digest, size, capacity);
}
