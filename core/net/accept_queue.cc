#include "core/net/accept_queue.h"

#include <algorithm>
#include <utility>

#include "core/base/mutant.h"

namespace aspen::net {

bool AcceptQueue::contains(BytesView dial) const {
  return std::ranges::any_of(waiting_, [dial](const Waiting& one) { return one.dial == dial; });
}

void AcceptQueue::add(Bytes dial, std::function<void()> accept, bool relayed) {
  if (ASPEN_MUTANT("net-handshakes-go-first") || ASPEN_MUTANT("mesh-undamped")) return accept();
  if (waiting_.empty()) {
    packets_at_look_ = packets_;
    timer_.arm(executor_.now());
  }
  waiting_.insert(relayed ? waiting_.begin() : waiting_.end(),
                  {std::move(dial), executor_.now(), std::move(accept)});
}

void AcceptQueue::next() {
  const TimeNs oldest = executor_.now() - kWaitMax - (4 * executor_.lateness());
  std::erase_if(waiting_, [oldest](const Waiting& one) { return one.since < oldest; });
  if (waiting_.empty()) return;
  const bool busy = packets_ - std::exchange(packets_at_look_, packets_) >= kBusyPackets;
  if (busy && packets_ - packets_at_accept_ < kPacketsPerHandshake) return timer_.arm(executor_.now());
  packets_at_accept_ = packets_;
  const Waiting newest = std::move(waiting_.back());
  waiting_.pop_back();
  if (!waiting_.empty()) timer_.arm(executor_.now());
  newest.accept();
}

}  // namespace aspen::net
