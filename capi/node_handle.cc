#include "capi/node_handle.h"

#include <cmath>
#include <future>

#include "capi/process/simulated.h"
#include "core/base/defaults_gen.h"
#include "core/base/loss.h"

aspen_node::aspen_node(std::shared_ptr<aspen::capi::NodeHandle> node)
    : handle(std::move(node)), of_plugin(std::get_deleter<Borrowed>(handle) != nullptr) {
  if (!of_plugin) ++handle->root.owners;
}

aspen_node::~aspen_node() {
  if (of_plugin || --handle->root.owners > 0 || handle->forked()) return;
  if (aspen::capi::simulated != nullptr) return;  // its one running thread leaves that to ~NodeHandle
  handle->root.wait_for_plugins();
  const auto closed = std::make_shared<std::promise<void>>();
  handle->root.node->close([closed](const aspen::Result<>& /*closed*/) { closed->set_value(); });
  closed->get_future().wait();
}

namespace aspen::capi {

Result<> check_timeout(const NodeHandle& node, int64_t timeout_ns) {
  if (timeout_ns >= 0) return {};
  if (!node.has_uniform_endings()) {
    return fail(Code::INVALID_ARGUMENT,
                "timeout is {:.1f}; it must be more than 0 seconds (timeout_ns must not be negative)",
                std::floor(static_cast<double>(timeout_ns) / kMillisecond) / 1000);
  }
  return std::unexpected(
      Error(Code::DEADLINE_EXCEEDED, Applied::NO,
            "the deadline passed before the operation began: its timeout is 0 or negative"));
}

Result<> check_unbounded_delete(const NodeHandle& node) {
  if (std::string_view(node.root.defaults.value(defaults::kWideWrites)) == "refuse") {
    return fail(Code::INVALID_ARGUMENT,
                "the deletion has an empty prefix or no bounds; to delete all keys, start at the key of one "
                "zero byte");
  }
  static std::atomic<bool> warned = false;
  if (!warned.exchange(true)) {
    report_loss(
        "a deletion with an empty prefix or no bounds deletes all keys, which the defaults of 0.5 refuse; "
        "if that is meant, start at the key of one zero byte");
  }
  return {};
}

}  // namespace aspen::capi
