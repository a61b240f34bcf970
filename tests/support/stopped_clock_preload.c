/* Stops the steady clock of a program, so that none of its timeouts expires (LD_PRELOAD).
 *
 * The clock stands a day ahead, because the kernel compares the end of a wait with the real clock.
 * The wall clock goes on, so signatures stay valid. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <time.h>

static int (*real)(clockid_t, struct timespec *);
static struct timespec stopped;

__attribute__((constructor)) static void stop(void) {
    real = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
    real(CLOCK_MONOTONIC, &stopped);
    stopped.tv_sec += 24 * 60 * 60;
}

int clock_gettime(clockid_t clock, struct timespec *now) {
    if (!real) stop();
    if (clock != CLOCK_MONOTONIC) return real(clock, now);
    *now = stopped;
    return 0;
}
