// The functions of newer_glibc.h. Each binary gets a private copy.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

// The static parts of GCC 12's libstdc++ refer to these two. The second is __cxxabiv1::__terminate.
char __libc_single_threaded = 0;
void _ZN10__cxxabiv111__terminateEPFvvE(void (*handler)(void)) {
  handler();
  abort();
}

pid_t gettid(void) {
  return (pid_t)syscall(__NR_gettid);
}

ssize_t getdents64(int fd, void* entries, size_t size) {
  return syscall(__NR_getdents64, fd, entries, size);
}

static __typeof__(pthread_cond_clockwait)* system_clockwait;

__attribute__((constructor(101))) static void find_clockwait(void) {
  system_clockwait = dlsym(RTLD_DEFAULT, "pthread_cond_clockwait");
  dlerror();
}

// Before glibc 2.30 a wait follows the wall clock. libstdc++ checks its own clock afterwards.
int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t clock,
                           const struct timespec* deadline) {
  if (system_clockwait != NULL) return system_clockwait(condition, mutex, clock, deadline);
  const long second = 1000000000;
  struct timespec now, wall;
  clock_gettime(clock, &now);
  clock_gettime(CLOCK_REALTIME, &wall);
  const long ns = wall.tv_nsec + deadline->tv_nsec - now.tv_nsec + second;  // not negative
  wall.tv_sec += deadline->tv_sec - now.tv_sec - 1 + ns / second;
  wall.tv_nsec = ns % second;
  return pthread_cond_timedwait(condition, mutex, &wall);
}
