// Secondary indexes (aspen_index_*).
#include <algorithm>
#include <nlohmann/json.hpp>

#include "capi/calls/continuation.h"
#include "capi/kv_call.h"
#include "capi/process/simulated.h"
#include "core/base/wire.h"
#include "core/kv/index_commands.h"
#include "core/kv/index_limits.h"
#include "core/kv/index_numbers.h"
#include "core/kv/index_read.h"
#include "core/kv/limits.h"
#include "core/kv/tuple.h"

using aspen::Bytes;
using aspen::Code;
using aspen::fail;
using aspen::Result;
using aspen::capi::begin;
using aspen::capi::check_call;
using aspen::capi::complete_with_error;
using aspen::capi::copy;
using aspen::capi::OpResult;
using aspen::capi::OpState;
using aspen::capi::readable;
using aspen::capi::refuse;
using aspen::capi::submit_command;
using aspen::capi::timeout_or_default;
using aspen::capi::to_hex;
namespace kv = aspen::kv;
namespace limits = aspen::limits;

namespace {

const char* state_name(kv::Index::State state) {
  return state == kv::Index::State::ready      ? "ready"
         : state == kv::Index::State::building ? "building"
                                               : "dropping";
}

std::string to_json(const kv::IndexList& list) {
  nlohmann::ordered_json json = nlohmann::ordered_json::array();
  for (const kv::Index& index : list.indexes) {
    json.push_back({{"id", index.id},
                    {"name", index.name},
                    {"prefix_hex", to_hex(index.prefix)},
                    {"extractor", index.extractor},
                    {"state", state_name(index.state)},
                    {"records", index.records}});
  }
  return json.dump();
}

// Leaves the bound in `options`, and returns the revision.
uint64_t take_revision(aspen_index_scan_options_t& options) {
  const auto [revision, bound] = aspen::capi::decode_continuation(
      aspen::capi::kScanMark, options.continuation, options.continuation_size);
  options.continuation = bound.data();
  options.continuation_size = bound.size();
  return revision;
}

Result<kv::IndexScanRequest> make_scan(const char* name, const aspen_index_scan_options_t& options) {
  kv::IndexScanRequest scan;
  for (size_t size : {options.value_size, options.start_size, options.end_size}) {
    if (size > limits::kIndexValueBytesMax) {
      return fail(Code::LIMIT_EXCEEDED, "a bound of the scan is {} bytes; at most {}", size,
                  limits::kIndexValueBytesMax);
    }
  }
  if (options.continuation_size > limits::kIndexEntryBytesMax)
    return fail(Code::LIMIT_EXCEEDED, "the continuation is longer than any that a scan gives");
  scan.index = name;
  scan.limit = static_cast<uint32_t>(std::min<uint64_t>(options.limit, limits::kRangeEntriesMax));
  scan.reverse = options.reverse != 0;
  scan.keys_only = options.keys_only != 0;
  if (options.value != nullptr) {
    kv::KeyRange range = kv::packed_range(copy(options.value, options.value_size));
    scan.start = std::move(range.start);
    scan.end = std::move(range.end);
  } else {
    scan.start = copy(options.start, options.start_size);
    scan.end = copy(options.end, options.end_size);
  }
  if (options.continuation != nullptr) {
    (scan.reverse ? scan.end : scan.start) = copy(options.continuation, options.continuation_size);
  }
  return scan;
}

void complete_scan(OpState& state, Result<kv::IndexScanReply> reply) {
  if (!reply) return complete_with_error(state, reply.error());
  OpResult result;
  result.succeeded = true;
  result.revision = reply->revision;
  kv::restore_numeric_order(reply->entries);
  for (kv::IndexEntry& entry : reply->entries) {
    result.entries.push_back({std::move(entry.key), std::move(entry.record)});
    result.index_values.push_back(std::move(entry.value));
  }
  result.more = reply->more;
  if (reply->more) {
    result.continuation =
        aspen::capi::encode_continuation(aspen::capi::kScanMark, {reply->revision, reply->continuation});
  }
  state.complete(std::move(result));
}

}  // namespace

void aspen_index_scan_options_init(aspen_index_scan_options_t* options, size_t struct_size) {
  aspen::capi::init_options(options, struct_size);
}

int32_t aspen_index_create(aspen_node_t* node, const char* name, const void* prefix, size_t prefix_size,
                           const char* extractor, const aspen_call_options_t* options, aspen_cq_t* queue,
                           uint64_t tag, aspen_op_t** op) {
  if (op != nullptr) *op = nullptr;
  if (name == nullptr || extractor == nullptr || !readable(prefix, prefix_size))
    return ASPEN_INVALID_ARGUMENT;
  aspen_call_options_t call;
  auto state = begin(node, options, &call, queue, tag, op);
  if (state == nullptr) return ASPEN_INVALID_ARGUMENT;
  if (auto size = aspen::capi::check_bound(prefix_size); !size) return refuse(*state, size.error());
  return submit_command(node,
                        {.kind = kv::Command::Kind::index_create,
                         .prefix = copy(prefix, prefix_size),
                         .name = name,
                         .extractor = extractor},
                        call, state);
}

int32_t aspen_index_drop(aspen_node_t* node, const char* name, const aspen_call_options_t* options,
                         aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
  if (op != nullptr) *op = nullptr;
  if (name == nullptr) return ASPEN_INVALID_ARGUMENT;
  aspen_call_options_t call;
  auto state = begin(node, options, &call, queue, tag, op);
  if (state == nullptr) return ASPEN_INVALID_ARGUMENT;
  return submit_command(node, {.kind = kv::Command::Kind::index_drop, .name = name}, call, state);
}

int32_t aspen_index_list(aspen_node_t* node, const aspen_call_options_t* options, aspen_cq_t* queue,
                         uint64_t tag, aspen_op_t** op) {
  const auto ask = [](aspen::node::Node& engine, int64_t timeout, const auto& state) {
    const auto fill = [](const kv::IndexList& list, OpResult& result) { result.text = to_json(list); };
    return engine.indexes(timeout, aspen::capi::complete<kv::IndexList>(state, fill));
  };
  return aspen::capi::call(node, options, queue, tag, op, ask);
}

int32_t aspen_index_scan(aspen_node_t* node, const char* name, const aspen_index_scan_options_t* options,
                         aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
  if (op != nullptr) *op = nullptr;
  aspen_index_scan_options_t scan;
  if (name == nullptr || !aspen::capi::read_options(options, &scan, /*first_size=*/88))
    return ASPEN_INVALID_ARGUMENT;
  if (!readable(scan.value, scan.value_size) || !readable(scan.start, scan.start_size) ||
      !readable(scan.end, scan.end_size) || !readable(scan.continuation, scan.continuation_size)) {
    return ASPEN_INVALID_ARGUMENT;
  }
  aspen_call_options_t call;
  auto state = begin(node, nullptr, &call, queue, tag, op);
  if (state == nullptr) return ASPEN_INVALID_ARGUMENT;
  call.timeout_ns = scan.timeout_ns;
  Result<> valid = check_call(*node, call);
  if (valid) valid = kv::validate_index_name(name);
  const uint64_t previous = take_revision(scan);
  Result<kv::IndexScanRequest> request = make_scan(name, scan);
  if (!valid || !request) return refuse(*state, valid ? request.error() : valid.error());
  const int64_t timeout_ns = timeout_or_default(call.timeout_ns);
  auto done = [state](Result<kv::IndexScanReply> reply) { complete_scan(*state, std::move(reply)); };
  auto id = node->handle->node->scan(*std::move(request), timeout_ns, std::move(done), previous);
  aspen::capi::cancel_with(*state, node->handle, id);
  return ASPEN_OK;
}

const uint8_t* aspen_op_index_value(const aspen_op_t* op, size_t entry, size_t* size) {
  if (size != nullptr) *size = 0;
  const OpResult* result = aspen::capi::result_of(op);
  if (result == nullptr || entry >= result->index_values.size()) return nullptr;
  const Bytes& value = result->index_values[entry];
  if (size != nullptr) *size = value.size();
  return aspen::byte_data(value);
}
