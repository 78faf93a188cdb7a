#include "keeping.h"

#include <aspen.h>

#include "c_call.h"
#include "result.h"

namespace {

// backup(node, tag, timeoutNs, consistency, dir or undefined, descriptor, code, omitStores)
Napi::Value backup(Info info) {
  auto call = Call::from(info);
  if (!call || !info[7].IsArray()) return type_error(info.Env(), "backup: arguments");
  auto dir = get_text(info[4]);
  aspen_backup_options_t options;
  aspen_backup_options_init(&options, sizeof options);
  options.consistency = call->options.consistency;
  options.timeout_ns = call->options.timeout_ns;
  options.stream = static_cast<int32_t>(get_integer(info[5]));
  const std::string code = get_text(info[6]).value_or("");
  options.code = code.c_str();
  const TextList omitted(info[7].As<Napi::Array>());
  options.omit_stores = omitted.pointers.data();
  options.omit_stores_count = omitted.texts.size();
  return call->start(info.Env(), convert_text, aspen_backup, dir ? dir->c_str() : nullptr, &options);
}

// verify(dir, tag)
Napi::Value verify(Info info) {
  auto dir = get_text(info[0]);
  if (!dir) return type_error(info.Env(), "verify: dir");
  return Instance::of(info.Env())
      .promise(static_cast<uint64_t>(get_integer(info[1])), convert_text,
               [&](aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
                 return aspen_verify(dir->c_str(), queue, tag, op);
               });
}

}  // namespace

void add_keeping_functions(Napi::Object exports) {
  add_call<aspen_kv_compact, convert_revision, get_uint64>(exports, "compact");  // revision
  // (prefix, bytesMax, keysMax, coversAll)
  add_call<aspen_quota_set_covering, convert_nothing, get_bytes, get_integer, get_integer, get_integer>(
      exports, "quotaSet");
  add_call<aspen_quota_list, convert_quotas>(exports, "quotaList");
  // (nodeId or undefined)
  add_call<aspen_leader_transfer, convert_text, get_text_or_null>(exports, "leaderTransfer");
  add_function(exports, "backup", backup);
  add_function(exports, "verify", verify);
}
