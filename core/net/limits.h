// The limits of connections, dialing and name resolution.
#pragma once

#include <cstddef>

#include "core/base/time.h"

namespace aspen::limits {

// Network: what one peer, and all peers that have not shown a membership, can make us hold.
inline constexpr size_t kConnectionsMax = 4096;
inline constexpr size_t kHandshakesMax = 256;  // connections without an accepted hello
inline constexpr DurationNs kHandshakeTimeout = 5 * kSecond;
inline constexpr size_t kHelloBytesMax = 16u << 10;
inline constexpr size_t kSubprotocolsMax = 64;
inline constexpr size_t kStreamsPerPeerMax = 2048;  // a named store in use takes up to seven
inline constexpr size_t kStreamSendBufferBytesMax = 32u << 20;
inline constexpr size_t kStreamUnsentBytes = 256u << 10;  // from here on, a stream is not writable()
inline constexpr size_t kSmallMessageBytes = 4u << 10;    // larger ones do not hold these up
inline constexpr size_t kDatagramsQueuedMax = 1024;
inline constexpr DurationNs kIdleTimeout = 10 * kSecond;
inline constexpr DurationNs kKeepAlive = 3 * kSecond;

// A node's times for silence (liveness.h).
inline constexpr DurationNs kPingPeriod = 500 * kMillisecond;
inline constexpr DurationNs kDialOverdueTime = 250 * kMillisecond;
inline constexpr DurationNs kUnreachableAfter = 2 * kSecond;
inline constexpr DurationNs kSilenceTimeout = 30 * kSecond;
inline constexpr DurationNs kSilenceTimeoutMax = 3600 * kSecond;
// Memory for peers that are not members, divided among their tickets (share_budget.h).
inline constexpr size_t kConnectionsBytesMax = 1u << 30;    // buffers, streams and QUIC's state
inline constexpr size_t kConnectionFreeBytes = 256u << 10;  // of each connection, not counted
inline constexpr size_t kRequestsBytesMax = 512u << 20;     // unanswered requests and watches
inline constexpr size_t kRequestOverheadBytes = 1024;
inline constexpr size_t kWriteOverheadBytes = 256;     // writes have a second kRequestsBytesMax
inline constexpr size_t kSmallFrameBytes = 64u << 10;  // sent even if the ticket is short of buffers

}  // namespace aspen::limits

namespace aspen::net {

// Handshakes, and names, in one dial to one peer. Further ones are ignored.
inline constexpr size_t kDialAddressesMax = 16;
// Concurrent name lookups of one endpoint; each has a thread.
inline constexpr size_t kLookupsMax = 64;
// Names whose last addresses are remembered.
inline constexpr size_t kResolvedNamesMax = 1024;
// The pause before a name is looked up again after a failure.
inline constexpr DurationNs kLookupRetryDelay = 250 * kMillisecond;

}  // namespace aspen::net
