/* Moves the wall clock of a program (LD_PRELOAD). $FAKED_CLOCK names a symbolic link whose target
 * is the offset in seconds; it may be replaced while the program runs.
 *
 * Steady clocks and timers are left alone. libfaketime also shifts the absolute times of a timerfd
 * on the monotonic clock, so that Asio's timers hang unless the uptime exceeds the offset. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static time_t offset(void) {
    char text[32] = "";
    const char *link = getenv("FAKED_CLOCK");
    if (!link || readlink(link, text, sizeof text - 1) < 0) abort();
    return strtol(text, NULL, 10);
}

static int (*real)(clockid_t, struct timespec *);

/* A sanitizer reads the clock within malloc and free, so dlsym must not run at the first call. */
__attribute__((constructor)) static void find_real(void) {
    real = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
}

int clock_gettime(clockid_t clock, struct timespec *now) {
    if ((real ? real(clock, now) : syscall(SYS_clock_gettime, clock, now)) != 0) return -1;
    if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE) now->tv_sec += offset();
    return 0;
}

int gettimeofday(struct timeval *restrict now, void *restrict zone) {
    (void)zone;
    struct timespec exact;
    if (clock_gettime(CLOCK_REALTIME, &exact) != 0) return -1;
    TIMESPEC_TO_TIMEVAL(now, &exact);
    return 0;
}

time_t time(time_t *now) {
    struct timespec exact;
    if (clock_gettime(CLOCK_REALTIME, &exact) != 0) return -1;
    if (now) *now = exact.tv_sec;
    return exact.tv_sec;
}
