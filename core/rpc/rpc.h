// Calls to services that are found through the mesh.
//
// A target is "service.method", split at the last dot. A call waits for a provider until its deadline, and
// moves to another provider only while it certainly has not run. Error::applied says whether it may have.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/mesh/mesh.h"

namespace aspen::rpc {

enum class Encoding : uint8_t { raw = 0, json = 1 };

struct Body {
  Bytes data;
  Encoding encoding = Encoding::raw;

  bool operator==(const Body&) const = default;
};

enum class RequestKind : uint8_t {
  unary = 1,   // answer with reply() or fail()
  stream = 2,  // answer with any number of send(), then finish() or fail()
  cancel = 3,  // nobody waits for `call` any more; it needs no answer
};

struct Request {
  uint64_t call = 0;
  RequestKind kind = RequestKind::unary;
  std::string method;
  Bytes data;
  Encoding encoding = Encoding::raw;
  NodeId caller;
  DurationNs timeout = 0;  // time left; 0: no deadline
};

struct ServiceInfo {
  std::string name;
  std::vector<std::string> methods;
  std::vector<NodeId> providers;
};

class Rpc : public module::Module {
 public:
  static std::unique_ptr<Rpc> make(const module::Context& context, mesh::Mesh& mesh);

  // The task's deadline and cancellation reach the handler. Errors: REMOTE_ERROR from the handler; NOT_FOUND
  // (method); DEADLINE_EXCEEDED, which names the service if it had no provider.
  virtual rt::Task<Result<Body>> call(rt::Cx& cx, std::string target, Bytes data, Encoding encoding) = 0;
  // Completes when a provider has accepted the call. `duration_max` bounds the whole stream; 0: no bound.
  virtual rt::Task<Result<uint64_t>> call_stream(rt::Cx& cx, std::string target, Bytes data,
                                                 Encoding encoding, DurationNs duration_max) = 0;
  // Waits for a part; empty at the end. A failure comes after the parts before it. Cancelling loses nothing.
  virtual rt::Task<Result<std::vector<Body>>> next_parts(rt::Cx& cx, uint64_t stream) = 0;
  // Cancels the call if it still runs.
  virtual void close_stream(uint64_t stream) = 0;
  virtual rt::Task<Result<std::vector<ServiceInfo>>> services(rt::Cx& cx) = 0;

  virtual rt::Task<Result<uint64_t>> serve(rt::Cx& cx, std::string name,
                                           std::vector<std::string> methods) = 0;
  // Waits for a request; empty once the service is closed. A call that was returned here may have run.
  virtual rt::Task<Result<std::vector<Request>>> next_requests(rt::Cx& cx, uint64_t service) = 0;
  // These three ignore a call that has ended. An oversized reply fails the call with LIMIT_EXCEEDED.
  virtual void reply(uint64_t service, uint64_t call, Bytes data, Encoding encoding) = 0;
  virtual void finish(uint64_t service, uint64_t call) = 0;
  virtual void fail(uint64_t service, uint64_t call, std::string message) = 0;
  // Completes when the caller has credit for more. Errors: CANCELLED once the call has ended.
  virtual module::Ordered<> send(uint64_t service, uint64_t call, Bytes data, Encoding encoding) = 0;
  // Queued calls move to other providers. Calls already returned may be answered for kCloseGraceTime.
  virtual void close_service(uint64_t service) = 0;
};

}  // namespace aspen::rpc
