// Jobs in supervisors, links and monitors.
//
// Such a job is represented by a daemon's record that has kJobTag and no host. So supervisors and relations
// treat it as a daemon. The store's leader keeps the record and the job alike
// (core/modules/scope/job_keeper.h).
//
//   Record::kind           the job's kind
//   Record::exit_position  the number of its current job, once that is known
//   Record::forced         its supervisor has asked it to end
//
// A supervisor's child gets a new job at each start. Any other record is named KIND/NUMBER.job, and lasts as
// long as the job has a link or a monitor.
#pragma once

#include "core/modules/daemon/storage.h"

namespace aspen::daemon {

inline constexpr std::string_view kJobSuffix = ".job";
inline constexpr DurationNs kJobShutdownDefault = 5 * kSecond;
inline constexpr size_t kChildPayloadBytesMax = 64U << 10U;
inline constexpr size_t kChildPayloadsBytesMax = 512U << 10U;

// Only members write it. The row with the empty name exists once the store has had a job's record.
inline constexpr module::Area kJobTieArea{48};

// In kJobTieArea, under the record's name.
struct Tie {
  static constexpr uint64_t kKind = 1;
  std::string kind;
  uint64_t life = 0;  // of the record
  uint64_t run = 0;   // its exits before this job
  uint64_t job = 0;   // 0: it is known only by its deduplication id

  static void fields(auto& self, auto& field) {
    field("job_kind", self.kind, kPolicyName);
    field("life", self.life);
    field("run", self.run);
    field("job", self.job);
  }
};

inline bool is_adopted_job(const Record& record) {
  return record.policy.is_job() && record.policy.group.empty();
}

// A job's id, or a daemon's name.
inline std::string party_name(std::string name, const Record& record) {
  if (is_adopted_job(record) && name.ends_with(kJobSuffix)) name.resize(name.size() - kJobSuffix.size());
  return name;
}

// What the fleet needs of jobs. Thread safety: none; the engine thread.
class JobSide {
 public:
  virtual ~JobSide() = default;
  // That this node may submit jobs of that kind.
  virtual Result<> check_kind(const std::string& kind) const = 0;
  // A new record for the job. Errors: NOT_FOUND, PERMISSION_DENIED, UNSUPPORTED.
  virtual rt::Task<Result<Record>> record_for(rt::Cx& cx, std::string id) = 0;
  // Whether the record is of a run before the job's latest retry.
  virtual rt::Task<Result<bool>> is_outdated(rt::Cx& cx, Stored stored) = 0;
  // The step that tells a workflow of another's exit.
  virtual Result<kv::Op> exit_signal(const Stored& watcher, const std::string& name,
                                     const Exit& exit) const = 0;
  // From View::keep_jobs() on.
  virtual void on_record(const std::string& name, const Stored& stored) = 0;
};

}  // namespace aspen::daemon
