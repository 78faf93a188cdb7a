#include "txn.h"

#include <aspen.h>

#include "c_call.h"
#include "result.h"

namespace {

constexpr size_t kChangeBytes = 200;  // about what a change takes beside its bytes

Draft* get_draft(const Napi::Value& value) {
  if (!value.IsExternal()) return nullptr;
  Draft* draft = value.As<Napi::External<DraftPtr>>().Data()->get();
  return draft->txn != nullptr ? draft : nullptr;
}

// newTransaction(node); null when it is closed
Napi::Value new_transaction(Info info) {
  const HandlePtr* handle = get_handle(info[0]);
  if (handle == nullptr) return type_error(info.Env(), "newTransaction: node");
  aspen_txn_t* txn = nullptr;
  if ((*handle)->node == nullptr || (*handle)->closing || aspen_txn_new((*handle)->node, &txn) != ASPEN_OK) {
    return info.Env().Null();
  }
  return Instance::of(info.Env()).adopt(txn);
}

// branch(node, tag, timeoutNs, consistency, parent or undefined, prefix)
Napi::Value branch(Info info) {
  auto call = Call::from(info);
  Draft* parent = get_draft(info[4]);
  auto prefix = get_bytes(info[5]);
  if (!call || !prefix || (parent == nullptr && !info[4].IsUndefined())) {
    return type_error(info.Env(), "branch: arguments");
  }
  return call->start(info.Env(), convert_txn, aspen_txn_branch, parent != nullptr ? parent->txn : nullptr,
                     prefix->data, prefix->size, &call->options);
}

// discard(draft)
Napi::Value discard(Info info) {
  if (get_draft(info[0]) != nullptr) {
    Instance::of(info.Env()).discard(*info[0].As<Napi::External<DraftPtr>>().Data());
  }
  return info.Env().Undefined();
}

// txnGet(node, tag, timeoutNs, consistency, draft, key)
Napi::Value get(Info info) {
  auto call = Call::from(info);
  Draft* draft = get_draft(info[4]);
  auto key = get_bytes(info[5]);
  if (!call || draft == nullptr || !key) return type_error(info.Env(), "get: arguments");
  return call->promise(
      info.Env(), convert_entries, [&](aspen_node_t*, aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
        return aspen_txn_get(draft->txn, key->data, key->size, &call->options, queue, tag, op);
      });
}

// txnRange(node, tag, timeoutNs, consistency, draft, {prefix, start, end, continuation, limit, reverse,
// keysOnly})
Napi::Value range(Info info) {
  auto call = Call::from(info);
  Draft* draft = get_draft(info[4]);
  if (!call || draft == nullptr || !info[5].IsObject()) return type_error(info.Env(), "range: arguments");
  aspen_range_options_t options = get_range(info[5].As<Napi::Object>());
  options.timeout_ns = call->options.timeout_ns;
  return call->promise(info.Env(), convert_page,
                       [&](aspen_node_t*, aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
                         return aspen_txn_range(draft->txn, &options, queue, tag, op);
                       });
}

// txnCommit and txnDiff(node, tag, timeoutNs, consistency, draft)
template <auto Function, auto Convert>
Napi::Value ask(Info info) {
  auto call = Call::from(info);
  Draft* draft = get_draft(info[4]);
  if (!call || draft == nullptr) return type_error(info.Env(), "transaction: arguments");
  return call->promise(info.Env(), Convert,
                       [&](aspen_node_t*, aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
                         return Function(draft->txn, &call->options, queue, tag, op);
                       });
}

// What a change came to: undefined, or why it was refused. The collector is told of its bytes: it sees only a
// small External.
Napi::Value changed(Info info, Draft* draft, int32_t status, size_t bytes) {
  if (status != ASPEN_OK) return failure(info.Env(), status, aspen_txn_message(draft->txn));
  int64_t size = static_cast<int64_t>(bytes + kChangeBytes);
  draft->bytes += size;
  Napi::MemoryManagement::AdjustExternalMemory(info.Env(), size);
  return info.Env().Undefined();
}

// Adds name(draft, arguments...), which calls `Function(txn, arguments...)`.
template <auto Function, auto... Readers>
void add_change(Napi::Object exports, const char* name, const char* label) {
  const auto change = [](Info info) {
    Draft* draft = get_draft(info[0]);
    const Arguments<Readers...> arguments(info, 1);
    if (draft == nullptr || !arguments.valid()) return bad_arguments(info);
    return changed(info, draft, arguments.pass(Function, draft->txn), arguments.bytes());
  };
  add_function(exports, name, change, label);
}

// txnPin(txn, digest, name, ttlNs, remove)
Napi::Value pin(Info info) {
  Draft* draft = get_draft(info[0]);
  const auto digest = get_text(info[1]), name = get_text(info[2]);
  if (draft == nullptr || !digest || !name) return type_error(info.Env(), "pin: arguments");
  const int32_t status =
      get_flag(info[4]) ? aspen_txn_unpin(draft->txn, digest->c_str(), name->c_str())
                        : aspen_txn_pin(draft->txn, digest->c_str(), name->c_str(), get_integer(info[3]));
  return changed(info, draft, status, digest->size() + name->size());
}

}  // namespace

void add_txn_functions(Napi::Object exports) {
  add_function(exports, "newTransaction", new_transaction);
  add_function(exports, "branch", branch);
  add_function(exports, "discard", discard);
  add_function(exports, "txnGet", get);
  add_function(exports, "txnRange", range);
  add_function(exports, "txnCommit", ask<aspen_txn_commit, convert_commit>);
  add_function(exports, "txnDiff", ask<aspen_txn_diff, convert_events>);
  // (key, value, lease)
  add_change<aspen_txn_put, get_bytes, get_bytes, get_uint64>(exports, "txnPut", "put");
  add_change<aspen_txn_delete, get_bytes>(exports, "txnDelete", "delete");  // key
  // (queue, data, delayNs, key, dedupId)
  add_change<aspen_txn_enqueue, get_text, get_bytes, get_integer, get_text, get_text>(exports, "txnEnqueue",
                                                                                      "enqueue");
  add_change<aspen_txn_ack, get_text, get_text>(exports, "txnAck", "ack");  // queue, receipt
  add_function(exports, "txnPin", pin);
  add_change<aspen_txn_fence, get_text, get_uint64>(exports, "txnFence", "fence");  // name, token
  // (start, end)
  add_change<aspen_txn_delete_range, get_bytes, get_bytes>(exports, "txnDeleteRange", "deleteRange");
}
