/* What the channel, call and daemon examples share: opening a node and waiting for an operation. */
#ifndef ASPEN_EXAMPLE_H
#define ASPEN_EXAMPLE_H

#include <aspen.h>
#include <stdio.h>
#include <stdlib.h>

/* Waits for `op` and returns it. If it failed, prints why and exits. */
static inline aspen_op_t* wait_for(aspen_op_t* op) {
  aspen_op_wait(op, -1);
  if (aspen_op_status(op) != ASPEN_OK) {
    fprintf(stderr, "%s: %s\n", aspen_error_name(aspen_op_status(op)), aspen_op_message(op));
    exit(1);
  }
  return op;
}

/* With a directory as the argument, opens an embedded node; without, connects with $ASPEN_TICKET. */
static inline aspen_node_t* open_node(int argc, char** argv) {
  aspen_node_options_t options;
  aspen_node_options_init(&options, sizeof options);
  options.defaults = "0.5";
  if (argc == 2 && argv[1][0] != '-') {
    options.mode = ASPEN_MODE_EMBEDDED;
    options.dir = argv[1];
  } else if (argc == 1 && getenv("ASPEN_TICKET") != NULL) {
    options.mode = ASPEN_MODE_CLIENT;
    options.ticket = getenv("ASPEN_TICKET");
  } else {
    fprintf(stderr, "usage: %s DATA_DIRECTORY, or set ASPEN_TICKET to use a cluster\n", argv[0]);
    exit(2);
  }
  aspen_op_t* op = NULL;
  aspen_node_open(&options, NULL, 0, &op);
  aspen_node_t* node = aspen_op_take_node(wait_for(op));
  aspen_op_free(op);
  return node;
}

#endif
