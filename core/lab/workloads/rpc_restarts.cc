#include "core/lab/workloads/rpc_restarts.h"

namespace aspen::lab {
namespace {

constexpr const char* kRestartOracle = "restarts fail no call";
constexpr const char* kRestartTarget = "deployed.run";
constexpr DurationNs kRestartPatience = 10 * kSecond;

rt::Task<Result<>> answer_with_machine(rt::Cx& cx, Visit at, uint64_t service, uint64_t call,
                                       DurationNs work) {
  ASPEN_CO_CHECK(co_await cx.sleep(work));
  at.engine->modules().get<rpc::Rpc>().reply(service, call, std::to_string(at.machine->index()),
                                             rpc::Encoding::raw);
  co_return Result<>();
}

}  // namespace

void RpcRestarts::run() {
  world_.set_buggify(0, 0);  // one site cuts connections, which rightly fails their calls
  const std::vector<Machine*> machines = cluster_.machines();
  for (Machine* machine : machines) provide(*machine);
  if (!world_.run_until([&] { return providers_.size() == machines.size(); }, kRestartPatience))
    return world_.violate(kRestartOracle, "the service is not announced");
  cluster_.repair_mean = 100 * kMillisecond;
  for (const auto& machine : cluster_.client_machines()) restart(*machine);
  if (!world_.run_until([&] { return ended_ == runs_.size(); }, 2 * kRestartPatience))
    world_.violate(kRestartOracle, "a call does not end");
}

void RpcRestarts::restart(Machine& machine) {
  const TimeNs warm = world_.now() + 200 * kMillisecond;
  load_until("the warm-up", [&] { return world_.now() >= warm; });
  if (world_.violation()) return;
  const Provider old = providers_.extract(machine.index()).mapped();
  visit(world_, cluster_, machine, random_, kNever, "rpc drain",
        [old](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
          const Result<> drained =
              co_await at.engine->modules().get<rpc::Rpc>().drain_service(cx, old.service);
          at.machine->stop();
          co_return drained;
        });
  load_until("a restart",
             [&] { return machine.incarnation() != old.incarnation && machine.engine() != nullptr; });
  provide(machine);
  load_until("an announcement", [&] { return providers_.contains(machine.index()); });
}

void RpcRestarts::load_until(const char* what, const std::function<bool()>& done) {
  for (const TimeNs end = world_.now() + kRestartPatience; !world_.violation() && !done();) {
    if (world_.now() >= end) return world_.violate(kRestartOracle, fmt::format("{} does not end", what));
    start_call();
    world_.run_for(random_.exponential(10 * kMillisecond));
  }
}

void RpcRestarts::provide(Machine& machine) {
  visit(world_, cluster_, machine, Random(random_.next()), kNever, "rpc provider",
        [this](rt::Cx& cx, Visit at) { return serve(cx, at); });
}

rt::Task<Result<>> RpcRestarts::serve(rt::Cx& cx, Visit at) {
  auto& own = at.engine->modules().get<rpc::Rpc>();
  rpc::ServeOptions options;
  if (at.random.chance(0.5)) options = {.concurrency_max = 4, .queue_max = 1000};
  ASPEN_CO_TRY(const uint64_t service, co_await own.serve(cx, "deployed", {"run"}, options));
  providers_[at.machine->index()] = {service, at.machine->incarnation()};
  while (true) {
    ASPEN_CO_TRY(const auto requests, co_await own.next_requests(cx, service));
    if (requests.empty()) co_return Result<>();
    for (const rpc::Request& request : requests) {
      if (request.kind == rpc::RequestKind::cancel) continue;
      ++runs_.at(std::stoull(request.data));
      const DurationNs work = at.random.exponential(30 * kMillisecond);
      (void)at.engine->operations().spawn("rpc handler",
                                          [at, service, call = request.call, work](rt::Cx& task) {
                                            return answer_with_machine(task, at, service, call, work);
                                          });
    }
    // Calls queue up meanwhile, so that the drain has some to hand on.
    ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(20 * kMillisecond)));
  }
}

void RpcRestarts::start_call() {
  const size_t number = runs_.size();
  runs_.push_back(0);
  const auto body = [this, number](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    auto& own = at.engine->modules().get<rpc::Rpc>();
    const auto need = static_cast<uint32_t>(at.random.chance(0.6) ? 0 : 1 + at.random.below(2));
    rt::Task<Result<>> calling = at.random.chance(0.2) ? call_all(cx, own, number, need)
                                                       : call_one(cx, own, number, at.random.chance(0.2));
    const Result<> outcome = co_await std::move(calling);
    ++ended_;
    if (!outcome)
      world_.violate(kRestartOracle, fmt::format("call {}: {}", number, outcome.error().to_string()));
    co_return Result<>();
  };
  Machine& caller = cluster_.member(random_.below(cluster_.size()));
  if (!visit(world_, cluster_, caller, Random(random_.next()), kRestartPatience, "rpc caller", body))
    ++ended_;
}

rt::Task<Result<>> RpcRestarts::call_one(rt::Cx& cx, rpc::Rpc& own, size_t number, bool streamed) {
  const Bytes request = std::to_string(number);
  const rpc::CallOptions plain;
  if (streamed) {
    ASPEN_CO_TRY(const uint64_t stream,
                 co_await own.call_stream(cx, kRestartTarget, request, rpc::Encoding::raw, plain));
    const auto parts = co_await own.next_parts(cx, stream);
    own.close_stream(stream);
    if (!parts) co_return std::unexpected(parts.error());
    if (parts->size() != 1) co_return fail(Code::INTERNAL, "it has {} parts", parts->size());
  } else {
    ASPEN_CO_CHECK(co_await own.call(cx, kRestartTarget, request, rpc::Encoding::raw, plain));
  }
  if (runs_[number] != 1) co_return fail(Code::INTERNAL, "it ran {} times", runs_[number]);
  co_return Result<>();
}

rt::Task<Result<>> RpcRestarts::call_all(rt::Cx& cx, rpc::Rpc& own, size_t number, uint32_t need) {
  const std::map<uint64_t, Provider> before = providers_;
  const rpc::CallOptions plain;
  ASPEN_CO_TRY(const auto replies, co_await own.call_all(cx, kRestartTarget, std::to_string(number),
                                                         rpc::Encoding::raw, need, plain));
  std::set<uint64_t> answered;
  for (const rpc::ProviderReply& reply : replies) {
    if (reply.code != 0) co_return fail(Code::INTERNAL, "a reply failed: {}", reply.message);
    answered.insert(std::stoull(reply.data));
  }
  if (answered.size() != (need > 0 ? need : runs_[number]) || answered.size() != replies.size())
    co_return fail(Code::INTERNAL, "it has {} replies of {} providers", replies.size(), answered.size());
  for (const auto& [machine, provider] : before) {
    const bool throughout = providers_.contains(machine) && providers_.at(machine) == provider;
    if (need == 0 && throughout && !answered.contains(machine))
      co_return fail(Code::INTERNAL, "it left out node {}", machine);
  }
  co_return Result<>();
}

}  // namespace aspen::lab
