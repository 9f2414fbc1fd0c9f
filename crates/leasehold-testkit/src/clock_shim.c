/* Preloaded into a test server. Adds an offset in microseconds, read from a memory-mapped file, to its wall clock. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static volatile int64_t *offset;

__attribute__((constructor)) static void map(void) {
    const char *path = getenv("LEASEHOLD_TEST_CLOCK");
    int file = path ? open(path, O_RDONLY) : -1;
    if (file < 0)
        return;
    void *page = mmap(0, sizeof *offset, PROT_READ, MAP_SHARED, file, 0);
    close(file);
    if (page != MAP_FAILED)
        offset = page;
}

/* Uses the system call, because libc's clock_gettime may call the functions that are replaced here. */
static int64_t now(void) {
    struct timespec at;
    syscall(SYS_clock_gettime, CLOCK_REALTIME, &at);
    return at.tv_sec * INT64_C(1000000) + at.tv_nsec / 1000 + (offset ? *offset : 0);
}

int gettimeofday(struct timeval *restrict at, void *restrict zone) {
    (void)zone;
    int64_t micros = now();
    at->tv_sec = micros / 1000000;
    at->tv_usec = micros % 1000000;
    return 0;
}

time_t time(time_t *at) {
    time_t seconds = now() / 1000000;
    if (at)
        *at = seconds;
    return seconds;
}
