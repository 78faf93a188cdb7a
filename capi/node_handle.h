// What the files of the C ABI share about nodes.
#pragma once

#include <memory>

#include "capi/op.h"

// The last one closes the node and waits for that, although a call on another thread may hold the handle.
struct aspen_node {
  // The deleter of a plug-in's pointer to the handle.
  struct Borrowed {
    void operator()(aspen::capi::NodeHandle* /*handle*/) const {}
  };

  explicit aspen_node(std::shared_ptr<aspen::capi::NodeHandle> node);
  ~aspen_node();
  aspen_node(const aspen_node&) = delete;
  aspen_node& operator=(const aspen_node&) = delete;

  const std::shared_ptr<aspen::capi::NodeHandle> handle;
  const bool of_plugin;  // then it does not own the handle (plugin_library.h)
};

namespace aspen::capi {

inline constexpr int64_t kCallTimeoutDefault = 10 * kSecond;
inline constexpr int64_t kRemovalTimeoutDefault = 600 * kSecond;  // a member's copies move first

inline int64_t timeout_or_default(int64_t timeout_ns) {
  return timeout_ns > 0 ? timeout_ns : kCallTimeoutDefault;
}

// A negative timeout has passed already. Errors: DEADLINE_EXCEEDED; with older defaults INVALID_ARGUMENT.
Result<> check_timeout(const NodeHandle& node, int64_t timeout_ns);
// For a deletion whose start and end are both empty. Errors: INVALID_ARGUMENT; older defaults only warn.
Result<> check_unbounded_delete(const NodeHandle& node);

// Lets aspen_op_cancel reach operation `id` of the node. After the node is gone there is nothing to cancel.
inline void cancel_with(OpState& state, const std::shared_ptr<NodeHandle>& node, node::Node::OperationId id) {
  state.set_cancel([weak = std::weak_ptr(node), id] {
    if (auto handle = weak.lock(); handle != nullptr && !handle->forked()) handle->node->cancel(id);
  });
}

}  // namespace aspen::capi
