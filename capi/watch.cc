// Watches (aspen_watch_*).
#include "capi/calls/reads.h"
#include "capi/kv_call.h"
#include "capi/process/simulated.h"
#include "core/kv/limits.h"

using aspen::Bytes;
using aspen::Code;
using aspen::fail;
using aspen::Result;
using aspen::capi::check_bound;
using aspen::capi::copy;
using aspen::capi::OpResult;
using aspen::capi::OpState;
using aspen::capi::readable;
using aspen::capi::Reads;
using aspen::capi::result_of;
using aspen::capi::WatchHandle;
using aspen::node::OpenWatches;
using aspen::node::WatchBatch;
namespace kv = aspen::kv;
namespace limits = aspen::limits;

struct aspen_watch {
  WatchHandle handle;
  std::shared_ptr<Reads> reads = std::make_shared<Reads>();
  std::shared_ptr<std::atomic<bool>> closed = std::make_shared<std::atomic<bool>>(false);
};

namespace {

bool bounds_readable(const aspen_watch_options_t& options) {
  return readable(options.key, options.key_size) && readable(options.prefix, options.prefix_size) &&
         readable(options.start, options.start_size) && readable(options.end, options.end_size);
}

Result<kv::WatchRequest> make_request(const aspen_watch_options_t& options) {
  kv::WatchRequest request{.first_revision = options.revision,
                           .previous = options.previous != 0,
                           .skip_puts = options.no_puts != 0,
                           .skip_erases = options.no_deletes != 0,
                           .progress_every = options.progress_ns};
  if (options.key != nullptr) {
    ASPEN_CHECK(aspen::capi::check_key(options.key_size));
    request.start = copy(options.key, options.key_size);
    request.end = request.start + '\0';
  } else if (options.prefix != nullptr) {
    ASPEN_CHECK(check_bound(options.prefix_size));
    request.start = copy(options.prefix, options.prefix_size);
    request.end = aspen::prefix_end(request.start);
  } else {
    ASPEN_CHECK(check_bound(options.start_size));
    ASPEN_CHECK(check_bound(options.end_size));
    request.start = copy(options.start, options.start_size);
    request.end = copy(options.end, options.end_size);
  }
  if (options.progress_ns < 0) {
    return fail(Code::INVALID_ARGUMENT, "times must not be negative");
  }
  if (options.buffer_bytes > limits::kWatchCreditMax) {
    return fail(Code::LIMIT_EXCEEDED, "a buffer of {} bytes for a watch; at most {}", options.buffer_bytes,
                limits::kWatchCreditMax);
  }
  ASPEN_CHECK(kv::validate(request));
  return request;
}

// Nothing was changed by it.
void complete(OpState& state, const aspen::Error& error, bool ended = false) {
  OpResult result;
  result.ended = ended;
  result.error = error;
  result.error->applied = aspen::Applied::NO;
  state.complete(std::move(result));
}

void fail_read(OpState& state, aspen::Error error, bool closed, bool uniform_endings) {
  if (closed && uniform_endings) error = {Code::CANCELLED, "the watch is closed"};
  if (error.code == Code::DEADLINE_EXCEEDED && error.message.starts_with("task "))  // the runtime's own words
    error.message = "no key of the watch changed before the deadline";
  complete(state, error, closed || (uniform_endings && error.code == Code::SHUTDOWN));
}

void complete(OpState& state, WatchBatch batch) {
  OpResult result;
  result.revision = batch.revision;
  result.succeeded = true;
  for (aspen::node::WatchItem& item : batch.items) {
    for (kv::Event& event : item.events) result.events.push_back({item.revision, std::move(event)});
  }
  state.complete(std::move(result));
}

std::unique_ptr<aspen::node::Operation> make_fetch(const aspen_watch& watch, std::shared_ptr<OpState> read) {
  auto done = [read = std::move(read), closed = watch.closed,
               uniform = watch.handle.uniform_endings](Result<WatchBatch> batch) {
    if (!batch) return fail_read(*read, batch.error(), *closed, uniform);
    complete(*read, *std::move(batch));
  };
  return aspen::node::Node::watch_read(watch.handle.id, std::move(done), watch.handle.first_key);
}

aspen_entry_t entry_of(const Bytes& key, const std::optional<kv::Record>& record) {
  aspen_entry_t entry{};
  entry.key = aspen::byte_data(key);
  entry.key_size = key.size();
  if (!record) return entry;
  entry.value = aspen::byte_data(record->value);
  entry.value_size = record->value.size();
  entry.create_revision = record->create_revision;
  entry.mod_revision = record->mod_revision;
  entry.version = record->version;
  return entry;
}

}  // namespace

void aspen_watch_options_init(aspen_watch_options_t* options, size_t struct_size) {
  aspen::capi::init_options(options, struct_size);
}

int32_t aspen_watch_open(aspen_node_t* node, const aspen_watch_options_t* options, aspen_cq_t* queue,
                         uint64_t tag, aspen_op_t** op) {
  if (op == nullptr) return ASPEN_INVALID_ARGUMENT;
  *op = nullptr;
  aspen_watch_options_t copied;
  if (node == nullptr || node->handle->forked() ||
      !aspen::capi::read_options(options, &copied, /*first_size=*/104) || !bounds_readable(copied)) {
    return ASPEN_INVALID_ARGUMENT;
  }
  auto state = aspen::capi::make_op(queue, tag, op);
  Result<kv::WatchRequest> request = make_request(copied);
  if (!request) return aspen::capi::refuse(*state, request.error());
  if (Result<> timely = aspen::capi::check_timeout(*node->handle, copied.timeout_ns); !timely)
    return aspen::capi::refuse(*state, timely.error());
  const size_t window = copied.buffer_bytes > 0 ? copied.buffer_bytes : limits::kWatchWindowBytes;
  // The node outlives what it calls back.
  auto opened = [state, key = request->start, raw = node->handle->node.get(),
                 uniform = node->handle->has_uniform_endings(),
                 handle = std::weak_ptr(node->handle)](Result<OpenWatches::Opened> opened) {
    if (!opened) return complete(*state, opened.error());
    if (!state->hold_watch({handle, opened->id, key, uniform})) raw->close_watch(opened->id);
    OpResult result;
    result.succeeded = true;
    result.revision = opened->after;
    state->complete(std::move(result));
  };
  auto id = node->handle->node->open_watch(
      *std::move(request), window, aspen::capi::timeout_or_default(copied.timeout_ns), std::move(opened));
  aspen::capi::cancel_with(*state, node->handle, id);
  return ASPEN_OK;
}

aspen_watch_t* aspen_op_take_watch(aspen_op_t* op) {
  if (op == nullptr) return nullptr;
  auto handle = op->state->take_watch();
  if (!handle) return nullptr;
  auto* watch = new aspen_watch{std::move(*handle)};
  if (aspen::capi::Simulated* simulation = aspen::capi::simulated) {
    if (const auto node = watch->handle.node.lock()) simulation->opened(watch, *node, "watch");
  }
  return watch;
}

int32_t aspen_watch_next(aspen_watch_t* watch, aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
  return aspen_watch_next_within(watch, 0, queue, tag, op);
}

int32_t aspen_watch_next_within(aspen_watch_t* watch, int64_t timeout_ns, aspen_cq_t* queue, uint64_t tag,
                                aspen_op_t** op) {
  if (op == nullptr) return ASPEN_INVALID_ARGUMENT;
  *op = nullptr;
  if (watch == nullptr) return ASPEN_INVALID_ARGUMENT;
  auto node = watch->handle.node.lock();
  if (node != nullptr && node->forked()) return ASPEN_INVALID_ARGUMENT;
  auto state = aspen::capi::make_op(queue, tag, op);
  Result<> valid = fail(Code::SHUTDOWN, "the node of the watch is closed");
  if (node != nullptr) valid = aspen::capi::check_timeout(*node, timeout_ns);
  if (valid && !*watch->closed && !watch->reads->admit(state))
    valid = fail(Code::INVALID_ARGUMENT, "another call waits for this watch's next events; one at a time");
  if (!valid) {
    fail_read(*state, valid.error(), *watch->closed, watch->handle.uniform_endings);
    return ASPEN_OK;
  }
  state->expect_from(*node->node);
  std::unique_ptr<Reads::FollowUp> follow_up;
  if (Reads::FollowUp::is_needed(timeout_ns)) {
    follow_up = std::make_unique<Reads::FollowUp>();
    follow_up->node = node->node.get();
    follow_up->fetch = make_fetch(*watch, follow_up->read);
  }
  auto read = make_fetch(*watch, state);
  if (!*watch->closed) read = Reads::wrap(watch->reads, 0, state, std::move(read), std::move(follow_up));
  const auto id = node->node->enqueue("watch", timeout_ns, /*waits=*/true, std::move(read));
  aspen::capi::cancel_with(*state, node, id);
  return ASPEN_OK;
}

void aspen_watch_close(aspen_watch_t* watch) {
  if (watch == nullptr) return;
  if (aspen::capi::Simulated* simulation = aspen::capi::simulated) simulation->closed(watch);
  *watch->closed = true;
  watch->handle.close();
}

void aspen_watch_free(aspen_watch_t* watch) {
  aspen_watch_close(watch);
  delete watch;
}

size_t aspen_op_event_count(const aspen_op_t* op) {
  const OpResult* result = result_of(op);
  return result != nullptr ? result->events.size() : 0;
}

int32_t aspen_op_watch_event(const aspen_op_t* op, size_t index, aspen_watch_event_t* event) {
  const OpResult* result = result_of(op);
  if (event == nullptr) return ASPEN_INVALID_ARGUMENT;
  if (result == nullptr || index >= result->events.size()) return ASPEN_NOT_FOUND;
  const auto& [revision, change] = result->events[index];
  *event = {};
  event->kind = change.kind == kv::Event::Kind::put ? ASPEN_EVENT_PUT : ASPEN_EVENT_DELETE;
  event->revision = revision;
  event->lease = change.record ? change.record->lease : 0;
  event->entry = entry_of(change.key, change.record);
  event->has_previous = change.previous ? 1 : 0;
  if (change.previous) event->previous = entry_of(change.key, change.previous);
  return ASPEN_OK;
}

uint64_t aspen_op_event_previous_lease(const aspen_op_t* op, size_t index) {
  const OpResult* result = result_of(op);
  if (result == nullptr || index >= result->events.size()) return 0;
  const auto& [revision, change] = result->events[index];
  return change.previous ? change.previous->lease : 0;
}
