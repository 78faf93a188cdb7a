// A copy of a damaged state that has every record which can still be read.
//
// It is one revision after the state, and has no history and no sessions. Its leases, quotas, indexes and
// objects are made to fit its records. Only what differs from the state takes memory.
//
// Thread safety: none. Only the constructor uses the machine; the rest blocks on the disk.
#pragma once

#include "core/kv/state_machine.h"
#include "core/store/salvage.h"

namespace aspen::kv {

class Salvage {
 public:
  struct Lost {
    std::vector<Bytes> keys = {};                     // of users
    std::vector<store::KeyRange> ranges = {};         // in which further keys of users may be lost
    std::vector<store::KeyRange> system_ranges = {};  // likewise, of the system keyspace
    bool has_others = false;                          // of which nothing is known
    bool has_definitions = false;                     // of quotas or indexes
    std::vector<std::string> objects = {};            // as DamagedRows::reported
  };

  explicit Salvage(const StateMachine& machine) : Salvage(machine, {}, machine.applied() + 1) {}
  // For a state that already lacks `holes`. At the machine's own revision, the copy keeps the sessions.
  Salvage(const StateMachine& machine, store::Holes holes, uint64_t revision);

  // Call it first, and once. Errors: IO; CORRUPT if the time of the leases is lost.
  Result<Lost> mend();
  uint64_t revision() const { return progress_.applied; }
  // Those on which objects may have lost claims. They should end, so that their clients learn of it.
  const std::vector<LeaseId>& doubtful_leases() const { return doubtful_leases_; }
  Result<> put_system_key(BytesView key, BytesView value);
  // It must not outlive this object.
  std::unique_ptr<raft::SnapshotSource> snapshot() const;

 private:
  struct Attached {
    uint64_t keys = 0;
    uint64_t key_bytes = 0;
    bool has_own_key = false;
  };
  using Visit = std::function<Result<>(const layout::RowName& name, store::Iterator& row)>;

  // Writes `batch_` afterwards.
  Result<> for_each_row(Keyspace keyspace, layout::RowKind kind, const Visit& visit);
  Result<> keep_or_lose(Keyspace keyspace, BytesView key, store::Iterator& row);
  Result<> keep(Keyspace keyspace, BytesView key, const RecordView& record);
  Result<> ensure(const Bytes& row_key);
  Result<> mend_leases(Keyspace keyspace);
  Result<> erase_orphans();
  void lose(Keyspace keyspace, BytesView key);
  Result<> add_holes();
  Result<> mend_objects();

  const std::shared_ptr<const store::Store> damaged_;
  store::Holes holes_;
  const std::unique_ptr<store::Store> rows_;
  const Extension* const extension_;
  const uint32_t generation_;
  const layout::Progress progress_;
  const bool keeps_sessions_;
  const std::optional<uint64_t> expected_digest_;
  const Indexes indexes_;
  const std::vector<Index> all_indexes_ = indexes_.all();
  Quotas quotas_;

  store::Batch batch_;
  uint64_t digest_ = 0;
  Quotas::Growths usage_;
  std::map<LeaseId, Attached> attached_;
  Lost lost_;
  std::vector<LeaseId> doubtful_leases_;
};

}  // namespace aspen::kv
