/* Serves the method greeter.hello on a thread and calls it.
 *
 * usage: example_call [DATA_DIRECTORY] */
#include <pthread.h>

#include "example.h"

static void answer(aspen_service_t* service, const aspen_rpc_request_t* request) {
  if (request->kind == ASPEN_REQUEST_KIND_CANCEL) return;
  char reply[64];
  const size_t size = (size_t)snprintf(reply, sizeof reply, "hello, %s", (const char*)request->data);
  if (request->kind == ASPEN_REQUEST_KIND_UNARY && size < sizeof reply) {
    aspen_service_reply(service, request->call, reply, size, ASPEN_ENCODING_RAW);
  } else {
    aspen_service_fail(service, request->call, "expected a unary call with a short name");
  }
}

/* Runs until the service is closed, which makes the batch empty. */
static void* serve(void* service) {
  for (size_t count = 1; count > 0;) {
    aspen_op_t* op = NULL;
    aspen_service_next(service, NULL, NULL, 0, &op);
    const aspen_rpc_request_t* const* requests = aspen_op_rpc_request_list(wait_for(op), &count);
    for (size_t i = 0; i < count; ++i) answer(service, requests[i]);
    aspen_op_free(op);
  }
  return NULL;
}

int main(int argc, char** argv) {
  aspen_node_t* node = open_node(argc, argv);
  aspen_op_t* op = NULL;

  const char* methods[] = {"hello"};
  aspen_rpc_serve(node, "greeter", methods, 1, NULL, NULL, 0, &op);
  aspen_service_t* service = aspen_op_take_service(wait_for(op));
  aspen_op_free(op);
  pthread_t thread;
  if (pthread_create(&thread, NULL, serve, service) != 0) return 1;

  aspen_rpc_call(node, "greeter.hello", "world", 5, ASPEN_ENCODING_RAW, NULL, NULL, 0, &op);
  puts(aspen_op_rpc_body(wait_for(op))->data);
  aspen_op_free(op);

  aspen_service_close(service);
  pthread_join(thread, NULL);
  aspen_service_free(service);
  aspen_node_free(node);
  return 0;
}
