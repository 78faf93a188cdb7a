// The driver of Provider: connects it to the mesh, to streams and to the tasks that wait for requests.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/rpc/alarm.h"
#include "core/modules/rpc/frame_stream.h"
#include "core/modules/rpc/provider.h"
#include "core/modules/rpc/release_rules.h"
#include "core/rt/notify.h"

namespace aspen::rpc {

class Server final : private Provider::Io {
 public:
  Server(const module::Context& context, mesh::Mesh& mesh, ReleaseRules rules);

  // As in Rpc.
  rt::Task<Result<uint64_t>> serve(rt::Cx& cx, std::string name, std::vector<std::string> methods,
                                   ServeOptions options);
  rt::Task<Result<std::vector<Request>>> next_requests(rt::Cx& cx, uint64_t service);
  module::Ordered<> send_part(uint64_t service, uint64_t call, const BodyView& body);
  rt::Task<Result<std::vector<Body>>> receive(rt::Cx& cx, uint64_t service, uint64_t call);
  void fail_call(uint64_t service, uint64_t call, const Error& error);
  void close_service(uint64_t service, DurationNs grace = kCloseGraceTime);
  rt::Task<Result<>> drain_service(rt::Cx& cx, uint64_t service, DurationNs grace);
  rt::Task<Result<>> drain(rt::Cx& cx);
  // For answers, which need no waiting.
  Provider& provider() { return provider_; }

  void accept(net::Stream& stream);
  rt::Task<Result<>> stop(rt::Cx& cx);
  void report(module::Counters& counters) const { provider_.report(counters); }

 private:
  struct Service {
    mesh::Offer offer;
    rt::Notify ready;
  };

  rt::Task<Result<>> wait_for_credit(rt::Cx& cx, uint64_t service, uint64_t call);
  rt::Task<Result<>> take_leave(rt::Cx& cx);
  // While callers go on receiving, until all have what was sent, or with `until_gone` have closed their
  // streams.
  rt::Task<Result<>> deliver_replies(rt::Cx& cx, bool until_gone);
  rt::Task<Result<>> wait_for_callers(rt::Cx& cx);
  rt::Task<Result<>> wait_for_receipts(rt::Cx& cx);

  TimeNs now() const override { return context_.executor.now(); }
  void wake_at(TimeNs at) override { alarm_.request(at); }
  void send(uint64_t session, const Frame& frame) override { sessions_.at(session).send(frame); }
  void send_reply(uint64_t session, const frame::Reply& reply, TimeNs deadline) override {
    sessions_.at(session).send_reply(reply, deadline);
  }
  Result<> check_space(uint64_t session, size_t bytes) override {
    return sessions_.at(session).check_space(bytes);
  }
  bool short_of_buffers(uint64_t session) override {
    return sessions_.at(session).connection().short_of_buffers();
  }
  size_t backlog(uint64_t session) override { return sessions_.at(session).backlog(); }
  size_t window_bytes(uint64_t session) override { return sessions_.at(session).connection().window_bytes(); }
  std::string caller_address(uint64_t session) override;
  void requests_ready(uint64_t service) override;
  void unblocked(uint64_t call) override;

  module::Context context_;
  mesh::Mesh& mesh_;
  const ReleaseRules rules_;
  Provider provider_;
  Alarm alarm_;
  std::map<uint64_t, Service> services_;  // the open ones
  std::map<uint64_t, FrameStream> sessions_;
  std::map<uint64_t, rt::Notify> blocked_;  // calls whose handler waits for credit or parts
  rt::Notify draining_;                     // stands in for Service::ready once a service is closed
  rt::Notify session_closed_;
};

}  // namespace aspen::rpc
