// Fixes a backup's moment by a session on every member.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/backup.h"
#include "core/modules/copies/asker.h"

namespace aspen::copies {

struct Hosting;

// The member whose capture of each group is valid: a leader, or, of a group that cannot run, the newest of a
// majority. With `lenient`, of other groups the newest that there is; those are added to it.
std::map<uint64_t, NodeId> choose_captures(const std::map<NodeId, Captured>& captures,
                                           std::set<uint64_t>* lenient = nullptr);

class Cut final : public module::Cut {
 public:
  Cut(const module::Context& context, const Hosting& hosting);

  rt::Task<Result<>> open(rt::Cx& cx) override;
  rt::Task<Result<>> keep(rt::Cx& cx) override;
  rt::Task<Result<>> hold(rt::Cx& cx) override;
  rt::Task<Result<>> release(rt::Cx& cx) override;
  rt::Task<Result<>> close(rt::Cx& cx) override;

  bool has_outdated_member() const override { return outdated_; }
  const std::vector<std::string>& missing() const override { return missing_; }
  bool settle_for_less() override;
  std::vector<uint64_t> captured() const override;
  rt::Task<Result<>> copy(rt::Cx& cx, uint64_t group, Sink sink) override;

 private:
  Session step(Session::Step step) const { return {id_, step, context_.executor.now() - began_}; }

  const module::Context context_;
  const Hosting& hosting_;
  Asker asker_;
  const uint64_t id_;
  const TimeNs began_;
  std::set<NodeId> joined_;     // that may have a session
  std::set<NodeId> answering_;  // at the last open()
  std::set<NodeId> holding_;
  bool outdated_ = false;
  std::map<NodeId, Captured> captures_;
  std::map<uint64_t, NodeId> sources_;
  std::vector<std::string> missing_;
};

}  // namespace aspen::copies
