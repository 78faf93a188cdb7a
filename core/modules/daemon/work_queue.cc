#include "core/modules/daemon/work_queue.h"

#include "core/base/mutant.h"
#include "core/modules/channel/limits.h"
#include "core/modules/channel/pattern.h"

namespace aspen::daemon {
namespace {

// Depends on the effect alone, not on the host's permissions, so that a replay agrees.
Result<> check_effect(const Effect& effect) {
  size_t bytes_max = kEventBytesMax;
  if (effect.kind == EffectKind::publish) {
    ASPEN_CHECK(channel::check_channel(effect.name));
    bytes_max = std::min<size_t>(bytes_max, channel::kMessageBytesMax);
  } else if (effect.kind == EffectKind::send) {
    ASPEN_CHECK(module::check_name("daemon name", effect.name));
  } else if (effect.kind != EffectKind::exit) {
    ASPEN_CHECK(module::check_name("timer name", effect.name));
    bytes_max = kTimerBytesMax;
  }
  if (effect.data.size() > bytes_max)
    return fail(Code::LIMIT_EXCEEDED, "the data for {:?} is {} bytes; at most {}", effect.name,
                effect.data.size(), bytes_max);
  if (std::max(effect.delay, effect.period) > kTimerDelayMax)
    return fail(Code::INVALID_ARGUMENT, "timer {:?} must be due within 10 years", effect.name);
  if (effect.period != 0 && effect.period < kTimerPeriodMin)
    return fail(Code::INVALID_ARGUMENT, "the period of timer {:?} must be at least {} ms", effect.name,
                kTimerPeriodMin / kMillisecond);
  return {};
}

}  // namespace

DurationNs WorkQueue::delay(TimeNs now) const {
  if (behind_since_ > now - kCallQueueTime || ASPEN_MUTANT("daemon-host-admits-late-calls")) return 0;
  return pace_.time_for(ready_.size() + taken_.size());
}

TimeNs WorkQueue::taken_at(uint64_t instance) const {
  const auto first = open_.lower_bound({instance, 0});
  if (silent_since_ != kNever || first == open_.end() || first->first.first != instance) return kNever;
  return std::max(first->second.taken_at, unblocked_at_);
}

void WorkQueue::submit(Work work, Done done, Transfer transfer) {
  work.id = ++last_id_;
  work.handler = numbers_.of(work.id);
  if (done)
    open_.emplace(std::pair(work.instance, work.id), Open{work.kind, std::move(done), std::move(transfer)});
  ready_.push_back(std::move(work));
  changed_.notify_all();
}

void WorkQueue::destroy(uint64_t instance, const std::string& name) {
  size_t untaken = 0;
  const auto end = open_.lower_bound({instance + 1, 0});
  for (auto it = open_.lower_bound({instance, 0}); it != end; it = open_.erase(it)) {
    untaken += 1 - taken_.erase(it->first.second);
  }
  if (untaken > 0) std::erase_if(ready_, [instance](const Work& work) { return work.instance == instance; });
  if (created_.erase(instance) == 0) return;
  submit({.kind = WorkKind::destroy, .instance = instance, .name = name, .data = {}, .channel = {}}, nullptr);
}

void WorkQueue::close() {
  closed_ = true;
  changed_.notify_all();
}

rt::Task<Result<std::vector<Work>>> WorkQueue::next(rt::Cx& cx) {
  pace_.note_request(cx.now());
  if (std::exchange(silent_since_, kNever) < cx.now() - kRecheckPeriod) unblocked_at_ = cx.now();
  if (ready_.empty()) behind_since_ = kNever;
  while (!closed_ && ready_.empty()) ASPEN_CO_CHECK(co_await changed_.wait(cx));
  behind_since_ = std::min(behind_since_, cx.now());
  std::vector<Work> batch;
  size_t bytes = 0;
  while (!closed_ && !ready_.empty() && batch.size() < kWorkBatchItems && bytes < kBatchBytes) {
    const Work& work = batch.emplace_back(std::move(ready_.front()));
    ready_.pop_front();
    bytes += work.data.size();
    if (work.kind == WorkKind::create) created_.emplace(work.instance, work.name);
    if (work.kind != WorkKind::destroy) taken_[work.id] = {work.instance, cx.now()};
    if (work.kind == WorkKind::process && options_.event_timeout != 0)
      open_.at({work.instance, work.id}).taken_at = cx.now();
    // An event loop may answer nothing until it has run the whole batch.
    if (!pace_.give(cx.now(), cx.now() + (8 * kCallQueueTime))) break;
  }
  co_return batch;
}

void WorkQueue::answer(uint64_t work, Result<Bytes> result) {
  const auto taken = taken_.extract(work);
  if (!taken) return;
  const uint64_t instance = taken.mapped().instance;
  open_.at({instance, work}).result = std::move(result);
  for (;;) {
    const auto first = open_.lower_bound({instance, 0});
    if (first == open_.end() || first->first.first != instance) return;
    std::optional<Result<Bytes>> answer = std::move(first->second.result);
    if (!answer) return;
    Open open = std::move(open_.extract(first).mapped());
    if (*answer && !open.effects_valid) answer = std::unexpected(open.effects_valid.error());
    open.done(std::move(*answer), std::move(open.effects));
  }
}

WorkQueue::Open* WorkQueue::unanswered(uint64_t work, WorkKind kind) {
  const auto taken = taken_.find(work);
  if (taken == taken_.end()) return nullptr;
  Open& open = open_.at({taken->second.instance, work});
  return open.kind == kind ? &open : nullptr;
}

void WorkQueue::list_handlers(module::Activities& into) const {
  for (const auto& [work, taken] : taken_) {
    if (const auto name = created_.find(taken.instance); name != created_.end())
      into.push_back(
          {.name = "daemon", .object = name->second, .since = taken.at, .origin = {numbers_.of(work)}});
  }
}

void WorkQueue::emit(uint64_t work, Effect effect) {
  Open* open = unanswered(work, WorkKind::process);
  if (open == nullptr || !open->effects_valid) return;
  effect.delay = std::max<DurationNs>(effect.delay, 0);  // a time that has passed is due now
  open->effects_valid = check_effect(effect);
  open->effect_bytes += effect.data.size();
  if (open->effects.size() >= kEffectsMax || open->effect_bytes > kEffectsBytesMax) {
    open->effects_valid =
        fail(Code::LIMIT_EXCEEDED, "one event can have at most {} outputs and timers, of {} bytes in all",
             kEffectsMax, kEffectsBytesMax);
  }
  // An invalid one fails the event, so it only shows that the event had effects.
  open->effects.push_back(open->effects_valid ? std::move(effect) : Effect{});
}

rt::Task<Result<Bytes>> WorkQueue::transfer(rt::Cx& cx, uint64_t work, WorkKind kind, Bytes part) {
  const Open* open = unanswered(work, kind);
  if (open == nullptr) co_return fail(Code::NOT_FOUND, "the snapshot or restore has ended");
  const Transfer function = open->transfer;  // the item may end meanwhile
  co_return co_await function(cx, std::move(part));
}

}  // namespace aspen::daemon
