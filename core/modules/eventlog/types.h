// The values that programs exchange with event logs. capi/api/eventlog.toml documents each option.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "core/base/bytes.h"
#include "core/base/node_id.h"
#include "core/base/time.h"

namespace aspen::eventlog {

// When an append is acknowledged. Stored on disk: values never change.
enum class Durability : uint8_t {
  unspecified = 0,  // `synced` for a new log; whatever an existing log has
  synced = 1,       // after a majority of the replicas has synced it
  interval = 2,     // after a majority has it in memory; synced within `sync_interval`
  memory = 3,       // after a majority has it in memory; never written
};

// Stored with the log. 0 means the default for a new log, and leaves an existing log's value unchanged.
struct LogOptions {
  uint32_t replicas = 0;  // default kReplicasDefault; a smaller cluster uses all its members
  Durability durability = Durability::unspecified;  // cannot be changed
  DurationNs sync_interval = 0;
  DurationNs age_max = 0;     // retention; kUnlimitedAge removes the limit
  uint64_t records_max = 0;   // retention; kUnlimited removes the limit
  uint64_t bytes_max = 0;     // retention; kUnlimited removes the limit
  uint64_t first_offset = 0;  // of a log that has had no record; it is no setting
};

struct AppendOptions {
  bool conditional = false;  // append only if the first record would get `expected_offset`
  uint64_t expected_offset = 0;
  // With a producer, the records are numbered from `sequence` (at least 1). Those at or below the highest
  // number that the log has stored for the producer are duplicates, and are skipped. Gaps are allowed.
  std::string producer = {};
  uint64_t sequence = 0;
  uint64_t log_id = 0;              // if not 0, append only to that log
  std::string changed_resend = {};  // "skip" or "refuse": for a duplicate that differs from its original
  bool renumbered = false;          // the producer gives a record another number when it sends it again
};

inline constexpr uint64_t kUnknownOffset = UINT64_MAX;

struct Appended {
  // Of the first record. If that is a duplicate, the original's offset while the producer's records since
  // then have consecutive numbers and offsets; otherwise kUnknownOffset.
  uint64_t offset = 0;
  uint64_t records = 0;     // stored by this call
  uint64_t duplicates = 0;  // skipped
  uint64_t end = 0;         // one past the last record of this call; a reader that reaches it has seen them
};

struct Record {
  uint64_t offset = 0;  // from 0, without gaps
  WallNs time = 0;      // the leader's clock at the append; never decreases
  Bytes data;
  uint64_t log_id = 0;  // set by a reader

  bool operator==(const Record&) const = default;
};

enum class From : uint8_t {
  offset = 0,  // `offset`; COMPACTED if retention has removed it
  first = 1,   // the oldest record that is kept
  end = 2,     // the next record to be appended
  time = 3,    // the first record at or after `time`
  cursor = 4,  // the offset saved as `cursor`, or the oldest record if there is none
};

struct ReadOptions {
  From from = From::offset;
  uint64_t offset = 0;
  WallNs time = 0;
  std::string cursor = {};
  bool follow = false;     // wait for new records at the end
  uint32_t count_max = 0;  // per batch; 0: kBatchRecordsMax
  uint64_t log_id = 0;     // if not 0, read only that log
};

struct Info {
  std::string name;
  uint64_t id = 0;     // differs when a log is deleted and created again
  uint64_t first = 0;  // the oldest offset that is kept
  uint64_t end = 0;    // the offset of the next record
  uint64_t bytes = 0;  // on each replica
  uint32_t replicas = 0;
  Durability durability = Durability::synced;
  DurationNs sync_interval = 0;
  DurationNs age_max = 0;  // 0, and likewise the next two: no limit
  uint64_t records_max = 0;
  uint64_t bytes_max = 0;
  std::optional<NodeId> leader = {};  // none: the log was unreachable, and first, end and bytes are 0
  std::vector<NodeId> nodes = {};     // that hold a replica
};

struct Cursor {
  std::string name;
  uint64_t offset = 0;  // of the next record to read
};

struct Producer {
  std::string name;
  uint64_t sequence = 0;  // the highest that is stored; 0 for an unknown producer
};

}  // namespace aspen::eventlog
