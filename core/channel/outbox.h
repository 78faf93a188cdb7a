// A publisher's state for one subscribing node: a feed per subscription, with its credit and the messages
// that the node has not acknowledged. Sans-I/O.
//
// Credit decides when a message may be queued. A queued message is sent regardless of credit, so a flush or
// a close never waits for a slow reader, and a frozen subscription never blocks the stream.
//
// Invariants: a feed never drops its newest message, whose position tells the subscriber what it missed.
// Thread safety: none.
#pragma once

#include <deque>

#include "core/channel/pattern_trie.h"
#include "core/channel/payload.h"
#include "core/channel/protocol.h"

namespace aspen::channel {

class Outbox;

// Changed only by its Outbox.
struct Feed {
  struct Entry {
    std::shared_ptr<const Payload> payload;
    uint64_t position = 0;
    bool overrun = false;
  };

  Outbox& outbox;
  std::string pattern;
  Terms terms;
  uint64_t position = 0;  // of the newest message
  uint64_t acknowledged = 0;
  uint64_t credit = 0;
  std::deque<Entry> queue = {};
  size_t bytes = 0;  // of `queue`
  size_t sent = 0;   // entries of `queue`, on the current stream
  bool frozen = false;
  TimeNs blocked_since = kNever;
};

class Outbox {
 public:
  using Payloads = std::vector<std::shared_ptr<const Payload>>;

  // Keeps its feeds listed in `routes`.
  Outbox(PatternTrie<Feed*>& routes, NodeId node, uint64_t session, crypto::Membership membership)
      : routes_(routes), node_(node), session_(session), membership_(std::move(membership)) {}
  ~Outbox() { keep_only({}); }
  Outbox(const Outbox&) = delete;
  Outbox& operator=(const Outbox&) = delete;

  // Ignores a known, invalid or forbidden subscription. Positions start at the publisher's `sequence`: if the
  // feed existed before and was forgotten, the subscriber sees a gap at least as large as its loss.
  void add(const std::string& pattern, Terms terms, uint64_t sequence);
  void remove(uint64_t subscription);
  void keep_only(const std::set<uint64_t>& subscriptions);
  void set_live(bool live, TimeNs now);

  bool allows(std::string_view name) const;
  // Whether a publish has to wait for `feed`. Marks it frozen after kFreezeTime without progress.
  bool blocks(Feed& feed, TimeNs now);
  void push(Feed& feed, const Payloads& payloads, TimeNs now);
  // Frees what is kept for a node that failed kFailedWindowTime ago.
  void expire(TimeNs now);

  // A stream has opened on a connection with that membership. Unacknowledged messages are sent again.
  void attach(const crypto::Membership& membership);
  bool has_unsent() const { return !unsent_.empty(); }
  // An encoded Batch of the oldest unsent messages.
  Bytes take_frame();
  void acknowledge(const Ack& ack, TimeNs now);
  // The node is receiving, although no frame may have completed.
  void note_progress(TimeNs now) { answer_due_ = now + kFreezeTime; }

  // Whether a message up to `sequence` is unacknowledged.
  bool holds(uint64_t sequence) const;
  bool unresponsive(TimeNs now) const { return (bytes_ > 0 || !live()) && now >= answer_due_; }

  const NodeId& node() const { return node_; }
  uint64_t session() const { return session_; }
  bool live() const { return failed_at_ == kNever; }
  TimeNs failed_at() const { return failed_at_; }
  bool was_attached() const { return was_attached_; }
  size_t bytes() const { return bytes_; }
  const std::map<uint64_t, Feed>& feeds() const { return feeds_; }

 private:
  void trim(Feed& feed, TimeNs now);
  void pop(Feed& feed);
  void list_unsent(Feed& feed);
  void unlist_unsent(const Feed& feed);

  PatternTrie<Feed*>& routes_;
  NodeId node_;
  uint64_t session_;
  crypto::Membership membership_;
  std::map<uint64_t, Feed> feeds_;
  std::map<std::pair<uint64_t, uint64_t>, Feed*> unsent_;  // by first unsent sequence, then subscription
  size_t bytes_ = 0;
  TimeNs answer_due_ = 0;
  TimeNs failed_at_ = kNever;
  bool was_attached_ = false;
};

}  // namespace aspen::channel
