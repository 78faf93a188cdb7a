/* Hosts the daemon kind "counter" on a thread and counts a visit. The total is durable: each run prints one
 * more.
 *
 * usage: example_daemon [DATA_DIRECTORY] */
#include <pthread.h>
#include <string.h>

#include "example.h"

/* One host can run many daemons of a kind, so the state is kept per instance. */
typedef struct counter {
  uint64_t instance;
  unsigned long total;
  struct counter* next;
} counter_t;

static counter_t* counters = NULL;

/* The link that points to the instance's counter, which is made on first use. */
static counter_t** find_counter(uint64_t instance) {
  counter_t** link = &counters;
  while (*link != NULL && (*link)->instance != instance) link = &(*link)->next;
  if (*link == NULL) *link = calloc(1, sizeof **link);
  if (*link == NULL) abort();
  (*link)->instance = instance;
  return link;
}

static void run(aspen_daemon_host_t* host, const aspen_daemon_work_t* work) {
  counter_t** link = find_counter(work->instance);
  counter_t* counter = *link;
  char answer[32] = "";
  switch (work->kind) {
    case ASPEN_WORK_KIND_RESTORE:
      counter->total = strtoul(work->data, NULL, 10);
      break;
    case ASPEN_WORK_KIND_PROCESS:
      counter->total += strtoul(work->data, NULL, 10);
      snprintf(answer, sizeof answer, "%lu", counter->total);
      break;
    case ASPEN_WORK_KIND_SNAPSHOT:
      snprintf(answer, sizeof answer, "%lu", counter->total);
      break;
    case ASPEN_WORK_KIND_DESTROY:
      *link = counter->next;
      free(counter);
      return;
    default: /* CREATE: find_counter has made it. CONTROL needs only an answer. */
      break;
  }
  aspen_daemon_host_answer(host, work->id, answer, strlen(answer));
}

/* Runs until the registration is closed, which makes the batch empty. */
static void* host_counters(void* host) {
  for (size_t count = 1; count > 0;) {
    aspen_op_t* op = NULL;
    aspen_daemon_host_next(host, NULL, NULL, 0, &op);
    const aspen_daemon_work_t* const* work = aspen_op_daemon_work_list(wait_for(op), &count);
    for (size_t i = 0; i < count; ++i) run(host, work[i]);
    aspen_op_free(op);
  }
  return NULL;
}

int main(int argc, char** argv) {
  aspen_node_t* node = open_node(argc, argv);
  aspen_op_t* op = NULL;

  aspen_daemon_register_options_t kind;
  aspen_daemon_register_options_init(&kind, sizeof kind);
  kind.version = 1;
  aspen_daemon_register(node, "counter", &kind, NULL, 0, &op);
  aspen_daemon_host_t* host = aspen_op_take_daemon_host(wait_for(op));
  aspen_op_free(op);
  pthread_t thread;
  if (pthread_create(&thread, NULL, host_counters, host) != 0) return 1;

  aspen_daemon_spawn(node, "counter", "visits", NULL, NULL, 0, &op);
  aspen_op_wait(op, -1);
  if (aspen_op_status(op) != ASPEN_ALREADY_EXISTS) wait_for(op); /* an earlier run may have spawned it */
  aspen_op_free(op);

  aspen_daemon_call(node, "visits", "1", 1, NULL, NULL, 0, &op);
  size_t size = 0;
  const uint8_t* reply = aspen_op_reply(wait_for(op), &size);
  printf("visits: %.*s\n", (int)size, (const char*)reply);
  aspen_op_free(op);

  aspen_daemon_host_close(host);
  pthread_join(thread, NULL);
  aspen_daemon_host_free(host);
  aspen_node_free(node);
  return 0;
}
