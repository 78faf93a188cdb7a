// Ids that are unique among the unfinished jobs of a kind, and the signal that a Submit sends.
#include "core/base/mutant.h"
#include "core/module/access.h"
#include "core/modules/jobs/board/board.h"

namespace aspen::coord::board {
namespace {

Result<> check_address(const Submit& submit) {
  const Address& address = *submit.address;
  if (submit.payloads.size() != 1)
    return fail(Code::INVALID_ARGUMENT, "an active id or a signal is for one job; submit them one by one");
  if (!address.active_id.empty() && !submit.dedup_id.empty())
    return fail(Code::INVALID_ARGUMENT, "a job has an active id or a deduplication id; give only one");
  if (address.value.data.size() > kInlineResultBytesMax)
    return std::unexpected(signal_too_large(address.value.data.size()));
  if (!address.active_id.empty()) ASPEN_CHECK(module::check_name("active id", address.active_id));
  return address.signal.empty() ? Result<>() : module::check_name("signal name", address.signal);
}

}  // namespace

bool Board::ends_runs() const {
  return object_.cluster_version() >= kv::kClusterVersionRunEndings;
}

Result<bool> Board::is_closed(const JobRow& job) {
  if (!job.workflow || job.extra_bytes == 0 || !ends_runs()) return false;
  ASPEN_TRY(const std::optional<Bytes> closed, object_.get(key(Table::flow, closed_key(job.id))));
  return closed.has_value();
}

// A new job refuses no signal that check_address lets pass, unless a failed dependency has ended it.
Result<Outcome> Board::address(const Submit& submit) {
  if (const Result<> valid = check_address(submit); !valid) return Outcome{valid.error()};
  const Address& address = *submit.address;
  std::optional<Bytes> holder;
  if (!address.active_id.empty()) {
    ASPEN_TRY(holder, object_.get(key(Table::active, address.active_id)));
  }
  Outcome found;
  if (holder) {
    found.first_id = from_sortable(*holder);
  } else {
    ASPEN_TRY(found, add_jobs(submit, 0));
    if (found.refusal) return found;
  }
  ASPEN_TRY(const std::optional<JobRow> row, find(found.first_id));
  JobRow job = row.value_or(JobRow());  // a deduplication id can outlast its job
  if (holder) {
    ASPEN_TRY(const bool closed, is_closed(job));
    found.changed =
        (closed || job.cancelling || job.compensating) && !ASPEN_MUTANT("job-signals-ending-holder");
    if (found.changed) return found;
  } else if (job.ended() && submit.dedup_id.empty()) {
    return found;
  } else if (!address.active_id.empty()) {
    job.extra_bytes += kExtraRowBytes + (2 * address.active_id.size());
    ASPEN_CHECK(object_.put(key(Table::active_id, sortable(job.id)), address.active_id));
    ASPEN_CHECK(claim_active_id(job));
    ASPEN_CHECK(store(job));
  }
  if (address.signal.empty()) return found;
  ASPEN_TRY(Outcome sent,
            run(Signal{found.first_id, address.signal, address.value.data, address.value.json}));
  return sent.refusal ? sent : found;
}

Result<uint64_t> Board::claim_active_id(const JobRow& job) {
  if (job.extra_bytes == 0 || !ends_runs()) return 0;
  ASPEN_TRY(const std::optional<Bytes> id, object_.get(key(Table::active_id, sortable(job.id))));
  if (!id) return 0;
  ASPEN_TRY(const std::optional<Bytes> holder, object_.get(key(Table::active, *id)));
  if (holder) return from_sortable(*holder);
  ASPEN_CHECK(object_.put(key(Table::active, *id), sortable(job.id)));
  return 0;
}

Result<> Board::release_active_id(const JobRow& job) {
  if (job.extra_bytes == 0 || !ends_runs()) return {};
  ASPEN_TRY(const std::optional<Bytes> id, object_.get(key(Table::active_id, sortable(job.id))));
  return id ? object_.erase(key(Table::active, *id)) : Result<>();
}

}  // namespace aspen::coord::board
