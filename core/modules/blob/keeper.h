// A member's background work on its copies: repair, replication, collection, and moving blobs towards their
// readers, away from a full disk and into other failure domains.
//
// Sweeps of the catalog and notices from other nodes mark blobs as due. The keeper takes several at a time,
// does the step that plan.h names, and backs off if that fails.
//
// Invariant: a copy of a listed blob is deleted only after `replicas` other holders have verified theirs,
// and only if those are still listed and staying when this member unlists itself. It is kept if another
// member has come to count on it meanwhile. shards.h has the rule for coded blobs. Thread safety: none; the
// engine thread.
#pragma once

#include "core/modules/blob/mover.h"
#include "core/modules/blob/shards.h"
#include "core/rt/backoff.h"

namespace aspen::blob {

class Keeper {
 public:
  Keeper(Parts& parts, mesh::Mesh& mesh);
  rt::Task<Result<>> run(rt::Cx& cx);
  // Reads every copy once per kScrubPeriod.
  rt::Task<Result<>> scrub(rt::Cx& cx);

  void set_repair_after(DurationNs time) { repair_after_ = time; }
  void wake() { wake_.notify_all(); }
  // Blobs whose last step failed.
  size_t failing() const;
  // As of the last sweep.
  const module::Counters& limit_use() const { return limit_use_; }
  void review(const std::string& digest, DurationNs delay, bool verify = false);
  // This node's programs have read `share` of the blob.
  void on_read(const Entry& entry, double share);

  // As module::Custodian says.
  void leave_until(const NodeId& node, TimeNs until);
  void retain_since(WallNs time) { retain_since_ = time; }
  uint64_t received_bytes() const { return received_bytes_ + shards_.received_bytes(); }
  // The members that are being removed.
  std::set<NodeId> leaving() const;
  // Those that are up, including this one.
  std::set<NodeId> live_members() const;
  void update_members();
  const Mover& mover() const { return mover_; }
  // The member that has to move the blob to another failure domain, unless this one knows that it cannot.
  std::optional<NodeId> moved_by(const Entry& entry) const;
  // Has that member look at the blob now.
  void prompt_move(const Entry& entry);
  bool has_to_hand_over(const Entry& entry) const;
  // Looks at the blob now, unless that has failed before. Returns that failure.
  std::optional<Error> expedite(const std::string& digest);
  // Blobs of which this member has found no intact copy anywhere.
  std::vector<std::string> beyond_repair() const;
  // The other holders have verified the blob just now.
  void trust_others(const std::string& digest);
  // Errors: UNAVAILABLE while this member is being removed.
  Result<> check_staying() const;
  size_t sole_uploads = 0;  // under way, and acknowledged with no other copy than this member's

  rt::Task<Result<>> tend(rt::Cx& cx, std::string digest, Chore chore);
  // Takes all steps that the blob needs now, as if this member were in charge of it.
  rt::Task<Result<>> lead(rt::Cx& cx, std::string digest);
  Shards& shards() { return shards_; }
  // Adds this member to the holders. Errors: LIMIT_EXCEEDED.
  Result<> enlist(Entry& entry) const;
  // Erases the entry and the copies in reach, unless the blob has had a pin within `grace`.
  rt::Task<Result<bool>> collect(rt::Cx& cx, std::string digest, DurationNs grace);

 private:
  struct Due {
    TimeNs at = kNever;
    bool failing = false;
    bool verify = false;
    std::optional<Error> failure = {};
    rt::Backoff backoff{kSecond, kSweepPeriod};
  };
  struct Heat {
    double value = 0;
    TimeNs at = 0;
  };

  double heat(const std::string& digest) const;
  View view_of(const std::string& digest) const;
  Step step_for(const std::string& digest, const std::optional<Entry>& entry) const;
  // Returns the size of the catalog, in pages of kPageEntriesMax.
  rt::Task<Result<size_t>> sweep(rt::Cx& cx);
  View leaving_view(const std::string& digest) const;
  rt::Task<Result<>> work(rt::Cx& cx);
  // Takes the due blobs after `last`, which it shares with the other workers.
  rt::Task<Result<>> work_on(rt::Cx& cx, TimeNs began, std::string& last);
  rt::Task<Result<>> look_after(rt::Cx& cx, std::string digest, bool verify, bool leads = false);
  rt::Task<Result<>> verify_own(rt::Cx& cx, std::string digest);
  // Waits for its turn if the blob is large.
  rt::Task<Result<std::optional<rt::Semaphore::Permit>>> admit_copy(rt::Cx& cx, const Entry& entry);
  rt::Task<Result<>> encode(rt::Cx& cx, const Entry& entry, const View& view);
  // Ends a conversion that has run out of space, if the earlier form is still whole.
  rt::Task<Result<>> turn_back(rt::Cx& cx, std::string digest, bool to_code, const View& view);
  rt::Task<Result<bool>> is_intact(rt::Cx& cx, std::string name);
  rt::Task<Result<>> hold(rt::Cx& cx, std::string digest, Chore chore);
  rt::Task<Result<>> spread(rt::Cx& cx, const Entry& entry, Chore chore);
  // The copies that stay must be spread as well over `domains`.
  rt::Task<Result<>> leave(rt::Cx& cx, const Entry& entry, const Domains& domains);
  rt::Task<Result<>> drop_copy(rt::Cx& cx, const Entry& entry, const Domains& domains,
                               const bool& counted_on);
  rt::Task<Result<>> confirm_other(rt::Cx& cx, const Entry& entry);
  rt::Task<Result<>> shed(rt::Cx& cx);

  Parts& parts_;
  mesh::Mesh& mesh_;
  Shards shards_{parts_};
  Mover mover_{parts_, mesh_};
  DurationNs repair_after_ = kRepairAfter;
  std::set<NodeId> available_;
  std::set<NodeId> staying_;  // as in View
  size_t staying_members_ = 0;
  std::map<NodeId, TimeNs> failed_since_;
  std::map<NodeId, TimeNs> leaving_;  // until then
  bool members_changed_ = false;      // since the last sweep
  bool was_leaving_ = false;
  std::set<std::string> confirmed_;  // as View::confirmed
  // The copies that leave() is dropping, and whether another member has asked for each since.
  std::multimap<std::string, bool> dropping_;
  WallNs retain_since_ = 0;
  uint64_t received_bytes_ = 0;
  rt::Semaphore large_copies_;
  std::map<std::string, Due> due_;
  std::map<std::string, Heat> heat_;
  module::Counters limit_use_;
  rt::Notify wake_;
  bool urgent_ = false;  // something became due while the keeper was busy
};

}  // namespace aspen::blob
