#include "core/daemon/work_queue.h"

#include "core/daemon/limits.h"

namespace aspen::daemon {

void WorkQueue::submit(Work work, Done done) {
  work.id = ++last_id_;
  if (done) open_.emplace(std::pair(work.instance, work.id), Open{std::move(done)});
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
  while (!closed_ && ready_.empty()) ASPEN_CO_CHECK(co_await changed_.wait(cx));
  std::vector<Work> batch;
  size_t bytes = 0;
  while (!closed_ && !ready_.empty() && batch.size() < kWorkBatchItems && bytes < kBatchBytes) {
    const Work& work = batch.emplace_back(std::move(ready_.front()));
    ready_.pop_front();
    bytes += work.data.size();
    if (work.kind == WorkKind::create) created_.insert(work.instance);
    if (work.kind != WorkKind::destroy) taken_[work.id] = work.instance;
  }
  co_return batch;
}

void WorkQueue::answer(uint64_t work, Result<Bytes> result) {
  const auto taken = taken_.extract(work);
  if (!taken) return;
  const uint64_t instance = taken.mapped();
  open_.at({instance, work}).result = std::move(result);
  for (;;) {
    const auto first = open_.lower_bound({instance, 0});
    if (first == open_.end() || first->first.first != instance) return;
    std::optional<Result<Bytes>> answer = std::move(first->second.result);
    if (!answer) return;
    open_.extract(first).mapped().done(std::move(*answer));
  }
}

}  // namespace aspen::daemon
