/* Applies the faults of fault_shim.h to the process that it is preloaded into.
 *
 * The kernel can give a process its own monotonic clock (time namespaces) but not its own wall clock, so this
 * adds an offset to what the process reads. A sync waits before it starts; reads and plain writes do not.
 *
 * Socket buffers always get Linux's stock limit, which a network namespace cannot set for itself. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/uio.h>

#include "fault_shim.h"

static __typeof__(clock_gettime)* real_clock_gettime;
static __typeof__(fsync)* real_fsync;
static __typeof__(fdatasync)* real_fdatasync;
static __typeof__(pwritev64v2)* real_pwritev64v2;
static __typeof__(setsockopt)* real_setsockopt;
static const volatile struct Faults* faults;

/* Each wrapper calls this too, because another library's constructor may run first. */
__attribute__((constructor)) static void begin(void) {
  if (faults != NULL) return;
  real_clock_gettime = dlsym(RTLD_NEXT, "clock_gettime");
  real_fsync = dlsym(RTLD_NEXT, "fsync");
  real_fdatasync = dlsym(RTLD_NEXT, "fdatasync");
  real_pwritev64v2 = dlsym(RTLD_NEXT, "pwritev64v2");
  real_setsockopt = dlsym(RTLD_NEXT, "setsockopt");
  faults = map_faults();
}

int setsockopt(int socket, int level, int name, const void* value, socklen_t size) {
  static const int kStockBufferBytes = 212992;
  begin();
  const int is_buffer = level == SOL_SOCKET && (name == SO_SNDBUF || name == SO_RCVBUF);
  if (is_buffer && *(const int*)value > kStockBufferBytes) value = &kStockBufferBytes;
  return real_setsockopt(socket, level, name, value, size);
}

int fsync(int file) {
  begin();
  delay_sync(faults);
  return real_fsync(file);
}

int fdatasync(int file) {
  begin();
  delay_sync(faults);
  return real_fdatasync(file);
}

ssize_t pwritev64v2(int file, const struct iovec* parts, int count, off64_t offset, int flags) {
  begin();
  if (flags & (RWF_DSYNC | RWF_SYNC)) delay_sync(faults);
  return real_pwritev64v2(file, parts, count, offset, flags);
}

ssize_t pwritev2(int file, const struct iovec* parts, int count, off_t offset, int flags) {
  return pwritev64v2(file, parts, count, offset, flags);
}

int clock_gettime(clockid_t clock, struct timespec* out) {
  begin();
  const int status = real_clock_gettime(clock, out);
  const int wall = clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE;
  if (status != 0 || !wall) return status;
  const int64_t now = out->tv_sec * SECOND_NS + out->tv_nsec + faults->clock_offset_ns;
  out->tv_sec = now / SECOND_NS;
  out->tv_nsec = now % SECOND_NS;
  return 0;
}

int gettimeofday(struct timeval* restrict out, void* restrict zone) {
  (void)zone;
  struct timespec now;
  const int status = clock_gettime(CLOCK_REALTIME, &now);
  out->tv_sec = now.tv_sec;
  out->tv_usec = now.tv_nsec / 1000;
  return status;
}

time_t time(time_t* out) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  if (out != NULL) *out = now.tv_sec;
  return now.tv_sec;
}

/* With space reserved ahead, a member would not notice that torture has filled its disk. */
#ifdef REFUSE_FALLOCATE
int fallocate(int file, int mode, off_t offset, off_t size) {
  (void)file, (void)mode, (void)offset, (void)size;
  errno = EOPNOTSUPP;
  return -1;
}

int posix_fallocate(int file, off_t offset, off_t size) {
  (void)file, (void)offset, (void)size;
  return EOPNOTSUPP;
}

int fallocate64(int file, int mode, off64_t offset, off64_t size) {
  return fallocate(file, mode, offset, size);
}

int posix_fallocate64(int file, off64_t offset, off64_t size) {
  return posix_fallocate(file, offset, size);
}
#endif
