// The inputs of one daemon instance, from arrival to reply, without I/O.
//
// An input is accepted (it gets its position), becomes durable with its batch, and is then processed. A send
// is answered when it is durable and a call when it is processed. A duplicate gets the original's answer.
//
//   inbox.offer(sender, event, respond);
//   Batch batch = inbox.seal();       // write it to the store, then:
//   inbox.commit(batch);              // give its inputs to the program, and for each answer:
//   inbox.finish(reply);
//
// Invariants: processed() <= durable() <= accepted().
// Thread safety: none.
#pragma once

#include <deque>
#include <list>

#include "core/modules/daemon/sender_table.h"

namespace aspen::daemon {

// A daemon is a sender whose node id is a hash of its name.
Origin origin_of_daemon(const std::string& name, uint64_t life, EventKind kind = EventKind::message);

class Inbox {
 public:
  explicit Inbox(uint64_t epoch, size_t capacity = kBacklogEventsMax) : epoch_(epoch), capacity_(capacity) {}
  void set_epoch(uint64_t epoch) { epoch_ = epoch; }

  // Requires: nothing was accepted.
  void restore(const Checkpoint& checkpoint);
  // Accepts and commits a batch that was read from the log. Errors: CORRUPT unless it is the next one.
  Result<> replay(const Batch& batch);

  // With a `refusal`, that is the answer unless the event is a duplicate.
  void offer(const NodeId& sender, Event event, Respond respond, const std::optional<Answer>& refusal = {},
             Share share = kMembersShare);
  // Offers a timer, a signal, a record of a log or a retried input.
  void offer_own(Input input);
  std::vector<Origin> publishers() const { return accepted_senders_.publishers(); }
  // Offers a channel message. Messages published between the last one before `restart_epoch` and this one
  // are counted as missed.
  void offer_message(Input message, uint64_t restart_epoch);
  // The next inputs to write; may be empty. Requires: the batch before is committed.
  Batch seal();
  void commit(const Batch& batch);
  // The store has not taken the sealed batch. Senders' events that are not durable fail with `why`, as if
  // they had never been accepted. The other inputs are accepted again, so their positions can fall.
  void withdraw(Batch refused, const Error& why);
  // The program has processed the next durable input.
  void finish(Reply reply);
  // Replies to the inputs beyond `position` wait until it is raised.
  void show_through(uint64_t position);
  // Tells all waiting senders to retry.
  void abandon(const std::string& reason);

  // The deduplication table as of processed(), without the program's state.
  Checkpoint save() const;
  // As of accepted().
  const SenderTable& senders() const { return accepted_senders_; }
  void release(const Mark& outlived);
  uint64_t accepted() const { return processed_ + backlog_.size(); }
  uint64_t durable() const { return durable_; }
  uint64_t processed() const { return processed_; }
  size_t backlog() const { return backlog_.size(); }
  size_t backlog_bytes() const { return backlog_bytes_; }
  size_t capacity() const { return capacity_; }
  bool full() const { return backlog() >= capacity_ || backlog_bytes_ >= kBacklogBytesMax; }
  // A ticket without an event in a mailbox that other senders have filled can still add one.
  bool full_for(Share share) const;

 private:
  struct Entry {
    Mark mark;
    uint64_t floor;
    bool wants_reply;
    size_t cost;
    Respond respond;
    std::optional<Mark> source;
    std::optional<Share> share;  // of its sender
  };

  struct Held {
    uint64_t position;
    Respond respond;
    Reply reply;
  };

  // The latest input from the same daemon as `input`, or null.
  const Mark* latest_of_source(const Input& input) const;
  bool repeats_source(const Input& input) const;
  void accept(const Input& input, uint64_t epoch, Respond respond, std::optional<Share> share = {});
  void uncount(const Entry& entry);
  void answer_duplicate(const InputId& id, bool wants_reply, Respond respond);
  Entry& at(uint64_t position) { return backlog_.at(position - processed_ - 1); }

  uint64_t epoch_;
  size_t capacity_;
  uint64_t durable_ = 0;
  uint64_t processed_ = 0;
  SenderTable accepted_senders_;   // decides what is a duplicate
  SenderTable processed_senders_;  // matches the program's state, and holds the replies
  std::deque<Input> unsealed_;
  std::deque<Entry> backlog_;
  std::map<InputId, uint64_t> positions_;  // of senders' events in the backlog
  size_t backlog_bytes_ = 0;
  ShareCounts shares_;  // of senders' events in the backlog
  uint64_t shown_ = UINT64_MAX;
  std::list<Held> held_;
};

}  // namespace aspen::daemon
