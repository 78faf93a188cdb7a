// Random trees of scopes with jobs, daemons, groups and supervisors, and jobs that are linked and monitored.
// Owners finish their trees, drop them, leave them to a deadline, or crash. Every node hosts daemons and
// runs jobs. A job's payload begins with what it does: "stays" until it is cancelled, is "slow" to return
// then, "fails", "ends" or is "flaky". A family is a workflow whose child is a workflow with a slow child,
// and both have a compensation.
//
// Oracles:
//   "nothing outlives its owner"  after finish(), and after the faults, nothing of a tree is left
//   "inner work ends first"       no work is ended by its scope while that of an inner scope is alive, and no
//                                 daemon while a job of its scope is; handlers and descendants count
//   "a deadline needs no owner"   a job that lasts until its scope's deadline is ended by that
//   "links end"                   a cycle of links with a failing job ends, and names the cause
//   "each exit is told once"      a daemon that monitors a job gets one event
//   "restarts follow the model"   a child's jobs and handlers never overlap, and siblings restart as the
//                                 strategy says
#pragma once

#include "core/lab/workloads/load.h"
#include "core/lab/workloads/visit.h"
#include "core/modules/jobs/engine_worker.h"

namespace aspen::lab {

class OwnershipLoad final : public Load {
 public:
  OwnershipLoad(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}
  void visit(Random& random) override;
  void stop() override { stopped_ = true; }
  void finish() override;

 private:
  enum class Sort : uint8_t { job, daemon, group };
  struct Item {
    Sort sort;
    std::string name;
    std::string scope;  // such as "7/0/1/", which is inside "7/0/"
    TimeNs made = 0;
    TimeNs seen_alive = 0;
    bool has_ended = false;
  };

  void start_hosts();
  rt::Task<Result<>> host(rt::Cx& cx, Visit at);
  rt::Task<Result<>> own_tree(rt::Cx& cx, Visit at);
  rt::Task<Result<>> fill(rt::Cx& cx, Visit& at, uint64_t scope, std::string path,
                          std::vector<uint64_t>& opened);
  rt::Task<Result<>> add_item(rt::Cx& cx, Visit& at, uint64_t scope, std::string path);
  rt::Task<Result<>> link_jobs(rt::Cx& cx, Visit at);

  // In ownership_jobs.cc.
  rt::Task<Result<>> work_on(rt::Cx& cx, Visit at, const char* kind);
  rt::Task<Result<jobs::Value>> run_job(rt::Cx& cx, Visit at, jobs::Assignment job);
  rt::Task<Result<jobs::Value>> run_family(rt::Cx& cx, Visit at, jobs::Assignment job);
  rt::Task<Result<>> start_family(rt::Cx& cx, Visit at, const jobs::Assignment& job);
  // One that was told to stop, and has not returned.
  rt::Task<Result<bool>> has_handler(rt::Cx& cx, Visit at, std::string id);

  // In ownership_checks.cc.
  static rt::Task<Result<bool>> is_alive(rt::Cx& cx, Visit at, Item item);
  // Names what is alive of the item, with its handlers and descendants. Empty if nothing is.
  rt::Task<Result<std::string>> find_remains(rt::Cx& cx, Visit at, Item item);
  rt::Task<Result<>> check_deadlines(rt::Cx& cx, Visit at);
  rt::Task<Result<>> check_order(rt::Cx& cx, Visit at);
  rt::Task<Result<>> check_gone(rt::Cx& cx, Visit at, std::string tree);
  // Fails while something is left to happen.
  rt::Task<Result<>> audit(rt::Cx& cx, Visit at);
  void check_restarts(const std::vector<jobs::Info>& all);

  World& world_;
  Cluster& cluster_;
  std::map<uint64_t, uint64_t> hosts_;  // the incarnation that runs one, by machine
  uint64_t last_number_ = 0;
  std::vector<Item> items_;                         // that were acknowledged
  std::map<std::string, TimeNs> linked_;            // jobs, and when all their links were acknowledged
  std::set<std::string> monitored_;                 // likewise
  std::map<std::string, std::set<uint64_t>> told_;  // the positions of the watcher's events, by job
  std::map<std::string, std::string> children_;     // by parent
  std::map<std::string, uint64_t> handlers_;        // the token of a job's last one, until it returns
  std::map<Bytes, std::string> stages_;             // the last job that began, by payload
  std::set<std::string> timed_leaves_;              // scopes with a deadline, and without inner ones
  size_t monitors_ = 0;
  bool stopped_ = false;
  std::optional<Result<>> audited_;
};

inline constexpr DurationNs kOwnerLease = 2 * kSecond;
inline constexpr DurationNs kOwnedDeadline = 2 * kSecond;
inline constexpr const char* kFamilyKind = "family";
inline constexpr const char* kOwnedKind = "owned";  // of jobs and daemons
inline constexpr const char* kLinkedKind = "linked";
inline constexpr DurationNs kLinkedTime = 40 * kSecond;  // the timeout of those, far beyond the faults
inline constexpr const char* kStageKind = "stage";       // its payload ends with " SUPERVISOR STRATEGY INDEX"
inline constexpr const char* kWatcherName = "watcher";

}  // namespace aspen::lab
