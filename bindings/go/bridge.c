#include "bridge.h"

#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

enum { EVENTS_PER_POLL = 64 };

static void write_line(int32_t level, const char* line, size_t size, void* context) {
  (void)level;
  (void)context;
  const struct iovec parts[] = {{(void*)line, size}, {"\n", 1}};
  if (writev(STDERR_FILENO, parts, 2) < 0) return; /* a lost log line harms nothing */
}

void aspen_go_log_to_stderr(int32_t level) {
  aspen_log_set(write_line, NULL, level);
}

static void read_entry(const aspen_op_t* op, size_t index, aspen_go_entry_t* entry) {
  if (aspen_op_entry(op, index, &entry->entry) == ASPEN_OK) entry->lease = aspen_op_entry_lease(op, index);
}

static void read_result(const aspen_event_t* event, aspen_go_result_t* result) {
  memset(result, 0, sizeof *result);
  const aspen_op_t* op = event->op;
  result->tag = event->tag;
  result->op = event->op;
  result->status = event->status;
  if (event->status == ASPEN_OK) result->body = aspen_op_rpc_body(op);
  if (result->body != NULL) return;
  result->message = aspen_op_message(op);
  result->applied = aspen_op_applied(op);
  result->retryable = aspen_op_retryable(op);
  result->revision = aspen_op_revision(op); /* a watch that fails tells from where it could go on */
  result->text = aspen_op_text(op);         /* so does a verification that has found damage */
  if (event->status != ASPEN_OK) {
    aspen_header_t first;
    result->from_handler = aspen_op_remote_message(op)[0] != '\0' || aspen_op_reply_header(op, 0, &first) ||
                           aspen_op_reply_trailer(op, 0, &first);
    return;
  }
  result->continuation = aspen_op_continuation(op, &result->continuation_size);
  result->entry_count = aspen_op_entry_count(op);
  result->result_count = aspen_op_result_count(op);
  if (result->entry_count > 0) read_entry(op, 0, &result->first);
  if (aspen_op_change_count(op) > 0) aspen_op_change(op, 0, &result->first_existed, NULL);
  result->failed_condition = aspen_op_failed_condition(op);
  result->succeeded = aspen_op_succeeded(op);
  result->more = aspen_op_more(op);
}

size_t aspen_go_drain(aspen_cq_t* queue, aspen_go_result_t* results, size_t max) {
  aspen_event_t events[EVENTS_PER_POLL];
  size_t done = 0;
  while (done < max) {
    size_t room = max - done < EVENTS_PER_POLL ? max - done : EVENTS_PER_POLL;
    size_t count = aspen_cq_poll(queue, events, room);
    if (count == 0) break;
    for (size_t i = 0; i < count; ++i) read_result(&events[i], &results[done++]);
  }
  return done;
}

void aspen_go_read(aspen_op_t* op, aspen_go_result_t* result) {
  const aspen_event_t event = {.op = op, .status = aspen_op_status(op)};
  read_result(&event, result);
}

void aspen_go_entries(const aspen_op_t* op, size_t first, aspen_go_entry_t* entries, size_t count) {
  for (size_t i = 0; i < count; ++i) read_entry(op, first + i, &entries[i]);
}

void aspen_go_results(const aspen_op_t* op, size_t first, aspen_result_t* results, size_t count) {
  for (size_t i = 0; i < count; ++i) aspen_op_result(op, first + i, &results[i]);
}

void aspen_go_events(const aspen_op_t* op, size_t first, aspen_watch_event_t* events, size_t count) {
  for (size_t i = 0; i < count; ++i) aspen_op_watch_event(op, first + i, &events[i]);
}

void aspen_go_leases(const aspen_op_t* op, size_t first, aspen_lease_t* leases, size_t count) {
  for (size_t i = 0; i < count; ++i) aspen_op_lease_at(op, first + i, &leases[i]);
}

aspen_go_started_t aspen_go_publish(aspen_node_t* node, const char* channel, size_t channel_size,
                                    const uint8_t* message, size_t message_size, int64_t timeout_ns) {
  char name[ASPEN_GO_CHANNEL_BYTES_MAX + 1];
  memcpy(name, channel, channel_size);
  name[channel_size] = '\0';
  const aspen_publish_options_t options = {.struct_size = sizeof options, .timeout_ns = timeout_ns};
  aspen_go_started_t started = {NULL, 0};
  started.status = aspen_channel_publish(node, name, message, message_size, &options, NULL, 0, &started.op);
  if (aspen_op_status(started.op) == ASPEN_OK) {
    aspen_op_free(started.op);
    started.op = NULL;
  }
  return started;
}

aspen_go_started_t aspen_go_call(aspen_node_t* node, const char* target, size_t target_size,
                                 const uint8_t* request, size_t request_size, int32_t encoding,
                                 int64_t timeout_ns, uint8_t fail_fast, aspen_cq_t* queue, uint64_t tag) {
  char name[ASPEN_GO_TARGET_BYTES_MAX + 1];
  memcpy(name, target, target_size);
  name[target_size] = '\0';
  const aspen_rpc_call_options_t options = {
      .struct_size = sizeof options, .timeout_ns = timeout_ns, .fail_fast = fail_fast};
  aspen_go_started_t started = {NULL, 0};
  started.status =
      aspen_rpc_call(node, name, request, request_size, encoding, &options, queue, tag, &started.op);
  return started;
}

static aspen_call_options_t call_options(int32_t consistency, int64_t timeout_ns) {
  aspen_call_options_t options;
  aspen_call_options_init(&options, sizeof options);
  options.consistency = consistency;
  options.timeout_ns = timeout_ns;
  return options;
}

aspen_go_started_t aspen_go_open(const aspen_node_options_t* numbers, const char* dir, const char* listen,
                                 const char* advertise, const char* ticket, const char* restore_from,
                                 const char* const* tags, aspen_cq_t* queue, uint64_t tag) {
  aspen_node_options_t options = *numbers;
  options.struct_size = sizeof options;
  options.dir = dir;
  options.listen = listen;
  options.advertise = advertise;
  options.ticket = ticket;
  options.restore_from = restore_from;
  options.tags = tags;
  aspen_go_started_t started = {NULL, 0};
  started.status = aspen_node_open(&options, queue, tag, &started.op);
  return started;
}

aspen_go_started_t aspen_go_ticket(aspen_node_t* node, int64_t valid_ns, uint32_t roles,
                                   const char* const* allow, size_t allow_count, const char* const* tags,
                                   size_t tags_count, const uint8_t* prefix, size_t prefix_size,
                                   int64_t timeout_ns, aspen_cq_t* queue, uint64_t tag) {
  aspen_ticket_options_t options;
  aspen_ticket_options_init(&options, sizeof options);
  options.valid_ns = valid_ns;
  options.roles = roles;
  options.allow = allow;
  options.allow_count = allow_count;
  options.tags = tags;
  options.tags_count = tags_count;
  options.prefix = prefix;
  options.prefix_size = prefix_size;
  options.timeout_ns = timeout_ns;
  aspen_go_started_t started = {NULL, 0};
  started.status = aspen_ticket_new(node, &options, queue, tag, &started.op);
  return started;
}

aspen_go_started_t aspen_go_get(aspen_node_t* node, const uint8_t* key, size_t key_size, int32_t consistency,
                                int64_t staleness_ns, uint64_t revision, int64_t timeout_ns,
                                aspen_cq_t* queue, uint64_t tag) {
  aspen_call_options_t options = call_options(consistency, timeout_ns);
  options.revision = revision;
  options.staleness_ns = staleness_ns;
  aspen_go_started_t started = {NULL, 0};
  started.status = aspen_kv_get(node, key, key_size, &options, queue, tag, &started.op);
  return started;
}

static aspen_call_options_t write_options(const char* fence, uint64_t token, int64_t timeout_ns) {
  aspen_call_options_t options = call_options(ASPEN_READ_LINEARIZABLE, timeout_ns);
  options.fence_name = fence;
  options.fence_token = token;
  return options;
}

aspen_go_started_t aspen_go_put(aspen_node_t* node, const uint8_t* key, size_t key_size, const uint8_t* value,
                                size_t value_size, uint64_t lease, uint8_t previous, const char* fence,
                                uint64_t token, int64_t timeout_ns, aspen_cq_t* queue, uint64_t tag) {
  aspen_call_options_t options = write_options(fence, token, timeout_ns);
  options.lease = lease;
  options.previous = previous;
  aspen_go_started_t started = {NULL, 0};
  started.status = aspen_kv_put(node, key, key_size, value, value_size, &options, queue, tag, &started.op);
  return started;
}

aspen_go_started_t aspen_go_put_ttl(aspen_node_t* node, const uint8_t* key, size_t key_size,
                                    const uint8_t* value, size_t value_size, int64_t ttl_ns,
                                    const char* fence, uint64_t token, int64_t timeout_ns, aspen_cq_t* queue,
                                    uint64_t tag) {
  aspen_call_options_t options = write_options(fence, token, timeout_ns);
  aspen_go_started_t started = {NULL, 0};
  started.status =
      aspen_kv_put_ttl(node, key, key_size, value, value_size, ttl_ns, &options, queue, tag, &started.op);
  return started;
}

aspen_go_started_t aspen_go_delete(aspen_node_t* node, const uint8_t* key, size_t key_size, uint8_t previous,
                                   const char* fence, uint64_t token, int64_t timeout_ns, aspen_cq_t* queue,
                                   uint64_t tag) {
  aspen_call_options_t options = write_options(fence, token, timeout_ns);
  options.previous = previous;
  aspen_go_started_t started = {NULL, 0};
  started.status = aspen_kv_delete(node, key, key_size, &options, queue, tag, &started.op);
  return started;
}

aspen_go_started_t aspen_go_delete_range(aspen_node_t* node, const uint8_t* start, size_t start_size,
                                         const uint8_t* end, size_t end_size, const char* fence,
                                         uint64_t token, int64_t timeout_ns, aspen_cq_t* queue,
                                         uint64_t tag) {
  aspen_call_options_t options = write_options(fence, token, timeout_ns);
  aspen_go_started_t started = {NULL, 0};
  started.status =
      aspen_kv_delete_range(node, start, start_size, end, end_size, &options, queue, tag, &started.op);
  return started;
}

aspen_go_started_t aspen_go_cas(aspen_node_t* node, const uint8_t* key, size_t key_size, int32_t comparison,
                                const uint8_t* expected, size_t expected_size, uint64_t revision,
                                const uint8_t* value, size_t value_size, uint64_t lease, const char* fence,
                                uint64_t token, int64_t timeout_ns, aspen_cq_t* queue, uint64_t tag) {
  aspen_call_options_t options = write_options(fence, token, timeout_ns);
  options.lease = lease;
  aspen_go_started_t started = {NULL, 0};
  started.status = aspen_kv_cas(node, key, key_size, comparison, expected, expected_size, revision, value,
                                value_size, &options, queue, tag, &started.op);
  return started;
}

static void set_bytes(const void** data, size_t* size, const uint8_t* given, int64_t given_size) {
  if (given_size < 0) return;
  *data = given;
  *size = (size_t)given_size;
}

static aspen_range_options_t range_options(const uint8_t* prefix, int64_t prefix_size, const uint8_t* start,
                                           int64_t start_size, const uint8_t* end, int64_t end_size,
                                           uint64_t limit, uint8_t reverse, uint8_t keys_only) {
  aspen_range_options_t options;
  aspen_range_options_init(&options, sizeof options);
  set_bytes(&options.prefix, &options.prefix_size, prefix, prefix_size);
  set_bytes(&options.start, &options.start_size, start, start_size);
  set_bytes(&options.end, &options.end_size, end, end_size);
  options.limit = limit;
  options.reverse = reverse;
  options.keys_only = keys_only;
  return options;
}

aspen_go_started_t aspen_go_range(aspen_node_t* node, const uint8_t* prefix, int64_t prefix_size,
                                  const uint8_t* start, int64_t start_size, const uint8_t* end,
                                  int64_t end_size, const uint8_t* continuation, int64_t continuation_size,
                                  uint64_t limit, uint8_t reverse, uint8_t keys_only, int32_t consistency,
                                  int64_t staleness_ns, uint64_t revision, int64_t timeout_ns,
                                  aspen_cq_t* queue, uint64_t tag) {
  aspen_range_options_t options =
      range_options(prefix, prefix_size, start, start_size, end, end_size, limit, reverse, keys_only);
  set_bytes(&options.continuation, &options.continuation_size, continuation, continuation_size);
  options.consistency = consistency;
  options.staleness_ns = staleness_ns;
  options.revision = revision;
  options.timeout_ns = timeout_ns;
  aspen_go_started_t started = {NULL, 0};
  started.status = aspen_kv_range(node, &options, queue, tag, &started.op);
  return started;
}

aspen_go_started_t aspen_go_apply(aspen_node_t* node, const aspen_batch_t* batch, const char* fence,
                                  uint64_t token, int64_t timeout_ns, aspen_cq_t* queue, uint64_t tag) {
  aspen_call_options_t options = write_options(fence, token, timeout_ns);
  aspen_go_started_t started = {NULL, 0};
  started.status = aspen_kv_apply(node, batch, &options, queue, tag, &started.op);
  return started;
}

aspen_go_started_t aspen_go_txn_get(aspen_txn_t* txn, const uint8_t* key, size_t key_size, int64_t timeout_ns,
                                    aspen_cq_t* queue, uint64_t tag) {
  aspen_call_options_t options = call_options(ASPEN_READ_LINEARIZABLE, timeout_ns);
  aspen_go_started_t started = {NULL, 0};
  started.status = aspen_txn_get(txn, key, key_size, &options, queue, tag, &started.op);
  return started;
}

aspen_go_started_t aspen_go_txn_range(aspen_txn_t* txn, const uint8_t* prefix, int64_t prefix_size,
                                      const uint8_t* start, int64_t start_size, const uint8_t* end,
                                      int64_t end_size, const uint8_t* continuation,
                                      int64_t continuation_size, uint64_t limit, uint8_t reverse,
                                      uint8_t keys_only, int64_t timeout_ns, aspen_cq_t* queue,
                                      uint64_t tag) {
  aspen_range_options_t options =
      range_options(prefix, prefix_size, start, start_size, end, end_size, limit, reverse, keys_only);
  set_bytes(&options.continuation, &options.continuation_size, continuation, continuation_size);
  options.timeout_ns = timeout_ns;
  aspen_go_started_t started = {NULL, 0};
  started.status = aspen_txn_range(txn, &options, queue, tag, &started.op);
  return started;
}

aspen_go_started_t aspen_go_txn_commit(aspen_txn_t* txn, int64_t timeout_ns, aspen_cq_t* queue,
                                       uint64_t tag) {
  aspen_call_options_t options = call_options(ASPEN_READ_LINEARIZABLE, timeout_ns);
  aspen_go_started_t started = {NULL, 0};
  started.status = aspen_txn_commit(txn, &options, queue, tag, &started.op);
  return started;
}

aspen_go_started_t aspen_go_watch_open(aspen_node_t* node, const uint8_t* key, int64_t key_size,
                                       const uint8_t* prefix, int64_t prefix_size, const uint8_t* start,
                                       int64_t start_size, const uint8_t* end, int64_t end_size,
                                       uint64_t revision, uint8_t previous, uint8_t no_puts,
                                       uint8_t no_deletes, int64_t progress_ns, uint64_t buffer_bytes,
                                       int64_t timeout_ns, aspen_cq_t* queue, uint64_t tag) {
  aspen_watch_options_t options;
  aspen_watch_options_init(&options, sizeof options);
  set_bytes(&options.key, &options.key_size, key, key_size);
  set_bytes(&options.prefix, &options.prefix_size, prefix, prefix_size);
  set_bytes(&options.start, &options.start_size, start, start_size);
  set_bytes(&options.end, &options.end_size, end, end_size);
  options.revision = revision;
  options.previous = previous;
  options.no_puts = no_puts;
  options.no_deletes = no_deletes;
  options.progress_ns = progress_ns;
  options.buffer_bytes = buffer_bytes;
  options.timeout_ns = timeout_ns;
  aspen_go_started_t started = {NULL, 0};
  started.status = aspen_watch_open(node, &options, queue, tag, &started.op);
  return started;
}

aspen_go_started_t aspen_go_index_scan(aspen_node_t* node, const char* name, const uint8_t* value,
                                       int64_t value_size, const uint8_t* start, int64_t start_size,
                                       const uint8_t* end, int64_t end_size, const uint8_t* continuation,
                                       int64_t continuation_size, uint64_t limit, uint8_t reverse,
                                       uint8_t keys_only, int64_t timeout_ns, aspen_cq_t* queue,
                                       uint64_t tag) {
  aspen_index_scan_options_t options;
  aspen_index_scan_options_init(&options, sizeof options);
  set_bytes(&options.value, &options.value_size, value, value_size);
  set_bytes(&options.start, &options.start_size, start, start_size);
  set_bytes(&options.end, &options.end_size, end, end_size);
  set_bytes(&options.continuation, &options.continuation_size, continuation, continuation_size);
  options.limit = limit;
  options.reverse = reverse;
  options.keys_only = keys_only;
  options.timeout_ns = timeout_ns;
  aspen_go_started_t started = {NULL, 0};
  started.status = aspen_index_scan(node, name, &options, queue, tag, &started.op);
  return started;
}

int32_t aspen_go_batch_compare(aspen_batch_t* batch, int32_t target, int32_t relation, const uint8_t* key,
                               size_t key_size, const uint8_t* end, int64_t end_size, const uint8_t* value,
                               size_t value_size, uint64_t number) {
  aspen_compare_t compare;
  aspen_compare_init(&compare, sizeof compare);
  compare.target = target;
  compare.relation = relation;
  compare.key = key;
  compare.key_size = key_size;
  set_bytes(&compare.end, &compare.end_size, end, end_size);
  compare.value = value;
  compare.value_size = value_size;
  compare.number = number;
  return aspen_batch_compare(batch, &compare);
}

int32_t aspen_go_batch_range(aspen_batch_t* batch, const uint8_t* prefix, int64_t prefix_size,
                             const uint8_t* start, int64_t start_size, const uint8_t* end, int64_t end_size,
                             uint64_t limit, uint8_t reverse, uint8_t keys_only) {
  aspen_range_options_t options =
      range_options(prefix, prefix_size, start, start_size, end, end_size, limit, reverse, keys_only);
  return aspen_batch_range(batch, &options);
}
