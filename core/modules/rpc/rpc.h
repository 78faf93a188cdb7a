// Calls to services that are found through the mesh.
//
// A target is "service.method", split at the last dot. A call waits for a provider until its deadline, and
// moves to another provider only while it certainly has not run, or if it has an idempotency key.
// Error::applied says whether it may have run.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/mesh/mesh.h"
#include "core/modules/rpc/release_rules.h"
#include "core/modules/rpc/types.h"

namespace aspen::rpc {

// Stands for a stream that its own reader has closed. Reading it gives the end.
inline constexpr uint64_t kLeftStream = 0;

class Rpc : public module::Module {
 public:
  static std::unique_ptr<Rpc> make(const module::Context& context, mesh::Mesh& mesh, ReleaseRules rules);

  // The task's deadline and cancellation reach the handler. Errors: REMOTE_ERROR from the handler; NOT_FOUND
  // (method); DEADLINE_EXCEEDED, which names the service if it had no provider.
  virtual rt::Task<Result<Body>> call(rt::Cx& cx, std::string target, Bytes data, Encoding encoding,
                                      CallOptions options) = 0;
  virtual rt::Task<Result<Response>> call_with_metadata(rt::Cx& cx, std::string target, Bytes data,
                                                        Encoding encoding, CallOptions options) = 0;
  // Calls every provider that matches the options. With `need` 0 the result has each one's reply or error,
  // also after a timeout or a cancellation; those that closed before they took the call are left out.
  // Otherwise it has the first `need` replies, and the other calls are cancelled. Errors: as call().
  virtual rt::Task<Result<std::vector<ProviderReply>>> call_all(rt::Cx& cx, std::string target, Bytes data,
                                                                Encoding encoding, uint32_t need,
                                                                CallOptions options) = 0;
  // Completes when a provider has accepted the call.
  virtual rt::Task<Result<uint64_t>> call_stream(rt::Cx& cx, std::string target, Bytes data,
                                                 Encoding encoding, CallOptions options) = 0;
  // The same for a request that follows in parts. Unless `duplex`, the reply is a single part.
  virtual rt::Task<Result<uint64_t>> open_call(rt::Cx& cx, std::string target, bool duplex,
                                               CallOptions options) = 0;
  // Completes when the part is within the handler's credit. An invalid part fails the call. Errors: those of
  // the call; CANCELLED once it has been answered.
  virtual module::Ordered<> send_part(uint64_t stream, Bytes data, Encoding encoding) = 0;
  // Ends the request after the parts sent so far.
  virtual module::Ordered<> finish_parts(uint64_t stream) = 0;
  // Waits for a part; empty at the end. A failure comes after the parts before it. Cancelling loses nothing.
  // Errors: those of the call; CANCELLED once the stream is closed.
  virtual rt::Task<Result<std::vector<Body>>> next_parts(rt::Cx& cx, uint64_t stream) = 0;
  // Waits for the reply's headers, its first part or its end; or with `until_end`, only for its end. It takes
  // no part. Errors: as next_parts(), unless what it waits for came first.
  virtual rt::Task<Result<Response>> stream_metadata(rt::Cx& cx, uint64_t stream, bool until_end) = 0;
  // Cancels the call if it still runs.
  virtual void close_stream(uint64_t stream) = 0;
  virtual rt::Task<Result<std::vector<ServiceInfo>>> services(rt::Cx& cx) = 0;
  virtual rt::Task<Result<std::vector<AllowedPrefix>>> own_prefixes(rt::Cx& cx, std::string permission) = 0;

  virtual rt::Task<Result<uint64_t>> serve(rt::Cx& cx, std::string name, std::vector<std::string> methods,
                                           ServeOptions options) = 0;
  // Waits for a request; empty once the service has drained. A call that was returned here may have run.
  virtual rt::Task<Result<std::vector<Request>>> next_requests(rt::Cx& cx, uint64_t service) = 0;
  // Waits for parts of a request; empty at its end. Errors: CANCELLED once the call has ended.
  virtual rt::Task<Result<std::vector<Body>>> receive(rt::Cx& cx, uint64_t service, uint64_t call) = 0;
  // Whether drain() would have to wait for a call.
  virtual bool has_callers() = 0;
  // False once the call has ended.
  virtual bool is_running(uint64_t service, uint64_t call) = 0;
  // Where the caller's ticket has the permission of that name. Errors: INVALID_ARGUMENT; as receive().
  virtual rt::Task<Result<std::vector<AllowedPrefix>>> caller_prefixes(rt::Cx& cx, uint64_t service,
                                                                       uint64_t call,
                                                                       std::string permission) = 0;
  // A ticket's id (revocation/ids.h); empty for the founder.
  virtual rt::Task<Result<Bytes>> caller_ticket(rt::Cx& cx, uint64_t service, uint64_t call) = 0;
  virtual rt::Task<Result<Bytes>> own_ticket(rt::Cx& cx) = 0;
  // These ignore a call that has ended. An oversized reply or invalid metadata fails the call.
  virtual void send_headers(uint64_t service, uint64_t call, module::Headers headers) = 0;
  virtual void set_trailers(uint64_t service, uint64_t call, module::Headers trailers) = 0;
  // The handler has had no effect. The call moves to another provider, or else fails with UNAVAILABLE.
  virtual void decline(uint64_t service, uint64_t call, std::string message) = 0;
  virtual void reply(uint64_t service, uint64_t call, Bytes data, Encoding encoding) = 0;
  virtual void finish(uint64_t service, uint64_t call) = 0;
  void fail(uint64_t service, uint64_t call, std::string message) {
    fail_with_status(service, call, 0, std::move(message));
  }
  void fail_with_stack(uint64_t service, uint64_t call, const std::string& message, const std::string& stack);
  virtual void fail_with_status(uint64_t service, uint64_t call, uint32_t status, std::string message) = 0;
  virtual void reject(uint64_t service, uint64_t call, std::string message, bool started) = 0;
  // Completes when the caller has credit for more. Errors: CANCELLED once the call has ended.
  virtual module::Ordered<> send(uint64_t service, uint64_t call, Bytes data, Encoding encoding) = 0;
  // Queued calls move to other providers. Calls already returned may be answered during the grace period.
  virtual void close_service(uint64_t service) = 0;
  // Closes the service and waits until its calls have ended. Unless the program has chosen a grace period,
  // they have until the task's deadline, if that is later than the default.
  rt::Task<Result<>> drain_service(rt::Cx& cx, uint64_t service) { return drain_within(cx, service, 0); }
  // The same. Unless `grace` is 0, it replaces what is left of the grace period.
  virtual rt::Task<Result<>> drain_within(rt::Cx& cx, uint64_t service, DurationNs grace) = 0;
  // Closes all services and waits until the calls of other nodes have ended.
  virtual rt::Task<Result<>> drain(rt::Cx& cx) = 0;
};

}  // namespace aspen::rpc
