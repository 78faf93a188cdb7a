// Passes the messages of a daemon's subscriptions to its Inbox, without I/O.
//
// The target of a migration subscribes while the source still does, so both receive some messages. The feed
// holds messages until its instance serves, and drops those that appear in the source's log.
//
// Thread safety: none.
#pragma once

#include "core/modules/daemon/inbox.h"

namespace aspen::daemon {

class Feed {
 public:
  explicit Feed(Inbox& inbox) : inbox_(inbox) {}

  // How many messages a subscription may read now. `earned` is its share of the events processed since its
  // last read: a busy daemon has to keep reading slowly, or publishers would take it for frozen.
  size_t allowance(size_t earned) const;
  void receive(Input message);
  void replayed(const Batch& batch);
  // The whole log has been replayed. Only the publishers in `reached` are known to have had a subscription
  // throughout the move to this host.
  void open(uint64_t restart_epoch, const std::set<NodeId>& reached);
  // That subscription was opened again.
  void note_gap(uint64_t subscription);

 private:
  bool logged(const Input& message) const;

  Inbox& inbox_;
  std::optional<uint64_t> restart_epoch_;  // set once open
  std::set<Origin> gaps_;                  // the next message of each counts all since its last one as missed
  std::deque<Input> held_;
  size_t held_bytes_ = 0;
  // The latest replayed message of each publisher. Unlike the Inbox's table it never evicts; it is bounded
  // by the log since one checkpoint.
  std::map<Origin, uint64_t> replayed_;
};

}  // namespace aspen::daemon
