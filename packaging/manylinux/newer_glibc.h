/* What aspen and its libraries use of glibc after 2.28. The sysroot's headers include this file. */
#pragma once

#define UDP_SEGMENT 103
#define UDP_GRO 104

#ifdef __USE_GNU
#include <sys/types.h>

__BEGIN_DECLS
pid_t gettid(void) __THROW;
ssize_t getdents64(int, void*, size_t) __THROW;
int pthread_cond_clockwait(pthread_cond_t*, pthread_mutex_t*, clockid_t, const struct timespec*);
__END_DECLS
#endif
