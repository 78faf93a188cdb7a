// Takes an Instance's checkpoints, one at a time: asks the program for its state, writes that in chunks, and
// truncates the log.
#pragma once

#include "core/modules/daemon/chunker.h"
#include "core/modules/daemon/deliveries.h"

namespace aspen::daemon {

class Checkpoints : InstancePart {
 public:
  Checkpoints(Instance& instance, WorkQueue& queue, Quarantine& quarantine, Deliveries& deliveries)
      : InstancePart(instance), queue_(queue), quarantine_(quarantine), deliveries_(deliveries) {}

  // Begins one if it is due, and otherwise looks again then.
  void consider();
  // Stores a new one.
  rt::Task<Result<>> save(rt::Cx& cx);
  // Returns when the program has given its state. Unless `fresh`, a checkpoint that is under way will do.
  rt::Task<Result<>> snapshot(rt::Cx& cx, bool fresh);
  rt::Task<Result<>> wait(rt::Cx& cx);
  // The processor has reached the snapshot.
  void submit_snapshot(Work item);

  // The next snapshot may be what killed the last host.
  void probe_next() { probes_snapshot_ = true; }
  // A full disk or a quota holds up the checkpoint that is under way.
  void note_refusal(const Error& refusal);
  std::string refusal() const { return saving_ ? saving_->refusal : ""; }
  rt::Timer& timer() { return timer_; }

 private:
  struct Saving {
    CheckpointId id;
    Chunker chunks = {};
    Result<> outcome = {};
    bool answered = false;
    std::string refusal = {};
    std::vector<Mark> outlived = {};
    std::vector<Batch> unlogged = {};  // what a cut leaves to the next host
  };

  void begin();
  rt::Task<Result<>> probe_snapshot(rt::Cx& cx);
  void add_state(Bytes part);
  rt::Task<Result<Bytes>> write_state(rt::Cx& cx, Bytes part);
  rt::Task<Result<>> write_checkpoint(rt::Cx& cx);
  rt::Task<Result<>> log_rest(rt::Cx& cx);
  // checkpoints_sources.cc: the marks of sending daemons that the table has evicted.
  rt::Task<Result<>> save_outlived(rt::Cx& cx);
  rt::Task<Result<>> release_outlived(rt::Cx& cx);

  WorkQueue& queue_;
  Quarantine& quarantine_;
  Deliveries& deliveries_;
  std::unique_ptr<Saving> saving_;
  uint64_t count_ = 0;
  bool probes_snapshot_ = false;
  size_t release_at_ = SenderTable::capacity();  // so many outlived marks
  rt::Timer timer_{services_.node.executor, [this] { consider(); }};
};

}  // namespace aspen::daemon
