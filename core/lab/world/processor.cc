#include "core/lab/world/processor.h"

#include <utility>

#include "core/base/assert.h"

namespace aspen::lab {
namespace {

Processor* only_processor = nullptr;

}  // namespace

Processor::Processor(Events& events, size_t cores)
    : events_(events), free_cores_(cores), real_verifier_(crypto::exchange_verifier(verify)) {
  ASPEN_ASSERT(only_processor == nullptr);
  only_processor = this;
}

Processor::~Processor() {
  crypto::exchange_verifier(real_verifier_);
  only_processor = nullptr;
}

bool Processor::verify(const NodeId& key, BytesView message, BytesView signature) {
  Processor& self = *only_processor;
  self.charge(kSignatureCost);
  if (signature.size() != crypto::kSignatureBytes) return false;
  const auto [verdict, is_new] =
      self.verdicts_.try_emplace(Bytes(signature).append(key.view()).append(message));
  if (is_new) verdict->second = self.real_verifier_(key, message, signature);
  return verdict->second;
}

void Processor::run(Events::Action work, Events::Action paid) {
  ready_.push_back({std::move(work), std::move(paid)});
  dispatch();
}

void Processor::dispatch() {
  while (free_cores_ > 0 && !ready_.empty()) {
    --free_cores_;
    Job job = std::move(ready_.front());
    ready_.pop_front();
    if (job.work) {
      bill_ = 0;
      std::exchange(job.work, nullptr)();
      job.debt = bill_;
    }
    const DurationNs slice = std::min(job.debt, kTimeSlice);
    job.debt -= slice;
    used_ += slice;
    events_.after(slice, [this, job = std::move(job)]() mutable {
      ++free_cores_;
      if (job.debt > 0) {
        ready_.push_back(std::move(job));
      } else {
        job.paid();
      }
      dispatch();
    });
  }
}

}  // namespace aspen::lab
