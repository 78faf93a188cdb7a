// Limits and timing of discovery. docs/operating/discovery.md explains them to users.
#pragma once

#include <cstddef>
#include <cstdint>

#include "core/base/time.h"
#include "core/rt/backoff.h"

namespace aspen::discovery {

// A sealed announcement fits one Ethernet frame as mDNS text, and a DHT item (1,000 bytes).
inline constexpr size_t kAnnouncementBytesMax = 640;
inline constexpr size_t kAddressesMax = 8;  // of one node, from one source

// Hints.
inline constexpr size_t kHintsMax = 256;  // nodes; at the limit, announcements of strangers are evicted
inline constexpr DurationNs kHintTime = 60 * kSecond;
inline constexpr size_t kDialsMax = 16;                           // nodes dialed in one round
inline constexpr DurationNs kStrangerDelay = 500 * kMillisecond;  // known members are tried first

// Dials and lookups are repeated with a delay that doubles.
inline constexpr DurationNs kRetryMin = kSecond;
inline constexpr DurationNs kRetryMax = 8 * kSecond;
inline constexpr DurationNs kSearchPeriod = 100 * kMillisecond;
inline constexpr DurationNs kIdlePeriod = kSecond;
inline constexpr DurationNs kReviewPeriod = 5 * kSecond;  // of own addresses and of the peers file

// The peers file.
inline constexpr size_t kPeersFileBytesMax = 64u << 10;
inline constexpr size_t kRememberedClientsMax = 8;

// mDNS (RFC 6762, sections 6, 10 and 17).
inline constexpr size_t kMdnsPacketBytesMax = 9000;
inline constexpr size_t kMdnsEntriesMax = 256;  // questions and records of one packet
inline constexpr uint32_t kMdnsTtlSeconds = 120;
inline constexpr DurationNs kMdnsAnswerGap = kSecond;
// Sections 5.2, 8.1 and 8.2.
inline constexpr DurationNs kMdnsQueryGapMin = kSecond;
inline constexpr DurationNs kMdnsQueryGapMax = 3600 * kSecond;
inline constexpr int kMdnsProbes = 3;
inline constexpr DurationNs kMdnsProbeGap = 250 * kMillisecond;
inline constexpr DurationNs kMdnsTieDelay = kSecond;
inline constexpr uint64_t kMdnsQuickConflictsMax = 15;
inline constexpr DurationNs kMdnsConflictDelay = 5 * kSecond;

// The DHT.
inline constexpr size_t kBootstrapNodesMax = 16;
inline constexpr size_t kDhtLookupsMax = 8;  // members looked up in one round
inline constexpr DurationNs kDhtPublishPeriod = 120 * kSecond;

// Port mapping. The short lifetime removes the mapping of a node that crashed.
inline constexpr uint32_t kMappingSeconds = 120;
inline constexpr DurationNs kMappingRenewal = 30 * kSecond;
inline constexpr DurationNs kFirstMappingWait = 3 * kSecond;

// When to try something again.
class Retry {
 public:
  // True at most once per delay.
  bool take(TimeNs now) {
    if (now < at_) return false;
    at_ = now + backoff_.next();
    return true;
  }

 private:
  TimeNs at_ = 0;
  rt::Backoff backoff_{kRetryMin, kRetryMax};
};

}  // namespace aspen::discovery
