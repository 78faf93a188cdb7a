// An Instance's outbox at work: delivers its Outputs, with one task for each queue that has any, and stores
// how far that has got.
//
// An output to a daemon leaves the outbox when that daemon has logged it. One on a channel leaves when its
// channel::Ledger has settled it, and later ones do not wait for that.
//
// A host that gives the daemon up in order stops publishing, and stores exact Progress. Otherwise the next
// host cannot know who has had the latest outputs, and marks them.
//
// Invariants: the stored Progress is at least as recent as the checkpoint and as Record::delivered.
#pragma once

#include "core/modules/daemon/quarantine.h"
#include "core/modules/daemon/signing/signer.h"

namespace aspen::daemon {

class Deliveries : InstancePart {
 public:
  Deliveries(Instance& instance, Quarantine& quarantine, Signer& signer)
      : InstancePart(instance), quarantine_(quarantine), signer_(signer) {}

  // Delivers what has become deliverable. Requires: the instance owns the daemon.
  void start();
  // Waits, for at most `time`, until no output is waiting to be sent or is on its way to a live node. A host
  // that drains or closes waits only briefly.
  rt::Task<Result<>> flush(rt::Cx& cx, DurationNs time);
  // Puts the progress into a write of the record.
  void write_to(Record& record);
  rt::Task<Result<>> store_progress(rt::Cx& cx);
  // Stops publishing, so that later writes hand the outputs over. resume() is for a migration that fails.
  rt::Task<Result<>> hand_over(rt::Cx& cx);
  void resume();
  // Instead of hand_over(), before an exit: also stores the remaining outputs for a courier.
  rt::Task<Result<>> store_outbox(rt::Cx& cx);
  bool exits() const { return exits_; }
  // For that courier. The second returns when all have arrived.
  rt::Task<Result<>> load_outbox(rt::Cx& cx);
  rt::Task<Result<>> empty_outbox(rt::Cx& cx);
  // The instance has ended.
  void close();
  // Sends a quarantined output again.
  rt::Task<Result<>> redo(rt::Cx& cx, Quarantined row);

 private:
  enum class Stage : uint8_t { idle, opening, open, handing_over, resuming, closed };

  rt::Task<Result<>> open(rt::Cx& cx, uint64_t inherited);
  bool deliverable(const std::string& queue) const;
  // How many of the queue's first outputs are sent in one round.
  size_t window(const std::string& queue) const;
  rt::Task<Result<>> deliver(rt::Cx& cx, std::string queue);
  rt::Task<Result<>> send(rt::Cx& cx, std::string queue);
  rt::Task<Result<>> publish(rt::Cx& cx);
  channel::Stamped stamped(const Output& output, Bytes cause);
  // Moves the queue's first outputs to the quarantine, up to one for each refusal.
  rt::Task<Result<>> keep(rt::Cx& cx, std::string queue, std::vector<Error> refusals);
  rt::Task<Result<>> load_kept(rt::Cx& cx);
  // Whether an earlier host has delivered it or moved it there.
  bool is_done(const std::string& queue, uint64_t sequence);
  // Applies what the ledger has to report.
  void collect();
  void count_delivered();
  Progress progress();
  void note_progress();
  rt::Task<Result<>> record_progress(rt::Cx& cx);
  rt::Task<Result<>> await_successor(rt::Cx& cx);
  rt::Task<Result<>> deliver_left(rt::Cx& cx, std::list<Output> outputs);

  Quarantine& quarantine_;
  Signer& signer_;
  Stage stage_ = Stage::idle;
  std::shared_ptr<channel::Ledger> ledger_;  // from Stage::open on
  uint64_t doubtful_ = 0;                    // as in Progress
  std::set<std::string> delivering_;
  std::optional<std::vector<Tally::Settled>> kept_;  // by earlier hosts
  bool recording_ = false;
  bool exits_ = false;
  std::optional<StoredOutbox> outbox_;
  rt::Deferred on_ledger_{[this] { note_progress(); }};
};

}  // namespace aspen::daemon
