// How long finished jobs are kept: for their retention, or less if the store's objects are short of space.
//
// A kind keeps at most twice what is still free of three quarters of the capacity. So one kind gets half of
// the capacity, several share it, and a quarter is left for work that has not finished.
//
// A failed job is kept for longer: its retention begins later. It also yields its space last.
#pragma once

#include "core/modules/jobs/board/details.h"
#include "core/modules/jobs/board/flow_table.h"

namespace aspen::coord::board {

// The key in Table::expiry of an ended job whose retention begins at `time`.
Bytes expiry_from(WallNs time, const JobRow& job);
// What it adds to State::kept_bytes.
uint64_t kept_size(const JobRow& job);
Bytes kept_row(const JobRow& job);
bool keeps_too_much(const State& state, const Object::Space& space);

// The deduplication ids of jobs that were deleted early.
struct BareIds {
  uint64_t count = 0;
  uint64_t bytes = 0;      // estimated
  uint64_t bytes_max = 0;  // while space is short; more would leave none for results
};

BareIds bare_ids(const State& state, size_t id_bytes = 36);

class Retention {
 public:
  Retention(Tables& tables, Details& details, FlowTable& flows)
      : tables_(tables), details_(details), flows_(flows) {}

  Result<> check_id_space(const std::string& id, const std::optional<Object::Space>& space) const;
  // The job that has the deduplication id, or 0.
  Result<uint64_t> find_duplicate(const std::string& dedup_id);
  Result<> start_keeping(JobRow& job);
  // The key in Table::expiry of an ended job; none while its dependents are being notified.
  Result<std::optional<Bytes>> find_expiry(const JobRow& job);
  // Until `reader` has ended, a lack of space does not delete the job.
  Result<> keep_for(const JobRow& job, const JobRef& reader);
  // Takes an ended job out of the retained ones.
  Result<> stop_keeping(const JobRow& job, const Bytes& expiry);
  // A job with many steps takes several calls. With `early`, its deduplication id stays until `expiry`.
  Result<> purge(const Bytes& expiry, bool early = false);
  Result<bool> is_overfull();
  // When the first job's retention ends, or kNever.
  WallNs first_expiry() const;
  Result<> purge_due();
  Result<Outcome> run(const Purge& request);

 private:
  Result<Bytes> age_key(const JobRow& job);
  // Forgets one of the job's readers, and returns false if it had none. With `early`, one that has not ended
  // stays, and the job's deletion is put off.
  Result<bool> settle_reader(const JobRow& job, bool early);
  // Moves the job's place among those that a lack of space deletes.
  Result<> move_age(const JobRow& job, WallNs time);
  Result<> purge_remains(const Bytes& expiry);
  // False if what expires next is a whole job, or finished later.
  Result<bool> purge_first_remains(WallNs finished_by);
  Result<> purge_oldest();

  Tables& tables_;
  Details& details_;
  FlowTable& flows_;
  Object& object_ = tables_.object;
  State& state_ = tables_.state;
  size_t purged_bytes_ = 0;  // which this entry copies into the history
};

}  // namespace aspen::coord::board
