#include "core/modules/daemon/outputs.h"

#include "core/base/assert.h"

namespace aspen::daemon {
namespace {

constexpr unsigned kOutputBitsPerEpoch = 40;

}  // namespace

void Outputs::restore(Checkpoint& checkpoint) {
  for (const ChainHead& head : checkpoint.chains) {
    chains_[head.to] = head;
    last_ = std::max(last_, head.sequence);
  }
  for (Output& output : checkpoint.outputs) push(std::move(output));
}

std::vector<ChainHead> Outputs::heads() const {
  std::vector<ChainHead> all;
  all.reserve(chains_.size());
  for (const auto& [to, head] : chains_) all.push_back(head);
  return all;
}

void Outputs::save(Checkpoint& checkpoint) const {
  checkpoint.chains = heads();
  for (const auto& [sequence, output] : unsettled_) checkpoint.outputs.push_back(output);
  for (const auto& [name, queue] : queues_)
    checkpoint.outputs.insert(checkpoint.outputs.end(), queue.begin(), queue.end());
}

void Outputs::add(Cause cause, Bytes data, uint64_t epoch, module::Headers trace) {
  last_ = std::max(last_, epoch << kOutputBitsPerEpoch) + 1;
  cause.previous = chains_[cause.to].hash;
  cause.hash = output_hash(cause, data);
  set_head({cause.to, last_, cause.hash});
  push({cause.to, last_, codec::encode(cause), std::move(data), std::move(trace)});
}

// A chain without a name takes the number into checkpoints.
void Outputs::continue_after(uint64_t sequence) {
  if (std::exchange(last_, sequence) < sequence) set_head({{}, sequence});
}

void Outputs::set_head(ChainHead head) {
  ChainHead& stored = chains_[head.to];
  stored = std::move(head);
  if (chains_.size() > kChainsMax)
    chains_.erase(
        std::ranges::min_element(chains_, {}, [](const auto& chain) { return chain.second.sequence; }));
}

void Outputs::push(Output output) {
  if (output.sequence <= skipped_) return;
  ++size_;
  bytes_ += output.cost();
  std::list<Output>& queue = queues_[queue_of(output.to)];
  queue.push_back(std::move(output));
}

void Outputs::pop(const std::string& queue) {
  const auto found = queues_.find(queue);
  ASPEN_ASSERT(found != queues_.end());
  --size_;
  bytes_ -= found->second.front().cost();
  found->second.pop_front();
  if (found->second.empty()) queues_.erase(found);
}

void Outputs::published(uint64_t through) {
  const auto found = queues_.find("");
  if (found == queues_.end()) return;
  std::list<Output>& queue = found->second;
  for (; !queue.empty() && queue.front().sequence <= through; queue.pop_front())
    unsettled_.emplace_hint(unsettled_.end(), queue.front().sequence, std::move(queue.front()));
  if (queue.empty()) queues_.erase(found);
}

bool Outputs::settle(uint64_t sequence) {
  const auto found = unsettled_.extract(sequence);
  if (!found) return false;
  --size_;
  bytes_ -= found.mapped().cost();
  return true;
}

void Outputs::skip_through(uint64_t sequence) {
  skipped_ = std::max(skipped_, sequence);
  size_ = bytes_ = 0;
  for (auto& [name, queue] : std::exchange(queues_, {})) {
    for (Output& output : queue) push(std::move(output));
  }
}

const Output& Outputs::oldest() const {
  const Output* found = unsettled_.empty() ? &queues_.begin()->second.front() : &unsettled_.begin()->second;
  for (const auto& [name, queue] : queues_) {
    if (queue.front().sequence < found->sequence) found = &queue.front();
  }
  return *found;
}

uint64_t Outputs::delivered() const {
  return std::max(size_ == 0 ? last_ : std::min(last_, oldest().sequence - 1), skipped_);
}

}  // namespace aspen::daemon
