/* Once $THREADS_LEFT is set, only that many more threads can start. RLIMIT_NPROC would not bind root. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <stdlib.h>

int pthread_create(pthread_t* thread, const pthread_attr_t* attributes, void* (*run)(void*), void* argument) {
  static _Atomic long started;
  const char* left = getenv("THREADS_LEFT");
  if (left != NULL && started++ >= strtol(left, NULL, 10)) return EAGAIN;
  __typeof__(pthread_create)* real = dlsym(RTLD_NEXT, "pthread_create");
  return real(thread, attributes, run, argument);
}
