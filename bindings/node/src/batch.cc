#include "batch.h"

#include <aspen.h>

#include <memory>

#include "c_call.h"
#include "result.h"

namespace {

constexpr size_t kItemBytes = 300;  // about what a comparison or operation takes beside its bytes

// A batch as JavaScript holds it: an External around this.
struct Held {
  aspen_batch_t* batch = nullptr;
  int64_t bytes = 0;  // that the collector was told of
};

Held* get_held(const Napi::Value& value) {
  return value.IsExternal() ? value.As<Napi::External<Held>>().Data() : nullptr;
}

aspen_batch_t* get_batch(const Napi::Value& value) {
  Held* held = get_held(value);
  return held != nullptr ? held->batch : nullptr;
}

// newBatch()
Napi::Value new_batch(Info info) {
  auto held = std::make_unique<Held>();
  if (aspen_batch_new(&held->batch) != ASPEN_OK) return type_error(info.Env(), "newBatch: no batch");
  return Napi::External<Held>::New(info.Env(), held.release(), [](Napi::Env env, Held* dropped) {
    Napi::MemoryManagement::AdjustExternalMemory(env, -dropped->bytes);
    aspen_batch_free(dropped->batch);
    delete dropped;
  });
}

// What adding something of `bytes` came to. The collector is told of them: it sees only a small External, and
// would let batches that are not needed any more pile up.
Napi::Value added(Info info, int32_t status, size_t bytes) {
  if (status != ASPEN_OK) return bad_arguments(info);
  Held* held = get_held(info[0]);
  int64_t size = static_cast<int64_t>(bytes + kItemBytes);
  held->bytes += size;
  Napi::MemoryManagement::AdjustExternalMemory(info.Env(), size);
  return info.Env().Undefined();
}

// Adds name(batch, arguments...), which calls `Function(batch, arguments...)`.
template <auto Function, auto... Readers>
void add_step(Napi::Object exports, const char* name, const char* label) {
  const auto step = [](Info info) {
    const Arguments<Readers...> arguments(info, 1);
    if (!arguments.valid()) return bad_arguments(info);
    return added(info, arguments.pass(Function, get_batch(info[0])), arguments.bytes());
  };
  add_function(exports, name, step, label);
}

// batchCompare(batch, target, relation, key, end, value, number): end, value and number may be undefined
Napi::Value compare(Info info) {
  auto key = get_bytes(info[3]);
  if (!key) return bad_arguments(info);
  aspen_compare_t wanted;
  aspen_compare_init(&wanted, sizeof wanted);
  wanted.target = static_cast<int32_t>(get_integer(info[1]));
  wanted.relation = static_cast<int32_t>(get_integer(info[2]));
  wanted.key = key->data;
  wanted.key_size = key->size;
  if (auto end = get_bytes(info[4])) {
    wanted.end = end->data;
    wanted.end_size = end->size;
  }
  if (auto value = get_bytes(info[5])) {
    wanted.value = value->data;
    wanted.value_size = value->size;
  }
  wanted.number = get_uint64(info[6]);
  return added(info, aspen_batch_compare(get_batch(info[0]), &wanted),
               wanted.key_size + wanted.end_size + wanted.value_size);
}

// batchPin(batch, digest, name, ttlNs, remove)
Napi::Value pin(Info info) {
  const auto digest = get_text(info[1]), name = get_text(info[2]);
  if (!digest || !name) return bad_arguments(info);
  aspen_batch_t* batch = get_batch(info[0]);
  const int32_t status = get_flag(info[4])
                             ? aspen_batch_unpin(batch, digest->c_str(), name->c_str())
                             : aspen_batch_pin(batch, digest->c_str(), name->c_str(), get_integer(info[3]));
  return added(info, status, digest->size() + name->size());
}

// batchRange(batch, {prefix, start, end, limit, reverse, keysOnly})
Napi::Value range(Info info) {
  if (!info[1].IsObject()) return bad_arguments(info);
  aspen_range_options_t options = get_range(info[1].As<Napi::Object>());
  return added(info, aspen_batch_range(get_batch(info[0]), &options),
               options.prefix_size + options.start_size + options.end_size);
}

// apply(node, tag, timeoutNs, consistency, batch)
Napi::Value apply(Info info) {
  auto call = Call::from(info);
  aspen_batch_t* batch = get_batch(info[4]);
  if (!call || batch == nullptr) return type_error(info.Env(), "apply: arguments");
  return call->start(info.Env(), convert_write, aspen_kv_apply, batch, &call->options);
}

}  // namespace

void add_batch_functions(Napi::Object exports) {
  add_function(exports, "newBatch", new_batch);
  add_function(exports, "batchCompare", compare, "check");
  // (key, value, lease, previous)
  add_step<aspen_batch_put_with, get_bytes, get_bytes, get_uint64, get_flag>(exports, "batchPut", "put");
  // (queue, data, delayNs, key, dedupId)
  add_step<aspen_batch_enqueue, get_text, get_bytes, get_integer, get_text, get_text>(exports, "batchEnqueue",
                                                                                      "enqueue");
  add_step<aspen_batch_ack, get_text, get_text>(exports, "batchAck", "ack");  // queue, receipt
  add_function(exports, "batchPin", pin, "pin");
  add_step<aspen_batch_attach, get_bytes, get_uint64>(exports, "batchAttach", "attach");  // key, lease
  // (key, previous)
  add_step<aspen_batch_delete_with, get_bytes, get_flag>(exports, "batchDelete", "delete");
  // (start, end, previous)
  add_step<aspen_batch_delete_range, get_bytes, get_bytes, get_flag>(exports, "batchDeleteRange",
                                                                     "deleteRange");
  add_step<aspen_batch_get, get_bytes>(exports, "batchGet", "get");  // key
  add_function(exports, "batchRange", range, "range");
  add_step<aspen_batch_else>(exports, "batchElse", "else");
  add_step<aspen_batch_begin>(exports, "batchBegin", "transaction");
  add_step<aspen_batch_end>(exports, "batchEnd", "transaction");
  add_function(exports, "apply", apply);
}
