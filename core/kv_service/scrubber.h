// Looks for damage in one member's copy of a store, before a read needs the data. The default store and the
// named ones have the same.
//
// A pass adds up the records and compares the sum with the copy's digest (kv/audit.h). It compares that
// digest with those of the other voters. Then it checks every file. Once there is damage, it also names the
// lost keys.
//
// Only a copy that stands alone against an agreeing majority counts as damaged by the comparison. Any other
// difference is a dispute: it is reported, and no copy is dropped or spreads.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/group/group.h"
#include "core/group/member_access.h"
#include "core/kv/lost_keys.h"
#include "core/kv/state_machine.h"
#include "core/rt/notify.h"

namespace aspen::node {

// The reply to RequestKind::digests. `group` may be null. Errors: UNAVAILABLE.
Result<Bytes> digests_of(Group* group);

class Scrubber {
 public:
  static constexpr DurationNs kPassPause = 10 * kSecond;

  // All three outlive it.
  Scrubber(Group& group, kv::StateMachine& machine, rt::Lane& lane);

  // Until cancelled. `stores` says how many scrubbers share the member's time.
  rt::Task<Result<>> run(rt::Cx& cx, MemberAccess& members, std::function<size_t()> stores);
  // Somebody else has met damage. It counts until a pass finds none.
  void note(const Error& error);
  void state_replaced();
  // Whether a pass has just found this copy intact. If not, one begins at full speed. Errors: UNAVAILABLE.
  Result<> vouch(TimeNs now);

  // It names no key, because more tickets may see it than may read those.
  const std::optional<Error>& damage() const { return damage_; }
  // The damage is not one that a read would notice.
  bool may_be_wrong() const { return differs_ || verdict_ == Verdict::outvoted; }
  bool is_outvoted() const { return verdict_ == Verdict::outvoted; }
  // As the last pass found them.
  const kv::Losses& losses() const { return losses_; }
  // Returns when damage() may have changed.
  rt::Notify::Wait await_change(rt::Cx& cx) { return changed_.wait(cx); }

 private:
  enum class Verdict : uint8_t { none, disputed, outvoted };
  // From that time on, it rests only `share` times as long as it works. The rest is made up later.
  struct Haste {
    TimeNs from;
    int64_t share;
  };

  rt::Task<Result<>> check_all(rt::Cx& cx, MemberAccess& members);
  rt::Task<Result<>> check_records(rt::Cx& cx);
  rt::Task<Result<>> compare(rt::Cx& cx, MemberAccess& members);
  rt::Task<Result<>> check_files(rt::Cx& cx);
  // Runs a step on the lane, and then rests.
  template <typename Step>
  rt::Task<std::invoke_result_t<Step>> take_step(rt::Cx& cx, Haste haste, Step step);
  // Ends early when damage is noted.
  rt::Task<Result<>> rest(rt::Cx& cx, DurationNs time);
  // Errors: UNAVAILABLE if the pass has to begin again.
  Result<> check_undisturbed() const;
  void conclude(std::optional<Error> damage);

  Group& group_;
  kv::StateMachine& machine_;
  rt::Lane& lane_;
  std::optional<Error> damage_;
  kv::Losses losses_;
  bool differs_ = false;  // from its own digest
  Verdict verdict_ = Verdict::none;
  raft::Index agreed_at_ = 0;  // with all voters
  bool is_asked_ = false;      // to vouch
  TimeNs vouches_until_ = 0;
  rt::Notify changed_;
  rt::Notify woken_;

  // Of the pass.
  bool is_disturbed_ = false;
  uint32_t generation_ = 0;
  int64_t share_ = 0;    // it rests so many times as long as it works
  DurationNs owed_ = 0;  // of that rest
};

}  // namespace aspen::node
