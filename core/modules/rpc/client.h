// The calling side of a node: connects its lanes to the mesh and to the tasks that wait for calls.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/rpc/attempts.h"
#include "core/modules/rpc/lane.h"
#include "core/modules/rpc/release_rules.h"
#include "core/rt/idle_time.h"

namespace aspen::rpc {

class Client {
 public:
  Client(const module::Context& context, mesh::Mesh& mesh, ReleaseRules rules);

  // As in Rpc.
  rt::Task<Result<Body>> call(rt::Cx& cx, std::string&& target, Body&& request, CallOptions&& options);
  rt::Task<Result<Response>> call_with_metadata(rt::Cx& cx, std::string target, Body request,
                                                CallOptions options);
  rt::Task<Result<std::vector<ProviderReply>>> call_all(rt::Cx& cx, std::string target, Body request,
                                                        uint32_t need, CallOptions options);
  rt::Task<Result<uint64_t>> open_stream(rt::Cx& cx, std::string target, Shape shape, Body request,
                                         CallOptions options);
  module::Ordered<> send_part(uint64_t stream, Body part);
  void finish_parts(uint64_t stream);
  rt::Task<Result<std::vector<Body>>> next_parts(rt::Cx& cx, uint64_t stream);
  rt::Task<Result<Response>> stream_metadata(rt::Cx& cx, uint64_t stream, bool until_end);
  void close_stream(uint64_t stream);
  rt::Task<Result<std::vector<ServiceInfo>>> services(rt::Cx& cx);

  void on_change(const mesh::Change& change);
  void on_liveness(const net::Connection& connection);
  void on_connected(net::Connection& connection);
  void on_disconnected(const NodeId& node, const Error& why);
  void stop();
  void report(module::Counters& counters) const;
  bool knows_provider(std::string_view target);

 private:
  struct StreamCall : AwaitedCall {
    std::string name;  // `target` borrows from it
    std::optional<rt::ProgramTimer> expiry;
    struct Repeat {
      Bytes request;
      CallOptions options;
    };
    std::unique_ptr<Repeat> repeat;  // `request` and `options` borrow from it, while the call may move
  };

  // What all attempts of a call have in common.
  struct Plan {
    Target target;
    Shape shape;
    BodyView request;
    const CallOptions* options;
    std::set<NodeId>* tried = nullptr;
    bool pinned = false;  // as in OutgoingCall
  };

  // The result borrows from the arguments. May drop a malformed trace context from `options`.
  Result<Plan> check(std::string_view target, Shape shape, Body& request, CallOptions& options) const;
  // Most calls have no options and a known provider. Their frame is small enough for the FrameCache.
  rt::Task<Result<Body>> call_without_options(rt::Cx& cx, std::string target, Body request);
  // False if the call has to wait for a provider, or would fail.
  bool start_at_once(rt::Cx& cx, std::string_view target, Body& request, AwaitedCall& call);
  rt::Task<Result<Body>> call_with_defaults(rt::Cx& cx, std::string& target, Body& request);
  rt::Task<Result<Body>> call_with_options(rt::Cx& cx, std::string target, Body request, CallOptions options);
  rt::Task<Result<Response>> call_with_attempts(rt::Cx& cx, Plan plan);
  // The parts of call_all(). The first waits until at least `need` providers, and one, match.
  // Sets `unconfirmed` if the members may know more.
  rt::Task<Result<std::vector<NodeId>>> find_providers(rt::Cx& cx, Plan plan, size_t need, bool& unconfirmed);
  // Errors: NOT_FOUND, not applied, if the provider has closed the service.
  rt::Task<Result<ProviderReply>> ask(rt::Cx& cx, Plan plan, NodeId provider);
  rt::Task<std::vector<ProviderReply>> ask_every(rt::Cx& cx, Plan plan, std::vector<NodeId> providers);
  rt::Task<Result<std::vector<ProviderReply>>> ask_until(rt::Cx& cx, Plan plan, std::vector<NodeId> providers,
                                                         size_t need);
  rt::Task<Result<>> wait_until_sent(rt::Cx& cx, uint64_t stream);
  Caller& caller_for(const OutgoingCall& call);
  // Waits until the method has a provider.
  rt::Task<Result<>> discover(rt::Cx& cx, Target target);
  // The same for a call that fails fast: it only asks the members.
  rt::Task<Result<>> look_up(rt::Cx& cx, Target target);
  // Waits for the members' providers, while one of the members answers.
  rt::Task<Result<>> ask_members(rt::Cx& cx);
  rt::Task<Result<>> find_first(rt::Cx& cx, const Plan& plan) {
    return plan.options->fail_fast ? look_up(cx, plan.target) : discover(cx, plan.target);
  }
  // Starts the call and waits for its reply or acceptance.
  rt::Task<Result<>> run(rt::Cx& cx, const Plan& plan, AwaitedCall& call);

  module::Context context_;
  mesh::Mesh& mesh_;
  const ReleaseRules rules_;
  const CallOptions no_options_;
  Directory directory_;
  rt::Notify provider_added_;
  Lane unary_;
  Lane large_;
  Lane streaming_;
  Attempts attempts_;
  std::map<uint64_t, std::unique_ptr<StreamCall>> streams_;
  uint64_t last_stream_ = 0;
};

}  // namespace aspen::rpc
