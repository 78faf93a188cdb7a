// Which subscribers have yet to get which outputs of one daemon. Sans-I/O.
//
// A publisher's queues end with its process, and a daemon outlives its hosts. So each subscription or queue
// group gets a payload of its own, with a Claim. The claim ends when the last queue lets go of that payload,
// and an output without claims is settled. The daemon stores its unsettled outputs and debts(). Its next host
// sends each of them only to those that lack it.
//
// A claim is written off if its feed drops the message, or if the daemon must not wait for that subscriber.
// Then only a count passes to the next host, which sends it along with the next output.
//
// Lifetime: its claims share ownership. Use it only while its router lives. Thread safety: none.
#pragma once

#include <deque>

#include "core/modules/channel/debts.h"
#include "core/modules/channel/payload.h"
#include "core/rt/list.h"

namespace aspen::channel {

struct Feed;
class Ledger;
class Router;

// It is in its ledger's list until it ends or is written off.
struct Claim : rt::ListNode<Claim> {
  ~Claim();
  uint64_t sequence() const { return payload.extras->stamp->sequence; }
  // Events of its feed.
  void on_queued(const Feed& into, MessageKind as, TimeNs now);
  void on_received();
  void write_off();

  std::shared_ptr<Ledger> ledger;
  SharedPayload original;
  Payload payload;
  std::string group;           // if that is reliable
  const Feed* feed = nullptr;  // null while it waits for a member of the group, or for `awaited`
  Receiver awaited;
  uint64_t position = 0;  // in the feed
  MessageKind kind = MessageKind::live;
  Missed missed;  // on earlier hosts
  bool received = false;
  bool recalled = false;  // the daemon's next host answers for it, so it goes to no other member
};

inline bool is_recalled(const Payload& payload) {
  return payload.claim != nullptr && payload.claim->recalled;
}

// What it counts for in the node's limits for groups without a member. A daemon's outbox has its own limit.
size_t orphan_cost(const Payload& payload);

class Ledger : public std::enable_shared_from_this<Ledger> {
 public:
  // Without `inherited`, nobody stores the outputs.
  Ledger(Router& router, std::optional<Debts> inherited);

  // Called when an output is settled or received. It must not use channels.
  std::function<void()> on_change;
  // While set, publishing fails with UNAVAILABLE, so that debts() stays complete.
  bool paused = false;
  // The same while it returns false. A host that may have been replaced would give old outputs to new
  // subscribers.
  std::function<bool()> is_current;
  // Set, with the same effect, when an output is the first for a reliable Creditor. Store debts() and clear
  // it. Otherwise a crash could leave the next host unaware of that one.
  bool has_new_creditor = false;

  bool is_stored() const { return is_stored_; }
  // The last output that was published through this ledger.
  uint64_t last() const { return last_; }
  bool was_published(uint64_t sequence) const { return sequence <= inherited_through_; }
  // The inherited debts that include an output. Requires: sequences rise from call to call.
  std::vector<const Debt*> debts_of(uint64_t sequence);
  std::vector<uint64_t> take_settled() { return std::exchange(settled_, {}); }
  // The outputs that a queue group has given up, or lost by having no member, since the last call.
  uint64_t take_dropped() { return std::exchange(dropped_, 0); }
  // Whether a node for which a flush would wait has yet to receive an output.
  bool in_transit(TimeNs now);
  // Writes off what silent subscribers lack, unless they are reliable or in a queue group.
  void write_off_silent(TimeNs now);
  Debts debts();
  // The next host has debts().
  void recall();

  // For the router. An output gets its claims, and then note_published().
  SharedPayload claim(const SharedPayload& output, std::string_view group, MessageKind kind);
  void note_creditor(Creditor creditor);
  bool has_creditor(const Creditor& creditor) const { return creditors_.contains(creditor); }
  void note_missed(const Receiver& by, uint64_t sequence) { written_off_[by].earlier.add({1, sequence}); }
  void note_published(uint64_t sequence);

 private:
  friend struct Claim;
  struct Inherited {
    Debt debt;                                         // without its runs
    std::deque<std::pair<uint64_t, uint64_t>> ranges;  // the first and the last sequence of each
  };
  struct WrittenOff {
    Missed earlier;  // by other hosts
    Missed here;
    uint64_t position = 0;  // a subscriber that has reached it knows of those `here`
  };

  void release(Claim& claim);

  Router& router_;
  const bool is_stored_;
  uint64_t inherited_through_ = 0;
  uint64_t last_ = 0;
  std::vector<Inherited> inherited_;
  rt::List<Claim, Claim> claims_;      // by sequence
  std::map<uint64_t, size_t> counts_;  // of those, by sequence
  std::map<Receiver, WrittenOff> written_off_;
  std::set<Creditor> creditors_;
  std::vector<uint64_t> settled_;
  uint64_t dropped_ = 0;
};

}  // namespace aspen::channel
