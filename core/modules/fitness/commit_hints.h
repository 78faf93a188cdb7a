// Remembers how far each store's replica had applied its log. The log does not say what is committed, so a
// member that restarts without a leader could otherwise serve only the state of its last flush.
//
// The file is advice: without it, such a member refuses stale reads. Writing it also measures the disk.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/group/group.h"
#include "core/module/disk.h"
#include "core/modules/fitness/protocol.h"

namespace aspen::fitness {

class CommitHints {
 public:
  // Blocks on the disk. All outlive it.
  CommitHints(rt::Executor& executor, module::Disk& disk, raft::LogWriter& journal);

  // Gives each of these its hint from before the restart, once.
  void recall(std::span<node::Group* const> stores);
  bool has_unused() const { return !unused_.empty(); }
  // Begins to write the file if it is out of date. With `as_probe` it does so anyway, and the journal is told
  // how long that takes.
  void save(std::span<node::Group* const> stores, const std::function<bool(raft::GroupId)>& has_log,
            bool as_probe);
  bool saving() const { return began_ != kNever; }

 private:
  rt::Executor& executor_;
  raft::LogWriter& journal_;
  std::map<raft::GroupId, Hint> hints_;
  std::set<raft::GroupId> unused_;
  bool dirty_ = false;
  TimeNs began_ = kNever;
  std::unique_ptr<journal::Directory> directory_;  // null if it cannot be opened
  std::shared_ptr<bool> alive_ = std::make_shared<bool>();
  std::unique_ptr<rt::Lane> lane_;  // last: it finishes before the rest goes
};

}  // namespace aspen::fitness
