// The deduplication table of one daemon: each sender's latest input, and the replies it may still ask for.
//
// The table is bounded, so an unknown session is either new or evicted. To tell them apart, a session's
// identity includes a log position from before its first event (`since`), and evicting a session raises the
// table's horizon above that position. Unknown sessions from below the horizon are refused.
//
// A daemon that sends outputs has no session that could expire, and neither has a followed log. So their
// marks outlive their eviction, until they are released.
//
// Invariants: a session that was evicted is expired() from then on.
// Thread safety: none.
#pragma once

#include <map>

#include "core/modules/daemon/protocol.h"

namespace aspen::daemon {

using InputId = std::pair<Origin, uint64_t>;  // with the sequence number

class SenderTable {
 public:
  // The number of senders that a table remembers.
  static size_t capacity();

  SenderTable() = default;
  // Takes the senders but not the replies.
  explicit SenderTable(const Checkpoint& checkpoint);

  // The latest input from `origin`, or null.
  const Mark* find(const Origin& origin) const;
  // The same for a daemon, also if it was evicted.
  const Mark* find_source(const Origin& origin) const;
  // The same for the log of that subscription.
  const Mark* find_log(uint64_t subscription) const;
  // The origins whose channel messages it has.
  std::vector<Origin> publishers() const;
  const std::map<Origin, Mark>& outlived() const { return outlived_; }
  // Does nothing if its origin has sent more since.
  void release(const Mark& outlived);
  // No evicted session has an input beyond this position.
  uint64_t forgotten() const { return latest_.empty() ? UINT64_MAX : senders_by_age_.begin()->first; }
  bool expired(const Origin& origin) const { return origin.since < horizon_ && !latest_.contains(origin); }
  // Also drops the origin's replies to events below `floor`.
  void record(const Mark& input, uint64_t floor = 0);

  void keep(KeptReply kept);
  const KeptReply* reply(const InputId& input) const;

  SenderTable without_replies() const;
  // Without position and state.
  Checkpoint save() const;

 private:
  void drop_replies(Origin origin, uint64_t first, uint64_t last);

  uint64_t horizon_ = 0;
  std::map<Origin, Mark> latest_;
  std::map<Origin, Mark> outlived_;
  std::set<std::pair<uint64_t, Origin>> senders_by_age_;
  std::map<InputId, KeptReply> replies_;
  std::set<std::pair<uint64_t, InputId>> replies_by_age_;
  size_t reply_bytes_ = 0;
};

}  // namespace aspen::daemon
