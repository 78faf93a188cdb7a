// Keeps the records that stand for jobs (core/modules/fleet/job_records.h) and those jobs alike.
//
//   the record is alive, and has no tie   submit its job and write the tie, in one transaction
//   the job has ended                     record the exit and erase the tie, in one transaction
//   the record has ended or restarted     cancel the tied job, wait for its end, and erase the tie
//
// A job has ended once its handlers and descendants have too, or its shutdown time has passed since.
//
// The tie outlasts the record, so no job is left behind. Every write compares what it was decided from, so
// any number of members may do this. One begins when it leads a store that has had such a record.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/wiring.h"
#include "core/modules/daemon/services.h"
#include "core/modules/fleet/fleet.h"
#include "core/modules/fleet/job_records.h"
#include "core/modules/jobs/jobs.h"

namespace aspen::scope {

class JobKeeper final : public daemon::JobSide {
 public:
  JobKeeper(module::Host& node, jobs::Jobs& jobs, daemon::Services& services, daemon::Fleet& fleet);
  ~JobKeeper() override;

  void start();
  void stop() { tasks_.cancel(); }

  Result<> check_kind(const std::string& kind) const override;
  rt::Task<Result<daemon::Record>> record_for(rt::Cx& cx, std::string id) override;
  rt::Task<Result<bool>> is_outdated(rt::Cx& cx, daemon::Stored stored) override;
  Result<kv::Op> exit_signal(const daemon::Stored& watcher, const std::string& name,
                             const daemon::Exit& exit) const override;
  void on_record(const std::string& name, const daemon::Stored& stored) override;

 private:
  class Kept;

  rt::Task<Result<>> await_lead(rt::Cx& cx);
  void wake(const std::string& name);

  module::Host& node_;
  jobs::Jobs& jobs_;
  daemon::Services& services_;
  daemon::Fleet& fleet_;
  module::Mirror marker_;
  rt::Notify marked_;
  bool has_version_ = false;
  std::map<std::string, std::unique_ptr<Kept>> kept_;
  std::map<std::string, std::vector<std::string>> targets_;  // the jobs that each record watches
  std::multiset<std::string> watched_;
  std::map<std::string, uint64_t> viewed_;  // the revisions of jobs' records
  module::TaskSet tasks_;
};

}  // namespace aspen::scope
