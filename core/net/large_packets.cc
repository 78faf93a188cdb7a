#include "core/net/large_packets.h"

#include <algorithm>
#include <array>
#include <utility>

#include "core/base/mutant.h"
#include "core/net/datagram_socket.h"

namespace aspen::net {
namespace {

// A packet has at most this fraction of the bytes that arrived without a loss. That bounds what is sent
// twice.
constexpr uint64_t kFirstGrowthDivisor = 8;
constexpr uint64_t kGrowthDivisor = 128;  // on a path that has lost something
// A loss may mean a full queue that other flows share. Packets that take longer than this to send get more
// than their share of such a queue, so they return much later.
constexpr DurationNs kCongestedPacketTime = 80 * kMicrosecond;
constexpr uint64_t kCongestedGrowthDivisor = 4096;
// Large packets that lasted this long have paid for their loss.
constexpr DurationNs kPaidOffTime = 100 * kMillisecond;

constexpr size_t kProbesPerSize = 2;
// Payloads for the common MTUs of jumbo frames, of clouds' gateways and of older switches.
constexpr std::array<size_t, 4> kJumboSizes{9000 - 48, 8500 - 48, 4000 - 48, 0};

}  // namespace

size_t PacketGrowth::bytes_max(uint64_t bytes_per_second) const {
  if (ASPEN_MUTANT("net-trains-ignore-loss")) return SIZE_MAX;
  if (paused_until_ == 0) return clean_bytes_ / kFirstGrowthDivisor;
  const uint64_t brief = bytes_per_second / (kSecond / kCongestedPacketTime);
  return std::clamp(brief, clean_bytes_ / kCongestedGrowthDivisor, clean_bytes_ / kGrowthDivisor);
}

void PacketGrowth::acknowledged(size_t bytes, TimeNs now) {
  if (now >= paused_until_) clean_bytes_ += bytes;
}

void PacketGrowth::lost(TimeNs now) {
  clean_bytes_ = 0;
  paused_until_ = std::max(paused_until_, now);
  const TimeNs since = std::exchange(large_since_, kNever);
  if (since == kNever) return;
  if (now - since >= kPaidOffTime) pauses_.reset();
  paused_until_ = now + pauses_.next();
}

size_t JumboSearch::next_probe() const {
  return found_ || in_flight_ || trying_ < 2 * kPacketBytesMax ? 0 : trying_;
}

void JumboSearch::probe_ended(size_t bytes, bool acknowledged) {
  if (bytes != trying_ || !std::exchange(in_flight_, false)) return;
  found_ = acknowledged;
  if (!found_ && ++losses_ % kProbesPerSize == 0)
    trying_ = *std::ranges::find_if(kJumboSizes, [bytes](size_t size) { return size < bytes; });
}

}  // namespace aspen::net
