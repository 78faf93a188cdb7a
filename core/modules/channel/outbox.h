// A publisher's state for one subscribing node: a feed per subscription, with its credit and the messages
// that the node has not acknowledged. Sans-I/O.
//
// Credit decides when a message may be queued. A queued message is sent regardless of credit, so a flush or
// a close never waits for a slow reader, and a frozen subscription never blocks the stream.
//
// Invariants: a feed never drops its newest message, whose position tells the subscriber what it missed.
// Thread safety: none.
#pragma once

#include <span>

#include "core/modules/channel/feed.h"
#include "core/modules/mesh/types.h"
#include "core/net/connection.h"

namespace aspen::channel {

// What the mesh says about a subscribing node. Only the first three are live.
enum class Presence : uint8_t {
  alive,
  suspect,
  left,     // in an orderly way; its last receipts may still arrive
  failed,   // its messages are kept
  expired,  // it failed kFailedWindowTime ago
};

class Outbox {
 public:
  // Why a node that seems to be running lacks a message.
  enum class Shortfall : uint8_t { none, in_transit, unreachable };

  struct LossyFrame {
    Bytes batch;
    bool datagram = false;  // otherwise it goes on the stream
  };

  Outbox(Feeds& all, const mesh::Peer& peer)
      : all_(all),
        node_(peer.id()),
        session_(peer.record.session),
        membership_(peer.membership),
        tags_(peer.record.tags) {}
  ~Outbox() { keep_only({}); }
  Outbox(const Outbox&) = delete;
  Outbox& operator=(const Outbox&) = delete;

  // Ignores a known, invalid or forbidden subscription. Positions start after `start`, which no earlier feed
  // has passed: if this one existed before and was forgotten, the subscriber sees a gap at least as large as
  // its loss.
  void add(const std::string& pattern, const Terms& terms, uint64_t start);
  // Stops routing to the feed. One that has messages waits kCloseTime for the subscriber's last receipt.
  void withdraw(uint64_t subscription, TimeNs now);
  // The node has left the mesh. That news can overtake its last receipts, so every feed is withdrawn.
  void leave(TimeNs now);
  // The node has left, and no receipt is needed or can still arrive.
  bool is_finished() const { return presence_ == Presence::left && (feeds_.empty() || !attached_); }
  void keep_only(const std::set<uint64_t>& subscriptions);
  // Takes over the state of a peer that has not left, which it has had since `since`.
  void follow(const mesh::Peer& peer, TimeNs since);
  // Of the way to the node.
  void set_liveness(net::Liveness liveness);
  // Notes the loss of the reliable messages that the node lacks, unless another group member can take them.
  void abandon(const char* why);
  // Makes orphans of a feed's messages.
  void release(uint64_t subscription);
  // Takes back the last messages, if `wanted`, of which the node cannot know, oldest first.
  std::deque<SharedPayload> take_unsent(uint64_t subscription,
                                        const std::function<bool(const Payload&)>& wanted);
  // The position of a feed's last message, which is then not taken back; 0 if it has none.
  uint64_t expose_tail(uint64_t subscription);
  // Once for each message of a best-effort group that is stuck here while other members could have had it.
  void note_group_losses(uint64_t sequence);

  // Whether a publish has to wait for `feed`. Marks it frozen after kFreezeTime without progress.
  bool blocks(Feed& feed, Overflow overflow, TimeNs now);
  void push(Feed& feed, std::span<const SharedPayload> payloads, Overflow overflow, TimeNs now);
  // Queues a message regardless of limits.
  void append(Feed& feed, Feed::Entry entry, TimeNs now);
  // Removes withdrawn feeds, and frees what is kept for a node that failed kFailedWindowTime ago. True while
  // there is more to expire.
  bool expire(TimeNs now);

  // A stream has opened on a connection with that membership. Unacknowledged messages are sent again.
  void attach(const crypto::Membership& membership, uint32_t version = kDebtsVersion);
  // The stream has ended.
  void detach();
  bool has_unsent() const { return !unsent_.empty(); }
  // An encoded Batch of the oldest unsent messages.
  Bytes take_frame();
  // The same for lossy feeds. `stream_bytes` is the free space in the stream's buffer.
  std::vector<LossyFrame> take_lossy(size_t datagram_bytes, size_t stream_bytes, TimeNs now);
  bool has_lossy() const { return !lossy_.empty(); }
  void acknowledge(const Ack& ack, TimeNs now);
  // The node is receiving, although no frame may have completed.
  void note_progress(TimeNs now) { answer_due_ = now + kFreezeTime; }

  // Whether a flush has to wait for a message up to `sequence`; with `handled`, also for a group member's
  // acknowledgement. Only reliable feeds wait for an unresponsive node.
  bool holds(uint64_t sequence, bool handled, TimeNs now) const;
  // For the messages up to `sequence` of a program's subscriptions. Retained ones count too if no member has
  // them.
  Shortfall shortfall(uint64_t sequence, TimeNs now) const;
  // Tells the program what is lost because this node closes.
  void report_undelivered() const;
  // Whether a daemon keeps the outputs that the feed lacks.
  bool is_awaited(const Feed& feed, TimeNs now) const;
  // Its host has said that its port is closed.
  void note_refusal() { refused_ = true; }
  net::Liveness liveness() const { return liveness_; }
  // Whether another node could take some of the unsent messages.
  bool has_rivals() const;
  bool unresponsive(TimeNs now) const { return (bytes_ > 0 || !live()) && now >= answer_due_; }

  const NodeId& node() const { return node_; }
  uint64_t session() const { return session_; }
  Receiver receiver(const Feed& feed) const { return {node_, session_, feed.terms.subscription}; }
  uint32_t version() const { return version_; }
  const crypto::Membership& membership() const { return membership_; }
  const std::set<std::string>& tags() const { return tags_; }
  const mesh::Capabilities& capabilities() const { return capabilities_; }
  void set_capabilities(const mesh::Capabilities& capabilities) { capabilities_ = capabilities; }
  Presence presence() const { return presence_; }
  bool live() const { return presence_ < Presence::failed; }
  TimeNs failed_at() const { return failed_at_; }
  bool was_attached() const { return was_attached_; }
  size_t bytes() const { return bytes_; }
  const std::map<uint64_t, Feed>& feeds() const { return feeds_; }

 private:
  bool expired() const { return presence_ == Presence::expired; }
  // This node reaches no member, so the fault may be on this side.
  bool cut_off() const { return all_.alone && !refused_ && presence_ != Presence::left; }
  bool seems_alive() const { return presence_ == Presence::alive || (cut_off() && !expired()); }
  void unroute(Feed& feed);
  bool allows(std::string_view name) const;
  void remove(uint64_t subscription);
  void apply(Feed& feed, const Receipt& receipt);
  void trim(Feed& feed, size_t bytes_kept, bool newest);
  Feed::Entry erase(Feed& feed, size_t index, Outcome outcome);
  void tally(const Feed& feed, const Feed::Entry& entry, Outcome outcome) const;
  void note_loss(const Feed& feed, const char* why);
  void list_unsent(Feed& feed);
  void unlist_unsent(const Feed& feed);

  Feeds& all_;
  NodeId node_;
  uint64_t session_;
  uint32_t version_ = kDebtsVersion;  // of the subprotocol
  crypto::Membership membership_;
  std::set<std::string> tags_;
  mesh::Capabilities capabilities_;
  std::map<uint64_t, Feed> feeds_;
  std::map<std::pair<uint64_t, uint64_t>, Feed*> unsent_;  // by first unsent sequence, then subscription
  std::set<uint64_t> lossy_;                               // lossy feeds with messages
  std::map<uint64_t, TimeNs> withdrawn_;
  size_t bytes_ = 0;
  TimeNs answer_due_ = 0;
  Presence presence_ = Presence::alive;
  TimeNs failed_at_ = kNever;
  bool was_attached_ = false;
  bool attached_ = false;
  bool refused_ = false;
  net::Liveness liveness_ = net::Liveness::answering;
};

}  // namespace aspen::channel
