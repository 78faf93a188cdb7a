#include "core/modules/daemon/placement/drainer.h"

#include "core/base/loss.h"
#include "core/modules/daemon/control.h"
#include "core/modules/daemon/placement/placer.h"

namespace aspen::daemon {

bool Drainer::draining() const {
  return services_.placer->rules().state(services_.id()) == NodeState::draining;
}

bool Drainer::must_leave(const Instance& instance) const {
  return !instance.following() && (draining() || host_.retiring(instance.kind()));
}

bool Drainer::has_crashed(const std::string& kind) const {
  return std::ranges::any_of(host_.crashed(), [&](const auto& one) { return one.second == kind; });
}

// Of all kinds, because a supervisor restarts a child only while the earlier ones run.
rt::Task<Result<>> Drainer::await_restarts(rt::Cx& cx) {
  for (const TimeNs end = cx.after(kHandOverRestartTime); !host_.crashed().empty() && cx.now() < end;)
    ASPEN_CO_CHECK(co_await cx.sleep(kFollowPeriod));
  co_return Result<>();
}

void Drainer::on_change() {
  obstacles_.clear();
  backoff_.reset();
  if (draining()) sweep();
}

void Drainer::on_record(const std::string& name) {
  if (!obstacles_.contains(name)) enqueue(name);
}

void Drainer::sweep() {
  std::erase_if(obstacles_, [this](const auto& entry) { return !host_.find(entry.first); });
  for (const auto& [name, instance] : host_.instances()) enqueue(name);
}

void Drainer::enqueue(const std::string& name) {
  const std::shared_ptr<Instance> instance = host_.find(name);
  if (!instance || !must_leave(*instance) || preparing_.contains(instance->kind()) ||
      services_.tasks.cancelled() || !pending_.insert(name).second)
    return;
  queue_.push_back(name);
  start_moves();
}

void Drainer::start_moves() {
  for (; !queue_.empty(); queue_.pop_front()) {
    const std::shared_ptr<Instance> next = host_.find(queue_.front());
    if (moves_ >= (next && next->state_bytes() > kSmallStateBytes ? kMovesMax : small_moves_max_)) return;
    ++moves_;
    services_.tasks.spawn("daemon drain",
                          [this, name = queue_.front()](rt::Cx& cx) { return work(cx, name); });
  }
}

rt::Task<Result<>> Drainer::work(rt::Cx& cx, std::string name) {
  const std::shared_ptr<Instance> instance = host_.find(name);
  const TimeNs began = cx.now();
  bool counted = true;
  const auto make_room = [&] {
    if (!std::exchange(counted, false)) return;
    --moves_;
    if (!services_.tasks.cancelled()) start_moves();
  };
  Result<> moved;
  const auto leave = [&](rt::Cx& task) -> rt::Task<Result<>> {
    moved = co_await move(task, instance);
    if (!moved && host_.retiring(instance->kind()) && !instance->closing())
      moved = co_await shut_down(task, instance);
    co_return Result<>();
  };
  const auto watch = [&](rt::Cx& task) -> rt::Task<Result<>> {
    for (;;) {
      // A constructor or restore may hang too.
      const TimeNs since = instance->stage() == Instance::Stage::running ? instance->busy_since() : began;
      if (since <= task.now() - kMoveYieldTime) make_room();
      ASPEN_CO_CHECK(co_await task.sleep(counted ? kMoveYieldTime / 2 : kControlTimeMax));
    }
  };
  if (instance && must_leave(*instance)) std::ignore = co_await first_of(cx, leave, watch);
  // Moves that run together share the store's writes, but also wait for each other's callbacks.
  const bool was_quick = cx.now() - began < kQuickMoveTime;
  small_moves_max_ =
      std::clamp(was_quick ? small_moves_max_ + 1 : small_moves_max_ - 1, kMovesMax, kSmallMovesMax);
  make_room();
  ASPEN_CO_CHECK(cx.checkpoint());
  obstacles_.erase(name);
  pending_.erase(name);
  if (!moved) obstacles_.emplace(name, moved.error());
  if (host_.find(name) != instance) enqueue(name);
  if (host_.find(name) && !retry_.armed()) retry_.arm(cx.after(backoff_.next()));
  progress_at_ = cx.now();
  changed_.notify_all();
  co_return Result<>();
}

rt::Task<Result<>> Drainer::shut_down(rt::Cx& cx, std::shared_ptr<Instance> instance) {
  const Result<> prepared = co_await instance->prepare_shutdown(cx, true);
  const bool was_stopped = !prepared && is_disowned(prepared.error());
  instance->end({kFenced, was_stopped ? kDisowned : "its host is closing"});
  progress_at_ = cx.now();
  changed_.notify_all();
  co_return Result<>();
}

rt::Task<Result<>> Drainer::move(rt::Cx& cx, std::shared_ptr<Instance> instance) {
  const std::string& name = instance->name();
  if (instance->is_courier()) co_return co_await shut_down(cx, instance);
  if (host_.retiring(instance->kind()) && instance->stage() == Instance::Stage::acquired &&
      instance->migration() == 0) {
    const auto restarted = [&](rt::Cx& task) { return instance->wait_running(task); };
    if (!co_await within(cx, kRestartDelayMin, restarted))
      co_return fail(Code::UNAVAILABLE, "it is restarting");
  }
  if (!co_await instance->wait_running(cx) || instance->closing()) co_return Result<>();
  if (services_.placer->providers({.kind = instance->kind()}).empty())
    co_return fail(Code::NOT_FOUND, "there is no other host");
  // The snapshot of a hung daemon would occupy one of the host's requests.
  while (instance->busy_since() <= cx.now() - kMoveYieldTime && host_.find(name) == instance)
    ASPEN_CO_CHECK(co_await cx.sleep(kMoveYieldTime / 2));
  ASPEN_CO_TRY(const Stored stored, co_await services_.storage(name).read(cx));
  if (stored.owner != instance->owner()) co_return Result<>();
  ASPEN_CO_TRY(const NodeId target, co_await services_.placer->choose(cx, name, stored.record, {}));
  if (!instance->parked()) instance->control(EventKind::drain);
  ASPEN_CO_CHECK(co_await Control(services_, name).migrate(cx, target, true));
  co_return Result<>();
}

void Drainer::retire(uint64_t registration) {
  if (!host_.begin_retiring(registration)) return;
  const std::string kind = host_.queue(registration)->kind();
  if (!has_crashed(kind) && std::ranges::none_of(host_.instances(), [&](const auto& entry) {
        return entry.second->kind() == kind && !entry.second->following();
      }))
    return host_.remove_kind(registration);
  ++retiring_;
  preparing_.insert(kind);
  services_.tasks.spawn("daemon hand-over", [this, registration, kind](rt::Cx& cx) -> rt::Task<Result<>> {
    const Result<> finished = co_await finish_retiring(cx, kind);
    preparing_.erase(kind);
    for (const auto& [name, its_kind] : host_.crashed()) {
      if (its_kind == kind)
        report_loss("{} has not restarted since its crash, so its next host replays its events", label(name));
    }
    host_.remove_kind(registration);
    --retiring_;
    changed_.notify_all();
    co_return finished;
  });
}

rt::Task<Result<>> Drainer::finish_retiring(rt::Cx& cx, std::string kind) {
  // Gossip may not have brought the host that is to replace this one.
  std::ignore = co_await within(cx, kConsultTime, [this](rt::Cx& task) { return services_.mesh.sync(task); });
  // Without another host, they shut down at once.
  if (!services_.placer->providers({.kind = kind}).empty() &&
      !ASPEN_MUTANT("daemon-moves-before-it-is-saved"))
    std::ignore = co_await park(cx, kind, false);
  const auto move_all = [&](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await await_restarts(task));
    preparing_.erase(kind);
    sweep();
    co_return co_await wait_for_kind(task, kind);
  };
  const auto serve_parked = [&](rt::Cx& task) -> rt::Task<Result<>> {
    for (;;) {
      ASPEN_CO_CHECK(co_await task.sleep(kParkTime));
      ASPEN_CO_CHECK(co_await park(task, kind, true));
    }
  };
  ASPEN_CO_CHECK(co_await first_of(cx, move_all, serve_parked));
  // Their moves have stalled, or never began.
  bool any = false;
  for (const auto& [name, instance] : host_.instances()) {
    if (instance->kind() != kind || instance->following() || instance->closing()) continue;
    any = true;
    services_.tasks.spawn("daemon shutdown",
                          [this, instance](rt::Cx& task) { return shut_down(task, instance); });
  }
  if (!any) co_return Result<>();
  ASPEN_CO_CHECK(co_await cx.sleep(kRetryDelayMin));  // for those tasks to begin
  co_return co_await wait_for_kind(cx, kind);
}

// A daemon that hangs delays the others by kParkTime at most. A large one is saved by its migration.
rt::Task<Result<>> Drainer::park(rt::Cx& cx, std::string kind, bool again) {
  struct Round {
    size_t daemons = 0;
    uint64_t bytes = 0;
    rt::Notify changed;
  };
  auto round = std::make_shared<Round>();
  const auto await_one = [&]() -> rt::Task<Result<>> {
    const size_t before = round->daemons;
    ASPEN_CO_CHECK(co_await wait_until(cx, round->changed, cx.after(kParkTime)));
    if (round->daemons == before) round = std::make_shared<Round>();
    co_return Result<>();
  };
  for (const auto& [name, instance] : std::map(host_.instances())) {
    const uint64_t bytes = instance->state_bytes();
    if (instance->kind() != kind || bytes > kPausedStateBytesMax ||
        instance->busy_since() <= cx.now() - kMoveYieldTime ||
        (again && !(instance->parked() && instance->has_waiting_work())))
      continue;
    while (round->daemons >= kParksMax || round->bytes >= kRestoringBytesMax)
      ASPEN_CO_CHECK(co_await await_one());
    ++round->daemons;
    round->bytes += bytes;
    services_.tasks.spawn("daemon park", [=, this](rt::Cx& task) -> rt::Task<Result<>> {
      std::ignore = co_await instance->park(task);
      if (!again) progress_at_ = task.now();
      --round->daemons;
      round->bytes -= bytes;
      round->changed.notify_all();
      co_return Result<>();
    });
  }
  while (round->daemons > 0) ASPEN_CO_CHECK(co_await await_one());
  co_return Result<>();
}

rt::Task<Result<>> Drainer::wait_for_kind(rt::Cx& cx, const std::string& kind) {
  progress_at_ = cx.now();
  uint64_t newest = 0;
  for (const TimeNs limit = cx.after(kHandOverTimeMax);;) {
    TimeNs until = has_crashed(kind) ? progress_at_ + kHandOverStallTime : 0;
    for (const auto& [name, instance] : host_.instances()) {
      if (instance->kind() != kind || instance->following()) continue;
      // Each restart brings a bad event nearer to its quarantine.
      if (instance->owner().instance > newest && !ASPEN_MUTANT("daemon-close-ignores-restarts")) {
        newest = instance->owner().instance;
        progress_at_ = cx.now();
      }
      // One that is idle may be waiting for its turn, and one that exits for the store.
      const bool may_wait = instance->busy_since() == kNever || instance->parked() || instance->leaving() ||
                            instance->stage() != Instance::Stage::running;
      until = std::max({until, instance->patience(), may_wait ? progress_at_ + kHandOverStallTime : 0});
      if (until > cx.now()) break;
    }
    until = std::min(until, limit);
    if (cx.now() >= until) co_return Result<>();
    ASPEN_CO_CHECK(co_await wait_until(cx, changed_, std::min(until, cx.after(kFollowPeriod))));
  }
}

rt::Task<Result<>> Drainer::wait_retired(rt::Cx& cx, std::string kind) {
  while (host_.retiring(kind)) {
    if (const Result<> woken = co_await changed_.wait(cx); !woken) {
      co_return fail(woken.error().code,
                     "{}: the closed registration of this kind is still moving its daemons; try again",
                     woken.error().message);
    }
  }
  co_return Result<>();
}

rt::Task<Result<>> Drainer::hand_over(rt::Cx& cx) {
  for (const uint64_t registration : host_.registrations()) retire(registration);
  ASPEN_CO_CHECK(co_await services_.hand_over_actors(cx));
  while (retiring_ > 0) ASPEN_CO_CHECK(co_await changed_.wait(cx));
  co_return Result<>();
}

Report Drainer::report(const std::string& name) const {
  if (!name.empty()) return {host_.find(name) ? host_.find(name)->processed() : 0};
  Report report;
  for (const auto& [hosted, instance] : host_.instances()) {
    if (instance->following()) continue;
    ++report.number;
    if (obstacles_.contains(hosted) && ++report.blocked == 1) report.obstacle = obstacles_.at(hosted);
    if (!report.obstacle && !instance->why_stuck().empty())
      report.obstacle = Error(Code::UNAVAILABLE, instance->why_stuck());
  }
  return report;
}

}  // namespace aspen::daemon
