// Which pinned blobs lack copies, are moving or are lost, which a departing member still has to hand over,
// and which the loss of some members would cost.
//
// Each member reads the whole catalog, because only it knows whether it has the files for which it is listed.
// A scan of a large catalog outlasts a request, so it runs in the background and is reused for a while.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/custodian.h"
#include "core/modules/blob/objects.h"

namespace aspen::blob {

class Custody final : public module::Custodian {
 public:
  Custody(Parts& parts, Keeper& keeper, const ObjectSweeper& objects)
      : parts_(parts), keeper_(keeper), objects_(objects) {}

  rt::Task<Result<module::Shortfalls>> inspect(rt::Cx& cx, std::optional<module::Departure> departure,
                                               TimeNs until) override;
  rt::Task<Result<module::Shortfalls>> judge_losses(rt::Cx& cx, std::vector<std::set<NodeId>> sets,
                                                    TimeNs until) override;
  void leave_until(const NodeId& node, TimeNs until) override { keeper_.leave_until(node, until); }
  uint64_t received_bytes() const override { return keeper_.received_bytes(); }
  void retain_since(WallNs time) override { keeper_.retain_since(time); }

 private:
  // What the outcome of a scan depends on, beside the catalog.
  struct Basis {
    std::optional<module::Departure> departure;
    std::set<NodeId> members;
    std::set<NodeId> live;     // of those
    std::set<NodeId> leaving;  // likewise
    Topology topology;
    bool operator==(const Basis&) const = default;
  };
  struct Scan {
    Basis basis;
    std::optional<Result<module::Shortfall>> outcome = {};
    TimeNs good_until = 0;
    rt::Notify done = {};
  };

  rt::Task<Result<module::Shortfall>> scan(rt::Cx& cx, Basis basis, TimeNs settle_until);
  // Those on `nodes`; this member's only if it has the file. Requires: a coded blob.
  size_t count_shards(const Entry& entry, std::set<NodeId> nodes) const;
  void judge_copies(const Basis& basis, const Entry& entry, module::Shortfall& found) const;
  // Only the member that moves a blob knows whether the others have space for it. So only that one reports
  // the move, and then `follows` the blob until the scan ends, in case another member has the next move.
  void judge_blob(const Basis& basis, const Entry& entry, bool follows, module::Shortfall& found);
  void judge_departure(const Basis& basis, const Entry& entry, module::Shortfall& found);

  Parts& parts_;
  Keeper& keeper_;
  const ObjectSweeper& objects_;
  std::map<std::optional<NodeId>, std::shared_ptr<Scan>> scans_;  // by departing member
};

}  // namespace aspen::blob
