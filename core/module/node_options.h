// What a node is opened with. Each module takes its own options from here.
#pragma once

#include <functional>

#include "core/base/defaults.h"
#include "core/kv/compaction_policy.h"
#include "core/module/network_options.h"
#include "core/module/process.h"

namespace aspen::node {

enum class Mode : uint8_t { embedded = 0, found = 1, join = 2, client = 3 };

struct NodeOptions {
  Mode mode = Mode::embedded;
  std::string dir;
  std::string listen;
  std::string advertise;
  std::string ticket;
  DurationNs open_timeout = 30 * kSecond;
  DurationNs heartbeat = 0;  // 0: raft::Options' default
  DurationNs election = 0;
  size_t log_entries_max = 0;  // after which the log is compacted; 0: limits::kLogEntriesMax
  // Of the journal's files, each made whole and zeroed, the first when the node is; 0:
  // limits::kJournalSegmentBytes. Smaller ones make the first start faster, and are changed more often.
  size_t journal_segment_bytes = 0;
  size_t cache_bytes = 0;  // of memory, for what is read from the store's files; 0: store::RocksOptions'
  // For simulations, which want small blobs of many chunks. The same on all nodes; 0: blob::kChunkBytes.
  size_t blob_chunk_bytes = 0;
  // Makes this member promise not to vote for another while it hears the leader, so that the leader has a
  // lease when enough do, and reads may use it (Freshness::Kind::lease); safe as long as no member's
  // monotonic clock gains or loses more than this; 0: raft::Options' default.
  bool lease_reads = false;
  uint32_t clock_drift_ppm_max = 0;
  // A voter that is dead or lags for so long becomes a learner, until it has caught up (raft::Steward); 0:
  // never.
  DurationNs dead_voter_after = 0;
  bool member_reads = false;  // linearizable reads are served here, also when another member leads
  // The backup that a new node founds a cluster from (core/backup/backup_location.h); empty: none.
  std::string restore_from;
  // Earlier revisions that stay readable, and watchable, whatever is more.
  kv::CompactionPolicy::Options history = {.keep_revisions = 10'000, .keep_time = 60 * kSecond};
  std::vector<std::string> tags = {};  // in its mesh record
  std::string key_file = {};           // of a client: keeps its identity across restarts; empty: a new one
  std::vector<std::string> capabilities = {};  // as in mesh::Options
  std::string hardware = {};                   // detected capabilities, which those override
  module::NetworkOptions network = {};
  // What all queues, collections, jobs and coordination objects may store while this member leads. 0: half
  // of its disk.
  uint64_t object_capacity_bytes = 0;
  module::Process process = {};  // empty in simulations
  bool data_only = false;  // joins as a member that holds logs, blobs and named stores, not the default store
  // Forming by a shared secret, which is the content of the user's file: `expect` members meet at `peers`.
  Bytes secret = {};
  uint32_t expect = 0;
  std::vector<std::string> peers = {};
  uint64_t move_bytes_per_second = 0;  // of the snapshots that this member sends; 0: the default
  bool keep_tickets =
      false;  // the restored cluster has the backup's network id, to which `ticket` or `secret` belongs
  bool upgrade_hold = false;
  bool during_restore =
      false;  // of an administrator's client: it also connects to a cluster that is not whole
  Defaults defaults = {};
  // Reads the file that `ticket` came from again; null if it came from none.
  std::function<Result<std::string>()> reread_ticket = {};

  // Whether the members take the backup's stores, logs and blobs while they run (core/modules/restore).
  bool spreads_backup() const { return !restore_from.empty() && (expect > 0 || mode == Mode::join); }
};

}  // namespace aspen::node
