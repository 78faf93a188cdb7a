#include "core/lab/workloads/rpc_load.h"

#include "core/base/codes.h"
#include "core/rpc/limits.h"

namespace aspen::lab {
namespace {

constexpr const char* kCallOracle = "each call ends once";
constexpr const char* kRpcTarget = "lab.run";
constexpr DurationNs kRpcTimeoutMax = 12 * kSecond;  // outlasts a connection's idle timeout
constexpr DurationNs kRpcRecoveryTime = 20 * kSecond;

rpc::Rpc& rpc_of(const Visit& at) {
  return at.engine->modules().get<rpc::Rpc>();
}

// A few streams are longer than the credit window.
size_t rpc_part_count(const Bytes& request) {
  const size_t number = std::stoull(request);
  return number % 128 == 0 ? rpc::kWindowBytes / rpc::kPartOverheadBytes + 50 : number % 5;
}

Bytes rpc_answer(const Bytes& request, size_t part) {
  return fmt::format("[{},{}]", request, part);
}

// Errors: INTERNAL for a wrong answer, here and in the two functions below.
Result<> check_rpc_answer(const rpc::Body& body, const Bytes& request, size_t part) {
  if (body == rpc::Body{rpc_answer(request, part), rpc::Encoding::json}) return {};
  return fail(Code::INTERNAL, "answer {} is {}", part, body.data);
}

rt::Task<Result<>> read_rpc_parts(rt::Cx& cx, rpc::Rpc& own, uint64_t stream, Bytes request) {
  for (size_t count = 0;;) {
    const auto parts = co_await own.next_parts(cx, stream);
    const bool complete = parts ? parts->empty() : parts.error().code == code::REMOTE_ERROR;
    if (complete && count != rpc_part_count(request)) co_return fail(Code::INTERNAL, "{} parts", count);
    if (!parts) co_return std::unexpected(parts.error());
    if (complete) co_return Result<>();
    for (const rpc::Body& part : *parts) {
      ASPEN_CO_CHECK(check_rpc_answer(part, request, count++));
    }
  }
}

rt::Task<Result<>> make_rpc_call(rt::Cx& cx, rpc::Rpc& own, Bytes request, bool streaming) {
  if (!streaming) {
    ASPEN_CO_TRY(const rpc::Body reply, co_await own.call(cx, kRpcTarget, request, rpc::Encoding::raw));
    co_return check_rpc_answer(reply, request, 0);
  }
  ASPEN_CO_TRY(const uint64_t stream,
               co_await own.call_stream(cx, kRpcTarget, request, rpc::Encoding::raw, 0));
  const Result<> read = co_await read_rpc_parts(cx, own, stream, request);
  own.close_stream(stream);
  co_return read;
}

}  // namespace

void RpcLoad::visit(Random& random) {
  const std::vector<Machine*> machines = cluster_.machines();
  Machine& machine = *machines[random.below(machines.size())];
  if (service_of(machine) == nullptr && random.chance(0.1)) return open_service(machine, random);
  if (random.chance(0.1)) {
    lab::visit(world_, cluster_, random, "rpc closer", [this](rt::Cx&, Visit at) -> rt::Task<Result<>> {
      const Service* service = at.dead() ? nullptr : service_of(*at.machine);
      if (service != nullptr) rpc_of(at).close_service(service->id);
      co_return Result<>();
    });
  }
  for (uint64_t left = 1 + random.below(4); left > 0; --left) {
    const auto plan = static_cast<Plan>(random.below(std::to_underlying(Plan::count)));
    start_call(machine, random, plan, kRpcTimeoutMax >> (random.chance(0.5) ? 0 : random.below(16)));
  }
}

RpcLoad::Service* RpcLoad::service_of(const Machine& machine) {
  Service& service = services_[machine.index()];
  return service.incarnation == machine.incarnation() ? &service : nullptr;
}

void RpcLoad::open_service(Machine& machine, Random& random) {
  lab::visit(world_, cluster_, machine, Random(random.next()), kNever, "rpc service",
             [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
               if (at.dead() || service_of(*at.machine) != nullptr) co_return Result<>();
               services_[at.machine->index()] = {at.machine->incarnation()};
               const Result<> served = co_await serve(cx, at);
               if (!at.dead()) services_.erase(at.machine->index());
               co_return served;
             });
}

rt::Task<Result<>> RpcLoad::serve(rt::Cx& cx, Visit at) {
  ASPEN_CO_TRY(const uint64_t service, co_await rpc_of(at).serve(cx, "lab", {"run"}));
  if (!at.dead()) service_of(*at.machine)->id = service;
  while (true) {
    ASPEN_CO_TRY(const auto requests, co_await rpc_of(at).next_requests(cx, service));
    if (requests.empty() || at.dead()) co_return Result<>();
    for (const rpc::Request& request : requests) dispatch(at, service, request);
    // Calls queue up meanwhile, so that closing has some to refuse.
    ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(30 * kMillisecond)));
  }
}

void RpcLoad::dispatch(Visit& at, uint64_t service, const rpc::Request& request) {
  std::set<uint64_t>& hanging = service_of(*at.machine)->hanging;
  if (request.kind == rpc::RequestKind::cancel) return void(hanging.erase(request.call));
  const size_t number = std::stoull(request.data);
  Call& call = calls_.at(number);
  if (call.ran_on) world_.violate(kCallOracle, fmt::format("call {} ran twice", number));
  call.ran_on = at.machine->index();
  check(number);
  if (call.plan == Plan::hang) return void(hanging.insert(request.call));
  (void)at.engine->operations().spawn(
      "rpc handler", [=, plan = call.plan](rt::Cx& cx) { return handle(cx, at, service, request, plan); });
}

rt::Task<Result<>> RpcLoad::handle(rt::Cx& cx, Visit at, uint64_t service, rpc::Request request, Plan plan) {
  ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(20 * kMillisecond)));
  rpc::Rpc& own = rpc_of(at);
  for (size_t i = 0; plan >= Plan::stream && i < rpc_part_count(request.data); ++i) {
    ASPEN_CO_CHECK(
        co_await own.send(service, request.call, rpc_answer(request.data, i), rpc::Encoding::json)(cx));
  }
  if (plan == Plan::reply) {
    own.reply(service, request.call, rpc_answer(request.data, 0), rpc::Encoding::json);
  } else if (plan == Plan::stream) {
    own.finish(service, request.call);
  } else {
    own.fail(service, request.call, request.data);
  }
  co_return Result<>();
}

void RpcLoad::start_call(Machine& machine, Random& random, Plan plan, DurationNs timeout) {
  const size_t number = calls_.size();
  calls_.push_back({plan});
  lab::visit(world_, cluster_, machine, Random(random.next()), timeout, "rpc caller",
             [this, number](rt::Cx& cx, Visit at) { return call(cx, at, number); });
}

rt::Task<Result<>> RpcLoad::call(rt::Cx& cx, Visit at, size_t number) {
  if (at.dead()) co_return Result<>();
  // Lateness is counted in timer firings, so that a paused machine does not look late.
  constexpr int kLateMillisecondsMax = 10;
  int late = 0;
  rt::Timer overdue(cx.executor(), [&] {
    if (++late <= kLateMillisecondsMax) return overdue.arm(cx.after(kMillisecond));
    if (!at.dead()) world_.violate(kCallOracle, fmt::format("call {} outlived its deadline", number));
  });
  overdue.arm(cx.deadline());
  const Result<> outcome =
      co_await make_rpc_call(cx, rpc_of(at), std::to_string(number), calls_[number].plan >= Plan::stream);
  if (at.dead()) co_return Result<>();
  world_.note(at.machine->index(), "rpc", "call {}: {}", number,
              outcome ? "ok" : outcome.error().to_string());
  calls_[number].outcome = outcome;
  check(number);
  co_return Result<>();
}

void RpcLoad::check(size_t number) {
  const Call& call = calls_[number];
  if (!call.outcome) return;
  const Result<>& outcome = *call.outcome;
  bool valid = false;
  if (outcome) {
    valid = call.ran_on && (call.plan == Plan::reply || call.plan == Plan::stream);
  } else if (outcome.error().applied == Applied::NO && call.ran_on) {
    return world_.violate(kCallOracle, fmt::format("call {} ran, but failed as not applied", number));
  } else if (outcome.error().code == code::REMOTE_ERROR) {
    valid = outcome.error().message == fmt::format("{} failed: {}", kRpcTarget, number);
  } else {
    valid = is_circumstance(outcome.error()) && !outcome.error().message.contains("PROTOCOL");
  }
  if (valid) return;
  world_.violate(kCallOracle, fmt::format("call {} ended wrongly: {}", number,
                                          outcome ? "ok" : outcome.error().to_string()));
}

std::string RpcLoad::try_all_pairs(Random& random) {
  const std::vector<Machine*> machines = cluster_.machines();
  const size_t first = calls_.size();
  for (Machine* machine : machines) {
    open_service(*machine, random);
    for (size_t i = 0; i < machines.size(); ++i) start_call(*machine, random, Plan::reply, kSecond);
  }
  world_.run_for(2 * kSecond);
  std::set<std::pair<size_t, std::optional<uint64_t>>> pairs;
  for (size_t number = first; number < calls_.size(); ++number) {
    const Call& call = calls_[number];
    if (!call.outcome) return fmt::format("call {} did not start", number);
    if (!*call.outcome) return call.outcome->error().to_string();
    if (!pairs.emplace((number - first) / machines.size(), call.ran_on).second) {
      return fmt::format("call {} skipped a provider", number);
    }
  }
  return "";
}

void RpcLoad::finish() {
  Random random = world_.random("rpc recovery");
  for (Machine* machine : cluster_.machines()) open_service(*machine, random);
  world_.run_for(kRpcTimeoutMax);
  for (const TimeNs end = world_.now() + kRpcRecoveryTime; !world_.violation();) {
    std::string problem = try_all_pairs(random);
    const char* oracle = problem.empty() ? kCallOracle : "calls recover";
    if (problem.empty()) problem = leftover();
    if (problem.empty()) return;
    if (world_.now() >= end) world_.violate(oracle, problem);
  }
}

std::string RpcLoad::leftover() {
  for (Machine* machine : cluster_.machines()) {
    const Service* service = service_of(*machine);
    if (service == nullptr || machine->engine() == nullptr) continue;
    if (!service->hanging.empty())
      return fmt::format("a handler on node {} was not cancelled", machine->index());
    const module::Counters counters = machine->engine()->modules().get<rpc::Rpc>().status();
    for (const char* name : {"calls_pending", "requests_pending", "streams_open"}) {
      if (counters.at(name) > 0)
        return fmt::format("node {} has {} {}", machine->index(), counters.at(name), name);
    }
  }
  return "";
}

}  // namespace aspen::lab
