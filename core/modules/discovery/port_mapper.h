// Keeps the node's port mapped at the default router, with the first protocol that works.
//
// Thread safety: none; the engine thread. The gateways are used only on the mapper's own thread.
#pragma once

#include "core/modules/discovery/gateway.h"
#include "core/rt/blocking.h"

namespace aspen::discovery {

class PortMapper {
 public:
  // `state` is the protocol, or "failed: " and the cause; then `address` is empty.
  using Report = std::function<void(const std::string& state, const std::string& address)>;

  // `bound` is the node's socket. Errors: INVALID_ARGUMENT (no router reaches it), UNSUPPORTED (no library).
  static Result<std::unique_ptr<PortMapper>> open(rt::Loop& loop, const net::Address& bound);
  PortMapper(rt::Loop& loop, const net::Address& bound) : bound_(bound), lane_(loop) {}

  // Reports after every attempt, until it is cancelled.
  rt::Task<Result<>> run(rt::Cx& cx, Report report);
  // Requires: run() has ended.
  rt::Task<Result<>> remove(rt::Cx& cx);

 private:
  Result<Gateway::Route> route() const;
  Result<Gateway::Mapping> map();

  const net::Address bound_;
  std::vector<std::unique_ptr<Gateway>> gateways_;  // the one that worked last comes first
  std::string missing_;                             // why a protocol is not among them
  rt::ThreadLane lane_;
};

}  // namespace aspen::discovery
