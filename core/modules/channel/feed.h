// A publisher's state for one subscription, and what all of its feeds share.
#pragma once

#include <deque>
#include <list>

#include "core/base/defaults.h"
#include "core/base/loss.h"
#include "core/modules/channel/group_backlog.h"
#include "core/modules/channel/ledger.h"
#include "core/modules/channel/pattern_trie.h"

namespace aspen::channel {

class Outbox;

// Changed only by its Outbox, except for `turn` and `has_rivals`.
struct Feed {
  struct Entry {
    SharedPayload payload;
    uint64_t position = 0;
    bool overrun = false;
    MessageKind kind = MessageKind::live;
  };

  Outbox& outbox;
  std::string pattern;
  Terms terms;
  uint64_t serial = 0;    // among the publisher's feeds
  uint64_t position = 0;  // of the newest message
  uint64_t acknowledged = 0;
  uint64_t credit = 0;
  uint64_t slots = 0;     // credit in messages, if the terms limit them
  bool reliable = false;  // by its class, or because it has carried a direct stream
  std::deque<Entry> queue = {};
  size_t bytes = 0;  // of `queue`
  size_t sent = 0;   // entries of `queue`, on the current stream
  bool frozen = false;
  TimeNs blocked_since = kNever;

  // In a queue group.
  uint64_t turn = 0;                // when it was last chosen
  std::list<Entry> unhandled = {};  // received by the node, not acknowledged by the program
  size_t unhandled_bytes = 0;
  bool has_rivals = false;  // other members, when it was last chosen
  uint64_t exposed = 0;     // the last position of which the node may know
  uint64_t reported = 0;    // the last one that a flush has reported as lost
  uint64_t given_up = 0;    // the last one that the member has reported as failed

  // In the lossy class.
  uint64_t streamed = 0;  // the last position that went on the stream
  TimeNs sent_at = 0;

  uint64_t messages_total = 0;
  uint64_t bytes_total = 0;
  uint64_t dropped_total = 0;

  bool lossy() const { return terms.delivery == DeliveryClass::lossy; }
  bool full() const {
    return bytes >= credit || (terms.messages_max > 0 && queue.size() >= slots) ||
           unhandled_bytes >= 2 * kWindowBytes;
  }
};

struct Feeds {
  PatternTrie<Feed*> routes;
  VacantGroups vacant_groups;
  GroupBacklog backlog;
  Defaults release;
  bool skips_silent = false;        // the rule `silent_subscribers`
  bool keeps_vacant_groups = true;  // the rule `vacant_groups`
  bool alone = false;               // the publisher reaches no member, so that all others look failed
  bool changed = false;             // since Router::rebalance
  // A reliable message was given up. The next flush fails with this.
  std::optional<Error> loss;
  // The same for a flush that waits for acknowledgements.
  std::optional<Error> unhandled_loss;
  uint64_t last_serial = 0;
  uint64_t dropped = 0;
  uint64_t disconnected = 0;

  // Tells the program now, and through `pending` at its next flush.
  static void lose(std::optional<Error>& pending, std::string what) {
    report_loss("publishing: {}", what);
    if (!pending) pending = Error(Code::UNAVAILABLE, Applied::MAYBE, std::move(what));
  }
};

}  // namespace aspen::channel
