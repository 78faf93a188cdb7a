/* Fails one write or sync below the directory $DAMAGE_ROOT, or stops the process at each step of rewriting a
 * value file. It is preloaded into a member, and controlled by the file $DAMAGE_SWITCH, which damage_shim.py
 * maps too. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum Mode { kOff = 0, kFailWrite = 1, kFailSync = 2, kStopInRewrite = 4 };

struct Switch {
  int64_t mode;
  int64_t countdown; /* the call that takes it to 0 fails; it goes on over restarts */
  char pattern[64];  /* only calls for the paths that match it count */
  char event[512];   /* the call that failed, or the step that has just ended */
};

static struct Switch* control;
static const char* root;
static __thread int has_renamed;

__attribute__((constructor)) static void map_switch(void) {
  const char* path = getenv("DAMAGE_SWITCH");
  root = getenv("DAMAGE_ROOT");
  if (path == NULL || root == NULL) abort();
  const int file = open(path, O_RDWR | O_CLOEXEC);
  control = mmap(NULL, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (control == MAP_FAILED) abort();
  close(file);
}

static int is_on(int modes) {
  return control != NULL && (__atomic_load_n(&control->mode, __ATOMIC_SEQ_CST) & modes) != 0;
}

/* Whether the file is the root or below it. `path` has PATH_MAX bytes. */
static int find_path(int file, char* path) {
  char link[32];
  (void)snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  const ssize_t size = readlink(link, path, PATH_MAX - 1);
  path[size < 0 ? 0 : size] = 0;
  const size_t length = strlen(root);
  return strncmp(path, root, length) == 0 && (path[length] == '/' || path[length] == 0);
}

static void record(const char* call, const char* path) {
  (void)snprintf(control->event, sizeof control->event, "%s %.400s", call, path);
}

static int fails(int modes, const char* call, int file) {
  char path[PATH_MAX];
  if (!is_on(modes) || !find_path(file, path) || fnmatch(control->pattern, path, 0) != 0) return 0;
  if (__atomic_sub_fetch(&control->countdown, 1, __ATOMIC_SEQ_CST) != 0) return 0;
  record(call, path);
  return 1;
}

static int refuse(void) {
  errno = EIO;
  return -1;
}

static void stop_after(const char* step, const char* path) {
  record(step, path);
  (void)raise(SIGSTOP);
}

static long after(const char* call, int file, long result) {
  char path[PATH_MAX];
  if (result < 0 || !is_on(kStopInRewrite) || !find_path(file, path)) return result;
  if (strcmp(strrchr(path, '/'), "/rewritten") == 0) {
    stop_after(call, path);
  } else if (has_renamed && strcmp(call, "sync") == 0) {
    has_renamed = 0;
    stop_after("end", path);
  }
  return result;
}

/* A write that fails leaves its first half in the file. */
ssize_t write(int file, const void* bytes, size_t size) {
  const int is_torn = fails(kFailWrite, "write", file);
  const long result = syscall(SYS_write, file, bytes, is_torn ? size / 2 : size);
  return is_torn ? refuse() : after("write", file, result);
}

ssize_t pwrite(int file, const void* bytes, size_t size, off_t offset) {
  const int is_torn = fails(kFailWrite, "pwrite", file);
  const long result = syscall(SYS_pwrite64, file, bytes, is_torn ? size / 2 : size, offset);
  return is_torn ? refuse() : after("write", file, result);
}

ssize_t pwritev2(int file, const struct iovec* parts, int count, off_t offset, int flags) {
  if (fails(kFailWrite, "pwritev2", file)) return refuse();
  const int sync_fails = (flags & (RWF_DSYNC | RWF_SYNC)) != 0 && fails(kFailSync, "pwritev2", file);
  const long result = syscall(SYS_pwritev2, file, parts, count, offset, 0L, sync_fails ? 0 : flags);
  return sync_fails ? refuse() : after("write", file, result);
}

int fsync(int file) {
  return fails(kFailSync, "fsync", file) ? refuse() : (int)after("sync", file, syscall(SYS_fsync, file));
}

int fdatasync(int file) {
  return fails(kFailSync, "fdatasync", file) ? refuse()
                                             : (int)after("sync", file, syscall(SYS_fdatasync, file));
}

int rename(const char* from, const char* to) {
  const int result = renameat(AT_FDCWD, from, AT_FDCWD, to);
  if (result == 0 && is_on(kStopInRewrite) && strstr(from, "/rewritten") != NULL) {
    has_renamed = 1;
    stop_after("rename", to);
  }
  return result;
}
