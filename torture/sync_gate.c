/* Runs a command with the sync delay of fault_shim.h: `sync_gate COMMAND...`. Needs Linux 5.19.
 *
 * Go programs make system calls without the C library, so preload.c cannot delay theirs. Here a seccomp
 * filter holds each sync until a child process lets it continue; see seccomp_unotify(2). That costs two
 * context switches per sync. The command keeps this process's id, and the child ends with it. */
#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/uio.h>

#include "fault_shim.h"

#ifndef SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV /* older kernel headers */
#define SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV (1UL << 5)
#endif

static const volatile struct Faults* faults;
static int listener;

static int install_filter(void) {
  struct sock_filter steps[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_fsync, 4, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_fdatasync, 3, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_pwritev2, 0, 3),
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[5])),
      BPF_JUMP(BPF_JMP | BPF_JSET, RWF_DSYNC | RWF_SYNC, 0, 1),
      BPF_STMT(BPF_RET, SECCOMP_RET_USER_NOTIF),
      BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW),
  };
  const struct sock_fprog program = {sizeof steps / sizeof *steps, steps};
  /* As with a real disk, only a fatal signal interrupts the wait. */
  const unsigned flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
  if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) return -1;
  return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &program);
}

static void resume(uint64_t id) {
  struct seccomp_notif_resp response = {.id = id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
  ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &response); /* fails if the command was killed */
}

static void* resume_later(void* id) {
  delay_sync(faults);
  resume(*(uint64_t*)id);
  free(id);
  return NULL;
}

/* Each delayed sync gets a thread, so that concurrent syncs do not wait for each other. */
static void serve_one(void) {
  struct seccomp_notif request = {0};
  if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &request) != 0) {
    if (errno != EINTR && errno != ENOENT) err(1, "cannot receive a sync");
  } else if (faults->sync_delay_ns == 0) {
    resume(request.id);
  } else {
    uint64_t* id = malloc(sizeof *id);
    if (id == NULL) err(1, "malloc");
    *id = request.id;
    pthread_t thread;
    if (pthread_create(&thread, NULL, resume_later, id) != 0) errx(1, "cannot start a thread");
    pthread_detach(thread);
  }
}

int main(int argc, char** argv) {
  if (argc < 2) errx(2, "usage: sync_gate COMMAND...");
  faults = map_faults();
  listener = install_filter();
  if (listener < 0) err(1, "cannot install a seccomp filter, which needs Linux 5.19");
  const pid_t command = getpid();
  const pid_t child = fork();
  if (child < 0) err(1, "fork");
  if (child > 0) {
    execvp(argv[1], argv + 1);
    err(1, "%s", argv[1]);
  }
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (getppid() != command) return 0;
  for (;;) serve_one();
}
