#include "capi/op.h"

#include <future>

#include "capi/calls/publish_buffer.h"
#include "capi/process/plugin_library.h"
#include "capi/process/simulated.h"
#include "core/base/defaults_gen.h"
#include "core/base/mutant.h"
#include "core/base/printable.h"

namespace aspen::capi {
namespace {

const OpResult& kLeftInParent =
    *new OpResult{.error = Error(Code::INVALID_ARGUMENT, Applied::MAYBE,
                                 "this operation belongs to the process that was forked")};
const OpResult& kPassedOn =
    *new OpResult{.error = Error(Code::CANCELLED, Applied::NO,
                                 "the caller cancelled the operation; the next read has its items")};

}  // namespace

uint32_t this_process() {
  return fork_generation();
}

NodeHandle::NodeHandle() : publishes(std::make_shared<PublishBuffer>()), process_(this_process()) {}

NodeHandle::NodeHandle(NodeHandle& of, std::string name, uint64_t serial)
    : root(of),
      store(std::move(name)),
      store_serial(serial),
      facts(of.facts),
      publishes(of.publishes),
      node(of.node->store(store)),
      process_(this_process()) {}

NodeHandle::~NodeHandle() {
  if (&root != this) return;
  if (forked()) {
    (void)node.release();
    (void)std::make_unique<std::shared_ptr<PublishBuffer>>(publishes).release();
    return;
  }
  wait_for_plugins();
}

void NodeHandle::wait_for_plugins() {
  const auto stopped = std::make_shared<std::promise<void>>();
  stop_plugins(*this, [stopped](const Result<>& /*logged*/) { stopped->set_value(); });
  stopped->get_future().wait();
}

bool NodeHandle::forked() const {
  return this_process() != process_;
}

bool NodeHandle::has_uniform_endings() const {
  return root.defaults.is_on(defaults::kUniformEndings);
}

void WatchHandle::close() const {
  if (auto handle = node.lock(); handle != nullptr && !handle->forked()) handle->node->close_watch(id);
}

std::shared_ptr<OpState> make_op(aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
  node::Submitter::here().blocks = queue == nullptr;
  auto state = std::allocate_shared<OpState>(rt::HandedAllocator<OpState>(), queue, tag);
  *op = new aspen_op(state);
  state->set_handle(*op);
  return state;
}

void make_succeeded_op(aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
  if (queue != nullptr) return make_op(queue, tag, op)->complete({.succeeded = true});
  static OpState* const shared = [] {
    auto* state = new OpState(nullptr, 0);  // outlives every thread that may still use it at exit
    state->complete({.succeeded = true});
    return state;
  }();
  *op = new aspen_op({std::shared_ptr<OpState>(), shared});
}

void OpState::complete(OpResult result) {
  if (result.error) result.error->message = printable_message(result.error->message, "\n\t");
  result_ = std::move(result);
  if (result_.error) result_.revision = result_.error->revision;
  complete();
}

void OpState::complete() {
  std::unique_lock lock(mutex_);
  done_ = true;
  cancel_ = nullptr;
  status_ = result_.error ? static_cast<int32_t>(result_.error->code) : ASPEN_OK;
  // Under the lock: a release() that comes now either finds the event in the queue or clears the handle
  // first.
  const CompletionQueue::Pushed event = queue_ != nullptr ? announce() : CompletionQueue::Pushed{};
  const bool wake_waiting = waiting_ > 0;
  lock.unlock();
  settled_ = true;
  if (may_borrow_) loan_->note_done();
  if (event.loan) event.loan->note_done();
  if (Simulated* simulation = simulated) simulation->completed();
  if (event.wake) queue_->wake();
  if (wake_waiting) completed_.notify_all();
}

// Requires: the lock, and a queue.
CompletionQueue::Pushed OpState::announce() {
  const CompletionQueue::Pushed event =
      queue_->push({tag_, handle_, status_, was_seen() ? 0 : CompletionQueue::kUnseen, 0});
  event_ = event.number;
  return event;
}

bool OpState::see() {
  Sight now = sight_;
  if (now == Sight::unseen && sight_.compare_exchange_strong(now, Sight::seen)) return true;
  return now == Sight::seen;
}

bool OpState::holds_unseen() const {
  // These two codes are the read's own. Any other error may be the stream's last word.
  return sight_ == Sight::unseen && done() && status_ != ASPEN_CANCELLED &&
         status_ != ASPEN_DEADLINE_EXCEEDED;
}

bool OpState::pass_on(OpState& next) {
  Sight expected = Sight::unseen;
  if (!holds_unseen() || ASPEN_MUTANT("capi-abandoned-read-takes-items")) return false;
  if (!sight_.compare_exchange_strong(expected, Sight::passed_on)) return false;
  next.result_ = std::move(result_);
  return true;
}

void OpState::set_undo(Undo undo) {
  takes_items();
  undo_ = std::move(undo);
}

void OpState::undo_if_unseen(node::Node& node) {
  std::unique_lock lock(mutex_);
  if (!undo_ || !done_ || !released_ || status_ != ASPEN_OK || was_seen()) return;
  Undo undo = std::exchange(undo_, nullptr);
  lock.unlock();
  undo(node, result_);
}

bool OpState::set_queue(std::shared_ptr<CompletionQueue> queue, uint64_t tag) {
  std::unique_lock lock(mutex_);
  if (queue_ != nullptr) return false;
  queue_ = std::move(queue);
  tag_ = tag;
  if (!done_) {
    may_borrow_ = false;
    if (loan_) queue_->expect(loan_);
    return true;
  }
  const CompletionQueue::Pushed event = announce();
  lock.unlock();
  if (event.loan) event.loan->note_done();
  if (event.wake) queue_->wake();
  return true;
}

void OpState::expect_from(const node::Node& node) {
  if (node.loan() == nullptr) return;
  if (queue_ != nullptr) return queue_->expect(node.loan());
  loan_ = node.loan();
}

bool OpState::spin() const {
  if (settled_ || forked()) return true;
  if (loan_) loan_->decline();
  int64_t timeout_ns = rt::Spinner::kSpin;
  return set_in_a_moment(settled_, timeout_ns);
}

bool OpState::wait(int64_t timeout_ns) {
  if (settled_ || forked()) return true;
  const bool may_borrow = loan_ != nullptr && timeout_ns != 0;
  if (may_borrow) may_borrow_ = true;
  if (set_in_a_moment(settled_, timeout_ns, may_borrow ? loan_.get() : nullptr)) return true;
  std::unique_lock lock(mutex_);
  return wait(lock, timeout_ns);
}

bool OpState::wait(std::unique_lock<std::mutex>& lock, int64_t timeout_ns) {
  if (Simulated* simulation = simulated; simulation != nullptr && !done_) {
    lock.unlock();
    (void)simulation->wait(settled_, timeout_ns);
    lock.lock();
    if (timeout_ns >= 0) return done_;
  }
  return wait_until_done(completed_, lock, timeout_ns, waiting_, [this] { return done_; });
}

bool OpState::done() const {
  if (settled_ || forked()) return true;
  const auto lock = lock_eagerly(mutex_);
  return done_;
}

const OpResult* OpState::result() {
  if (!settled_ && forked()) return &kLeftInParent;
  if (!done()) return nullptr;
  return see() ? &result_ : &kPassedOn;
}

std::shared_ptr<NodeHandle> OpState::take_node() {
  if (forked()) return {};
  std::lock_guard lock(mutex_);
  if (!done_ || result_.error) return nullptr;
  return std::exchange(node_, nullptr);
}

void OpState::set_cancel(std::move_only_function<void()> cancel) {
  std::unique_lock lock(mutex_);
  if (done_) return;
  if (!cancel_requested_) {
    cancel_ = std::move(cancel);
    return;
  }
  lock.unlock();
  cancel();
}

void OpState::cancel() {
  if (!was_seen()) abandoned_ = true;
  if (settled_ || forked()) return;
  std::move_only_function<void()> cancel;
  {
    std::lock_guard lock(mutex_);
    if (done_ || cancel_requested_) return;
    cancel_requested_ = true;
    cancel = std::exchange(cancel_, nullptr);
  }
  if (cancel) cancel();
}

bool OpState::cancel_requested() const {
  std::lock_guard lock(mutex_);
  return cancel_requested_;
}

void OpState::hold_draft(std::shared_ptr<node::SharedDraft> draft, std::weak_ptr<NodeHandle> node) {
  std::lock_guard lock(mutex_);
  draft_ = std::move(draft);
  draft_node_ = std::move(node);
}

std::pair<std::shared_ptr<node::SharedDraft>, std::shared_ptr<NodeHandle>> OpState::take_draft() {
  if (forked()) return {};
  std::lock_guard lock(mutex_);
  if (!done_) return {};
  return {std::exchange(draft_, nullptr), draft_node_.lock()};
}

bool OpState::hold_watch(WatchHandle watch) {
  std::lock_guard lock(mutex_);
  if (released_) return false;
  watch_ = std::move(watch);
  return true;
}

std::optional<WatchHandle> OpState::take_watch() {
  if (forked()) return {};
  std::lock_guard lock(mutex_);
  if (!done_) return std::nullopt;
  return std::exchange(watch_, std::nullopt);
}

bool OpState::hold_handle(ModuleHandle handle) {
  std::lock_guard lock(mutex_);
  if (released_) return false;
  opened_ = std::move(handle);
  return true;
}

std::optional<ModuleHandle> OpState::take_handle(const HandleKind& kind) {
  if (forked()) return {};
  std::lock_guard lock(mutex_);
  if (!done_ || !opened_ || opened_->kind != &kind) return std::nullopt;
  return std::exchange(opened_, std::nullopt);
}

void OpState::hold_thread(std::thread thread) {
  std::lock_guard lock(mutex_);
  thread_ = std::move(thread);
}

void OpState::release() {
  cancel();
  std::shared_ptr<NodeHandle> node;  // these go after the lock
  std::optional<WatchHandle> watch;
  std::unique_lock lock(mutex_);
  released_ = true;
  watch = std::exchange(watch_, std::nullopt);
  const std::optional<ModuleHandle> opened = std::exchange(opened_, std::nullopt);
  if (thread_.joinable()) {
    std::thread thread = std::move(thread_);
    lock.unlock();
    thread.join();
    lock.lock();
  }
  if (node_ != nullptr) (void)wait(lock, -1);
  node = std::exchange(node_, nullptr);
  if (queue_ != nullptr && done_) queue_->forget(event_);
  handle_ = nullptr;
  const bool may_undo = undo_ != nullptr;
  lock.unlock();
  // A stream keeps the state of its last read, but need not keep a batch that was taken.
  if (settled_ && was_seen()) {
    result_.records = nullptr;
    result_.events = {};
  }
  if (const auto owner = may_undo ? owner_.lock() : nullptr) undo_if_unseen(*owner->node);
  if (watch) watch->close();
  if (opened) opened->close();
}

const OpResult* result_of(const aspen_op_t* op) {
  return op != nullptr ? op->state->result() : nullptr;
}

}  // namespace aspen::capi

using aspen::capi::OpResult;
using aspen::capi::result_of;

int32_t aspen_op_wait(aspen_op_t* op, int64_t timeout_ns) {
  if (op == nullptr) return ASPEN_INVALID_ARGUMENT;
  if (!op->state->wait(timeout_ns)) return ASPEN_DEADLINE_EXCEEDED;
  op->state->see();
  return ASPEN_OK;
}

uint8_t aspen_op_done(const aspen_op_t* op) {
  return result_of(op) != nullptr ? 1 : 0;
}

uint8_t aspen_op_spin(aspen_op_t* op) {
  return op != nullptr && op->state->spin() ? aspen_op_done(op) : 0;
}

int32_t aspen_op_set_queue(aspen_op_t* op, aspen_cq_t* queue, uint64_t tag) {
  if (op == nullptr || queue == nullptr || queue->queue->forked()) return ASPEN_INVALID_ARGUMENT;
  if (op->shares_state()) {
    if (op->announced.exchange(true)) return ASPEN_INVALID_ARGUMENT;
    const auto announcer = op->announcer = std::make_shared<aspen::capi::OpState>(queue, tag);
    announcer->set_handle(op);
    announcer->complete();
    return ASPEN_OK;
  }
  if (op->state->forked()) return ASPEN_INVALID_ARGUMENT;
  const auto state = op->state;  // whoever takes the event may free `op`
  return state->set_queue(queue->queue, tag) ? ASPEN_OK : ASPEN_INVALID_ARGUMENT;
}

void aspen_op_cancel(aspen_op_t* op) {
  if (op != nullptr) op->state->cancel();
}

void aspen_op_free(aspen_op_t* op) {
  if (op == nullptr) return;
  if (const auto& own = op->shares_state() ? op->announcer : op->state) {
    if (own->forked()) return;
    own->release();
  }
  delete op;
}

int32_t aspen_op_status(const aspen_op_t* op) {
  const OpResult* result = result_of(op);
  if (result == nullptr) return ASPEN_INTERNAL;
  return result->error ? static_cast<int32_t>(result->error->code) : ASPEN_OK;
}

uint8_t aspen_op_ended(const aspen_op_t* op) {
  const OpResult* result = result_of(op);
  return result != nullptr && result->ended ? 1 : 0;
}

const char* aspen_op_message(const aspen_op_t* op) {
  if (op == nullptr) {
    return "the call made no operation: a pointer that it needs is NULL, or an options struct was not filled "
           "by its _init function";
  }
  const OpResult* result = result_of(op);
  return result != nullptr && result->error ? result->error->message.c_str() : "";
}

const char* aspen_op_reason(const aspen_op_t* op) {
  return aspen_error_reason(aspen_op_status(op), aspen_op_message(op));
}

int32_t aspen_op_applied(const aspen_op_t* op) {
  const OpResult* result = result_of(op);
  return result != nullptr && result->error && result->error->applied == aspen::Applied::MAYBE
             ? ASPEN_APPLIED_MAYBE
             : ASPEN_APPLIED_NO;
}

uint8_t aspen_op_retryable(const aspen_op_t* op) {
  const OpResult* result = result_of(op);
  return result != nullptr && result->error && result->error->retryable() ? 1 : 0;
}

const char* aspen_op_text(const aspen_op_t* op) {
  const OpResult* result = result_of(op);
  return result != nullptr ? result->text.c_str() : "";
}

uint64_t aspen_op_revision(const aspen_op_t* op) {
  const OpResult* result = result_of(op);
  return result != nullptr ? result->revision : 0;
}

uint8_t aspen_op_succeeded(const aspen_op_t* op) {
  const OpResult* result = result_of(op);
  return result != nullptr && result->succeeded ? 1 : 0;
}

int64_t aspen_op_failed_condition(const aspen_op_t* op) {
  const OpResult* result = result_of(op);
  return result != nullptr ? result->failed_condition : -1;
}

size_t aspen_op_entry_count(const aspen_op_t* op) {
  const OpResult* result = result_of(op);
  return result != nullptr ? result->entries.size() : 0;
}

int32_t aspen_op_entry(const aspen_op_t* op, size_t index, aspen_entry_t* entry) {
  const OpResult* result = result_of(op);
  if (entry == nullptr) return ASPEN_INVALID_ARGUMENT;
  if (result == nullptr || index >= result->entries.size()) return ASPEN_NOT_FOUND;
  const auto& [key, record] = result->entries[index];
  *entry = {aspen::byte_data(key),
            key.size(),
            aspen::byte_data(record.value),
            record.value.size(),
            record.create_revision,
            record.mod_revision,
            record.version};
  return ASPEN_OK;
}

uint64_t aspen_op_entry_lease(const aspen_op_t* op, size_t index) {
  const OpResult* result = result_of(op);
  return result != nullptr && index < result->entries.size() ? result->entries[index].record.lease : 0;
}

size_t aspen_op_result_count(const aspen_op_t* op) {
  const OpResult* result = result_of(op);
  return result != nullptr ? result->results.size() : 0;
}

int32_t aspen_op_result(const aspen_op_t* op, size_t index, aspen_result_t* out) {
  const OpResult* result = result_of(op);
  if (out == nullptr) return ASPEN_INVALID_ARGUMENT;
  if (result == nullptr || index >= result->results.size()) return ASPEN_NOT_FOUND;
  *out = result->results[index];
  return ASPEN_OK;
}

size_t aspen_op_conflict_count(const aspen_op_t* op) {
  const OpResult* result = result_of(op);
  return result != nullptr ? result->conflicts.size() : 0;
}

int32_t aspen_op_conflict(const aspen_op_t* op, size_t index, aspen_conflict_t* conflict) {
  const OpResult* result = result_of(op);
  if (conflict == nullptr) return ASPEN_INVALID_ARGUMENT;
  if (result == nullptr || index >= result->conflicts.size()) return ASPEN_NOT_FOUND;
  const auto& [start, end] = result->conflicts[index];
  *conflict = {aspen::byte_data(start), start.size(), aspen::byte_data(end), end.size()};
  return ASPEN_OK;
}

size_t aspen_op_quota_count(const aspen_op_t* op) {
  const OpResult* result = result_of(op);
  return result != nullptr ? result->quotas.size() : 0;
}

int32_t aspen_op_quota(const aspen_op_t* op, size_t index, aspen_quota_t* quota) {
  const OpResult* result = result_of(op);
  if (quota == nullptr) return ASPEN_INVALID_ARGUMENT;
  if (result == nullptr || index >= result->quotas.size()) return ASPEN_NOT_FOUND;
  const aspen::kv::Quota& found = result->quotas[index];
  *quota = {aspen::byte_data(found.prefix),
            found.prefix.size(),
            found.bytes_max,
            found.keys_max,
            found.total_bytes(),
            found.keys};
  return ASPEN_OK;
}

uint8_t aspen_op_quota_counting(const aspen_op_t* op, size_t index) {
  const OpResult* result = result_of(op);
  return result != nullptr && index < result->quotas.size() && result->quotas[index].counting() ? 1 : 0;
}

const char* aspen_op_quota_use(const aspen_op_t* op, size_t index, size_t kind, uint64_t* bytes) {
  const OpResult* result = result_of(op);
  if (result == nullptr || index >= result->quotas.size() || bytes == nullptr) return nullptr;
  const aspen::kv::Quota& found = result->quotas[index];
  if (!found.other || kind > found.other->kinds.size()) return nullptr;
  *bytes = kind == 0 ? found.bytes : found.other->kinds[kind - 1].bytes;
  return kind == 0 ? "keys" : aspen::kv::kUseKindNames[kind - 1];
}

size_t aspen_op_change_count(const aspen_op_t* op) {
  const OpResult* result = result_of(op);
  return result != nullptr ? result->changes.size() : 0;
}

int32_t aspen_op_change(const aspen_op_t* op, size_t index, uint8_t* existed, uint64_t* previous_revision) {
  const OpResult* result = result_of(op);
  if (result == nullptr || index >= result->changes.size()) return ASPEN_NOT_FOUND;
  if (existed != nullptr) *existed = result->changes[index].existed ? 1 : 0;
  if (previous_revision != nullptr) *previous_revision = result->changes[index].previous_revision;
  return ASPEN_OK;
}

uint8_t aspen_op_more(const aspen_op_t* op) {
  const OpResult* result = result_of(op);
  return result != nullptr && result->more ? 1 : 0;
}

const uint8_t* aspen_op_continuation(const aspen_op_t* op, size_t* size) {
  const OpResult* result = result_of(op);
  if (size != nullptr) *size = result != nullptr ? result->continuation.size() : 0;
  return result != nullptr ? aspen::byte_data(result->continuation) : nullptr;
}
