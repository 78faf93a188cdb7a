#include "tools/support/access_watch.h"

namespace aspen::tools {

Result<AccessWatch> AccessWatch::start(aspen_node_t* node) {
  AccessWatch watch;
  aspen_cq_t* queue = nullptr;
  aspen_op_t* op = nullptr;
  int32_t status = aspen_cq_new(&queue);
  watch.queue_.reset(queue);
  if (status == ASPEN_OK) status = aspen_wait_revoked(node, nullptr, queue, 0, &op);
  watch.wait_.reset(op);
  if (status != ASPEN_OK) return std::unexpected(refused(status));
  return watch;
}

Result<> AccessWatch::check() const {
  if (aspen_op_done(wait_.get()) == 0) return {};
  Failure failure = failure_of(wait_.get(), Kind::READ);
  if (failure.code != ASPEN_PERMISSION_DENIED && failure.code != ASPEN_GRANT_EXPIRED) return {};
  return std::unexpected(std::move(failure));
}

}  // namespace aspen::tools
