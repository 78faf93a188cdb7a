/* usage: filtered PROGRAM ARGUMENT...
 * Runs it under a seccomp filter without netlink, IPv6, epoll_pwait2, statx and fallocate. */
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define REFUSE(value, error) \
  BPF_JUMP(BPF_JMP | BPF_JEQ, value, 0, 1), BPF_STMT(BPF_RET, SECCOMP_RET_ERRNO | (error))

int main(int count, char** words) {
  struct sock_filter rules[] = {
      LOAD(nr),
      REFUSE(SYS_epoll_pwait2, ENOSYS),
      REFUSE(SYS_statx, ENOSYS),
      REFUSE(SYS_fallocate, ENOSYS),
      BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_socket, 1, 0),
      BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW),
      LOAD(args[0]),
      REFUSE(AF_NETLINK, EAFNOSUPPORT),
      REFUSE(AF_INET6, EAFNOSUPPORT),
      BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW),
  };
  const struct sock_fprog filter = {sizeof rules / sizeof *rules, rules};
  if (count < 2 || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) ||
      prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter))
    return 2;
  return execv(words[1], words + 1);
}
