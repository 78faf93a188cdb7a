// The nouns of the key-value store.
//
// Every key has the history of its current life beside its value. A revision is the log index of the
// command that made the change, so revisions of one store are totally ordered and never reused.
#pragma once

#include "core/base/bytes.h"
#include "core/base/error.h"
#include "core/base/wire.h"
#include "core/kv/cluster_versions.h"
#include "core/kv/limits.h"

namespace aspen::kv {

// The log index of the command that opened the session; 0: none.
using SessionId = uint64_t;
// The log index of the command that granted the lease; 0: none.
using LeaseId = uint64_t;

inline constexpr DurationNs kLeaseTimeMax = INT64_MAX / 2;
// When a lease ends, as far as the next leader knows (lease_clock.h).
struct LeaseEnd {
  static constexpr DurationNs kRenewed = 1;
  LeaseId id = 0;
  DurationNs ends = 0;  // in lease time. With 0 or kRenewed, the next leader gives it all its time.

  bool operator==(const LeaseEnd&) const = default;
};
struct LeaseCheckpoint {
  DurationNs time = 0;  // lease time
  std::vector<LeaseEnd> leases = {};

  bool operator==(const LeaseCheckpoint&) const = default;
};

// Users' keys, or the engine's own (core/module/system_store.h). Each keyspace has its own records, history
// and leases; they share revisions, sessions and compaction.
enum class Keyspace : uint8_t { user = 0, system = 1 };
inline constexpr Keyspace kKeyspaces[] = {Keyspace::user, Keyspace::system};

template <typename T>
struct PerKeyspace {
  T user;
  T system;

  T& operator[](Keyspace keyspace) { return keyspace == Keyspace::user ? user : system; }
  const T& operator[](Keyspace keyspace) const { return keyspace == Keyspace::user ? user : system; }
};

// Set in the encoded kind of a row, command or request of the system keyspace.
inline constexpr uint64_t kSystemKindBit = 64;
template <typename Kind>
constexpr uint64_t encoded_kind(Kind kind, Keyspace keyspace) {
  return static_cast<uint64_t>(kind) | (keyspace == Keyspace::system ? kSystemKindBit : 0);
}
constexpr Keyspace keyspace_of_kind(uint64_t encoded) {
  return (encoded & kSystemKindBit) != 0 ? Keyspace::system : Keyspace::user;
}

// The part of a key that the prefix of a ticket or lease applies to: a system key starts with an area byte.
constexpr BytesView scoped_part(BytesView key, Keyspace keyspace) {
  return keyspace == Keyspace::system && !key.empty() ? key.substr(1) : key;
}

// Begins the prefix of a system lease that is for steps (extension.h). No key can be attached to one, and
// only a command with the mark revokes it, so daemons and coordination cannot end each other's leases.
inline constexpr BytesView kStepLeaseMark{"\0", 1};
constexpr bool is_step_lease(BytesView prefix, Keyspace keyspace) {
  return keyspace == Keyspace::system && prefix.starts_with(kStepLeaseMark);
}

constexpr uint32_t version_needed(Keyspace keyspace) {
  return keyspace == Keyspace::system ? kClusterVersionSystemKeyspace : kClusterVersionFirst;
}

// Errors: INVALID_ARGUMENT when it is empty; LIMIT_EXCEEDED.
Result<> validate_key(BytesView key);
// Of the start or end of a range: one byte longer than a key, because the first key after another is that
// one and a zero byte.
inline constexpr size_t kBoundBytesMax = limits::kKeyBytesMax + 1;
Result<> validate_bound(BytesView bound);

struct Record {
  Bytes value;
  uint64_t create_revision = 0;  // when the key came to be; erasing it ends that life
  uint64_t mod_revision = 0;     // when it was last put
  uint64_t version = 0;          // puts since it was created, the first one counted
  LeaseId lease = 0;             // that it was last put with; it goes when the lease goes

  bool operator==(const Record&) const = default;
};

struct KeyRecord {
  Bytes key;
  Record record;

  bool operator==(const KeyRecord&) const = default;
};

// A record whose value is borrowed.
struct RecordView {
  BytesView value;
  uint64_t create_revision = 0;
  uint64_t mod_revision = 0;
  uint64_t version = 0;
  LeaseId lease = 0;

  Record copy() const { return {Bytes(value), create_revision, mod_revision, version, lease}; }
};

void encode(wire::Writer& writer, const RecordView& record);
// All but the bytes of the value, which come last.
void encode_head(wire::Writer& writer, const RecordView& record);
void encode(wire::Writer& writer, const Record& record);
RecordView decode_record_view(wire::Reader& reader);
Record decode_record(wire::Reader& reader);
Bytes encode(const Record& record);
Result<Record> decode_record(BytesView bytes);

}  // namespace aspen::kv
