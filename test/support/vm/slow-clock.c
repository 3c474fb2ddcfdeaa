// Preloaded into QEMU or a user mode kernel, this makes the clock of a virtual machine SLOWDOWN times slower than real time. Both read the
// monotonic clock. The kernel waits with timers, QEMU with ppoll. libfaketime 0.9.10 has no effect on a user mode kernel.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <poll.h>
#include <signal.h>
#include <time.h>

#define ORIGINAL(name) \
  static typeof(name) *original; \
  if (!original) original = dlsym(RTLD_NEXT, #name)

static const long long second = 1000000000;

static long long nanoseconds(struct timespec time) { return time.tv_sec * second + time.tv_nsec; }
static struct timespec time_of(long long ns) { return (struct timespec){ns / second, ns % second}; }
static struct timespec real(struct timespec time) { return time_of(nanoseconds(time) * SLOWDOWN); }

int clock_gettime(clockid_t clock, struct timespec *time) {
  ORIGINAL(clock_gettime);
  int result = original(clock, time);
  if (result == 0 && clock == CLOCK_MONOTONIC) *time = time_of(nanoseconds(*time) / SLOWDOWN);
  return result;
}

int timer_settime(timer_t timer, int flags, const struct itimerspec *wanted, struct itimerspec *before) {
  ORIGINAL(timer_settime);
  struct itimerspec longer = {real(wanted->it_interval), real(wanted->it_value)};
  return original(timer, flags, &longer, before);
}

int ppoll(struct pollfd *files, nfds_t count, const struct timespec *timeout, const sigset_t *signals) {
  ORIGINAL(ppoll);
  // A longer wait would overflow. It only ends too early.
  if (!timeout || timeout->tv_sec > 86400) return original(files, count, timeout, signals);
  struct timespec longer = real(*timeout);
  return original(files, count, &longer, signals);
}
