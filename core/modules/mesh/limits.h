// Limits of the mesh; timing.h has the pace of its protocol. docs/concepts/mesh.md explains them to users.
#pragma once

#include <cstddef>

#include "core/base/time.h"

namespace aspen::mesh {

// One record.
inline constexpr size_t kAddressesMax = 8;
inline constexpr size_t kRelaysMax = 4;
inline constexpr size_t kTagsMax = 64;
inline constexpr size_t kCapabilitiesMax = 128;
inline constexpr size_t kCapabilityItemsMax = 64;          // of a list
inline constexpr size_t kCapabilitiesBytesMax = 8u << 10;  // of all names and values
inline constexpr size_t kOffersMax = 32'768;
inline constexpr size_t kOfferDetailBytesMax = 16u << 10;
inline constexpr size_t kOffersBytesMax = 1u << 20;
inline constexpr size_t kRecordBytesMax = kOffersBytesMax + (48u << 10);

// Changes of a node's capabilities: a burst, and then one per period.
inline constexpr size_t kCapabilityBurst = 8;
inline constexpr DurationNs kCapabilityPeriod = 500 * kMillisecond;

// Predicates.
inline constexpr size_t kPredicateBytesMax = 4096;
inline constexpr size_t kPredicateDepthMax = 16;

// The catalog. When it is full, failed and departed nodes are evicted; after that new records are refused.
inline constexpr size_t kPeersMax = 8192;
inline constexpr size_t kCatalogBytesMax = 64u << 20;
// The same two, after the setting mesh_nodes.
size_t peers_max();
size_t catalog_bytes_max();
inline constexpr size_t kListedPeersMax = 65'536;  // in a message; also the highest setting
inline constexpr DurationNs kKeepFailed = 600 * kSecond;
inline constexpr DurationNs kKeepLeft = 60 * kSecond;
inline constexpr size_t kWatchesMax = 256;

// Connection watches.
inline constexpr DurationNs kReconnectTime =
    kSecond;  // without a member, before the connection counts as lost
inline constexpr DurationNs kRedialPeriod = 500 * kMillisecond;
inline constexpr size_t kConnectionEventsMax = 64;  // unread; then the oldest two are dropped

// Gossip.
inline constexpr DurationNs kTickPeriod = 100 * kMillisecond;
inline constexpr DurationNs kGossipDelay = 10 * kMillisecond;  // changes within it share a message
inline constexpr size_t kEagerRecordBytesMax = 2u << 10;       // a larger record is sent only on request
inline constexpr size_t kEagerRecordsMax = 16;        // of more changes at once, all are sent only on request
inline constexpr size_t kUpdateBytes = 2u << 20;      // of records in a message, plus one record
inline constexpr size_t kQueuedBytesMax = 8u << 20;   // for one peer; further messages are dropped
inline constexpr DurationNs kRepairPeriod = kSecond;  // of anti-entropy, and of pings to failed nodes
inline constexpr size_t kPeersPerRepairPeriod = 100;  // a larger catalog is repaired less often
inline constexpr DurationNs kUnusedTime = 15 * kSecond;  // after which a stream is closed

// How long sync() and push() wait for a node that counts as alive.
inline constexpr DurationNs kExchangeTime = 5 * kSecond;
// How long sync() waits for a connection to a member when another member has answered.
inline constexpr DurationNs kDialGrace = 250 * kMillisecond;
inline constexpr size_t kRelayedPushesMax = 8192;  // under way for others; further ones are asked for again
inline constexpr size_t kFallbackPeers = 8;        // asked when no member answers
inline constexpr DurationNs kDepartureTime = 250 * kMillisecond;

}  // namespace aspen::mesh
