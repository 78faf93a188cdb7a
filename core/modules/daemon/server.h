// Authorizes the requests that reach a host and carries them out.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/host.h"

namespace aspen::daemon {

class Server {
 public:
  Server(Services& services, Host& host) : services_(services), host_(host) {}

  void handle(const net::Connection& from, Request request, Respond respond);

 private:
  rt::Task<Result<Answer>> control(rt::Cx& cx, NodeId from, Request request);
  rt::Task<Result<Answer>> spawn(rt::Cx& cx, NodeId caller, std::string name, Spawn request);
  rt::Task<Result<Answer>> follow(rt::Cx& cx, NodeId source, std::string name, Step step);
  Retry not_here() const;

  Services& services_;
  Host& host_;
  size_t running_ = 0;
};

}  // namespace aspen::daemon
