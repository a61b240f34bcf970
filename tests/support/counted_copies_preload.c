/* Sums the bytes that a program passes to memcpy, memmove and memset, by call stack (LD_PRELOAD).
 * The sums are an array of Site in the file $COUNTED_COPIES, which tests/bench/copies.py reads
 * while the program runs. Calls within the C library, such as realloc's, are not seen. */
#define _GNU_SOURCE
#undef _FORTIFY_SOURCE
#include <dlfcn.h>
#include <execinfo.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

enum Kind { copied, zeroed };
enum { site_count = 4096, depth = 12, traced_bytes_min = 2048 };

typedef struct {
    _Atomic uint64_t key; /* 0: unused; its lowest bit is the Kind */
    _Atomic uint64_t bytes;
    void *stack[depth];
} Site;

static Site *sites;
static void *(*real_move)(void *, const void *, size_t);
static void *(*real_set)(void *, int, size_t);
static _Thread_local int is_tracing __attribute__((tls_model("initial-exec")));

__attribute__((constructor)) static void open_sites(void) {
    const size_t size = site_count * sizeof(Site);
    const char *path = getenv("COUNTED_COPIES");
    const int file = path ? open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600) : -1;
    if (file < 0 || ftruncate(file, size) != 0) abort();
    void *first[1];
    backtrace(first, 1); /* The first call loads a library. */
    sites = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (sites == MAP_FAILED) abort();
    close(file);
}

/* Short calls share a site without a stack, because tracing them would be slow. */
static void count(enum Kind kind, size_t bytes) {
    if (!sites || is_tracing) return;
    void *stack[depth];
    is_tracing = 1;
    const int frames = bytes < traced_bytes_min ? 0 : backtrace(stack, depth);
    is_tracing = 0;
    uint64_t key = 1;
    for (int at = 0; at < frames; ++at) key = key * 1000003 + (uintptr_t)stack[at];
    key = key << 2 | 2 | kind;
    for (uint64_t tried = 0; tried < site_count; ++tried) {
        Site *site = &sites[(key % (site_count - 3) + tried) % site_count];
        uint64_t found = 0;
        if (atomic_compare_exchange_strong(&site->key, &found, key)) {
            for (int at = 0; at < frames; ++at) site->stack[at] = stack[at];
        } else if (found != key) {
            continue;
        }
        site->bytes += bytes;
        return;
    }
    abort();
}

void *memmove(void *to, const void *from, size_t bytes) {
    if (!real_move) real_move = dlsym(RTLD_NEXT, "memmove");
    count(copied, bytes);
    return real_move(to, from, bytes);
}

void *memset(void *to, int value, size_t bytes) {
    if (!real_set) real_set = dlsym(RTLD_NEXT, "memset");
    count(zeroed, bytes);
    return real_set(to, value, bytes);
}

void *__memmove_chk(void *to, const void *from, size_t bytes, size_t room) {
    if (bytes > room) abort();
    return memmove(to, from, bytes);
}

void *__memset_chk(void *to, int value, size_t bytes, size_t room) {
    if (bytes > room) abort();
    return memset(to, value, bytes);
}

void *memcpy(void *, const void *, size_t) __attribute__((alias("memmove")));
void *__memcpy_chk(void *, const void *, size_t, size_t) __attribute__((alias("__memmove_chk")));
