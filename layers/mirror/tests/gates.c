/* Preloaded into a runner, it holds the runner's calls of plug-in methods, so that a test chooses the delays.
 *
 * A call waits while the file $GATES/before-METHOD exists, and its result while after-METHOD does. A call
 * that waits makes a file of that name plus `.reached`. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "capi/include/aspen.h"

static void pass(const char* when, const char* method) {
  char gate[4096], reached[4200];
  snprintf(gate, sizeof gate, "%s/%s-%s", getenv("GATES"), when, method);
  snprintf(reached, sizeof reached, "%s.reached", gate);
  if (access(gate, F_OK) != 0) return;
  close(creat(reached, 0600));
  while (access(gate, F_OK) == 0) usleep(10000);
}

int32_t aspen_plugin_call(aspen_node_t* node, const char* target, const void* request, size_t request_size,
                          uint8_t json, const aspen_plugin_call_options_t* options, aspen_cq_t* queue,
                          uint64_t tag, aspen_op_t** op) {
  __typeof__(aspen_plugin_call)* real = dlsym(RTLD_NEXT, "aspen_plugin_call");
  pass("before", target);
  const int32_t status = real(node, target, request, request_size, json, options, queue, tag, op);
  if (status == ASPEN_OK) aspen_op_wait(*op, -1);
  pass("after", target);
  return status;
}
