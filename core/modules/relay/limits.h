// Limits and timing of relays and hole punching. docs/operating/networking.md explains them to users.
#pragma once

#include <cstddef>

#include "core/base/time.h"

namespace aspen::relay {

// Forwarding.
inline constexpr size_t kHopsMax = 2;  // relays in one path
inline constexpr uint64_t kBytesPerSecondDefault = 16u << 20;
inline constexpr uint64_t kBytesPerSecondMin = 16u << 10;
inline constexpr uint64_t kBytesPerSecondMax = 1'000'000'000;
inline constexpr size_t kSmallDatagramBytes = 300;     // these go first; between clients, none counts as less
inline constexpr size_t kQueuedPacketsMax = 256;       // for one next hop; further ones are dropped
inline constexpr size_t kHalvesMax = 128;              // of split packets; the oldest is dropped
inline constexpr uint64_t kDialsPerSecond = 50;        // that a relay makes for others
inline constexpr size_t kPairsMax = 1024;              // that are listed
inline constexpr DurationNs kPairTime = 60 * kSecond;  // after its last packet

// Choosing relays.
inline constexpr size_t kHomeRelays = 2;  // that a node stays connected to
inline constexpr size_t kRoutesMax = 8;   // tried in one dial, or probed at once
inline constexpr DurationNs kDirectHeadStart = 200 * kMillisecond;
inline constexpr DurationNs kBlockedHeadStart = 20 * kMillisecond;  // instead, while UDP seems blocked
inline constexpr DurationNs kOneHopHeadStart = 300 * kMillisecond;
inline constexpr DurationNs kRetryPeriod = 100 * kMillisecond;      // of probes, offers and knocks
inline constexpr DurationNs kIdleRetryPeriod = 400 * kMillisecond;  // of probes, while nobody waits
inline constexpr DurationNs kAllowanceMax = 2500 * kMillisecond;    // by which a late node delays a search
// Of a silence without a known cause, until other paths are probed, and until tunnels are opened.
inline constexpr DurationNs kProbeDelay = 200 * kMillisecond;
inline constexpr DurationNs kTunnelDelay = 600 * kMillisecond;
inline constexpr DurationNs kInsistTime =
    150 * kMillisecond;  // of probes, until an answering connection moves
inline constexpr DurationNs kUpkeepPeriod = kSecond;
inline constexpr DurationNs kNeededTime = 15 * kSecond;  // see net::Connection::needed_until

// Observed addresses.
inline constexpr size_t kObserversMax = 8;
inline constexpr DurationNs kObservationTime = 5 * kSecond;  // after which the observer is asked again
inline constexpr DurationNs kSurveyTime = kSecond;           // that nat() waits for answers

// Hole punching.
inline constexpr size_t kCandidatesMax = 8;  // addresses in an offer; as many more are learned from knocks
inline constexpr DurationNs kPunchTime = 1500 * kMillisecond;
inline constexpr DurationNs kPunchPauseMin = kSecond;  // doubles with each attempt
inline constexpr DurationNs kPunchPauseMax = 30 * kSecond;
inline constexpr DurationNs kStablePathTime = 10 * kSecond;  // a path that lasted so long resets the pause

// Tunnels to gateways.
inline constexpr size_t kGatewaysMax = 32;  // live ones that a node knows; as many failed ones
inline constexpr size_t kTicketUrlsMax = 5;
inline constexpr size_t kTunnelsPerUrlMax = 8;
inline constexpr DurationNs kTunnelPatience = 700 * kMillisecond;  // then another one is opened beside it
inline constexpr DurationNs kUrlsPeriod = 2 * kSecond;       // in which a client in a tunnel asks for them
inline constexpr DurationNs kTunnelPauseMax = 30 * kSecond;  // between attempts, for a relayed peer
inline constexpr DurationNs kUrgentTunnelPauseMax = 500 * kMillisecond;  // for a peer without any path

inline constexpr DurationNs kPingTime = 5 * kSecond;

}  // namespace aspen::relay
