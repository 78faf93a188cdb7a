// The functions lib/ calls: arguments into aspen.h, promises out.
//
// lib/ has checked types and given defaults; what is checked again here is only what could make C++ go wrong,
// and is answered with a TypeError. What lib/ calls a tag is what it cancels by.

#include <aspen.h>
#include <napi.h>
#include <sys/uio.h>
#include <unistd.h>

#include <optional>
#include <string>
#include <vector>

#include "api.h"
#include "batch.h"
#include "c_call.h"
#include "channel.h"
#include "group.h"
#include "index.h"
#include "instance.h"
#include "keeping.h"
#include "lease.h"
#include "origin.h"
#include "result.h"
#include "txn.h"
#include "watch.h"

namespace {

// ---- nodes

// open({mode, dir, listen, advertise, ticket, restoreFrom, openTimeoutNs, heartbeatNs, electionNs,
// historyRevisions, historyNs, deadVoterNs, journalSegmentBytes, cacheBytes, clockDriftPpmMax, leaseReads,
// memberReads, tags, keyFile, capabilities, relay, relayBytesPerSecond, nat, portMapping, mdns, dhtBootstrap,
// peersFile, dataOnly, secretFile, expect, peers, moveBytesPerSecond, upgradeHold, listenTcp,
// advertiseTcp, defaults, forward, silenceTimeoutNs}, tag)
Napi::Value open(Info info) {
  Napi::Env env = info.Env();
  if (!info[0].IsObject()) return type_error(env, "open: options");
  Napi::Object object = info[0].As<Napi::Object>();
  auto dir = get_text(object.Get("dir"));
  auto listen = get_text(object.Get("listen"));
  auto advertise = get_text(object.Get("advertise"));
  auto ticket = get_text(object.Get("ticket"));
  auto restore_from = get_text(object.Get("restoreFrom"));
  aspen_node_options_t options;
  aspen_node_options_init(&options, sizeof options);
  options.mode = static_cast<int32_t>(get_integer(object.Get("mode")));
  options.dir = dir ? dir->c_str() : nullptr;
  options.listen = listen ? listen->c_str() : nullptr;
  options.advertise = advertise ? advertise->c_str() : nullptr;
  options.ticket = ticket ? ticket->c_str() : nullptr;
  options.open_timeout_ns = get_integer(object.Get("openTimeoutNs"));
  options.heartbeat_ns = get_integer(object.Get("heartbeatNs"));
  options.election_ns = get_integer(object.Get("electionNs"));
  options.restore_from = restore_from ? restore_from->c_str() : nullptr;
  options.history_revisions = static_cast<uint64_t>(get_integer(object.Get("historyRevisions")));
  options.history_ns = get_integer(object.Get("historyNs"));
  options.dead_voter_ns = get_integer(object.Get("deadVoterNs"));
  options.journal_segment_bytes = static_cast<uint64_t>(get_integer(object.Get("journalSegmentBytes")));
  options.cache_bytes = static_cast<uint64_t>(get_integer(object.Get("cacheBytes")));
  options.object_capacity_bytes = static_cast<uint64_t>(get_integer(object.Get("objectCapacityBytes")));
  options.clock_drift_ppm_max = static_cast<uint32_t>(get_integer(object.Get("clockDriftPpmMax")));
  options.lease_reads = get_flag(object.Get("leaseReads")) ? 1 : 0;
  options.member_reads = get_flag(object.Get("memberReads")) ? 1 : 0;
  options.upgrade_hold = get_flag(object.Get("upgradeHold")) ? 1 : 0;
  auto key_file = get_text(object.Get("keyFile"));
  options.key_file = key_file ? key_file->c_str() : nullptr;
  const TextList tags(object.Get("tags"));
  options.tags = tags.pointers.data();
  options.tags_count = tags.texts.size();
  const TextList capabilities(object.Get("capabilities"));
  options.capabilities = capabilities.pointers.data();
  options.capabilities_count = capabilities.texts.size();
  options.relay = get_flag(object.Get("relay")) ? 1 : 0;
  options.port_mapping = get_flag(object.Get("portMapping")) ? 1 : 0;
  options.mdns = get_flag(object.Get("mdns")) ? 1 : 0;
  options.relay_bytes_per_second = static_cast<uint64_t>(get_integer(object.Get("relayBytesPerSecond")));
  auto nat = get_text(object.Get("nat"));
  options.nat = nat ? nat->c_str() : nullptr;
  const TextList dht_bootstrap(object.Get("dhtBootstrap"));
  options.dht_bootstrap = dht_bootstrap.pointers.data();
  options.dht_bootstrap_count = dht_bootstrap.texts.size();
  auto peers_file = get_text(object.Get("peersFile"));
  options.peers_file = peers_file ? peers_file->c_str() : nullptr;
  auto listen_tcp = get_text(object.Get("listenTcp"));
  options.listen_tcp = listen_tcp ? listen_tcp->c_str() : nullptr;
  auto advertise_tcp = get_text(object.Get("advertiseTcp"));
  options.advertise_tcp = advertise_tcp ? advertise_tcp->c_str() : nullptr;
  auto defaults = get_text(object.Get("defaults"));
  options.defaults = defaults ? defaults->c_str() : nullptr;
  auto forward = get_text(object.Get("forward"));
  options.forward = forward ? forward->c_str() : nullptr;
  options.silence_timeout_ns = get_integer(object.Get("silenceTimeoutNs"));
  options.data_only = get_flag(object.Get("dataOnly")) ? 1 : 0;
  auto secret_file = get_text(object.Get("secretFile"));
  options.secret_file = secret_file ? secret_file->c_str() : nullptr;
  options.expect = static_cast<uint32_t>(get_integer(object.Get("expect")));
  const TextList peers(object.Get("peers"));
  options.peers = peers.pointers.data();
  options.peers_count = peers.texts.size();
  options.move_bytes_per_second = static_cast<uint64_t>(get_integer(object.Get("moveBytesPerSecond")));
  return Instance::of(env).promise(static_cast<uint64_t>(get_integer(info[1])), convert_node,
                                   [&](aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
                                     return aspen_node_open(&options, queue, tag, op);
                                   });
}

// close(node, tag)
Napi::Value close(Info info) {
  const HandlePtr* handle = get_handle(info[0]);
  if (handle == nullptr) return type_error(info.Env(), "close: node");
  return Instance::of(info.Env()).close(*handle, static_cast<uint64_t>(get_integer(info[1])));
}

// store(node, name) -> [serial, handle], or the status of a refusal
Napi::Value store(Info info) {
  Napi::Env env = info.Env();
  const HandlePtr* handle = get_handle(info[0]);
  const auto name = get_text(info[1]);
  if (handle == nullptr || !name) return type_error(env, "store: arguments");
  Handle& node = **handle;
  aspen_node_t* made = nullptr;
  const int32_t status = node.node == nullptr || node.closing
                             ? ASPEN_SHUTDOWN
                             : aspen_node_store(node.node, name->c_str(), &made);
  if (status != ASPEN_OK) return Napi::Number::New(env, status);
  const uint64_t serial = aspen_node_store_serial(made);
  HandlePtr& known = node.stores[serial];
  if (known == nullptr) {
    known = std::make_shared<Handle>();
    known->node = made;
  } else {
    aspen_node_free(made);
  }
  Napi::Array both = Napi::Array::New(env, 2);
  both[0u] = Napi::Number::New(env, static_cast<double>(serial));
  both[1u] = Napi::External<HandlePtr>::New(env, new HandlePtr(known),
                                            [](Napi::Env, HandlePtr* held) { delete held; });
  return both;
}

// hold(node, on)
Napi::Value hold(Info info) {
  const HandlePtr* handle = get_handle(info[0]);
  if (handle == nullptr) return type_error(info.Env(), "hold: node");
  Instance::of(info.Env()).hold(*handle, get_flag(info[1]));
  return info.Env().Undefined();
}

// identity(node) -> [id, address]
Napi::Value identity(Info info) {
  Napi::Env env = info.Env();
  const HandlePtr* handle = get_handle(info[0]);
  if (handle == nullptr || (*handle)->node == nullptr) return type_error(env, "identity: node");
  Napi::Array both = Napi::Array::New(env, 2);
  both[0u] = Napi::String::New(env, aspen_node_id((*handle)->node));
  both[1u] = Napi::String::New(env, aspen_node_address((*handle)->node));
  return both;
}

// ticket(node, tag, timeoutNs, consistency, validNs, roles, prefix, allow, tags)
Napi::Value ticket(Info info) {
  auto call = Call::from(info);
  auto prefix = get_bytes(info[6]);
  if (!call || !prefix) return type_error(info.Env(), "ticket: arguments");
  aspen_ticket_options_t options;
  aspen_ticket_options_init(&options, sizeof options);
  std::optional<TextList> allow, tags;
  if (info[7].IsArray()) {
    allow.emplace(info[7]);
    options.allow = allow->pointers.data();
    options.allow_count = allow->texts.size();
  }
  if (info[8].IsArray()) {
    tags.emplace(info[8]);
    options.tags = tags->pointers.data();
    options.tags_count = tags->texts.size();
  }
  options.valid_ns = get_integer(info[4]);
  options.roles = static_cast<uint32_t>(get_integer(info[5]));
  options.prefix = prefix->data;
  options.prefix_size = prefix->size;
  options.timeout_ns = call->options.timeout_ns;
  return call->start(info.Env(), convert_text, aspen_ticket_new, &options);
}

// status(node, tag, timeoutNs, consistency)
Napi::Value status(Info info) {
  auto call = Call::from(info);
  if (!call) return type_error(info.Env(), "status: arguments");
  return call->start(info.Env(), convert_text, aspen_node_status, call->options.timeout_ns);
}

// cancel(tag)
Napi::Value cancel(Info info) {
  Instance::of(info.Env()).cancel(static_cast<uint64_t>(get_integer(info[0])));
  return info.Env().Undefined();
}

// shutDown(): at the end of the process
Napi::Value shut_down(Info info) {
  Instance::of(info.Env()).shut_down();
  return info.Env().Undefined();
}

// ---- key-value store

// get(node, tag, timeoutNs, consistency, key, revision, stalenessNs)
Napi::Value get(Info info) {
  auto call = Call::from(info);
  auto key = get_bytes(info[4]);
  if (!call || !key) return type_error(info.Env(), "get: arguments");
  call->options.revision = get_uint64(info[5]);
  call->options.staleness_ns = get_integer(info[6]);
  const auto submit = [&](aspen_node_t* node, aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
    return aspen_kv_get(node, key->data, key->size, &call->options, queue, tag, op);
  };
  return Instance::of(info.Env()).read(call->handle, call->tag, convert_entries, submit);
}

// collect(): must follow get() in the next iteration of the event loop
Napi::Value collect(Info info) {
  Instance::of(info.Env()).collect();
  return info.Env().Undefined();
}

// put(node, tag, timeoutNs, consistency, key, value, lease, previous, ttlNs): a revision; with `previous`
// what a delete gives
Napi::Value put(Info info) {
  auto call = Call::from(info);
  auto key = get_bytes(info[4]);
  auto value = get_bytes(info[5]);
  if (!call || !key || !value) return type_error(info.Env(), "put: arguments");
  call->options.lease = get_uint64(info[6]);
  call->options.previous = get_flag(info[7]) ? 1 : 0;
  const auto convert = call->options.previous != 0 ? convert_write : convert_revision;
  if (!info[8].IsUndefined()) {
    return call->start(info.Env(), convert, aspen_kv_put_ttl, key->data, key->size, value->data, value->size,
                       get_integer(info[8]), &call->options);
  }
  return call->start(info.Env(), convert, aspen_kv_put, key->data, key->size, value->data, value->size,
                     &call->options);
}

// delete(node, tag, timeoutNs, consistency, key, previous)
Napi::Value remove(Info info) {
  auto call = Call::from(info);
  auto key = get_bytes(info[4]);
  if (!call || !key) return type_error(info.Env(), "delete: arguments");
  call->options.previous = get_flag(info[5]) ? 1 : 0;
  return call->start(info.Env(), convert_write, aspen_kv_delete, key->data, key->size, &call->options);
}

// A comparison: its number, and the value or revision it is with (the other is undefined).
struct Comparison {
  int32_t kind;
  std::optional<Bytes> expected;
  uint64_t revision;

  static Comparison from(Info info, size_t first) {
    return {static_cast<int32_t>(get_integer(info[first])), get_bytes(info[first + 1]),
            get_uint64(info[first + 2])};
  }
  const uint8_t* data() const { return expected ? expected->data : nullptr; }
  size_t size() const { return expected ? expected->size : 0; }
};

// cas(node, tag, timeoutNs, consistency, key, comparison, expected, revision, value, lease)
Napi::Value cas(Info info) {
  auto call = Call::from(info);
  auto key = get_bytes(info[4]);
  auto comparison = Comparison::from(info, 5);
  auto value = get_bytes(info[8]);
  if (!call || !key || !value) return type_error(info.Env(), "cas: arguments");
  call->options.lease = get_uint64(info[9]);
  return call->start(info.Env(), convert_write, aspen_kv_cas, key->data, key->size, comparison.kind,
                     comparison.data(), comparison.size(), comparison.revision, value->data, value->size,
                     &call->options);
}

// range(node, tag, timeoutNs, consistency, {prefix, start, end, continuation, limit, reverse, keysOnly,
// revision, stalenessNs})
Napi::Value range(Info info) {
  auto call = Call::from(info);
  if (!call || !info[4].IsObject()) return type_error(info.Env(), "range: arguments");
  aspen_range_options_t options = get_range(info[4].As<Napi::Object>());
  options.consistency = call->options.consistency;
  options.timeout_ns = call->options.timeout_ns;
  return call->start(info.Env(), convert_page, aspen_kv_range, &options);
}

// ---- pure functions and tables

// parseNodeId(text) -> Buffer | null
Napi::Value parse_node_id(Info info) {
  auto text = get_text(info[0]);
  uint8_t id[32];
  // A NUL would end the text early and let what follows pass.
  if (!text || text->find('\0') != std::string::npos || aspen_node_id_parse(text->c_str(), id) != ASPEN_OK) {
    return info.Env().Null();
  }
  return Napi::Buffer<uint8_t>::Copy(info.Env(), id, sizeof id);
}

// verifySignature(nodeId, purpose, data, signature) -> boolean
Napi::Value verify_signature(Info info) {
  const auto id = get_text(info[0]), purpose = get_text(info[1]);
  const auto data = get_bytes(info[2]), signature = get_bytes(info[3]);
  if (!id || !purpose || !data || !signature) return type_error(info.Env(), "verifySignature: arguments");
  return Napi::Boolean::New(info.Env(),
                            aspen_verify_signature(id->c_str(), purpose->c_str(), data->data, data->size,
                                                   signature->data, signature->size) != 0);
}

// partitionOf(key, count) -> number
Napi::Value partition_of(Info info) {
  const auto key = get_bytes(info[0]);
  if (!key) return type_error(info.Env(), "partitionOf: key");
  return Napi::Number::New(
      info.Env(), aspen_partition_of(key->data, key->size, static_cast<uint32_t>(get_integer(info[1]))));
}

// formatNodeId(bytes) -> string
Napi::Value format_node_id(Info info) {
  auto id = get_bytes(info[0]);
  if (!id || id->size != 32) return type_error(info.Env(), "a node id is 32 bytes");
  char text[53];
  aspen_node_id_format(id->data, text);
  return Napi::String::New(info.Env(), text);
}

// inspectTicket(text) -> {text} | {failure}
Napi::Value inspect_ticket(Info info) {
  Napi::Env env = info.Env();
  auto text = get_text(info[0]);
  aspen_op_t* op = nullptr;
  if (!text || aspen_ticket_inspect(text->c_str(), &op) != ASPEN_OK) return type_error(env, "a ticket");
  Napi::Object result = Napi::Object::New(env);
  if (aspen_op_status(op) == ASPEN_OK) {
    result.Set("text", aspen_op_text(op));
  } else {
    result.Set("failure", failure(env, op));
  }
  aspen_op_free(op);
  return result;
}

void write_line(int32_t, const char* line, size_t size, void*) {
  char end = '\n';
  const iovec parts[] = {{const_cast<char*>(line), size}, {&end, 1}};
  [[maybe_unused]] ssize_t written = writev(STDERR_FILENO, parts, 2);  // a lost log line harms nothing
}

// logPipe(level): a descriptor, or -1
Napi::Value log_pipe(Info info) {
  return Napi::Number::New(info.Env(), aspen_log_pipe(static_cast<int32_t>(get_integer(info[0]))));
}

// logToStderr(level)
Napi::Value log_to_stderr(Info info) {
  aspen_log_set(write_line, nullptr, static_cast<int32_t>(get_integer(info[0])));
  return info.Env().Undefined();
}

// setManual(on): completions then wait for drain()
Napi::Value set_manual(Info info) {
  Instance::of(info.Env()).queue().set_manual(get_flag(info[0]));
  return info.Env().Undefined();
}

// drain() -> how many operations it has settled
Napi::Value drain(Info info) {
  return Napi::Number::New(info.Env(),
                           static_cast<double>(Instance::of(info.Env()).queue().drain(info.Env())));
}

// limits() -> {KEY_BYTES: 4096, ...}
Napi::Value limits(Info info) {
  Napi::Object table = Napi::Object::New(info.Env());
  for (int32_t limit = 1; limit <= aspen_limit_count(); ++limit) {
    table.Set(aspen_limit_name(limit), static_cast<double>(aspen_limit_get(limit)));
  }
  return table;
}

Napi::Value error_reason(Info info) {
  const std::string message = get_text(info[1]).value_or("");
  const auto code = static_cast<int32_t>(get_integer(info[0]));
  return Napi::String::New(info.Env(), aspen_error_reason(code, message.c_str()));
}

Napi::Value error_type(Info info) {
  const std::string message = get_text(info[0]).value_or("");
  size_t size = 0;
  const char* name = aspen_error_type(message.c_str(), &size);
  return Napi::String::New(info.Env(), name, size);
}

Napi::Object init(Napi::Env env, Napi::Object exports) {
  env.SetInstanceData<Instance>(new Instance(env));
  add_function(exports, "open", open);
  add_function(exports, "close", close);
  add_function(exports, "store", store);
  add_function(exports, "partitionOf", partition_of);
  add_function(exports, "hold", hold);
  add_function(exports, "identity", identity);
  add_function(exports, "ticket", ticket);
  add_function(exports, "status", status);
  add_function(exports, "cancel", cancel);
  add_function(exports, "collect", collect);
  add_function(exports, "setManual", set_manual);
  add_function(exports, "drain", drain);
  add_function(exports, "shutDown", shut_down);
  add_function(exports, "get", get);
  add_function(exports, "put", put);
  add_function(exports, "delete", remove);
  // (start, end)
  add_call<aspen_kv_delete_range, convert_write, get_bytes, get_bytes>(exports, "deleteRange");
  add_function(exports, "cas", cas);
  add_function(exports, "range", range);
  add_batch_functions(exports);
  add_txn_functions(exports);
  add_watch_functions(exports);
  add_lease_functions(exports);
  add_origin_functions(exports);
  add_keeping_functions(exports);
  add_index_functions(exports);
  add_group_functions(exports);
  add_channel_functions(exports);
  add_api_functions(exports);
  add_function(exports, "parseNodeId", parse_node_id);
  add_function(exports, "verifySignature", verify_signature);
  add_function(exports, "formatNodeId", format_node_id);
  add_function(exports, "inspectTicket", inspect_ticket);
  add_function(exports, "logPipe", log_pipe);
  add_function(exports, "logToStderr", log_to_stderr);
  add_function(exports, "limits", limits);
  add_function(exports, "errorReason", error_reason);
  add_function(exports, "errorType", error_type);
  exports.Set("version", aspen_version());
  return exports;
}

}  // namespace

NODE_API_MODULE(aspen, init)
