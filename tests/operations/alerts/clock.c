/* Moves the wall clock of a process forward by one day once the file FLEET_TEST_CLOCK_JUMP exists. Load it with LD_PRELOAD. */
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *now) {
    int result = (int)syscall(SYS_clock_gettime, clock, now);
    int error = errno;
    const char *file = clock == CLOCK_REALTIME ? getenv("FLEET_TEST_CLOCK_JUMP") : NULL;
    if (result == 0 && file != NULL && access(file, F_OK) == 0) {
        now->tv_sec += 24 * 60 * 60;
    }
    errno = error;
    return result;
}
