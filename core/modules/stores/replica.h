// A member's part in one named store: its Raft group, its state, the services, and the leader's duties.
//
// Founding. The catalog entry names the first members with their incarnations, and each starts from the same
// empty snapshot, so a new store needs only a majority of them. Any other member joins as a learner.
//
// Invariants: files are created and discarded only after a linearizable read of the catalog. A founder has
// left Entry::may_found before it discards its replica, so it never votes again with an empty log.
// Thread safety: none; the engine thread.
#pragma once

#include "core/kv_service/watch_service.h"
#include "core/module/custodian.h"
#include "core/modules/stores/access.h"
#include "core/modules/stores/catalog.h"

namespace aspen::stores {

class Host;

class Replica {
 public:
  // An entry without a name stands for files of a store that the catalog does not seem to have.
  Replica(Host& host, Row row) : host_(host), row_(std::move(row)) {}

  // Until the replica is discarded, or after stop(). It is not to be cancelled.
  rt::Task<Result<>> run(rt::Cx& cx);
  void stop();
  // Null: the member's copy of the catalog lacks the store.
  void update(const Row* row);

  const Entry& entry() const { return row_.entry; }
  // Null unless it serves. Do not keep it across a suspension.
  Access* access() { return serving_ ? access_.get() : nullptr; }
  // Also while it starts or stops, for news of connections.
  Access* any_access() { return access_.get(); }
  // Requires: access().
  void accept(net::Stream& stream);
  // Null unless it serves. Do not keep it across a suspension.
  node::Group* group() { return serving_ ? &state_->group() : nullptr; }
  bool leads();
  uint64_t received_bytes() const { return state_ != nullptr ? state_->machine().received_bytes() : 0; }
  // It adds to the counters of all replicas.
  void report(module::Counters& counters);
  // As stores::end_holds, in the background. The next sweep finds what it leaves.
  void end_holds(std::vector<BlobPin> holds, uint64_t revision);
  // As module::Custodian::capture; in backup.cc.
  std::unique_ptr<module::Capture> capture();

  // A capture's state, which has to go before the machine.
  struct Captured {
    std::unique_ptr<raft::SnapshotSource> source;
  };

 private:
  // Fetches the row; false if the store is gone.
  rt::Task<Result<bool>> confirm(rt::Cx& cx);
  bool has_log() const;
  rt::Task<Result<>> live(rt::Cx& cx);
  // Ends well when the replica is to be discarded.
  rt::Task<Result<>> take_part(rt::Cx& cx);
  rt::Task<Result<>> open(rt::Cx& cx, bool founds);
  rt::Task<Result<>> serve(rt::Cx& cx);
  rt::Task<Result<>> release(rt::Cx& cx);
  rt::Task<Result<>> others_serve(rt::Cx& cx);
  rt::Task<Result<>> discard(rt::Cx& cx);
  rt::Task<Result<>> interruptibly(rt::Cx& cx, module::Ordered<> work);

  // In leader.cc.
  rt::Task<Result<>> lead(rt::Cx& cx);
  rt::Task<Result<>> place(rt::Cx& cx);
  rt::Task<Result<>> inherit_cordons(rt::Cx& cx);
  rt::Task<Result<>> inherit_revocations(rt::Cx& cx);
  Result<> watch_outbox();
  rt::Task<Result<>> follow_outbox(rt::Cx& cx);
  rt::Task<Result<>> propose(rt::Cx& cx, kv::Transaction transaction);

  Host& host_;
  Row row_;
  bool doubted_ = false;  // it may have been deleted
  bool gone_ = false;
  bool stopping_ = false;
  std::optional<rt::Join<>> working_;
  std::optional<Error> failure_;  // why it last stopped, until it serves again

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
