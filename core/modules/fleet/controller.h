// Keeps one supervisor or group as specified: restarts and replaces members, spreads them, and picks
// standbys.
//
// Every host competes for the group's controller row, which is attached to a lease. The holder's writes are
// conditional on that row and on the spec, so a controller that was replaced changes nothing.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/lease.h"
#include "core/modules/daemon/placement/placer.h"
#include "core/modules/fleet/supervisor.h"

namespace aspen::daemon {

class Controller {
 public:
  // `restarts` counts the members that it restarts.
  Controller(Services& services, module::Lease& lease, std::string name, uint64_t& restarts)
      : services_(services),
        store_(*services.node.store),
        lease_(lease),
        name_(std::move(name)),
        restarts_(restarts) {}

  // Returns once the group is gone.
  rt::Task<Result<>> run(rt::Cx& cx);
  // The group's own rows changed.
  void wake();
  // A member or a host changed.
  void wake_leader();
  bool leads() const { return term_ != 0; }

 private:
  Bytes key() const { return Group{name_}.key() + '\0'; }
  Edit guarded(const Group& group) const;
  // Returns when to look again if nothing changes.
  rt::Task<Result<TimeNs>> reconcile(rt::Cx& cx);
  rt::Task<Result<>> campaign(rt::Cx& cx, const Group& group);
  // Marks the children that are due to be forgotten as being removed. Returns when the next one is due.
  TimeNs mark_forgotten(Group& group, TimeNs now);
  void ask(std::string name, Stored member, DurationNs time, bool is_final);
  void ask_job(std::string name, const Stored& member, bool is_final);
  rt::Task<Result<>> start_member(rt::Cx& cx, const Group& group, size_t index, Edit& edit);
  std::vector<NodeId> choose_standbys(const Group& group) const;
  // A member, and a host on which it would be better spread.
  std::optional<std::pair<size_t, NodeId>> find_move(const Group& group) const;
  rt::Task<TimeNs> rebalance(rt::Cx& cx, const Group& group);

  Services& services_;
  module::SystemStore& store_;
  module::Lease& lease_;
  std::string name_;
  uint64_t& restarts_;
  uint64_t term_ = 0;  // the revision of the controller row while this node holds it
  std::optional<Supervisor> supervisor_;
  std::pair<uint64_t, uint64_t> built_for_;  // the term and the spec's revision
  std::map<uint64_t, TimeNs> forgotten_at_;  // by key
  TimeNs rebalance_at_ = 0;
  rt::Backoff rebalance_backoff_{kRestartDelayMin, kRestartDelayMax};
  bool dirty_ = false;
  bool gone_ = false;
  rt::Notify changed_;
};

}  // namespace aspen::daemon
