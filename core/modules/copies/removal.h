// The removal of a member, on the node that asks for it.
//
// It first looks, without changing anything. Then it has the members move the copies, round after round, and
// removes the member from the store after two rounds in a row that found nothing left: an object that was
// being placed on it during the first shows in the second. Members forget a departure kLeavingTime after the
// last round, so one that is abandoned leaves nothing behind.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/copies/asker.h"
#include "core/modules/copies/hosting.h"

namespace aspen::copies {

class MemberRemoval {
 public:
  MemberRemoval(Asker& asker, const Hosting& hosting, NodeId node, bool force)
      : asker_(asker), hosting_(hosting), node_(node), force_(force) {}

  // As Copies::remove_member.
  rt::Task<Result<Removal>> run(rt::Cx& cx);

  uint64_t left() const { return left_; }
  uint64_t moved_bytes() const { return moved_bytes_; }

 private:
  // True when the member is removed.
  rt::Task<Result<bool>> round(rt::Cx& cx);
  void note_progress(const Report& report, TimeNs now);
  rt::Task<Result<bool>> remove(rt::Cx& cx);
  Error refusal(const Report& report) const;

  Asker& asker_;
  const Hosting& hosting_;
  const NodeId node_;
  const bool force_;
  Phase phase_ = Phase::look;
  Removal outcome_;
  int clean_rounds_ = 0;
  bool audited_ = false;
  Applied applied_ = Applied::NO;
  uint64_t left_ = 0;
  std::string lacking_;  // names some of those
  uint64_t moved_bytes_ = 0;
  std::optional<uint64_t> received_bytes_;
  TimeNs progressed_at_ = 0;
  TimeNs movable_at_ = 0;
  bool stalled_ = false;
};

}  // namespace aspen::copies
