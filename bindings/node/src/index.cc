#include "index.h"

#include <aspen.h>

#include "c_call.h"
#include "result.h"

namespace {

// indexScan(node, tag, timeoutNs, consistency, name, {value, start, end, continuation, limit, reverse,
// keysOnly})
Napi::Value scan(Info info) {
  auto call = Call::from(info);
  auto name = get_text(info[4]);
  if (!call || !name || !info[5].IsObject()) return type_error(info.Env(), "indexScan: arguments");
  Napi::Object object = info[5].As<Napi::Object>();
  aspen_index_scan_options_t options;
  aspen_index_scan_options_init(&options, sizeof options);
  set_bytes(object, "value", options.value, options.value_size);
  set_bytes(object, "start", options.start, options.start_size);
  set_bytes(object, "end", options.end, options.end_size);
  set_bytes(object, "continuation", options.continuation, options.continuation_size);
  options.limit = static_cast<uint64_t>(get_integer(object.Get("limit")));
  options.reverse = get_flag(object.Get("reverse")) ? 1 : 0;
  options.keys_only = get_flag(object.Get("keysOnly")) ? 1 : 0;
  options.timeout_ns = call->options.timeout_ns;
  return call->start(info.Env(), convert_scan, aspen_index_scan, name->c_str(), &options);
}

// directoryList(node, tag, timeoutNs, consistency, path, after or undefined)
Napi::Value list_directories(Info info) {
  auto call = Call::from(info);
  auto path = get_bytes(info[4]);
  auto after = get_text(info[5]);
  if (!call || !path) return type_error(info.Env(), "directoryList: arguments");
  return call->start(info.Env(), convert_listing, aspen_directory_list, path->data, path->size,
                     after ? after->c_str() : nullptr, 0, &call->options);
}

}  // namespace

void add_index_functions(Napi::Object exports) {
  // (name, prefix, extractor)
  add_call<aspen_index_create, convert_nothing, get_text, get_bytes, get_text>(exports, "indexCreate");
  add_call<aspen_index_drop, convert_nothing, get_text>(exports, "indexDrop");  // name
  add_call<aspen_index_list, convert_text>(exports, "indexList");
  add_function(exports, "indexScan", scan);
  // (path, how, layer)
  add_call<aspen_directory_open, convert_write, get_bytes, get_integer, get_bytes>(exports, "directoryOpen");
  add_function(exports, "directoryList", list_directories);
  // (from, to)
  add_call<aspen_directory_move, convert_write, get_bytes, get_bytes>(exports, "directoryMove");
  add_call<aspen_directory_remove, convert_write, get_bytes>(exports, "directoryRemove");  // path
}
