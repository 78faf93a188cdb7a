#include "core/lab/workloads/rpc_load.h"

#include "core/base/codes.h"
#include "core/modules/rpc/limits.h"
#include "core/modules/rpc/reply_cache.h"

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
  return number % 64 == 0 ? rpc::kWindowBytes / rpc::kPartOverheadBytes + 50 : number % 5;
}

Bytes rpc_answer(const Bytes& request, size_t part) {
  return fmt::format("[{},{}]", request, part);
}

// Errors: INTERNAL for a wrong answer, here and in the functions below.
Result<> check_rpc_answer(const rpc::Body& body, const Bytes& request, size_t part) {
  if (body == rpc::Body{rpc_answer(request, part), rpc::Encoding::json}) return {};
  return fail(Code::INTERNAL, "answer {} is {}", part, body.data);
}

module::Headers rpc_metadata(const Bytes& request, const char* name) {
  if (std::stoull(request) % 3 == 0) return {};
  return {{name, request}};
}

template <typename Metadata>
Result<> check_rpc_metadata(const Metadata& got, const Bytes& request) {
  if (got.headers == rpc_metadata(request, "header") && got.trailers == rpc_metadata(request, "trailer"))
    return {};
  return fail(Code::INTERNAL, "its metadata is wrong");
}

rt::Task<Result<>> read_rpc_parts(rt::Cx& cx, rpc::Rpc& own, uint64_t stream, Bytes request,
                                  size_t expected) {
  for (size_t count = 0;;) {
    const auto parts = co_await own.next_parts(cx, stream);
    const bool complete = parts ? parts->empty() : parts.error().code == code::REMOTE_ERROR;
    if (complete && count != expected) co_return fail(Code::INTERNAL, "{} parts", count);
    if (!parts) co_return std::unexpected(parts.error());
    if (complete) {
      ASPEN_CO_TRY(const rpc::Response response, co_await own.stream_metadata(cx, stream, true));
      co_return check_rpc_metadata(response, request);
    }
    for (const rpc::Body& part : *parts) {
      ASPEN_CO_CHECK(check_rpc_answer(part, request, count++));
    }
  }
}

// Queues the whole request without waiting, so that long ones wait in the engine for credit.
void send_rpc_parts(rpc::Rpc& own, uint64_t stream, const Bytes& request) {
  for (size_t i = 0; i < rpc_part_count(request); ++i) {
    (void)own.send_part(stream, rpc_answer(request, i), rpc::Encoding::json);
  }
  (void)own.finish_parts(stream);
}

// Reads a streamed request. A duplex call gets each part back.
rt::Task<Result<>> receive_rpc_parts(rt::Cx& cx, rpc::Rpc& own, uint64_t service,
                                     const rpc::Request& request) {
  for (size_t count = 0;;) {
    ASPEN_CO_TRY(const auto parts, co_await own.receive(cx, service, request.call));
    if (parts.empty() && count != rpc_part_count(request.data))
      co_return fail(Code::INTERNAL, "{} parts", count);
    if (parts.empty()) co_return Result<>();
    for (const rpc::Body& part : parts) {
      ASPEN_CO_CHECK(check_rpc_answer(part, request.data, count++));
      if (request.kind != rpc::RequestKind::duplex) continue;
      ASPEN_CO_CHECK(co_await own.send(service, request.call, part.data, part.encoding)(cx));
    }
  }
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
    const DurationNs timeout = kRpcTimeoutMax >> (random.chance(0.5) ? 0 : random.below(16));
    Call& call = start_call(machine, random, plan, timeout, random_options(random, plan));
    if (random.chance(0.2)) call.declines_left = 1 + random.below(3);
    call.closed_early = random.chance(0.1);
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
  rpc::ServeOptions options;
  if (at.random.chance(0.5))
    options = {.concurrency_max = 2, .queue_max = static_cast<uint32_t>(cluster_.machines().size())};
  ASPEN_CO_TRY(const uint64_t service, co_await rpc_of(at).serve(cx, "lab", {"run"}, options));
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
  if (request.kind == rpc::RequestKind::cancel) {
    if (hanging.erase(request.call) > 0) rpc_of(at).finish(service, request.call);
    return;
  }
  const size_t number = std::stoull(request.headers.at(0).value);
  Call& call = calls_.at(number);
  if (decline(at, service, request, call)) return;
  call.last_run = {at.machine->index(), at.machine->incarnation()};
  if (++call.runs > 1 && (call.options.idempotency_key.empty() || call.answered_by == call.last_run)) {
    world_.violate(kCallOracle, fmt::format("call {} ran twice", number));
  }
  call.ran_on = at.machine->index();
  check(number);
  if (call.plan == Plan::hang || (call.plan == Plan::hang_once && call.runs == 1)) {
    return void(hanging.insert(request.call));
  }
  (void)at.engine->operations().spawn(
      "rpc handler", [=, this, plan = call.plan](rt::Cx& cx) -> rt::Task<Result<>> {
        const Result<> handled = co_await handle(cx, at, service, request, plan);
        if (!handled && !cx.cancelled())
          rpc_of(at).finish(service, request.call);  // the call has ended; frees its place
        if (!handled && handled.error().code == Code::INTERNAL) {
          world_.violate(kCallOracle,
                         fmt::format("request {} is wrong: {}", number, handled.error().message));
        }
        co_return Result<>();
      });
}

bool RpcLoad::decline(Visit& at, uint64_t service, const rpc::Request& request, Call& call) {
  if (call.declines_left == 0) return false;
  --call.declines_left;
  rpc::Rpc& own = rpc_of(at);
  if (at.random.chance(0.2)) own.send_headers(service, request.call, {{"declined", "1"}});
  own.set_trailers(service, request.call, {{"declined", "1"}});
  own.decline(service, request.call, "not here");
  return true;
}

rt::Task<Result<>> RpcLoad::handle(rt::Cx& cx, Visit at, uint64_t service, rpc::Request request, Plan plan) {
  ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(20 * kMillisecond)));
  rpc::Rpc& own = rpc_of(at);
  request.data = request.headers.at(0).value;
  own.send_headers(service, request.call, rpc_metadata(request.data, "header"));
  own.set_trailers(service, request.call, rpc_metadata(request.data, "trailer"));
  if (plan >= Plan::upload) {
    ASPEN_CO_CHECK(co_await receive_rpc_parts(cx, own, service, request));
  }
  for (size_t i = 0; request.kind == rpc::RequestKind::stream && i < rpc_part_count(request.data); ++i) {
    ASPEN_CO_CHECK(
        co_await own.send(service, request.call, rpc_answer(request.data, i), rpc::Encoding::json)(cx));
  }
  if (plan == Plan::fail || plan == Plan::stream_and_fail) {
    own.fail(service, request.call, request.data);
  } else if (plan == Plan::stream || plan == Plan::duplex) {
    own.finish(service, request.call);
  } else {
    own.reply(service, request.call, rpc_answer(request.data, 0), rpc::Encoding::json);
  }
  co_return Result<>();
}

rpc::CallOptions RpcLoad::random_options(Random& random, Plan plan) {
  rpc::CallOptions options;
  if (plan == Plan::repeat || random.chance(0.4)) options.idempotency_key = std::to_string(random.next());
  if (random.chance(0.3)) return options;
  options.routing = static_cast<rpc::Routing>(random.below(3));
  options.fail_fast = random.chance(0.2);
  options.attempts_max = static_cast<uint32_t>(random.below(5));
  if (random.chance(0.5)) options.attempt_timeout = kSecond >> random.below(8);
  if (random.chance(0.2)) options.breaker_failures = 3;
  if (plan < Plan::stream && !options.idempotency_key.empty() && random.chance(0.5)) {
    options.hedge_after = kSecond >> random.below(10);
  }
  return options;
}

rt::Task<Result<>> RpcLoad::exchange(rt::Cx& cx, rpc::Rpc& own, size_t number) {
  Call& call = calls_[number];
  const Bytes request = std::to_string(number);
  if (call.plan < Plan::stream) {
    if (call.plan != Plan::repeat && number % 2 == 0) {
      ASPEN_CO_TRY(const rpc::Body reply,
                   co_await own.call(cx, kRpcTarget, request, rpc::Encoding::raw, call.options));
      co_return check_rpc_answer(reply, request, 0);
    }
    const auto ask = [&] {
      return own.call_with_metadata(cx, kRpcTarget, request, rpc::Encoding::raw, call.options);
    };
    ASPEN_CO_TRY(rpc::Response reply, co_await ask());
    if (call.plan == Plan::repeat && call.runs == 1) {
      // A full cache loses its oldest reply, and the call then runs again.
      if (rpc::ReplyCache::capacity() == rpc::kReplyCacheBytesMax) call.answered_by = call.last_run;
      reply = (co_await ask()).value_or(reply);
    }
    ASPEN_CO_CHECK(check_rpc_metadata(reply, request));
    co_return check_rpc_answer({reply.data, reply.encoding}, request, 0);
  }
  auto opening = call.plan >= Plan::upload
                     ? own.open_call(cx, kRpcTarget, call.plan == Plan::duplex, call.options)
                     : own.call_stream(cx, kRpcTarget, request, rpc::Encoding::raw, call.options);
  ASPEN_CO_TRY(const uint64_t stream, co_await std::move(opening));
  if (call.plan >= Plan::upload) send_rpc_parts(own, stream, request);
  rt::Timer closer(cx.executor(), [&] { own.close_stream(stream); });
  if (call.closed_early) closer.arm(cx.after(10 * kMillisecond));
  const size_t expected = call.plan == Plan::upload ? 1 : rpc_part_count(request);
  const Result<> read = co_await read_rpc_parts(cx, own, stream, request, expected);
  own.close_stream(stream);
  co_return read;
}

RpcLoad::Call& RpcLoad::start_call(Machine& machine, Random& random, Plan plan, DurationNs timeout,
                                   rpc::CallOptions options) {
  const size_t number = calls_.size();
  options.headers = {{"number", std::to_string(number)}};
  calls_.push_back({plan, std::move(options)});
  lab::visit(world_, cluster_, machine, Random(random.next()), timeout, "rpc caller",
             [this, number](rt::Cx& cx, Visit at) { return call(cx, at, number); });
  return calls_[number];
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
  const Result<> outcome = co_await exchange(cx, rpc_of(at), number);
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
    valid = call.runs > (call.plan == Plan::hang_once ? 1u : 0u) && call.plan != Plan::fail &&
            call.plan != Plan::hang && call.plan != Plan::stream_and_fail;
  } else if (outcome.error().applied == Applied::NO && call.ran_on) {
    return world_.violate(kCallOracle, fmt::format("call {} ran, but failed as not applied", number));
  } else if (outcome.error().code == code::REMOTE_ERROR) {
    const Error& error = outcome.error();
    const Bytes request = std::to_string(number);
    valid = error.message == fmt::format("{} failed: {}", kRpcTarget, number) && error.metadata &&
            error.metadata->message == request && check_rpc_metadata(*error.metadata, request);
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
    if (problem.empty()) return restarts_.run();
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
