/* Prints the values of wordcount/0, wordcount/1, ... from the store. */
#include <aspen.h>
#include <stdio.h>
#include <stdlib.h>

static void wait_for(aspen_op_t* op) {
  if (aspen_op_wait(op, -1) == ASPEN_OK && aspen_op_status(op) == ASPEN_OK) return;
  fprintf(stderr, "print_counts: %s\n", aspen_op_message(op));
  exit(1);
}

int main(void) {
  aspen_node_options_t options;
  aspen_node_options_init(&options, sizeof options);
  options.defaults = "0.5";
  options.mode = ASPEN_MODE_CLIENT;
  options.ticket = getenv("ASPEN_TICKET");
  aspen_op_t* op;
  aspen_node_open(&options, NULL, 0, &op);
  wait_for(op);
  aspen_node_t* node = aspen_op_take_node(op);
  aspen_op_free(op);

  for (int page = 0, found = 1; found; ++page) {
    char key[32];
    const int size = snprintf(key, sizeof key, "wordcount/%d", page);
    aspen_kv_get(node, key, (size_t)size, NULL, NULL, 0, &op);
    wait_for(op);
    aspen_entry_t entry;
    found = aspen_op_entry(op, 0, &entry) == ASPEN_OK;
    if (found) fwrite(entry.value, 1, entry.value_size, stdout);
    aspen_op_free(op);
  }
  aspen_node_free(node);
  return 0;
}
