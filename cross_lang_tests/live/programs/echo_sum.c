/* The C program of test_matrix.py. One thread serves the calls, one after the other. */
#include <aspen.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SERVICE "cross_lang_echo_sum"
enum { kTextMax = 1024, kItemsMax = 16 };

static aspen_service_t* service;

static aspen_op_t* wait_for(aspen_op_t* op) {
  aspen_op_wait(op, -1);
  if (aspen_op_status(op) == ASPEN_OK) return op;
  fprintf(stderr, "echo_sum: %s\n", aspen_op_message(op));
  exit(1);
}

static bool is(const char* a, const char* b) {
  return strcmp(a, b) == 0;
}

/* The engine has validated the JSON, so it is enough to find where values begin and end. */
static const char* skip_separators(const char* at) {
  return at + strspn(at, " \t\r\n,:");
}

static const char* end_of(const char* at) {
  if (*at == '"') {
    for (++at; *at != '"';) at += *at == '\\' ? 2 : 1;
  } else if (*at == '[' || *at == '{') {
    for (at = skip_separators(at + 1); *at != ']' && *at != '}';) at = skip_separators(end_of(at));
  } else {
    return at + strcspn(at, " \t\r\n,]}");
  }
  return at + 1;
}

static const char* member(const char* object, const char* quoted_name) {
  for (const char* at = skip_separators(object + 1); *at != '}';) {
    const char* value = skip_separators(end_of(at));
    if (strncmp(at, quoted_name, strlen(quoted_name)) == 0) return value;
    at = skip_separators(end_of(value));
  }
  return NULL;
}

typedef struct {
  char text[kTextMax];           /* still escaped */
  long long sums[kItemsMax + 1]; /* of the first N numbers */
  size_t count;
} sums_t;

/* Adds a request to `to`. Returns what is wrong with it, or NULL. */
static const char* add_request(sums_t* to, const char* json) {
  static char fault[kTextMax];
  if (*json != '{') return "the value: expected an object";
  const char* text = member(json, "\"text\"");
  const char* at = member(json, "\"numbers\"");
  if (text == NULL) return "field \"text\": missing";
  if (*text != '"') return "field \"text\": expected a string";
  if (at == NULL) return "field \"numbers\": missing";
  if (*at++ != '[') return "field \"numbers\": expected a list";
  const size_t used = strlen(to->text);
  snprintf(to->text + used, sizeof to->text - used, "%.*s", (int)(end_of(text) - text - 2), text + 1);
  for (int i = 0; *(at = skip_separators(at)) != ']' && to->count < kItemsMax; ++i, ++to->count) {
    char* end = NULL;
    to->sums[to->count + 1] = to->sums[to->count] + strtoll(at, &end, 10);
    at = end_of(at);
    snprintf(fault, sizeof fault, "field \"numbers[%d]\": expected an integer", i);
    if (end != at) return fault;
  }
  return NULL;
}

static void send_sum(uint64_t call, const sums_t* sums, size_t count, bool as_part) {
  char json[2 * kTextMax];
  snprintf(json, sizeof json, "{\"echo\":\"%s\",\"sum\":%lld}", sums->text, sums->sums[count]);
  if (as_part) {
    aspen_op_t* op = NULL;
    aspen_service_send(service, call, json, strlen(json), ASPEN_ENCODING_JSON, NULL, NULL, 0, &op);
    aspen_op_free(wait_for(op));
  } else {
    aspen_service_reply(service, call, json, strlen(json), ASPEN_ENCODING_JSON);
  }
}

static const char* receive_requests(const aspen_rpc_request_t* request, sums_t* sums) {
  const char* fault = NULL;
  for (size_t count = 1; count > 0 && fault == NULL;) {
    aspen_op_t* op = NULL;
    aspen_service_receive(service, request->call, NULL, NULL, 0, &op);
    const aspen_rpc_body_t* const* parts = aspen_op_rpc_body_list(wait_for(op), &count);
    for (size_t i = 0; i < count && (fault = add_request(sums, parts[i]->data)) == NULL; ++i) {
      if (!is(request->method, "each")) continue;
      send_sum(request->call, sums, sums->count, true);
      memset(sums, 0, sizeof *sums);
    }
    aspen_op_free(op);
  }
  return fault;
}

static void answer_sums(const aspen_rpc_request_t* request) {
  const bool takes_parts = is(request->method, "total") || is(request->method, "each");
  const bool has_parts = request->kind >= ASPEN_REQUEST_KIND_CLIENT_STREAM;
  sums_t sums = {0};
  const char* fault = !has_parts    ? add_request(&sums, request->data)
                      : takes_parts ? receive_requests(request, &sums)
                                    : "the method takes one request";
  if (fault != NULL) {
    aspen_service_reject(service, request->call, fault, takes_parts);
  } else if (is(request->method, "running") || is(request->method, "each")) {
    for (size_t i = 1; i <= sums.count; ++i) send_sum(request->call, &sums, i, true);
    aspen_service_finish(service, request->call);
  } else {
    send_sum(request->call, &sums, sums.count, false);
  }
}

static void answer(const aspen_rpc_request_t* request) {
  static uint64_t reported;
  if (request->kind == ASPEN_REQUEST_KIND_CANCEL) {
    if (request->call == reported) puts("cancelled");
  } else if (is(request->method, "hang")) {
    if (!is(request->data, "true")) return;
    reported = request->call;
    puts("started");
  } else if (is(request->method, "fail") && is(request->data, "0")) {
    aspen_service_fail(service, request->call, "kaputt ✗");
  } else if (is(request->method, "fail")) {
    aspen_service_fail_with_status(service, request->call, (uint32_t)strtoul(request->data, NULL, 10),
                                   "kaputt ✗");
  } else if (is(request->method, "context")) {
    char json[kTextMax];
    snprintf(json, sizeof json, "[\"%s\",\"%s\",%f]", request->caller, request->headers[0].value,
             (double)request->timeout_ns / 1e9);
    aspen_service_reply(service, request->call, json, strlen(json), ASPEN_ENCODING_JSON);
  } else {
    answer_sums(request);
  }
}

static void* serve(void* unused) {
  for (size_t count = 1; count > 0;) {
    aspen_op_t* op = NULL;
    aspen_service_next(service, NULL, NULL, 0, &op);
    const aspen_rpc_request_t* const* requests = aspen_op_rpc_request_list(wait_for(op), &count);
    for (size_t i = 0; i < count; ++i) answer(requests[i]);
    aspen_op_free(op);
  }
  return unused;
}

/* Waits for `op`, prints its bodies or its error, and frees it. Returns the number of bodies, or -1. */
static int show(aspen_op_t* op) {
  aspen_op_wait(op, -1);
  size_t count = 0;
  const aspen_rpc_body_t* const* bodies = aspen_op_rpc_body_list(op, &count);
  for (size_t i = 0; i < count; ++i) puts(bodies[i]->data);
  const int32_t status = aspen_op_status(op);
  if (status != ASPEN_OK) {
    printf("= %s %u %s %s\n", aspen_error_name(status), aspen_op_application_status(op),
           aspen_op_applied(op) == ASPEN_APPLIED_MAYBE ? "maybe" : "no", aspen_op_message(op));
  }
  aspen_op_free(op);
  return status == ASPEN_OK ? (int)count : -1;
}

static int show_next(aspen_rpc_stream_t* stream) {
  aspen_op_t* op = NULL;
  aspen_rpc_stream_next(stream, NULL, NULL, 0, &op);
  return show(op);
}

static bool converse(aspen_rpc_stream_t* stream, char* bodies, bool duplex) {
  aspen_op_t* op = NULL;
  for (const char* body; (body = strsep(&bodies, "\t")) != NULL;) {
    aspen_rpc_stream_send(stream, body, strlen(body), ASPEN_ENCODING_JSON, NULL, NULL, 0, &op);
    if (show(op) < 0 || (duplex && show_next(stream) < 0)) return false;
  }
  aspen_rpc_stream_finish(stream, NULL, NULL, 0, &op);
  aspen_op_free(wait_for(op));
  int count = 1;
  while (count > 0) count = show_next(stream);
  return count == 0;
}

static bool call(aspen_node_t* node, const char* shape, char* fields) {
  const aspen_header_t header = {"tenant", "größe"};
  aspen_rpc_call_options_t options;
  aspen_rpc_call_options_init(&options, sizeof options);
  options.headers = &header;
  options.headers_count = 1;
  options.provider = strsep(&fields, "\t");
  char target[kTextMax];
  snprintf(target, sizeof target, SERVICE ".%s", strsep(&fields, "\t"));
  options.timeout_ns = strtoll(strsep(&fields, "\t"), NULL, 10) * 1000000;
  aspen_op_t* op = NULL;
  if (is(shape, "unary") || is(shape, "cancel")) {
    aspen_rpc_call(node, target, fields, strlen(fields), ASPEN_ENCODING_JSON, &options, NULL, 0, &op);
    if (is(shape, "cancel") && fgets(target, sizeof target, stdin) != NULL) aspen_op_cancel(op);
    return show(op) >= 0;
  }
  options.duration_max_ns = options.timeout_ns;
  if (is(shape, "stream")) {
    const char* body = strsep(&fields, "\t");
    aspen_rpc_call_stream(node, target, body, strlen(body), ASPEN_ENCODING_JSON, &options, NULL, 0, &op);
  } else {
    aspen_rpc_open(node, target, is(shape, "duplex"), &options, NULL, 0, &op);
  }
  aspen_op_wait(op, -1);
  aspen_rpc_stream_t* stream = aspen_op_take_rpc_stream(op);
  const bool ok = show(op) >= 0 && converse(stream, fields, is(shape, "duplex"));
  aspen_rpc_stream_free(stream);
  return ok;
}

static bool publish(aspen_node_t* node, char* fields) {
  const char* channel = strsep(&fields, "\t");
  unsigned char data[kTextMax];
  size_t size = 0;
  while (sscanf(fields + 2 * size, "%2hhx", &data[size]) == 1) ++size;
  aspen_op_t* op = NULL;
  aspen_channel_publish(node, channel, data, size, NULL, NULL, 0, &op);
  return show(op) >= 0;
}

static bool receive(aspen_subscription_t* subscription) {
  aspen_op_t* op = NULL;
  aspen_subscription_next(subscription, NULL, NULL, 0, &op);
  size_t count = 0;
  const aspen_channel_message_t* const* messages = aspen_op_channel_message_list(wait_for(op), &count);
  for (size_t i = 0; i < count; ++i) {
    printf("[\"%s\",\"", messages[i]->publisher);
    for (size_t k = 0; k < messages[i]->data_size; ++k)
      printf("%02x", ((const uint8_t*)messages[i]->data)[k]);
    puts("\"]");
  }
  return show(op) >= 0;
}

int main(void) {
  setvbuf(stdout, NULL, _IOLBF, 0);
  aspen_node_options_t options;
  aspen_node_options_init(&options, sizeof options);
  options.mode = ASPEN_MODE_CLIENT;
  options.ticket = getenv("ASPEN_TICKET");
  aspen_op_t* op = NULL;
  aspen_node_open(&options, NULL, 0, &op);
  aspen_node_t* node = aspen_op_take_node(wait_for(op));
  aspen_op_free(op);
  char line[kTextMax];
  snprintf(line, sizeof line, "matrix/%s", aspen_node_id(node));
  aspen_channel_subscribe(node, line, NULL, NULL, 0, &op);
  aspen_subscription_t* subscription = aspen_op_take_subscription(wait_for(op));
  aspen_op_free(op);
  const char* methods[] = {"echo_sum", "running", "each", "total", "hang", "fail", "context"};
  aspen_rpc_serve(node, SERVICE, methods, sizeof methods / sizeof *methods, NULL, NULL, 0, &op);
  service = aspen_op_take_service(wait_for(op));
  aspen_op_free(op);
  pthread_t thread;
  if (pthread_create(&thread, NULL, serve, NULL) != 0) return 1;

  puts(aspen_node_id(node));
  while (fgets(line, sizeof line, stdin) != NULL) {
    line[strcspn(line, "\n")] = '\0';
    char* fields = line;
    const char* verb = strsep(&fields, "\t");
    const bool ok = is(verb, "publish")   ? publish(node, fields)
                    : is(verb, "receive") ? receive(subscription)
                                          : call(node, verb, fields);
    if (ok) puts("= OK");
  }
  aspen_service_close(service);
  pthread_join(thread, NULL);
  aspen_service_free(service);
  aspen_subscription_free(subscription);
  aspen_node_free(node);
}
