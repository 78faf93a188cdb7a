#include "core/lab/operations/ageing/churn.h"

#include "core/modules/blob/blobs.h"
#include "core/modules/bus/buses.h"
#include "core/modules/channel/channels.h"
#include "core/modules/collections/collections.h"
#include "core/modules/collections/registry.h"
#include "core/modules/coord/locks.h"
#include "core/modules/coord/numbers.h"
#include "core/modules/daemon/actors/actors.h"
#include "core/modules/daemon/daemons.h"
#include "core/modules/eventlog/event_logs.h"
#include "core/modules/jobs/engine_worker.h"
#include "core/modules/projection/folds.h"
#include "core/modules/queue/queues.h"
#include "core/modules/reports/reports.h"
#include "core/modules/rpc/rpc.h"
#include "core/modules/scope/scopes.h"

namespace aspen::lab::operations {
namespace churn {
namespace {

constexpr DurationNs kDay = 86'400 * kSecond;
// Leases do not count skipped time. This is that of a few weeks, and so of several leaders.
constexpr DurationNs kTokenTtl = 60 * kSecond;
constexpr size_t kPayloadBytes = 4U << 10;
constexpr size_t kLargeBytes = 70U << 10;

rt::Task<Result<>> put_expiring(rt::Cx& cx, node::Router& router, Bytes key, DurationNs ttl) {
  ASPEN_CO_CHECK(
      co_await router.write(cx, {.transaction = {.then = {{.key = key}}}, .ttl = ttl, .expires = true}));
  co_return Result<>();
}

rt::Task<Result<>> use_keys(rt::Cx& cx, Round round) {
  ASPEN_CO_CHECK(co_await put_expiring(cx, *round.store.router, "~session", kDay));
  co_return co_await put_expiring(cx, *round.store.router, "~token/" + round.name, kTokenTtl);
}

rt::Task<Result<>> use_coordination(rt::Cx& cx, Round round) {
  auto& locks = round.get<coord::Locks>();
  ASPEN_CO_TRY(const uint64_t held, co_await locks.lock(cx, {round.name}, 0, false, false));
  ASPEN_CO_CHECK(co_await locks.release(cx, held));
  locks.close_held(held);
  ASPEN_CO_TRY(const uint64_t office, co_await locks.campaign(cx, "election/" + round.name, "v", 0, false));
  locks.close_held(office);
  auto& numbers = round.get<coord::Numbers>();
  ASPEN_CO_CHECK(co_await numbers.add(cx, "visits", 1));
  ASPEN_CO_CHECK(co_await numbers.next(cx, "ids", 10));
  co_return co_await numbers.take(cx, "limiter/" + round.name, kSecond, 1, 1);
}

rt::Task<Result<>> use_collections(rt::Cx& cx, Round round) {
  using collections::Action;
  auto& all = round.get<collections::Collections>();
  ASPEN_CO_CHECK(
      co_await all.write(cx, collections::Kind::map, round.name, Action::put, {"k"}, {"v"}, 0, {}));
  ASPEN_CO_CHECK(
      co_await all.write(cx, collections::Kind::map, round.name, Action::remove, {"k"}, {}, 0, {}));
  co_return co_await round.get<collections::Registry>().add(cx, "service/" + round.name, "host:1", {}, false,
                                                            0, {}, 0);
}

// A queue for one reply, which nobody deletes.
rt::Task<Result<>> use_queues(rt::Cx& cx, Round round) {
  auto& queues = round.get<coord::Queues>();
  ASPEN_CO_CHECK(co_await queues.put(round.name, {"reply"}, {.dedup_id = round.name})(cx));
  ASPEN_CO_TRY(const auto taken, co_await queues.take(cx, round.name, {}));
  ASPEN_CO_CHECK(
      co_await queues.nack(round.name, {taken.at(0).receipt}, coord::queue::Action::ack, {}, 0)(cx));
  co_return Result<>();
}

// More than the capacity holds for their retention.
rt::Task<Result<>> use_jobs(rt::Cx& cx, Round round) {
  auto& board = round.get<jobs::Jobs>();
  const bool large = round.number % 12 == 0;
  const Bytes payload = blob_content(round.name, large ? 16 : kPayloadBytes);
  const jobs::SubmitOptions options{.retention = (large ? 60 : 15) * kDay, .dedup_id = round.name};
  ASPEN_CO_TRY(const auto job, co_await board.submit("work", {payload}, false, options)(cx));
  ASPEN_CO_CHECK(co_await board.result(cx, job.at(0).id));
  co_return Result<>();
}

rt::Task<Result<>> serve_jobs(rt::Cx& cx, Round round) {
  const auto work = [](rt::Cx&, jobs::Assignment job) -> rt::Task<Result<jobs::Value>> {
    const Bytes& payload = job.request.payload;
    co_return jobs::Value{payload.size() == 16 ? blob_content(payload, kLargeBytes) : "done"};
  };
  auto& board = round.get<jobs::Jobs>();
  ASPEN_CO_CHECK(co_await board.set_schedule(cx, "work", "daily", "", false, {.every = kDay}));
  co_return co_await jobs::run_worker(cx, board, "work", {}, work);
}

// The job is of a kind of its own.
rt::Task<Result<>> use_scopes(rt::Cx& cx, Round round) {
  auto& scopes = round.get<scope::Scopes>();
  ASPEN_CO_TRY(const uint64_t scope, co_await scopes.open(cx, {}));
  ASPEN_CO_CHECK(co_await scopes.submit(cx, scope, round.name, "", false, {}));
  co_return co_await scopes.finish(cx, scope);
}

rt::Task<Result<>> use_workflows(rt::Cx& cx, Round round) {
  auto& board = round.get<jobs::Jobs>();
  ASPEN_CO_TRY(const auto flow, co_await board.submit("flow", {""}, false, {})(cx));
  ASPEN_CO_CHECK(co_await board.signal(flow.at(0).id, "go", "", false)(cx));
  ASPEN_CO_CHECK(co_await board.result(cx, flow.at(0).id));
  co_return Result<>();
}

rt::Task<Result<jobs::Value>> run_flow(rt::Cx& cx, jobs::Assignment job) {
  const uint64_t worker = job.worker, token = job.request.token;
  ASPEN_CO_TRY(const jobs::StepState go, co_await job.jobs.wait(worker, token, "go", 0)(cx));
  if (go.stop) co_return jobs::Value();
  ASPEN_CO_TRY(const jobs::StepState child,
               co_await job.jobs.start_child(worker, token, "work", "", false, {})(cx));
  if (!child.stop) ASPEN_CO_CHECK(co_await job.jobs.join_child(worker, token, child.data)(cx));
  co_return jobs::Value();
}

rt::Task<Result<>> serve_workflows(rt::Cx& cx, Round round) {
  return jobs::run_worker(cx, round.get<jobs::Jobs>(), "flow", {.workflow = true}, run_flow);
}

rt::Task<Result<>> use_blobs(rt::Cx& cx, Round round) {
  auto& blobs = round.get<blob::Blobs>();
  ASPEN_CO_TRY(const blob::Info put,
               co_await blobs.put(cx, blob_content(round.name, kLargeBytes), {.pin = "latest"}));
  ASPEN_CO_CHECK(co_await blobs.unpin(cx, put.digest, "latest"));
  co_return Result<>();
}

rt::Task<Result<>> answer_fold(rt::Cx& cx, projection::Folds& folds, uint64_t fold) {
  for (;;) {
    ASPEN_CO_TRY(const std::vector<projection::Work> batch, co_await folds.next_work(cx, fold));
    if (batch.empty()) co_return Result<>();
    folds.answer(fold, batch.back().id, batch.back().kind == projection::WorkKind::snapshot ? "state" : "");
  }
}

rt::Task<Result<>> use_logs(rt::Cx& cx, Round round) {
  auto& logs = round.get<eventlog::EventLogs>();
  ASPEN_CO_CHECK(co_await logs.configure(cx, "events", {.age_max = 15 * kDay}));
  ASPEN_CO_TRY(const auto appended, co_await logs.append("events", {Bytes(kPayloadBytes, 'e')}, {})(cx));
  ASPEN_CO_CHECK(co_await logs.save_cursor(cx, "events", "reader", appended.end));
  ASPEN_CO_CHECK(co_await logs.append(round.name, {"record"}, {})(cx));
  auto& folds = round.get<projection::Folds>();
  ASPEN_CO_TRY(const uint64_t fold, co_await folds.open(cx, round.name, {.checkpoint = "sum"}));
  rt::Region program(cx);
  program.spawn("fold program", [&](rt::Cx& task) { return answer_fold(task, folds, fold); });
  const Result<projection::FoldInfo> saved = co_await folds.checkpoint(cx, fold);
  folds.close(fold);
  co_await program.close();
  ASPEN_CO_CHECK(saved);
  co_return co_await logs.erase(cx, round.name);
}

rt::Task<Result<>> use_bus(rt::Cx& cx, Round round) {
  auto& buses = round.get<bus::Buses>();
  ASPEN_CO_TRY(const uint64_t bus, co_await buses.open(cx, "news", {.shards = 1, .events_max = 4}));
  ASPEN_CO_CHECK(co_await buses.emit(bus, {"{}"}, {})(cx));
  co_return co_await buses.flush(bus)(cx);
}

rt::Task<Result<>> use_channels(rt::Cx& cx, Round round) {
  auto& channels = round.get<channel::Channels>();
  ASPEN_CO_TRY(const uint64_t subscription, co_await channels.subscribe(cx, round.name));
  ASPEN_CO_CHECK(co_await channels.publish(round.name, {"message"})(cx));
  ASPEN_CO_CHECK(co_await channels.next(cx, subscription, 1));
  channels.close(subscription);
  co_return Result<>();
}

rt::Task<Result<>> use_services(rt::Cx& cx, Round round) {
  auto& calls = round.get<rpc::Rpc>();
  ASPEN_CO_TRY(const uint64_t service, co_await calls.serve(cx, round.name, {"echo"}, {}));
  rt::Region program(cx);
  program.spawn("echo", [&](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_TRY(const auto requests, co_await calls.next_requests(task, service));
    for (const rpc::Request& one : requests) calls.reply(service, one.call, one.data, one.encoding);
    co_return Result<>();
  });
  const Result<rpc::Body> reply = co_await calls.call(cx, round.name + ".echo", "", rpc::Encoding::raw, {});
  calls.close_service(service);
  co_await program.close();
  ASPEN_CO_CHECK(reply);
  co_return co_await round.get<reports::Reports>().report(cx, "~service",
                                                          {.server = "server", .serves = true});
}

rt::Task<Result<>> use_daemons(rt::Cx& cx, Round round) {
  auto& daemons = round.get<daemon::Daemons>();
  if (round.number == 0) ASPEN_CO_CHECK(co_await daemons.spawn_with(cx, "echo", "lasting", {.wait = true}));
  ASPEN_CO_CHECK(co_await daemons.spawn_with(cx, "echo", round.name, {.wait = true}));
  // Its log is cut at a checkpoint, which these make due every eight weeks.
  std::vector<decltype(daemons.call("", ""))> calls;
  while (calls.size() < daemon::kCheckpointEvents / 8) calls.push_back(daemons.call("lasting", "event"));
  for (auto& call : calls) ASPEN_CO_CHECK(co_await call(cx));
  ASPEN_CO_CHECK(co_await daemons.call(round.name, "event")(cx));
  co_return co_await daemons.stop_daemon(cx, round.name, 0);
}

rt::Task<Result<>> serve_daemons(rt::Cx& cx, Round round) {
  auto& daemons = round.get<daemon::Daemons>();
  ASPEN_CO_TRY(const uint64_t kind, co_await daemons.register_kind(cx, "echo"));
  for (;;) {
    ASPEN_CO_TRY(const std::vector<daemon::Work> batch, co_await daemons.next_work(cx, kind));
    if (batch.empty()) co_return Result<>();
    for (const daemon::Work& work : batch) {
      if (work.kind != daemon::WorkKind::destroy) daemons.answer(kind, work.id, "");
    }
  }
}

rt::Task<Result<>> use_actors(rt::Cx& cx, Round round) {
  auto& actors = round.get<daemon::Actors>();
  const std::string id = std::to_string(round.number);
  ASPEN_CO_CHECK(co_await actors.call(cx, "cart", "lasting", "set", id, {.idempotency_key = round.name}));
  ASPEN_CO_CHECK(co_await actors.call(cx, "cart", id, "set", id, {}));
  co_return co_await actors.remove(cx, "cart", id, 0);
}

rt::Task<Result<>> serve_actors(rt::Cx& cx, Round round) {
  auto& actors = round.get<daemon::Actors>();
  ASPEN_CO_TRY(const uint64_t kind, co_await actors.register_kind(cx, "cart", {}));
  for (;;) {
    ASPEN_CO_TRY(const std::vector<daemon::ActorWork> batch, co_await actors.next_work(cx, kind));
    if (batch.empty()) co_return Result<>();
    for (const daemon::ActorWork& work : batch) actors.answer(kind, work.id, "", work.params);
  }
}

constexpr Churn kAll[] = {
    {"keys", 2, use_keys},
    {"coordination", 1, use_coordination},
    {"collections", 1, use_collections},
    {"queues", 6, use_queues},
    {"jobs", 12, use_jobs, serve_jobs},
    {"scopes", 2, use_scopes},
    {"workflows", 1, use_workflows, serve_workflows},
    {"blobs", 2, use_blobs},
    {"logs", 1, use_logs},
    {"bus", 1, use_bus},
    {"channels", 1, use_channels},
    {"services", 1, use_services},
    {"daemons", 1, use_daemons, serve_daemons},
    {"actors", 1, use_actors, serve_actors},
};

}  // namespace
}  // namespace churn

std::span<const Churn> churns() {
  return churn::kAll;
}

}  // namespace aspen::lab::operations
