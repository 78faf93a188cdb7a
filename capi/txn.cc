// Optimistic transactions and branches (aspen_txn_*).
#include "capi/calls/same_store.h"
#include "capi/calls/steps.h"
#include "capi/kv_call.h"
#include "core/kv_service/shared_draft.h"

using aspen::Code;
using aspen::Error;
using aspen::Result;
using aspen::capi::begin;
using aspen::capi::check_bound;
using aspen::capi::check_key;
using aspen::capi::check_sizes;
using aspen::capi::complete_with_error;
using aspen::capi::copy;
using aspen::capi::OpResult;
using aspen::capi::OpState;
using aspen::capi::readable;
using aspen::capi::timeout_or_default;
using aspen::node::SharedDraft;
namespace kv = aspen::kv;

struct aspen_txn {
  aspen_node node;
  std::shared_ptr<SharedDraft> draft;
  std::string message;
};

namespace {

aspen::BytesView view(const void* data, size_t size) {
  return {static_cast<const char*>(data), size};
}

bool usable_txn(const aspen_txn_t* txn) {
  return txn != nullptr && !txn->node.handle->forked();
}

int32_t changed(aspen_txn_t& txn, const Result<>& result) {
  if (result) return ASPEN_OK;
  txn.message = result.error().message;
  return static_cast<int32_t>(result.error().code);
}

Result<> add_step(aspen_txn_t& txn, Result<kv::Op> step) {
  if (!step) return aspen::forward_error(std::move(step));
  return txn.draft->add_step(*std::move(step));
}

Result<> add_fence(aspen_txn_t& txn, const char* name, uint64_t token) {
  ASPEN_CHECK(check_store(*txn.node.handle, "the fence", token));
  return add_step(txn, aspen::capi::fence_op(name, token));
}

std::shared_ptr<OpState> begin(aspen_txn_t* txn, const aspen_call_options_t* options,
                               aspen_call_options_t* copied, aspen_cq_t* queue, uint64_t tag,
                               aspen_op_t** op) {
  if (op != nullptr) *op = nullptr;
  return usable_txn(txn) ? begin(&txn->node, options, copied, queue, tag, op) : nullptr;
}

}  // namespace

int32_t aspen_txn_new(aspen_node_t* node, aspen_txn_t** out) {
  if (out == nullptr) return ASPEN_INVALID_ARGUMENT;
  *out = nullptr;
  if (node == nullptr || node->handle->forked()) return ASPEN_INVALID_ARGUMENT;
  *out = new aspen_txn{aspen_node(node->handle), std::make_shared<SharedDraft>(), {}};
  return ASPEN_OK;
}

int32_t aspen_txn_branch(aspen_node_t* node, aspen_txn_t* parent, const void* prefix, size_t prefix_size,
                         const aspen_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                         aspen_op_t** op) {
  if (op != nullptr) *op = nullptr;
  if (!readable(prefix, prefix_size) || (parent != nullptr && !usable_txn(parent)))
    return ASPEN_INVALID_ARGUMENT;
  aspen_call_options_t call;
  auto state = begin(node, options, &call, queue, tag, op);
  if (state == nullptr) return ASPEN_INVALID_ARGUMENT;
  Result<> valid = aspen::capi::check_call(*node, call);
  if (valid) valid = check_bound(prefix_size);
  if (valid && parent != nullptr && &parent->node.handle->root == &node->handle->root)
    valid = check_store(*node->handle, "the parent branch", *parent->node.handle);
  if (!valid) return aspen::capi::refuse(*state, valid.error());
  auto draft = SharedDraft::branch(parent != nullptr ? parent->draft : nullptr, copy(prefix, prefix_size));
  if (!draft) return aspen::capi::refuse(*state, draft.error());
  auto id = node->handle->node->begin(
      *draft, timeout_or_default(call.timeout_ns),
      [state, draft = *draft, handle = std::weak_ptr(node->handle)](Result<uint64_t> revision) mutable {
        if (!revision) return complete_with_error(*state, revision.error());
        OpResult result;
        result.succeeded = true;
        result.revision = *revision;
        state->hold_draft(std::move(draft), std::move(handle));
        state->complete(std::move(result));
      });
  aspen::capi::cancel_with(*state, node->handle, id);
  return ASPEN_OK;
}

aspen_txn_t* aspen_op_take_txn(aspen_op_t* op) {
  if (op == nullptr) return nullptr;
  auto [draft, handle] = op->state->take_draft();
  if (draft == nullptr || handle == nullptr) return nullptr;
  return new aspen_txn{aspen_node(std::move(handle)), std::move(draft), {}};
}

void aspen_txn_free(aspen_txn_t* txn) {
  if (!usable_txn(txn)) return;
  txn->draft->discard();
  delete txn;
}

int32_t aspen_txn_reset(aspen_txn_t* txn) {
  return usable_txn(txn) ? changed(*txn, txn->draft->reset()) : ASPEN_INVALID_ARGUMENT;
}

int32_t aspen_txn_get(aspen_txn_t* txn, const void* key, size_t key_size, const aspen_call_options_t* options,
                      aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
  if (op != nullptr) *op = nullptr;
  if (!readable(key, key_size)) return ASPEN_INVALID_ARGUMENT;
  aspen_call_options_t call;
  auto state = begin(txn, options, &call, queue, tag, op);
  if (state == nullptr) return ASPEN_INVALID_ARGUMENT;
  Result<> valid = aspen::capi::check_call(txn->node, call);
  if (valid) valid = check_key(key_size);
  if (!valid) return aspen::capi::refuse(*state, valid.error());
  aspen::Bytes copied = copy(key, key_size);
  auto id = txn->node.handle->node->get(txn->draft, copied, timeout_or_default(call.timeout_ns),
                                        aspen::capi::complete_get(state, copied));
  aspen::capi::cancel_with(*state, txn->node.handle, id);
  return ASPEN_OK;
}

int32_t aspen_txn_range(aspen_txn_t* txn, const aspen_range_options_t* options, aspen_cq_t* queue,
                        uint64_t tag, aspen_op_t** op) {
  if (op != nullptr) *op = nullptr;
  aspen_range_options_t copied;
  if (!aspen::capi::read_range_options(options, &copied)) return ASPEN_INVALID_ARGUMENT;
  aspen_call_options_t call;
  auto state = begin(txn, nullptr, &call, queue, tag, op);
  if (state == nullptr) return ASPEN_INVALID_ARGUMENT;
  call.timeout_ns = copied.timeout_ns;
  Result<> valid = aspen::capi::check_call(txn->node, call);
  Result<kv::RangeRequest> range = aspen::capi::make_range(copied);
  if (!valid || !range) return aspen::capi::refuse(*state, valid ? range.error() : valid.error());
  auto id = txn->node.handle->node->range(txn->draft, *std::move(range), timeout_or_default(call.timeout_ns),
                                          aspen::capi::complete_range(state));
  aspen::capi::cancel_with(*state, txn->node.handle, id);
  return ASPEN_OK;
}

int32_t aspen_txn_diff(aspen_txn_t* txn, const aspen_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                       aspen_op_t** op) {
  aspen_call_options_t call;
  auto state = begin(txn, options, &call, queue, tag, op);
  if (state == nullptr) return ASPEN_INVALID_ARGUMENT;
  if (Result<> valid = aspen::capi::check_call(txn->node, call); !valid)
    return aspen::capi::refuse(*state, valid.error());
  const auto fill = [](kv::ChangeSet& changes, OpResult& result) {
    result.revision = changes.revision;
    for (kv::Event& event : changes.events) result.events.push_back({0, std::move(event)});
  };
  auto id = txn->node.handle->node->diff(txn->draft, timeout_or_default(call.timeout_ns),
                                         aspen::capi::complete<kv::ChangeSet>(state, fill));
  aspen::capi::cancel_with(*state, txn->node.handle, id);
  return ASPEN_OK;
}

int32_t aspen_txn_put(aspen_txn_t* txn, const void* key, size_t key_size, const void* value,
                      size_t value_size, uint64_t lease) {
  if (!usable_txn(txn) || !readable(key, key_size) || !readable(value, value_size))
    return ASPEN_INVALID_ARGUMENT;
  Result<> valid = check_sizes(key_size, value_size);
  if (valid) valid = check_store(*txn->node.handle, "the lease", lease);
  return changed(*txn, valid ? txn->draft->put(view(key, key_size), view(value, value_size), lease) : valid);
}

int32_t aspen_txn_delete(aspen_txn_t* txn, const void* key, size_t key_size) {
  if (!usable_txn(txn) || !readable(key, key_size)) return ASPEN_INVALID_ARGUMENT;
  Result<> sizes = check_key(key_size);
  return changed(*txn, sizes ? txn->draft->erase(view(key, key_size)) : sizes);
}

int32_t aspen_txn_delete_range(aspen_txn_t* txn, const void* start, size_t start_size, const void* end,
                               size_t end_size) {
  if (!usable_txn(txn) || !readable(start, start_size) || !readable(end, end_size))
    return ASPEN_INVALID_ARGUMENT;
  Result<> sizes = check_bound(start_size);
  if (sizes) sizes = check_bound(end_size);
  if (sizes && start_size + end_size == 0) sizes = aspen::capi::check_unbounded_delete(*txn->node.handle);
  return changed(*txn, sizes ? txn->draft->erase_range(view(start, start_size), view(end, end_size)) : sizes);
}

int32_t aspen_txn_fence(aspen_txn_t* txn, const char* name, uint64_t token) {
  if (!usable_txn(txn)) return ASPEN_INVALID_ARGUMENT;
  return changed(*txn, add_fence(*txn, name, token));
}

int32_t aspen_txn_enqueue(aspen_txn_t* txn, const char* queue, const void* data, size_t size,
                          int64_t delay_ns, const char* key, const char* dedup_id) {
  if (!usable_txn(txn)) return ASPEN_INVALID_ARGUMENT;
  return changed(*txn, add_step(*txn, aspen::capi::enqueue_op(queue, data, size, delay_ns, key, dedup_id)));
}

int32_t aspen_txn_ack(aspen_txn_t* txn, const char* queue, const char* receipt) {
  if (!usable_txn(txn)) return ASPEN_INVALID_ARGUMENT;
  return changed(*txn, add_step(*txn, aspen::capi::ack_op(queue, receipt)));
}

int32_t aspen_txn_pin(aspen_txn_t* txn, const char* digest, const char* name, int64_t ttl_ns) {
  if (!usable_txn(txn)) return ASPEN_INVALID_ARGUMENT;
  return changed(*txn, add_step(*txn, aspen::capi::pin_op(digest, name, ttl_ns, false)));
}

int32_t aspen_txn_unpin(aspen_txn_t* txn, const char* digest, const char* name) {
  if (!usable_txn(txn)) return ASPEN_INVALID_ARGUMENT;
  return changed(*txn, add_step(*txn, aspen::capi::pin_op(digest, name, 0, true)));
}

const char* aspen_txn_message(const aspen_txn_t* txn) {
  return usable_txn(txn) ? txn->message.c_str() : "";
}

int32_t aspen_txn_commit(aspen_txn_t* txn, const aspen_call_options_t* options, aspen_cq_t* queue,
                         uint64_t tag, aspen_op_t** op) {
  aspen_call_options_t call;
  auto state = begin(txn, options, &call, queue, tag, op);
  if (state == nullptr) return ASPEN_INVALID_ARGUMENT;
  if (Result<> valid = aspen::capi::check_call(txn->node, call); !valid) {
    return aspen::capi::refuse(*state, valid.error());
  }
  if (call.fence_name != nullptr || call.fence_token != 0) {
    const Result<> fenced = add_fence(*txn, call.fence_name, call.fence_token);
    if (!fenced) return aspen::capi::refuse(*state, fenced.error());
  }
  const auto fill = [](SharedDraft::Committed& committed, OpResult& result) {
    result.succeeded = committed.succeeded;
    result.revision = committed.revision;
    result.conflicts = std::move(committed.conflicts);
  };
  auto id = txn->node.handle->node->commit(txn->draft, timeout_or_default(call.timeout_ns),
                                           aspen::capi::complete<SharedDraft::Committed>(state, fill));
  aspen::capi::cancel_with(*state, txn->node.handle, id);
  return ASPEN_OK;
}
