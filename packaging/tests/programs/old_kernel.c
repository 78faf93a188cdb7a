// usage: old_kernel PROGRAM ARGUMENT...
//
// Runs a program on x86-64 with the answers of Linux 4.18 to newer system calls, and to the newer flags that
// aspen uses. If KEEP_OPENAT2 is set, that call works: Debian's build of bubblewrap needs it.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <netinet/udp.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define SKIP_UNLESS(test, value, steps) BPF_JUMP(BPF_JMP | (test) | BPF_K, value, 0, steps)
#define ANSWER(error) BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | (error))

int main(int count, char** words) {
  struct sock_filter steps[] = {
      LOAD(nr),
      SKIP_UNLESS(BPF_JEQ, SYS_openat2, 1),
      BPF_STMT(BPF_RET | BPF_K, getenv("KEEP_OPENAT2") ? SECCOMP_RET_ALLOW : SECCOMP_RET_ERRNO | ENOSYS),
      SKIP_UNLESS(BPF_JGT, SYS_rseq, 1),
      ANSWER(ENOSYS),
      SKIP_UNLESS(BPF_JEQ, SYS_utimensat, 3),
      LOAD(args[3]),
      SKIP_UNLESS(BPF_JSET, AT_EMPTY_PATH, 1),
      ANSWER(EINVAL),
      LOAD(nr),
      SKIP_UNLESS(BPF_JEQ, SYS_setsockopt, 3),
      LOAD(args[2]),
      SKIP_UNLESS(BPF_JEQ, UDP_GRO, 1),
      ANSWER(ENOPROTOOPT),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  };
  const struct sock_fprog filter = {sizeof steps / sizeof *steps, steps};
  if (count > 1 && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
      prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0)
    execvp(words[1], words + 1);
  perror("old_kernel");
  return 127;
}
