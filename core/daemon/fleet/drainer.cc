#include "core/daemon/fleet/drainer.h"

#include "core/daemon/control.h"
#include "core/daemon/fleet/placer.h"

namespace aspen::daemon {

bool Drainer::draining() const {
  return services_.placer->rules().state(services_.id()) == NodeState::draining;
}

bool Drainer::must_leave(const Instance& instance) const {
  return !instance.following() && (draining() || host_.retiring(instance.kind()));
}

void Drainer::on_change() {
  obstacles_.clear();
  retry_delay_ = 0;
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
  if (!instance || !must_leave(*instance) || services_.tasks.cancelled() || !pending_.insert(name).second)
    return;
  queue_.push_back(name);
  if (workers_ == kMovesMax) return;
  ++workers_;
  services_.tasks.spawn("daemon drain", [this](rt::Cx& cx) { return work(cx); });
}

rt::Task<Result<>> Drainer::work(rt::Cx& cx) {
  while (!queue_.empty()) {
    const std::string name = std::move(queue_.front());
    queue_.pop_front();
    const std::shared_ptr<Instance> instance = host_.find(name);
    Result<> moved;
    if (instance && must_leave(*instance)) moved = co_await move(cx, instance);
    if (!moved && host_.retiring(instance->kind())) {
      std::ignore = co_await instance->prepare_shutdown(cx);
      instance->end({kFenced, "its host is closing"});
      moved = {};
    }
    ASPEN_CO_CHECK(cx.checkpoint());
    obstacles_.erase(name);
    pending_.erase(name);
    if (!moved) obstacles_.emplace(name, moved.error());
    if (host_.find(name) && !retry_.armed()) {
      retry_delay_ = std::clamp(2 * retry_delay_, kRecheckPeriod, kRestartDelayMax);
      retry_.arm(cx.after(retry_delay_));
    }
    progress_at_ = cx.now();
    changed_.notify_all();
  }
  --workers_;
  co_return Result<>();
}

rt::Task<Result<>> Drainer::move(rt::Cx& cx, std::shared_ptr<Instance> instance) {
  const std::string& name = instance->name();
  if (!co_await instance->wait_running(cx)) co_return Result<>();
  if (services_.placer->providers({.kind = instance->kind()}).empty())
    co_return fail(Code::NOT_FOUND, "there is no other host");
  ASPEN_CO_TRY(const Stored stored, co_await services_.storage(name).read(cx));
  if (stored.owner != instance->owner()) co_return Result<>();
  ASPEN_CO_TRY(const NodeId target, co_await services_.placer->choose(cx, name, stored.record, {}));
  instance->control(EventKind::drain);
  ASPEN_CO_CHECK(co_await Control(services_, name).migrate(cx, target));
  co_return Result<>();
}

void Drainer::retire(uint64_t registration) {
  if (!host_.begin_retiring(registration)) return;
  const auto busy = [this, registration] {
    const std::shared_ptr<WorkQueue> queue = host_.queue(registration);
    return queue && std::ranges::any_of(host_.instances(), [&](const auto& entry) {
             return entry.second->kind() == queue->kind() && pending_.contains(entry.first);
           });
  };
  sweep();
  if (!busy()) return host_.remove_kind(registration);
  ++retiring_;
  services_.tasks.spawn("daemon hand-over", [this, registration, busy](rt::Cx& cx) -> rt::Task<Result<>> {
    progress_at_ = cx.now();
    for (const TimeNs limit = cx.after(kHandOverTimeMax); busy();) {
      const TimeNs until = std::min(limit, progress_at_ + kHandOverStallTime);
      if (cx.now() >= until) break;
      ASPEN_CO_CHECK(co_await wait_until(cx, changed_, until));
    }
    host_.remove_kind(registration);
    --retiring_;
    changed_.notify_all();
    co_return Result<>();
  });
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
  }
  return report;
}

}  // namespace aspen::daemon
