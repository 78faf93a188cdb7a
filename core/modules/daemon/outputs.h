// The outputs of one daemon until they are delivered, without I/O.
//
// Outputs are numbered and chained as inputs are processed, so a replay makes the same ones again and
// receivers can drop them. Each receiving daemon has a queue of its own, so that one which is down delays no
// other. All channels share one, because a subscription can match several. A published output leaves that
// queue, and is kept until it is settled.
//
// Thread safety: none.
#pragma once

#include <list>
#include <map>

#include "core/modules/daemon/cause.h"

namespace aspen::daemon {

inline Cause cause_of(const Output& output) {
  return codec::decode<Cause>(output.cause, "cause").value_or(Cause{});
}

class Outputs {
 public:
  using Queues = std::map<std::string, std::list<Output>>;  // by daemon; "" for channels. None is empty.
  static std::string queue_of(const Destination& to) { return to.is_channel ? "" : to.name; }

  void restore(Checkpoint& checkpoint);
  void save(Checkpoint& checkpoint) const;

  // Completes the cause. A volatile daemon passes the epoch of the input, so that its numbers still rise
  // after it has lost state; a durable one passes 0.
  void add(Cause cause, Bytes data, uint64_t epoch, module::Headers trace = {});
  // The sequence number of the last output. The next one follows the one that is set.
  uint64_t last() const { return last_; }
  void continue_after(uint64_t sequence);
  // The first output of that queue has arrived.
  void pop(const std::string& queue);
  // Of the outputs on channels. settle() is false unless that one was unsettled.
  void published(uint64_t through);
  bool settle(uint64_t sequence);
  bool has_unsettled() const { return !unsettled_.empty(); }
  // An earlier host has delivered the outputs up to `sequence`, even those that are not yet added.
  // Requires: none is published.
  void skip_through(uint64_t sequence);

  std::vector<ChainHead> heads() const;
  const Queues& queues() const { return queues_; }
  // The sequence number up to which all outputs have arrived.
  uint64_t delivered() const;
  // Requires: there is one.
  const Output& oldest() const;
  size_t size() const { return size_; }
  size_t bytes() const { return bytes_; }

 private:
  void set_head(ChainHead head);
  void push(Output output);

  uint64_t last_ = 0;
  uint64_t skipped_ = 0;
  std::map<Destination, ChainHead> chains_;
  Queues queues_;
  std::map<uint64_t, Output> unsettled_;
  size_t size_ = 0;
  size_t bytes_ = 0;
};

}  // namespace aspen::daemon
