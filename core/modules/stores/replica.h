// A member's part in one named store: its Raft group, its state, the services, and the leader's duties.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/kv_service/watch_service.h"
#include "core/modules/stores/access.h"
#include "core/modules/stores/catalog.h"
#include "core/replicas/replica.h"

namespace aspen::stores {

class Host;

class Replica final : public replicas::Replica {
 public:
  Replica(Host& host, const replicas::Entry& entry);

  const Entry& entry() const { return store_; }
  // Null unless it serves. Do not keep it across a suspension.
  Access* access() { return serving_ ? access_.get() : nullptr; }
  // Also while it starts or stops, for news of connections.
  Access* any_access() { return access_.get(); }
  // Requires: access().
  void accept(net::Stream& stream);
  node::Group* group() override { return serving_ ? &state_->group() : nullptr; }
  uint64_t stored_bytes() override { return state_->machine().store().stored_bytes(); }
  uint64_t received_bytes() override { return state_ != nullptr ? state_->machine().received_bytes() : 0; }
  void report(module::Counters& counters) override;
  // Opens it again as the only voter, in that term, with all that its log has. Requires: its group is open.
  void restart_alone(raft::Term term);
  // As stores::end_holds, in the background. The next sweep finds what it leaves.
  void end_holds(std::vector<BlobPin> holds, uint64_t revision);
  // As module::Custodian::capture; in backup.cc.
  std::unique_ptr<module::Capture> capture();

  // A capture's state, which has to go before the machine.
  struct Captured {
    std::unique_ptr<raft::SnapshotSource> source;
    node::Scrubber* scrubber = nullptr;  // valid while there is a source
    bool may_lack_keys = false;
  };

 private:
  rt::Task<Result<>> serve(rt::Cx& cx, node::GroupSpec spec) override;
  rt::Task<Result<>> close(rt::Cx& cx) override;
  rt::Task<Result<>> forbid_founding(rt::Cx& cx) override;
  rt::Task<Result<uint64_t>> verify(rt::Cx& cx, uint64_t from) override;
  void on_update() override;
  rt::Task<Result<>> open(rt::Cx& cx, node::GroupSpec spec);
  rt::Task<Result<>> release(rt::Cx& cx);

  // In leader.cc.
  rt::Task<Result<>> keep_up(rt::Cx& cx) override;
  rt::Task<Result<>> inherit_cordons(rt::Cx& cx);
  rt::Task<Result<>> inherit_revocations(rt::Cx& cx);
  Result<> watch_outbox();
  rt::Task<Result<>> follow_outbox(rt::Cx& cx);
  rt::Task<Result<>> propose(rt::Cx& cx, kv::Transaction transaction);

  Host& host_;
  Entry store_;
  std::optional<raft::SnapshotMeta> alone_;  // for the next opening

  // Of one opening.
  bool serving_ = false;
  std::unique_ptr<node::Replica> state_;
  std::unique_ptr<Access> access_;
  std::unique_ptr<node::Service> service_;
  kv::PerKeyspace<std::unique_ptr<node::WatchService>> watches_;
  std::vector<std::weak_ptr<Captured>> captures_;
  bool follows_outbox_ = false;
  size_t revocations_ = 0;        // of the network, when this leader last looked
  TimeNs revocations_until_ = 0;  // it looks again, for work that was being stored then
};

}  // namespace aspen::stores
