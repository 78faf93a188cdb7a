// Nodes open and close a service and call it while members and storeless nodes fail. Handlers reply, stream,
// fail, decline or hang, as each call's plan says. Calls have random routing, retries, hedging and breakers.
//
// Oracle "each call ends once": a call ends by its deadline with its own answer and, without an idempotency
// key, runs at most once; one that failed as not applied never runs; a reply is not computed twice by one
// provider; streamed requests arrive whole; a reply or an error has its own metadata; a stream that another
// task closes never looks complete; every hanging handler is cancelled and no call stays in memory. Oracle
// "calls recover": soon after the faults end, every node's calls succeed and reach every provider.
// RpcRestarts follows that.
#pragma once

#include <deque>

#include "core/lab/workloads/load.h"
#include "core/lab/workloads/rpc_restarts.h"

namespace aspen::lab {

class RpcLoad final : public Load {
 public:
  RpcLoad(World& world, Cluster& cluster) : world_(world), cluster_(cluster), restarts_(world, cluster) {}
  void visit(Random& random) override;
  void finish() override;

 private:
  enum class Plan : uint8_t {
    reply,
    fail,
    hang,
    hang_once,
    repeat,
    stream,
    stream_and_fail,
    upload,
    duplex,
    count
  };
  struct Call {
    Plan plan;
    rpc::CallOptions options;
    size_t declines_left = 0;
    bool closed_early = false;  // by another task than its reader
    size_t runs = 0;
    std::pair<uint64_t, uint64_t> answered_by = {};  // machine and incarnation, once the caller has a reply
    std::pair<uint64_t, uint64_t> last_run = {};
    std::optional<uint64_t> ran_on = {};  // a machine
    std::optional<Result<>> outcome = {};
  };
  struct Service {
    uint64_t incarnation = 0;
    uint64_t id = 0;
    std::set<uint64_t> hanging = {};
  };

  // Null unless the machine's current incarnation serves, or is about to.
  Service* service_of(const Machine& machine);
  void open_service(Machine& machine, Random& random);
  rt::Task<Result<>> serve(rt::Cx& cx, Visit at);
  void dispatch(Visit& at, uint64_t service, const rpc::Request& request);
  // False if the handler takes the call.
  bool decline(Visit& at, uint64_t service, const rpc::Request& request, Call& call);
  static rt::Task<Result<>> handle(rt::Cx& cx, Visit at, uint64_t service, rpc::Request request, Plan plan);

  static rpc::CallOptions random_options(Random& random, Plan plan);
  Call& start_call(Machine& machine, Random& random, Plan plan, DurationNs timeout,
                   rpc::CallOptions options = {});
  rt::Task<Result<>> exchange(rt::Cx& cx, rpc::Rpc& own, size_t number);
  rt::Task<Result<>> call(rt::Cx& cx, Visit at, size_t number);
  void check(size_t number);
  // Each node calls once for each provider. Empty when all were reached.
  std::string try_all_pairs(Random& random);
  // Empty when no node keeps a call.
  std::string leftover();

  World& world_;
  Cluster& cluster_;
  RpcRestarts restarts_;
  std::deque<Call> calls_;
  std::map<uint64_t, Service> services_;  // by machine
};

}  // namespace aspen::lab
