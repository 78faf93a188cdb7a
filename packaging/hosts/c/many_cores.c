/* Preloaded, it reports 64 cores. */
#include <string.h>
#include <sys/types.h>

int get_nprocs(void) {
  return 64;
}

int sched_getaffinity(pid_t process, size_t size, void* mask) {
  (void)process;
  memset(mask, 0, size);
  memset(mask, 0xff, 8);
  return 0;
}
