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
  rt::Task<Result<Answer>> control(rt::Cx& cx, module::Caller from, Request request);
  rt::Task<Result<Answer>> spawn(rt::Cx& cx, module::Caller caller, std::string name, Spawn request);
  // The caller's, and this host's unless both have one ticket. Errors: PERMISSION_DENIED if a channel's
  // policy refuses the caller one of `patterns`.
  rt::Task<Result<Authority>> authority_for(rt::Cx& cx, const module::Caller& caller,
                                            std::vector<std::string> patterns);
  rt::Task<Result<Answer>> follow(rt::Cx& cx, NodeId source, std::string name, Step step);
  Retry not_here() const;
  // Null also if the name has been spawned again since the request was sent.
  std::shared_ptr<Instance> addressee(const Request& request) const;

  Services& services_;
  Host& host_;
  ShareCounts running_;
};

}  // namespace aspen::daemon
