// What an operator does to a store: compaction (aspen_kv_compact) and quotas (aspen_quota_*).
#include "capi/kv_call.h"
#include "core/base/defaults_gen.h"

using aspen::capi::begin;
using aspen::capi::OpResult;
using aspen::node::Node;
using aspen::node::QuotaList;
namespace kv = aspen::kv;

int32_t aspen_kv_compact(aspen_node_t* node, uint64_t revision, const aspen_call_options_t* options,
                         aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
  aspen_call_options_t call;
  auto state = begin(node, options, &call, queue, tag, op);
  if (state == nullptr) return ASPEN_INVALID_ARGUMENT;
  kv::Command command{.kind = kv::Command::Kind::compact, .revision = revision};
  return aspen::capi::submit_command(
      node, std::move(command), call, state,
      [](const kv::DoneReply& reply, OpResult& result) { result.revision = reply.result; });
}

int32_t aspen_quota_set(aspen_node_t* node, const void* prefix, size_t prefix_size, uint64_t bytes_max,
                        uint64_t keys_max, const aspen_call_options_t* options, aspen_cq_t* queue,
                        uint64_t tag, aspen_op_t** op) {
  return aspen_quota_set_covering(node, prefix, prefix_size, bytes_max, keys_max, ASPEN_COVERS_DEFAULT,
                                  options, queue, tag, op);
}

int32_t aspen_quota_set_covering(aspen_node_t* node, const void* prefix, size_t prefix_size,
                                 uint64_t bytes_max, uint64_t keys_max, uint8_t covers_all,
                                 const aspen_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                                 aspen_op_t** op) {
  if (op != nullptr) *op = nullptr;
  if (!aspen::capi::readable(prefix, prefix_size)) return ASPEN_INVALID_ARGUMENT;
  aspen_call_options_t call;
  auto state = begin(node, options, &call, queue, tag, op);
  if (state == nullptr) return ASPEN_INVALID_ARGUMENT;
  if (auto sizes = aspen::capi::check_bound(prefix_size); !sizes) {
    return aspen::capi::refuse(*state, sizes.error());
  }
  kv::Command command{.kind = kv::Command::Kind::quota_set,
                      .prefix = aspen::capi::copy(prefix, prefix_size),
                      .bytes_max = bytes_max,
                      .keys_max = keys_max,
                      .covers_all = covers_all != 0 && covers_all != ASPEN_COVERS_DEFAULT,
                      .keeps_covers = covers_all == ASPEN_COVERS_DEFAULT};
  if (command.covers_all && bytes_max == 0 && keys_max != 0) {
    return aspen::capi::refuse(
        *state, {aspen::Code::INVALID_ARGUMENT, "a quota that covers all data needs a limit of bytes"});
  }
  if (command.keeps_covers && bytes_max != 0)
    command.covers_all =
        std::string_view(node->handle->root.defaults.value(aspen::defaults::kCovers)) == "unchanged";
  return aspen::capi::submit_command(node, std::move(command), call, state);
}

int32_t aspen_quota_list(aspen_node_t* node, const aspen_call_options_t* options, aspen_cq_t* queue,
                         uint64_t tag, aspen_op_t** op) {
  return aspen::capi::call(
      node, options, queue, tag, op, [](Node& engine, int64_t timeout, const auto& state) {
        auto done = aspen::capi::complete<QuotaList>(state, [](QuotaList& list, OpResult& result) {
          result.revision = list.revision;
          result.quotas = std::move(list.quotas);
        });
        return engine.quotas(timeout, std::move(done));
      });
}
