// Links and monitors between daemons and jobs (job_records.h), and exits that other nodes cause.
//
// A daemon's record lists the daemons that it watches and the last exit of each that it has handled. Its
// host compares that with their records, so no exit is lost when either side's host fails.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/host.h"
#include "core/modules/daemon/placement/edit.h"

namespace aspen::daemon {

// One side of a link or a monitor.
struct Party {
  std::string name;
  uint64_t life = 0;  // that it must have; 0: any
};

// Makes `watcher` watch `target`; a link also works in the other direction. With `remove`, undoes that.
rt::Task<Result<>> relate(rt::Cx& cx, Services& services, Party watcher, Party target, Relation::Kind kind,
                          bool remove);
// Ends the daemon with the reason `killed` and keeps its state. Does nothing if it has exited.
rt::Task<Result<>> kill_daemon(rt::Cx& cx, Services& services, std::string name, std::string message,
                               uint64_t life);
// Makes this node's ticket the author of the daemon and its subscriptions, where the present one was revoked.
rt::Task<Result<>> replace_revoked_authors(rt::Cx& cx, Services& services, std::string name, uint64_t life);
// Does that, and starts the daemon if it has exited.
rt::Task<Result<>> resume_daemon(rt::Cx& cx, Services& services, std::string name, uint64_t life);
// Prepares the record of an exited daemon for a restart. Exits since its own no longer cascade to it.
rt::Task<Result<>> revive(rt::Cx& cx, Services& services, Record& record);

// Delivers exits to the daemons of a host, or without one to jobs.
class ExitRelay {
 public:
  ExitRelay(Services& services, Host* host) : services_(services), host_(host) {}

  void on_record(const std::string& name, const Stored& stored);

 private:
  void schedule(const std::string& name);
  rt::Task<Result<>> notify(rt::Cx& cx, const std::string& name, const Stored& stored,
                            const Relation& relation, const std::string& source, const Exit& exit,
                            Edit& edit);
  // Handles one exit; false if there was none.
  rt::Task<Result<bool>> deliver(rt::Cx& cx, std::string name);

  Services& services_;
  Host* host_;
  std::map<std::string, std::vector<Relation>> relations_;  // of this host's daemons
  std::set<std::pair<std::string, std::string>> watchers_;  // target and watcher
  std::map<std::string, bool> running_;                     // whether the task has to look again
};

}  // namespace aspen::daemon
