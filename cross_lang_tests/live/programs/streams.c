/* The C program of test_stream_endings.py. */
#include <aspen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { kBatchMax = 4096, kMillisecond = 1000000 };

static aspen_node_t* node;
static char kind[32];
static char name[64];
static struct {
  aspen_subscription_t* subscription;
  aspen_log_reader_t* log;
  aspen_collection_feed_t* collection;
  aspen_watch_t* watch;
  aspen_rpc_stream_t* call;
} opened;
static long unread[kBatchMax];
static size_t unread_begin;
static size_t unread_end;

static int is(const char* text, const char* other) {
  return strcmp(text, other) == 0;
}

static aspen_op_t* succeed(aspen_op_t* op) {
  aspen_op_wait(op, -1);
  if (aspen_op_status(op) == ASPEN_OK) return op;
  (void)fprintf(stderr, "%s\n", aspen_op_message(op));
  abort();
}

static void pause_for(long nanoseconds) {
  nanosleep(&(struct timespec){.tv_nsec = nanoseconds}, NULL);
}

static void free_stream(void) {
  aspen_subscription_free(opened.subscription);
  aspen_log_reader_free(opened.log);
  aspen_collection_feed_free(opened.collection);
  aspen_watch_free(opened.watch);
  aspen_rpc_stream_free(opened.call);
  memset(&opened, 0, sizeof opened);
  unread_begin = unread_end = 0;
}

static void connect_node(void) {
  aspen_node_options_t options;
  aspen_node_options_init(&options, sizeof options);
  options.mode = ASPEN_MODE_CLIENT;
  options.ticket = getenv("ASPEN_TICKET");
  options.defaults = "0.5";
  aspen_op_t* op = NULL;
  aspen_node_open(&options, NULL, 0, &op);
  aspen_node_free(node);
  node = aspen_op_take_node(succeed(op));
  aspen_op_free(op);
}

static void open_stream(void) {
  char text[sizeof name + 2];
  aspen_op_t* op = NULL;
  if (is(kind, "subscription") || is(kind, "group")) {
    aspen_subscribe_options_t options;
    aspen_subscribe_options_init(&options, sizeof options);
    options.delivery = ASPEN_DELIVERY_RELIABLE;
    options.group = is(kind, "group") ? "workers" : NULL;
    aspen_channel_subscribe(node, name, &options, NULL, 0, &op);
    opened.subscription = aspen_op_take_subscription(succeed(op));
  } else if (is(kind, "log")) {
    aspen_event_log_read_options_t options;
    aspen_event_log_read_options_init(&options, sizeof options);
    options.follow = 1;
    aspen_event_log_read(node, name, &options, NULL, 0, &op);
    opened.log = aspen_op_take_log_reader(succeed(op));
  } else if (is(kind, "collection")) {
    aspen_collection_feed_open(node, ASPEN_COLLECTION_KIND_MAP, name, 0, 1, NULL, NULL, 0, &op);
    opened.collection = aspen_op_take_collection_feed(succeed(op));
  } else if (is(kind, "watch")) {
    aspen_watch_options_t options;
    aspen_watch_options_init(&options, sizeof options);
    options.prefix = text;
    options.prefix_size = (size_t)snprintf(text, sizeof text, "%s/", name);
    aspen_watch_open(node, &options, NULL, 0, &op);
    opened.watch = aspen_op_take_watch(succeed(op));
  } else if (is(kind, "call")) {
    const size_t size = (size_t)snprintf(text, sizeof text, "\"%s\"", name);
    aspen_rpc_call_stream(node, "feeder.parts", text, size, ASPEN_ENCODING_JSON, NULL, NULL, 0, &op);
    opened.call = aspen_op_take_rpc_stream(succeed(op));
  }
  aspen_op_free(op);
}

#define TIMED(type)                                       \
  &(type) {                                               \
    .struct_size = sizeof(type), .timeout_ns = timeout_ns \
  }

static aspen_op_t* begin_read(int64_t timeout_ns, aspen_cq_t* queue) {
  aspen_op_t* op = NULL;
  if (opened.subscription) {
    aspen_subscription_next(opened.subscription, TIMED(aspen_receive_options_t), queue, 0, &op);
  } else if (opened.log) {
    aspen_log_reader_next(opened.log, TIMED(aspen_event_log_options_t), queue, 0, &op);
  } else if (opened.collection) {
    aspen_collection_feed_next(opened.collection, TIMED(aspen_collection_options_t), queue, 0, &op);
  } else if (opened.watch) {
    aspen_watch_next_within(opened.watch, timeout_ns, queue, 0, &op);
  } else if (opened.call) {
    aspen_rpc_stream_next(opened.call, TIMED(aspen_rpc_options_t), queue, 0, &op);
  } else if (is(kind, "take")) {
    aspen_queue_take(node, name, TIMED(aspen_queue_take_options_t), queue, 0, &op);
  } else {
    aspen_lock_acquire(node, (const char*[]){name}, 1, TIMED(aspen_lock_options_t), queue, 0, &op);
  }
  return op;
}

static void add_item(const void* data, size_t size) {
  char text[32] = {0};
  if (unread_begin == unread_end) unread_begin = unread_end = 0;
  if (size >= sizeof text || unread_end == kBatchMax) abort();
  unread[unread_end++] = strtol(memcpy(text, data, size), NULL, 10);
}

/* Only the accessor of the operation's own kind finds records. */
static void take_items(aspen_op_t* op) {
  size_t count = 0;
  const aspen_channel_message_t* const* messages = aspen_op_channel_message_list(op, &count);
  for (size_t i = 0; i < count; ++i) add_item(messages[i]->data, messages[i]->data_size);
  const aspen_log_record_t* const* records = aspen_op_log_record_list(op, &count);
  for (size_t i = 0; i < count; ++i) add_item(records[i]->data, records[i]->data_size);
  const aspen_collection_item_t* const* changes = aspen_op_collection_item_list(op, &count);
  for (size_t i = 0; i < count; ++i) add_item(changes[i]->value, changes[i]->value_size);
  const aspen_rpc_body_t* const* parts = aspen_op_rpc_body_list(op, &count);
  for (size_t i = 0; i < count; ++i) add_item(parts[i]->data, parts[i]->data_size);
  aspen_watch_event_t event;
  for (size_t i = 0; aspen_op_watch_event(op, i, &event) == ASPEN_OK; ++i)
    add_item(event.entry.value, event.entry.value_size);
  const aspen_queue_item_t* const* items = aspen_op_queue_item_list(op, &count);
  for (size_t i = 0; i < count; ++i) {
    add_item(items[i]->data, items[i]->data_size);
    aspen_op_t* ack = NULL;
    aspen_queue_ack(node, name, &items[i]->receipt, 1, NULL, NULL, 0, &ack);
    aspen_op_free(succeed(ack));
  }
  if (is(kind, "lock") && aspen_op_status(op) == ASPEN_OK) add_item("1", 1);
}

static void print_outcome(aspen_op_t* op, int in_loop) {
  aspen_op_wait(op, -1);
  take_items(op);
  if (aspen_op_ended(op) && (in_loop || !opened.watch)) {
    puts("end");
  } else if (aspen_op_status(op) != ASPEN_OK) {
    puts(aspen_error_name(aspen_op_status(op)));
  } else {
    printf("%ld\n", unread[unread_begin++]);
  }
  aspen_op_free(op);
}

static void read_item(const char* timeout, int in_loop) {
  if (is(timeout, "negative")) {
    print_outcome(begin_read(-1, NULL), 0);
  } else if (unread_begin < unread_end) {
    printf("%ld\n", unread[unread_begin++]);
  } else {
    const int64_t limit_ns = is(timeout, "zero") ? 1 : is(timeout, "short") ? 5 * kMillisecond : 0;
    print_outcome(begin_read(is(timeout, "largest") ? INT64_MAX : limit_ns, NULL), in_loop);
  }
}

static void act(const char* action) {
  aspen_op_t* op = NULL;
  if (is(action, "close")) {
    aspen_subscription_close(opened.subscription);
    aspen_log_reader_close(opened.log);
    aspen_collection_feed_close(opened.collection);
    aspen_watch_close(opened.watch);
    aspen_rpc_stream_close(opened.call);
    unread_begin = unread_end;
  } else if (is(action, "drain")) {
    aspen_subscription_drain(opened.subscription, NULL, NULL, 0, &op);
    aspen_op_free(succeed(op));
  } else if (is(action, "close-node")) {
    aspen_node_close(node, NULL, 0, &op);
    aspen_op_free(succeed(op));
  }
}

static void abandon_reads(long count, unsigned seed) {
  aspen_cq_t* queue = NULL;
  aspen_cq_new(&queue);
  aspen_op_t* cancelled = NULL; /* it is freed only after the next read has begun */
  while (count > 0) {
    const int way = rand_r(&seed) % 5;
    /* Now and then long enough for a take, which needs a write. */
    const long patience_ns =
        1 + (rand_r(&seed) % (rand_r(&seed) % 8 == 0 ? 100 * kMillisecond : kMillisecond));
    aspen_op_t* op = begin_read(way == 0 ? patience_ns : 0, way == 4 ? queue : NULL);
    aspen_op_free(cancelled);
    cancelled = NULL;
    if (way > 0) pause_for(patience_ns % (3L * kMillisecond));
    if (way == 1 || way == 2) aspen_op_cancel(op);
    if (way < 2) {
      aspen_op_wait(op, -1);
      const int32_t status = aspen_op_status(op);
      if (status != ASPEN_DEADLINE_EXCEEDED && status != ASPEN_CANCELLED) take_items(succeed(op));
    }
    if (way == 2) {
      cancelled = op;
    } else {
      aspen_op_free(op);
    }
    for (aspen_event_t event; aspen_cq_poll(queue, &event, 1) == 1;) continue;
    for (; unread_begin < unread_end; --count) printf("%ld ", unread[unread_begin++]);
  }
  aspen_op_free(cancelled);
  aspen_cq_free(queue);
  puts("");
}

int main(void) {
  int is_closed = 1;
  char line[128] = "ready";
  for (puts(line); fflush(stdout) == 0 && fgets(line, sizeof line, stdin) != NULL;) {
    char verb[32] = "";
    char first[32] = "";
    char second[64] = "";
    (void)sscanf(line, "%31s %31s %63s", verb, first, second);
    if (is(verb, "open")) {
      free_stream();
      if (is_closed) connect_node();
      is_closed = 0;
      memcpy(kind, first, sizeof kind);
      memcpy(name, second, sizeof name);
      open_stream();
      puts("ok");
    } else if (is(verb, "read") || is(verb, "loop")) {
      read_item(first, is(verb, "loop"));
    } else if (is(verb, "do")) {
      act(first);
      puts("ok");
    } else if (is(verb, "during")) {
      aspen_op_t* op = begin_read(0, NULL);
      pause_for(20L * kMillisecond);
      if (is(first, "cancel")) aspen_op_cancel(op);
      act(first);
      is_closed = is(first, "close-node");
      print_outcome(op, 1);
    } else {
      abandon_reads(strtol(first, NULL, 10), (unsigned)strtoul(second, NULL, 10));
    }
  }
  free_stream();
  aspen_node_free(node);
  return 0;
}
