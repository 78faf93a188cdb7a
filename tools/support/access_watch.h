// Notices that a node's ticket is revoked or has expired, for a command that idles. A command that waits for
// an operation needs none: the node fails all its operations with the reason.
//
// Thread safety: none.
#pragma once

#include "tools/support/client.h"

namespace aspen::tools {

class AccessWatch {
 public:
  static Result<AccessWatch> start(aspen_node_t* node);

  // Has an event from then on, and also once the node has closed.
  aspen_cq_t* queue() const { return queue_.get(); }
  // Errors: PERMISSION_DENIED, GRANT_EXPIRED.
  Result<> check() const;

 private:
  Queue queue_;
  Op wait_;
};

}  // namespace aspen::tools
