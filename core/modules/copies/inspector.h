// A member's answers to requests about copies: it reports its own, and takes the census of all.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/copies/asker.h"
#include "core/modules/copies/hosting.h"
#include "core/modules/copies/survey.h"

namespace aspen::copies {

// Returns when the group's state here is current, or for ReadKind::index, when this member is known to lead.
rt::Task<Result<>> confirm(rt::Cx& cx, node::Group& group, raft::ReadKind kind);

class Inspector {
 public:
  Inspector(const module::Context& context, const Hosting& hosting, Asker& asker)
      : context_(context), hosting_(hosting), asker_(asker) {}

  rt::Task<Result<Reply>> answer(rt::Cx& cx, const module::Caller& caller, const Inspect& request);
  rt::Task<Result<Reply>> answer(rt::Cx& cx, const module::Caller& caller, const Check& request);
  rt::Task<Result<Reply>> answer(rt::Cx& cx, const module::Caller& caller, const Vacate& request);
  rt::Task<Result<Reply>> answer(rt::Cx& cx, const module::Caller& caller, const Accept& request);
  rt::Task<Result<Reply>> answer(rt::Cx& cx, const module::Caller& caller, const Recover& request);
  rt::Task<Result<Reply>> answer(rt::Cx& cx, const module::Caller& caller, const Forget& request);
  rt::Task<Result<Reply>> answer(rt::Cx& cx, const module::Caller& caller, const Assess& request);

  rt::Task<Result<>> check_caught_up(rt::Cx& cx, DurationNs patience);
  // Of the last Check here.
  const module::Shortfalls& last() const { return last_; }
  std::optional<TimeNs> checked_at() const { return checked_at_; }

 private:
  // The store's members, linearizably.
  rt::Task<Result<raft::Config>> current_members(rt::Cx& cx);
  Result<> check_change(const module::Caller& caller) const;
  std::vector<replicas::Fault> own_faults() const;
  using Targets = std::map<const replicas::Kind*, replicas::Targets>;
  // With `targets`, it is one of several, and reads this member's own copy of the catalogs.
  rt::Task<Result<Survey>> take_survey(rt::Cx& cx, raft::Config members, std::set<NodeId> nodes,
                                       Inspect request, Targets* targets = nullptr);
  // Of all members, for what must not be decided on a part of them.
  rt::Task<Result<Survey>> take_whole_survey(rt::Cx& cx);
  // Looks again a few times while something is not healthy.
  rt::Task<Result<Survey>> take_settled_survey(rt::Cx& cx, DurationNs patience);
  // Adds what may be missing here to `waits`, until the member was ready once or nothing has moved for a
  // time.
  void add_doubts(const Survey& survey, TimeNs now, std::vector<std::string>& waits);

  const module::Context context_;
  const Hosting& hosting_;
  Asker& asker_;
  module::Shortfalls last_;
  std::optional<TimeNs> checked_at_;
  // Of check_caught_up().
  bool caught_up_ = false;
  uint64_t lacking_min_ = UINT64_MAX;
  uint64_t received_bytes_ = 0;
  TimeNs stalls_at_ = 0;
  bool was_ready_ = false;
  uint64_t doubts_min_ = UINT64_MAX;
  TimeNs doubts_end_at_ = 0;
};

}  // namespace aspen::copies
