/* A forked child holds nothing of its parent's, is refused at once, and exits as any process does. */
#define _GNU_SOURCE
#include <aspen.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHECK(condition) check(condition, #condition, __LINE__)

enum { kChildStatus = 7, kHangSeconds = 30 };

static FILE* farewell; /* an exit handler writes to it, without flushing */

static void check(int holds, const char* text, int line) {
  if (holds) return;
  (void)fprintf(stderr, "line %d: %s\n", line, text);
  _exit(1);
}

static void say_farewell(void) {
  (void)fputc('x', farewell);
}

static int descriptor_count(void) {
  int count = 0;
  for (int fd = 0; fd < 1024; ++fd) count += fcntl(fd, F_GETFD) >= 0;
  return count;
}

static aspen_node_t* open_member(const char* dir, int32_t expected) {
  aspen_node_options_t options;
  aspen_node_options_init(&options, sizeof options);
  options.mode = ASPEN_MODE_FOUND;
  options.dir = dir;
  options.listen = "127.0.0.1:0";
  aspen_op_t* op = NULL;
  CHECK(aspen_node_open(&options, NULL, 0, &op) == ASPEN_OK);
  CHECK(aspen_op_wait(op, -1) == ASPEN_OK && aspen_op_status(op) == expected);
  aspen_node_t* node = aspen_op_take_node(op);
  aspen_op_free(op);
  return node;
}

/* True in the child. The parent waits for it, and checks how it exited. */
static int in_child(void) {
  const off_t before = lseek(fileno(farewell), 0, SEEK_END);
  const pid_t child = fork();
  CHECK(child >= 0);
  if (child == 0) {
    alarm(kHangSeconds);
    return 1;
  }
  int status = 0;
  CHECK(waitpid(child, &status, 0) == child);
  CHECK(WIFEXITED(status) && WEXITSTATUS(status) == kChildStatus);
  CHECK(lseek(fileno(farewell), 0, SEEK_END) == before + 1);
  return 0;
}

static int remove_entry(const char* path, const struct stat* info, int kind, struct FTW* walk) {
  (void)info, (void)kind, (void)walk;
  return remove(path);
}

int main(void) {
  char dir[] = "/tmp/aspen-fork-XXXXXX";
  farewell = tmpfile();
  CHECK(farewell != NULL && mkdtemp(dir) != NULL && atexit(say_farewell) == 0);
  const int descriptors = descriptor_count();
  aspen_node_t* node = open_member(dir, ASPEN_OK);
  aspen_cq_t* queue = NULL;
  aspen_machine_t* machine = NULL;
  aspen_txn_t* txn = NULL;
  aspen_op_t* pending = NULL;
  aspen_op_t* op = NULL;
  CHECK(aspen_cq_new(&queue) == ASPEN_OK && aspen_machine_new(&machine) == ASPEN_OK);
  CHECK(aspen_txn_new(node, &txn) == ASPEN_OK);
  CHECK(aspen_machine_next(machine, queue, 0, &pending) == ASPEN_OK);

  if (in_child()) return kChildStatus;
  const int child = in_child();
  if (child) {
    CHECK(descriptor_count() == descriptors);
    CHECK(aspen_op_wait(pending, -1) == ASPEN_OK && aspen_op_status(pending) == ASPEN_INVALID_ARGUMENT);
    CHECK(aspen_cq_wait(queue, -1) == ASPEN_INVALID_ARGUMENT && aspen_cq_fd(queue) == -1);
    CHECK(aspen_machine_next(machine, NULL, 0, &op) == ASPEN_INVALID_ARGUMENT);
    CHECK(aspen_txn_put(txn, "k", 1, "v", 1, 0) == ASPEN_INVALID_ARGUMENT);
    open_member(dir, ASPEN_UNSUPPORTED);
  } else {
    CHECK(!aspen_op_done(pending));
    CHECK(aspen_kv_put(node, "k", 1, "v", 1, NULL, NULL, 0, &op) == ASPEN_OK);
    CHECK(aspen_op_wait(op, -1) == ASPEN_OK && aspen_op_status(op) == ASPEN_OK);
    open_member(dir, ASPEN_IN_USE);
  }
  aspen_op_free(op);
  aspen_op_free(pending);
  aspen_txn_free(txn);
  aspen_machine_free(machine);
  aspen_cq_free(queue);
  aspen_node_free(node);
  if (child || in_child()) return kChildStatus;
  return nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}
