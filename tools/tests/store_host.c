/* For all_stores_cli_test.py. Hosts the daemon kind and the actor kind KIND in each STORE ("": the default
 * one), prints its node id, and closes when its input ends. Its daemons have no state, and its actors answer
 * nothing.
 *
 * usage: store_host TICKET KIND STORE... */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "capi/include/aspen.h"

static aspen_op_t* wait_for(aspen_op_t* op) {
  aspen_op_wait(op, -1);
  if (aspen_op_status(op) == ASPEN_OK) return op;
  fprintf(stderr, "store_host: %s\n", aspen_op_message(op));
  _exit(1);
}

static void* serve(void* host) {
  for (size_t count = 1; count > 0;) {
    aspen_op_t* op;
    aspen_daemon_host_next(host, NULL, NULL, 0, &op);
    aspen_op_wait(op, -1);
    const aspen_daemon_work_t* const* work = aspen_op_daemon_work_list(op, &count);
    for (size_t i = 0; i < count; ++i) {
      if (work[i]->kind != ASPEN_WORK_KIND_DESTROY) aspen_daemon_host_answer(host, work[i]->id, "", 0);
    }
    aspen_op_free(op);
  }
  return NULL;
}

int main(int argc, char** argv) {
  if (argc < 4) return 2;
  aspen_node_options_t options;
  aspen_node_options_init(&options, sizeof options);
  options.mode = ASPEN_MODE_CLIENT;
  options.ticket = argv[1];
  aspen_op_t* op;
  aspen_node_open(&options, NULL, 0, &op);
  aspen_node_t* node = aspen_op_take_node(wait_for(op));
  for (int i = 3; i < argc; ++i) {
    aspen_node_t* store;
    pthread_t thread;
    aspen_node_store(node, argv[i], &store);
    aspen_actor_register(store, argv[2], NULL, NULL, 0, &op);
    aspen_op_take_actor_host(wait_for(op));
    aspen_daemon_register(store, argv[2], NULL, NULL, 0, &op);
    if (pthread_create(&thread, NULL, serve, aspen_op_take_daemon_host(wait_for(op))) != 0) return 1;
  }
  puts(aspen_node_id(node));
  fflush(stdout);
  while (getchar() != EOF) continue;
  aspen_node_close(node, NULL, 0, &op);
  aspen_op_wait(op, -1);
  _exit(0);
}
